//! The requests for slots, whose keys, arguments and replies are different since 0.3.0, and its request to stop.

use leasehold_testkit::Reply;

use super::reply::field;
use super::slots::{FixedSlot, SlotReply, Success};
use super::{HOLDER_INFO, OldClient, Owner, Resource};

impl OldClient {
    pub(crate) fn is_since_0_3(&self) -> bool {
        // This script was new in 0.3.0.
        self.snapshot.0.contains_key("start_attempt")
    }

    /// Asks a holder to stop. The reason must be percent-encoded. Returns whether `owner` has a hold.
    pub(crate) async fn request_stop(&mut self, resource: &Resource, owner: &str, reason: &str) -> bool {
        let channel = self.channel(owner.split_once(':').unwrap().0);
        self.eval("stop", &[self.key(resource)], &[owner, reason, &channel]).await.int() == 1
    }

    /// Starts an attempt, without a limit, a delay or a deadline. This replaced the check under the lock.
    pub(super) async fn start_attempt(
        &mut self,
        keys: &[String],
        owner: &Owner,
        slot: &FixedSlot,
    ) -> SlotReply {
        let (id, limit, deadline) = (owner.number.to_string(), u32::MAX.to_string(), u64::MAX.to_string());
        let (next_run, lifetimes) = schedule(slot);
        let mut args =
            vec![&*owner.id, HOLDER_INFO, &slot.id, &id, "0", &limit, "0", &deadline, &next_run, ""];
        args.extend(lifetimes.iter().map(String::as_str));
        self.eval_job("start_attempt", keys, &args).await
    }

    pub(super) async fn record_success_0_3(
        &mut self,
        keys: &[String],
        owner: &Owner,
        slot: &FixedSlot,
    ) -> SlotReply {
        let (keep_last, (_, lifetimes)) = (slot.keep_last_ms.to_string(), schedule(slot));
        let mut args = vec![&*owner.id, HOLDER_INFO, &slot.id, "0", &keep_last];
        args.extend(lifetimes.iter().map(String::as_str));
        self.eval_job("record_success", keys, &args).await
    }

    /// Returns the slot's success, or the last success if there is no slot.
    pub(super) async fn eval_job(&mut self, script: &str, keys: &[String], args: &[&str]) -> SlotReply {
        let fields = self.eval(script, &job_keys(keys), args).await.array();
        match &*fields[0].text() {
            "no" => SlotReply::NotHeld,
            "records" => parse_success(&fields[if keys.len() == 2 { 4 } else { 5 }]),
            _ => panic!("0.3.0 would fail on the reply {fields:?}"),
        }
    }
}

/// Adds the keys of the job and of the attempts to those of 0.2.0.
pub(super) fn job_keys(keys: &[String]) -> Vec<String> {
    let stem = keys[1].strip_suffix("last-success").unwrap();
    let mut all = keys.to_vec();
    all.insert(2, format!("{stem}job"));
    all.extend(keys.get(2).map(|slot| format!("{stem}attempts-{}", &slot[stem.len()..])));
    all
}

/// Returns the `next_run` argument, and the lifetimes of the slot's records and of the job. A period must be whole days.
pub(super) fn schedule(slot: &FixedSlot) -> (String, [String; 4]) {
    let due = slot.end_us;
    let (next_run, overdue) = slot.id.strip_prefix("period=").map_or((String::new(), 0), |period| {
        let length_ms: u64 = period.split_once('+').unwrap().1.parse().unwrap();
        let (start, overdue, days) =
            (due - length_ms * 1_000, due + length_ms * 1_000, length_ms / 86_400_000);
        (format!("period={length_ms} {start} {due} {overdue} UTC every {days}d"), overdue)
    });
    (next_run, [due, slot.retention_ms, overdue, 30 * 86_400_000].map(|number| number.to_string()))
}

pub(super) fn parse_success(record: &Reply) -> SlotReply {
    let record = record.text();
    let [_, slot, finished, owner, rest] = record.splitn(5, ' ').collect::<Vec<_>>()[..] else {
        assert_eq!(record, "", "0.3.0 would fail on this success");
        return SlotReply::Open;
    };
    let (metadata, info) = rest.split_once('|').unwrap();
    SlotReply::Closed(Success {
        slot: slot.to_owned(),
        finished_us: finished.parse().unwrap(),
        owner: owner.to_owned(),
        token: field(metadata, 't'),
        since_us: field(metadata, 's'),
        lease_ms: field(metadata, 'l'),
        info: info.to_owned(),
    })
}
