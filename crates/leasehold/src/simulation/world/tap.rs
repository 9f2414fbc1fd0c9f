//! Records a client's requests, and applies the faults that a test has planned for them.

use std::time::Duration;

use fred::bytes::Bytes;
use fred::error::{Error, ErrorKind};
use fred::types::Value;
use tokio::time::sleep;

use crate::backend::find_script;
use crate::backend::transport::Command;
use crate::base::OwnerId;

/// What happens to one request. Other requests on its connection are not affected, unless they share its pipeline.
#[derive(Clone)]
pub(in crate::simulation) enum Fault {
    Pass,
    /// It does not run, and gets this error.
    Fail(&'static str),
    /// It does not run, and gets no reply.
    Ignore,
    /// It runs, and then fails as on a broken connection.
    LoseReply,
    /// It runs, and its reply is replaced by these fields, which are separated by `|`.
    Reply(String),
    DelayRequest(Duration),
    DelayReply(Duration),
    Panic,
}

#[derive(Default)]
pub(in crate::simulation) struct Tap {
    /// The script calls, as [`describe`](Self::describe) formats them, and `subscribe` or `ssubscribe`.
    pub(in crate::simulation) log: Vec<String>,
    /// For each pattern, the faults for the next requests that have all its words.
    pub(in crate::simulation) plans: Vec<(&'static str, Box<dyn Iterator<Item = Fault> + Send>)>,
    /// The options of the latest acquire request, as `acquire.lua` lists them.
    pub(in crate::simulation) acquire_options: Vec<String>,
    /// The client's push channel.
    pub(in crate::simulation) channel: String,
}

/// Whether `request` has all the words of `pattern`. The word `acquire` stands for `try` or `wait`.
fn matches(request: &str, pattern: &str) -> bool {
    let has = |word: &str| request.split(' ').any(|other| other == word);
    pattern.split(' ').all(|word| if word == "acquire" { has("try") || has("wait") } else { has(word) })
}

impl Tap {
    /// Returns the number of logged requests that have all the words of `pattern`.
    pub(in crate::simulation) fn count(&self, pattern: &str) -> usize {
        self.log.iter().filter(|request| matches(request, pattern)).count()
    }

    /// Records a script call or a subscription, and returns its fault.
    pub(super) fn intercept(&mut self, (name, arguments): &mut Command) -> Fault {
        let request = match (*name, arguments.first().and_then(|script| find_script(script))) {
            (_, Some((script, source))) => {
                // With its source, the script is not sent again after `NOSCRIPT`.
                *name = "EVAL";
                arguments[0] = source.into();
                self.describe(script, arguments)
            }
            ("SUBSCRIBE", _) => {
                self.channel = String::from_utf8_lossy(&arguments[0]).into_owned();
                "subscribe".to_owned()
            }
            ("SSUBSCRIBE", _) => "ssubscribe".to_owned(),
            // A timer repeats this request, so the log leaves it out. Only other requests name a single section.
            ("INFO", _) if arguments.len() != 1 => return self.next_fault("info"),
            _ => return Fault::Pass,
        };
        let fault = self.next_fault(&request);
        self.log.push(request);
        fault
    }

    fn next_fault(&mut self, request: &str) -> Fault {
        let mut plans = self.plans.iter_mut().filter(|(pattern, _)| matches(request, pattern));
        plans.find_map(|(_, faults)| faults.next()).unwrap_or(Fault::Pass)
    }

    /// Describes a script call by its operation and the numbers of its owners, as in `try 1`, `wait 1`, `claim 1` and
    /// `release 1 tombstone`. A renewal lists its locks instead.
    fn describe(&mut self, script: &str, arguments: &[Bytes]) -> String {
        let words: Vec<_> = arguments[1..].iter().map(|word| str::from_utf8(word).unwrap()).collect();
        let (keys, values) = words[1..].split_at(words[0].parse().unwrap());
        let owners = values.iter().filter_map(|word| word.parse::<OwnerId>().ok());
        let owners = owners.map(|owner| owner.count.to_string()).collect::<Vec<_>>().join(" ");
        match script {
            "acquire" => {
                self.acquire_options = values[4].split(' ').map(str::to_owned).collect();
                format!("{} {owners}", self.acquire_options[1])
            }
            "release" if values.get(4) == Some(&"waiter") => format!("withdraw {owners}"),
            "release" if values.get(3).is_some_and(|ttl| *ttl != "0") => {
                format!("release {owners} tombstone")
            }
            "renew" => format!("renew {}", keys.join(" ")),
            _ => format!("{script} {owners}"),
        }
    }
}

impl Fault {
    /// Returns the delay of a `DelayRequest`, and replaces that fault with `Pass`.
    pub(super) fn take_request_delay(&mut self) -> Option<Duration> {
        let Self::DelayRequest(delay) = *self else { return None };
        *self = Self::Pass;
        Some(delay)
    }

    pub(super) async fn apply(
        self,
        request: impl Future<Output = Result<Value, Error>>,
    ) -> Result<Value, Error> {
        match self {
            Self::Pass => request.await,
            Self::Fail(error) => Err(Error::new(ErrorKind::Unknown, error)),
            Self::Ignore => std::future::pending().await,
            Self::LoseReply => request.await.and(Err(Error::new_canceled())),
            Self::Reply(fields) => {
                request.await.map(|_| Value::Array(fields.split('|').map(Value::from).collect()))
            }
            Self::DelayRequest(delay) => {
                sleep(delay).await;
                request.await
            }
            Self::DelayReply(delay) => tokio::join!(request, sleep(delay)).0,
            Self::Panic => panic!("injected panic"),
        }
    }
}
