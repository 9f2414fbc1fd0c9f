//! The requests for slots, which exist since 0.2.0.

use std::fmt::Write as _;

use leasehold_testkit::Reply;

use super::reply::{field, number};
use super::{HOLDER_INFO, JobSlot, OldClient, Owner, Resource};

pub(super) const DAY_MS: u64 = 86_400_000;

/// A named slot or one period, with the default retention of 0.2.0.
#[derive(Clone, Debug)]
pub(crate) struct FixedSlot {
    pub(crate) id: String,
    pub(super) end_us: u64,
    pub(super) retention_ms: u64,
    pub(super) keep_last_ms: u64,
}

impl FixedSlot {
    pub(crate) fn named(name: &str) -> Self {
        let mut id = "slot=".to_owned();
        for byte in name.bytes() {
            if byte.is_ascii_graphic() && !b":%".contains(&byte) {
                id.push(byte.into());
            } else {
                write!(id, "%{byte:02X}").unwrap();
            }
        }
        Self { id, end_us: 0, retention_ms: 7 * DAY_MS, keep_last_ms: 0 }
    }

    /// Returns the period that contains `now_us`.
    pub(crate) fn period(length_ms: u64, now_us: u64) -> Self {
        let start_ms = now_us / 1_000 / length_ms * length_ms;
        let (id, end_us) = (format!("period={start_ms}+{length_ms}"), (start_ms + length_ms) * 1_000);
        Self { id, end_us, retention_ms: DAY_MS, keep_last_ms: 30 * DAY_MS }
    }
}

/// The result of `check_slot` or `record_success`.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum SlotReply {
    Open,
    Closed(Success),
    /// The slot is open, but the owner does not hold the lock.
    NotHeld,
}

#[derive(Debug, PartialEq, Eq)]
pub(crate) struct Success {
    pub(crate) slot: String,
    pub(crate) finished_us: u64,
    pub(crate) owner: String,
    pub(crate) token: u64,
    pub(crate) since_us: u64,
    pub(crate) lease_ms: u64,
    pub(crate) info: String,
}

impl SlotReply {
    fn parse(reply: &Reply) -> Self {
        let fields = reply.array();
        assert!(number(&fields[1]) > 0, "no time in {fields:?}");
        match &*fields[0].text() {
            "open" => Self::Open,
            "no" => Self::NotHeld,
            "closed" => {
                let metadata = fields[5].text();
                Self::Closed(Success {
                    slot: fields[2].text(),
                    finished_us: fields[3].text().parse().unwrap(),
                    owner: fields[4].text(),
                    token: field(&metadata, 't'),
                    since_us: field(&metadata, 's'),
                    lease_ms: field(&metadata, 'l'),
                    info: fields[6].text(),
                })
            }
            _ => panic!("0.2.0 would fail on the reply {fields:?}"),
        }
    }

    #[track_caller]
    pub(crate) fn success(self) -> Success {
        let Self::Closed(success) = self else { panic!("the old client found no success: {self:?}") };
        success
    }
}

impl OldClient {
    pub(crate) async fn last_success(&mut self, lock: &Resource) -> SlotReply {
        self.check_keys(&self.slot_keys(lock, None)).await
    }

    /// Checks a slot without the lock.
    pub(crate) async fn check_slot(&mut self, lock: &Resource, slot: &FixedSlot) -> SlotReply {
        self.check_keys(&self.slot_keys(lock, Some(slot))).await
    }

    /// Sends `check_slot` with the keys of the lock, of its last success and, optionally, of a slot.
    pub(crate) async fn check_keys(&mut self, keys: &[String]) -> SlotReply {
        if self.is_since_0_4() {
            return self.check_keys_0_4(keys).await;
        }
        if self.is_since_0_3() {
            return self.eval_job("check_slot", keys, &[]).await;
        }
        SlotReply::parse(&self.eval("check_slot", keys, &[]).await)
    }

    /// Checks a slot under the lock.
    pub(crate) async fn recheck(&mut self, owner: &Owner, slot: &FixedSlot) -> SlotReply {
        if self.is_since_0_4() {
            return self.recheck_0_4(owner, slot).await;
        }
        let keys = self.slot_keys(&owner.resource, Some(slot));
        if self.is_since_0_3() {
            return self.start_attempt(&keys, owner, slot).await;
        }
        SlotReply::parse(&self.eval("check_slot", &keys, &[&owner.id]).await)
    }

    pub(crate) async fn record_success(&mut self, owner: &Owner, slot: &FixedSlot) -> SlotReply {
        if self.is_since_0_4() {
            return self.succeed(owner, &JobSlot::new(slot)).await;
        }
        let keys = self.slot_keys(&owner.resource, Some(slot));
        if self.is_since_0_3() {
            return self.record_success_0_3(&keys, owner, slot).await;
        }
        let [end, retention, keep_last] =
            [slot.end_us, slot.retention_ms, slot.keep_last_ms].map(|number| number.to_string());
        let args = [&owner.id, HOLDER_INFO, &slot.id, &end, &retention, &keep_last];
        SlotReply::parse(&self.eval("record_success", &keys, &args).await)
    }

    pub(super) fn slot_keys(&self, lock: &Resource, slot: Option<&FixedSlot>) -> Vec<String> {
        let keys = self.keys(lock);
        let slot = slot.map(|slot| format!("{}:{}", keys.fence, slot.id));
        [keys.name, format!("{}:last-success", keys.fence)].into_iter().chain(slot).collect()
    }
}
