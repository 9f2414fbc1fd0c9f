//! Finds occurrences, in Unix seconds, across clock changes.
//!
//! Clock changes divide time into spans with one offset each. Both directions take the occurrences from
//! [`Span::find`], so they cannot disagree. croner's own search is not used, because it decides what a fixed time is
//! from the spelling.

use std::ops::Range;

use jiff::Timestamp;
use jiff::tz::TimeZone;

use super::pattern::{Direction, Pattern};

/// 9999-01-01 00:00 UTC, which leaves room for any offset before the end of jiff's calendar.
const END: i64 = 253_370_764_800;

pub(super) fn first_from(pattern: &Pattern, zone: &TimeZone, mut from: i64) -> Option<i64> {
    while from < END {
        let span = Span::around(zone, from)?;
        if let Some(found) = span.find(pattern, from..span.end, Direction::Forward) {
            return Some(found);
        }
        from = span.end;
    }
    None
}

pub(super) fn last_until(pattern: &Pattern, zone: &TimeZone, until: i64) -> Option<i64> {
    let mut until = until.min(END - 1);
    while until >= 0 {
        let span = Span::around(zone, until)?;
        if let Some(found) = span.find(pattern, span.start.max(0)..until + 1, Direction::Backward) {
            return Some(found);
        }
        until = span.start - 1;
    }
    None
}

/// The time from one clock change until the next.
struct Span {
    start: i64,
    end: i64,
    offset: i64,
    offset_before: i64,
}

impl Span {
    fn around(zone: &TimeZone, time: i64) -> Option<Self> {
        let at = |seconds| Timestamp::from_second(seconds).ok();
        let offset = |seconds| Some(i64::from(zone.to_offset(at(seconds)?).seconds()));
        let mut earlier = zone.preceding(at(time + 1)?).map(|change| change.timestamp().as_second());
        let mut later = zone.following(at(time)?).map(|change| change.timestamp().as_second());
        // The comparisons guarantee that a search advances, whatever a zone file contains.
        let start = earlier.next().filter(|start| *start <= time).unwrap_or(-1);
        let end = later.next().filter(|end| *end > time).map_or(END, |end| end.min(END));
        let offset_before = offset(if start < 0 { time } else { start - 1 })?;
        Some(Self { start, end, offset: offset(time)?, offset_before })
    }

    /// Returns the first or the last occurrence in `range`, which is a part of the span.
    fn find(&self, pattern: &Pattern, range: Range<i64>, direction: Direction) -> Option<i64> {
        // The wall clock jumped from `left` to `entered`.
        let left = self.start + self.offset_before;
        let entered = self.start + self.offset;
        let made_up = (range.contains(&self.start) && pattern.makes_up_skipped_times())
            .then(|| pattern.find(left..entered, direction))
            .flatten()
            .map(|_| self.start);

        let mut local = range.start + self.offset..range.end + self.offset;
        if local.start < left && !pattern.repeats() {
            local.start = left;
        }
        let regular = || pattern.find(local, direction).map(|time| time - self.offset);
        match direction {
            Direction::Forward => made_up.or_else(regular),
            Direction::Backward => regular().or(made_up),
        }
    }
}
