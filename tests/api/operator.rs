//! What an operator sees is true, and the same on a server and in memory.

use leasehold::memory::Store;
use leasehold::{Client, Error, Guard, Kind, Permit, Seen, SeenHold};
use leasehold_testkit::Server;
use leasehold_tests::inspector::Inspector;
use leasehold_tests::rng::Rng;
use leasehold_tests::{client, ms, redis_only};

use crate::support::{TIMEOUT, key};

const KINDS: [Kind; 4] = [Kind::Lock, Kind::RwLock, Kind::Semaphore, Kind::NumberedPermits];

/// Ends all holds. A shared record stays, as it does after the release of a hold with a longer lease.
const EXPIRE: &str =
    "if redis.call('HEXISTS', KEYS[1], 'first') == 0 then return redis.call('DEL', KEYS[1]) end
    local all = redis.call('HGETALL', KEYS[1])
    for i = 1, #all, 2 do redis.call('HSET', KEYS[1], all[i], (string.gsub(all[i + 1], ' e%d+ ', ' e1 '))) end
    return redis.call('HSET', KEYS[1], 'first', 'e1')";

async fn acquire(client: &Client, kind: Kind, name: &str) -> Result<Guard, Error> {
    match kind {
        Kind::RwLock => client.rw_lock(name)?.no_wait().read().await,
        Kind::Semaphore => client.semaphore(name, 3)?.no_wait().acquire().await,
        Kind::NumberedPermits => {
            client.numbered_permits(name, 3)?.no_wait().acquire().await.map(Permit::into_guard)
        }
        _ => client.lock(name)?.no_wait().acquire().await,
    }
}

/// An index counts back from the latest hold, and may select one that has ended.
#[derive(Debug, Clone, Copy)]
enum Action {
    Acquire(Kind),
    Release(usize),
    Stop(usize, u64),
    ForceRelease(usize),
    Resize(u32),
    Expire,
    Delete,
}

/// One of the two backends, with every hold that it has granted.
struct Player {
    client: Client,
    name: String,
    holds: Vec<(Kind, SeenHold, Option<Guard>)>,
}

impl Player {
    async fn play(&mut self, action: Action) -> Result<String, Error> {
        let client = &self.client;
        let name = self.name.as_str();
        let index = match action {
            Action::Acquire(kind) => {
                let was_free = client.inspect(name).await?.is_free();
                let guard =
                    acquire(client, kind, name).await.inspect_err(|error| assert!(!was_free, "{error}"))?;
                let seen = client.inspect(name).await?.holds().last().unwrap().clone();
                assert_eq!(seen.holder().owner(), guard.owner_id());
                self.holds.insert(0, (kind, seen, Some(guard)));
                None
            }
            Action::Resize(size) => client.semaphore(name, 3)?.resize(size).await.map(|()| None)?,
            Action::Release(index) | Action::Stop(index, _) | Action::ForceRelease(index) => Some(index),
            Action::Expire | Action::Delete => None,
        };
        let Some((kind, hold, guard)) = index.and_then(|index| self.holds.get_mut(index)) else {
            return Ok(String::new());
        };
        macro_rules! act {
            ($handle:expr, $seen:expr) => {
                match action {
                    Action::Stop(_, step) => {
                        format!("{:?}", $handle.request_stop($seen, &format!("+ {step}")).await?)
                    }
                    Action::ForceRelease(_) => format!("{:?}", $handle.force_release($seen).await?),
                    _ => match guard.take() {
                        Some(guard) => guard.release().await?.into_result().is_ok().to_string(),
                        None => String::new(),
                    },
                }
            };
        }
        Ok(match kind {
            Kind::RwLock => act!(client.rw_lock(name)?, hold),
            Kind::Semaphore => act!(client.semaphore(name, 3)?, hold),
            Kind::NumberedPermits => act!(client.numbered_permits(name, 3)?, hold),
            _ => act!(client.lock(name)?, &Seen::Held(hold.clone())),
        })
    }

    /// Returns the results of all inspections, without times, tokens and IDs.
    async fn view(&self) -> Result<String, Error> {
        let client = &self.client;
        let name = self.name.as_str();
        let seen = client.inspect(name).await?;
        let index = |hold: &SeenHold| {
            self.holds.iter().position(|(_, known, _)| known.holder().owner() == hold.holder().owner())
        };
        let holds: Vec<_> = seen
            .holds()
            .iter()
            .map(|hold| (index(hold), hold.permits(), hold.number().is_some(), hold.stop_reason()))
            .collect();
        let shares = [
            client.rw_lock(name)?.inspect().await,
            client.semaphore(name, 3)?.inspect().await,
            client.numbered_permits(name, 3)?.inspect().await,
        ];
        let shares = shares.map(|seen| {
            seen.map(|seen| (seen.used(), seen.size(), seen.requested_size())).map_err(|error| error.kind())
        });
        let is_listed = client.list(Some(name)).next().await.transpose()?.is_some();
        Ok(format!(
            "{:?}",
            (seen.kind(), holds, shares, is_listed, client.lock(name)?.inspect().await?.is_free())
        ))
    }
}

#[tokio::test]
async fn store_and_scripts_answer_an_operator_alike() {
    redis_only!("it compares a server with the store");
    let server = Server::start().await;
    let store = Store::new();
    let clients = [client(&server).await, store.client()];
    let mut admin = server.admin().await;
    for seed in 0..12 {
        let mut rng = Rng::new(seed);
        let name = format!("a{seed}");
        let mut history = Vec::new();
        let mut players =
            clients.clone().map(|client| Player { client, name: name.clone(), holds: Vec::new() });
        let key = key(&server, &name);
        let mut kind = Kind::Lock;
        for step in 0..80 {
            if rng.once_in(4) {
                kind = *rng.one_of(&KINDS);
            }
            let action = match rng.below(16) {
                0 | 1 => Action::Release(rng.index(3)),
                2 | 3 => Action::Stop(rng.index(3), step),
                4 | 5 => Action::ForceRelease(rng.index(3)),
                6 => Action::Resize(*rng.one_of(&[1, 2, 4])),
                7 => {
                    let _ = (store.expire(&name), admin.call(&["EVAL", EXPIRE, "1", &key]).await.int());
                    Action::Expire
                }
                8 => {
                    let _ = (store.delete(&name), admin.call(&["DEL", &key]).await.int());
                    Action::Delete
                }
                _ => Action::Acquire(kind),
            };
            history.push(action);
            let mut answers = Vec::new();
            for player in &mut players {
                answers.push((
                    Box::pin(player.play(action)).await.map_err(|error| error.kind()),
                    player.view().await.unwrap(),
                ));
            }
            assert_eq!(answers[0], answers[1], "seed {seed}: {history:?}");
        }
    }
}

#[tokio::test]
async fn name_whose_shared_holds_have_expired_is_free_for_every_kind() {
    redis_only!("it edits a record");
    let server = Server::start().await;
    let client = client(&server).await;
    let mut admin = server.admin().await;
    for (old, new) in KINDS[1..].iter().flat_map(|old| KINDS.map(|new| (*old, new))) {
        let name = format!("{old:?}{new:?}");
        let _expired = acquire(&client, old, &name).await.unwrap();
        admin.call(&["EVAL", EXPIRE, "1", &key(&server, &name)]).await;
        assert!(client.inspect(&name).await.unwrap().is_free());
        let guard = acquire(&client, new, &name).await.unwrap();

        // A renewal leaves `first` in the past, which must not free the name.
        admin.call(&["HSET", &key(&server, &name), "first", "e1"]).await;
        assert!(acquire(&client, Kind::Lock, &name).await.is_err());
        guard.confirm().await.unwrap();
    }
}

#[tokio::test]
async fn number_of_a_lost_record_is_free_for_a_smaller_size() {
    redis_only!("it deletes a record");
    let server = Server::start().await;
    let client = client(&server).await;
    let permits = |size| client.numbered_permits("a", size).unwrap().no_wait();
    let _lost = permits(3).fixed(ms(600_000)).unwrap().acquire().await.unwrap();
    server.admin().await.call(&["DEL", &key(&server, "a")]).await;
    let _others = (permits(3).acquire().await.unwrap(), permits(3).acquire().await.unwrap());
    assert_eq!(permits(2).acquire().await.unwrap().number(), 0);
}

#[tokio::test]
async fn long_queue_is_listed_in_order() {
    let server = Server::start().await;
    let client = client(&server).await;
    let mut inspector = Inspector::on(&server).await;
    let guard = acquire(&client, Kind::Lock, "a").await.unwrap();
    let labels: Vec<_> = (0..110).map(|index| index.to_string()).collect();
    for (index, label) in labels.iter().enumerate() {
        let lock = client.lock("a").unwrap().label(label).unwrap();
        tokio::spawn(async move { lock.acquire().await });
        inspector.wait_for_queue_len("a", index + 1).await;
    }
    let seen = client.inspect("a").await.unwrap();
    assert_eq!(seen.waiters().iter().map(|waiter| waiter.label().unwrap()).collect::<Vec<_>>(), labels);
    drop(guard);
    client.close_within(TIMEOUT).await;
}
