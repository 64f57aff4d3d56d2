//! Reports to the source sites of jobs. For each job and source, at most one report is pending.
//!
//! The content is read from the job when the report is sent, so a later change replaces an earlier report.

use fleet_core::{GroupId, JobId};
use fleet_store::Error;

use crate::command::Outcome;
use crate::fsm::Event;
use crate::fsm::scope::{Halt, Scope};
use crate::moves::outgoing::Lane;
use crate::moves::record::{Origin, Outgoing, Peer, Serial};
use crate::moves::tables::{ORIGINS, PEERS, REPORTS};
use crate::{jobs, moves};

/// The state of the job changed. Its sources get a report.
pub(crate) fn note_change(scope: &mut Scope<'_, '_>, id: JobId) -> Result<(), Error> {
    for (group, origin) in moves::origins(scope.transaction, id)? {
        let Some(peer) = moves::peer(scope.transaction, group)? else { continue };
        if let Some(pending) = origin.pending {
            scope.transaction.remove(&REPORTS, &(group, pending))?;
        }
        let serial = peer.reported.next(scope.entry.epoch);
        scope.transaction.put(&PEERS, &group, &Peer { reported: serial, ..peer })?;
        scope.transaction.put(&REPORTS, &(group, serial), &Outgoing { job: id })?;
        scope.transaction.put(&ORIGINS, &(id, group), &Origin { pending: Some(serial), ..origin })?;
        scope.emit(Event::OutboxChanged { peer: group, lane: Lane::Reports });
    }
    Ok(())
}

/// The source has committed these reports. A newer report about the same job stays pending. After the report of its
/// end, the job needs no more reports.
pub(crate) fn acknowledge(scope: &mut Scope<'_, '_>, source: GroupId, reports: &[Serial]) -> Result<Outcome, Halt> {
    let mut outcome = Outcome::Unchanged;
    for serial in reports {
        let Some(Outgoing { job }) = scope.transaction.take(&REPORTS, &(source, *serial))? else { continue };
        outcome = Outcome::Done;
        let Some(origin) = moves::origin(scope.transaction, job, source)? else { continue };
        if jobs::job(scope.transaction, job)?.is_none_or(|job| job.state.is_ended()) {
            scope.transaction.remove(&ORIGINS, &(job, source))?;
        } else {
            scope.transaction.put(&ORIGINS, &(job, source), &Origin { pending: None, ..origin })?;
        }
    }
    Ok(outcome)
}
