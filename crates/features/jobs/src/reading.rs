//! Jobs for display, read from the state: row, specification, result, journal and logs. Every response has a size limit, and
//! names the start of the next page.

mod again;
mod search;
mod terms;

use std::sync::Arc;

use fleet_core::{Error, ErrorKind, JobId, SiteName, Timestamp};
use fleet_job_runtime::{InterpreterPort, job_logs};
use fleet_model::jobs::listing::{Found, Listed, find, listed};
use fleet_model::jobs::record::{EXTERNAL_TAG, Ending, Job, JobSpec, JobState, JournalMark, Reason};
use fleet_model::jobs::{chains, children, deletions, trees};
use fleet_model::moves::record::Mirror;
use fleet_model::{jobs as state, queues};
use fleet_operations::jobs::unread_requests;
use fleet_operations::output::document;
use fleet_operations::queues::batches::views::first_fields;
use fleet_protocol::pb::v1;
use fleet_site_access::{Site, not_found, read_failed};
use fleet_store::{Content, StateReader};
use fleet_workflow::explain::without_trace;
use fleet_workflow::machine::event::{ErrorObject, Event, Notice};
use fleet_workflow::validate::credential::is_credential;
use prost::Message;

pub use self::again::terms_again;
use fleet_protocol::pages::limits::{Room, page_items, page_name};

use self::search::refused;
use crate::contents::{Contents, Names, Records};
use crate::journal_parts;
use crate::tasks::{ReplayedJob, ReplayedTask, SharedReplay, SharedReplays};

/// Default number of jobs per page.
const PAGE_DEFAULT: u32 = 50;
/// Bytes of a journal that are searched for one page of logs.
const LOGS_READ_BYTES_MAX: u64 = 16 * 1024 * 1024;
/// Characters of an error that are shown as a job's reason. `error` has the whole text.
const REASON_CHARACTERS_MAX: usize = 500;

/// A page of the output that a job's journal has.
pub(super) struct RecordedOutput {
    /// One chunk per effect and stream, in the order of the journal.
    pub(super) chunks: Vec<v1::LogChunk>,
    /// The position of the next page, if there is one.
    pub(super) next: Option<u32>,
}

/// Reads jobs of one site.
#[derive(Clone)]
pub struct Jobs {
    contents: Contents,
    interpreter: InterpreterPort,
    replays: SharedReplays,
}

/// A job's row and specification, from one reader.
pub struct Rows {
    /// Its id.
    pub id: JobId,
    /// The job's row. For a job at another site, the row has the last reported state.
    pub job: Job,
    /// What it runs.
    pub spec: JobSpec,
    /// The job's move, if it is at another site.
    elsewhere: Option<Elsewhere>,
}

/// The move of a job to another site.
struct Elsewhere {
    site: SiteName,
    node: String,
}

impl Rows {
    /// The other site that has the job, if any.
    pub fn other_site(&self) -> Option<&SiteName> {
        self.elsewhere.as_ref().map(|elsewhere| &elsewhere.site)
    }
}

/// A listed job: its row as it would be here, and its move.
fn seen(listed: Listed) -> (Job, Option<Elsewhere>) {
    match listed {
        Listed::Here(job) => (job, None),
        Listed::Elsewhere(moved, Mirror { number, priority, created_at, standing, .. }) => {
            let reason = match standing.reason.as_str() {
                "" if standing.state.is_ended() => None,
                "" => Some(format!("at site {}", moved.to.site)),
                told => Some(told.to_owned()),
            };
            let job = Job {
                state: standing.state,
                generation: moved.generation,
                attempt: standing.attempt,
                started_at: standing.started_at,
                ended_at: standing.ended_at,
                reason: reason.map(Reason::Text),
                ..Job::queued(number, priority, created_at)
            };
            (job, Some(Elsewhere { site: moved.to.site, node: standing.node }))
        }
    }
}

impl Jobs {
    pub(super) fn new(site: Site, interpreter: InterpreterPort) -> Self {
        Self { contents: Contents::new(site), interpreter, replays: SharedReplays::default() }
    }

    /// The id for `text`, which is a whole id or a unique prefix.
    pub fn id(&self, reader: &StateReader, text: &str) -> Result<JobId, Error> {
        match find(reader, text).map_err(read_failed)? {
            Found::One(job) => Ok(job),
            Found::None => Err(not_found("job", text)),
            Found::Several => {
                Err(Error::new(ErrorKind::InvalidInput, format!("more than one job id begins with `{text}`"))
                    .with_next_step("Use a longer prefix or the full id."))
            }
        }
    }

    /// The rows of the job `id`. It fails if the site has no such job.
    pub fn rows(&self, reader: &StateReader, id: JobId) -> Result<Rows, Error> {
        let unknown = || not_found("job", &id.to_string());
        let (job, elsewhere) = seen(listed(reader, id).map_err(read_failed)?.ok_or_else(unknown)?);
        let spec = state::spec(reader, id).map_err(read_failed)?.ok_or_else(unknown)?;
        Ok(Rows { id, job, spec, elsewhere })
    }

    /// The rows of the job `id`, or of its latest successor.
    pub(super) fn current_rows(&self, reader: &StateReader, id: JobId) -> Result<Rows, Error> {
        self.rows(reader, chains::current(reader, id).map_err(read_failed)?)
    }

    /// The notice in a stored `event` of a journal.
    pub(super) async fn notice(&self, event: Option<Content>) -> Result<Option<Notice>, Error> {
        let Some(event) = event else { return Ok(None) };
        match serde_json::from_slice::<Event>(&self.contents.read(event).await?) {
            Ok(Event::Notice { notice, .. }) => Ok(Some(notice)),
            _ => Err(Error::new(ErrorKind::Internal, "the record of a state or response is damaged")),
        }
    }

    /// The job without input, output and tasks.
    pub(super) async fn brief(&self, reader: &StateReader, rows: &Rows) -> Result<v1::Job, Error> {
        let mut view = row(reader, rows, &Names::only(reader, rows.job.node)?)?;
        if let Some(Ending::Error(error)) = state::ending(reader, rows.id).map_err(read_failed)? {
            view.error = self.contents.read(error).await?;
            explain(&mut view);
        }
        warn_of_unread(reader, rows, &mut view)?;
        Ok(view)
    }

    /// The job with its output and failed attempts, if any, but without input and tasks.
    pub(super) async fn result(&self, reader: &StateReader, rows: &Rows) -> Result<v1::Job, Error> {
        let mut view = self.brief(reader, rows).await?;
        if let Some(Ending::Output(output)) = state::ending(reader, rows.id).map_err(read_failed)? {
            view.output = self.contents.read(output).await?;
        }
        view.failed_attempts = self.failed_attempts(reader, rows.id).await?;

        let current = JobId::from_slice(&view.current_job).unwrap_or(rows.id);
        let stored = chains::workflow_state(reader, current).map_err(read_failed)?;
        if let Some(Notice::State(state)) = self.notice(stored).await? {
            view.workflow_state = state.to_string().into_bytes();
        }
        Ok(view)
    }

    /// The job with everything but its tasks.
    async fn whole(&self, reader: &StateReader, rows: &Rows) -> Result<v1::Job, Error> {
        let mut view = self.result(reader, rows).await?;
        if let Some(input) = state::input(reader, rows.id).map_err(read_failed)? {
            view.input = self.contents.read(input).await?;
        }
        Ok(view)
    }

    /// The parts of the job that `request` selects: brief, all with the first tasks, or a later page of tasks.
    pub(super) async fn view(
        &self,
        reader: &StateReader,
        id: JobId,
        request: &v1::GetJobRequest,
    ) -> Result<v1::Job, Error> {
        let rows = self.rows(reader, id)?;
        if request.brief {
            let mut view = self.brief(reader, &rows).await?;
            if request.definition
                && let Some(definition) = state::definition(reader, rows.spec.definition).map_err(read_failed)?
            {
                view.definition = self.contents.read(definition).await?;
            }
            return Ok(view);
        }

        let mut view = match request.tasks_from {
            Some(_) => self.brief(reader, &rows).await?,
            None if request.outline => self.result(reader, &rows).await?,
            None => self.whole(reader, &rows).await?,
        };
        if rows.elsewhere.is_some() {
            // Only the site with the job's journal knows its tasks.
            return Ok(view);
        }

        let job = self.replayed(reader, &rows);
        let replayed = match request.tasks_from {
            Some(_) => Some(self.replays.tasks(self.replays.of(&job), job).await?),
            None => self.replays.tasks_unless_late(job).await?,
        };
        view.tasks_pending = replayed.is_none();
        let mut tasks = self.shown(&replayed.unwrap_or_default(), &rows.job)?;
        if request.outline {
            for task in &mut tasks {
                task.input = Vec::new();
                task.output = Vec::new();
            }
        }

        start_with_first_task(&mut view, &tasks);
        add_page_of_tasks(&mut view, tasks, request);
        Ok(view)
    }

    /// The reader of inputs, results and definitions, which may be blobs.
    pub fn contents(&self) -> &Contents {
        &self.contents
    }

    /// The interpreter that replays journals.
    pub fn interpreter(&self) -> &InterpreterPort {
        &self.interpreter
    }

    /// The recent replays, which all readers share.
    pub fn replays(&self) -> &SharedReplays {
        &self.replays
    }

    fn replayed(&self, reader: &StateReader, rows: &Rows) -> ReplayedJob {
        ReplayedJob {
            contents: self.contents.clone(),
            interpreter: self.interpreter.clone(),
            reader: reader.clone(),
            id: rows.id,
            row: rows.job.clone(),
            spec: rows.spec.clone(),
        }
    }

    /// The job's tasks for a watcher, who keeps its `replay` for the next change.
    pub(super) async fn tasks(
        &self,
        reader: &StateReader,
        rows: &Rows,
        replay: &mut Option<Arc<SharedReplay>>,
    ) -> Result<Vec<v1::Task>, Error> {
        let job = self.replayed(reader, rows);
        let replay = Arc::clone(replay.insert(self.replays.of(&job)));
        let tasks = self.replays.tasks(replay, job).await?;
        self.shown(&tasks, &rows.job)
    }

    fn shown(&self, tasks: &[ReplayedTask], row: &Job) -> Result<Vec<v1::Task>, Error> {
        let names = self.names()?;
        Ok(tasks.iter().map(|task| task.view(row, &names)).collect())
    }

    /// The job as in a list.
    pub fn item(&self, reader: &StateReader, id: JobId) -> Result<v1::Job, Error> {
        let rows = self.rows(reader, id)?;
        list_item(reader, &rows, &Names::only(reader, rows.job.node)?)
    }

    fn names(&self) -> Result<Names, Error> {
        self.contents.names()
    }

    /// A page of jobs, newest first.
    pub(super) async fn list(
        &self,
        reader: &StateReader,
        request: &v1::ListJobsRequest,
    ) -> Result<v1::ListJobsResponse, Error> {
        let limit = page_items(request.limit, PAGE_DEFAULT, "jobs").map_err(|error| refused(error.to_string()))?;
        let filter = v1::JobFilter {
            states: request.states.clone(),
            workflow: request.workflow.clone(),
            ..request.filter.clone().unwrap_or_default()
        };
        let page =
            self.search_text(reader, &filter, &request.search, request.within.clone().into(), &request.page, limit)?;
        let names = self.names()?;
        let (mut jobs, mut room, mut next) = (Vec::with_capacity(page.jobs.len()), Room::beside(0), page.next);
        let mut last = None;
        for (id, listed, spec) in page.jobs {
            let number = listed.number();
            let (job, elsewhere) = seen(listed);
            let rows = Rows { id, job, spec, elsewhere };
            let mut view =
                if request.contents { self.whole(reader, &rows).await? } else { list_item(reader, &rows, &names)? };
            if let Some(item) = queues::item(reader, id).map_err(read_failed)? {
                view.first_fields = first_fields(&document(item.as_slice()), is_credential);
            }
            if !room.takes(view.encoded_len()) {
                next = last;
                break;
            }
            last = Some(number);
            jobs.push(view);
        }
        Ok(v1::ListJobsResponse { jobs, next: page_name(next), searched: !request.search.is_empty() })
    }

    /// The journal records of a local job from position `from`.
    pub(super) async fn journal(
        &self,
        reader: &StateReader,
        id: JobId,
        request: &v1::GetJournalRequest,
    ) -> Result<v1::GetJournalResponse, Error> {
        let v1::GetJournalRequest { from, offset, outline, .. } = *request;
        let rows = self.rows(reader, id)?;
        let total = rows.job.journal_length;
        let interpreter = rows.spec.interpreter;

        if let Some(chosen) = &request.runs {
            let runs = self.replays.runs(&self.replayed(reader, &rows), chosen).await?;
            return Ok(v1::GetJournalResponse { records: Vec::new(), total, runs: Some(runs), interpreter });
        }

        let names = self.names()?;
        let mut records = Vec::new();
        let mut room = Room::beside(0);
        let mut journal = Records::from(reader, id, from);
        'pages: loop {
            let page = journal.more()?;
            if page.is_empty() {
                break;
            }

            for (position, record) in page {
                let node = names.of_some(record.node);
                let length = usize::try_from(record.event.length()).unwrap_or(usize::MAX);
                if !room.takes(length.saturating_add(node.len() + RECORD_FRAME_BYTES)) {
                    break 'pages;
                }

                // A client without `offset` cannot receive a large record, and has no use for the state in a checkpoint.
                let is_outlined = outline || (offset.is_none() && record.mark == JournalMark::Checkpoint);
                let stored = self.contents.read(record.event).await?;
                let stored_bytes = stored.len();
                let event = if is_outlined { journal_parts::outline(stored)? } else { stored };
                let shortened = Some(event.len() < stored_bytes);

                // Only the first record can continue an earlier response.
                let own_offset = offset.map(|offset| if position == from { offset } else { 0 });
                let (event, next_offset) = journal_parts::part_of(event, own_offset)?;
                records.push(v1::JournalRecord { position, node, event, next_offset, shortened });
            }
        }

        Ok(v1::GetJournalResponse { records, total, runs: None, interpreter })
    }

    /// The process output of a local job, from position `from` of its journal.
    pub(super) async fn logs(&self, reader: &StateReader, id: JobId, from: u32) -> Result<RecordedOutput, Error> {
        let names = self.names()?;
        let (mut chunks, mut room, mut read_bytes) = (Vec::new(), Room::beside(0), 0);
        let mut journal = Records::from(reader, id, from);
        loop {
            let more = journal.more()?;
            if more.is_empty() {
                return Ok(RecordedOutput { chunks, next: None });
            }
            for (position, record) in more {
                if read_bytes > LOGS_READ_BYTES_MAX {
                    return Ok(RecordedOutput { chunks, next: Some(position) });
                }
                read_bytes += record.event.length();
                let node = names.of_some(record.node);
                let event = self.contents.event(record).await?;
                let mut printed = printed(runner_of(reader, id, event.at_ms())?, event, &node);
                if !room.takes(printed.iter().map(Message::encoded_len).sum()) {
                    return Ok(RecordedOutput { chunks, next: Some(position) });
                }
                chunks.append(&mut printed);
            }
        }
    }
}

/// The bytes of a journal record beside its event and its node.
const RECORD_FRAME_BYTES: usize = 32;

/// The job that ran an effect of `job` at `at_ms`. A retried job may have records of earlier jobs.
fn runner_of(reader: &StateReader, job: JobId, at_ms: u64) -> Result<JobId, Error> {
    let mut runner = job;
    while state::job(reader, runner).map_err(read_failed)?.is_some_and(|row| row.created_at.0 > at_ms) {
        let spec = state::spec(reader, runner).map_err(read_failed)?;
        let Some(earlier) = spec.and_then(|spec| spec.retry_of) else { break };
        runner = earlier;
    }
    Ok(runner)
}

/// The process output in `event`, which ends an effect of `job`.
fn printed(job: JobId, event: Event, node: &str) -> Vec<v1::LogChunk> {
    let Event::EffectEnded { path, started_ms, at_ms, stdout_tail, stderr_tail, .. } = event else { return Vec::new() };
    [("stdout", stdout_tail), ("stderr", stderr_tail)]
        .into_iter()
        .filter(|(_, text)| !text.is_empty())
        .map(|(stream, text)| v1::LogChunk {
            task: path.0.clone(),
            file: job_logs::file_of(job, &path.0, stream),
            stream: stream.to_owned(),
            text,
            at_ms,
            node: node.to_owned(),
            started_ms,
        })
        .collect()
}

fn position(index: usize) -> u32 {
    u32::try_from(index).unwrap_or(u32::MAX)
}

fn millis(at: Option<Timestamp>) -> u64 {
    at.map_or(0, |at| at.0)
}

/// Moves the start of the job back to that of its first task. The first journal record may be written only after the
/// first effect.
fn start_with_first_task(view: &mut v1::Job, tasks: &[v1::Task]) {
    // A continued job has tasks that an earlier job has run.
    let is_own = |started_ms: &u64| *started_ms > 0 && *started_ms >= view.created_ms;
    let first_ms = tasks.iter().map(|task| task.started_ms).filter(is_own).min();
    if let Some(first_ms) = first_ms
        && view.started_ms > 0
    {
        view.started_ms = view.started_ms.min(first_ms);
    }
}

/// Adds as many of `tasks` as fit into the response, from the position that `request` names.
fn add_page_of_tasks(view: &mut v1::Job, mut tasks: Vec<v1::Task>, request: &v1::GetJobRequest) {
    let from = usize::try_from(request.tasks_from.unwrap_or(0)).unwrap_or(usize::MAX);
    let start = from.min(tasks.len());

    // A later page always has a task, or else the client would request it forever.
    let used_bytes = if request.tasks_from.is_some() { 0 } else { view.encoded_len() };
    let mut room = Room::beside(used_bytes);
    let end = start + tasks[start..].iter().take_while(|task| room.takes(task.encoded_len())).count();

    view.tasks_next = (end < tasks.len()).then(|| position(end));
    view.tasks = tasks.drain(start..end).collect();
}

/// The job without the data that may be in blobs.
fn row(reader: &StateReader, rows: &Rows, names: &Names) -> Result<v1::Job, Error> {
    let Rows { id, job, spec, elsewhere } = rows;
    let parent = children::parent(reader, *id).map_err(read_failed)?;

    let (site, node) = match elsewhere {
        Some(elsewhere) => (&elsewhere.site, elsewhere.node.clone()),
        None => (&spec.site, names.of_some(job.node)),
    };
    let continues_ms = match &job.reason {
        Some(Reason::TimerRuns { due }) => due.0,
        _ => 0,
    };

    let mut view = v1::Job {
        job_id: id.as_bytes().to_vec(),
        retry_of: spec.retry_of.map(|job| job.as_bytes().to_vec()).unwrap_or_default(),
        parent: parent.map(|parent| parent.job.as_bytes().to_vec()).unwrap_or_default(),
        workflow: spec.workflow.to_string(),
        principal: spec.principal_name(),
        for_workers: spec.tags.iter().any(|tag| tag == EXTERNAL_TAG),
        site: site.to_string(),
        state: job.state.as_str().to_owned(),
        reason: job.reason.as_ref().map(ToString::to_string).unwrap_or_default(),
        recalled_from: job.recalled_from().map(ToString::to_string).unwrap_or_default(),
        node,
        attempt: job.attempt,
        created_ms: job.created_at.0,
        started_ms: millis(job.started_at),
        ended_ms: millis(job.ended_at),
        priority: u32::from(job.priority),
        journal_length: job.journal_length,
        continues_ms,
        ..v1::Job::default()
    };

    if job.state.is_ended() {
        view.deleted_ms = millis(deletions::deleted_at(reader, *id).map_err(read_failed)?);
    }
    if parent.is_none() {
        let tree = trees::root(reader, *id).and_then(|root| trees::tree(reader, root));
        view.unfinished_descendants = tree.map_err(read_failed)?.unfinished;
    }
    // The state machine stores the text of a reason, so that cannot change.
    if matches!(job.reason, Some(Reason::LostTooOften { lost_max: 1.., .. })) && !view.for_workers {
        view.reason.push_str("; the job may use up the memory of its node, so look for that in the node's system log");
    }
    terms::add(reader, *id, job.state, &mut view).map_err(read_failed)?;
    if spec.cleanup_ms().is_some() {
        explain_cleanup(reader, rows, &mut view)?;
    }
    if let Some((link, chain)) = chains::of(reader, *id).map_err(read_failed)? {
        let bytes = |job: Option<JobId>| job.map(|job| job.as_bytes().to_vec()).unwrap_or_default();
        view.continued_from = bytes(link.previous);
        view.continued_as = bytes(link.next);
        view.current_job = bytes(link.next.and(Some(chain.current)));
    }
    if let Some(due) = job.retry_due() {
        let error = match queues::failed_attempts(reader, *id).map_err(read_failed)?.pop().map(|attempt| attempt.error)
        {
            Some(Content::Inline(error)) => summary(error.as_slice()),
            _ => String::new(),
        };
        view.retry = Some(v1::NextAttempt { at_ms: due.0, error });
    }
    Ok(view)
}

/// Adds the unread requests of an ended job to its reason, which must already have its error.
fn warn_of_unread(reader: &StateReader, rows: &Rows, view: &mut v1::Job) -> Result<(), Error> {
    if rows.job.state.is_ended()
        && let Some((_, chain)) = chains::of(reader, rows.id).map_err(read_failed)?
        && chain.current == rows.id
    {
        view.reason = unread_requests::added_to(&view.reason, chain.open_requests);
    }
    Ok(())
}

/// Completes the reason of a job whose workflow has a cleanup.
fn explain_cleanup(reader: &StateReader, Rows { id, job, .. }: &Rows, view: &mut v1::Job) -> Result<(), Error> {
    let was_stopped = matches!(job.state, JobState::Cancelled | JobState::TimedOut) && job.attempt > 0;
    if let Some(cleanup) = state::cleanup(reader, *id).map_err(read_failed)? {
        view.reason = cleanup.reason(job.state, job.reason.as_ref());
        view.continues_ms = 0;
        view.cleanup_until_ms = if cleanup.result.is_none() { cleanup.due.0 } else { 0 };
    } else if was_stopped && !matches!(job.reason, Some(Reason::Text(_))) {
        // Each cleanup leaves a text. A worker outside the fleet had this job, or it was between two attempts.
        view.reason.push_str("; no cleanup ran");
    }
    Ok(())
}

/// The job for a list. A list does not wait for blobs of other nodes, so only `job get` shows very large errors.
fn list_item(reader: &StateReader, rows: &Rows, names: &Names) -> Result<v1::Job, Error> {
    let mut view = row(reader, rows, names)?;
    if let (true, Some(Ending::Error(Content::Inline(error)))) =
        (needs_error(rows.job.reason.as_ref()), state::ending(reader, rows.id).map_err(read_failed)?)
    {
        let counted = std::mem::take(&mut view.reason);
        view.error = error.as_slice().to_vec();
        explain(&mut view);
        view.error.clear();
        if view.reason.is_empty() {
            view.reason = counted;
        }
    }
    warn_of_unread(reader, rows, &mut view)?;
    Ok(view)
}

/// Whether a list must show the job's error, because its row has no reason, or only the number of attempts.
fn needs_error(reason: Option<&Reason>) -> bool {
    matches!(reason, None | Some(Reason::AttemptsFailed { .. } | Reason::ErrorRepeats { .. }))
}

/// Sets the reason of a failed job to its error's title and detail, if its row has none.
fn explain(view: &mut v1::Job) {
    if view.reason.is_empty() {
        view.reason = summary(&view.error);
    }
}

/// The beginning of the title and detail of an error; empty if it has another form.
fn summary(error: &[u8]) -> String {
    let Ok(error) = serde_json::from_slice::<ErrorObject>(error) else { return String::new() };
    without_trace(&error.summary()).chars().take(REASON_CHARACTERS_MAX).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn list_shows_errors_instead_of_numbers_of_attempts() {
        assert!(needs_error(None) && needs_error(Some(&Reason::AttemptsFailed { attempts: 3 })));
        assert!(needs_error(Some(&Reason::ErrorRepeats { attempt: 1, attempts_max: 3 })));
        assert!(!needs_error(Some(&Reason::TimeOver)));
    }

    #[test]
    fn job_starts_with_the_first_task_that_it_ran_itself() {
        for (starts, expected) in [(&[0, 120, 140][..], 120), (&[40, 120], 120), (&[40, 170], 150)] {
            let tasks: Vec<_> =
                starts.iter().map(|&started_ms| v1::Task { started_ms, ..v1::Task::default() }).collect();
            let mut view = v1::Job { created_ms: 100, started_ms: 150, ..v1::Job::default() };
            start_with_first_task(&mut view, &tasks);
            assert_eq!(view.started_ms, expected, "{starts:?}");
        }
    }

    #[test]
    fn failed_job_shows_its_error_if_its_row_has_no_reason() {
        let error = br#"{"type":"t","status":500,"title":"boom","detail":"it broke"}"#.to_vec();
        let mut view = v1::Job { error: error.clone(), ..v1::Job::default() };
        explain(&mut view);
        assert_eq!(view.reason, "boom: it broke");
        let mut view = v1::Job { error, reason: "timed out".to_owned(), ..v1::Job::default() };
        explain(&mut view);
        assert_eq!(view.reason, "timed out");
        let long = format!(r#"{{"type":"t","status":500,"title":"{}"}}"#, "é".repeat(2 * REASON_CHARACTERS_MAX));
        let mut view = v1::Job { error: long.into_bytes(), ..v1::Job::default() };
        explain(&mut view);
        assert_eq!(view.reason.chars().count(), REASON_CHARACTERS_MAX);
    }
}
