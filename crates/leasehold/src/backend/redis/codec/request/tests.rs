use super::*;
use crate::backend::api::{Share, Ticket};

const CLIENT: Uuid = Uuid::nil();

fn joined(args: Args) -> String {
    String::from_utf8(args.finish("sha".into())[1..].join(&b'|')).unwrap()
}

#[test]
fn acquire_encodes_every_field() {
    let keys = Keys::new("", "a").unwrap();
    let owner = OwnerId { client: Uuid::max(), count: 1 };
    let request = Acquire {
        keys: &keys,
        share: Share { count: 2, capacity: 9 },
        owner,
        lease: Duration::from_secs(1),
        claim_lease: Duration::from_secs(2),
        mode: Mode::Wait(Some(Ticket(5))),
        max_recheck_delay: Duration::from_secs(3),
        last_contact: crate::backend::api::LastContact::None,
        is_unsubscribed: false,
        max_waiters: 4,
        holder_info: "p1@a/",
    };
    let encoder = Encoder::new(CLIENT, "", Duration::from_millis(7), false);
    let lock_keys = "a|{a}:fence|{a}:queue|{a}:waiters";
    let options = format!("{owner}|1000|7|p1@a/");
    assert_eq!(
        joined(encoder.acquire(&request, false)),
        format!("4|{lock_keys}|{options}|2000 wait 5 3000 4 {CLIENT} c push:{CLIENT}")
    );

    encoder.set_push_run_id(Some(RunId(1)));
    let semaphore = keys.clone().of_kind(Kind::Semaphore);
    assert_eq!(
        joined(encoder.acquire(&Acquire { keys: &semaphore, mode: Mode::Try, ..request }, true)),
        format!(
            "5|{lock_keys}|{{a}}:permits|{options}|2000 try 0 3000 4 {CLIENT} p push:{CLIENT}:0000000000000001|s|2|9"
        )
    );
}

#[test]
fn plain_release_omits_the_optional_arguments() {
    let encoder = Encoder::new(CLIENT, "", Duration::from_millis(7), false);
    let keys = Keys::new("", "a").unwrap();
    let owner = OwnerId { client: CLIENT, count: 3 };
    let plain =
        Release { keys: &keys, target: Target::Own(owner), tombstone: None, min_hold: Duration::ZERO };
    let expected = format!("4|a|{{a}}:fence|{{a}}:queue|{{a}}:waiters|{owner}|7");
    assert_eq!(joined(encoder.release(&plain, None)), expected);
    let with_tombstone = Release { tombstone: Some(Duration::ZERO), ..plain };
    assert_eq!(joined(encoder.release(&with_tombstone, None)), format!("{expected}|{CLIENT}|1|own|||0"));
}
