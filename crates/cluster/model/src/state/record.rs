//! State between jobs: values by namespace and key, and the receipts that make a repeated change harmless.

use fleet_core::{JobId, Timestamp};
use serde::{Deserialize, Serialize};

use crate::time::record::{SetBack, Timeline};

/// Most keys of one namespace.
pub const KEYS_MAX: u64 = 100_000;
/// Most bytes in the keys and values of one namespace.
pub const NAMESPACE_BYTES_MAX: u64 = 16 << 20;
/// Most bytes in the keys and values of a site.
pub const SITE_BYTES_MAX: u64 = 256 << 20;
/// Most receipts of one namespace.
pub const RECEIPTS_MAX: u64 = 1_000_000;
/// Most namespaces with state.
pub const NAMESPACES_MAX: usize = 1_000;
/// How far the counted time in the log can be behind, milliseconds.
const COUNT_LAG_MS: u64 = 10 * 60_000;

/// The value of a key.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct StateValue {
    /// The value, JSON.
    pub json: String,
    /// The number of its last change. No two changes of a site have the same, so a deleted key never gets an earlier one.
    pub version: u64,
    /// The time of that change.
    pub changed_at: Timestamp,
    /// Its end, if it has one.
    pub expiry: Option<StateExpiry>,
}

impl StateValue {
    /// Whether it still exists at the site's time `now`.
    pub fn is_live(&self, timeline: Timeline, now: Timestamp) -> bool {
        self.expiry.is_none_or(|expiry| !expiry.has_passed(timeline, now))
    }

    /// Its end after a correction backwards. `timeline` is from before the correction.
    ///
    /// Near its end, an expired value stays expired. A live one may be from before the wrong time, so its end moves only as
    /// far as its last change is in the future. Any other end moves only as far as the counted time proves.
    pub fn expiry_after(&self, set_back: SetBack, timeline: Timeline) -> Option<StateExpiry> {
        let expiry = self.expiry?;
        if expiry.is_near(timeline) {
            let later_gap = timeline.gap.filter(|gap| self.changed_at <= gap.from || expiry.at <= gap.to);
            let believed = later_gap.map_or(set_back.from, |gap| gap.from);
            let moved_from = if believed >= expiry.at { believed } else { believed.min(self.changed_at) };
            return Some(StateExpiry {
                at: expiry.at.saturating_sub(moved_from.saturating_since(set_back.to)),
                ..expiry
            });
        }

        let remaining_ms = expiry.certain_ms().saturating_sub(timeline.counted_ms);
        let latest = Timestamp(set_back.to.0.saturating_add(remaining_ms));
        // The correction may be the mistake. Undoing it must not end the value.
        Some(if expiry.at > latest { StateExpiry { at: latest, is_guessed: true, ..expiry } } else { expiry })
    }
}

/// The end of a value, by both clocks of the site.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct StateExpiry {
    /// By the wall time.
    pub at: Timestamp,
    /// By the counted time, milliseconds.
    pub counted_ms: u64,
    /// Whether `at` is based on a guess. A correction of the wall time must then not end the value.
    pub is_guessed: bool,
}

impl StateExpiry {
    /// The counted time from which the end is certain. Only then is the row deleted.
    pub fn certain_ms(self) -> u64 {
        self.counted_ms.saturating_add(COUNT_LAG_MS)
    }

    /// Whether the end may have come by the counted time.
    fn is_near(self, timeline: Timeline) -> bool {
        timeline.counted_ms + COUNT_LAG_MS >= self.counted_ms
    }

    /// The wall time is exact, but after a jump that nothing has proven, the counted time must agree with it.
    fn has_passed(self, timeline: Timeline, now: Timestamp) -> bool {
        let believed = timeline.gap.map_or(now, |gap| gap.from);
        let is_exact = timeline.unproven_ms == 0 && !self.is_guessed;
        let is_plausible = is_exact || self.is_near(timeline);
        timeline.counted_ms >= self.certain_ms() || (believed >= self.at && is_plausible)
    }
}

/// The result of a change, for repeats of its request.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct StateReceipt {
    /// The namespace of the key.
    pub namespace: String,
    /// The job that asked. The receipt stays while that job can run the step again.
    pub job: Option<JobId>,
    /// Whether the key was changed.
    pub is_changed: bool,
    /// The version of the key afterwards; 0 if it did not exist.
    pub version: u64,
    /// The result of an addition, JSON.
    pub sum: Option<String>,
}

/// What one namespace stores.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct StateUsage {
    /// Its keys, with expired ones that are not deleted yet.
    pub keys: u64,
    /// The bytes of these keys and their values.
    pub bytes: u64,
    /// Its receipts.
    pub receipts: u64,
}

/// What all namespaces have together.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct StateTotals {
    /// The latest version of any key.
    pub version: u64,
    /// The bytes of all keys and values.
    pub bytes: u64,
}
