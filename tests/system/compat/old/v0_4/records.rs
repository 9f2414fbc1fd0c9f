//! Parses the replies of the scripts for jobs. It panics at each stored field that 0.4.0 would reject.

use leasehold_testkit::Reply;

use crate::compat::old::reply::{field, number};
use crate::compat::old::slots::SlotReply;
use crate::compat::old::v0_3::parse_success;

/// The number of fields with which a reply describes one hash.
const RECORD_FIELDS: usize = 15;

/// A `records` reply.
#[derive(Debug)]
pub(crate) struct Records {
    pub(super) now_us: u64,
    /// The owner that holds the lock, or nothing.
    holder: String,
    pub(super) last_success: SlotReply,
    pub(super) success: SlotReply,
    /// The attempts of the slot.
    pub(crate) attempts: Record,
    pub(crate) job: Record,
}

impl Records {
    /// Returns `None` if the script has replied that the owner does not hold the lock.
    pub(super) fn parse(reply: &Reply) -> Option<Self> {
        let fields = reply.array();
        match &*fields[0].text() {
            "no" => None,
            "records" => Some(Self {
                now_us: number(&fields[1]),
                holder: fields[2].text(),
                last_success: parse_success(&fields[4]),
                success: parse_success(&fields[5]),
                attempts: Record::parse(&fields[6..]),
                job: Record::parse(&fields[6 + RECORD_FIELDS..]),
            }),
            _ => panic!("0.4.0 would fail on the reply {fields:?}"),
        }
    }

    /// Returns the slot's running attempt, if its owner still holds the lock.
    pub(super) fn live_attempt(&self) -> Option<&Attempt> {
        self.attempts.running.as_ref().filter(|attempt| attempt.owner == self.holder)
    }
}

/// The hash of a job or of a slot's attempts, as it is stored.
#[derive(Debug)]
pub(crate) struct Record {
    /// The attempt that has reported no result. Its hold may have ended.
    pub(crate) running: Option<Attempt>,
    pub(crate) failure: Option<Attempt>,
    pub(crate) error: Option<String>,
    pub(crate) exit_code: Option<i32>,
    pub(crate) is_failing: bool,
    pub(crate) lost: u64,
    /// The latest pause, which may have ended.
    pub(crate) pause: Option<Pause>,
}

impl Record {
    fn parse(fields: &[Reply]) -> Self {
        let texts: Vec<_> = fields[..RECORD_FIELDS].iter().map(Reply::text).collect();
        let [
            _,
            running,
            failure,
            error,
            exit,
            failing,
            _,
            next_run,
            _,
            missed,
            created,
            lost,
            _,
            uses,
            pause,
        ] = std::array::from_fn::<_, RECORD_FIELDS, _>(|index| {
            Some(&*texts[index]).filter(|text| !text.is_empty())
        });

        // No test needs the values of these fields, but 0.4.0 fails if it cannot parse them.
        parse_success(&fields[6]);
        if let Some(next_run) = next_run {
            assert_numbers(&words::<6>(next_run)[1..4]);
        }
        if let Some(missed) = missed {
            assert_numbers(&words::<3>(missed));
        }
        assert_numbers(created.as_slice());
        for line in uses.unwrap_or_default().lines() {
            assert_numbers(&words::<7>(line)[2..5]);
        }

        Self {
            running: running.map(Attempt::parse),
            failure: failure.map(Attempt::parse),
            error: error.map(str::to_owned),
            exit_code: exit.map(parse),
            is_failing: failing.is_some(),
            lost: lost.map_or(0, parse),
            pause: pause.map(Pause::parse),
        }
    }
}

#[derive(Clone, Debug)]
pub(crate) struct Attempt {
    pub(super) time_us: u64,
    pub(crate) number: u32,
    pub(crate) owner: String,
    pub(in crate::compat::old) id: u64,
    pub(in crate::compat::old) slot: String,
    pub(crate) retry: Retry,
    by_loop: bool,
    token: u64,
    since_us: u64,
    lease_ms: u64,
    info: String,
}

/// What follows if an attempt fails.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Retry {
    /// The attempt has no marker.
    Unknown,
    AfterMs(u64),
    Exhausted,
    Stopped,
}

impl Attempt {
    fn parse(text: &str) -> Self {
        let [time, number, owner, id, slot, rest] = words(text);
        let (metadata, info) = rest.split_once('|').unwrap();
        let marker =
            |letter| metadata.split(' ').find_map(|word| word.strip_prefix(letter)?.parse::<u64>().ok());
        let retry = match (marker('e'), marker('r')) {
            (Some(2), _) => Retry::Stopped,
            (Some(_), _) => Retry::Exhausted,
            (None, Some(delay)) => Retry::AfterMs(delay),
            (None, None) => Retry::Unknown,
        };
        Self {
            time_us: parse(time),
            number: parse(number),
            owner: owner.to_owned(),
            id: parse(id),
            slot: slot.to_owned(),
            retry,
            by_loop: marker('p').is_some(),
            token: field(metadata, 't'),
            since_us: field(metadata, 's'),
            lease_ms: field(metadata, 'l'),
            info: info.to_owned(),
        }
    }

    /// Formats the attempt for `record_failure`, which adds the time.
    pub(super) fn format(&self) -> String {
        let Self { number, owner, id, slot, token, since_us, lease_ms, info, .. } = self;
        let retry = match self.retry {
            Retry::Unknown => String::new(),
            Retry::AfterMs(delay) => format!(" r{delay}"),
            Retry::Exhausted => " e1".to_owned(),
            Retry::Stopped => " e2".to_owned(),
        };
        let by_loop = if self.by_loop { " p1" } else { "" };
        format!("{number} {owner} {id} {slot} t{token} s{since_us} l{lease_ms}{retry}{by_loop}|{info}")
    }
}

#[derive(Debug)]
pub(crate) struct Pause {
    pub(crate) since_us: u64,
    /// `None` if the pause has no limit.
    pub(crate) until_us: Option<u64>,
    pub(crate) reason: String,
}

impl Pause {
    fn parse(text: &str) -> Self {
        let [since, until, reason] = words(text);
        let until_us = Some(parse(until)).filter(|until| *until > 0);
        Self { since_us: parse(since), until_us, reason: reason.to_owned() }
    }
}

/// Splits `text` at its first `N - 1` spaces.
fn words<const N: usize>(text: &str) -> [&str; N] {
    let words: Vec<_> = text.splitn(N, ' ').collect();
    words.try_into().unwrap_or_else(|_| panic!("0.4.0 would fail on the field {text:?}"))
}

fn parse<T: std::str::FromStr>(text: &str) -> T {
    text.parse().unwrap_or_else(|_| panic!("0.4.0 would fail on the number {text:?}"))
}

fn assert_numbers(words: &[&str]) {
    for word in words {
        parse::<u64>(word);
    }
}
