//! TLS, metrics and permissions, which depend on the other crates in the program.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering::SeqCst};

use leasehold::Client;
use metrics::{Counter, Gauge, Histogram, Key, KeyName, Metadata, Recorder, SharedString, Unit};
use rustls::crypto::{CryptoProvider, GetRandomFailed, SecureRandom, aws_lc_rs};

use crate::{Result, send, with_leasehold};

async fn lock_once(url: &str) -> Result {
    Ok(with_leasehold::report(&Client::connect(url).await?, async {}).await?)
}

pub async fn no_provider_is_needed_or_installed(url: &str) -> Result {
    lock_once(url).await?;
    assert!(CryptoProvider::get_default().is_none());
    Ok(())
}

#[derive(Debug)]
struct CountedRandom(AtomicU64);

impl SecureRandom for CountedRandom {
    fn fill(&self, bytes: &mut [u8]) -> std::result::Result<(), GetRandomFailed> {
        self.0.fetch_add(1, SeqCst);
        aws_lc_rs::default_provider().secure_random.fill(bytes)
    }
}

pub async fn installed_provider_is_used(url: &str) -> Result {
    static RANDOM: CountedRandom = CountedRandom(AtomicU64::new(0));
    CryptoProvider { secure_random: &RANDOM, ..aws_lc_rs::default_provider() }.install_default().unwrap();
    lock_once(url).await?;
    assert!(RANDOM.0.load(SeqCst) > 0);
    Ok(())
}

pub async fn error_names_the_sentinel_settings(url: &str) -> Result {
    let eager = Client::connect(url).await.unwrap_err();
    let lazy = Client::builder(url).connect_lazy()?.lock("report")?.no_wait().acquire().await.unwrap_err();
    for error in [eager, lazy] {
        let parts = ["another host name", "announces 127.0.0.1:", "resolve-hostnames", "announce-hostnames"];
        assert!(parts.iter().all(|part| error.to_string().contains(part)), "{error}");
    }
    Ok(())
}

struct Acquisitions(Arc<AtomicU64>);

impl Recorder for Acquisitions {
    fn describe_counter(&self, _: KeyName, _: Option<Unit>, _: SharedString) {}
    fn describe_gauge(&self, _: KeyName, _: Option<Unit>, _: SharedString) {}
    fn describe_histogram(&self, _: KeyName, _: Option<Unit>, _: SharedString) {}

    fn register_counter(&self, key: &Key, _: &Metadata<'_>) -> Counter {
        match key.name() {
            "leasehold_acquisitions_total" => Counter::from_arc(self.0.clone()),
            _ => Counter::noop(),
        }
    }

    fn register_gauge(&self, _: &Key, _: &Metadata<'_>) -> Gauge {
        Gauge::noop()
    }

    fn register_histogram(&self, _: &Key, _: &Metadata<'_>) -> Histogram {
        Histogram::noop()
    }
}

pub async fn metrics_reach_the_recorder(url: &str) -> Result {
    let count = Arc::new(AtomicU64::new(0));
    metrics::set_global_recorder(Acquisitions(count.clone()))?;
    lock_once(url).await?;
    assert_eq!(count.load(SeqCst), 1);
    Ok(())
}

pub async fn role_is_advised_and_optional(url: &str) -> Result {
    aws_lc_rs::default_provider().install_default().unwrap();
    let restricted = url.replace("://", "://app:secret@");
    send(url, "ACL SETUSER app on >secret +info +select").await?;
    let error = lock_once(&restricted).await.unwrap_err().to_string();
    let rule = error.split("; ").find_map(|part| part.strip_prefix("the user needs: ")).expect(&error);
    for (change, is_denied) in [(rule, false), ("-role", true)] {
        send(url, &format!("ACL SETUSER app {change}")).await?;
        send(url, "ACL LOG RESET").await?;
        lock_once(&restricted).await?;
        let log = format!("{:?}", send(url, "ACL LOG").await?);
        assert_eq!(log.contains("role"), is_denied, "{log}");
    }
    Ok(())
}
