//! Compares the settings of nodes. Pure.

use std::collections::{BTreeMap, BTreeSet};

use fleet_protocol::pb::v1;

use crate::config::{is_per_node, must_be_equal};

/// The keys whose values differ among `nodes`, sorted. The digests decide, so hidden values are compared too.
pub fn differences(nodes: &[(String, Vec<v1::ConfigEntry>)]) -> Vec<v1::ConfigDifference> {
    let keys: BTreeSet<&str> = nodes.iter().flat_map(|(_, entries)| entries).map(|entry| entry.key.as_str()).collect();
    let difference = |key: &str| {
        let mut variants: BTreeMap<&[u8], v1::ConfigVariant> = BTreeMap::new();
        let is_set =
            nodes.iter().flat_map(|(_, entries)| entries).any(|entry| entry.key == key && entry.origin != "default");
        for (node, entries) in nodes {
            // An older release lacks newer keys, which matters only if somebody has set them.
            if !is_set && entries.iter().all(|entry| entry.key != key) {
                continue;
            }

            let entry =
                entries.iter().find(|entry| entry.key == key && !["null", "{}"].contains(&entry.value.as_str()));
            let (digest, value) = entry.map_or((&[][..], "null"), |entry| (&entry.digest, &entry.value));
            let new = || v1::ConfigVariant { value: value.to_owned(), nodes: Vec::new() };
            variants.entry(digest).or_insert_with(new).nodes.push(node.clone());
        }
        let mut variants: Vec<_> = variants.into_values().collect();
        // The order of the digests would tell something about hidden values.
        variants.sort_by(|a, b| a.nodes.cmp(&b.nodes));
        let is_different = variants.len() > 1;
        is_different.then(|| v1::ConfigDifference { key: key.to_owned(), must_be_equal: must_be_equal(key), variants })
    };
    keys.into_iter().filter(|key| !is_per_node(key)).filter_map(difference).collect()
}
