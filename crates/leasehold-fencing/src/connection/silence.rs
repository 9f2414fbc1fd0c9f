//! Decides when a server has stopped replying.

use std::time::Duration;

use tokio::time::Instant;

/// How long a server may leave all calls unanswered. A shorter pause is usually a slow command or a fork.
pub(super) const MAX_SILENCE: Duration = Duration::from_secs(3);

/// The results of the calls to one server.
#[derive(Default)]
pub(super) struct Silence {
    last_reply: Option<Instant>,
    /// When the first call was sent that has timed out since the last reply.
    first_unanswered: Option<Instant>,
    is_stalled: bool,
}

impl Silence {
    pub(super) fn note_reply(&mut self, now: Instant) {
        *self = Self { last_reply: Some(now), ..Self::default() };
    }

    pub(super) fn note_timeout(&mut self, sent: Instant, now: Instant) {
        let first_unanswered = *self.first_unanswered.get_or_insert(sent);
        let silent_since = self.last_reply.map_or(first_unanswered, |at| at.max(first_unanswered));
        self.is_stalled = now.duration_since(silent_since) >= MAX_SILENCE;
    }

    /// Returns `true` if calls have timed out, and the server has been silent for too long.
    pub(super) fn is_stalled(&self) -> bool {
        self.is_stalled
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn silence_counts_from_the_later_of_the_last_reply_and_the_first_unanswered_call() {
        let start = Instant::now();
        let at = |seconds| start + Duration::from_secs(seconds);
        let mut silence = Silence::default();
        silence.note_reply(at(0));
        silence.note_timeout(at(60), at(61));
        assert!(!silence.is_stalled(), "an idle connection is not silent");
        silence.note_timeout(at(62), at(63));
        assert!(silence.is_stalled());
        silence.note_reply(at(70));
        silence.note_timeout(at(64), at(72));
        assert!(!silence.is_stalled(), "the server has answered another call meanwhile");
        silence.note_timeout(at(72), at(73));
        assert!(silence.is_stalled());
    }
}
