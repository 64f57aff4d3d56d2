//! A summary of many durations in little space. Summaries can be added up. Pure.

use std::collections::BTreeMap;

use fleet_protocol::pb::v1;
use serde::{Deserialize, Serialize};

/// Binary digits of a duration that count. So there are eight buckets between a duration and its double.
const SIGNIFICANT_BITS: u32 = 4;

/// The summary. It is part of the stored history.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct Durations {
    sum_ms: u64,
    max_ms: u64,
    /// Numbers of durations, by the longest one of their bucket.
    buckets: BTreeMap<u64, u64>,
}

impl Durations {
    /// Adds one duration.
    pub fn record(&mut self, ms: u64) {
        let dropped_bits = (u64::BITS - ms.leading_zeros()).saturating_sub(SIGNIFICANT_BITS);
        *self.buckets.entry(ms | ((1 << dropped_bits) - 1)).or_default() += 1;
        self.sum_ms = self.sum_ms.saturating_add(ms);
        self.max_ms = self.max_ms.max(ms);
    }

    /// Adds all durations of `other`.
    pub fn add(&mut self, other: &Self) {
        for (bucket, count) in &other.buckets {
            *self.buckets.entry(*bucket).or_default() += count;
        }
        self.sum_ms = self.sum_ms.saturating_add(other.sum_ms);
        self.max_ms = self.max_ms.max(other.max_ms);
    }

    /// The sum of all durations.
    pub fn sum_ms(&self) -> u64 {
        self.sum_ms
    }

    /// Number, mean, 95th percentile and maximum; `None` without durations.
    pub fn summary(&self) -> Option<v1::DurationSummary> {
        let count: u64 = self.buckets.values().sum();
        let (rank, mut seen) = (count.saturating_mul(95).div_ceil(100), 0);
        let (p95_ms, _) = self.buckets.iter().find(|(_, count)| {
            seen += **count;
            seen >= rank
        })?;
        let (average_ms, max_ms) = (self.sum_ms.checked_div(count)?, self.max_ms);
        Some(v1::DurationSummary { count, average_ms, p95_ms: max_ms.min(*p95_ms), max_ms })
    }
}
