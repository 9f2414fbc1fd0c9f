//! `doctor`: checks the server for settings that can break locks, and suggests fixes.
//!
//! `server_info` queries the server and `checks` evaluates the result. A final check acquires and releases a
//! lock, which proves that the credentials and permissions are sufficient.

mod checks;
mod finding;
mod server_info;

use leasehold::{Attempt, Outcome};
use tokio::time::Instant;

use self::finding::{Finding, Grade};
use self::server_info::ServerInfo;
use crate::args::Doctor;
use crate::connect;
use crate::exit::{self, ExitResult, Failure};
use crate::settings::Settings;
use crate::text::{json, print_line};

pub(crate) async fn doctor(settings: &Settings, doctor: &Doctor) -> ExitResult {
    let connection = connect::raw(settings).await?;
    let mut findings = checks::check_all(&ServerInfo::query(&connection, settings).await?);
    findings.push(test_lock(settings).await);
    for finding in &findings {
        if doctor.json {
            print_line(&json(finding))?;
            continue;
        }
        let grade = format!("{:?}", finding.grade).to_lowercase();
        print_line(&format!("{grade:4}  {:13}  {}", finding.title(), finding.found))?;
        if let Some(advice) = &finding.advice {
            print_line(&format!("{:21}  > {advice}", ""))?;
        }
    }
    let worst = findings.iter().map(|finding| finding.grade).max();
    Ok(if worst == Some(Grade::Fail) { exit::NO } else { exit::OK })
}

/// Acquires and releases a lock.
async fn test_lock(settings: &Settings) -> Finding {
    const WHAT: &str = "a lock";
    let name = format!("leasehold-doctor-{}", std::process::id());
    let lock = async {
        let lock = connect::client(settings).await?.lock(&name)?;
        let started = Instant::now();
        // Do not wait: `acquire` would retry forever on a server that cannot grant locks.
        let Attempt::Acquired(guard) = lock.try_acquire().await? else {
            return Err(Failure::new(exit::BUSY, format!("{name} is held by another client")));
        };
        let elapsed = started.elapsed();
        match guard.release().await? {
            Outcome::Released => Ok(elapsed),
            Outcome::Lost(reason) => {
                Err(Failure::new(exit::UNAVAILABLE, format!("acquired, then lost: {reason}")))
            }
            _ => Err(Failure::new(exit::UNAVAILABLE, "acquired, but the release was not confirmed")),
        }
    };
    match lock.await {
        Ok(elapsed) => {
            Finding::ok(WHAT, format!("acquired in {:.1} ms, and released", elapsed.as_secs_f64() * 1e3))
        }
        Err(failure) if failure.code == exit::DENIED => {
            Finding::fail(WHAT, failure.text, "grant these permissions, or select another user with --user")
        }
        Err(failure) => Finding::fail(WHAT, failure.text, "locks cannot be used until this is fixed"),
    }
}
