//! Seeded random commands and scripts.

use leasehold_model::Bytes;

use super::{eval, words};

/// `K` stands for a key, `F` for a field or member, `V` for a value, `I` for an index and `T` for a time to live.
pub(super) const DATA: &[&str] = &[
    "GET K",
    "SET K V",
    "SET K V NX",
    "SET K V XX",
    "SET K V KEEPTTL",
    "INCR K",
    "STRLEN K",
    "GETRANGE K I I",
    "EXISTS K",
    "EXISTS K K",
    "DEL K",
    "DEL K K",
    "UNLINK K K",
    "TYPE K",
    "LINDEX K 0",
    "HSET K F V",
    "HSET K F V F V",
    "HGET K F",
    "HMGET K F F",
    "HGETALL K",
    "HEXISTS K F",
    "HLEN K",
    "HSTRLEN K F",
    "HDEL K F F",
    "ZADD K I F",
    "ZADD K 1 F 2 F",
    "ZADD K NX I F",
    "ZADD K XX I F",
    "ZADD K 1800000000000001 F",
    "ZREM K F F",
    "ZCARD K",
    "ZRANK K F",
    "ZSCORE K F",
    "ZRANGE K I I",
    "ZRANGE K I I WITHSCORES",
];
pub(super) const EXPIRY: &[&str] = &[
    "SET K V PX T",
    "SET K V NX PX T",
    "SET K V XX PX T",
    "PEXPIRE K T",
    "PEXPIRE K T GT",
    "PERSIST K",
    "PTTL K",
    "TIME",
];
pub(super) const INVALID: &[&str] = &[
    "GET",
    "GET K K",
    "SET K",
    "HSET K F",
    "HSET K F V F",
    "HMGET K",
    "HDEL K",
    "ZREM K",
    "DEL",
    "PEXPIRE K x",
    "PEXPIRE K 9223372036854775807",
    "SET K V PX x",
    "SET K V PX",
    "SET K V NX XX",
    "SET K V PX 5 KEEPTTL",
    "ZADD K x F",
    "ZADD K nan F",
    "ZRANGE K x 1",
    "ZRANGE K 0 1 x",
    "GETRANGE K 0 x",
    "NOTHING K",
];

/// A generator whose seed is `LEASEHOLD_TEST_SEED`.
pub(super) struct Random(fastrand::Rng);

impl Random {
    pub(super) fn new() -> Self {
        let seed = std::env::var("LEASEHOLD_TEST_SEED").ok().and_then(|text| text.parse().ok()).unwrap_or(1);
        println!("LEASEHOLD_TEST_SEED={seed}");
        Self(fastrand::Rng::with_seed(seed))
    }

    pub(super) fn below(&mut self, limit: usize) -> usize {
        self.0.usize(..limit)
    }

    pub(super) fn pick<T: Copy>(&mut self, items: &[T]) -> T {
        items[self.below(items.len())]
    }

    /// Fills in a template from one of the groups.
    pub(super) fn line(&mut self, groups: &[&[&str]], keys: &[&str]) -> String {
        let group = self.pick(groups);
        let words = self.pick(group).split(' ').map(|word| match word {
            "K" => self.pick(keys),
            "F" => self.pick(&["f", "g", "7"]),
            "V" => self.pick(&["", "0", "41", "-3", "07", "text", "9223372036854775807"]),
            "I" => self.pick(&["0", "1", "2", "9", "-1", "-2", "-9"]),
            "T" => self.pick(&["1", "2", "5", "40", "900", "0", "-1"]),
            word => word,
        });
        words.collect::<Vec<_>>().join(" ")
    }

    /// Returns a command, or a script that runs several and declares some of the keys.
    pub(super) fn request(&mut self, groups: &[&[&str]], keys: &[&str]) -> Vec<Bytes> {
        if self.below(2) == 0 {
            return words(&self.line(groups, keys));
        }
        let calls: Vec<_> = (0..=self.below(4))
            .map(|_| {
                let function = self.pick(&["call", "pcall", "pcall"]);
                format!("redis.{function}('{}')", self.line(groups, keys).replace(' ', "','"))
            })
            .collect();
        let declared: Vec<_> = (0..self.below(4)).map(|_| self.pick(keys)).collect();
        eval(&format!("return {{{}}}", calls.join(", ")), &declared)
    }
}
