//! The history of a site: recent minutes in the memory of every node, and one document per hour. Pure.
//!
//! Invariant: a minute is added to its hour once. The document says how far it reaches, so a new leader continues there.
//! It also says which ends of jobs were known then, because a later one can fall into a stored minute if the clock is set back.

pub mod report;
mod tally;
mod workflows;

use std::collections::BTreeMap;

use fleet_core::Timestamp;
use fleet_site_access::documents::Document;
use serde::{Deserialize, Serialize};

pub use self::tally::{Load, Tally};

/// A minute in milliseconds.
pub const MINUTE_MS: u64 = 60_000;
/// An hour in milliseconds.
pub const HOUR_MS: u64 = 60 * MINUTE_MS;
/// A day in milliseconds.
pub const DAY_MS: u64 = 24 * HOUR_MS;

/// Stored hours. The limit is a number and not an age, so that a wrong clock deletes no history.
pub(crate) const HOURS_MAX: usize = 100 * 24;
/// Ended jobs that a node reads at its start even if they are stored, because its minutes were lost.
pub(crate) const JOBS_RECOVERED_MAX: usize = 1_000;
/// The running time for which minutes stay in memory.
const KEPT_MS: u64 = 3 * HOUR_MS;
/// The latest minutes with jobs that stay longer. No job ends without a leader, so they wait for the next one.
const KEPT_WITH_JOBS: usize = 2 * STORED_TOGETHER;
/// No report has older minutes. It is less than [`HOURS_MAX`], so that a deleted hour is not stored again.
const AGE_MAX_MS: u64 = 90 * DAY_MS;
/// The time after its end in which a minute may still receive jobs.
const SETTLING_MS: u64 = 10_000;
/// Minutes that are stored together, unless many jobs have ended.
const STORED_TOGETHER: usize = 15;

/// The stored figures of one hour.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct Hour {
    /// Its start.
    pub from_ms: u64,
    /// The start of its first minute.
    pub first_ms: u64,
    /// The end of its last minute.
    pub until_ms: u64,
    /// The sum of its minutes.
    pub tally: Tally,
    /// Used bytes of the fullest disks at `until_ms`, by node.
    pub disks: BTreeMap<String, u64>,
    /// Its minutes include the marks up to this position. `None` if an earlier release has stored it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub last_mark: Option<u64>,
    /// When it was stored, no hour had missed a mark up to this position.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub checked_mark: Option<u64>,
}

impl Document for Hour {
    const KIND: &'static str = "history-hour";
}

impl Hour {
    /// The hour from `from_ms`, without data.
    pub fn empty(from_ms: u64) -> Self {
        Self { from_ms, ..Self::default() }
    }

    /// The start of the hour that has the time `at_ms`.
    pub(crate) fn start_of(at_ms: u64) -> u64 {
        at_ms - at_ms % HOUR_MS
    }

    /// The name of the document for the hour from `from_ms`. Names are in the order of time.
    pub fn name(from_ms: u64) -> String {
        Timestamp(from_ms).to_string()
    }

    /// Whether it has the minute of `at`, but not the job whose end at that time has the mark `position`.
    pub(crate) fn has_missed(&self, position: u64, at: Timestamp) -> bool {
        at.0 < self.until_ms && self.last_mark.is_some_and(|last_mark| last_mark < position)
    }

    fn add(&mut self, minute_ms: u64, tally: &Tally) {
        if self.until_ms == 0 {
            self.first_ms = minute_ms;
        }
        self.until_ms = minute_ms + MINUTE_MS;
        self.tally.add(tally);
    }
}

/// The recent minutes.
#[derive(Clone, Debug, Default)]
pub struct Minutes {
    by_start: BTreeMap<u64, Tally>,
    /// They include the marks up to this position. `None` until the marks were read.
    pub(crate) last_mark: Option<u64>,
}

impl Minutes {
    /// The minute that has the time `at`.
    pub fn at(&mut self, at: Timestamp) -> &mut Tally {
        self.by_start.entry(at.0 - at.0 % MINUTE_MS).or_default()
    }

    /// Adds each minute of `other`.
    pub(crate) fn merge(&mut self, other: &Self) {
        for (minute_ms, tally) in &other.by_start {
            self.by_start.entry(*minute_ms).or_default().add(tally);
        }
    }

    /// The sum of all minutes.
    pub(crate) fn sum(&self) -> Tally {
        let mut sum = Tally::default();
        self.by_start.values().for_each(|tally| sum.add(tally));
        sum
    }

    /// Deletes old minutes, and those from before a correction of the clock.
    ///
    /// The time in which the node was off or asleep does not count, because it could store nothing then.
    pub fn forget_old(&mut self, now: Timestamp) {
        let mut running = self.by_start.range(..=now.0).rev().filter(|(_, tally)| tally.has_samples());
        let oldest_ms = running.nth((KEPT_MS / MINUTE_MS) as usize).map_or(0, |(minute_ms, _)| *minute_ms);
        let mut with_jobs = self.by_start.range(..=now.0).rev().filter(|(_, tally)| tally.has_jobs());
        let oldest_with_jobs_ms = with_jobs.nth(KEPT_WITH_JOBS - 1).map_or(0, |(minute_ms, _)| *minute_ms);

        let possible = now.0.saturating_sub(AGE_MAX_MS)..=now.0.saturating_add(KEPT_MS);
        self.by_start.retain(|minute_ms, tally| {
            let has_latest_jobs = tally.has_jobs() && *minute_ms >= oldest_with_jobs_ms;
            possible.contains(minute_ms) && (*minute_ms >= oldest_ms || has_latest_jobs)
        });
    }

    /// The sum of the current minute and `count` before it, and its length in minutes.
    pub fn latest(&self, count: u64, now: Timestamp) -> (Tally, f64) {
        let from_ms = (now.0 - now.0 % MINUTE_MS).saturating_sub(count * MINUTE_MS);
        let mut sum = Tally::default();
        self.by_start.range(from_ms..=now.0).for_each(|(_, tally)| sum.add(tally));
        (sum, (now.0 - from_ms) as f64 / MINUTE_MS as f64)
    }

    /// The starts of the hours that have minutes, oldest first.
    pub fn hours(&self) -> Vec<u64> {
        let mut hours: Vec<u64> = self.by_start.keys().copied().map(Hour::start_of).collect();
        hours.dedup();
        hours
    }

    /// `stored` with all minutes that it lacks, for reports.
    pub fn complete(&self, mut stored: Hour) -> Hour {
        for (minute_ms, tally) in self.lacking(&stored) {
            stored.add(minute_ms, tally);
        }
        stored
    }

    /// The next version of `stored`, if it is time to store one.
    pub fn due(&self, stored: &Hour, now: Timestamp) -> Option<Hour> {
        let is_settled = |end_ms: u64| end_ms + SETTLING_MS <= now.0;
        let mut lacking = self.lacking(stored);
        lacking.retain(|(minute_ms, _)| is_settled(minute_ms + MINUTE_MS));
        let jobs: u64 = lacking.iter().map(|(_, tally)| tally.ended()).sum();
        let is_due = lacking.len() >= STORED_TOGETHER
            || jobs >= JOBS_RECOVERED_MAX as u64 / 2
            || (!lacking.is_empty() && is_settled(stored.from_ms + HOUR_MS));
        is_due.then(|| {
            let mut next = Hour { last_mark: self.last_mark, checked_mark: self.last_mark, ..stored.clone() };
            lacking.into_iter().for_each(|(minute_ms, tally)| next.add(minute_ms, tally));
            next
        })
    }

    fn lacking(&self, stored: &Hour) -> Vec<(u64, &Tally)> {
        let minutes = self.by_start.range(stored.from_ms..stored.from_ms + HOUR_MS);
        minutes.map(|(minute_ms, tally)| (*minute_ms, tally)).filter(|(at_ms, _)| *at_ms >= stored.until_ms).collect()
    }
}
