//! Processes one batch of another site: accepts, recalls or cancels jobs, and stores reports.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use fleet_core::limits::QUEUE_JOBS_MAX;
use fleet_core::{Digest, Error, JobId};
use fleet_model::command::{Outcome, Refusal};
use fleet_model::jobs::record::{Ending, JobState};
use fleet_model::moves::command::{Arriving, Moving, Report};
use fleet_model::moves::record::{PeerSite, Serial, Verdict};
use fleet_model::{jobs, moves};
use fleet_store::{Content, StateReader};
use futures_util::future::{OptionFuture, join, join_all};
use parking_lot::{Mutex, MutexGuard};

use super::admission::Admission;
use super::batch::has_definition;
use super::incoming_blobs::IncomingBlobs;
use super::server::read_state;
use super::wire::{BatchReply, MovedJob};
use crate::decisions::placement::RobotView;
use crate::decisions::routing::rejection_reason;
use crate::ports::Group;

/// The state while processing one batch.
pub(super) struct BatchReceiver {
    pub(super) group: Arc<dyn Group>,
    pub(super) incoming_blobs: Arc<Mutex<IncomingBlobs>>,
    pub(super) source: PeerSite,
    /// All moves before this one are settled. If one arrives again, the source only needs the job's current state.
    pub(super) passed: Serial,
    pub(super) robots: Vec<RobotView>,
    pub(super) admission: Arc<Admission>,
    pub(super) definitions: BTreeMap<Digest, Content>,
}

impl BatchReceiver {
    fn reader(&self) -> Result<StateReader, Error> {
        self.group.reader()
    }

    /// Recalls the moves that were not accepted yet. Returns earlier decisions for the others.
    pub(super) async fn recall(&self, recalls: &[Serial]) -> Vec<(Serial, Verdict)> {
        let decide = |number: &Serial| {
            let (source, number) = (self.source.clone(), *number);
            self.group.propose(Moving::Decide { source, number, verdict: Verdict::Recalled }.into())
        };
        let outcomes = join_all(recalls.iter().map(decide)).await;
        verdicts_of(recalls.iter().copied().zip(outcomes))
    }

    /// Accepts jobs. Without space, new jobs stay undecided, and only earlier decisions are returned. For each new
    /// definition, one job is proposed first together with the definition, so that it is committed once; the others
    /// follow. If that job is rejected, the next one brings the definition.
    pub(super) async fn accept(&self, moves: Vec<MovedJob>) -> Result<BatchReply, Error> {
        let (mut reply, mut check_known) = self.check_known(moves)?;
        if check_known.iter().any(|request| request.is_new) && !self.has_space()? {
            check_known.retain(|request| !request.is_new);
        }
        let (mut remaining, mut proposed) = (Vec::new(), Vec::new());
        for check in join_all(check_known.into_iter().map(|request| self.check_move(request))).await {
            match check? {
                MoveCheck::Declined(number, why) => {
                    let verdict = Verdict::Declined(why);
                    proposed.push((number, Moving::Decide { source: self.source.clone(), number, verdict }));
                }
                MoveCheck::Needs(digest) => reply.missing_blobs.push(digest),
                MoveCheck::Ready(moved) => remaining.push(*moved),
            }
        }
        while !remaining.is_empty() || !proposed.is_empty() {
            let (ready, waiting) = self.split_by_definition(remaining, &mut reply).await?;
            remaining = waiting;
            proposed.extend(ready.into_iter().map(|moved| (moved.number, self.arriving(moved))));
            let (numbers, moving): (Vec<_>, Vec<_>) = std::mem::take(&mut proposed).into_iter().unzip();
            let outcomes = join_all(moving.into_iter().map(|moving| self.group.propose(moving.into()))).await;
            reply.verdicts.extend(verdicts_of(numbers.into_iter().zip(outcomes)));
            if !remaining.is_empty() && !self.has_space()? {
                // Each of the remaining jobs would bring its definition and be rejected.
                break;
            }
        }
        Ok(reply)
    }

    /// Whether disk and queue have space for a job.
    fn has_space(&self) -> Result<bool, Error> {
        let queued = read_state(jobs::site(&self.reader()?))?.counters.jobs_in(JobState::Queued);
        Ok(queued < QUEUE_JOBS_MAX && self.group.has_room()?)
    }

    /// The moves that need a command, and a reply with the earlier decisions on the others. A recovered source may send
    /// a job whose end it already received. It gets the report again, or no reply if the job was deleted and the move
    /// is settled.
    fn check_known(&self, moves: Vec<MovedJob>) -> Result<(BatchReply, Vec<Undecided>), Error> {
        let (reader, source) = (self.reader()?, self.source.group);
        let (mut reply, mut check_known) = (BatchReply::default(), Vec::new());
        for moved in moves {
            let (number, job) = (moved.number, moved.submission.job);
            let is_here = || read_state(jobs::job(&reader, job)).map(|row| row.is_some());
            let has_report = || read_state(moves::origin(&reader, job, source)).map(|origin| origin.is_some());
            match read_state(moves::arrival(&reader, source, number))?.map(|known| known.verdict) {
                Some(Verdict::Accepted) if is_here()? && !has_report()? => {
                    check_known.push(Undecided { moved, is_new: false });
                }
                Some(verdict) => reply.verdicts.push((number, verdict)),
                None if number >= self.passed => check_known.push(Undecided { moved, is_new: true }),
                None if is_here()? => check_known.push(Undecided { moved, is_new: false }),
                None => {}
            }
        }
        Ok((reply, check_known))
    }

    /// Splits `moves` into those to propose now and those that wait. Ready are jobs with a known definition, and one
    /// job per new definition, which brings it. Each call returns fewer waiting jobs. Jobs whose definition is still
    /// missing stay undecided.
    async fn split_by_definition(
        &self,
        moves: Vec<MovedJob>,
        reply: &mut BatchReply,
    ) -> Result<(Vec<MovedJob>, Vec<MovedJob>), Error> {
        let here = self.definitions_here(&moves)?;
        let (mut ready, mut waiting) = (Vec::new(), Vec::new());
        let mut brings: BTreeMap<Digest, bool> = BTreeMap::new();
        for mut moved in moves {
            let digest = moved.submission.spec.definition;
            if here.contains(&digest) {
                ready.push(moved);
            } else if let Some(brings) = brings.get(&digest) {
                waiting.extend(brings.then_some(moved));
            } else {
                moved.submission.definition = self.definition(&moved, reply).await;
                let is_brought = moved.submission.definition.is_some();
                brings.insert(digest, is_brought);
                ready.extend(is_brought.then_some(moved));
            }
        }
        Ok((ready, waiting))
    }

    fn definitions_here(&self, moves: &[MovedJob]) -> Result<BTreeSet<Digest>, Error> {
        let (reader, mut here) = (self.reader()?, BTreeSet::new());
        let digests: BTreeSet<_> = moves.iter().map(|moved| moved.submission.spec.definition).collect();
        for digest in digests {
            if read_state(has_definition(&reader, digest))? {
                here.insert(digest);
            }
        }
        Ok(here)
    }

    async fn check_move(&self, Undecided { mut moved, is_new }: Undecided) -> Result<MoveCheck, Error> {
        if is_new {
            let spec = &mut moved.submission.spec;
            let refusal = self.admission.check(&*self.group, &self.source.site, spec).await?;
            if let Some(why) = refusal.or_else(|| rejection_reason(spec, &self.robots)) {
                return Ok(MoveCheck::Declined(moved.number, why));
            }
        }
        Ok(match self.missing(&moved.submission.input).await {
            Some(digest) => MoveCheck::Needs(digest),
            None => MoveCheck::Ready(Box::new(moved)),
        })
    }

    /// The definition of `moved` from the batch; `None` if its blob is missing.
    async fn definition(&self, moved: &MovedJob, reply: &mut BatchReply) -> Option<Content> {
        let definition = self.definitions.get(&moved.submission.spec.definition)?;
        let missing_blobs = self.missing(definition).await;
        reply.missing_blobs.extend(missing_blobs);
        missing_blobs.is_none().then(|| definition.clone())
    }

    fn arriving(&self, moved: MovedJob) -> Moving {
        let MovedJob { number, generation, created_at, submission } = moved;
        Moving::Accept(Box::new(Arriving { source: self.source.clone(), number, generation, created_at, submission }))
    }

    /// The blob of `content` if no majority has stored it. A received blob is stored again, so that an entry may
    /// reference it.
    async fn missing(&self, content: &Content) -> Option<Digest> {
        let digest = content.blob()?;
        if !self.incoming_blobs().has(digest) {
            return Some(digest);
        }
        let stored = match self.group.read_content(content.clone()).await {
            Ok(bytes) => self.group.put_content(bytes).await,
            Err(error) => Err(error),
        };
        let error = stored.err()?;
        tracing::debug!(%digest, error = %fleet_core::error::chain(&error), "a blob must be sent again");
        self.incoming_blobs().mark_missing(digest);
        Some(digest)
    }

    fn incoming_blobs(&self) -> MutexGuard<'_, IncomingBlobs> {
        self.incoming_blobs.lock()
    }

    /// Cancels jobs. Returns the settled ones. Any committed outcome is final: the job is stopping, has ended, or is
    /// not here.
    pub(super) async fn stop(&self, cancels: &[(Serial, JobId)]) -> Result<Vec<Serial>, Error> {
        let stop = |(number, job): &(Serial, JobId)| {
            let source = self.source.group;
            self.group.propose(Moving::StopArrived { source, number: *number, job: *job }.into())
        };
        let outcomes = join_all(cancels.iter().map(stop)).await;
        Ok(cancels
            .iter()
            .zip(outcomes)
            .filter(|(_, outcome)| outcome.is_ok())
            .map(|((number, _), _)| *number)
            .collect())
    }

    /// Stores reports together with their results, if these are complete.
    pub(super) async fn store_reports(&self, reports: Vec<Report>) -> Result<BatchReply, Error> {
        let reports: Vec<(Report, bool)> = {
            let reader = self.reader()?;
            let of_source = |report: Report| Report { from: self.source.group, ..report };
            let with_settling = |report: Report| Ok((report.clone(), settles(&reader, &report)?));
            reports.into_iter().map(of_source).map(with_settling).collect::<Result<_, Error>>()?
        };
        let acknowledged = reports.into_iter().map(|(report, settles)| self.store_report(report, settles));
        let mut reply = BatchReply::default();
        for acknowledged in join_all(acknowledged).await {
            match acknowledged {
                ReportOutcome::Committed(serial) => reply.acknowledged.push(serial),
                ReportOutcome::Needs(digest) => reply.missing_blobs.push(digest),
                ReportOutcome::Deferred => {}
            }
        }
        Ok(reply)
    }

    async fn store_report(&self, report: Report, settles: bool) -> ReportOutcome {
        let serial = report.serial;
        if let Some(Ending::Output(content) | Ending::Error(content)) = &report.ending
            && let Some(digest) = self.missing(content).await
        {
            return ReportOutcome::Needs(digest);
        }
        let (target, number) = (report.from, report.number);
        let settle = Moving::Settle { target, number, verdict: Verdict::Accepted };
        let settled = settles.then(|| self.group.propose(settle.into()));
        let acknowledged = self.group.propose(Moving::Report(Box::new(report)).into());
        // If settling fails, the report fails too, and both are sent again.
        let (_, acknowledged) = join(OptionFuture::from(settled), acknowledged).await;
        match acknowledged {
            Ok(Outcome::ReportStale) => {
                tracing::warn!(site = %self.source.site, %serial, "outdated report of a job that has moved since");
                ReportOutcome::Committed(serial)
            }
            Ok(outcome) if outcome.clone().accepted().is_ok() => ReportOutcome::Committed(serial),
            Ok(_) | Err(_) => ReportOutcome::Deferred,
        }
    }
}

/// Whether `report` also settles the move of its job. A site that reports a job has accepted it, even if the reply to
/// the batch is still in transit or was lost.
fn settles(reader: &StateReader, report: &Report) -> Result<bool, Error> {
    if read_state(moves::unanswered(reader, report.from, report.number))? != Some(report.job) {
        return Ok(false);
    }
    let moved = read_state(moves::of_job(reader, report.job))?;
    Ok(moved.is_some_and(|moved| (moved.number, moved.generation) == (report.number, report.generation)))
}

/// Whether the move `number` may be accepted although the batch contains `recalls`, of which `decided` are committed.
/// Otherwise a job whose recall could not be committed would start here. A move before `passed` starts nothing.
pub(super) fn may_accept(number: Serial, passed: Serial, recalls: &[Serial], decided: &[(Serial, Verdict)]) -> bool {
    number < passed || !recalls.contains(&number) || decided.iter().any(|(known, _)| *known == number)
}

/// A move that needs a command.
struct Undecided {
    moved: MovedJob,
    /// Whether the move is new. Otherwise the source only needs a report.
    is_new: bool,
}

enum MoveCheck {
    Declined(Serial, String),
    Needs(Digest),
    Ready(Box<MovedJob>),
}

enum ReportOutcome {
    Committed(Serial),
    Needs(Digest),
    Deferred,
}

/// Collects the decisions. The others are sent again: the queue is full, the outcome is unknown, or a node of this site
/// runs an older version.
fn verdicts_of(outcomes: impl IntoIterator<Item = (Serial, Result<Outcome, Error>)>) -> Vec<(Serial, Verdict)> {
    let mut verdicts = Vec::new();
    for (number, outcome) in outcomes {
        match outcome {
            Ok(Outcome::Decided(verdict)) => verdicts.push((number, verdict)),
            Ok(Outcome::Refused(refusal @ (Refusal::QueueFull(_) | Refusal::DefinitionMissing(_)))) => {
                tracing::debug!(%refusal, %number, "a job of another site was deferred");
            }
            Ok(Outcome::Refused(refusal)) => tracing::warn!(%refusal, %number, "a job of another site was rejected"),
            Ok(_) => {}
            Err(error) => {
                tracing::debug!(
                    error = %fleet_core::error::chain(&error), %number,
                    "cannot commit the decision about a move"
                );
            }
        }
    }
    verdicts
}

#[cfg(test)]
mod tests {
    use fleet_core::ErrorKind;

    use super::*;

    #[test]
    fn job_blocked_by_the_version_gate_is_not_declined() {
        let gate = fleet_replication::Error::Gate { version: 8, gate: 7 };
        let refused = Error::new(ErrorKind::FailedPrecondition, "propose a command").with_source(gate);
        let number = |number| Serial { epoch: 1, number };
        let outcomes = [(number(1), Err(refused)), (number(2), Ok(Outcome::Decided(Verdict::Accepted)))];
        assert_eq!(verdicts_of(outcomes), [(number(2), Verdict::Accepted)]);
    }

    #[test]
    fn recalled_move_is_accepted_only_if_decided_or_settled() {
        let serial = |number| Serial { epoch: 1, number };
        let recalls = [1, 2, 3].map(serial);
        let decided = [(serial(3), Verdict::Accepted)];
        let may_accept = |number| may_accept(serial(number), serial(2), &recalls, &decided);
        assert_eq!([1, 2, 3, 4].map(may_accept), [true, false, true, true]);
    }
}
