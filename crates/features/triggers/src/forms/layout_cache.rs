//! Keeps the layouts of forms, so that a request neither reads nor parses the workflow.

use std::collections::VecDeque;
use std::sync::Arc;

use fleet_core::Digest;
use fleet_http_server::forms::FormLayout;
use parking_lot::Mutex;

const LAYOUTS_MAX: usize = 128;

/// The latest layouts by the digest of their definition, so none can be out of date.
#[derive(Default)]
pub(super) struct LayoutCache(Mutex<VecDeque<(Digest, Arc<FormLayout>)>>);

impl LayoutCache {
    pub(super) fn get(&self, definition: Digest) -> Option<Arc<FormLayout>> {
        self.0.lock().iter().find(|(known, _)| *known == definition).map(|(_, layout)| Arc::clone(layout))
    }

    pub(super) fn insert(&self, definition: Digest, layout: Arc<FormLayout>) {
        let mut layouts = self.0.lock();
        layouts.retain(|(known, _)| *known != definition);
        layouts.push_front((definition, layout));
        layouts.truncate(LAYOUTS_MAX);
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::forms::layout_of;

    #[test]
    fn latest_layouts_are_kept() {
        let workflow = json!({ "input": { "schema": { "document": { "properties": { "a": {} } } } } });
        let layout = Arc::new(layout_of(&workflow).unwrap());
        let digest = |number: usize| Digest::of(&number.to_le_bytes());
        let cache = LayoutCache::default();
        for number in (0..=LAYOUTS_MAX).chain([LAYOUTS_MAX]) {
            cache.insert(digest(number), Arc::clone(&layout));
        }

        assert!(cache.get(digest(0)).is_none());
        assert!(Arc::ptr_eq(&cache.get(digest(1)).unwrap(), &layout));
    }
}
