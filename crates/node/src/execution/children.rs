//! Child jobs (`run: workflow`) and approvals (`call: approval`) of a running job: starting them and receiving their
//! results.
//!
//! The journal record itself starts the child when it is committed, so a repeated effect starts no second child. The
//! child's end is read from the applied state of this node, like site events.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use fleet_core::limits::{CHILD_DEPTH_MAX, OUTPUT_BYTES_MAX, QUEUE_JOBS_MAX};
use fleet_core::{Error, ErrorKind, JobId, Timestamp};
use fleet_model::approvals::record::{ApprovalRequest, EscalationLevel};
use fleet_model::jobs::children::ChildState;
use fleet_model::jobs::record::{ChildJob, Ending, JobState};
use fleet_model::jobs::{chains, children, trees};
use fleet_model::{approvals, jobs};
use fleet_store::{Content, StateReader};
use fleet_workflow::machine::command::EffectPath;
use fleet_workflow::machine::effect::WorkflowRequest;
use fleet_workflow::machine::effect::approval::ApprovalQuestion;
use fleet_workflow::machine::event::{CHILD_CANCELLED, ErrorObject, Outcome};

use super::cleanup_order;
use super::site_events::{SiteEvents, read_json};
use crate::decisions::session::HeldJob;
use crate::ports::Effects;

/// Most results of children processed at once.
const RESULTS_AT_ONCE_MAX: usize = 64;
/// No further result is processed at once after this many bytes.
const RESULTS_BYTES: u64 = 3 * OUTPUT_BYTES_MAX as u64;
/// Interval between checks whether the assignment is applied on this node.
const CHECK_EVERY: Duration = Duration::from_millis(200);

/// The child jobs that a job waits for.
#[derive(Debug, Default)]
pub(super) struct Children {
    awaited: BTreeMap<EffectPath, String>,
    /// Abandoned children without a record yet.
    abandoned: BTreeMap<EffectPath, String>,
    /// The awaited children that have a cleanup.
    with_cleanup: BTreeSet<EffectPath>,
    /// Those of them that the workflow has stopped. They stay awaited until their end.
    stopping: BTreeSet<EffectPath>,
    /// The revision of the site's state at which ended children were last read.
    read_at: Option<u64>,
}

impl Children {
    /// Waits for the child started at `path`.
    pub(super) fn wait_for(&mut self, path: EffectPath, job: String) {
        self.awaited.insert(path, job);
    }

    /// The child started at `path` has a cleanup.
    pub(super) fn note_cleanup(&mut self, path: &EffectPath) {
        self.with_cleanup.insert(path.clone());
    }

    /// Stops the child started at `path` and returns its id, if it has a cleanup.
    pub(super) fn stop_for_cleanup(&mut self, path: &EffectPath) -> Option<String> {
        let job = self.awaited.get(path).filter(|_| self.with_cleanup.contains(path))?.clone();
        self.stopping.insert(path.clone());
        Some(job)
    }

    /// The paths of the stopped children that still clean up.
    pub(super) fn stopping(&self) -> &BTreeSet<EffectPath> {
        &self.stopping
    }

    /// Abandons the child started at `path`. Returns whether there was one.
    pub(super) fn abandon(&mut self, path: &EffectPath) -> bool {
        let job = self.awaited.remove(path);
        let is_child = job.is_some();
        self.abandoned.extend(job.map(|job| (path.clone(), job)));
        is_child
    }

    /// A record completed or abandoned the child started at `path`.
    pub(super) fn settle(&mut self, path: &EffectPath) {
        self.awaited.remove(path);
        self.abandoned.remove(path);
        self.with_cleanup.remove(path);
        self.stopping.remove(path);
    }

    /// Whether the state of the machine describes all children. It lacks the abandoned and the stopped ones.
    pub(super) fn fit_checkpoint(&self) -> bool {
        self.abandoned.is_empty() && self.stopping.is_empty()
    }

    /// Takes the abandoned children that need a record.
    pub(super) fn take_abandoned(&mut self) -> BTreeMap<EffectPath, String> {
        std::mem::take(&mut self.abandoned)
    }

    /// Abandons only the children whose paths are `selected`. The others continue.
    pub(super) fn retain_abandoned(&mut self, selected: impl Fn(&EffectPath) -> bool) {
        self.abandoned.retain(|path, _| selected(path));
    }

    /// The children waited for.
    pub(super) fn awaited(&self) -> &BTreeMap<EffectPath, String> {
        &self.awaited
    }

    /// Whether ended children were read at `revision`, or at any revision if it is `None`.
    pub(super) fn is_read(&self, revision: Option<u64>) -> bool {
        self.awaited.is_empty() || self.read_at.is_some() && (revision.is_none() || revision == self.read_at)
    }

    /// Ended children must be read again.
    pub(super) fn set_unread(&mut self) {
        self.read_at = None;
    }

    /// Ended children were read at `revision`.
    pub(super) fn set_read(&mut self, revision: u64) {
        self.read_at = Some(revision);
    }
}

/// The end of a child job or an approval.
pub(super) struct ChildEnd {
    /// Where it was started.
    pub(super) path: EffectPath,
    pub(super) job: String,
    /// When it ended, or 0 if the state no longer has it.
    pub(super) at: Timestamp,
    /// The job of its chain that has the result.
    last: JobId,
}

/// Ended children.
pub(super) struct EndedChildren {
    /// Each with its result, in the order of their ends.
    pub(super) results: Vec<(ChildEnd, Outcome)>,
    /// Whether more children have ended.
    pub(super) has_more: bool,
    /// Whether a child was left out because it ended too late.
    pub(super) has_late: bool,
}

/// A child job that a journal record can start.
pub(super) struct PreparedChild {
    pub(super) child: ChildJob,
    /// Whether its parent must wait for its cleanup after stopping it.
    pub(super) has_cleanup: bool,
}

/// Prepares the child job `child` of `request`, to be started by a journal record.
pub(super) async fn prepare(
    site: SiteEvents,
    effects: Arc<dyn Effects>,
    held_job: HeldJob,
    child: JobId,
    request: WorkflowRequest,
    descendants_max: u64,
) -> Result<PreparedChild, ErrorObject> {
    admit(&site, held_job, "workflow not begun", |reader| check(reader, held_job.job, descendants_max)).await?;
    let child = effects.find_workflow(child, request).await?;

    let has_cleanup = child.is_awaited && child.spec.cleanup_ms().is_some();
    if has_cleanup {
        let check_order =
            |reader: &StateReader| cleanup_order::check(reader, held_job.job, &child.spec.workflow).map_err(failed);
        admit(&site, held_job, "workflow not begun", check_order).await?;
    }
    Ok(PreparedChild { child, has_cleanup })
}

/// Prepares the approval `approval` of the task at the pointer `task`, to be opened by a journal record.
pub(super) async fn prepare_approval(
    site: SiteEvents,
    held_job: HeldJob,
    approval: JobId,
    task: String,
    question: ApprovalQuestion,
) -> Result<ApprovalRequest, ErrorObject> {
    admit(&site, held_job, "approval not opened", |_| Ok(Ok(()))).await?;
    Ok(request_of(approval, task, question))
}

fn request_of(approval: JobId, task: String, question: ApprovalQuestion) -> ApprovalRequest {
    let ApprovalQuestion { title, description, form, remind_ms, levels, shown } = question;
    let description = ApprovalRequest::description_of(description, shown);
    let form = form.map(|form| Content::inline(form.to_string().into_bytes()));
    let levels = levels.into_iter().map(|level| EscalationLevel { by: level.by, within_ms: level.within_ms });
    ApprovalRequest { approval, task, title, description, form, remind_ms, levels: levels.collect() }
}

/// Waits until this node has applied the assignment of `held_job`, and `check` decides whether the job may start a
/// child. `title` is that of errors.
async fn admit<T>(
    site: &SiteEvents,
    held_job: HeldJob,
    title: &str,
    check: impl Fn(&StateReader) -> Result<Result<T, ErrorObject>, Error>,
) -> Result<T, ErrorObject> {
    let unreadable = |error: &Error| ErrorObject::standard("runtime", 500, title, fleet_core::error::chain(error));
    let mut revision = site.revision();
    loop {
        revision.borrow_and_update();
        match site.read_assigned(held_job, |state, _| check(state)).await {
            Ok(Some(admitted)) => return admitted,
            Ok(None) => {}
            // A node without a copy waits for the next leader.
            Err(error) if error.kind == ErrorKind::Unavailable => tracing::debug!(%error, "a child job must wait"),
            Err(error) => return Err(unreadable(&error)),
        }
        // Either the timeout or a change ends the wait. Without a group there are no changes, only the timeout.
        let _ = tokio::time::timeout(CHECK_EVERY, revision.changed()).await;
    }
}

/// Whether `job` may start a child job.
fn check(reader: &StateReader, job: JobId, descendants_max: u64) -> Result<Result<(), ErrorObject>, Error> {
    let depth = children::depth(reader, job).map_err(failed)?;
    if depth >= CHILD_DEPTH_MAX {
        let detail = format!(
            "workflows are nested more than {CHILD_DEPTH_MAX} levels deep; one of them may run itself (code can continue as new instead)"
        );
        return Ok(Err(ErrorObject::standard("configuration", 400, "workflows nested too deep", detail)));
    }

    // A cleanup must be able to undo the work of a tree that is full.
    let is_of_cleanup = trees::member(reader, job).map_err(failed)?.is_some_and(|member| member.is_of_cleanup);
    let cleans_up = is_of_cleanup || jobs::cleanup(reader, job).map_err(failed)?.is_some();
    let root = trees::root(reader, job).map_err(failed)?;
    if !cleans_up && trees::tree(reader, root).map_err(failed)?.is_full(descendants_max, depth <= 1) {
        let detail = format!(
            "the tree of job {root} has reached {descendants_max} unfinished child jobs; start fewer at once, raise \
             `jobs.descendants`, or stop them with `fleetctl job cancel {root} --tree`"
        );
        return Ok(Err(ErrorObject::standard("runtime", 503, "too many child jobs", detail)));
    }

    let site = jobs::site(reader).map_err(failed)?;
    let queued = site.counters.jobs_in(JobState::Queued);
    if queued >= QUEUE_JOBS_MAX {
        let detail = format!("the site's queue is full: {queued} jobs");
        return Ok(Err(ErrorObject::standard("runtime", 503, "workflow not begun", detail)));
    }
    Ok(Ok(()))
}

impl SiteEvents {
    /// The earliest end among the child jobs and approvals in `awaited`.
    pub(super) async fn first_end(
        &self,
        held_job: HeldJob,
        awaited: &BTreeMap<EffectPath, String>,
    ) -> Result<Option<Timestamp>, Error> {
        let ends = self.read_assigned(held_job, |state, _| ends_of(state, held_job.job, awaited)).await?;
        Ok(ends.and_then(|ends| ends.first().map(|end| end.at)))
    }

    /// The child jobs and approvals in `awaited` that have ended before `next_event`, and not after their `deadlines`. `None` if
    /// the assignment is not applied on this node yet.
    pub(super) async fn results(
        &self,
        held_job: HeldJob,
        awaited: &BTreeMap<EffectPath, String>,
        deadlines: &BTreeMap<EffectPath, Timestamp>,
        next_event: Option<Timestamp>,
    ) -> Result<Option<EndedChildren>, Error> {
        let reading = self.read_assigned(held_job, |state, _| {
            first_results(state, ends_of(state, held_job.job, awaited)?, deadlines, next_event)
        });
        let ended = reading.await?;
        let Some((group, EndedRows { rows, has_more, has_late })) = self.group.as_ref().zip(ended) else {
            return Ok(None);
        };

        let mut results = Vec::with_capacity(rows.len());
        for (end, result) in rows {
            let outcome = match result {
                ChildResult::Output(content) => {
                    Outcome::Ok(read_json(&**group, content, "read the result of a child job").await?)
                }
                ChildResult::Error(content) => {
                    Outcome::Err(read_json(&**group, content, "read the result of a child job").await?)
                }
                ChildResult::Nothing(error) => Outcome::Err(error),
            };
            results.push((end, outcome));
        }
        Ok(Some(EndedChildren { results, has_more, has_late }))
    }
}

/// What the state has for [`EndedChildren`].
struct EndedRows {
    rows: Vec<(ChildEnd, ChildResult)>,
    has_more: bool,
    has_late: bool,
}

/// The ends of the children in `awaited`, earliest first.
fn ends_of(
    reader: &StateReader,
    parent: JobId,
    awaited: &BTreeMap<EffectPath, String>,
) -> Result<Vec<ChildEnd>, Error> {
    let ended = children::awaited(reader, parent, ChildState::Ended, usize::MAX).map_err(failed)?;
    let ids: BTreeMap<String, JobId> = ended.into_iter().map(|id| (id.to_string(), id)).collect();

    let mut ends = Vec::new();
    for (path, job) in awaited {
        let Some(id) = ids.get(job) else { continue };
        let last = chains::last_known_as(reader, *id).map_err(failed)?;
        let at = ended_at(reader, last)?.unwrap_or(Timestamp(0));
        ends.push(ChildEnd { path: path.clone(), job: job.clone(), at, last });
    }
    ends.sort_by_key(|end| end.at);
    Ok(ends)
}

/// The first results of those `ends` that precede `next_event`, except those after their `deadlines`.
fn first_results(
    reader: &StateReader,
    ends: Vec<ChildEnd>,
    deadlines: &BTreeMap<EffectPath, Timestamp>,
    next_event: Option<Timestamp>,
) -> Result<EndedRows, Error> {
    let mut found = EndedRows { rows: Vec::new(), has_more: false, has_late: false };
    let mut bytes = 0;
    for end in ends {
        let is_full = found.rows.len() >= RESULTS_AT_ONCE_MAX || bytes >= RESULTS_BYTES;
        if is_full || next_event.is_some_and(|at| at <= end.at) {
            found.has_more = true;
            break;
        }
        if deadlines.get(&end.path).is_some_and(|due| end.at > *due) {
            found.has_late = true;
            continue;
        }

        let result = result_of(reader, end.last)?;
        bytes += result.length();
        found.rows.push((end, result));
    }
    Ok(found)
}

/// When the job or approval `id` ended, if the state still has it.
fn ended_at(reader: &StateReader, id: JobId) -> Result<Option<Timestamp>, Error> {
    if let Some(job) = jobs::job(reader, id).map_err(failed)? {
        return Ok(job.ended_at);
    }
    let approval = approvals::approval(reader, id).map_err(failed)?;
    Ok(approval.and_then(|approval| approval.decision).map(|decision| decision.at))
}

/// The data that an ended job or approval stored.
enum ChildResult {
    Output(Content),
    Error(Content),
    Nothing(ErrorObject),
}

impl ChildResult {
    fn length(&self) -> u64 {
        match self {
            Self::Output(content) | Self::Error(content) => content.length(),
            Self::Nothing(_) => 0,
        }
    }
}

fn result_of(reader: &StateReader, id: JobId) -> Result<ChildResult, Error> {
    match jobs::ending(reader, id).map_err(failed)? {
        Some(Ending::Output(content)) => return Ok(ChildResult::Output(content)),
        Some(Ending::Error(content)) => return Ok(ChildResult::Error(content)),
        None => {}
    }
    // A child job that was not accepted has left its draft.
    if let Some(draft) = jobs::draft(reader, id).map_err(failed)? {
        let detail = format!(
            "the child job {} was retried or its workflow was changed while this job waited; continue this job again",
            draft.plan.ended
        );
        return Ok(ChildResult::Nothing(ErrorObject::standard("runtime", 409, "workflow not continued", detail)));
    }
    let Some(job) = jobs::job(reader, id).map_err(failed)? else {
        let detail = format!("job {id} ended long ago and its result was deleted");
        return Ok(ChildResult::Nothing(ErrorObject::standard("runtime", 500, "result forgotten", detail)));
    };
    let why = job.reason.map(|reason| format!(": {reason}")).unwrap_or_default();
    let detail = format!("job {id} is {}{why}", job.state);
    Ok(ChildResult::Nothing(match job.state {
        JobState::TimedOut => ErrorObject::standard("timeout", 408, "workflow timed out", detail),
        JobState::DeadLettered => ErrorObject::standard("lost", 500, "workflow lost", detail),
        _ => ErrorObject::standard("runtime", 500, CHILD_CANCELLED, detail),
    }))
}

fn failed(error: fleet_store::Error) -> Error {
    Error::new(error.kind(), "read child jobs").with_source(error)
}
