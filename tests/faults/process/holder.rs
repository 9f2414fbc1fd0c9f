//! A program that acquires locks on command. It reads one command per line and prints its replies.
//!
//! | Command         | Action                                         | Reply                              |
//! |-----------------|------------------------------------------------|------------------------------------|
//! | `hold LOCK MS`  | Acquires, and checks the hold continuously.    | `held TOKEN`                       |
//! | `keep LOCK MS`  | Acquires, and never checks the hold.           | `held TOKEN`                       |
//! | `run LOCK MS`   | Runs endless work under the lock.              | `running TOKEN`, then `ran REASON` |
//! | `hand-off LOCK` | Acquires, and hands the hold off.              | `handed-off HANDOFF`               |
//! | `adopt HANDOFF` | Adopts a hold.                                 | `held TOKEN`                       |
//! | `confirm`       | Confirms the first hold continuously.          |                                    |
//! | `deadline`      | Prints the earliest deadline of all holds.     | `deadline MICROSECONDS`            |
//! | `activity`      | Prints the timestamps described at `Activity`. | `activity LAST_HELD LAST_POLL`     |
#![allow(clippy::unwrap_used, reason = "this test program fails by panicking")]

use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use leasehold::{Client, Guard, Held};
use tokio::signal::unix::{SignalKind, signal};

/// Returns the system-wide monotonic clock in microseconds.
fn now() -> u64 {
    let at = rustix::time::clock_gettime(rustix::time::ClockId::Monotonic);
    u64::try_from(at.tv_sec).unwrap() * 1_000_000 + u64::try_from(at.tv_nsec).unwrap() / 1_000
}

#[derive(Default)]
struct Activity {
    /// The start of the last check that reported a lock as held.
    last_held: AtomicU64,
    /// The last time that the work of `run` was polled.
    last_poll: AtomicU64,
    /// The hold of `run`.
    running: OnceLock<Held>,
}

#[tokio::main]
async fn main() {
    let mut arguments = std::env::args().skip(1);
    let url = arguments.next().unwrap();
    let prefix = arguments.next().unwrap();
    let client = Client::builder(&url).prefix(&prefix).label("holder").connect().await.unwrap();
    let activity = Arc::new(Activity::default());

    // Shuts down as the guide recommends.
    let mut term = signal(SignalKind::terminate()).unwrap();
    println!("ready");
    tokio::select! {
        () = serve(&client, &activity) => {}
        _ = term.recv() => {}
    }
    client.close_within(Duration::from_secs(10)).await;
    println!("closed");
}

async fn serve(client: &Client, activity: &Arc<Activity>) {
    // Reads on a separate thread, because a pending read of standard input would block the runtime's
    // shutdown.
    let (sender, mut commands) = tokio::sync::mpsc::unbounded_channel();
    std::thread::spawn(move || {
        std::io::stdin().lines().map_while(Result::ok).try_for_each(|line| sender.send(line))
    });
    let mut guards = Vec::new();
    while let Some(line) = commands.recv().await {
        let args: Vec<&str> = line.split(' ').collect();
        match args[..] {
            ["hold", lock, lease] => {
                let lease = Duration::from_millis(lease.parse().unwrap());
                let guard = client.lock(lock).unwrap().renewed(lease).unwrap().acquire().await.unwrap();
                println!("held {}", guard.token().sequence());
                check_continuously(guard.held(), activity.clone());
                guards.push(guard);
            }
            ["keep", lock, lease] => {
                let lease = Duration::from_millis(lease.parse().unwrap());
                let guard = client.lock(lock).unwrap().renewed(lease).unwrap().acquire().await.unwrap();
                println!("held {}", guard.token().sequence());
                guards.push(guard);
            }
            ["hand-off", lock] => {
                let guard = client.lock(lock).unwrap().acquire().await.unwrap();
                println!("handed-off {}", guard.hand_off().unwrap());
            }
            ["adopt", hand_off] => {
                let guard = client.adopt(&hand_off.parse().unwrap()).await.unwrap();
                println!("held {}", guard.token().sequence());
                guards.push(guard);
            }
            ["run", lock, lease] => {
                let lease = Duration::from_millis(lease.parse().unwrap());
                let lock = client.lock(lock).unwrap().renewed(lease).unwrap();
                let activity = activity.clone();
                tokio::spawn(async move {
                    let work = async move |held: Held| -> () {
                        activity.running.get_or_init(|| held.clone());
                        println!("running {}", held.token().sequence());
                        loop {
                            activity.last_poll.store(now(), Ordering::SeqCst);
                            tokio::time::sleep(Duration::from_millis(1)).await;
                        }
                    };
                    let error = lock.run(work).await.err();
                    println!("ran {:?}", error.and_then(|error| error.lost_reason()));
                });
            }
            ["confirm"] => confirm_continuously(guards[0].held(), activity.clone()),
            ["deadline"] => {
                let start = now();
                let holds = guards.iter().map(Guard::held).chain(activity.running.get().cloned());
                let remaining = holds.map(|held| held.remaining()).min().unwrap();
                println!("deadline {}", start + u64::try_from(remaining.as_micros()).unwrap());
            }
            ["activity"] => {
                let last_held = activity.last_held.load(Ordering::SeqCst);
                let last_poll = activity.last_poll.load(Ordering::SeqCst);
                println!("activity {last_held} {last_poll}");
            }
            _ => panic!("unknown command: {line}"),
        }
    }
}

/// Checks the hold continuously from a thread, without asking the server.
fn check_continuously(held: Held, activity: Arc<Activity>) {
    std::thread::spawn(move || {
        loop {
            let start = now();
            if held.is_held() {
                activity.last_held.fetch_max(start, Ordering::SeqCst);
            }
            let start = now();
            if !held.remaining().is_zero() {
                activity.last_held.fetch_max(start, Ordering::SeqCst);
            }
            // No sleep here: after SIGCONT, this check should run before the library's own timers do.
            std::thread::yield_now();
        }
    });
}

/// Checks the hold continuously with the server.
fn confirm_continuously(held: Held, activity: Arc<Activity>) {
    tokio::spawn(async move {
        loop {
            let start = now();
            if held.confirm().await.is_ok() {
                activity.last_held.fetch_max(start, Ordering::SeqCst);
            }
            tokio::time::sleep(Duration::from_millis(20)).await;
        }
    });
}
