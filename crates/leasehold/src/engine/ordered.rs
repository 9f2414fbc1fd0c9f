//! An ordered map whose last entry stands outside its tree. Owners and tickets come in rising order, and many leave before
//! the next one comes: for those no node is made, searched or freed.

use std::collections::BTreeMap;

/// Invariant: `last` is above every key of `rest`.
pub(super) struct Ordered<K, V> {
    rest: BTreeMap<K, V>,
    last: Option<(K, V)>,
}

impl<K, V> Default for Ordered<K, V> {
    fn default() -> Self {
        Self { rest: BTreeMap::new(), last: None }
    }
}

impl<K: Ord, V> Ordered<K, V> {
    pub(super) fn get(&self, key: &K) -> Option<&V> {
        match &self.last {
            Some((last, value)) if last == key => Some(value),
            _ => self.rest.get(key),
        }
    }

    pub(super) fn get_mut(&mut self, key: &K) -> Option<&mut V> {
        match &mut self.last {
            Some((last, value)) if last == key => Some(value),
            _ => self.rest.get_mut(key),
        }
    }

    /// Hands back what stood under the key.
    #[inline]
    pub(super) fn insert(&mut self, key: K, value: V) -> Option<V> {
        let above_all = match &mut self.last {
            Some((last, old)) if *last == key => return Some(std::mem::replace(old, value)),
            Some((last, _)) => *last < key,
            None => self.rest.last_key_value().is_none_or(|(last, _)| *last < key),
        };
        let (key, value) = if above_all { self.last.replace((key, value))? } else { (key, value) };
        self.rest.insert(key, value)
    }

    #[inline]
    pub(super) fn remove(&mut self, key: &K) -> Option<V> {
        match self.last.take_if(|(last, _)| last == key) {
            Some((_, value)) => Some(value),
            None if self.rest.is_empty() => None,
            None => self.rest.remove(key),
        }
    }

    pub(super) fn is_empty(&self) -> bool {
        self.last.is_none() && self.rest.is_empty()
    }

    pub(super) fn iter(&self) -> impl DoubleEndedIterator<Item = (&K, &V)> {
        self.rest.iter().chain(self.last.as_ref().map(|(key, value)| (key, value)))
    }

    pub(super) fn keys(&self) -> impl DoubleEndedIterator<Item = &K> {
        self.iter().map(|(key, _)| key)
    }

    pub(super) fn values(&self) -> impl Iterator<Item = &V> {
        self.iter().map(|(_, value)| value)
    }

    pub(super) fn values_mut(&mut self) -> impl Iterator<Item = &mut V> {
        self.rest.values_mut().chain(self.last.as_mut().map(|(_, value)| value))
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    proptest! {
        #[test]
        fn it_is_a_tree_to_whoever_asks(steps in prop::collection::vec((0..5_u8, any::<Option<u32>>()), 0..60)) {
            let (mut ours, mut tree) = (Ordered::default(), BTreeMap::new());
            for (key, value) in steps {
                prop_assert_eq!(ours.get(&key), tree.get(&key));
                prop_assert_eq!(ours.get_mut(&key), tree.get_mut(&key));
                if let Some(value) = value {
                    prop_assert_eq!(ours.insert(key, value), tree.insert(key, value));
                } else {
                    prop_assert_eq!(ours.remove(&key), tree.remove(&key));
                }
                prop_assert!(ours.keys().eq(tree.keys()) && ours.values().eq(tree.values()));
                prop_assert!(ours.values_mut().eq(tree.values_mut()));
                prop_assert_eq!(ours.is_empty(), tree.is_empty());
            }
        }
    }
}
