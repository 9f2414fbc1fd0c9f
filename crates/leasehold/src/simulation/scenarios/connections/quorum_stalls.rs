//! A stall leaves the queue of a quorum alone, unless a majority still replies. All clients have the default timeouts.

use std::ops::Range;

use futures_util::future::select_all;

use super::*;
use crate::base::test_size;
use crate::{Guard, QuorumClient};

const WAITERS: usize = 5;

/// The clients ping their push connections at this interval. Their waiters have queued within one second.
const PING_INTERVAL: Duration = ms(5_000);

/// A lock whose holder and waiters each have a client and a process.
struct Queue {
    guard: Guard,
    waiters: Vec<(usize, Waiter)>,
    clients: Vec<(Process, QuorumClient)>,
}

/// How the lock has passed through all waiters.
#[derive(Debug)]
struct Served {
    order: Vec<usize>,
    /// The longest time from a release until the next hold.
    longest_gap: Duration,
}

async fn connect(f: &Fixture, process: &Process) -> QuorumClient {
    let builder = f.deployment.quorum_builder().settle(Duration::ZERO);
    builder.connect_in(process.environment(true)).await.unwrap()
}

async fn hold_in_other_process(f: &Fixture, lease: Duration) -> Guard {
    let client = connect(f, &Process::start(&f.world, "holder", 1.0)).await;
    hold(&client.lock("a").unwrap().renewed(lease).unwrap()).await
}

impl Queue {
    async fn start(f: &Fixture) -> Self {
        let guard = hold_in_other_process(f, LEASE).await;
        let mut waiters = Vec::new();
        let mut clients = Vec::new();
        for place in 0..WAITERS {
            let process = Process::start(&f.world, "waiter", 1.0);
            let client = connect(f, &process).await;
            waiters.push((place, f.queue(&client.lock("a").unwrap()).await));
            clients.push((process, client));
        }
        Self { guard, waiters, clients }
    }

    /// Lets each waiter's client acquire and release another lock all the time, with the limit that `limit_wait` sets.
    fn keep_clients_busy(&self, limit_wait: fn(&Lock) -> Lock, pause: Duration) {
        for (index, (process, client)) in self.clients.iter().enumerate() {
            let lock = limit_wait(&client.lock(&format!("other {index}")).unwrap());
            process.spawn(async move {
                loop {
                    drop(lock.run(async |_| ()).await);
                    sleep(pause).await;
                }
            });
        }
    }

    async fn serve_all(self) -> Served {
        let Self { mut guard, mut waiters, clients: _clients } = self;
        let mut served = Served { order: Vec::new(), longest_gap: Duration::ZERO };
        while !waiters.is_empty() {
            release(guard).await;
            let released = Instant::now();
            let (result, index, _) = select_all(waiters.iter_mut().map(|(_, waiter)| waiter)).await;
            guard = result.unwrap().unwrap();
            served.longest_gap = served.longest_gap.max(released.elapsed());
            served.order.push(waiters.remove(index).0);
            sleep(MOMENT).await;
        }
        served
    }
}

impl Served {
    #[track_caller]
    fn assert_undisturbed(&self, case: &str) {
        assert!(self.order.is_sorted() && self.longest_gap < SECOND, "{case}: {self:?}");
    }
}

/// Returns the start and the length of each stall. The starts cover one interval between two pings.
fn stalls(sample_step: usize) -> impl Iterator<Item = (Duration, Duration)> {
    let starts = (0..5).map(|step| ms(700) + PING_INTERVAL * step / 5);
    let cases = starts.flat_map(|start| [2, 3, 5, 8].map(|seconds| (start, SECOND * seconds)));
    test_size::sample(cases, sample_step)
}

async fn stall(f: &Fixture, servers: Range<usize>, length: Duration) {
    f.freeze(servers.clone(), true);
    sleep(length).await;
    f.freeze(servers, false);
}

fn is_queued_only_on_first_server(f: &Fixture) -> bool {
    [0, 1, 2].map(|server| f.has(server, "{a}:queue")) == [true, false, false]
}

#[test]
fn a_stall_of_a_majority_leaves_the_queue_alone() {
    for (size, servers) in [(3, 0..3), (3, 0..2), (3, 1..3), (5, 0..5), (5, 0..3)] {
        for (start, length) in stalls(7) {
            Fixture::run(Quorum(size), async |f| {
                let queue = Queue::start(&f).await;
                sleep(start).await;
                stall(&f, servers.clone(), length).await;
                sleep(SECOND).await;
                let case = format!("{servers:?} of {size} after {start:?} for {length:?}");
                queue.serve_all().await.assert_undisturbed(&case);
            });
        }
    }
}

#[test]
fn a_stall_of_one_server_disturbs_the_waiters_only_if_it_has_the_queue() {
    for server in [0, 1] {
        for (start, length) in stalls(7) {
            Fixture::run(Quorum(3), async |f| {
                let queue = Queue::start(&f).await;
                sleep(start).await;
                stall(&f, server..server + 1, length).await;
                sleep(SECOND).await;
                let served = queue.serve_all().await;
                let case = format!("server {server} after {start:?} for {length:?}");
                if server == 0 {
                    // If only some waiters have moved, two servers can grant the lock to different ones. The next recheck
                    // ends that.
                    assert!(served.longest_gap < SECOND * 31, "{case}: {served:?}");
                } else {
                    served.assert_undisturbed(&case);
                }
            });
        }
    }
}

/// Such a client has replies from just before the stall.
#[test]
fn the_waiters_of_a_busy_client_stay_in_their_queue() {
    for (start, length) in stalls(7).chain([(ms(700), SECOND * 5), (ms(4_700), SECOND * 2)]) {
        Fixture::run(Quorum(3), async |f| {
            let queue = Queue::start(&f).await;
            queue.keep_clients_busy(Lock::no_wait, ms(200));
            sleep(start).await;
            stall(&f, 0..3, length).await;
            sleep(SECOND).await;
            queue.serve_all().await.assert_undisturbed(&format!("after {start:?} for {length:?}"));
        });
    }
}

/// During the stall, a call that waits for another lock begins to open a push connection to the next server.
#[test]
fn a_push_connection_that_opens_slowly_moves_no_waiter() {
    for (start, length) in stalls(7) {
        Fixture::run(Quorum(3), async |f| {
            let queue = Queue::start(&f).await;
            queue.keep_clients_busy(|lock| lock.max_wait(SECOND), ms(300));
            sleep(start).await;
            stall(&f, 0..3, length).await;
            sleep(SECOND).await;
            let case = format!("after {start:?} for {length:?}");
            assert!(is_queued_only_on_first_server(&f), "{case}");
            queue.serve_all().await.assert_undisturbed(&case);
        });
    }
}

/// The stalls end at many points of the clients' checks.
#[test]
fn the_waiters_stay_with_a_server_that_returns_just_after_the_others() {
    for delay in [ms(1), ms(30), ms(100)] {
        for length in test_size::sample((0..12).map(|step| ms(2_000 + 70 * step)), 5) {
            Fixture::run(Quorum(3), async |f| {
                let queue = Queue::start(&f).await;
                sleep(SECOND * 4).await;
                join!(stall(&f, 0..1, length + delay), stall(&f, 1..3, length));
                sleep(SECOND * 3).await;
                assert!(is_queued_only_on_first_server(&f), "{length:?} and {delay:?}");
                queue.serve_all().await.assert_undisturbed(&format!("{length:?} and {delay:?}"));
            });
        }
    }
}

#[test]
fn a_silent_majority_is_probed_slowly_and_only_while_a_call_waits() {
    const MINUTE: Duration = ms(60_000);
    Fixture::run_within(LONG * 2, Quorum(3), async |f| {
        let _guard = hold_in_other_process(&f, LONG * 3).await;
        let client = connect(&f, &f.process).await;
        let waiter = tokio::spawn(client.lock("a").map(async |lock| lock.acquire().await).unwrap());
        let probes_in = async |duration| {
            f.tap().log.clear();
            sleep(duration).await;
            f.tap().count("inspect")
        };
        sleep(SECOND).await;
        f.freeze(0..2, true);
        sleep(MINUTE * 9).await;
        let probes = probes_in(MINUTE).await;
        assert!((20..=90).contains(&probes), "{probes}");

        waiter.abort();
        sleep(SECOND * 3).await;
        assert_eq!(probes_in(MINUTE).await, 0);
    });
}

#[test]
fn a_waiter_is_served_after_a_majority_was_silent_for_ten_minutes() {
    Fixture::run_within(LONG * 2, Quorum(3), async |f| {
        let guard = hold_in_other_process(&f, LONG * 3).await;
        let waiter = f.queue(&connect(&f, &f.process).await.lock("a").unwrap()).await;
        f.freeze(0..2, true);
        sleep(LONG).await;
        // The server of the queue does not return.
        f.freeze(1..2, false);
        sleep(SECOND * 8).await;
        drop(guard);
        drop(ends_within(SECOND * 3, waiter).await.unwrap());
    });
}

#[test]
fn the_checks_end_with_the_client() {
    Fixture::run(Quorum(3), async |f| {
        let _guard = hold_in_other_process(&f, LONG).await;
        let client = connect(&f, &f.process).await;
        let waiter = f.queue(&client.lock("a").unwrap()).await;
        f.freeze(0..3, true);
        sleep(SECOND * 10).await;
        client.close_within(SECOND).await;
        drop((waiter, client));
        sleep(SECOND * 5).await;
        assert_eq!(f.process.task_count(), 0);
    });
}
