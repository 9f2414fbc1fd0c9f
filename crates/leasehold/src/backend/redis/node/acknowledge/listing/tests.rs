use super::Listing;

const ONLINE: &str = "ip=10.0.0.2,port=6379,state=online,offset=14,lag=0";
const SYNCHRONIZING: &str = "ip=10.0.0.3,port=6379,state=wait_bgsave,offset=0,lag=0";
const REDIS_CLI: &str = "ip=10.0.0.4,port=0,state=online,offset=0,lag=3";
const LOADING: &str = "ip=10.0.0.3,port=6379,state=online,offset=0,lag=0";
const UNIX_SOCKET: &str = "ip=10.0.0.4,port=0,state=online,offset=14,lag=0";
const KVROCKS: &str = "ip=10.0.0.5,port=6666,offset=14,lag=0";

fn info(replicas: &[&str]) -> String {
    let mut lines = vec!["role:master".to_owned(), format!("connected_slaves:{}", replicas.len())];
    lines.extend(replicas.iter().enumerate().map(|(number, fields)| format!("slave{number}:{fields}")));
    lines.push("slave_priority:100".to_owned());
    lines.join("\r\n")
}

#[test]
fn a_link_counts_by_its_state_and_its_offset() {
    assert_eq!(Listing::parse(&info(&[]), true), Listing::Shown { online: 0, proven: 0 });
    let all = info(&[ONLINE, SYNCHRONIZING, LOADING, REDIS_CLI, UNIX_SOCKET, KVROCKS]);
    assert_eq!(Listing::parse(&all, true), Listing::Shown { online: 4, proven: 3 });
}

#[test]
fn links_that_are_not_described_or_are_behind_a_proxy_need_a_trial() {
    assert_eq!(Listing::parse("connected_slaves:2\r\n", true), Listing::Unproven { online: 2 });
    assert_eq!(Listing::parse(&info(&[REDIS_CLI]), true), Listing::Unclear);
    assert_eq!(Listing::parse(&info(&[ONLINE, REDIS_CLI]), false), Listing::Unproven { online: 1 });
    assert_eq!(Listing::parse(&info(&[SYNCHRONIZING]), false), Listing::Unclear);
    assert_eq!(Listing::parse(&info(&[]), false), Listing::Shown { online: 0, proven: 0 });
    assert_eq!(Listing::parse("# Replication\r\n", true), Listing::Hidden);
}
