//! The time limit of a cleanup, which an outage must not use up.
//!
//! Nobody knows how long a lost robot has worked, and its open steps start again. So the next robot gets the whole limit.

use std::time::Duration;

use fleet_core::limits::TIME_LIMITS_PER_ENTRY_MAX;
use fleet_core::{JobId, Timestamp};
use fleet_store::Error;

use super::cut_short;
use crate::fsm::scope::{Halt, Scope};
use crate::jobs;
use crate::jobs::children::ChildState;
use crate::jobs::record::cleanup::OUT_OF_TIME;
use crate::jobs::record::{Cleanup, JobState};
use crate::jobs::tables::{CLEANUP_TIMES, CLEANUPS};
use crate::jobs::{chains, children};

/// If a limit is enforced later than this, the site was down.
const LATENESS_MAX: Duration = Duration::from_secs(5);
/// The shortest extension. Within it, a restarted site finds out which robots it has lost.
const EXTENSION_MIN: Duration = Duration::from_secs(60);
/// How long a cleanup waits for a robot while its site is running.
const ROBOT_WAIT_MAX: Duration = Duration::from_secs(24 * 60 * 60);
/// Most child jobs among which a cleanup is looked for.
const CHILDREN_READ_MAX: usize = 1_000;

/// Notes that `job` needs another robot, if it cleans up.
pub(crate) fn stall(scope: &mut Scope<'_, '_>, job: JobId) -> Result<(), Error> {
    let Some(cleanup) = open_cleanup(scope, job)? else { return Ok(()) };
    let stalled = Cleanup { stalled_since: Some(scope.now), ..cleanup };
    scope.transaction.put(&CLEANUPS, &job, &stalled)
}

/// Begins the limit anew if the cleanup of `job`, which gets a robot now, was stalled.
pub(crate) fn resume(scope: &mut Scope<'_, '_>, job: JobId) -> Result<(), Error> {
    let Some(cleanup) = open_cleanup(scope, job)?.filter(|open| open.stalled_since.is_some()) else { return Ok(()) };
    let due = scope.now.saturating_add(length(scope, job)?);
    set_due(scope, job, Cleanup { stalled_since: None, ..cleanup }, due)
}

/// Stops or extends the cleanups whose limits have passed. Returns their number, and whether there are more.
pub(crate) fn enforce(scope: &mut Scope<'_, '_>) -> Result<(u32, bool), Halt> {
    let (overdue, has_more) = scope.due(&CLEANUP_TIMES, TIME_LIMITS_PER_ENTRY_MAX)?;
    let now = scope.now;
    let mut count = 0;
    for job in overdue {
        let Some(cleanup) = open_cleanup(scope, job)? else { continue };
        let is_queued = jobs::job(scope.transaction, job)?.is_some_and(|row| row.state == JobState::Queued);
        let since = cleanup.stalled_since.unwrap_or(now);
        let wait_end = since.saturating_add(ROBOT_WAIT_MAX);

        if now.saturating_since(cleanup.due) > LATENESS_MAX || awaits_cleanup_of_child(scope, job)? {
            let due = now.saturating_add(length(scope, job)?.max(EXTENSION_MIN));
            set_due(scope, job, Cleanup { stalled_since: Some(now), ..cleanup }, due)?;
        } else if is_queued && now < wait_end {
            set_due(scope, job, Cleanup { stalled_since: Some(since), ..cleanup }, wait_end)?;
        } else {
            cut_short(scope, job, cleanup, OUT_OF_TIME)?;
        }
        count += 1;
    }
    Ok((count, has_more))
}

/// Whether a child of `job` still cleans up. It has its own limit, which an outage may have extended.
fn awaits_cleanup_of_child(scope: &Scope<'_, '_>, job: JobId) -> Result<bool, Error> {
    for child in children::awaited(scope.transaction, job, ChildState::UnderWay, CHILDREN_READ_MAX)? {
        if jobs::cleanup(scope.transaction, chains::current(scope.transaction, child)?)?.is_some() {
            return Ok(true);
        }
    }
    Ok(false)
}

fn open_cleanup(scope: &Scope<'_, '_>, job: JobId) -> Result<Option<Cleanup>, Error> {
    Ok(jobs::cleanup(scope.transaction, job)?.filter(|cleanup| cleanup.result.is_none()))
}

fn length(scope: &Scope<'_, '_>, job: JobId) -> Result<Duration, Error> {
    let limit_ms = jobs::spec(scope.transaction, job)?.and_then(|spec| spec.cleanup_ms());
    Ok(Duration::from_millis(limit_ms.unwrap_or_default()))
}

fn set_due(scope: &mut Scope<'_, '_>, job: JobId, cleanup: Cleanup, due: Timestamp) -> Result<(), Error> {
    scope.change_due(&CLEANUP_TIMES, &job, Some(cleanup.due), Some(due))?;
    scope.transaction.put(&CLEANUPS, &job, &Cleanup { due, ..cleanup })
}
