//! Replaces gossip keys after a node that knows them was removed: every node first adds the new key, then seals with
//! it, then drops the others. Pure; the keyring itself records the progress of a rotation.
//!
//! Invariant: a node that follows the steps, each with its wait, can open all packets of the others.

use std::time::Duration;

use fleet_model::members::record::{GossipKey, Keyring};
use fleet_store::Payload;

/// Time for a step to reach all reachable nodes. A node that misses it fetches the keyring when it receives packets
/// that it cannot open, or, because it may receive none, when it has no leader.
pub(crate) const STEP_WAIT: Duration = Duration::from_secs(30);
/// Most keys of a ring.
const KEYS_MAX: usize = fleet_membership::KEYS_MAX;

/// The next step.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Step {
    /// Add a new key, which seals nothing yet.
    Add,
    /// Seal with the newest key.
    Promote,
    /// Keep only the key that seals.
    Retire,
}

/// The next step for `keyring`, in force since `held`. A new key is needed if a removed node knows all current ones;
/// that may also happen during a rotation.
pub(crate) fn decide(keyring: &Keyring, is_wanted: bool, held: Duration) -> Option<Step> {
    let first = keyring.keys.first()?;
    if is_wanted && keyring.keys.len() < KEYS_MAX {
        return Some(Step::Add);
    }
    if held < STEP_WAIT {
        return None;
    }
    if Some(first.key_id) != newest(keyring) {
        return Some(Step::Promote);
    }
    (keyring.keys.len() > 1).then_some(Step::Retire)
}

/// The keyring after `step`; `fresh` is the key to add.
pub(crate) fn carry_out(keyring: &Keyring, step: Step, fresh: Payload) -> Keyring {
    let mut keys = keyring.keys.clone();
    let newest = newest(keyring);
    match step {
        Step::Add => keys.push(GossipKey { key_id: newest.unwrap_or_default().wrapping_add(1), key: fresh }),
        Step::Promote => keys.sort_by_key(|key| Some(key.key_id) != newest),
        Step::Retire => keys.truncate(1),
    }
    Keyring { generation: keyring.generation + 1, keys }
}

/// The newest key. Key numbers are consecutive, wrap around, and are few.
fn newest(keyring: &Keyring) -> Option<u8> {
    let is_there = |key_id: u8| keyring.keys.iter().any(|key| key.key_id == key_id);
    keyring.keys.iter().map(|key| key.key_id).find(|key_id| !is_there(key_id.wrapping_add(1)))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn ring(generation: u64, ids: &[u8]) -> Keyring {
        let keys = ids.iter().map(|key_id| GossipKey { key_id: *key_id, key: Payload::from(vec![*key_id; 32]) });
        Keyring { generation, keys: keys.collect() }
    }

    fn run(keyring: Keyring, is_wanted: bool) -> Keyring {
        let step = decide(&keyring, is_wanted, STEP_WAIT).unwrap();
        let fresh = newest(&keyring).unwrap().wrapping_add(1);
        carry_out(&keyring, step, Payload::from(vec![fresh; 32]))
    }

    #[test]
    fn rotation_adds_promotes_retires_and_ends() {
        let added = run(ring(1, &[1]), true);
        assert_eq!(added, ring(2, &[1, 2]));
        assert_eq!(decide(&added, false, Duration::ZERO), None, "not before it reached all nodes");
        let promoted = run(added, false);
        assert_eq!(promoted, ring(3, &[2, 1]));
        let retired = run(promoted, false);
        assert_eq!(retired, ring(4, &[2]));
        assert_eq!(decide(&retired, false, STEP_WAIT * 100), None);
        assert_eq!(decide(&Keyring::default(), true, STEP_WAIT), None, "there is no ring yet");
    }

    #[test]
    fn node_removed_during_rotation_lacks_the_last_key() {
        let twice = run(run(ring(1, &[1]), true), true);
        assert_eq!(twice, ring(3, &[1, 2, 3]));
        assert_eq!(run(run(twice, false), false), ring(5, &[3]));
        let again = run(ring(3, &[2, 1]), true);
        assert_eq!(again, ring(4, &[2, 1, 3]));
        assert_eq!(run(again, false), ring(5, &[3, 2, 1]));
    }

    #[test]
    fn key_numbers_wrap_and_keys_stay_few() {
        let inputs = run(ring(1, &[255]), true);
        assert_eq!(inputs, ring(2, &[255, 0]));
        assert_eq!(run(inputs, false), ring(3, &[0, 255]));
        let full = ring(9, &[1, 2, 3, 4, 5, 6, 7, 8]);
        assert_eq!(decide(&full, true, STEP_WAIT), Some(Step::Promote), "room is made first");
    }
}
