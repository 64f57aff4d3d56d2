//! A cache of definitions, so that each is transferred only once.

use std::collections::{HashMap, VecDeque};

use fleet_core::Digest;
use fleet_core::limits::{CACHED_DEFINITIONS_BYTES_MAX, CACHED_DEFINITIONS_MAX};
use fleet_store::record::Payload;

/// A cache bounded by count and bytes; the oldest definition is removed first.
#[derive(Debug, Default)]
pub(super) struct DefinitionCache {
    texts: HashMap<Digest, Payload>,
    order: VecDeque<Digest>,
    bytes: usize,
}

impl DefinitionCache {
    /// The cached definition with this digest.
    pub(super) fn get(&self, digest: &Digest) -> Option<Payload> {
        self.texts.get(digest).cloned()
    }

    /// Adds a definition.
    pub(super) fn insert(&mut self, digest: Digest, text: Payload) {
        let bytes = text.as_slice().len();
        if self.texts.insert(digest, text).is_none() {
            self.order.push_back(digest);
            self.bytes += bytes;
        }
        while self.order.len() > CACHED_DEFINITIONS_MAX || self.bytes > CACHED_DEFINITIONS_BYTES_MAX {
            let Some(oldest) = self.order.pop_front() else { return };
            self.bytes -= self.texts.remove(&oldest).map_or(0, |text| text.as_slice().len());
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn cache_is_bounded_by_count_and_bytes() {
        let mut definitions = DefinitionCache::default();
        let large = vec![b'x'; CACHED_DEFINITIONS_BYTES_MAX / 4];
        let digests: Vec<Digest> = (0_u8..6).map(|number| Digest::of(&[number])).collect();
        for digest in &digests {
            definitions.insert(*digest, Payload::from(large.clone()));
            definitions.insert(*digest, Payload::from(large.clone()));
        }
        let undelivered = digests.iter().filter(|digest| definitions.get(digest).is_some()).count();
        assert_eq!((undelivered, definitions.bytes), (4, CACHED_DEFINITIONS_BYTES_MAX));
        assert!(definitions.get(&digests[5]).is_some(), "the newest definition is cached");
    }
}
