//! A site's state in memory, and short functions for proposals, for all tests of the state machine.

use std::collections::BTreeMap;

use fleet_core::{Digest, Fence, GroupId, JobId, NodeId, SessionId, SiteName, Timestamp, WorkflowName};
use fleet_model::approvals::record::Approval;
use fleet_model::command::{Action, Command, Outcome, Refusal};
use fleet_model::fsm::{Applied, EntryPosition, apply};
use fleet_model::jobs::command::{Next, Records, ReleaseCause, Submission};
use fleet_model::jobs::record::{Authorship, CommandId, Job, JobSpec, JobState, JournalMark, JournalRecord, StopCause};
use fleet_model::jobs::{listing, queue};
use fleet_model::members::command::NodeAdmission;
use fleet_model::members::record::NodeProfile;
use fleet_model::queues::command::QueueCommand;
use fleet_model::queues::record::{DEFAULT_QUEUE, QueueCounters, QueueRules, Terms};
use fleet_model::schedules::record::Schedule;
use fleet_model::site::record::{Founding, Site};
use fleet_model::{jobs, queues};
use fleet_store::{Content, RawRow, StateRead, StateReader, Store};

/// The workflow of these tests.
pub(crate) const DEFINITION: &str = r#"{"document":{"dsl":"1.0.3"}}"#;

/// A founded site with a few nodes. Time and log position advance with every entry.
pub(crate) struct TestSite {
    pub(crate) store: Store,
    pub(crate) group: GroupId,
    pub(crate) epoch: u64,
    pub(crate) index: u64,
    pub(crate) now: Timestamp,
    next_id: u128,
}

impl TestSite {
    /// A founded site with nodes 1 to 3.
    pub(crate) fn new() -> Self {
        let mut site = Self::empty();
        site.must(Action::Found(founding(site.group, false)));
        for number in 1..=3 {
            site.must(Action::PutNode(Box::new(admission(number))));
        }
        site
    }

    /// A site that is not founded.
    pub(crate) fn empty() -> Self {
        let store = Store::in_memory().unwrap();
        let group = GroupId::from_bytes([9; 16]);
        Self { store, group, epoch: 1, index: 0, now: Timestamp(1_000), next_id: 0 }
    }

    /// A new command at the site's time.
    pub(crate) fn command(&mut self, action: Action) -> Command {
        self.next_id += 1;
        Command { id: CommandId(self.next_id), at: self.now, action }
    }

    /// Commits one entry.
    pub(crate) fn commit(&mut self, commands: Vec<Command>) -> Vec<Applied> {
        self.index += 1;
        let entry = EntryPosition { epoch: self.epoch, term: 1, index: self.index };
        self.store.apply(self.group, move |state| apply(state, entry, &commands)).wait().unwrap()
    }

    /// Commits one command in its own entry.
    pub(crate) fn propose(&mut self, action: Action) -> Applied {
        self.now = Timestamp(self.now.0 + 1);
        let command = self.command(action);
        self.commit(vec![command]).remove(0)
    }

    /// Commits one command that must be accepted.
    pub(crate) fn must(&mut self, action: Action) -> Outcome {
        let text = format!("{action:?}");
        self.propose(action).outcome.accepted().unwrap_or_else(|refusal| panic!("{text}: {refusal}"))
    }

    /// Commits one command that must be refused without a change of any row.
    pub(crate) fn refused(&mut self, action: Action) -> Refusal {
        let before = self.rows();
        let applied = self.propose(action);
        assert!(applied.events.is_empty(), "{:?}", applied.events);
        assert_eq!(strip_latest(self.rows()), strip_latest(before), "a refused command changed rows");
        match applied.outcome {
            Outcome::Refused(refusal) => refusal,
            accepted => panic!("not refused: {accepted:?}"),
        }
    }

    pub(crate) fn reader(&self) -> StateReader {
        self.store.reader(self.group).unwrap()
    }

    pub(crate) fn job(&self, job: JobId) -> Job {
        jobs::job(&self.reader(), job).unwrap().unwrap()
    }

    pub(crate) fn state(&self, job: JobId) -> JobState {
        self.job(job).state
    }

    pub(crate) fn row(&self) -> Site {
        jobs::site(&self.reader()).unwrap()
    }

    /// Every row of the state, as bytes.
    pub(crate) fn rows(&self) -> Vec<RawRow> {
        use std::ops::Bound;
        let reader = self.reader();
        let mut end = self.group.as_bytes().to_vec();
        end.push(0xff);
        reader.raw_range(Bound::Included(self.group.as_bytes()), &end, usize::MAX, false).unwrap()
    }

    /// Submits job `number` with defaults.
    pub(crate) fn submit(&mut self, number: u8) -> JobId {
        self.must(Action::Submit(Box::new(submission(number))));
        job_id(number)
    }

    /// Assigns `job` to node `node` in its session `number`.
    pub(crate) fn assign(&mut self, job: JobId, node: u8, number: u64) -> Fence {
        let attempt = self.job(job).attempt;
        match self.must(Action::Assign { job, attempt, session: session(node, number) }) {
            Outcome::Assigned { fence, .. } => fence,
            other => panic!("{other:?}"),
        }
    }

    /// Brings a new job `number` into `state`. Returns its fence, if a robot has or had it.
    pub(crate) fn job_in(&mut self, number: u8, state: JobState) -> (JobId, Fence) {
        let job = self.submit(number);
        if state == JobState::Queued {
            return (job, Fence::default());
        }
        let fence = self.assign(job, 1, 1);
        match state {
            JobState::Assigned => {}
            JobState::Running => drop(self.must(record(job, fence, 0, &["a"], Next::Continue))),
            JobState::Waiting => drop(self.must(record(job, fence, 0, &["a"], park(self.now.0 + 1_000_000)))),
            JobState::Suspended => {
                self.must(Action::Stop { job, cause: StopCause::Pause });
                self.must(Action::Release { job, fence, cause: ReleaseCause::Stopped });
            }
            JobState::Stopping => drop(self.must(Action::Stop { job, cause: StopCause::Cancel })),
            JobState::Completed => drop(self.must(record(job, fence, 0, &["a"], complete()))),
            JobState::Failed => {
                self.must(record(job, fence, 0, &[], Next::Fail { error: Content::inline("{}") }));
            }
            JobState::Cancelled => {
                self.must(Action::Stop { job, cause: StopCause::Cancel });
                self.must(Action::Release { job, fence, cause: ReleaseCause::Lost });
            }
            JobState::TimedOut => {
                self.must(record(job, fence, 0, &[], Next::TimeOut { error: Content::inline("{}") }));
            }
            JobState::DeadLettered => {
                let mut fence = fence;
                for session in 2..=6 {
                    self.must(Action::Release { job, fence, cause: ReleaseCause::Lost });
                    fence = self.assign(job, 1, session);
                }
                self.must(Action::Release { job, fence, cause: ReleaseCause::Lost });
            }
            JobState::Queued | JobState::Transferring => unreachable!(),
        }
        assert_eq!(self.state(job), state);
        (job, fence)
    }
}

/// The rows without the site's row, which also changes after refused commands.
pub(crate) fn strip_latest(mut rows: Vec<RawRow>) -> Vec<RawRow> {
    rows.retain(|(key, _)| key[16] != 1);
    rows
}

pub(crate) fn founding(group: GroupId, dev: bool) -> Founding {
    let founder = node_id(1);
    Founding { fleet: Default::default(), site: SiteName::default(), group, founder, dev }
}

pub(crate) fn node_id(number: u8) -> NodeId {
    NodeId::from_bytes([number; 16])
}

pub(crate) fn job_id(number: u8) -> JobId {
    let mut bytes = [0x10; 16];
    bytes[0] = number;
    JobId::from_bytes(bytes)
}

pub(crate) fn session(node: u8, number: u64) -> SessionId {
    SessionId { node: node_id(node), boot: 1, number }
}

pub(crate) fn admission(number: u8) -> NodeAdmission {
    NodeAdmission { node: node_id(number), profile: profile(number), certificate: None, replaces: None }
}

pub(crate) fn profile(number: u8) -> NodeProfile {
    NodeProfile {
        name: format!("node-{number}"),
        site: SiteName::default(),
        address: format!("127.0.0.{number}:7000"),
        http_address: format!("127.0.0.{number}:8000"),
        tags: Vec::new(),
        slots: 4,
        capabilities: vec!["http".to_owned()],
        version: "0.1.0".to_owned(),
    }
}

pub(crate) fn submission(number: u8) -> Submission {
    let workflow = WorkflowName { namespace: "tests".to_owned(), name: "one".to_owned(), version: "1.0.0".to_owned() };
    let spec = JobSpec {
        workflow,
        definition: Digest::of(DEFINITION.as_bytes()),
        interpreter: 1,
        site: SiteName::default(),
        tags: Vec::new(),
        capabilities: vec!["http".to_owned()],
        lost_max: 5,
        finish_within_ms: None,
        retry_of: None,
        principal: Authorship::Unrecorded,
    };
    let input = Content::inline("{}");
    Submission { job: job_id(number), spec, priority: 10, input, definition: Some(Content::inline(DEFINITION)) }
}

/// Creates the queue `name` without rules.
pub(crate) fn put_queue(name: &str) -> Action {
    Action::Queue(Box::new(QueueCommand::Put { name: name.to_owned(), rules: QueueRules::default(), is_new: true }))
}

/// Submits job `number` with `terms`.
pub(crate) fn submit_with(number: u8, terms: Terms) -> Action {
    let submission = submission(number);
    Action::Queue(Box::new(QueueCommand::Submit { submission, terms, kept_records: None }))
}

/// Records of a job's robot, one for each text. `+path` starts an effect, and `-path` ends it.
pub(crate) fn record(job: JobId, fence: Fence, from: u32, texts: &[&str], next: Next) -> Action {
    let records = texts.iter().map(|text| journal_record(text)).collect();
    Action::Record(Box::new(Records { job, fence, from, records, next }))
}

pub(crate) fn journal_record(text: &str) -> JournalRecord {
    let mark = match text.as_bytes().first() {
        Some(b'+') => JournalMark::EffectStarted(text[1..].to_owned()),
        Some(b'-') => JournalMark::EffectEnded(text[1..].to_owned()),
        _ => JournalMark::Plain,
    };
    JournalRecord { node: Some(node_id(1)), mark, event: Content::inline(text.as_bytes().to_vec()) }
}

pub(crate) fn park(wake_at_ms: u64) -> Next {
    Next::Park { wake_at: Some(Timestamp(wake_at_ms)), inbox_read: 0 }
}

pub(crate) fn complete() -> Next {
    Next::Complete { output: Content::inline(r#"{"done":true}"#) }
}

/// Checks all rows about moves. Returns the jobs at other sites.
fn check_moves(reader: &impl StateRead, rows: &[(JobId, Job)]) -> Vec<JobId> {
    use fleet_model::jobs::index::mirror_key;
    use fleet_model::moves::tables::{MIRRORS_BY_STATE, MOVES, ORIGINS, OUTBOX, REPORTS, WISHES};
    let all = usize::MAX;
    let moves = reader.scan(&MOVES, &(), None, all).unwrap();
    let state_of = |id: &JobId| rows.iter().find(|(job, _)| job == id).map(|(_, job)| job.state);
    let under_way: Vec<_> = moves.iter().filter(|(_, moved)| moved.mirror.is_none()).collect();
    let transferring = rows.iter().filter(|(_, job)| job.state == JobState::Transferring).count();
    assert_eq!(under_way.len(), transferring, "a move for each job that is being sent");
    for (id, moved) in &moves {
        let expected = if moved.mirror.is_none() { Some(JobState::Transferring) } else { None };
        assert_eq!(state_of(id), expected, "{moved:?}");
    }
    let mut outbox: Vec<_> = under_way.iter().map(|(id, moved)| ((moved.to.group, moved.number), *id)).collect();
    outbox.sort_unstable();
    let kept: Vec<_> = reader.scan(&OUTBOX, &(), None, all).unwrap();
    assert_eq!(kept.iter().map(|(key, row)| (*key, row.job)).collect::<Vec<_>>(), outbox);
    let mut index: Vec<_> =
        moves.iter().filter_map(|(id, moved)| Some((mirror_key(moved.mirror.as_ref()?), *id))).collect();
    index.sort_unstable();
    assert_eq!(reader.scan(&MIRRORS_BY_STATE, &(), None, all).unwrap(), index);
    for ((group, number), row) in reader.scan(&WISHES, &(), None, all).unwrap() {
        let moved = &moves.iter().find(|(id, _)| *id == row.job).unwrap().1;
        assert_eq!((moved.to.group, moved.number), (group, number));
        assert!(moved.wish.is_some() && moved.mirror.as_ref().is_none_or(|mirror| !mirror.standing.state.is_ended()));
    }
    for (_, moved) in under_way.iter().filter(|(_, moved)| moved.wish.is_some()) {
        let is_found = reader.get(&WISHES, &(moved.to.group, moved.number)).unwrap().is_some();
        assert!(is_found, "{moved:?}");
    }
    let origins = reader.scan(&ORIGINS, &(), None, all).unwrap();
    let mut pending: Vec<_> =
        origins.iter().filter_map(|((job, group), origin)| Some(((*group, origin.pending?), *job))).collect();
    pending.sort_unstable();
    let reports = reader.scan(&REPORTS, &(), None, all).unwrap();
    assert_eq!(reports.iter().map(|(key, row)| (*key, row.job)).collect::<Vec<_>>(), pending);
    moves.into_iter().filter(|(_, moved)| moved.mirror.is_some()).map(|(id, _)| id).collect()
}

/// Checks all rows about listeners.
fn check_listeners(reader: &impl StateRead, rows: &[(JobId, Job)]) {
    use fleet_model::events::tables::{LISTENERS, LISTENING};
    let mut index = Vec::new();
    for (id, listening) in reader.scan(&LISTENING, &(), None, usize::MAX).unwrap() {
        let state = rows.iter().find(|(job, _)| *job == id).map(|(_, job)| job.state);
        assert_eq!(state, Some(JobState::Waiting), "only parked jobs have listener rows");
        index.extend(listening.types.into_iter().map(|name| ((name, listening.after.0, id), ())));
    }
    index.sort_unstable();
    assert_eq!(reader.scan(&LISTENERS, &(), None, usize::MAX).unwrap(), index);
}

/// Checks all rows about queues and about the jobs with terms.
fn check_queues(reader: &impl StateRead, rows: &[(JobId, Job)]) {
    use fleet_model::jobs::index::time_limit;
    use fleet_model::queues::tables::{
        JOBS_BY_QUEUE, QUEUE_COUNTERS, REFERENCES, RESOLUTIONS, TERMS, TERMS_USES, TIME_LIMITS,
    };
    use fleet_model::retries::tables::FAILED_ATTEMPTS;
    use fleet_model::schedules::tables::SCHEDULED_JOBS;
    let all = usize::MAX;
    let terms: BTreeMap<JobId, Terms> = reader.scan(&TERMS, &(), None, all).unwrap().into_iter().collect();
    let (mut places, mut limits, mut scheduled, mut attempts) = (Vec::new(), Vec::new(), Vec::new(), 0);
    let mut counts: BTreeMap<String, QueueCounters> = BTreeMap::new();
    for (id, job) in rows {
        let Some(terms) = terms.get(id) else {
            assert!(job.state != JobState::Queued || job.wake_at.is_none(), "it cannot start later: {job:?}");
            continue;
        };
        let used = queues::terms_use(reader, *id).unwrap();
        let due = time_limit(job, terms, &used).map(|(due, _)| due);
        assert_eq!((used.due, used.held_since), (due, job.assignment.map(|assignment| assignment.at)), "{job:?}");
        let failed = queues::failed_attempts(reader, *id).unwrap().len();
        let is_last_stored = failed == used.failures as usize;
        assert!(is_last_stored || job.state.is_ended() && failed + 1 == used.failures as usize, "{job:?} {used:?}");
        attempts += failed;
        places.push(((terms.queue.clone(), job.state.number(), job.number), *id));
        limits.extend(due.map(|due| ((due, *id), ())));
        let by = terms.schedule.as_ref().filter(|_| !job.state.is_ended());
        scheduled.extend(by.map(|by| ((by.schedule.clone(), *id), ())));
        if terms.queue != DEFAULT_QUEUE {
            counts.entry(terms.queue.clone()).or_default().jobs[usize::from(job.state.number())] += 1;
        }
    }
    assert_eq!(terms.len(), places.len(), "terms without a job");
    places.sort_unstable();
    limits.sort_unstable();
    scheduled.sort_unstable();
    assert_eq!(reader.scan(&JOBS_BY_QUEUE, &(), None, all).unwrap(), places);
    assert_eq!(reader.scan(&TIME_LIMITS, &(), None, all).unwrap(), limits);
    assert_eq!(reader.scan(&SCHEDULED_JOBS, &(), None, all).unwrap(), scheduled);
    assert_eq!(reader.scan(&QUEUE_COUNTERS, &(), None, all).unwrap(), counts.clone().into_iter().collect::<Vec<_>>());
    assert_eq!(reader.scan(&TERMS_USES, &(), None, all).unwrap().len(), terms.len());
    assert_eq!(reader.scan(&FAILED_ATTEMPTS, &(), None, all).unwrap().len(), attempts);
    for ((queue, reference), job) in reader.scan(&REFERENCES, &(), None, all).unwrap() {
        assert_eq!((&terms[&job].queue, &terms[&job].reference), (&queue, &Some(reference)));
    }
    for (id, resolution) in reader.scan(&RESOLUTIONS, &(), None, all).unwrap() {
        assert!(rows.iter().any(|(job, row)| *job == id && row.state.is_ended()), "{resolution:?}");
    }
    let rest = queues::counters(reader, DEFAULT_QUEUE).unwrap();
    for state in JobState::ALL {
        let number = usize::from(state.number());
        let elsewhere: u64 = counts.values().map(|counters| counters.jobs[number]).sum();
        let stored = rows.iter().filter(|(_, job)| job.state == state).count() as u64;
        assert_eq!(rest.jobs[number] + elsewhere, stored, "{state} jobs of the default queue");
    }
}

/// Checks the totals and times of waiting starts.
fn check_backlogs(reader: &impl StateRead, schedules: &[(String, Schedule)]) {
    use fleet_model::schedules::tables::{BACKLOG_TIMES, BACKLOGS, WAITING_STARTS};
    let mut times = Vec::new();
    for (name, row) in reader.scan(&BACKLOGS, &(), None, usize::MAX).unwrap() {
        let id = schedules.iter().find(|(known, _)| *known == name).expect("a backlog has its schedule").1.id;
        let starts = reader.scan(&WAITING_STARTS, &id, Some(&(id, row.0.after)), usize::MAX).unwrap();
        let bytes: u64 = starts.iter().map(|(_, start)| start.input.length()).sum();
        assert_eq!((row.0.count, row.0.bytes), (starts.len() as u64, bytes));
        times.extend(row.0.due_ms.map(|due_ms| ((Timestamp(due_ms), name), ())));
    }
    times.sort_unstable();
    assert_eq!(reader.scan(&BACKLOG_TIMES, &(), None, usize::MAX).unwrap(), times);
}

/// Checks the indexes of schedules and triggers. Returns how many of them use a definition.
fn check_managed(reader: &impl StateRead) -> u64 {
    use fleet_model::schedules::tables::{SCHEDULES, TICKS};
    use fleet_model::triggers::tables::{LEFT_FILES, SEEN_FILES, TRIGGERS};
    let all = usize::MAX;
    let schedules = reader.scan(&SCHEDULES, &(), None, all).unwrap();
    let mut ticks: Vec<_> =
        schedules.iter().filter_map(|(name, schedule)| Some(((schedule.next?, name.clone()), ()))).collect();
    ticks.sort_unstable();
    assert_eq!(reader.scan(&TICKS, &(), None, all).unwrap(), ticks);
    check_backlogs(reader, &schedules);
    let triggers = reader.scan(&TRIGGERS, &(), None, all).unwrap();
    for ((trigger, node, _), _) in reader.scan(&SEEN_FILES, &(), None, all).unwrap() {
        let is_left = reader.get(&LEFT_FILES, &(trigger, node)).unwrap().is_some();
        assert!(is_left || triggers.iter().any(|(_, known)| known.id == trigger), "files of a deleted trigger");
    }
    (schedules.len() + triggers.iter().filter(|(_, trigger)| trigger.poll().is_some()).count()) as u64
}

/// Checks the indexes of approvals. Returns all approvals.
pub(crate) fn check_approval_indexes(reader: &impl StateRead) -> Vec<(JobId, Approval)> {
    use fleet_model::approvals::tables::{APPROVAL_TIMES, APPROVALS, APPROVALS_OF_JOB, OPEN_APPROVALS};
    let all = usize::MAX;
    let approvals = reader.scan(&APPROVALS, &(), None, all).unwrap();
    let mut of_jobs: Vec<_> = approvals.iter().map(|(id, approval)| ((approval.job, *id), ())).collect();
    of_jobs.sort_unstable();
    assert_eq!(reader.scan(&APPROVALS_OF_JOB, &(), None, all).unwrap(), of_jobs);
    let open = approvals.iter().filter(|(_, approval)| approval.decision.is_none());
    let mut open: Vec<_> = open.map(|(id, approval)| (approval.number, *id)).collect();
    open.sort_unstable();
    assert_eq!(reader.scan(&OPEN_APPROVALS, &(), None, all).unwrap(), open);
    let mut times: Vec<_> =
        approvals.iter().filter_map(|(id, approval)| Some(((approval.next_time()?, *id), ()))).collect();
    times.sort_unstable();
    assert_eq!(reader.scan(&APPROVAL_TIMES, &(), None, all).unwrap(), times);
    approvals
}

/// Compares all other rows and counters with the job rows.
pub(crate) fn check_consistency(reader: &impl StateRead) {
    use fleet_model::jobs::index::{state_key, timer_due};
    use fleet_model::jobs::tables::{DEFINITION_USES, JOB_ENDINGS, JOB_SPECS, JOBS, JOBS_BY_STATE, JOURNAL, TIMERS};
    let all = usize::MAX;
    let rows = reader.scan(&JOBS, &(), None, all).unwrap();
    let mut index: Vec<_> = rows.iter().map(|(id, job)| (state_key(job), *id)).collect();
    index.sort_unstable();
    assert_eq!(reader.scan(&JOBS_BY_STATE, &(), None, all).unwrap(), index, "each job in exactly one place");
    let mut timers: Vec<_> = rows.iter().filter_map(|(id, job)| Some(((timer_due(job)?, *id), ()))).collect();
    timers.sort_unstable();
    assert_eq!(reader.scan(&TIMERS, &(), None, all).unwrap(), timers, "timers of jobs that wait for a time");
    let site = jobs::site(reader).unwrap();
    let mut journaled = 0;
    for state in JobState::ALL {
        let counted = rows.iter().filter(|(_, job)| job.state == state).count();
        assert_eq!(site.counters.jobs_in(state), counted as u64, "count of {state}");
        assert_eq!(queue::jobs_in(reader, state, None, all).unwrap().len(), counted);
    }
    for (id, job) in &rows {
        assert_eq!(job.assignment.is_some(), job.state.has_holder(), "{job:?}");
        assert_eq!(job.stop.is_some(), job.state == JobState::Stopping, "{job:?}");
        assert_eq!(job.ended_at.is_some(), job.state.is_ended(), "{job:?}");
        assert!(!job.state.is_ended() || job.in_flight.is_empty(), "{job:?}");
        let journal = reader.scan(&JOURNAL, id, None, all).unwrap();
        assert_eq!(journal.len(), job.journal_length as usize);
        let bytes: u64 = journal.iter().map(|(_, record)| record.event.length()).sum();
        let may_have_draft = reader.get(&JOB_SPECS, id).unwrap().is_some_and(|spec| spec.retry_of.is_some());
        assert!(bytes == job.journal_bytes || may_have_draft && bytes > job.journal_bytes, "{bytes} bytes: {job:?}");
        journaled += journal.len() as u64;
        assert!(reader.get(&JOB_SPECS, id).unwrap().is_some());
        let leaves = matches!(job.state, JobState::Completed | JobState::Failed);
        assert!(!leaves || reader.get(&JOB_ENDINGS, id).unwrap().is_some(), "{job:?}");
    }
    assert_eq!(site.counters.journaled, journaled);
    let uses: u64 = reader.scan(&DEFINITION_USES, &(), None, all).unwrap().iter().map(|(_, uses)| uses.jobs).sum();
    check_listeners(reader, &rows);
    let mirrors = check_moves(reader, &rows);
    check_queues(reader, &rows);
    check_trees(reader, &rows);
    check_approval_indexes(reader);
    assert_eq!(uses, (rows.len() + mirrors.len()) as u64 + check_managed(reader));
    let page = listing::list(reader, &listing::Filter::default(), None, all).unwrap();
    assert!(page.jobs.is_sorted_by(|(_, first, _), (_, second, _)| first.number() > second.number()));
    assert_eq!(page.jobs.len(), rows.len() + mirrors.len());
    check_namespace_index(reader, &page);
}

/// Each tree lists and counts exactly its unfinished members.
fn check_trees(reader: &impl StateRead, rows: &[(JobId, Job)]) {
    use fleet_model::jobs::tables::{TREES, UNFINISHED_MEMBERS};
    let mut places = Vec::new();
    let mut counts: BTreeMap<JobId, u64> = BTreeMap::new();
    for (id, _) in rows.iter().filter(|(_, job)| !job.state.is_ended()) {
        let Some(member) = fleet_model::jobs::trees::member(reader, *id).unwrap() else { continue };
        places.push(((member.root(), member.place), *id));
        *counts.entry(member.root()).or_default() += 1;
    }
    places.sort_unstable();
    assert_eq!(reader.scan(&UNFINISHED_MEMBERS, &(), None, usize::MAX).unwrap(), places);

    let trees = reader.scan(&TREES, &(), None, usize::MAX).unwrap();
    let counted = trees.iter().filter(|(_, tree)| tree.0.unfinished > 0 || !tree.0.is_cancelled);
    assert_eq!(counted.map(|(root, tree)| (*root, tree.0.unfinished)).collect::<BTreeMap<_, _>>(), counts);
}

/// The index by namespace has exactly the jobs in `page` that were created since it began.
fn check_namespace_index(reader: &impl StateRead, page: &listing::Page) {
    use fleet_model::jobs::tables::{JOBS_BY_NAMESPACE, LAST_UNINDEXED_JOB};
    let has_index = jobs::site(reader).unwrap().gate >= fleet_model::since::NAMESPACE_INDEX;
    let last_unindexed = reader.get(&LAST_UNINDEXED_JOB, &()).unwrap().unwrap_or_default().0;
    let indexed = page.jobs.iter().filter(|(_, job, _)| has_index && job.number() > last_unindexed);
    let mut expected: Vec<_> =
        indexed.map(|(id, job, spec)| ((spec.workflow.namespace.clone(), job.number()), *id)).collect();
    expected.sort_unstable();
    assert_eq!(reader.scan(&JOBS_BY_NAMESPACE, &(), None, usize::MAX).unwrap(), expected);
}
