//! When the next backup is due, and which archives retention deletes. Pure.

use std::time::Duration;

use fleet_archives::ArchiveName;
use fleet_core::Timestamp;

use crate::Schedule;

/// The delay before a scheduled backup that failed is tried again.
const RETRY_AFTER: Duration = Duration::from_secs(15 * 60);

/// An ended attempt of a scheduled backup.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Attempt {
    /// Its end.
    pub at: Timestamp,
    /// Whether it left a verified archive.
    pub is_good: bool,
}

/// The time of the next backup; it may have passed. Missed times cause one backup. Without attempts, the schedule counts
/// from `since`.
pub fn due(schedule: &Schedule, attempts: &[Attempt], since: Timestamp, now: Timestamp) -> Option<Timestamp> {
    // An attempt by a clock that was ahead must not delay backups.
    let last = attempts.iter().filter(|attempt| attempt.at <= now).max_by_key(|attempt| attempt.at);
    let next = schedule.next_after(last.map_or(since, |last| last.at));
    let retry = last.filter(|last| !last.is_good).map(|last| last.at.saturating_add(RETRY_AFTER));
    next.into_iter().chain(retry).min()
}

/// The archives to delete from a folder after `verified` was stored there and passed its verification. `archives` are newest
/// first. Only those of the same site and origin count: `verified` and the next good ones stay, `keep` in all.
///
/// Archives with a later time than `verified` were made by a clock that was ahead. They count as the oldest, so that they do
/// not displace the backups that were really made last.
pub fn expired(
    archives: impl IntoIterator<Item = ArchiveName>,
    verified: &ArchiveName,
    is_bad: impl Fn(&ArchiveName) -> bool,
    keep: usize,
) -> Vec<ArchiveName> {
    let is_rival =
        |name: &ArchiveName| name != verified && name.is_of_same_site(verified) && name.origin() == verified.origin();
    let (later, earlier): (Vec<_>, Vec<_>) = archives.into_iter().filter(is_rival).partition(|name| name > verified);

    let mut kept = 1;
    let is_expired = |name: &ArchiveName| {
        let is_expired = kept >= keep;
        kept += usize::from(!is_bad(name));
        is_expired
    };
    earlier.into_iter().chain(later).filter(is_expired).collect()
}
