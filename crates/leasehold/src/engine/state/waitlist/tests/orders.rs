//! Every order of the events that two waiters of one lock can meet while their requests are in flight.

use super::*;
use crate::backend::api::{AcquireReply, Grant, Reply, ServerTime, ShardStatus, Ticket};
use crate::base::Rng;
use crate::engine::state::LeaveCause;
use crate::lease::GrantSource;
use crate::types::{Busy, Remaining};

/// What the replies in flight show of the holder.
const LEASE: Duration = Duration::from_secs(30);
const CLAIM_TIME: Duration = Duration::from_secs(5);
const MIN_HOLD: Duration = Duration::from_secs(2);

/// Covers the jitter.
const TOLERANCE: Duration = Duration::from_millis(200);

#[derive(Debug, Clone, Copy)]
enum Event {
    Reply(u64),
    /// The first waiter gets a grant, and never claims it.
    Grant,
    DelayedRelease,
    /// A repeated release of a shared hold may have lost its grants.
    RepeatedRelease,
    Timer,
    /// The first waiter is dropped.
    Drop,
}

#[derive(Default)]
struct Client {
    waitlist: Waitlist,
    now: Moment,
    in_flight: Vec<Request>,
    /// When the recheck task wakes. It learns of an earlier timer only through the effects.
    wakeup: Moment,
    /// The earliest time at which the lock needs a recheck that has not been sent.
    needs_recheck_at: Option<Moment>,
    last_reply_at: Moment,
}

impl Client {
    /// If the waiters `are_queued`, the lock already has a timer, which is earlier than most events ask for.
    fn new(are_queued: bool) -> Self {
        let mut client = Self { now: at(1), ..Self::default() };
        client.wakeup = client.waitlist.next_wakeup();
        for count in [1, 2] {
            client.waitlist.insert(count, pending("a"), false);
            client.waitlist.make_waiter(count);
            if are_queued {
                let request = client.send(count);
                client.reply(&request, Duration::from_secs(1));
            }
            let request = client.send(count);
            client.in_flight.push(request);
        }
        client
    }

    fn with<T>(&mut self, transition: impl FnOnce(&mut Waitlist, &Conditions<'_>) -> T) -> T {
        let rng = &Rng::new(1);
        let conditions =
            Conditions { now: self.now, shard: ShardStatus::default(), retry_delay: MIN_INTERVAL, rng };
        let output = transition(&mut self.waitlist, &conditions);
        self.waitlist.check_invariants();
        output
    }

    fn apply(&mut self, transition: impl FnOnce(&mut Waitlist, &Conditions<'_>) -> Effects) {
        if self.with(transition).wake_recheck {
            self.wakeup = self.waitlist.next_wakeup();
        }
    }

    fn send(&mut self, count: u64) -> Request {
        self.with(|waitlist, conditions| waitlist.begin_request(owner(count), Purpose::Wait, conditions))
            .unwrap()
    }

    fn reply(&mut self, request: &Request, remaining: Duration) {
        let count = request.owner.count;
        let contention = Busy::new(Remaining::For(remaining), None);
        let body = AcquireReply::Queued {
            ticket: Ticket(count),
            position: count - 1,
            requeued: false,
            subscribers: None,
            opens_at: None,
            contention,
            holds: None,
        };
        let reply = Reply::new(ServerTime(1), body);
        self.apply(|waitlist, conditions| waitlist.on_reply(request, Ok(&reply), conditions).0);
    }

    fn need_recheck_in(&mut self, delay: Duration) {
        self.needs_recheck_at = Some(self.needs_recheck_at.unwrap_or(Moment::NEVER).min(self.now + delay));
    }

    /// Runs the recheck task once, and answers its request at once. Returns `false` if a recheck is late.
    fn fire_timer(&mut self) -> bool {
        self.now = self.now.max(self.wakeup);
        self.apply(|waitlist, conditions| waitlist.on_caller_running(&keys("a"), conditions.now));
        let (_, due) = self.waitlist.on_timer(self.now);
        self.wakeup = self.waitlist.next_wakeup();
        // A waiter cannot repeat its request before the reply to the previous one.
        let is_late =
            self.needs_recheck_at.is_some_and(|at| self.now > at.max(self.last_reply_at) + TOLERANCE);
        let Some(count) = due else { return !(is_late && self.in_flight.is_empty()) };
        self.needs_recheck_at.take_if(|at| *at <= self.now);
        let request = self.send(count);
        self.reply(&request, self.needs_recheck_at.map_or(LEASE, |at| at.since(self.now)));
        !is_late
    }

    /// Returns `false` if a recheck is late.
    fn play(&mut self, event: Event) -> bool {
        self.now = self.now + Duration::from_millis(1);
        match event {
            Event::Reply(count) => {
                let index = self.in_flight.iter().position(|request| request.owner.count == count).unwrap();
                let request = self.in_flight.remove(index);
                self.reply(&request, LEASE);
                self.last_reply_at = self.now;
            }
            // The departure of a dropped waiter releases its grant.
            Event::Grant if self.waitlist.get(1).is_none() => {}
            Event::Grant => {
                let grant = Grant {
                    lock: "a".to_owned(),
                    kind: Kind::Lock,
                    owner: owner(1),
                    token: 7,
                    remaining: CLAIM_TIME,
                    stamp: None,
                };
                let source = GrantSource::Push { arrived: self.now, stamp: None };
                self.apply(|waitlist, conditions| waitlist.on_grant(&grant, source, conditions));
                self.need_recheck_in(CLAIM_TIME);
            }
            Event::DelayedRelease => {
                self.apply(|waitlist, conditions| waitlist.on_released(&keys("a"), MIN_HOLD, conditions));
                self.need_recheck_in(MIN_HOLD);
            }
            Event::RepeatedRelease => {
                self.apply(|waitlist, conditions| {
                    waitlist.recheck_within(&keys("a"), Duration::ZERO, conditions)
                });
                self.need_recheck_in(Duration::ZERO);
            }
            Event::Timer => return self.wakeup == Moment::NEVER || self.fire_timer(),
            Event::Drop => self.apply(|waitlist, _| waitlist.leave(owner(1), LeaveCause::Dropped).unwrap().0),
        }
        true
    }
}

/// Checks each continuation of `order` with some of the `remaining` events. Every request gets its reply.
fn check_orders(order: &mut Vec<Event>, remaining: &[Event]) {
    if !remaining.iter().any(|event| matches!(event, Event::Reply(_))) {
        for are_queued in [false, true] {
            let mut client = Client::new(are_queued);
            let mut is_in_time = order.iter().all(|event| client.play(*event));
            while is_in_time && client.needs_recheck_at.is_some() {
                is_in_time = client.fire_timer();
            }
            assert!(is_in_time, "{order:?}, queued: {are_queued}, at {:?}", client.now);
        }
    }
    for index in 0..remaining.len() {
        let mut others = remaining.to_vec();
        order.push(others.remove(index));
        check_orders(order, &others);
        order.pop();
    }
}

#[test]
fn no_order_of_events_loses_or_delays_a_recheck() {
    for release in [Event::DelayedRelease, Event::RepeatedRelease] {
        let events = [Event::Reply(1), Event::Reply(2), Event::Grant, release, Event::Timer, Event::Drop];
        check_orders(&mut Vec::new(), &events);
    }
}
