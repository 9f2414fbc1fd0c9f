use super::*;

fn list<const N: usize>(items: [Value; N]) -> Value {
    Value::Array(items.into())
}

#[test]
fn redirections_keep_the_address_as_announced() {
    assert_eq!(redirect("MOVED 12 ::1:7000"), Some(Redirect::Moved("::1:7000".into())));
    assert_eq!(redirect("ASK 12 :7000"), Some(Redirect::Ask(":7000".into())));
    assert_eq!(redirect("TRYAGAIN Multiple keys"), Some(Redirect::TryAgain));
    for other in ["", "MOVED", "MOVED 12", "ERR MOVED 1 h:1"] {
        assert_eq!(redirect(other), None, "{other}");
    }
}

#[test]
fn unknown_hosts_fall_back_to_the_ip_or_the_replying_host() {
    let unnamed = list(["?".into(), 7001.into(), "id".into(), list(["ip".into(), "10.0.0.2".into()])]);
    let reply = list([list([0.into(), 5.into(), list([Value::Null, 7000.into()]), unnamed, "bad".into()])]);
    let nodes = vec![(String::new(), 7000), ("10.0.0.2".to_owned(), 7001)];
    assert_eq!(slot_ranges(reply).unwrap(), [SlotRange { slots: 0..=5, nodes, primary_id: None }]);
}

#[test]
fn malformed_slot_ranges_are_rejected() {
    let node = |port: i64| list(["h".into(), port.into()]);
    for range in [
        list([0.into(), 16_384.into(), node(1)]),
        list([(-1).into(), 5.into(), node(1)]),
        list([0.into(), 5.into(), node(65_536)]),
        list([0.into(), 5.into()]),
    ] {
        assert!(slot_ranges(list([range.clone()])).is_err(), "{range:?}");
    }
}
