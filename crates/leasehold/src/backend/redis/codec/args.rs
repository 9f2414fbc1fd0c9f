//! The words of one command, written out by hand: with `write!` an acquire and its release take 1,400 instructions more.

use std::time::Duration;

use fred::bytes::{Bytes, BytesMut};
use uuid::Uuid;

use crate::backend::redis::conn::config::millis;
use crate::base::key::{Keys, Kind, Side};
use crate::base::owner::OwnerId;

/// The bytes of most owners: a uuid, a colon and a number.
pub(crate) const OWNER: usize = 36 + NUMBER;

/// Those of their number, and what stands beside it.
pub(crate) const NUMBER: usize = 1 + 11;

/// One that is kept, made as all others are: fred copies and drops them in a loop, by a function that each kind of `Bytes` has
/// of its own.
pub(crate) fn word(text: &str) -> Bytes {
    BytesMut::from(text).split().freeze()
}

/// Their texts lie in one allocation: with one for each, a batch of renewals would spend most of its time on them.
pub(crate) struct Words {
    pub(crate) all: Vec<Bytes>,
    room: BytesMut,
}

impl Words {
    /// Room for so many words, and the script in front of them, with so many bytes of text.
    #[inline]
    pub(crate) fn with_capacity(words: usize, bytes: usize) -> Self {
        Self { all: Vec::with_capacity(1 + words), room: BytesMut::with_capacity(bytes) }
    }

    /// More words behind these, with so many bytes of text.
    #[inline]
    pub(crate) fn behind(all: Vec<Bytes>, bytes: usize) -> Self {
        Self { all, room: BytesMut::with_capacity(bytes) }
    }

    /// What was added since the last word is one.
    pub(crate) fn end(&mut self) {
        self.all.push(self.room.split().freeze());
    }

    pub(crate) fn add(&mut self, text: &str) -> &mut Self {
        self.room.extend_from_slice(text.as_bytes());
        self
    }

    pub(crate) fn add_number(&mut self, mut number: u64) -> &mut Self {
        let mut digits = [0; 20];
        let mut first = digits.len();
        loop {
            first -= 1;
            digits[first] = b'0' + (number % 10) as u8;
            number /= 10;
            if number == 0 {
                break;
            }
        }
        self.room.extend_from_slice(&digits[first..]);
        self
    }

    pub(crate) fn add_uuid(&mut self, uuid: Uuid) -> &mut Self {
        self.add(uuid.hyphenated().encode_lower(&mut Uuid::encode_buffer()))
    }

    pub(crate) fn text(&mut self, text: &str) {
        self.add(text).end();
    }

    pub(crate) fn number(&mut self, number: u64) {
        self.add_number(number).end();
    }

    pub(crate) fn span(&mut self, span: Duration) {
        self.number(millis(span));
    }

    /// Several as one word.
    pub(crate) fn numbers(&mut self, numbers: impl Iterator<Item = u64>) {
        for number in numbers {
            self.add_number(number).add(" ");
        }
        self.end();
    }

    pub(crate) fn client(&mut self, client: Uuid) {
        self.add_uuid(client).end();
    }

    pub(crate) fn owner(&mut self, owner: OwnerId) {
        self.add_uuid(owner.client).add(":").add_number(owner.count).end();
    }

    pub(crate) fn side(&mut self, side: Side<'_>) {
        for part in side {
            self.add(part);
        }
        self.end();
    }

    /// All keys of a lock, with their number in front.
    pub(crate) fn keys(&mut self, keys: &Keys) {
        let sized = keys.kind() != Kind::Lock;
        self.text(if sized { "5" } else { "4" });
        self.four(keys);
        if sized {
            self.side(keys.size());
        }
    }

    pub(crate) fn four(&mut self, keys: &Keys) {
        self.text(keys.name());
        self.side(keys.fence());
        self.side(keys.queue());
        self.side(keys.waiters());
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_is_written_by_hand_reads_as_what_is_shown() {
        let mut words = Words::with_capacity(0, 0);
        let client = Uuid::from_u128(0xab << 100);
        for count in [0, 9, 10, 1_000_000, u64::MAX] {
            words.all.clear();
            words.number(count);
            words.owner(OwnerId { client, count });
            words.client(client);
            words.numbers([count, 7].into_iter());
            let told: Vec<_> = words.all.iter().map(|word| String::from_utf8_lossy(word)).collect();
            let owner = OwnerId { client, count };
            assert_eq!(
                told,
                [count.to_string(), owner.to_string(), client.to_string(), format!("{count} 7 ")]
            );
        }
    }
}
