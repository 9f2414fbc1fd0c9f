//! Parses replies and messages. Like 0.1.0, it ignores extra fields at the end.

use leasehold_testkit::Reply;

/// The result of `take`, `take_all` or `vote`.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum AcquireResult {
    /// Acquired, with this token. A latch or a barrier has the token 0.
    Held(u64),
    Busy,
    Queued,
    /// The owner has a tombstone.
    Void,
    /// The name is in use by another kind of primitive, identified by its letter.
    WrongKind(String),
}

impl AcquireResult {
    /// Parses an array reply that has the token, if any, at `token_index`.
    pub(super) fn parse(fields: &[Reply], token_index: usize) -> Self {
        match &*fields[0].text() {
            "held" | "yes" => Self::Held(number(&fields[token_index])),
            "busy" => Self::Busy,
            "queued" => Self::Queued,
            "void" => Self::Void,
            "kind" => Self::WrongKind(fields[2].text()),
            _ => panic!("unexpected reply {fields:?}"),
        }
    }

    #[track_caller]
    pub(crate) fn token(self) -> u64 {
        let Self::Held(token) = self else { panic!("the old client did not acquire: {self:?}") };
        token
    }
}

/// The result of `look`.
#[derive(Debug, Default)]
pub(crate) struct Inspection {
    pub(crate) holders: Vec<Holder>,
    pub(crate) waiters: u64,
    /// The sum of all shares, or the count of a latch.
    pub(crate) used: u64,
    /// The lock was released before its minimum hold time ended.
    pub(crate) resting: bool,
}

#[derive(Debug)]
pub(crate) struct Holder {
    pub(crate) owner: String,
    pub(crate) token: u64,
    pub(crate) lease_ms: u64,
    pub(crate) info: String,
}

impl Holder {
    fn parse(owner: &Reply, metadata: &Reply, info: &Reply) -> Self {
        let metadata = metadata.text();
        let (token, lease_ms) = (field(&metadata, 't'), field(&metadata, 'l'));
        assert!(field(&metadata, 's') > 0, "no start time in {metadata:?}");
        Self { owner: owner.text(), token, lease_ms, info: info.text() }
    }
}

impl Inspection {
    pub(super) fn of_lock(fields: &[Reply]) -> Self {
        let waiters = number(&fields[2]);
        match &*fields[3].text() {
            "" => Self { waiters, ..Self::default() },
            "resting" => Self { waiters, resting: true, ..Self::default() },
            "ours" => {
                let holders = vec![Holder::parse(&fields[4], &fields[5], &fields[6])];
                Self { holders, waiters, used: 1, resting: false }
            }
            _ => panic!("the old client sees a foreign record: {fields:?}"),
        }
    }

    pub(super) fn of_shares(fields: &[Reply]) -> Self {
        assert_eq!(fields[0].text(), "there", "the old client sees another kind of record: {fields:?}");
        let holders = fields[5..].chunks_exact(5).map(|hold| Holder::parse(&hold[0], &hold[3], &hold[4]));
        let (used, waiters) = (number(&fields[2]), number(&fields[4]));
        Self { holders: holders.collect(), waiters, used, resting: false }
    }
}

/// A push message: `<kind> <owner> <token> <µs> <ttl ms> <name length> <name>`.
#[derive(Debug)]
pub(crate) struct Message {
    pub(crate) kind: String,
    pub(crate) owner: String,
    pub(crate) token: u64,
    /// The server's time in microseconds.
    pub(crate) time: u64,
    pub(crate) ttl_ms: u64,
    pub(crate) key: String,
    /// The owner and token of each further grant that follows the name.
    pub(crate) more: Vec<(String, u64)>,
}

impl Message {
    pub(crate) fn parse(text: &str) -> Self {
        Self::try_parse(text).unwrap_or_else(|| panic!("0.1.0 would drop the message {text:?}"))
    }

    fn try_parse(text: &str) -> Option<Self> {
        let mut fields = text.splitn(7, ' ');
        let (kind, owner) = (fields.next()?.to_owned(), fields.next()?.to_owned());
        let mut number = || fields.next()?.parse::<u64>().ok();
        let (token, time, ttl_ms, length) = (number()?, number()?, number()?, number()?);
        let (key, rest) = fields.next()?.split_at_checked(length.try_into().ok()?)?;
        let rest: Vec<_> = rest.split_ascii_whitespace().collect();
        let more = rest.chunks_exact(3).map_while(|grant| {
            grant[2].parse::<u64>().ok()?;
            Some((grant[0].to_owned(), grant[1].parse().ok()?))
        });
        Some(Self { kind, owner, token, time, ttl_ms, key: key.to_owned(), more: more.collect() })
    }
}

/// Parses the reply of `claim`, `raise` or `adopt`. Returns the token if the caller holds the resource.
pub(super) fn ownership(reply: &Reply) -> Option<u64> {
    let fields = reply.array();
    match &*fields[0].text() {
        "yes" => Some(field(&fields[2].text(), 't')),
        "no" => None,
        _ => panic!("unexpected reply {fields:?}"),
    }
}

/// Reads one number from a hold's metadata, `t<token> s<since> l<lease>`.
pub(super) fn field(metadata: &str, letter: char) -> u64 {
    let value = metadata.split(' ').find_map(|field| field.strip_prefix(letter)?.parse().ok());
    value.unwrap_or_else(|| panic!("no field {letter} in {metadata:?}"))
}

pub(super) fn number(reply: &Reply) -> u64 {
    reply.int().try_into().unwrap()
}
