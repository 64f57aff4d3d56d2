//! Jobs between sites: their targets, pending moves, wishes and reports, and the decisions about received jobs.

pub mod command;
pub(crate) mod fsm;
pub mod outgoing;
pub mod record;
pub mod tables;

use fleet_core::{GroupId, JobId, Timestamp};
use fleet_store::{Error, StateRead};

use crate::jobs::index::mirror_key;
use crate::jobs::record::JobState;
use crate::jobs::retention::ENDED_LOOKED_AT_MAX;
use crate::moves::record::{Arrival, Mirror, Move, Origin, Peer, Serial};
use crate::moves::tables::{ARRIVALS, MIRRORS_BY_STATE, MOVES, ORIGINS, OUTBOX, PEERS, REPORTS, WISHES};

/// Most other groups with which a group can exchange jobs.
pub const PEERS_MAX: usize = 10_000;
/// Most groups that receive reports about one job.
pub const ORIGINS_MAX: usize = 16;

/// The state of the exchange with the group `peer`.
pub fn peer(state: &impl StateRead, peer: GroupId) -> Result<Option<Peer>, Error> {
    state.get(&PEERS, &peer)
}

/// All groups with which jobs were exchanged.
pub fn peers(state: &impl StateRead) -> Result<Vec<(GroupId, Peer)>, Error> {
    state.scan(&PEERS, &(), None, PEERS_MAX)
}

/// The move of `job` to another site; `None` if it was not sent.
pub fn of_job(state: &impl StateRead, job: JobId) -> Result<Option<Move>, Error> {
    state.get(&MOVES, &job)
}

/// At most `limit` jobs that were or are being sent to other sites, by id, after the job `after` if given.
pub fn after(state: &impl StateRead, after: Option<JobId>, limit: usize) -> Result<Vec<(JobId, Move)>, Error> {
    state.scan(&MOVES, &(), after.as_ref(), limit)
}

/// The state of `job` at another site; `None` if no other site is known to have it.
pub fn mirror(state: &impl StateRead, job: JobId) -> Result<Option<(Move, Mirror)>, Error> {
    let moved = of_job(state, job)?;
    Ok(moved.and_then(|moved| moved.mirror.clone().map(|mirror| (moved, mirror))))
}

/// At most `limit` unanswered moves to `peer`, oldest first, after the move `after` if given.
pub fn outbox(
    state: &impl StateRead,
    peer: GroupId,
    after: Option<Serial>,
    limit: usize,
) -> Result<Vec<(Serial, JobId)>, Error> {
    let rows = state.scan(&OUTBOX, &peer, after.map(|serial| (peer, serial)).as_ref(), limit)?;
    Ok(rows.into_iter().map(|((_, serial), row)| (serial, row.job)).collect())
}

/// The job of the unanswered move `number` to `peer`.
pub fn unanswered(state: &impl StateRead, peer: GroupId, number: Serial) -> Result<Option<JobId>, Error> {
    Ok(state.get(&OUTBOX, &(peer, number))?.map(|row| row.job))
}

/// The watermark for `peer`: all earlier moves were answered, and the answers committed.
pub fn watermark(state: &impl StateRead, peer: GroupId) -> Result<Serial, Error> {
    if let Some((first, _)) = outbox(state, peer, None, 1)?.first() {
        return Ok(*first);
    }
    let last = self::peer(state, peer)?.map(|row| row.moved).unwrap_or_default();
    Ok(last.next(last.epoch))
}

/// At most `limit` moves to `peer` with an unanswered wish, after the move `after` if given.
pub fn wishes(
    state: &impl StateRead,
    peer: GroupId,
    after: Option<Serial>,
    limit: usize,
) -> Result<Vec<(Serial, JobId)>, Error> {
    let rows = state.scan(&WISHES, &peer, after.map(|serial| (peer, serial)).as_ref(), limit)?;
    Ok(rows.into_iter().map(|((_, serial), row)| (serial, row.job)).collect())
}

/// At most `limit` reports that `peer` has not acknowledged, oldest first, after the report `after` if given.
pub fn reports(
    state: &impl StateRead,
    peer: GroupId,
    after: Option<Serial>,
    limit: usize,
) -> Result<Vec<(Serial, JobId)>, Error> {
    let rows = state.scan(&REPORTS, &peer, after.map(|serial| (peer, serial)).as_ref(), limit)?;
    Ok(rows.into_iter().map(|((_, serial), row)| (serial, row.job)).collect())
}

/// The decision about the move `number` from `source`, while it is stored.
pub fn arrival(state: &impl StateRead, source: GroupId, number: Serial) -> Result<Option<Arrival>, Error> {
    state.get(&ARRIVALS, &(source, number))
}

/// The move by which `job` came from `source`.
pub fn origin(state: &impl StateRead, job: JobId, source: GroupId) -> Result<Option<Origin>, Error> {
    state.get(&ORIGINS, &(job, source))
}

/// The groups that receive reports about `job`.
pub fn origins(state: &impl StateRead, job: JobId) -> Result<Vec<(GroupId, Origin)>, Error> {
    let rows = state.scan(&ORIGINS, &job, None, ORIGINS_MAX)?;
    Ok(rows.into_iter().map(|((_, group), origin)| (group, origin)).collect())
}

/// At most `limit` jobs that ended at another site, if this group learned of the end before `before`.
/// [`crate::jobs::retention::Expiry::first_jobs`] finds jobs that ended here.
pub fn ended_before(state: &impl StateRead, before: Timestamp, limit: usize) -> Result<Vec<JobId>, Error> {
    let mut ended = Vec::new();
    for wanted in JobState::ALL.into_iter().filter(|state| state.is_ended()) {
        for (_, job) in state.scan(&MIRRORS_BY_STATE, &wanted.number(), None, ENDED_LOOKED_AT_MAX)? {
            if ended.len() == limit {
                return Ok(ended);
            }
            let Some((_, mirror)) = self::mirror(state, job)? else {
                return Err(Error::corrupt("mirrors_by_state", format!("job {job} has no mirror")));
            };
            debug_assert_eq!(mirror_key(&mirror).0, wanted.number(), "job {job}: mirror and index disagree");
            if mirror.ended_here.is_some_and(|at| at < before) {
                ended.push(job);
            }
        }
    }
    Ok(ended)
}
