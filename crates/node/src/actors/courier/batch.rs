//! Composes a batch from the state, bounded in items and bytes. Pure.

use std::collections::{BTreeMap, BTreeSet};

use fleet_core::limits::{COURIER_BATCH_BYTES_MAX, COURIER_BATCH_ITEMS_MAX};
use fleet_core::{Digest, GroupId, JobId};
use fleet_model::jobs::record::Ending;
use fleet_model::moves::command::{Arriving, Moving};
use fleet_model::moves::outgoing;
use fleet_model::moves::outgoing::Lane;
use fleet_model::moves::record::{PeerSite, Serial};
use fleet_model::{jobs, moves};
use fleet_store::{Content, Error, StateRead};

use super::scan_position::ScanPosition;
use super::wire::{BatchReply, CourierBatch, MovedJob};

/// A batch and the lengths of the blobs that it references. Only these blobs are sent on request.
#[derive(Clone, Debug, PartialEq)]
pub struct ComposedBatch {
    pub(super) batch: CourierBatch,
    pub(super) blobs: BTreeMap<Digest, u64>,
    /// The last row that the batch covers.
    pub(super) position: ScanPosition,
    /// Whether more rows follow.
    pub(super) has_more: bool,
    /// Remaining bytes.
    space: usize,
}

impl ComposedBatch {
    /// The kind of its rows.
    pub fn lane(&self) -> Lane {
        self.position.lane
    }

    /// Whether there is nothing to send to a site that has received `watermark`. Batches of jobs carry the
    /// watermark.
    pub(super) fn is_empty_for(&self, watermark: Serial) -> bool {
        self.batch.is_empty() && (self.position.lane != Lane::Jobs || self.batch.watermark <= watermark)
    }

    fn reference_blob(&mut self, content: &Content) {
        if let Content::Blob { digest, length } = content {
            self.blobs.insert(*digest, *length);
        }
    }

    /// Subtracts `bytes` from the remaining space. False if they do not fit; the first item always fits.
    fn take_space(&mut self, bytes: usize, is_first: bool) -> bool {
        if self.space < bytes && !is_first {
            return false;
        }
        self.space = self.space.saturating_sub(bytes);
        true
    }
}

/// The next batch from `own` to `peer`, with the pending rows after `position`.
pub(super) fn compose(
    state: &impl StateRead,
    own: &PeerSite,
    peer: GroupId,
    position: ScanPosition,
) -> Result<ComposedBatch, Error> {
    let batch = CourierBatch {
        from: own.group,
        to: peer,
        watermark: moves::watermark(state, peer)?,
        definitions: Vec::new(),
        moves: Vec::new(),
        recalls: Vec::new(),
        cancels: Vec::new(),
        reports: Vec::new(),
    };
    let mut composed =
        ComposedBatch { batch, blobs: BTreeMap::new(), position, has_more: false, space: COURIER_BATCH_BYTES_MAX };
    let limit = COURIER_BATCH_ITEMS_MAX + 1;
    let mut rows = match position.lane {
        Lane::Wishes => moves::wishes(state, peer, position.after, limit)?,
        Lane::Reports => moves::reports(state, peer, position.after, limit)?,
        Lane::Jobs => moves::outbox(state, peer, position.after, limit)?,
    };
    let is_cut = rows.len() == limit;
    rows.truncate(COURIER_BATCH_ITEMS_MAX);
    let epoch = jobs::site(state)?.leadership.map_or(0, |leadership| leadership.epoch);
    for row in rows {
        let fits = match position.lane {
            Lane::Wishes => add_request(state, own, epoch, row, &mut composed)?,
            Lane::Reports => add_report(state, own.group, row, &mut composed)?,
            Lane::Jobs => add_job(state, own, row, &mut composed)?,
        };
        if !fits {
            composed.has_more = true;
            return Ok(composed);
        }
        composed.position.after = Some(row.0);
    }
    composed.has_more = is_cut;
    Ok(composed)
}

/// Adds the recall or cancel of a job; false if it does not fit.
fn add_request(
    state: &impl StateRead,
    own: &PeerSite,
    epoch: u64,
    (number, job): (Serial, JobId),
    composed: &mut ComposedBatch,
) -> Result<bool, Error> {
    if moves::unanswered(state, composed.batch.to, number)?.is_none() {
        composed.batch.cancels.push((number, job));
        return Ok(true);
    }
    // After a recovery this group may have lost the reply, and the other site may know only the job, not the number.
    if number.epoch < epoch && !add_move(state, own, (number, job), composed)? {
        return Ok(false);
    }
    composed.batch.recalls.push(number);
    Ok(true)
}

/// Adds the report of a job; false if it does not fit.
fn add_report(
    state: &impl StateRead,
    own: GroupId,
    (serial, job): (Serial, JobId),
    composed: &mut ComposedBatch,
) -> Result<bool, Error> {
    let Some(report) = outgoing::report(state, own, composed.batch.to, serial, job)? else { return Ok(true) };
    if !composed.take_space(size(&report), composed.batch.reports.is_empty()) {
        return Ok(false);
    }
    if let Some(Ending::Output(content) | Ending::Error(content)) = &report.ending {
        composed.reference_blob(content);
    }
    composed.batch.reports.push(report);
    Ok(true)
}

/// Adds a job to move; false if it does not fit.
fn add_job(
    state: &impl StateRead,
    own: &PeerSite,
    (number, job): (Serial, JobId),
    composed: &mut ComposedBatch,
) -> Result<bool, Error> {
    if moves::of_job(state, job)?.is_some_and(|moved| moved.wish.is_some()) {
        // It is recalled, not sent.
        composed.batch.recalls.push(number);
        return Ok(true);
    }
    add_move(state, own, (number, job), composed)
}

/// Adds the job of a move, and its definition unless the batch contains it; false if it does not fit.
fn add_move(
    state: &impl StateRead,
    own: &PeerSite,
    (number, job): (Serial, JobId),
    composed: &mut ComposedBatch,
) -> Result<bool, Error> {
    let Some(arriving) = outgoing::arriving(state, own, number, job)? else { return Ok(true) };
    let Arriving { number, generation, created_at, mut submission, .. } = arriving;
    let definition = submission.definition.take();
    let digest = submission.spec.definition;
    let moved = MovedJob { number, generation, created_at, submission };
    let is_known = composed.batch.definitions.iter().any(|(known, _)| *known == digest);
    let new_definition = definition.filter(|_| !is_known);
    let bytes = size(&moved) + new_definition.as_ref().map_or(0, size);
    if !composed.take_space(bytes, composed.batch.moves.is_empty()) {
        return Ok(false);
    }
    composed.reference_blob(&moved.submission.input);
    if let Some(content) = new_definition {
        composed.reference_blob(&content);
        composed.batch.definitions.push((digest, content));
    }
    composed.batch.moves.push(moved);
    Ok(true)
}

/// Encoded size of `part`, bytes.
fn size(part: &impl serde::Serialize) -> usize {
    postcard::serialized_size(part).unwrap_or(usize::MAX / 4)
}

/// Numbers of the requests in a batch. Other numbers in the reply are ignored.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Requests {
    moves: BTreeSet<Serial>,
    cancels: BTreeSet<Serial>,
    reports: BTreeSet<Serial>,
}

impl Requests {
    /// The requests of `batch`.
    pub(super) fn of(batch: &CourierBatch) -> Self {
        let moves = batch.moves.iter().map(|moved| moved.number).chain(batch.recalls.iter().copied());
        Self {
            moves: moves.collect(),
            cancels: batch.cancels.iter().map(|(number, _)| *number).collect(),
            reports: batch.reports.iter().map(|report| report.serial).collect(),
        }
    }

    /// The commands to commit here after the `reply` of `peer`: one per request.
    pub(super) fn commands(mut self, reply: BatchReply, peer: GroupId) -> Vec<Moving> {
        let mut moving = Vec::new();
        for (number, verdict) in reply.verdicts {
            if self.moves.remove(&number) {
                moving.push(Moving::Settle { target: peer, number, verdict });
            }
        }
        let numbers: Vec<Serial> = reply.cancelled.into_iter().filter(|number| self.cancels.remove(number)).collect();
        if !numbers.is_empty() {
            moving.push(Moving::Obeyed { target: peer, numbers });
        }
        let reports: Vec<Serial> =
            reply.acknowledged.into_iter().filter(|serial| self.reports.remove(serial)).collect();
        if !reports.is_empty() {
            moving.push(Moving::Acknowledge { source: peer, reports });
        }
        moving
    }
}

/// Whether the state contains a definition, so that it need not be sent.
pub(super) fn has_definition(state: &impl StateRead, digest: Digest) -> Result<bool, Error> {
    Ok(jobs::definition_uses(state, digest)? > 0)
}

#[cfg(test)]
mod tests {
    use fleet_core::{NodeId, Timestamp};
    use fleet_model::jobs::record::Job;
    use fleet_model::jobs::tables::{JOB_INPUTS, JOB_SPECS, JOBS};
    use fleet_model::moves::record::{Move, MoveWish, Outgoing, Verdict};
    use fleet_model::moves::tables::{MOVES, OUTBOX, WISHES};
    use fleet_model::site::record::{Leadership, Site};
    use fleet_model::site::tables::SITE;
    use fleet_store::Store;

    use super::*;
    use crate::test_spec::job_spec;

    fn site(number: u8, name: &str) -> PeerSite {
        PeerSite { group: GroupId::from_bytes([number; 16]), site: name.parse().unwrap() }
    }

    fn serial(number: u64) -> Serial {
        Serial { epoch: 1, number }
    }

    /// A store in which `jobs` are moving from site 1 to site 2, each with a requested recall or cancel and its input
    /// size.
    fn store_with(jobs: Vec<(Option<MoveWish>, usize)>) -> Store {
        let (own, to) = (site(1, "here"), site(2, "there"));
        let store = Store::in_memory().unwrap();
        let fill = store.apply(own.group, move |state| {
            for (number, (wish, length)) in (1_u64..).zip(&jobs) {
                let job = JobId::from_bytes(u128::from(number).to_be_bytes());
                let (to, since, wish) = (to.clone(), Timestamp(1), *wish);
                let group = to.group;
                state.put(
                    &MOVES,
                    &job,
                    &Move { to, number: serial(number), generation: 1, since, wish, mirror: None },
                )?;
                state.put(&OUTBOX, &(group, serial(number)), &Outgoing { job })?;
                if wish.is_some() {
                    state.put(&WISHES, &(group, serial(number)), &Outgoing { job })?;
                }
                state.put(&JOBS, &job, &Job::queued(number, 10, since))?;
                state.put(&JOB_SPECS, &job, &job_spec())?;
                state.put(&JOB_INPUTS, &job, &Content::inline(vec![b'1'; *length]))?;
            }
            Ok(())
        });
        fill.wait().unwrap();
        store
    }

    fn composed(store: &Store, lane: Lane, after: Option<Serial>) -> ComposedBatch {
        let (own, peer) = (site(1, "here"), site(2, "there"));
        compose(&store.reader(own.group).unwrap(), &own, peer.group, ScanPosition { lane, after }).unwrap()
    }

    fn moves_of(composed: &ComposedBatch) -> Vec<u64> {
        composed.batch.moves.iter().map(|moved| moved.number.number).collect()
    }

    #[test]
    fn batches_are_bounded_and_requests_go_separately() {
        let half = COURIER_BATCH_BYTES_MAX / 2;
        let store = store_with(vec![(None, half), (None, half), (None, half), (Some(MoveWish::Recall), half)]);
        let wishes = composed(&store, Lane::Wishes, None);
        assert_eq!((moves_of(&wishes), wishes.batch.recalls), (vec![], vec![serial(4)]));
        assert_eq!((wishes.position.after, wishes.has_more), (Some(serial(4)), false));
        let mut after = None;
        for (number, has_more) in [(1, true), (2, true), (3, false)] {
            let jobs = composed(&store, Lane::Jobs, after);
            assert_eq!((moves_of(&jobs), jobs.has_more), (vec![number], has_more), "jobs are sent in order");
            after = jobs.position.after;
        }
        assert!(composed(&store, Lane::Jobs, after).batch.is_empty(), "no further jobs are pending");
    }

    #[test]
    fn recall_from_before_a_recovery_includes_the_job() {
        let store = store_with(vec![(Some(MoveWish::Cancel), 1), (None, 1)]);
        let lead = store.apply(site(1, "here").group, |state| {
            let leadership = Leadership { node: NodeId::default(), epoch: 2, term: 1, since: Timestamp(1) };
            state.put(&SITE, &(), &Site { leadership: Some(leadership), ..jobs::site(state)? })
        });
        lead.wait().unwrap();
        let wishes = composed(&store, Lane::Wishes, None);
        assert_eq!((moves_of(&wishes), wishes.batch.recalls), (vec![1], vec![serial(1)]));
    }

    #[test]
    fn rejected_jobs_do_not_block_later_ones() {
        let store = store_with(vec![(None, 1); 2 * COURIER_BATCH_ITEMS_MAX]);
        let (mut after, mut batches) = (None, Vec::new());
        loop {
            let next = composed(&store, Lane::Jobs, after);
            batches.push(moves_of(&next));
            after = next.position.after;
            if !next.has_more {
                break;
            }
        }
        assert_eq!(batches.len(), 2, "no batch is empty");
        assert_eq!(
            batches.concat(),
            (1..=2 * COURIER_BATCH_ITEMS_MAX as u64).collect::<Vec<_>>(),
            "each job is sent once"
        );
    }

    #[test]
    fn reply_counts_once_per_request() {
        let number = |number| Serial { epoch: 1, number };
        let (own, peer) = (GroupId::from_bytes([1; 16]), GroupId::from_bytes([2; 16]));
        let batch = CourierBatch {
            from: own,
            to: peer,
            watermark: number(1),
            definitions: Vec::new(),
            moves: Vec::new(),
            recalls: vec![number(1)],
            cancels: vec![(number(2), JobId::from_bytes([3; 16]))],
            reports: Vec::new(),
        };
        let verdict = Verdict::Recalled;
        let reply = BatchReply {
            verdicts: [1, 1, 2].map(|at| (number(at), verdict.clone())).to_vec(),
            cancelled: [2, 2, 1].map(number).to_vec(),
            acknowledged: vec![number(1)],
            missing_blobs: Vec::new(),
        };
        let moving = Requests::of(&batch).commands(reply, peer);
        let settle = Moving::Settle { target: peer, number: number(1), verdict };
        assert_eq!(moving, [settle, Moving::Obeyed { target: peer, numbers: vec![number(2)] }]);
    }
}
