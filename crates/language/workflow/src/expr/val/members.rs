//! The keys and values of an object, in the order of insertion.
//!
//! Most objects are rows with a few columns. Comparing a few keys is faster than hashing one, and a plain list needs half the memory.
//! So only a larger object gets a hash table.

use std::sync::Arc;

use indexmap::IndexMap;

use super::Val;

/// Most members in a list.
const LISTED_MAX: usize = 16;

/// Members with unique keys.
#[derive(Clone, Debug)]
pub(in crate::expr) enum Members {
    Listed(Vec<(Arc<str>, Val)>),
    Hashed(Box<IndexMap<Arc<str>, Val>>),
}

impl Default for Members {
    fn default() -> Self {
        Self::Listed(Vec::new())
    }
}

impl Members {
    pub(super) fn with_capacity(count: usize) -> Self {
        match count {
            0..=LISTED_MAX => Self::Listed(Vec::with_capacity(count)),
            _ => Self::Hashed(Box::new(IndexMap::with_capacity(count))),
        }
    }

    pub(in crate::expr) fn len(&self) -> usize {
        match self {
            Self::Listed(list) => list.len(),
            Self::Hashed(table) => table.len(),
        }
    }

    pub(in crate::expr) fn is_empty(&self) -> bool {
        self.len() == 0
    }

    pub(in crate::expr) fn get(&self, key: &str) -> Option<&Val> {
        match self {
            Self::Listed(list) => list.iter().find(|(own, _)| **own == *key).map(|(_, value)| value),
            Self::Hashed(table) => table.get(key),
        }
    }

    pub(super) fn get_mut(&mut self, key: &str) -> Option<&mut Val> {
        match self {
            Self::Listed(list) => list.iter_mut().find(|(own, _)| **own == *key).map(|(_, value)| value),
            Self::Hashed(table) => table.get_mut(key),
        }
    }

    pub(in crate::expr) fn contains_key(&self, key: &str) -> bool {
        self.get(key).is_some()
    }

    /// The member at `position`.
    pub(in crate::expr) fn get_index(&self, position: usize) -> Option<(&Arc<str>, &Val)> {
        match self {
            Self::Listed(list) => list.get(position).map(|(key, value)| (key, value)),
            Self::Hashed(table) => table.get_index(position),
        }
    }

    pub(in crate::expr) fn iter(&self) -> impl Iterator<Item = (&Arc<str>, &Val)> {
        (0..self.len()).map_while(|position| self.get_index(position))
    }

    pub(in crate::expr) fn keys(&self) -> impl Iterator<Item = &Arc<str>> {
        self.iter().map(|(key, _)| key)
    }

    /// Adds a member at the end, or gives the one with this key another value. Returns its earlier value.
    pub(super) fn insert(&mut self, key: Arc<str>, value: Val) -> Option<Val> {
        let list = match self {
            Self::Listed(list) => list,
            Self::Hashed(table) => return table.insert(key, value),
        };
        if let Some((_, earlier)) = list.iter_mut().find(|(own, _)| **own == *key) {
            return Some(std::mem::replace(earlier, value));
        }

        list.push((key, value));
        if list.len() > LISTED_MAX {
            *self = Self::Hashed(Box::new(list.drain(..).collect()));
        }
        None
    }

    /// Removes a member. The others keep their order.
    pub(super) fn remove(&mut self, key: &str) -> Option<Val> {
        match self {
            Self::Listed(list) => {
                list.iter().position(|(own, _)| **own == *key).map(|position| list.remove(position).1)
            }
            Self::Hashed(table) => table.shift_remove(key),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn members_of_any_number_keep_their_order_and_unique_keys() {
        for count in [3, LISTED_MAX, LISTED_MAX + 1, 40] {
            let mut members = Members::default();
            for number in (0..count).chain([0]) {
                let value = Val::text(format!("value {}", members.len()));
                members.insert(number.to_string().into(), value);
            }
            assert!(members.remove("1").is_some() && members.remove("1").is_none());

            let expected: Vec<String> =
                (0..count).filter(|number| *number != 1).map(|number| number.to_string()).collect();
            assert!(members.keys().map(|key| &**key).eq(&expected), "{members:?}");
            assert_eq!(members.get("0").and_then(Val::as_text), Some(format!("value {count}").as_str()));
        }
    }
}
