//! Schedulers that share a limit on their concurrent runs.

use std::sync::{Arc, Mutex};
use std::time::Duration;

use leasehold::jobs::RunLimit;
use leasehold::memory::Store;
use leasehold::{Client, ErrorKind};
use tokio::time::{Instant, sleep, sleep_until};

use super::support::{cron, status};

const MINUTE: Duration = Duration::from_secs(60);

/// Jobs that are due in the first minute of each hour, and work for one minute.
struct Service {
    client: Client,
    limit: RunLimit,
    began: Instant,
    /// The name of each job that has started, and the minute in which it did.
    starts: Arc<Mutex<Vec<(String, u64)>>>,
}

impl Service {
    fn new(store: &Store, runs: usize) -> Self {
        let limit = RunLimit::new(runs).unwrap();
        Self { client: store.client(), limit, began: Instant::now(), starts: Arc::default() }
    }

    fn schedule(&self, name: &str) {
        let lock = self.client.lock(name).unwrap().max_hold(MINUTE * 2).unwrap();
        let scheduler = lock.scheduler(cron("1 * * * *", "UTC")).unwrap().max_lateness(MINUTE * 20).unwrap();
        let (starts, began) = (self.starts.clone(), self.began);
        tokio::spawn(scheduler.run_limit(&self.limit).run(move |held, _| {
            starts.lock().unwrap().push((held.lock().to_owned(), began.elapsed().as_secs() / 60));
            async {
                sleep(MINUTE).await;
                Ok::<_, String>(())
            }
        }));
    }

    async fn starts_until(&self, minute: u32) -> Vec<(String, u64)> {
        sleep_until(self.began + MINUTE * minute + MINUTE / 2).await;
        self.starts.lock().unwrap().clone()
    }
}

#[tokio::test(start_paused = true)]
async fn jobs_wait_for_a_place_without_using_their_max_hold() {
    let service = Service::new(&Store::new(), 10);
    let names: Vec<_> = (0..100).map(|job| format!("job {job}")).collect();
    for name in &names {
        service.schedule(name);
    }
    let minutes: Vec<_> = service.starts_until(11).await.into_iter().map(|(_, minute)| minute).collect();
    assert_eq!(minutes, (1..=10).flat_map(|minute| [minute; 10]).collect::<Vec<_>>());
    for name in &names {
        assert!(status(&service.client.lock(name).unwrap()).await.last_success().is_some(), "{name}");
    }
}

#[tokio::test(start_paused = true)]
async fn the_wait_for_a_place_counts_as_lateness() {
    let service = Service::new(&Store::new(), 1);
    (0..30).for_each(|job| service.schedule(&format!("job {job}")));
    assert_eq!(service.starts_until(40).await.len(), 21);
}

#[tokio::test(start_paused = true)]
async fn a_loop_has_no_place_behind_a_holder_and_no_lock_without_a_place() {
    let store = Store::new();
    let service = Service::new(&store, 1);
    let blocked = store.client().lock("blocked").unwrap();
    let guard = blocked.acquire().await.unwrap();
    service.schedule("blocked");
    service.schedule("free");
    assert_eq!(service.starts_until(1).await, [("free".to_owned(), 1)]);

    drop(guard);
    sleep(MINUTE / 4).await;
    assert!(blocked.inspect().await.unwrap().is_free());
    assert_eq!(service.starts_until(2).await[1..], [("blocked".to_owned(), 2)]);
}

#[test]
fn a_limit_of_zero_is_invalid_and_any_other_is_accepted() {
    assert_eq!(RunLimit::new(0).unwrap_err().kind(), ErrorKind::Invalid);
    assert!(RunLimit::new(usize::MAX).is_ok());
}
