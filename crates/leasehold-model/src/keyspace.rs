//! Keys, their values and their expiry.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use crate::Bytes;

/// The value of a key and its expiry.
#[derive(Debug, Clone, PartialEq)]
pub struct Entry {
    /// Shared with the changes for the replicas, because copying a long queue at every write is slow.
    pub(crate) value: Arc<Value>,
    /// In milliseconds since the Unix epoch. The key still exists during that millisecond.
    pub(crate) expires_at: Option<i64>,
}

impl Entry {
    /// Returns the last millisecond since the Unix epoch in which the key exists, if it has an expiry.
    #[must_use]
    pub fn expires_at(&self) -> Option<i64> {
        self.expires_at
    }

    /// Returns the fields of a hash. Any other value has none.
    pub fn fields(&self) -> impl Iterator<Item = &Bytes> {
        let fields = if let Value::Hash(fields) = &*self.value { &fields[..] } else { &[] };
        fields.iter().map(|(field, _)| field)
    }

    /// Returns the value of a field, if this is a hash that has it.
    #[must_use]
    pub fn field(&self, name: &[u8]) -> Option<&[u8]> {
        let Value::Hash(fields) = &*self.value else { return None };
        fields.iter().find(|(field, _)| field == name).map(|(_, value)| &value[..])
    }

    /// Returns the member with the lowest score, if this is a sorted set.
    #[must_use]
    pub fn first_member(&self) -> Option<&[u8]> {
        let Value::SortedSet(members) = &*self.value else { return None };
        members.first().map(|(_, member)| &member[..])
    }
}

#[derive(Debug, Clone, PartialEq)]
pub(crate) enum Value {
    String(Bytes),
    /// In the order of insertion, as Redis keeps a small hash.
    Hash(Vec<(Bytes, Bytes)>),
    /// Sorted by score, and then by member.
    SortedSet(Vec<(f64, Bytes)>),
}

#[derive(Debug, Default)]
pub(crate) struct Keyspace {
    entries: BTreeMap<Bytes, Entry>,
    expiries: BTreeSet<(i64, Bytes)>,
    /// The keys that were written since [`take_written`](Self::take_written).
    written: BTreeSet<Bytes>,
    /// The keys that were written since [`take_touched`](Self::take_touched), in order.
    touched: Vec<Bytes>,
}

impl Keyspace {
    pub(crate) fn get(&self, key: &[u8]) -> Option<&Entry> {
        self.entries.get(key)
    }

    pub(crate) fn entries(&self) -> &BTreeMap<Bytes, Entry> {
        &self.entries
    }

    /// Stores or deletes a key, and returns its previous entry. An empty hash or sorted set deletes it.
    pub(crate) fn put(&mut self, key: &[u8], entry: Option<Entry>) -> Option<Entry> {
        let previous = self.entries.remove(key);
        if let Some(at) = previous.as_ref().and_then(|previous| previous.expires_at) {
            self.expiries.remove(&(at, key.to_vec()));
        }
        let entry = entry.filter(|entry| match &*entry.value {
            Value::String(_) => true,
            Value::Hash(fields) => !fields.is_empty(),
            Value::SortedSet(members) => !members.is_empty(),
        });
        if previous.is_some() || entry.is_some() {
            self.written.insert(key.to_vec());
            self.touched.push(key.to_vec());
        }
        if let Some(entry) = entry {
            self.expiries.extend(entry.expires_at.map(|at| (at, key.to_vec())));
            self.entries.insert(key.to_vec(), entry);
        }
        previous
    }

    /// Replaces the value of a key, and keeps its expiry.
    pub(crate) fn update(&mut self, key: &[u8], value: Value) {
        let expires_at = self.get(key).and_then(|entry| entry.expires_at);
        self.put(key, Some(Entry { value: value.into(), expires_at }));
    }

    /// Changes a sorted set in place, and keeps its expiry. A key without one starts with an empty set.
    pub(crate) fn edit_sorted_set(&mut self, key: &[u8], edit: impl FnOnce(&mut Vec<(f64, Bytes)>)) {
        let mut members = match self.entries.get_mut(key).map(|entry| Arc::make_mut(&mut entry.value)) {
            Some(Value::SortedSet(members)) => std::mem::take(members),
            _ => Vec::new(),
        };
        edit(&mut members);
        self.update(key, Value::SortedSet(members));
    }

    /// Like [`edit_sorted_set`](Self::edit_sorted_set), for a hash.
    pub(crate) fn edit_hash(&mut self, key: &[u8], edit: impl FnOnce(&mut Vec<(Bytes, Bytes)>)) {
        let mut fields = match self.entries.get_mut(key).map(|entry| Arc::make_mut(&mut entry.value)) {
            Some(Value::Hash(fields)) => std::mem::take(fields),
            _ => Vec::new(),
        };
        edit(&mut fields);
        self.update(key, Value::Hash(fields));
    }

    pub(crate) fn delete_if(&mut self, matches: impl Fn(&[u8]) -> bool) {
        let keys: Vec<_> = self.entries.keys().filter(|key| matches(key)).cloned().collect();
        for key in keys {
            self.put(&key, None);
        }
    }

    /// Returns the last millisecond of the key that expires first.
    pub(crate) fn next_expiry(&self) -> Option<i64> {
        self.expiries.first().map(|(at, _)| *at)
    }

    pub(crate) fn expire(&mut self, now: i64) {
        while let Some((_, key)) = self.expiries.first().filter(|(at, _)| *at < now).cloned() {
            self.put(&key, None);
        }
    }

    pub(crate) fn take_touched(&mut self) -> Vec<Bytes> {
        std::mem::take(&mut self.touched)
    }

    pub(crate) fn take_written(&mut self) -> BTreeSet<Bytes> {
        std::mem::take(&mut self.written)
    }
}
