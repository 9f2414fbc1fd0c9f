//! Long waits and expiring leases, each on a simulated server and on the in-memory store.

use super::*;
use crate::memory::Store;
use crate::simulation::world::World;
use crate::{AllGuard, Client, Evicted, Guard, LostReason};

/// Three clients, and their locks `a`.
pub(super) struct Fleet {
    clients: [Client; 3],
    pub(super) locks: [Lock; 3],
    hosts: [Host; 3],
    world: World,
    store: Option<Store>,
}

pub(super) fn on_both(test: impl AsyncFn(Rig, Fleet)) {
    for in_memory in [false, true] {
        println!("in memory: {in_memory}");
        Rig::run(async |rig| {
            let peers = [rig.other().await, rig.other().await, rig.other().await];
            let store = in_memory.then(Store::new);
            let hosts = peers.each_ref().map(|(process, _)| process.host);
            let clients = peers.map(|(_, client)| store.as_ref().map_or(client, Store::client));
            let locks = clients.each_ref().map(|client| client.lock("a").unwrap());
            let fleet = Fleet { clients, locks, hosts, world: rig.world.clone(), store };
            Box::pin(test(rig, fleet)).await;
        });
    }
}

impl Fleet {
    fn cut_off(&self, client: usize) {
        match &self.store {
            Some(store) => assert!(store.disconnect(&self.clients[client])),
            None => self.world.network().partitions.push((self.hosts[client], None)),
        }
    }

    fn set_frozen(&self, is_frozen: bool) {
        match &self.store {
            Some(store) if is_frozen => store.disconnect_all(),
            Some(store) => store.reconnect_all(),
            None => self.world.network().machines[0].is_frozen = is_frozen,
        }
    }

    fn delete(&self, name: &str) {
        match &self.store {
            Some(store) => assert!(store.delete(name)),
            None => self.world.network().admin(0, &["DEL", name]),
        }
    }

    fn lose_data(&self) {
        match &self.store {
            Some(store) => store.clear(),
            None => self.world.network().admin(0, &["FLUSHALL"]),
        }
    }

    fn reconnect(&self, client: usize) {
        match &self.store {
            Some(store) => assert!(store.reconnect(&self.clients[client])),
            None => self.world.network().partitions.clear(),
        }
    }

    fn rw(&self, client: usize, share: Share) -> Lock {
        shared(&self.locks[client], share)
    }

    async fn hold_every_kind(&self) -> Result<([Guard; 6], AllGuard), crate::Error> {
        let client = &self.clients[0];
        let guards = [
            client.lock("a")?.acquire().await?,
            client.rw_lock("b")?.read().await?,
            client.rw_lock("c")?.write().await?,
            client.semaphore("d", 3)?.acquire().await?,
            client.semaphore("e", 3)?.acquire_many(3).await?,
            client.numbered_permits("f", 1)?.acquire().await?.into_guard(),
        ];
        Ok((guards, client.all(["g", "h"])?.acquire().await?))
    }
}

/// Asserts that `future` takes `expected`, apart from a few round trips.
async fn takes<T>(expected: Duration, future: impl Future<Output = T>) -> T {
    let started = Instant::now();
    let output = Box::pin(future).await;
    assert!(
        started.elapsed().abs_diff(expected) <= PROMPT,
        "{:?} instead of {expected:?}",
        started.elapsed()
    );
    output
}

/// The hold outlasts the waiters' first liveness deadlines, and their command and connect timeouts.
#[test]
fn long_hold_keeps_the_queue_order() {
    on_both(async |rig, fleet| {
        let [one, two, three] = fleet.locks;
        let holder = hold(&one).await;
        let waiters = queue_up(&rig, &[two.max_wait(LEASE * 4), three, one], 3).await;
        sleep(LEASE * 7 / 2).await;
        release(holder).await;
        serve(PROMPT, waiters).await;
    });
}

#[test]
fn expiring_holds_are_passed_on_in_order() {
    on_both(async |rig, fleet| {
        let locks = fleet.locks.clone().map(|lock| lock.fixed(SECOND).unwrap());
        let mut last = hold(&locks[0]).await;
        fleet.cut_off(0);
        for waiter in queue_up(&rig, &locks[1..], 8).await {
            let next = ends_within(SECOND + SHORT, waiter).await.unwrap();
            assert!(last.state() == HoldState::Lost(LostReason::Expired) && last.token() < next.token());
            last = next;
        }
    });
}

/// All liveness deadlines pass, so the order is not kept.
#[test]
fn long_server_pause_serves_every_waiter() {
    on_both(async |rig, fleet| {
        let locks = fleet.locks.clone().map(|lock| lock.renewed(SECOND).unwrap());
        let holder = hold(&locks[0]).await;
        let waiters = queue_up(&rig, &locks, 6).await;
        fleet.set_frozen(true);
        sleep(SECOND * 4).await;
        assert!(holder.state().is_lost() && waiters.iter().all(Waiter::is_empty));
        fleet.set_frozen(false);
        serve_in_any_order(SECOND * 5, waiters).await;
        assert!(locks[0].inspect().await.unwrap().is_free());
    });
}

#[test]
fn thousand_waiters_cancel_at_once() {
    on_both(async |rig, fleet| {
        let staying = &fleet.locks[..1];
        let leaving = &fleet.locks[1..2];
        let mut waiters = queue_up(&rig, staying, 2).await;
        let cancelled = queue_up(&rig, leaving, 1_000).await;
        waiters.extend(queue_up(&rig, staying, 1).await);
        drop(cancelled);
        serve(SHORT, waiters).await;
        assert!(staying[0].inspect().await.unwrap().is_free());
    });
}

#[test]
fn on_wait_reports_each_change_of_holder_and_position_once() {
    on_both(async |rig, fleet| {
        let [one, two, _] = fleet.locks;
        let reports = Arc::new(Mutex::new(Vec::new()));
        let sink = reports.clone();
        let mut expected = Vec::new();
        let observed = two.on_wait(move |busy| {
            sink.lock().push((busy.holder().unwrap().client().unwrap().token(), busy.place()));
        });
        let mut waiters = queue_up(&rig, &[one.clone(), one, observed], 3).await;
        for place in [2, 1] {
            let holder = ends_within(PROMPT, waiters.remove(0)).await.unwrap();
            expected.push((holder.token().sequence(), Some(place)));
            sleep(LEASE * 3 / 2).await;
        }
        serve(PROMPT, waiters).await;
        assert_eq!(*reports.lock(), expected);
    });
}

#[test]
fn holds_on_a_dead_server_are_lost_as_unreachable() {
    on_both(async |rig, fleet| {
        let (guards, all) = fleet.hold_every_kind().await.unwrap();
        fleet.set_frozen(true);
        rig.world.network().kill(0);
        sleep(LEASE).await;
        let lost = HoldState::Lost(LostReason::Unreachable);
        assert_eq!((guards.map(|guard| guard.state()), all.state()), ([lost; 6], lost));
    });
}

/// The releases discover the loss, because no renewal is due before them.
#[test]
fn holds_acquired_after_a_restart_are_renewed() {
    on_both(async |rig, fleet| {
        let before = fleet.hold_every_kind().await.unwrap();
        let mut deployment = rig.deployment;
        let release_all = async |(guards, all): ([Guard; 6], AllGuard), expected| {
            assert_eq!(try_join_all(guards.map(Guard::release)).await.unwrap(), [expected; 6]);
            assert_eq!(all.release().await.unwrap(), expected);
        };
        match &fleet.store {
            Some(store) => store.clear(),
            None => deployment.restart(0, PROMPT, false).await,
        }
        fleet.locks[0].inspect().await.unwrap();
        release_all(before, Outcome::Lost(LostReason::Gone)).await;
        let after = fleet.hold_every_kind().await.unwrap();
        sleep(LEASE * 2).await;
        release_all(after, Outcome::Released).await;
    });
}

#[test]
fn writer_acquires_after_all_read_leases_expire() {
    on_both(async |_, fleet| {
        let read = async |lease| hold(&fleet.rw(0, Share::READER).fixed(lease).unwrap()).await;
        let _readers = (read(SECOND * 4).await, read(SECOND * 2).await);
        fleet.cut_off(0);
        let _writer = takes(SECOND * 4, fleet.rw(1, Share::WRITER).acquire()).await.unwrap();
    });
}

#[test]
fn readers_acquire_after_a_write_lease_expires() {
    on_both(async |rig, fleet| {
        let _writer = hold(&fleet.rw(0, Share::WRITER)).await;
        fleet.cut_off(0);
        let readers = [1, 2].map(|client| rig.spawn(&fleet.rw(client, Share::READER)));
        for reader in takes(LEASE, try_join_all(readers)).await.unwrap() {
            assert_eq!(
                fleet.rw(1, Share::WRITER).no_wait().acquire().await.unwrap_err().kind(),
                ErrorKind::Busy
            );
            release(reader.unwrap()).await;
        }
        release(hold(&fleet.rw(1, Share::WRITER)).await).await;
    });
}

/// The writer waits for whichever ends later, but not for the rest of the live reader's lease.
#[test]
fn dead_reader_expires_independently_of_a_live_one() {
    for live_for in [SECOND, SECOND * 5] {
        on_both(async |rig, fleet| {
            let live = hold(&fleet.rw(1, Share::READER)).await;
            let _dead = hold(&fleet.rw(0, Share::READER).fixed(SECOND * 3).unwrap()).await;
            fleet.cut_off(0);
            let writer = takes(live_for.max(SECOND * 3), rig.spawn(&fleet.rw(2, Share::WRITER)));
            let (writer, ()) = join!(biased; writer, async {
            sleep(live_for).await;
            release(live).await;
            });
            release(writer.unwrap().unwrap()).await;
        });
    }
}

#[test]
fn read_holds_are_renewed_until_their_release() {
    on_both(async |rig, fleet| {
        let mut holds = vec![hold(&fleet.rw(0, Share::WRITER)).await];
        holds[0].downgrade().await.unwrap();
        for _ in 0..50 {
            holds.push(hold(&fleet.rw(0, Share::READER)).await.reenter());
        }
        sleep(LEASE * 2).await;
        join_all(holds.into_iter().map(release)).await;
        let requests = || fleet.store.as_ref().map(Store::requests);
        let before = requests();
        assert_eq!((scripts_during(&rig, sleep(LEASE)).await, requests()), (0, before));
    });
}

#[test]
fn expired_reader_is_lost_without_affecting_another() {
    on_both(async |_, fleet| {
        let live = hold(&fleet.rw(0, Share::READER)).await;
        let expired = hold(&fleet.rw(1, Share::READER).fixed(SECOND).unwrap()).await;
        sleep(SECOND).await;
        assert_eq!(expired.release().await.unwrap(), Outcome::Lost(LostReason::Expired));
        assert_eq!(fleet.clients[0].rw_lock("a").unwrap().inspect().await.unwrap().used(), 1);
        release(live).await;
    });
}

#[test]
fn permits_of_a_crashed_client_expire() {
    on_both(async |_, fleet| {
        let pool = fleet.clients[1].semaphore("a", 3).unwrap();
        let kept = pool.acquire_many(2).await.unwrap();
        let crashed = hold(&permits(&fleet.locks[0], 1, 3).fixed(SECOND).unwrap()).await;
        assert!((SECOND * 7..=SECOND * 8).contains(&crashed.extend_to(SECOND * 8).await.unwrap()));
        fleet.cut_off(0);
        let _next = takes(SECOND * 8, pool.acquire()).await.unwrap();
        assert_eq!(pool.available().await.unwrap(), 0);
        assert_eq!(crashed.extend_to(LEASE).await.unwrap_err().kind(), ErrorKind::Lost);
        release(kept).await;
    });
}

#[test]
fn releasing_lost_permits_adds_none() {
    for is_evicted in [false, true] {
        on_both(async |_, fleet| {
            let pool = fleet.clients[1].semaphore("a", 5).unwrap();
            let three = hold(&permits(&fleet.locks[0], 3, 5).fixed(SECOND).unwrap()).await;
            let seen = pool.inspect().await.unwrap();
            let kept = pool.acquire().await.unwrap();
            if is_evicted {
                assert_eq!(pool.force_release(&seen.holds()[0]).await.unwrap(), Evicted::Freed);
            } else {
                sleep(SECOND).await;
            }
            assert!(matches!(three.release().await.unwrap(), Outcome::Lost(_)));
            assert_eq!(pool.available().await.unwrap(), 4);
            release(kept).await;
        });
    }
}

#[test]
fn latch_opens_when_it_expires() {
    on_both(async |_, fleet| {
        let latch = fleet.clients[0].latch("a").unwrap().opens_after(SECOND).unwrap();
        latch.try_close(1).await.unwrap().unwrap();
        takes(SECOND, latch.wait()).await.unwrap();
    });
}

/// No later use of the name lets the waiters pass.
#[test]
fn latch_waiters_fail_if_the_latch_vanishes() {
    for loses_queue in [false, true] {
        for next in ["nothing", "count down", "wait", "close"] {
            on_both(async |_, fleet| {
                let [latch, waiting, _] = fleet.clients.each_ref().map(|client| client.latch("a").unwrap());
                latch.clone().opens_after(LEASE * 10).unwrap().try_close(3).await.unwrap().unwrap();
                let vanish = async {
                    sleep(SECOND).await;
                    if loses_queue {
                        fleet.lose_data();
                    } else {
                        fleet.delete("a");
                    }
                    match next {
                        "count down" => assert_eq!(latch.count_down().await.unwrap(), 0),
                        "wait" => latch.wait().await.unwrap(),
                        "close" => latch.try_close(3).await.unwrap().unwrap(),
                        _ => {}
                    }
                };
                let waiters = timeout(LEASE + SECOND * 5, join_all((0..3).map(|_| waiting.wait())));
                for result in join!(biased; waiters, vanish).0.unwrap() {
                    let kind = result.map_err(|error| error.kind());
                    assert_eq!(kind, Err(ErrorKind::Lost), "{next}, loses the queue: {loses_queue}");
                }
            });
        }
    }
}

#[test]
fn latch_waiter_passes_if_the_latch_opened_during_an_outage() {
    let outage = SECOND * 70;
    for counts_down in [true, false] {
        on_both(async |_, fleet| {
            let [latch, waiting, _] = fleet.clients.each_ref().map(|client| client.latch("a").unwrap());
            latch.clone().opens_after(LEASE).unwrap().try_close(1).await.unwrap().unwrap();
            let open = async {
                sleep(SECOND).await;
                fleet.cut_off(1);
                if counts_down {
                    assert_eq!(latch.count_down().await.unwrap(), 0);
                }
                sleep(outage).await;
                latch.try_close(1).await.unwrap().unwrap();
                fleet.reconnect(1);
            };
            join!(biased; timeout(outage + LEASE, waiting.wait()), open).0.unwrap().unwrap();
        });
    }
}
