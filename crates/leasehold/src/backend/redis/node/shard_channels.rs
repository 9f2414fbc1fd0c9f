//! The shard channels that this client uses on one cluster node. There is one per hash tag with waiters.
//!
//! A waiter tries the lock, subscribes and then queues, so a free lock costs no subscription.

use std::collections::BTreeMap;
use std::time::Duration;

use parking_lot::Mutex;
use tokio::sync::Notify;
use tokio::time::Instant;

/// After this many subscriptions in a row that the scripts did not count, the server is taken to hide them.
pub(super) const MAX_UNCOUNTED: u32 = 3;

#[derive(Default)]
pub(super) struct ShardChannels {
    state: Mutex<State>,
    /// Notified when a subscription is requested.
    pub(super) requested: Notify,
    /// Notified when subscriptions have succeeded or failed.
    pub(super) settled: Notify,
}

#[derive(Default)]
struct State {
    by_tag: BTreeMap<String, Channel>,
    requests: Vec<String>,
}

#[derive(Default)]
struct Channel {
    /// `None` until the server has confirmed the subscription.
    subscribed_at: Option<Instant>,
    last_used: Option<Instant>,
    /// A waiter joined a queue without this subscription, and must recheck once it exists.
    needs_recheck: bool,
    uncounted: u32,
}

impl ShardChannels {
    /// Returns whether the tag's subscription is confirmed, or `None` if it has failed or was never requested.
    pub(super) fn is_subscribed(&self, tag: &str) -> Option<bool> {
        let mut state = self.state.lock();
        let channel = state.by_tag.get_mut(tag)?;
        channel.last_used = Some(Instant::now());
        Some(channel.subscribed_at.is_some())
    }

    pub(super) fn request(&self, tag: &str) {
        self.update(tag, |_| {});
    }

    /// Records that a request sent at `sent` queued a waiter, and how many subscribers the script counted.
    pub(super) fn note_queued(&self, tag: &str, subscribers: Option<u64>, sent: Instant) {
        self.update(tag, |channel| match (subscribers, channel.subscribed_at) {
            (Some(0), Some(subscribed_at)) => {
                channel.uncounted += u32::from(subscribed_at <= sent);
                channel.subscribed_at = None;
                channel.needs_recheck = true;
            }
            (_, Some(_)) => channel.uncounted = 0,
            (_, None) => channel.needs_recheck = true,
        });
    }

    /// Changes a channel, and requests its subscription if it is new or has lost it.
    fn update(&self, tag: &str, change: impl FnOnce(&mut Channel)) {
        let State { by_tag, requests } = &mut *self.state.lock();
        let is_requested = by_tag.get(tag).is_some_and(|channel| channel.subscribed_at.is_none());
        let channel = by_tag.entry(tag.to_owned()).or_default();
        channel.last_used = Some(Instant::now());
        change(channel);
        if channel.subscribed_at.is_none() && !is_requested {
            requests.push(tag.to_owned());
            self.requested.notify_one();
        }
    }

    /// Returns the tags to subscribe to, or `None` if the server hides subscribers from its scripts.
    pub(super) fn take_requests(&self) -> Option<Vec<String>> {
        let State { by_tag, requests } = &mut *self.state.lock();
        let is_hidden = |tag| by_tag.get(tag).is_some_and(|channel| channel.uncounted >= MAX_UNCOUNTED);
        (!requests.iter().any(is_hidden)).then(|| std::mem::take(requests))
    }

    /// Records the result of a subscription. Returns `true` if the tag's waiters must recheck.
    pub(super) fn settle(&self, tag: &str, succeeded: bool) -> bool {
        let by_tag = &mut self.state.lock().by_tag;
        let Some(channel) = by_tag.get_mut(tag) else { return false };
        channel.subscribed_at = Some(Instant::now());
        let needs_recheck = std::mem::take(&mut channel.needs_recheck);
        if !succeeded {
            by_tag.remove(tag);
        }
        needs_recheck
    }

    pub(super) fn subscribed(&self) -> Vec<String> {
        let state = self.state.lock();
        state
            .by_tag
            .iter()
            .filter(|(_, channel)| channel.subscribed_at.is_some())
            .map(|(tag, _)| tag.clone())
            .collect()
    }

    /// Forgets a subscription that the server did not have at `checked`.
    pub(super) fn note_lost(&self, tag: &str, checked: Instant) {
        let by_tag = &mut self.state.lock().by_tag;
        if by_tag.get(tag).and_then(|channel| channel.subscribed_at).is_some_and(|at| at <= checked) {
            by_tag.remove(tag);
        }
    }

    /// Forgets and returns the subscriptions that no waiter has used for `limit`.
    pub(super) fn take_idle(&self, limit: Duration) -> Vec<String> {
        let mut idle = Vec::new();
        self.state.lock().by_tag.retain(|tag, channel| {
            let is_idle =
                channel.subscribed_at.is_some() && channel.last_used.is_none_or(|at| at.elapsed() >= limit);
            idle.extend(is_idle.then(|| tag.clone()));
            !is_idle
        });
        idle
    }

    /// Forgets everything, because the push connection has ended.
    pub(super) fn clear(&self) {
        *self.state.lock() = State::default();
        self.settled.notify_waiters();
    }
}
