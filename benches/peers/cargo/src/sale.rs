//! The arguments and the reply of the `sale` command.

use std::fmt;
use std::str::FromStr;
use std::time::Duration;

use super::peer::Failure;

/// The arguments of the command.
pub(crate) struct Sale {
    /// The calls ask for these locks in turn. Only the holds of the first are counted.
    pub(crate) locks: Vec<String>,
    /// A `#` in a lock's name stands for a random number below this. With `None`, each call has its own number.
    pub(crate) names: Option<usize>,
    /// How many holds the first lock admits at a time.
    pub(crate) room: u32,
    /// Each client holds an unrelated lock throughout. Its name is the client's number followed by this.
    pub(crate) job: String,
    pub(crate) clients: usize,
    /// The calls per second, of all clients together.
    pub(crate) rate: u32,
    /// Arrivals are skipped while this many calls are running.
    pub(crate) max_calls: Option<u32>,
    pub(crate) hold: Duration,
    pub(crate) wait: Wait,
    pub(crate) limit: Duration,
    /// The time after which a whole call is dropped. A hold then counts once its work has finished, and
    /// otherwise once it is released.
    pub(crate) timeout: Option<Duration>,
    /// When the count of holds begins.
    pub(crate) from: u64,
    /// When the arrivals and the count of holds end.
    pub(crate) until: u64,
    /// How long the lock may take to recover after `until`.
    pub(crate) patience: Duration,
}

/// The reply to the command.
pub(crate) struct Sales {
    /// The holds in each second from [`Sale::from`].
    pub(crate) holds: Vec<u32>,
    /// The calls that failed other than as busy, or that never ended.
    pub(crate) errors: u32,
    pub(crate) lost_jobs: u32,
    pub(crate) longest_call: Duration,
    /// The time from `until` until the lock served normally. It is [`Sale::patience`] if the lock did not.
    pub(crate) recovery: Duration,
}

impl Sale {
    pub(crate) fn parse(words: &[&str]) -> Result<Self, Failure> {
        let [
            locks,
            names,
            room,
            job,
            clients,
            rate,
            max_calls,
            hold,
            wait,
            limit,
            timeout,
            from,
            until,
            patience,
        ] = *words
        else {
            return Err("`sale` takes 14 arguments".into());
        };
        Ok(Self {
            locks: locks.split(',').map(str::to_owned).collect(),
            names: unless_zero(names.parse()?),
            room: room.parse()?,
            job: job.to_owned(),
            clients: unless_zero(clients.parse()?).ok_or("a sale needs a client")?,
            rate: unless_zero(rate.parse()?).ok_or("a sale needs a rate")?,
            max_calls: unless_zero(max_calls.parse()?),
            hold: micros(hold)?,
            wait: wait.parse()?,
            limit: micros(limit)?,
            timeout: unless_zero(micros(timeout)?),
            from: from.parse()?,
            until: until.parse()?,
            patience: micros(patience)?,
        })
    }
}

fn micros(word: &str) -> Result<Duration, Failure> {
    Ok(Duration::from_micros(word.parse()?))
}

fn unless_zero<T: Default + PartialEq>(value: T) -> Option<T> {
    (value != T::default()).then_some(value)
}

impl fmt::Display for Sales {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { holds, errors, lost_jobs, longest_call, recovery } = self;
        let holds = holds.iter().map(u32::to_string).collect::<Vec<_>>().join(",");
        write!(f, "{holds} {errors} {lost_jobs} {} {}", longest_call.as_micros(), recovery.as_micros())
    }
}

/// How a caller limits its wait.
#[derive(Debug, Clone, Copy, PartialEq)]
pub(crate) enum Wait {
    Unlimited,
    /// With the library's own limit.
    Limited,
    /// By dropping the future.
    Dropped,
    /// The caller does not wait for a busy lock.
    Never,
}

impl FromStr for Wait {
    type Err = String;

    fn from_str(name: &str) -> Result<Self, String> {
        match name {
            "Unlimited" => Ok(Self::Unlimited),
            "Limited" => Ok(Self::Limited),
            "Dropped" => Ok(Self::Dropped),
            "Never" => Ok(Self::Never),
            _ => Err(format!("unknown wait {name}")),
        }
    }
}
