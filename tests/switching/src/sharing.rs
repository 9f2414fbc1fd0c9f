//! Old and new clients on one key. No check here installs a TLS provider.

use std::cell::Cell;
use std::time::Duration;

use leasehold::{Client, ErrorKind, Outcome};
use rslock::{LockError, LockManager};
use tokio::sync::oneshot;

use crate::by_name::Locks;
use crate::{Result, handler, send, with_leasehold, with_rslock};

const TTL: Duration = Duration::from_secs(30);

/// Both libraries keep acquiring until the lock has passed from one to the other 200 times.
pub async fn holders_never_overlap(url: &str) -> Result {
    let (mut old, new) = (LockManager::new(vec![url]), Client::connect(url).await?);
    old.set_retry(3, Duration::from_millis(2));
    let (holder, previous, changes) = (Cell::new(None), Cell::new(""), Cell::new(0));
    let work = async |library| {
        assert_eq!(holder.replace(Some(library)), None, "{library} entered a held lock");
        changes.set(changes.get() + u32::from(previous.replace(library) != library));
        send(url, "INCR reports").await.unwrap();
        holder.set(None);
    };
    let contend = async |library| {
        while changes.get() < 200 {
            match library {
                "rslock" => with_rslock::report(&old, work(library)).await.unwrap(),
                _ => with_leasehold::report(&new, work(library)).await.unwrap(),
            }
            // Work outside the lock gives the other library a turn.
            send(url, "GET reports").await.unwrap();
        }
    };
    tokio::join!(contend("rslock"), contend("leasehold"), contend("rslock"));
    Ok(())
}

pub async fn dropped_handler_excludes_rslock_until_its_work_ends(url: &str) -> Result {
    let old = LockManager::new(vec![url]);
    let new = Client::connect(url).await?;
    let (started, has_started) = oneshot::channel();
    let (finish, may_finish) = oneshot::channel();
    let work = async move {
        started.send(()).unwrap();
        may_finish.await.unwrap();
    };
    tokio::select! {
        result = handler::order(&new, work) => panic!("{result:?}"),
        result = has_started => result?,
    }
    assert!(matches!(old.lock("stock", TTL).await, Err(LockError::Unavailable)));

    finish.send(()).unwrap();
    old.acquire("stock", TTL).await?.release().await;
    Ok(())
}

pub async fn locks_by_name_exclude_rslock(url: &str) -> Result {
    let old = LockManager::new(vec![url]);
    let new = Locks { client: Client::connect(url).await?, guards: Default::default() };
    let earlier = old.lock("named", TTL).await?;
    assert_eq!(new.try_lock("named", TTL).await?, None);
    old.unlock(&earlier).await;

    let id = new.try_lock("named", TTL).await?.ok_or("the lock is busy")?;
    assert_eq!(new.try_lock("named", TTL).await?, None);
    assert!(matches!(old.lock("named", TTL).await, Err(LockError::Unavailable)));
    // Late calls of the earlier holder change nothing.
    assert!(matches!(old.extend(&earlier, TTL).await, Err(LockError::Unavailable)));
    old.unlock(&earlier).await;
    assert!(new.unlock(&id).await?);
    assert!(!new.unlock(&id).await?);
    old.lock("named", TTL).await?.release().await;
    Ok(())
}

pub async fn old_code_has_the_documented_effects(url: &str) -> Result {
    let lock = Client::connect(url).await?.lock("old")?;
    let guard = lock.acquire().await?;
    let error = send(url, "EVAL return(redis.call('GET',KEYS[1])) 1 old").await.unwrap_err();
    assert!(error.to_string().contains("WRONGTYPE"), "{error}");
    guard.confirm().await?;

    send(url, "DEL old").await?;
    guard.lost().await;
    assert!(matches!(guard.release().await?, Outcome::Lost(_)));

    send(url, "SETNX old 1").await?;
    assert_eq!(lock.no_wait().acquire().await.unwrap_err().kind(), ErrorKind::Foreign);
    Ok(())
}
