//! A client of one address whose host name changes its addresses.

use leasehold_fencing::{FencedCommand, RedisClaim, Token};
use leasehold_model::Mode;

use super::*;
use crate::ClientBuilder;
use crate::simulation::world::Layout::OneAddress;

const NAME: &str = "locks.example";
const MOVED: &str = "the host name points to another server";
const UNUSABLE: &str = "cannot be used yet";

/// The time between lookups, and a few round trips.
const ROUND: Duration = ms(5_300);

/// Sets the answers that the lookups return in turn, as machines and their interfaces.
fn point_at(f: &Fixture, answers: &[&[(u8, u8)]]) {
    f.world.network().names.entry(NAME.to_owned()).or_default().point_at(answers);
}

fn lookups(f: &Fixture) -> usize {
    f.world.network().names[NAME].lookups
}

/// Points the name at the first machine, and returns a builder that uses it.
fn by_name(f: &Fixture) -> ClientBuilder {
    point_at(f, &[&[(0, 0)]]);
    Client::builder(&format!("redis://{NAME}"))
}

/// Starts an empty primary, and returns its machine.
fn add_server(f: &Fixture) -> u8 {
    let mut network = f.world.network();
    let machine = network.add_machine("new:6379".to_owned());
    network.boot(machine, Mode::Standalone);
    machine.try_into().unwrap()
}

fn hide_info(f: &Fixture) {
    f.deployment.machines().for_each(|machine| f.server(machine, |server| server.set_denied(&["INFO"])));
}

/// Returns the number of the process's connections to a machine.
fn connections_to(f: &Fixture, machine: usize) -> usize {
    let own = f.connections();
    f.server(machine, |server| server.clients().filter(|id| own.contains(id)).count())
}

async fn claim(client: &Client) -> RedisClaim {
    let token = Token::new("a", 7, [1; 16]).unwrap();
    client.redis_fence("a").unwrap().claim(&token, "mark:{a}").await.unwrap()
}

fn logged(text: &str) -> usize {
    Trace::current().count(text)
}

#[test]
fn a_client_follows_its_host_name_to_a_new_server_and_back() {
    Fixture::run(Standalone, async |f| {
        let new = add_server(&f);
        let lock = f.connect(by_name(&f).lease(LONG)).await.lock("a").unwrap();
        let mut guard = hold(&lock).await;
        for (moves, machine) in [(1, new), (2, 0)] {
            // The key of the lost hold would remain until its lease ends.
            f.admin(machine.into()..usize::from(machine) + 1, &["DEL", "a"]);
            point_at(&f, &[&[(machine, 0)]]);
            assert_eq!(within(ROUND, guard.lost()).await, LostReason::Gone);
            guard = hold(&lock).await;
            assert!(f.has(machine.into(), "a"));
            assert_eq!(logged(MOVED), moves);
        }
    });
}

#[test]
fn every_connection_leaves_the_old_server() {
    for has_info in [true, false] {
        Fixture::run(OneAddress, async |f| {
            let new = add_server(&f);
            if !has_info {
                hide_info(&f);
            }
            let client = f.connect(by_name(&f).acknowledge(Ack::replicas(1))).await;
            let lock = client.lock("a").unwrap();
            let _guard = hold(&lock).await;
            let waiter = f.queue(&lock).await;
            let _claim = claim(&client).await;
            // Two for commands, and one each for push messages, acknowledgements and the fence.
            assert_eq!(connections_to(&f, 0), 5);
            f.world.network().attach(1, new.into());
            f.admin(new.into()..usize::from(new) + 1, &["DEL", "a"]);
            point_at(&f, &[&[(new, 0)]]);
            let _next = ends_within(ROUND + SECOND, waiter).await.unwrap();
            sleep(SECOND).await;
            assert!(f.has(new.into(), "a"));
            assert_eq!(connections_to(&f, 0), 0);
        });
    }
}

#[test]
fn a_client_stays_until_the_new_server_accepts_writes() {
    for denied in [&[][..], &["INFO"], &["EVAL"]] {
        Fixture::run(OneAddress, async |f| {
            let guard = hold(&f.connect(by_name(&f)).await.lock("a").unwrap()).await;
            // The first renewal opens the push connection.
            sleep(ROUND * 3).await;
            f.server(1, |server| server.set_denied(denied));
            point_at(&f, &[&[(1, 0)]]);
            assert_pending(LEASE + ROUND, guard.lost()).await;
            assert_eq!((connections_to(&f, 1), logged(UNUSABLE)), (0, 1));
            f.server(1, |server| server.set_denied(&[]));
            f.world.network().set_primary(1, None);
            sleep(ROUND + LEASE).await;
            assert_eq!(connections_to(&f, 0), 0);
            assert_eq!(guard.release().await.unwrap(), Outcome::Released);
        });
    }
}

#[test]
fn a_connection_that_gets_a_stale_answer_moves_later() {
    Fixture::run(Standalone, async |f| {
        let new = add_server(&f);
        let _claim = claim(&f.connect(by_name(&f)).await).await;
        point_at(&f, &[&[(new, 0)], &[(0, 0)], &[(0, 0)]]);
        sleep(ROUND * 6).await;
        assert_ne!(connections_to(&f, 0), 0);
        point_at(&f, &[&[(new, 0)]]);
        sleep(ROUND).await;
        assert_eq!(connections_to(&f, 0), 0);
    });
}

#[test]
fn a_client_stays_while_its_address_is_listed_or_no_other_can_be_used() {
    let answers: [&[(u8, u8)]; 3] = [&[(1, 0), (0, 0)], &[], &[(2, 0)]];
    for answer in answers {
        Fixture::run(Standalone, async |f| {
            add_server(&f);
            f.kill(add_server(&f).into());
            let guard = hold(&f.connect(by_name(&f)).await.lock("a").unwrap()).await;
            sleep(ROUND * 3).await;
            let before = f.connections();
            point_at(&f, &[answer]);
            assert_pending(LEASE * 2, guard.lost()).await;
            assert!(before.iter().all(|id| f.connections().contains(id)));
        });
    }
}

#[test]
fn rotating_addresses_of_one_server_end_no_hold_and_cause_few_connections() {
    for has_info in [true, false] {
        Fixture::run(Standalone, async |f| {
            if !has_info {
                hide_info(&f);
            }
            let client = f.connect(by_name(&f)).await;
            let guard = hold(&client.lock("a").unwrap()).await;
            let claim = claim(&client).await;
            sleep(ROUND * 3).await;
            f.take_attempts();
            point_at(&f, &[&[(0, 1)], &[(0, 2)], &[(0, 3)]]);
            let write = async {
                for _ in 0..3_000 {
                    claim.call(FencedCommand::new("INCR").key("count:{a}")).await.unwrap();
                }
            };
            join!(assert_pending(LEASE * 8, guard.lost()), write);
            let attempts = f.take_attempts();
            assert!(attempts <= if has_info { 3 } else { 6 }, "{attempts}");
            assert_eq!(logged(MOVED), 0);
        });
    }
}

#[test]
fn a_server_without_a_run_id_is_left_within_a_minute_after_a_rotation() {
    Fixture::run(Standalone, async |f| {
        let new = add_server(&f);
        hide_info(&f);
        let _client = f.connect(by_name(&f)).await;
        point_at(&f, &[&[(0, 1)], &[(0, 2)]]);
        sleep(ROUND * 4).await;
        point_at(&f, &[&[(new, 0)]]);
        sleep(SECOND * 60 + ROUND).await;
        assert_eq!(connections_to(&f, 0), 0);
    });
}

#[test]
fn a_lookup_that_hangs_is_not_repeated_and_delays_nothing() {
    Fixture::run(Standalone, async |f| {
        let client = f.connect(by_name(&f)).await;
        let guard = hold(&client.lock("a").unwrap()).await;
        sleep(ROUND * 3).await;
        let before = lookups(&f);
        f.world.network().names.get_mut(NAME).unwrap().hangs = true;
        assert_pending(LEASE * 2, guard.lost()).await;
        assert_eq!(lookups(&f), before + 1);
        release(guard).await;
        within(MOMENT, client.close_within(LEASE)).await;
    });
}

#[test]
fn the_names_of_sentinel_cluster_and_quorum_servers_are_not_followed() {
    for layout in [Sentinel, Cluster, Quorum(3)] {
        Fixture::run(layout, async |f| {
            let name = "redis-0a";
            f.world.network().names.entry(name.to_owned()).or_default().point_at(&[&[(0, 0)]]);
            let _lock = match layout {
                Quorum(_) => f.quorum_lock(LEASE).await,
                // The client has to find out that this is a cluster.
                Cluster => f.connect(Client::builder("redis://redis-0a")).await.lock("a").unwrap(),
                _ => f.lock(LEASE).await,
            };
            sleep(SECOND).await;
            let before = f.world.network().names[name].lookups;
            sleep(ROUND * 3).await;
            assert_eq!(f.world.network().names[name].lookups, before);
        });
    }
}

#[test]
fn a_connection_for_wait_that_reaches_a_replica_is_the_only_one_to_reopen() {
    Fixture::run(OneAddress, async |f| {
        let lock = f.connect(by_name(&f)).await.lock("a").unwrap();
        let working = f.connections();
        point_at(&f, &[&[(1, 0), (0, 0)]]);
        let _guard = within(MOMENT, hold(&lock)).await;
        assert!(f.has(1, "a"));
        sleep(SECOND * 5).await;
        assert!(f.connections().starts_with(&working));
    });
}
