//! Messages of one group to another about jobs that move between them, composed from its state. Pure.
//!
//! The courier of `fleet-node` decides when they are sent and how they are combined.

use fleet_core::{GroupId, JobId};
use fleet_store::{Error, StateRead};

use crate::jobs::command::Submission;
use crate::jobs::record::JobState;
use crate::moves::command::{Arriving, Report};
use crate::moves::record::{PeerSite, ReportedState, Serial};
use crate::{jobs, members, moves};

/// The kinds of messages to another group. Each kind has its own letters, so that kinds do not wait for each other.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, serde::Serialize, serde::Deserialize)]
pub enum Lane {
    /// Requests to return or cancel jobs that were or are being sent.
    Wishes,
    /// Reports about jobs that came from the other group.
    Reports,
    /// Jobs to send.
    Jobs,
}

/// The job of the move `number` as sent by `own` to the target; `None` if it is no longer being sent.
pub fn arriving(state: &impl StateRead, own: &PeerSite, number: Serial, job: JobId) -> Result<Option<Arriving>, Error> {
    let Some(moved) = moves::of_job(state, job)?.filter(|moved| moved.number == number && moved.mirror.is_none())
    else {
        return Ok(None);
    };
    let (Some(row), Some(spec), Some(input)) =
        (jobs::job(state, job)?, jobs::spec(state, job)?, jobs::input(state, job)?)
    else {
        return Err(Error::corrupt("moves", format!("job {job} has no row")));
    };
    let definition = jobs::definition(state, spec.definition)?;
    let submission = Submission { job, spec, priority: row.priority, input, definition };
    let (source, generation, created_at) = (own.clone(), moved.generation, row.created_at);
    Ok(Some(Arriving { source, number, generation, created_at, submission }))
}

/// The report of `own` about `job` to the group `to` with this `serial`; `None` if a newer report replaced it.
pub fn report(
    state: &impl StateRead,
    own: GroupId,
    to: GroupId,
    serial: Serial,
    job: JobId,
) -> Result<Option<Report>, Error> {
    let origin = moves::origin(state, job, to)?.filter(|origin| origin.pending == Some(serial));
    let (Some(origin), Some(row)) = (origin, jobs::job(state, job)?) else { return Ok(None) };
    let node = match row.node {
        Some(node) => members::node(state, node)?.map_or_else(|| node.to_string(), |record| record.profile.name),
        None => String::new(),
    };
    // The source already shows where the job is, so no reason is needed before it ends.
    let reason = jobs::reason(state, job, &row)?;
    let standing = ReportedState {
        state: row.state,
        reason,
        node,
        attempt: row.attempt,
        started_at: row.started_at,
        ended_at: row.ended_at,
    };
    debug_assert_ne!(row.state, JobState::Transferring, "job {job}: a job from another site cannot move again");
    let ending = jobs::ending(state, job)?;
    let (number, generation) = (origin.number, origin.generation);
    Ok(Some(Report { from: own, serial, job, number, generation, standing, ending }))
}
