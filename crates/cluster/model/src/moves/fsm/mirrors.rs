//! Mirrors of jobs at other sites, and the reports that change them.
//!
//! Invariants: a report counts only for the move and generation with which the job was sent, and only if it is newer
//! than the last one. So reports may arrive several times, late and in any order. An ended mirror never changes.

use fleet_core::JobId;

use crate::command::{Outcome, Refusal};
use crate::fsm::Event;
use crate::fsm::scope::{Halt, Scope};
use crate::jobs::index::mirror_key;
use crate::jobs::record::JobState;
use crate::jobs::record::run::RunStep;
use crate::moves;
use crate::moves::command::Report;
use crate::moves::record::{Mirror, Move, Peer};
use crate::moves::tables::{MIRRORS_BY_STATE, MOVES, PEERS, WISHES};

/// Handles a report about a job at another site.
pub(crate) fn apply_report(scope: &mut Scope<'_, '_>, report: &Report) -> Result<Outcome, Halt> {
    let id = report.job;
    let moved = moves::of_job(scope.transaction, id)?.filter(|moved| {
        (moved.to.group, moved.number, moved.generation) == (report.from, report.number, report.generation)
    });
    let Some(mut moved) = moved else { return count_stale(scope, report) };
    let Some(mut mirror) = moved.mirror.take() else { return Err(Refusal::MoveUnsettled(report.number).into()) };
    if mirror.standing.state.is_ended() || mirror.heard >= Some(report.serial) {
        return Ok(Outcome::Unchanged);
    }
    let key = mirror_key(&mirror);
    mirror.standing = report.standing.clone();
    mirror.heard = Some(report.serial);
    if mirror.standing.state.is_ended() {
        let ended_at = mirror.standing.ended_at.unwrap_or(scope.now);
        mirror.standing.ended_at = Some(ended_at);
        // The time for which the job is stored must not depend on the other site's clock or on the transfer time of the
        // report.
        mirror.ended_here = Some(scope.now);
        scope.transaction.remove(&WISHES, &(report.from, report.number))?;
        if let Some(ending) = &report.ending {
            scope.put_ending(id, ending)?;
        }
        // For the notifications of this site. The stream and the log have the job only at the site where it ran.
        if !matches!(mirror.standing.state, JobState::Completed | JobState::Cancelled) {
            scope.marks.push((id, RunStep::Ended));
        }
    }
    if mirror_key(&mirror) != key {
        scope.transaction.remove(&MIRRORS_BY_STATE, &key)?;
        scope.transaction.put(&MIRRORS_BY_STATE, &mirror_key(&mirror), &id)?;
    }
    moved.mirror = Some(mirror);
    scope.transaction.put(&MOVES, &id, &moved)?;
    scope.emit(Event::MirrorChanged { job: id });
    Ok(Outcome::Done)
}

/// The job has returned, was sent to another site, or was deleted. The report only counts as refused.
fn count_stale(scope: &mut Scope<'_, '_>, report: &Report) -> Result<Outcome, Halt> {
    if let Some(peer) = moves::peer(scope.transaction, report.from)? {
        let peer = Peer { reports_refused: peer.reports_refused + 1, ..peer };
        scope.transaction.put(&PEERS, &report.from, &peer)?;
    }
    Ok(Outcome::ReportStale)
}

/// Removes the mirror of `id` from every index. The caller handles the row of the move.
pub(crate) fn remove(scope: &mut Scope<'_, '_>, id: JobId, moved: &Move, mirror: &Mirror) -> Result<(), Halt> {
    let found = scope.transaction.remove(&MIRRORS_BY_STATE, &mirror_key(mirror))?;
    debug_assert!(found, "job {id}: its mirror is in no index");
    scope.transaction.remove(&WISHES, &(moved.to.group, moved.number))?;
    Ok(())
}
