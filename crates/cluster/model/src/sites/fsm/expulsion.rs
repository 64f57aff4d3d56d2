//! Removed sites: every group deletes its data about them, piece by piece.
//!
//! Invariants: the group of a removed site never returns, even if another site reuses the name, so no new exchange with
//! it starts. Jobs that the site is not known to have accepted are queued here with a higher generation. Jobs that it
//! accepted keep their last reported state until an operator abandons them, because they may have run.

use fleet_core::{GroupId, JobId};
use fleet_store::{Error, StateRead};

use crate::command::{Outcome, Refusal};
use crate::events::tables::SUBSCRIPTIONS;
use crate::fsm::Event;
use crate::fsm::scope::{Halt, Scope};
use crate::moves::command::Moving;
use crate::moves::record::{Move, MoveWish, PeerSite, Serial};
use crate::moves::tables::{ARRIVALS, MOVES, ORIGINS, REPORTS, WISHES};
use crate::sites::record::{RemovedSite, Sweep};
use crate::sites::tables::{REMOVED_SITES, SITES};
use crate::{moves, sites};

/// Rows that one command checks.
const ROWS_PER_COMMAND: usize = 256;

/// Refuses a new exchange with a removed site.
pub(crate) fn check_not_removed(scope: &Scope<'_, '_>, site: &PeerSite) -> Result<(), Halt> {
    match sites::removed(scope.transaction, site.group)? {
        Some(_) => Err(Refusal::SiteRemoved(site.site.clone()).into()),
        None => Ok(()),
    }
}

/// Refuses messages of a removed site. Some letters may still be in transit.
pub(crate) fn check_sender(scope: &Scope<'_, '_>, moving: &Moving) -> Result<(), Halt> {
    let Some(group) = moving.said_by() else { return Ok(()) };
    match sites::removed(scope.transaction, group)? {
        Some(removed) => Err(Refusal::SiteRemoved(removed.site).into()),
        None => Ok(()),
    }
}

/// Removes `site` from the other sites, and deletes a limited number of rows about it. It is complete when the outcome
/// reports no more rows.
pub(crate) fn expel(scope: &mut Scope<'_, '_>, site: &PeerSite) -> Result<Outcome, Halt> {
    if scope.site.founding.as_ref().is_some_and(|founding| founding.group == site.group) {
        return Err(Refusal::SiteOwn(site.site.clone()).into());
    }
    let row = match sites::removed(scope.transaction, site.group)? {
        Some(row) if row.sweep == Sweep::Over => return Ok(Outcome::Unchanged),
        Some(row) => row,
        None => begin(scope, site)?,
    };
    let (sweep, jobs) = sweep(scope, site.group, row.sweep)?;
    scope.transaction.put(&REMOVED_SITES, &site.group, &RemovedSite { sweep, ..row })?;
    Ok(Outcome::Forgotten { jobs, more: sweep != Sweep::Over })
}

fn begin(scope: &mut Scope<'_, '_>, site: &PeerSite) -> Result<RemovedSite, Halt> {
    if sites::all_removed(scope.transaction)?.len() >= sites::REMOVED_SITES_MAX {
        return Err(Refusal::TooManySites(sites::REMOVED_SITES_MAX as u64).into());
    }
    let known = sites::site(scope.transaction, &site.site)?;
    if known.is_some_and(|known| known.group == site.group) {
        scope.transaction.remove(&SITES, &site.site.to_string())?;
        // A site that reuses the name is another one.
        scope.transaction.remove(&SUBSCRIPTIONS, &site.site.to_string())?;
    }
    // Here, and not only where the registry removes the site: a recovered registry may learn of the removal only from
    // the catalog.
    if sites::is_registry(scope.transaction)? {
        sites::fsm::end_tokens(scope, |token| token.site == site.site)?;
    }
    scope.emit(Event::SitesChanged);
    Ok(RemovedSite { site: site.site.clone(), at: scope.now, sweep: Sweep::Moves(None) })
}

/// Handles the next rows. Returns the position after them, and the number of jobs that were queued or marked.
fn sweep(scope: &mut Scope<'_, '_>, group: GroupId, sweep: Sweep) -> Result<(Sweep, u32), Halt> {
    match sweep {
        Sweep::Moves(after) => {
            let rows = moves::after(scope.transaction, after, ROWS_PER_COMMAND)?;
            let next = more(&rows).map_or(Sweep::Origins(None), |(job, _)| Sweep::Moves(Some(*job)));
            let mut jobs = 0;
            for (job, moved) in rows.into_iter().filter(|(_, moved)| moved.to.group == group) {
                give_back(scope, job, moved)?;
                jobs += 1;
            }
            Ok((next, jobs))
        }
        Sweep::Origins(after) => {
            let rows = scope.transaction.scan(&ORIGINS, &(), after.as_ref(), ROWS_PER_COMMAND)?;
            let next = more(&rows).map_or(Sweep::Arrivals, |(key, _)| Sweep::Origins(Some(*key)));
            for (key, origin) in rows.into_iter().filter(|((_, source), _)| *source == group) {
                scope.transaction.remove(&ORIGINS, &key)?;
                if let Some(pending) = origin.pending {
                    scope.transaction.remove(&REPORTS, &(group, pending))?;
                }
            }
            Ok((next, 0))
        }
        Sweep::Arrivals => {
            let keys = arrivals(scope, group)?;
            let next = more(&keys).map_or(Sweep::Over, |_| Sweep::Arrivals);
            for key in keys {
                scope.transaction.remove(&ARRIVALS, &key)?;
            }
            Ok((next, 0))
        }
        Sweep::Over => Ok((Sweep::Over, 0)),
    }
}

/// The last of `rows`, if there may be more.
fn more<T>(rows: &[T]) -> Option<&T> {
    rows.last().filter(|_| rows.len() == ROWS_PER_COMMAND)
}

fn arrivals(scope: &Scope<'_, '_>, group: GroupId) -> Result<Vec<(GroupId, Serial)>, Error> {
    let rows = scope.transaction.scan(&ARRIVALS, &group, None, ROWS_PER_COMMAND)?;
    Ok(rows.into_iter().map(|(key, _)| key).collect())
}

/// Queues a job here if the site is not known to have it, ends a job that should be cancelled, and explains the state
/// of any other. The text is stored, so it must never change.
fn give_back(scope: &mut Scope<'_, '_>, id: JobId, mut moved: Move) -> Result<(), Halt> {
    let is_to_end = moved.wish == Some(MoveWish::Cancel);
    let Some(mirror) = moved.mirror.as_mut().filter(|mirror| mirror.standing.state.is_ended() || !is_to_end) else {
        return crate::moves::fsm::abandon(scope, id, moved.generation).map(drop);
    };
    if mirror.standing.state.is_ended() {
        return Ok(());
    }
    mirror.standing.reason = format!(
        "site {} was removed from the fleet; if the job is to run here, give it up there: fleetctl outbox abandon",
        moved.to.site
    );
    scope.transaction.remove(&WISHES, &(moved.to.group, moved.number))?;
    scope.transaction.put(&MOVES, &id, &moved)?;
    scope.emit(Event::MirrorChanged { job: id });
    Ok(())
}
