//! When the watchdog looks at which hold: a page for every 8 ms.
//!
//! Each hold knows its line on its page. So it is put in and taken out without a search among thousands, and takes no
//! more than a pointer.

use std::collections::BTreeMap;
use std::collections::btree_map::Entry;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use super::record::Record;
use crate::base::clock::Moment;

#[derive(Default)]
pub(super) struct RenewalQueue {
    pages: BTreeMap<u64, Page>,
    /// The last one to come, until another does. Most holds end before that, and no page is made for them.
    newest: Option<(Moment, Arc<Record>)>,
}

struct Page {
    /// Nothing on it is due earlier. The hold that was due then may have left.
    first: Moment,
    lines: Vec<Arc<Record>>,
}

impl RenewalQueue {
    /// Microseconds of a page, as a power of two.
    const PAGE: u32 = 13;

    fn page(due: Moment) -> u64 {
        due.as_micros() >> Self::PAGE
    }

    /// The last moment on the same page.
    pub(super) fn whole_page(due: Moment) -> Moment {
        Moment::from_micros(due.as_micros() | ((1 << Self::PAGE) - 1))
    }

    pub(super) fn insert(&mut self, due: Moment, record: Arc<Record>) {
        if let Some((due, record)) = self.newest.replace((due, record)) {
            self.write(due, record);
        }
    }

    fn write(&mut self, due: Moment, record: Arc<Record>) {
        let page = self.pages.entry(Self::page(due)).or_insert(Page { first: due, lines: Vec::new() });
        page.first = page.first.min(due);
        record.line.store(page.lines.len(), Ordering::Relaxed);
        page.lines.push(record);
    }

    pub(super) fn remove(&mut self, due: Moment, record: &Arc<Record>) {
        if self.newest.take_if(|(_, newest)| Arc::ptr_eq(newest, record)).is_none() {
            self.erase(due, record);
        }
    }

    fn erase(&mut self, due: Moment, record: &Arc<Record>) {
        let Entry::Occupied(mut page) = self.pages.entry(Self::page(due)) else { return };
        let (lines, line) = (&mut page.get_mut().lines, record.line.load(Ordering::Relaxed));
        if lines.get(line).is_some_and(|there| Arc::ptr_eq(there, record)) {
            lines.swap_remove(line);
            if lines.len() < lines.capacity() / 4 {
                lines.shrink_to(lines.capacity() / 2);
            }
            if let Some(moved) = lines.get(line) {
                moved.line.store(line, Ordering::Relaxed);
            }
        }
        if lines.is_empty() {
            page.remove();
        }
    }

    pub(super) fn replan(&mut self, before: Moment, due: Moment, record: &Arc<Record>) {
        if let Some((at, _)) = self.newest.as_mut().filter(|(_, newest)| Arc::ptr_eq(newest, record)) {
            *at = due;
        } else if Self::page(before) != Self::page(due) {
            self.erase(before, record);
            self.write(due, record.clone());
        } else if let Some(page) = self.pages.get_mut(&Self::page(due)) {
            page.first = page.first.min(due);
        }
    }

    pub(super) fn next(&self) -> Option<Moment> {
        let first = self.pages.first_key_value().map(|(_, page)| page.first);
        first.into_iter().chain(self.newest.as_ref().map(|(due, _)| *due)).min()
    }

    /// Takes out whoever is due by then, by whole pages.
    pub(super) fn take(&mut self, by: Moment) -> Vec<Arc<Record>> {
        if let Some((due, record)) = self.newest.take() {
            self.write(due, record);
        }
        let mut records = Vec::new();
        while let Some(page) = self.pages.first_entry().filter(|page| page.get().first <= by) {
            let lines = page.remove().lines;
            if records.is_empty() { records = lines } else { records.extend(lines) }
        }
        records
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::base::key::Keys;
    use crate::base::owner::OwnerId;

    #[test]
    fn a_page_ends_where_the_next_begins() {
        for due in [0, 1, 8_191, 8_192, 1_234_567].map(Moment::from_micros) {
            let last = RenewalQueue::whole_page(due);
            assert_eq!(RenewalQueue::page(last), RenewalQueue::page(due));
            assert_eq!(
                RenewalQueue::page(Moment::from_micros(last.as_micros() + 1)),
                RenewalQueue::page(due) + 1
            );
        }
    }

    #[test]
    fn one_hold_that_is_left_of_a_burst_keeps_no_room_for_the_others() {
        let (mut timetable, due) = (RenewalQueue::default(), Moment::from_micros(1));
        let record = |count| {
            let owner = OwnerId { client: uuid::Uuid::nil(), count };
            Arc::new(Record::new(Keys::new("", "a").unwrap(), owner, 7, due, due).unwrap())
        };
        let burst: Vec<_> = (0..1_000).map(record).collect();
        for record in &burst {
            timetable.insert(due, record.clone());
        }
        for record in &burst[1..] {
            timetable.remove(due, record);
        }
        let left = timetable.take(due);
        assert!(left.len() == 1 && left.capacity() <= 8, "room for {}", left.capacity());
    }
}
