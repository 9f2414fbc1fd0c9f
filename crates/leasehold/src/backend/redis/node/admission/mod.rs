//! Bounds the acquisition requests that a server has not answered yet. Further requests wait in the client.
//!
//! Each link has its own [window](window) and [queue](queue). With one for both, the unread replies of a blocked runtime
//! would stop the calls of all other runtimes.
//!
//! A waiting request is woken with a *reservation*, which keeps its room until its task runs. The [monitor](monitor) lets
//! unused reservations lapse, because a future may never be polled again.

pub(super) mod monitor;
mod queue;
mod window;

use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use parking_lot::{Mutex, MutexGuard};
use tokio::sync::{Notify, oneshot};

use self::queue::Queue;
use self::window::{MIN_LIMIT, Window};
pub(super) use self::window::{Mark, Sample};
use crate::backend::api::{Admit, BackendError, Priority, Result};
use crate::backend::redis::conn::Link;
use crate::base::{Clock, Moment};

type Waiter = oneshot::Sender<Result<Reservation>>;

/// The monitor's tick in which a request was woken.
struct Reservation(u64);

pub(super) struct Admission {
    gates: Mutex<Gates>,
    /// Wakes the monitor of each link while its gate is busy.
    wake_monitor: [Notify; 2],
    /// In microseconds, or zero. Every acquisition reads this, so it is outside the mutex.
    overloaded_at: AtomicU64,
    clock: Clock,
}

/// The gate of each link.
#[derive(Default)]
struct Gates([Gate; 2]);

/// The state of one link.
#[derive(Default)]
struct Gate {
    window: Window,
    queue: Queue<Waiter>,
    tick: u64,
    /// The unused reservations of the current tick, and of the previous one.
    reserved: u64,
    reserved_earlier: u64,
    /// The new holds that wait for the replicas.
    unacknowledged: u64,
}

/// Counts a new hold against its link's window, until it is dropped.
pub(super) struct Unacknowledged<'a> {
    admission: &'a Admission,
    link: Link,
}

impl Drop for Unacknowledged<'_> {
    fn drop(&mut self) {
        let mut gates = self.admission.gates.lock();
        gates.of(self.link).unacknowledged -= 1;
        self.admission.wake_waiters(gates);
    }
}

impl Gate {
    fn has_room(&self) -> bool {
        #[cfg(test)]
        if crate::base::overload_control::is_disabled() {
            return true;
        }
        // An overloaded server must catch up with the acknowledgements. A slow replica alone must not stop new calls.
        let unacknowledged = if self.window.are_replies_late() { self.unacknowledged } else { 0 };
        self.window.room() > self.reserved + self.reserved_earlier + unacknowledged
    }

    /// Returns `true` if the gate needs its monitor. Below the floor, a window has room whatever happens.
    fn is_busy(&self) -> bool {
        self.window.unanswered() >= MIN_LIMIT || self.reserved + self.reserved_earlier > 0
    }

    /// Begins a new tick, which ends the reservations that have been unused for a whole one.
    fn lapse_reservations(&mut self) {
        let lapsed = std::mem::replace(&mut self.reserved_earlier, std::mem::take(&mut self.reserved));
        self.tick += 1;
        // Thousands of futures that are not polled would otherwise delay the calls behind them, a window at a time.
        if !self.queue.is_empty() {
            self.window.grow(lapsed);
        }
    }

    /// Returns `true` if the request may be sent.
    fn redeem(&mut self, Reservation(tick): &Reservation) -> bool {
        match self.tick - tick {
            0 => self.reserved -= 1,
            1 => self.reserved_earlier -= 1,
            // The reservation has lapsed, but the request may go if the window has room, even if that room is reserved.
            // Otherwise a runtime that is always slow would never send a request.
            _ => return self.window.room() > 0,
        }
        true
    }
}

impl Gates {
    fn of(&mut self, link: Link) -> &mut Gate {
        &mut self.0[link as usize]
    }

    /// Rechecks and cleanups use the background link, but precede the new calls of both.
    fn admits_new_calls(&self) -> bool {
        !self.0[Link::Background as usize].queue.has_continuations()
    }

    fn has_room(&mut self, link: Link, priority: Priority) -> bool {
        self.of(link).has_room() && (priority == Priority::Continuation || self.admits_new_calls())
    }
}

impl Admission {
    pub(super) fn new(clock: Clock) -> Self {
        Self {
            gates: Mutex::default(),
            wake_monitor: Default::default(),
            overloaded_at: AtomicU64::new(0),
            clock,
        }
    }

    /// Returns when a reply was last late while requests were waiting for room.
    pub(super) fn overloaded_at(&self) -> Option<Moment> {
        let micros = self.overloaded_at.load(Ordering::Relaxed);
        (micros > 0).then(|| Moment::from_micros(micros))
    }

    /// Counts a request if the window has room. No request of the same priority waits while there is room.
    pub(super) fn try_admit(&self, link: Link, priority: Priority) -> bool {
        let mut gates = self.gates.lock();
        let has_room = gates.has_room(link, priority);
        if has_room {
            self.count(gates, link);
        }
        has_room
    }

    /// Waits for room, and counts the request.
    pub(super) async fn admit(&self, link: Link, request: Admit<'_>) -> Result<()> {
        loop {
            let (waiter, woken) = oneshot::channel();
            {
                let mut gates = self.gates.lock();
                if gates.has_room(link, request.priority) {
                    self.count(gates, link);
                    return Ok(());
                }
                gates.of(link).queue.push(request, waiter);
            }
            let mut waiting = Waiting { admission: self, link, request, is_queued: true };
            let woken = woken.await;
            waiting.is_queued = false;
            let reservation = woken.map_err(|_| BackendError::closed())??;
            let mut gates = self.gates.lock();
            if gates.of(link).redeem(&reservation) {
                self.count(gates, link);
                return Ok(());
            }
        }
    }

    /// Counts a request that cannot wait, because it repeats one that was admitted.
    pub(super) fn force(&self, link: Link) {
        self.count(self.gates.lock(), link);
    }

    pub(super) fn count_unacknowledged(&self, link: Link) -> Unacknowledged<'_> {
        self.gates.lock().of(link).unacknowledged += 1;
        Unacknowledged { admission: self, link }
    }

    fn count(&self, mut gates: MutexGuard<'_, Gates>, link: Link) {
        let gate = gates.of(link);
        gate.window.count_request();
        let is_busy = gate.is_busy();
        drop(gates);
        if is_busy {
            self.wake_monitor[link as usize].notify_one();
        }
    }

    /// Returns the mark for a command that is about to be sent.
    pub(super) fn mark(&self, link: Link) -> Mark {
        self.gates.lock().of(link).window.mark()
    }

    pub(super) fn note_reply(&self, link: Link, sample: Sample) {
        let mut gates = self.gates.lock();
        let gate = gates.of(link);
        let is_used = !gate.queue.is_empty();
        gate.window.note_reply(sample, is_used);
        if is_used && gate.window.are_replies_late() {
            self.overloaded_at.store(sample.received.as_micros(), Ordering::Relaxed);
        }
        self.wake_waiters(gates);
    }

    /// Gives a reservation to each request for which there is room.
    fn wake_waiters(&self, mut gates: MutexGuard<'_, Gates>) {
        let mut woken = Vec::new();
        for link in [Link::Background, Link::Foreground] {
            let admits_new_calls = link == Link::Background || gates.admits_new_calls();
            let gate = gates.of(link);
            while gate.has_room() && !gate.queue.is_empty() {
                let now = self.clock.now();
                let next =
                    if admits_new_calls { gate.queue.pop(now) } else { gate.queue.pop_continuation(now) };
                let Some(waiter) = next else { break };
                gate.reserved += 1;
                woken.push((link, waiter, Reservation(gate.tick)));
            }
        }
        drop(gates);
        for (link, waiter, reservation) in woken {
            // If the call has just ended, its reservation lapses.
            let _ = waiter.send(Ok(reservation));
            self.wake_monitor[link as usize].notify_one();
        }
    }

    /// Fails the requests that wait on a link.
    fn fail_waiters(&self, link: Link, error: &BackendError) {
        let mut gates = self.gates.lock();
        let mut queue = std::mem::take(&mut gates.of(link).queue);
        self.wake_waiters(gates);
        while let Some(waiter) = queue.pop(self.clock.now()) {
            let _ = waiter.send(Err(error.clone()));
        }
    }

    /// Returns the delay above which a reply on this link is late.
    fn target(&self, link: Link, round_trip: Duration) -> Duration {
        self.gates.lock().of(link).window.target(round_trip)
    }
}

/// Removes a request from the queue if its call ends there.
struct Waiting<'a> {
    admission: &'a Admission,
    link: Link,
    request: Admit<'a>,
    is_queued: bool,
}

impl Drop for Waiting<'_> {
    fn drop(&mut self) {
        if !self.is_queued {
            return;
        }
        let mut gates = self.admission.gates.lock();
        let waiter = gates.of(self.link).queue.give_up(self.request, self.admission.clock.now());
        // This request may have been the last that kept new calls waiting.
        self.admission.wake_waiters(gates);
        drop(waiter);
    }
}
