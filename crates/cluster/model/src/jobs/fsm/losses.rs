//! Tells a job that ends its robots' processes from one whose robots are only slow or disconnected.
//!
//! A process that opens another session has outlived the loss, so the job has not ended it. A job that has made progress
//! since its last loss is not stuck at a deadly step. Only the remaining losses can make it a dead letter. All losses in a row
//! get growing pauses, so that an overloaded site can recover. The scheduler separates the jobs that were lost together, and a
//! job runs alone before the loss that would end it (`node/decisions/suspects`).

use std::time::Duration;

use fleet_core::timing::doubled;
use fleet_core::{JobId, SessionId};
use fleet_store::{Error, StateRead};

use super::transition::Transition;
use crate::fsm::scope::Scope;
use crate::jobs::record::Losses;
use crate::jobs::tables::LOSSES;
use crate::retries::fsm::random_of;
use crate::time::tables::REOPENED_SESSIONS;

/// Losses in a row after which a job continues at once.
const LOSSES_WITHOUT_PAUSE: u32 = 2;
/// The first pause. Each further one is twice as long.
const PAUSE_FIRST: Duration = Duration::from_secs(1);
/// The longest pause.
const PAUSE_MAX: Duration = Duration::from_secs(60);

/// Records that the job has lost `session`. Returns its losses, with this one.
pub(crate) fn count(scope: &mut Scope<'_, '_>, transition: &Transition, session: SessionId) -> Result<Losses, Error> {
    let job = &transition.job;
    let open_effects = u32::try_from(job.in_flight.len()).unwrap_or(u32::MAX);
    let known = scope.transaction.get(&LOSSES, &transition.id)?;
    let earlier = known.filter(|known| known.are_current(job)).unwrap_or_default();

    let mut ended = Vec::new();
    for lost in earlier.ended.into_iter().chain([session]) {
        let reopened = scope.transaction.get(&REOPENED_SESSIONS, &lost.node)?;
        let is_same_process = |later: &SessionId| later.boot == lost.boot && later.is_newer_than(&lost);
        if !reopened.iter().chain([&session]).any(is_same_process) && !ended.contains(&lost) {
            ended.push(lost);
        }
    }

    // The journal gets a record for each open effect when the job leaves its robot.
    let journal_length = job.journal_length.saturating_add(open_effects);
    let losses = Losses { journal_length, count: earlier.count.saturating_add(1), ended };
    scope.transaction.put(&LOSSES, &transition.id, &losses)?;
    Ok(losses)
}

/// The pause of `job` after `count` losses in a row. Its random part separates the jobs that a robot had together.
pub(crate) fn pause(job: JobId, count: u32) -> Option<Duration> {
    let doublings = count.checked_sub(LOSSES_WITHOUT_PAUSE + 1)?;
    let longest = doubled(PAUSE_FIRST, doublings, PAUSE_MAX);
    let thousandths = 500 + u32::try_from(random_of(job, count) % 501).unwrap_or_default();
    Some(longest * thousandths / 1_000)
}
