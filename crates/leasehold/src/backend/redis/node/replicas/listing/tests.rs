use super::Listing;

const ONLINE: &str = "ip=10.0.0.2,port=6379,state=online,offset=14,lag=0";
const SYNCHRONIZING: &str = "ip=10.0.0.3,port=6379,state=wait_bgsave,offset=0,lag=0";
const REDIS_CLI: &str = "ip=10.0.0.4,port=0,state=online,offset=0,lag=3";
const KVROCKS: &str = "ip=10.0.0.5,port=6666,offset=14,lag=0";

fn info(replicas: &[&str]) -> String {
    let mut lines = vec!["role:master".to_owned(), format!("connected_slaves:{}", replicas.len())];
    lines.extend(replicas.iter().enumerate().map(|(number, fields)| format!("slave{number}:{fields}")));
    lines.push("slave_priority:100".to_owned());
    lines.join("\r\n")
}

#[test]
fn only_replicas_that_can_acknowledge_are_counted() {
    assert_eq!(Listing::parse(&info(&[]), true), Listing::Online(0));
    assert_eq!(Listing::parse(&info(&[ONLINE, SYNCHRONIZING, REDIS_CLI, KVROCKS]), true), Listing::Online(2));
}

#[test]
fn links_that_are_not_shown_as_online_need_a_trial() {
    assert_eq!(Listing::parse(&info(&[REDIS_CLI]), true), Listing::Unclear);
    assert_eq!(Listing::parse("connected_slaves:2\r\n", true), Listing::Unclear);
    assert_eq!(Listing::parse("# Replication\r\n", true), Listing::Hidden);
}

#[test]
fn replicas_behind_a_proxy_need_a_trial() {
    assert_eq!(Listing::parse(&info(&[ONLINE]), false), Listing::Unclear);
    assert_eq!(Listing::parse(&info(&[]), false), Listing::Online(0));
}
