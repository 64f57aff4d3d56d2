//! Plans a retry that keeps finished work: reads the journals of the ended job and of its unfinished child jobs, and lets
//! the interpreter decide what each new job keeps.

use std::collections::BTreeSet;
use std::time::Duration;

use fleet_core::limits::CONTINUED_JOURNAL_BYTES_MAX;
use fleet_core::{Clock, Digest, Error, ErrorKind, JobId, NodeId, site_clock};
use fleet_gateway::ActingClient;
use fleet_jobs::{Rows, retries_of, with_big_stack};
use fleet_model::jobs::record::{Ending, JobState};
use fleet_model::jobs::{chains, deletions};
use fleet_model::queues::record::Resolution;
use fleet_model::{jobs as state, schedules};
use fleet_protocol::pb::v1;
use fleet_site_access::read_failed;
use fleet_workflow::dsl::run::LATEST;
use fleet_workflow::machine::Machine;
use fleet_workflow::machine::command::EffectPath;
use fleet_workflow::machine::event::Event;
use fleet_workflow::machine::kept::{
    Choice, Choices, EffectKey, History, Inherited, Plan, Preview, Question, UnfinishedChild,
};
use serde_json::Value;

use crate::correction::{NewJob, Program};
use crate::drafts::{NewJournal, draft_plan};
use crate::order::{RetryOrder, Start};
use crate::retrying::LOOK_EVERY;
use crate::{Retries, cancellations, repeats, resolutions, sagas};

/// How long a retry waits for a child job that is being cancelled with its parent.
const CHILD_ENDS_WITHIN: Duration = Duration::from_secs(2);
/// Stands between the task of a parent and that of its child job.
const BELOW: &str = " > ";

/// The journal with which the new job begins.
pub(super) enum Continuation {
    /// An empty one.
    None,
    /// A new one. The child jobs that it continues have their own.
    Drafts { own: Box<NewJournal>, children: Vec<NewJournal> },
}

impl Continuation {
    /// The ended child jobs that the new job continues.
    pub(super) fn continued_children(&self) -> BTreeSet<JobId> {
        match self {
            Self::Drafts { children, .. } => children.iter().map(|child| child.plan.ended).collect(),
            Self::None => BTreeSet::new(),
        }
    }
}

/// A planned retry.
pub(super) struct Planned {
    pub(super) plan: v1::RetryPlan,
    pub(super) continuation: Continuation,
}

impl Planned {
    pub(super) fn from_beginning(new: &NewJob) -> Self {
        let workflow = new.submission.spec.workflow.to_string();
        let plan = v1::RetryPlan { workflow, from_beginning: true, ..v1::RetryPlan::default() };
        Self { plan, continuation: Continuation::None }
    }

    /// The preview of a retry from the beginning, which needs no replay of the `ended` job except to list its tasks.
    fn without_tasks(new: &NewJob, ended: JobId, Unreadable(reason): &Unreadable) -> Self {
        let mut planned = Self::from_beginning(new);
        planned.plan.next_step = format!(
            "Run `fleetctl job get {ended}` for the tasks that run again. The preview cannot list them: {reason}."
        );
        planned
    }
}

/// What is needed to replay an ended job.
struct Replay {
    /// Its interpreter before the first record.
    machine: Machine,
    events: Vec<Event>,
    /// The node that wrote each record.
    nodes: Vec<Option<NodeId>>,
}

/// Why an ended job cannot be replayed.
struct Unreadable(String);

impl Unreadable {
    fn refusal(self, job: JobId) -> Error {
        cannot_continue(job, self.0)
    }
}

/// The plans of a job and its descendants.
struct Planning<'a> {
    service: &'a Retries,
    order: &'a RetryOrder,
    /// The job that the request creates.
    root: JobId,
    view: v1::RetryPlan,
    children: Vec<NewJournal>,
    /// The ids among the operator's choices that belong to no job so far.
    unknown_choices: BTreeSet<&'a str>,
}

/// A new job and the ended one that it continues.
struct Pair<'a> {
    ended: &'a Rows,
    job: JobId,
    program: Program,
    start: Start,
    /// The tasks of its ancestors that lead to it.
    above: Vec<String>,
    /// Whether the job is certain to start.
    is_reached: bool,
}

impl Pair<'_> {
    /// The name of its `task` for the operator.
    fn named(&self, task: &str) -> String {
        self.above.iter().map(|above| format!("{above}{BELOW}")).collect::<String>() + task
    }

    /// The beginning of the ids of its choices.
    fn prefix(&self) -> String {
        self.above.iter().map(|above| format!("{above}/")).collect()
    }

    /// The id of the choice about an operator's `decision` on `child`.
    fn resolution_choice(&self, child: &UnfinishedChild, decision: &Resolution) -> String {
        format!("{}{}:{}", self.prefix(), child.task, resolutions::verb(decision))
    }

    /// Its part of `all` choices.
    fn choices(&self, all: &Choices) -> Choices {
        let prefix = self.prefix();
        let own = |id: &str| if id == "*" { Some(id.to_owned()) } else { id.strip_prefix(&prefix).map(str::to_owned) };
        all.iter().filter_map(|(id, choice)| Some((own(id)?, *choice))).collect()
    }
}

/// The plan of one job.
struct PlannedJob {
    plan: Plan,
    /// The node that wrote each record of the ended job.
    nodes: Vec<Option<NodeId>>,
}

fn cannot_continue(id: JobId, reason: impl std::fmt::Display) -> Error {
    Error::new(ErrorKind::FailedPrecondition, format!("cannot continue job {id}: {reason}")).with_next_step(format!(
        "Run `fleetctl job get {id}` for its tasks, or `fleetctl job retry {id} --from-beginning` to repeat all."
    ))
}

fn no_such_choice(id: JobId, unknown: &str, open: &[v1::RetryChoice]) -> Error {
    let ids: Vec<&str> = open.iter().map(|choice| choice.id.as_str()).collect();
    let next_step = match ids.is_empty() {
        true => "Remove it: no further choice is needed.".to_owned(),
        false => format!("The open choices are `{}`.", ids.join("`, `")),
    };
    Error::new(
        ErrorKind::InvalidInput,
        format!("cannot continue job {id}: `{unknown}` is none of its tasks or choices"),
    )
    .with_next_step(next_step)
}

impl Retries {
    /// Plans the job `new`, which retries the job with `rows`.
    pub(super) async fn plan_retry(
        &self,
        client: &ActingClient,
        rows: &Rows,
        new: &NewJob,
        order: &RetryOrder,
    ) -> Result<Planned, Error> {
        self.jobs.replays().plan(rows.job.journal_bytes, Box::pin(self.plan_in_turn(client, rows, new, order))).await
    }

    async fn plan_in_turn(
        &self,
        client: &ActingClient,
        rows: &Rows,
        new: &NewJob,
        order: &RetryOrder,
    ) -> Result<Planned, Error> {
        let job = new.submission.job;
        let program = match &new.corrected {
            Some(corrected) => corrected.clone(),
            None => self.program_of(rows).await?,
        };
        let replay = match self.replay_of(rows).await? {
            Ok(replay) => replay,
            Err(unreadable) if order.start == Start::Beginning => {
                self.machine(job, program).await?.map_err(|unreadable| unreadable.refusal(rows.id))?;
                let mut planned = Planned::without_tasks(new, rows.id, &unreadable);
                if rows.spec.cleanup_ms().is_some() {
                    sagas::ask_about_unreadable(&mut planned.plan, &unreadable.0, &order.choices);
                }
                return Ok(planned);
            }
            Err(unreadable) => return Err(unreadable.refusal(rows.id)),
        };

        let pair = Pair { ended: rows, job, program, start: order.start.clone(), above: Vec::new(), is_reached: true };
        let view = Planned::from_beginning(new).plan;
        let unknown_choices = order
            .choices
            .keys()
            .map(String::as_str)
            .filter(|id| ![resolutions::OWN, repeats::CHOICE, sagas::CHOICE, cancellations::CHOICE].contains(id))
            .collect();
        let mut planning = Planning { service: self, order, root: job, view, children: Vec::new(), unknown_choices };
        let planned = planning.job(&pair, replay).await?;

        if let Some(unknown) = planning.unknown_choices.first().filter(|_| order.is_for_one_job) {
            return Err(no_such_choice(rows.id, unknown, &planning.view.choices));
        }
        if !planning.view.choices.is_empty() && planning.view.refusal.is_empty() {
            planning.view.refusal = fleet_protocol::retries::open_choices(&planning.view.choices);
        }

        if order.is_preview && !order.continues() && planned.plan.restarts_children {
            let mut lost = Box::pin(self.steps_of_children(client, rows, job)).await?;
            let view = &mut planning.view;
            lost.retain(|steps| view.kept.iter().chain(&view.kept_later).all(|kept| kept.task != steps.task));
            view.repeated.extend(lost);
        }

        planning.view.from_beginning = planned.plan.is_empty();
        if planned.plan.is_empty() && (order.start != Start::Failure || !planned.plan.needs_journal()) {
            return Ok(Planned { plan: planning.view, continuation: Continuation::None });
        }
        let own = Box::new(planning.journal(&pair, planned));
        Ok(Planned { plan: planning.view, continuation: Continuation::Drafts { own, children: planning.children } })
    }

    /// The finished steps of the unfinished child jobs of the job with `rows`: those that `new_job` would keep if it continued.
    async fn steps_of_children(
        &self,
        client: &ActingClient,
        rows: &Rows,
        new_job: JobId,
    ) -> Result<Vec<v1::RetrySteps>, Error> {
        let order = RetryOrder::plain(Start::Failure).previewed();
        let new = self.new_job(client, rows, new_job, &order).await?;
        match Box::pin(self.plan_in_turn(client, rows, &new, &order)).await {
            Ok(Planned { plan, .. }) => {
                Ok(plan.kept.into_iter().chain(plan.kept_later).filter(|steps| steps.task.contains(BELOW)).collect())
            }
            // A child job that cannot continue can still start from its beginning.
            Err(error) if !error.kind.is_retryable() => {
                Ok(vec![v1::RetrySteps { task: "the steps of its child jobs".to_owned(), count: 1 }])
            }
            Err(error) => Err(error),
        }
    }

    /// The interpreter of `job` before its first record.
    async fn machine(&self, job: JobId, program: Program) -> Result<Result<Machine, Unreadable>, Error> {
        let interpreter = self.jobs.interpreter().clone();
        let begin = move || interpreter.machine(job, &program.definition, program.rules, &program.input);
        Ok(with_big_stack(job, begin).await?.map_err(|error| Unreadable(error.brief())))
    }

    /// Reads the journal and the program of the ended job with `rows`.
    async fn replay_of(&self, rows: &Rows) -> Result<Result<Replay, Unreadable>, Error> {
        let reader = self.site.reader()?;
        if deletions::is_deleted(&reader, rows.id).map_err(read_failed)? {
            return Ok(Err(Unreadable("its journal was deleted".to_owned())));
        }
        let journal = self.jobs.contents().journal(&reader, rows.id, CONTINUED_JOURNAL_BYTES_MAX).await?;
        drop(reader);
        let Some((nodes, mut events)) = journal else {
            return Ok(Err(Unreadable(format!("its journal has more than {CONTINUED_JOURNAL_BYTES_MAX} bytes"))));
        };
        if events.is_empty() && rows.job.had_robot(&rows.spec) {
            let scheduled = schedules::time_of(&self.site.reader()?, rows.id).map_err(read_failed)?;
            events.push(Event::Started { at_ms: rows.job.created_at.0, scheduled_ms: scheduled.map(|time| time.0) });
        }

        let machine = self.machine(rows.id, self.program_of(rows).await?).await?;
        Ok(machine.map(|machine| Replay { machine, events, nodes }))
    }

    /// Why a saga of the job with `rows` may be half undone, if that is so.
    pub(super) async fn doubts_about_sagas(&self, rows: &Rows) -> Result<Vec<String>, Error> {
        self.jobs.replays().plan(rows.job.journal_bytes, Box::pin(self.doubts_in_turn(rows))).await
    }

    async fn doubts_in_turn(&self, rows: &Rows) -> Result<Vec<String>, Error> {
        let Replay { machine, events, .. } = match self.replay_of(rows).await? {
            Ok(replay) => replay,
            Err(Unreadable(reason)) => return Ok(vec![format!("the compensations are unknown ({reason})")]),
        };
        let read = move || History::read(machine, events).unfinished_compensations();
        let questions = with_big_stack(rows.id, read).await?;
        Ok(questions.iter().map(Question::texts).map(|[reason, ..]| reason).collect())
    }

    /// The child job `child`, or its last retry, after it has ended. `None` if it was deleted.
    async fn ended_child(&self, child: &UnfinishedChild) -> Result<Option<Rows>, Error> {
        let internal = |source| Error::new(ErrorKind::Internal, "read the id of a child job").with_source(source);
        let id: JobId = child.job.parse().map_err(internal)?;
        // A child job that was not accepted has left its draft.
        let id = state::draft(&self.site.reader()?, id).map_err(read_failed)?.map_or(id, |draft| draft.plan.ended);
        let until = tokio::time::Instant::now() + CHILD_ENDS_WITHIN;
        loop {
            let reader = self.site.reader()?;
            let retry = retries_of(&reader, id)?.pop().unwrap_or(id);
            let last = chains::current(&reader, retry).map_err(read_failed)?;
            let Some(state) = state::job(&reader, last).map_err(read_failed)?.map(|job| job.state) else {
                return Ok(None);
            };

            // The parent's request does not have the input of a successor.
            if last != retry && state.is_ended() && state != JobState::Completed {
                let message = format!(
                    "cannot continue task `{}`: its child job has continued as job {last}, which is {state}",
                    child.task
                );
                return Err(Error::new(ErrorKind::FailedPrecondition, message)
                    .with_next_step("Retry that job first, and this one after its end."));
            }
            if state.is_ended() {
                return self.jobs.rows(&reader, last).map(Some);
            }
            drop(reader);
            if tokio::time::Instant::now() >= until {
                let message = format!("cannot continue task `{}`: its child job {last} is {state}", child.task);
                return Err(Error::new(ErrorKind::FailedPrecondition, message)
                    .with_next_step("Wait until that job has ended, or cancel it."));
            }
            tokio::time::sleep(LOOK_EVERY).await;
        }
    }
}

impl Planning<'_> {
    /// Plans the new job of `pair` and its child jobs. `replay` is that of its ended job.
    async fn job(&mut self, pair: &Pair<'_>, replay: Replay) -> Result<PlannedJob, Error> {
        let service = self.service;
        let id = pair.ended.id;
        let Replay { machine: old, events, nodes } = replay;
        let start = pair.start.clone();
        let read = with_big_stack(id, move || {
            let mut history = History::read(old, events);
            match start {
                Start::Beginning => history.repeat_all(),
                Start::Failure => {}
                Start::Task(task) => history.repeat_from(&task)?,
            }
            Ok::<_, String>(history)
        });
        let mut history = read.await?.map_err(|reason| cannot_continue(id, reason))?;

        let new =
            service.machine(pair.job, pair.program.clone()).await?.map_err(|unreadable| unreadable.refusal(id))?;
        let prefix = pair.prefix();
        let is_own = |id: &str, choice| history.knows_choice(&new, resolutions::task_in(id), choice);
        let choices = &self.order.choices;
        self.unknown_choices.retain(|id| !id.strip_prefix(&prefix).is_some_and(|own| is_own(own, choices[*id])));

        let (mut plan, children) = loop {
            if self.order.version.as_deref() == Some(LATEST) {
                history.release_versions();
            }
            let (machine, choices) = (new.clone(), pair.choices(&self.order.choices));
            let plan;
            (plan, history) = with_big_stack(id, move || (history.plan(&machine, &choices), history)).await?;
            if let Some(children) = self.children_of(pair, &plan, &mut history).await? {
                break (plan, children);
            }
        };
        self.show(pair, &plan);
        for (number, (child, ended)) in plan.children.clone().iter().zip(children).enumerate() {
            let continued = match ended {
                Some(ended) => Some(Box::pin(self.child(pair, number, child, &ended)).await?),
                None => self.deleted_child(pair, child),
            };
            plan.continue_child(child, continued);
        }
        Ok(PlannedJob { plan, nodes })
    }

    /// The unfinished child jobs of `plan`. `None` if some have completed after all: then `history` has their results, and
    /// needs another plan.
    async fn children_of(
        &self,
        parent: &Pair<'_>,
        plan: &Plan,
        history: &mut History,
    ) -> Result<Option<Vec<Option<Rows>>>, Error> {
        let mut children = Vec::new();
        let mut has_results = false;
        for child in &plan.children {
            let ended = self.service.ended_child(child).await?;
            if let Some(rows) = ended.as_ref().filter(|rows| rows.job.state == JobState::Completed) {
                let ending = state::ending(&self.service.site.reader()?, rows.id).map_err(read_failed)?;
                let Some(Ending::Output(output)) = ending else {
                    return Err(cannot_continue(rows.id, "its output was deleted"));
                };
                let output = serde_json::from_slice(&self.service.site.read(output).await?)
                    .map_err(|source| Error::new(ErrorKind::Internal, "read a job's output").with_source(source))?;
                history.child_completed(&child.job, &rows.id.to_string(), &rows.spec.workflow.version, &output);
                has_results = true;
            } else if let Some(rows) = &ended
                && let Some(decision) = resolutions::decision(&self.service.site.reader()?, rows.id)?
                && self.order.choices.get(&parent.resolution_choice(child, &decision)) == Some(&Choice::Keep)
            {
                history.child_completed(&child.job, &rows.id.to_string(), &rows.spec.workflow.version, &Value::Null);
                has_results = true;
            }
            children.push(ended);
        }
        Ok((!has_results).then_some(children))
    }

    /// Plans the job that continues `ended` for the `child` with this `number`.
    async fn child(
        &mut self,
        parent: &Pair<'_>,
        number: usize,
        child: &UnfinishedChild,
        ended: &Rows,
    ) -> Result<Inherited, Error> {
        if let Some(decision) = resolutions::decision(&self.service.site.reader()?, ended.id)? {
            let id = parent.resolution_choice(child, &decision);
            if !self.order.choices.contains_key(&id) {
                let choice = resolutions::about_child(id, &parent.named(&child.task), ended.id, &decision);
                resolutions::add(&mut self.view.choices, choice);
            }
        }

        let version = match &child.workflow.version {
            Some(named) if child.has_other_version => named.as_str(),
            None if child.has_other_version || self.order.version.as_deref() == Some(LATEST) => LATEST,
            _ => ended.spec.workflow.version.as_str(),
        };
        let workflow = self.service.version_of(&ended.spec.workflow, version).await?;
        let request = v1::SubmitRequest { job_id: ended.id.as_bytes().to_vec(), workflow, ..Default::default() };
        let found = self.service.submissions.intake.take(request).await?;

        let rules = match found.spec.definition == ended.spec.definition {
            true => ended.spec.rules(),
            false => {
                let is_earlier =
                    self.service.submissions.workflows.deployment(&found.spec).await?.is_some_and(|row| !row.is_recent);
                fleet_core::JobRules { interpreter: self.service.newest(&found.spec)?, is_earlier }
            }
        };
        let input = child.workflow.input.to_string().into_bytes();
        let program = Program { definition: found.definition.as_slice().to_vec(), input, rules };

        // No task has this path.
        let path = EffectPath(format!("/continued/{number}"));
        let job = JobId::of_child(parent.job, &path.0);
        let above = [parent.above.clone(), vec![child.task.clone()]].concat();
        let is_reached = parent.is_reached && child.is_reached;
        let pair = Pair { ended, job, program, start: Start::Failure, above, is_reached };

        let replay = self.service.replay_of(ended).await?.map_err(|unreadable| unreadable.refusal(ended.id))?;
        let planned = self.job(&pair, replay).await?;
        let journal = self.journal(&pair, planned);
        self.children.push(journal);

        let key = EffectKey { job: parent.job.to_string(), path, earlier_runs: 0, interpreter: rules.interpreter };
        Ok(Inherited { key, version: Some(found.spec.workflow.version) })
    }

    /// A deleted child job can only start from its beginning.
    fn deleted_child(&mut self, parent: &Pair<'_>, child: &UnfinishedChild) -> Option<Inherited> {
        let id = parent.prefix() + &child.task;
        if self.order.choices.get(&id) != Some(&Choice::Again) {
            self.view.choices.push(v1::RetryChoice {
                id,
                reason: format!(
                    "the child job of task `{}` was deleted, so its work is unknown",
                    parent.named(&child.task)
                ),
                keep: String::new(),
                again: "a new child job starts from the beginning".to_owned(),
            });
        }
        None
    }

    /// Adds `plan` to the view.
    fn show(&mut self, pair: &Pair<'_>, plan: &Plan) {
        let Preview { kept, kept_later, repeated, runs, questions, last_task } = &plan.preview;
        let named = |task: &String| pair.named(task);
        let steps = |steps: &[(String, u64)]| -> Vec<v1::RetrySteps> {
            steps.iter().map(|(task, count)| v1::RetrySteps { task: named(task), count: *count }).collect()
        };

        let view = &mut self.view;
        if pair.is_reached { &mut view.kept } else { &mut view.kept_later }.extend(steps(kept));
        view.kept_later.extend(steps(kept_later));
        view.repeated.extend(steps(repeated));
        view.runs.extend(runs.iter().filter(|_| pair.is_reached).map(named));

        let may_refuse = pair.is_reached && !plan.is_empty() && view.refusal.is_empty();
        if let Some(error) = plan.error().filter(|_| may_refuse) {
            let id = pair.ended.id;
            let error = error.brief();
            let who = if pair.above.is_empty() { "it".to_owned() } else { format!("its child job {id}") };
            view.refusal = format!("{who} would fail before any effect: {error}");
            let from = last_task
                .as_ref()
                .map(|task| format!("run a task again with `fleetctl job retry {id} --from {task}`, "));
            view.next_step = format!(
                "Correct it with `--workflow-version` or `--input`, {}or repeat all tasks with `--from-beginning`.",
                from.unwrap_or_default()
            );
        }

        for question in questions.iter().filter(|_| plan.error().is_none()) {
            let id = pair.prefix() + &question.id();
            let [reason, keep, again] = Question { name: pair.named(&question.name), ..question.clone() }.texts();
            if view.choices.iter().all(|known| known.id != id) {
                view.choices.push(v1::RetryChoice { id, reason, keep, again });
            }
        }
    }

    fn journal(&self, pair: &Pair<'_>, planned: PlannedJob) -> NewJournal {
        let Pair { ended, program, .. } = pair;
        let events = match planned.plan.needs_journal() {
            true => planned.plan.journal(&ended.id.to_string(), ended.job.number, site_clock().now().0),
            false => Vec::new(),
        };
        let node = |position: Option<u32>| planned.nodes.get(position? as usize).copied().flatten();
        let plan = draft_plan(self.root, ended.id, Digest::of(&program.definition), program.rules.interpreter);
        NewJournal { job: pair.job, plan, events: events.into_iter().map(|(at, event)| (node(at), event)).collect() }
    }
}
