//! One robot's work stream on the leader: sends the scheduler's orders to the robot, and commits its records.
//!
//! Records are proposed as they arrive, many at a time. Responses are sent in the order in which the outcomes are
//! known. A proposal with an unknown outcome ends the stream, and the robot sends unacknowledged records again on the
//! next one.
//!
//! Invariant: no job blocks the others of its robot. If records or an assignment can never be committed or loaded,
//! their job fails under the same fence and the stream continues. So does a job whose journal would fill the disk.

use std::sync::Arc;
use std::time::Duration;

use fleet_core::limits::INLINE_BYTES_MAX;
use fleet_core::{Error, ErrorKind, NodeId, SessionId};
use fleet_model::command::{Action, Outcome, Refusal};
use fleet_model::jobs;
use fleet_model::jobs::command::{Next, Records};
use fleet_model::jobs::record::JournalMark;
use fleet_model::jobs::record::journal::standard_error;
use fleet_store::{Content, Payload};
use fleet_workflow::machine::event::ErrorObject;
use futures_util::future::BoxFuture;
use futures_util::stream::{FuturesUnordered, StreamExt};
use tokio::sync::{mpsc, oneshot};

use super::actor::SchedulerMessage;
use super::assignment::AssignmentLoader;
use super::robot_connections::WorkOrder;
use crate::actors::tasks::Slot;
use crate::decisions::journal_space::Admission;
use crate::decisions::session::HeldJob;
use crate::ports::Group;
use crate::robot_stream::{Duplex, WorkCommand, WorkReport};

/// Most pending proposals of one robot; further records wait in the stream.
const PROPOSALS_MAX: usize = 4_096;
/// How often records that wait for disk space are checked again.
const SPACE_CHECK_EVERY: Duration = Duration::from_millis(250);

/// The response to a proposal, if any.
type Proposed = BoxFuture<'static, Result<Option<WorkCommand>, Error>>;

/// Serves a work stream until it ends.
pub(super) async fn serve(
    node: NodeId,
    group: &Arc<dyn Group>,
    scheduler: &Slot<SchedulerMessage>,
    mut orders: mpsc::Receiver<WorkOrder>,
    streams: Duplex<WorkCommand, WorkReport>,
) {
    let Duplex { sender, mut receiver } = streams;
    let mut loader = AssignmentLoader::new(Arc::clone(group));
    let mut proposals: FuturesUnordered<Proposed> = FuturesUnordered::new();

    loop {
        let commands = tokio::select! {
            order = orders.recv() => {
                let Some(order) = order else { return };
                match commands_for(order, &mut loader).await {
                    Ok(commands) => commands,
                    Err(LoadFailure { session, held_job, error }) => {
                        proposals.push(Box::pin(load_failed(Arc::clone(group), session, held_job, error)));
                        continue;
                    }
                }
            },

            // While too many proposals are open, the reports of the robot wait in the stream.
            report = receiver.recv(), if proposals.len() < PROPOSALS_MAX => {
                let Some(report) = report else { return };
                if session_of(&report).node != node {
                    return tracing::warn!(%node, "a robot sent a work message with another node's id");
                }
                if let Some((session, records)) = forward(scheduler, report) {
                    proposals.push(Box::pin(propose(Arc::clone(group), scheduler.clone(), session, records)));
                }
                continue;
            },

            Some(proposed) = proposals.next(), if !proposals.is_empty() => match proposed {
                Ok(answer) => Vec::from_iter(answer),
                Err(error) => {
                    let error = fleet_core::error::chain(&error);
                    return tracing::warn!(%node, error, "cannot commit records; closing the work stream");
                }
            },
        };

        for command in commands {
            if sender.send(command).await.is_err() {
                return;
            }
        }
    }
}

/// An assignment whose data could not be loaded.
struct LoadFailure {
    session: SessionId,
    held_job: HeldJob,
    error: Error,
}

/// The commands that pass an `order` of the scheduler on to the robot.
async fn commands_for(order: WorkOrder, loader: &mut AssignmentLoader) -> Result<Vec<WorkCommand>, LoadFailure> {
    match order {
        WorkOrder::Stop { term, session, held_job, cause } => {
            Ok(vec![WorkCommand::Stop { term, session, held_job, cause }])
        }
        WorkOrder::Query { term, session, held_job } => Ok(vec![WorkCommand::Query { term, session, held_job }]),
        WorkOrder::Refuse { session, held_job } => Ok(vec![WorkCommand::Refused { session, held_job }]),
        WorkOrder::Assign { term, session, held_job, with_text } => {
            let loaded = loader.load(term, session, held_job, with_text).await;
            loaded.map_err(|error| LoadFailure { session, held_job, error })
        }
    }
}

fn session_of(message: &WorkReport) -> SessionId {
    match message {
        WorkReport::Records { session, .. }
        | WorkReport::Stopped { session, .. }
        | WorkReport::Gone { session, .. }
        | WorkReport::NeedDefinition { session, .. }
        | WorkReport::Returned { session, .. } => *session,
    }
}

/// Forwards reports to the scheduler; returns records, which must be proposed.
fn forward(scheduler: &Slot<SchedulerMessage>, message: WorkReport) -> Option<(SessionId, Box<Records>)> {
    let report = match message {
        WorkReport::Records { session, records } => return Some((session, records)),
        WorkReport::Stopped { session, held_job } => SchedulerMessage::Stopped { session, held_job },
        WorkReport::Gone { session, held_job } => SchedulerMessage::Gone { session, held_job },
        WorkReport::NeedDefinition { session, held_job } => SchedulerMessage::NeedDefinition { session, held_job },
        WorkReport::Returned { session, held_job } => SchedulerMessage::Returned { session, held_job },
    };
    scheduler.tell(report);
    None
}

/// Commits records and returns the response.
async fn propose(
    group: Arc<dyn Group>,
    scheduler: Slot<SchedulerMessage>,
    session: SessionId,
    mut records: Box<Records>,
) -> Result<Option<WorkCommand>, Error> {
    let held_job = HeldJob { job: records.job, fence: records.fence };
    make_fit(&*group, &scheduler, session.node, &mut records).await?;
    let (from, leaves) = (records.from, records.next != Next::Continue);
    let proposed = match store_blobs(&group, &mut records).await {
        Ok(()) => group.propose(Action::Record(records)).await,
        Err(error) => Err(error),
    };
    match proposed {
        Ok(outcome) => Ok(Some(answer(session, held_job, leaves, outcome))),
        Err(error) if is_permanent(&error) => fail(&group, session, held_job, from, &error).await.map(Some),
        Err(error) => Err(error),
    }
}

/// Waits until the disk has space for the `records` of the robot of `node`, or changes them so that their job fails.
async fn make_fit(
    group: &dyn Group,
    scheduler: &Slot<SchedulerMessage>,
    node: NodeId,
    records: &mut Records,
) -> Result<(), Error> {
    let failed =
        |source: fleet_store::Error| Error::new(source.kind(), "check the size of a journal").with_source(source);
    while let Some(disk) = group.disk_space() {
        let Some(job) = jobs::job(&group.reader()?, records.job).map_err(failed)? else { break };
        match disk.admit(&job, records) {
            Admission::Commit => break,
            // Such a robot starts no further step, and its stop may be the one that frees space.
            Admission::Wait if is_draining(scheduler, node).await => break,
            Admission::Wait => tokio::time::sleep(SPACE_CHECK_EVERY).await,
            Admission::Fail { journal_bytes } => {
                tracing::warn!(job = %records.job, journal_bytes, "a job failed because its journal would fill the disk");
                let error = standard_error("Journal too large", disk.failure(journal_bytes)).map_err(failed)?;
                records.next = Next::Fail { error };
                break;
            }
        }
    }
    Ok(())
}

/// Whether the robot of `node` reports that it stops.
async fn is_draining(scheduler: &Slot<SchedulerMessage>, node: NodeId) -> bool {
    let (reply, answer) = oneshot::channel();
    scheduler.tell(SchedulerMessage::IsDraining(node, reply));
    answer.await.unwrap_or(false)
}

/// The response for an outcome.
fn answer(session: SessionId, held_job: HeldJob, leaves: bool, outcome: Outcome) -> WorkCommand {
    match outcome {
        Outcome::Recorded { length, state } => {
            WorkCommand::Ack { session, held_job, journal_len: length, is_over: leaves || state.is_ended() }
        }
        outcome => {
            // A gap before the records means that the robot's journal differs from the group's. The robot releases the
            // job, and its next holder gets the committed journal.
            if let Outcome::Refused(refusal @ Refusal::JournalGap { .. }) = outcome {
                tracing::warn!(
                    node = %session.node, %refusal,
                    "a robot's records do not continue the committed journal"
                );
            }
            WorkCommand::Refused { session, held_job }
        }
    }
}

/// Handles an assignment that could not be loaded. The scheduler repeats the order unless the error is permanent.
async fn load_failed(
    group: Arc<dyn Group>,
    session: SessionId,
    held_job: HeldJob,
    error: Error,
) -> Result<Option<WorkCommand>, Error> {
    let response = match is_permanent(&error) {
        true => fail(&group, session, held_job, 0, &error).await.map(Some),
        false => Err(error),
    };
    Ok(response.unwrap_or_else(|error| {
        let error = fleet_core::error::chain(&error);
        tracing::warn!(job = %held_job.job, node = %session.node, error, "cannot load an assignment; retrying");
        None
    }))
}

/// Whether a retry would always fail.
fn is_permanent(error: &Error) -> bool {
    matches!(error.kind, ErrorKind::InvalidInput | ErrorKind::Unsupported | ErrorKind::Internal)
}

/// Fails the job of `held_job`, whose journal has at least `from` records, because of `error`. If the cause is this
/// node and not the job, such as a broken disk, the commit fails too and nothing changes.
async fn fail(
    group: &Arc<dyn Group>,
    session: SessionId,
    held_job: HeldJob,
    from: u32,
    error: &Error,
) -> Result<WorkCommand, Error> {
    let reason = fleet_core::error::chain(error);
    tracing::warn!(
        job = %held_job.job, node = %session.node, error = reason,
        "a job failed because it cannot continue"
    );
    let error = ErrorObject::standard("runtime", 500, "the job cannot go on", reason);
    let error = serde_json::to_vec(&error)
        .map_err(|source| Error::new(ErrorKind::Internal, "encode a job's error").with_source(source))?;
    let next = Next::Fail { error: group.put_content(Payload::from(error)).await? };
    let records = Records { job: held_job.job, fence: held_job.fence, from, records: Vec::new(), next };
    let outcome = group.propose(Action::Record(Box::new(records))).await?;
    Ok(answer(session, held_job, true, outcome))
}

/// Stores contents that are too large for the log as blobs.
async fn store_blobs(group: &Arc<dyn Group>, records: &mut Records) -> Result<(), Error> {
    for record in &mut records.records {
        store_blob(group, &mut record.event).await?;
        if let JournalMark::ChildBegun(child) = &mut record.mark {
            store_blob(group, &mut child.input).await?;
            store_blob(group, &mut child.definition).await?;
        }
    }
    match &mut records.next {
        Next::Complete { output: content }
        | Next::Fail { error: content }
        | Next::Fault { error: content, .. }
        | Next::TimeOut { error: content } => store_blob(group, content).await,
        Next::ContinueAsNew(succession) => store_blob(group, &mut succession.input).await,
        Next::Continue | Next::Park { .. } | Next::Listen { .. } | Next::HandBack => Ok(()),
    }
}

async fn store_blob(group: &Arc<dyn Group>, content: &mut Content) -> Result<(), Error> {
    if let Content::Inline(payload) = content
        && payload.as_slice().len() > INLINE_BYTES_MAX
    {
        *content = group.put_content(payload.clone()).await?;
    }
    Ok(())
}
