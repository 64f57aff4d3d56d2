//! The page of a job. It opens at the task that failed or runs, with the cause and the next step at the top.

mod choice;
mod conversation;
mod correction;
mod events;
mod files;
mod history;
pub(crate) mod logs;
mod outcome;
pub(super) mod retry;
mod steps;
mod task;
mod tasks;

use std::collections::HashMap;

use fleet_core::Error;
use fleet_operations::approvals::views::{Approval, ApprovalState};
use fleet_operations::input::Text;
use fleet_operations::jobs::states::{JobState, TaskState};
use fleet_operations::jobs::views::files::JobFile;
use fleet_operations::jobs::views::runs::{TaskRun, TaskRuns};
use fleet_operations::jobs::views::{Job, JobJournal, Task};
use fleet_operations::output::time_ms;
use fleet_operations::retries::views::RetryChoice;
use fleet_operations::{jobs, workflows};
use fleet_workflow::explain::Code;
use maud::{Html, html};
use serde_json::Value;

use self::history::{History, Record, Run};
pub(super) use self::outcome::ACTIONS;
use self::steps::{Step, Steps};
use super::{approvals, workflow};
use crate::heavy;
use crate::page::Page;
use crate::parts::{self, Count, code, graph, json, notice, state, text, time};
use crate::visit::{SITE, Visit};

/// See [`runs`].
const RUNS_READ_UNASKED_MAX: u64 = 2_000;

/// Parameter and label of each view.
const TABS: [(&str, &str); 8] = [
    ("", "Timeline"),
    ("tasks", "Tasks"),
    ("logs", "Logs"),
    ("files", "Files"),
    ("data", "Input and output"),
    ("events", "Events"),
    ("children", "Child jobs"),
    ("source", "Source"),
];

/// All that the parts of the page show.
struct Shown<'a> {
    visit: &'a Visit,
    job: &'a Job,
    history: History<'a>,
    /// All runs of the tasks and the data of the selected one, if the view needs them and the site has them.
    runs: &'a TaskRuns,
    /// Those runs by the pointer of their task.
    runs_by_task: HashMap<&'a str, Vec<&'a TaskRun>>,
    /// The source of the workflow, if it is written as code.
    code: Option<Code<'a>>,
    steps: Steps<'a>,
    /// The job's files, if the view needs them.
    files: &'a [JobFile],
    /// The task whose details are shown.
    selected: Option<&'a Task>,
    /// Whether the catalog has a version of the job's workflow.
    is_deployed: bool,
    /// The latest version of that workflow, if the job runs another one.
    latest_version: Option<&'a str>,
    /// The choices for which the job has stopped.
    choices: &'a [RetryChoice],
}

impl Shown<'_> {
    fn has_ended(&self) -> bool {
        self.job.ended_at.is_some()
    }

    fn runs_of<'a>(&'a self, task: &'a Task) -> impl Iterator<Item = &'a TaskRun> {
        self.runs_by_task.get(task.task.as_str()).into_iter().flatten().copied()
    }
}

fn by_task(runs: &TaskRuns) -> HashMap<&str, Vec<&TaskRun>> {
    let mut by_task: HashMap<_, Vec<_>> = HashMap::new();
    for run in &runs.runs {
        by_task.entry(run.task.as_str()).or_default().push(run);
    }
    by_task
}

/// Reading the runs replays the job a second time, so it is done only if a task is `selected` or may have run twice. A long job
/// needs a click on a task.
async fn runs(visit: &Visit, job: &Job, selected: Option<&Task>) -> TaskRuns {
    let is_repeated = |task: &Task| task.runs > 1 || task.iteration > Some(1) || task.attempt > 1;
    let is_short = job.tasks.iter().map(|task| u64::from(task.runs)).sum::<u64>() <= RUNS_READ_UNASKED_MAX;
    let is_needed =
        !visit.query("task").is_empty() || (is_short && (selected.is_some() || job.tasks.iter().any(is_repeated)));
    let is_here = visit.site().is_none_or(|site| site.name == job.site);
    if !is_needed || !is_here || !matches!(visit.query("tab"), "" | "tasks") {
        return TaskRuns::default();
    }
    let task = selected.map(|task| task.task.clone()).unwrap_or_default();
    let read =
        |run| Box::pin(visit.glance(jobs::RUNS, jobs::RunChoice { job: job.id().to_owned(), task: task.clone(), run }));
    let runs = read(visit.query("run").parse().unwrap_or(0)).await.unwrap_or_default();
    // In a parallel loop, a run may have started after the one that has failed the task.
    let has_failed = visit.query("run").is_empty() && selected.is_some_and(|task| task.state == TaskState::Faulted);
    let failed = runs
        .runs
        .iter()
        .rfind(|run| has_failed && run.task == task && run.state == TaskState::Faulted)
        .map(|run| run.number);
    match failed.filter(|number| runs.selected.as_ref().is_some_and(|latest| latest.number != *number)) {
        Some(number) => read(number).await.unwrap_or_default(),
        None => runs,
    }
}

/// The journal and the approvals of `job`, as far as this site has them and the visitor may read them.
async fn past(visit: &Visit, job: &Job) -> Result<(JobJournal, Vec<Approval>), Error> {
    use fleet_operations::approvals::{LIST, Page};
    // Another site may be disconnected. The page links to it instead of waiting for it.
    let is_here = visit.site().is_none_or(|site| site.name == job.site);
    let records = async {
        let input = jobs::Journal { job: job.id().to_owned(), records_only: true, from: 0, outline: true };
        let may = is_here && visit.may(&jobs::JOURNAL);
        if may { visit.read(jobs::JOURNAL, input).await } else { Ok(JobJournal::default()) }
    };
    let approvals = async {
        let input = Page { job: Text(job.id().to_owned()), limit: 0, page: String::new() };
        let may = is_here && visit.may(&LIST);
        if may { visit.read(LIST, input).await.map(|listed| listed.approvals) } else { Ok(Vec::new()) }
    };
    let (records, approvals) = tokio::join!(records, approvals);
    Ok((records?, approvals?))
}

/// Selects the latest deployed version of the workflow of `job`.
fn latest_version(job: &Job) -> workflows::Which {
    let (namespace, name) = job.workflow_name().split_once('/').unwrap_or_default();
    workflows::Which { namespace: namespace.to_owned(), name: name.to_owned(), version: String::new() }
}

pub(super) async fn page(visit: Visit) -> Result<Page, Error> {
    let which = || jobs::Which { job: visit.segment("job").to_owned() };
    let job = visit.read(jobs::GET, which()).await?;
    let (past, definition, deployed) = tokio::join!(
        Box::pin(past(&visit, &job)),
        Box::pin(visit.glance(jobs::DEFINITION, which())),
        Box::pin(visit.glance(workflows::GET, latest_version(&job))),
    );
    let ((JobJournal { records, total, next, .. }, approvals), tab) = (past?, visit.query("tab"));
    let records: Vec<Record> = records.into_iter().map(Record::from).collect();
    let output = if tab == "logs" { Some(visit.read(jobs::LOGS, which()).await) } else { None };
    let has_files = (next.is_some() || files::has_files(&job, &records)) && visit.may(&jobs::FILES);
    let needs_files = tab == "files" || (has_files && (job.error.is_object() || !visit.query("task").is_empty()));
    let listed = if needs_files { visit.read(jobs::FILES, which()).await.map(|all| all.files) } else { Ok(Vec::new()) };
    let selected =
        job.tasks.iter().find(|task| task.task == visit.query("task")).or_else(|| outcome::central_task(&job));
    let (runs, definition) =
        (runs(&visit, &job, selected).await, definition.map(|found| found.definition).unwrap_or_default());
    let choices = Box::pin(choice::open(&visit, &job)).await;
    let shown = Shown {
        visit: &visit,
        job: &job,
        history: History::of(&job.tasks, &records),
        runs: &runs,
        runs_by_task: by_task(&runs),
        code: Code::of(&definition),
        steps: Steps::of(&records),
        files: listed.as_deref().unwrap_or_default(),
        selected,
        choices: &choices,
        is_deployed: deployed.is_some(),
        latest_version: deployed.as_ref().filter(|one| one.workflow != job.workflow).map(|one| one.version.as_str()),
    };
    let drawn = drawing(&shown, &definition).await?;
    let tabs = TABS.into_iter().filter(|(name, _)| *name != "children" || shown.history.children() > 0);
    let tabs = tabs.filter(|(name, _)| *name != "files" || has_files || tab == "files");
    let tabs = tabs.filter(|(name, _)| *name != "source" || shown.code.is_some());
    let count = |name: &str| match name {
        "tasks" if !job.tasks.is_empty() => Count::of(job.tasks.len(), false),
        "children" => Count::of(shown.history.children(), next.is_some()),
        _ => Count::Unknown,
    };
    let base = super::jobs::address(&visit, &job).with("task", visit.query("task"));
    let content = html! {
        (heading(&shown))
        (outcome::notice(&shown))
        @if let Some(next) = next { (early_end(&job, next, total)) }
        @for approval in approvals.iter().filter(|approval| approval.state == ApprovalState::Open) {
            (approvals::card(&visit, approval, None).await)
        }
        div.columns {
            section.sheet {
                (parts::tabs("Views of the job", tabs.map(|(name, label)| (count(name).behind(label), base.clone().with("tab", name), name == tab))))
                @match (tab, &output) {
                    (_, Some(output)) => (logs::logs(&shown, output)),
                    ("files", _) => (listed.as_ref().map_or_else(|error| notice::error(error, html! {}), |_| files::files(&shown))),
                    ("source", _) if shown.code.is_some() => { @if let Some(code) = &shown.code { (code::source(&visit, code)) } }
                    ("data", _) => (data(&shown)),
                    ("events", _) => (events::events(&shown)),
                    ("children", _) => (events::children(&shown)),
                    ("tasks", _) => { (tasks::table(&shown)) (task::details(&shown)) }
                    _ => { (tasks::timeline(&shown)) @if selected.is_some() { (task::details(&shown)) } @else { (data(&shown)) } }
                }
            }
            div.stack { (workflow_state(&shown)) (drawn) (parts::sheet("Details", details(&shown, &approvals, next.is_none()))) }
        }
    };
    let page = Page::new(format!("{} ({})", job.workflow_name(), state::word(&job.state)), content);
    Ok(updating(page, &shown))
}

/// The warning that the page has only `shown` of the `total` records of the job's journal.
fn early_end(job: &Job, shown: u32, total: usize) -> Html {
    notice::warning(
        html! { "The timeline and the events end early" },
        html! { "They show " (shown) " of " (total) " records. " code { "fleetctl job journal " (job.id()) " --from " (shown) } " shows the next ones." },
        html! {},
    )
}

fn heading(shown: &Shown<'_>) -> Html {
    let (job, now_ms) = (shown.job, shown.visit.now_ms());
    let details = html! {
        span #job-state role="status" { (state::badge(&job.state)) }
        (workflow::test_mark(&job.workflow))
        span.quiet {
            @if let Some(reference) = &job.reference { (text::name(reference)) " · " }
            (time::relative(time_ms(&job.created_at), now_ms))
            @if let Some(ms) = job.took_ms(now_ms).filter(|_| shown.has_ended()) { " · took " (time::took(ms)) }
            @if job.state == JobState::Waiting { " · " (outcome::awaited(shown)) }
            @if let Some(node) = &job.node { " · on " (text::name(node)) }
            @for earlier in shown.history.nodes().iter().filter(|node| job.node.as_deref() != Some(**node)).take(3) {
                ", earlier on " (text::name(earlier))
            }
        }
    };
    parts::heading(job.workflow_name(), details, outcome::buttons(shown))
}

/// Input and result of the whole job, side by side.
fn data(shown: &Shown<'_>) -> Html {
    let (visit, job) = (shown.visit, shown.job);
    html! {
        div.pair {
            (json::viewer(visit, "Input", "input", &job.input))
            @if !job.error.is_null() { (json::viewer(visit, "Error", "error", &job.error)) }
            @else if job.state == JobState::Completed { (json::viewer(visit, "Output", "output", &job.output)) }
        }
    }
}

fn workflow_state(shown: &Shown<'_>) -> Html {
    html! {
        @if let Some(state) = &shown.job.workflow_state {
            section.sheet { (json::viewer(shown.visit, "Workflow state", "workflow-state", state)) }
        }
    }
}

async fn drawing(shown: &Shown<'_>, definition: &Value) -> Result<Html, Error> {
    if let Some(code) = &shown.code {
        return Ok(code::sheet(&super::jobs::address(shown.visit, shown.job), code));
    }
    if !definition.is_object() {
        return Ok(html! {});
    }
    let (visit, file, marks) = (shown.visit.clone(), definition.to_string(), graph::marks(shown.job));
    let selected = shown.selected.map(|task| task.task.clone());
    let (bytes, draw) = (file.len(), move || graph::graph(&visit, file.as_bytes(), marks, selected.as_deref(), true));
    Ok(parts::sheet("Graph", heavy::if_large(bytes, draw).await?))
}

/// `page`, which updates itself as often as its job can change.
fn updating(page: Page, shown: &Shown<'_>) -> Page {
    // Only the own site reports changes, and nothing reports new output of processes.
    let stream = shown.visit.query(SITE).is_empty().then(|| format!("/api/v1/jobs/{}/live", shown.job.id()));
    match shown.job.state {
        _ if shown.has_ended() => page.following(None, 60_000),
        JobState::Running if shown.visit.query("tab") == "logs" => page.following(stream, 1_000),
        JobState::Running | JobState::Assigned => page.following(stream, 3_000),
        _ => page.following(stream, 10_000),
    }
}

/// The tokens that the job's own calls of language models have used.
fn tokens(shown: &Shown<'_>, has_all_records: bool) -> Html {
    // A function or a child job may return a reply that it has received.
    let is_call = |run: &&Run<'_>| {
        let step = shown.history.task(run.task).and_then(|task| shown.steps.get(task));
        run.child.is_none() && !step.is_some_and(Step::is_function)
    };
    let results = shown.history.runs.iter().filter(is_call).filter_map(|run| run.record.result());

    let runs = &shown.history.runs;
    let uncounted = [
        runs.iter().any(|run| run.record.error().is_some()).then_some("failed calls"),
        runs.iter().any(|run| run.child.is_some()).then_some("child jobs"),
        (!has_all_records).then_some("later calls"),
    ];
    conversation::total_tokens(results, &Vec::from_iter(uncounted.into_iter().flatten()))
}

fn details(shown: &Shown<'_>, approvals: &[Approval], has_all_records: bool) -> Html {
    let (visit, job) = (shown.visit, shown.job);
    let link = |section: &str, name: Option<&String>| {
        html! { @if let Some(name) = name { a href=(visit.to(section).below(name)) { (text::name(name)) } } }
    };
    let decided = approvals.iter().filter(|approval| approval.state != ApprovalState::Open);
    let name = text::name(&job.workflow);
    let workflow = html! {
        @if shown.is_deployed { a href=(workflow::address(visit, job.workflow_name())) { (name) } } @else { (name) }
        p { a href=(visit.to("/jobs").with("workflow", job.workflow_name())) { "All its jobs" } }
    };
    parts::facts([
        ("Id", parts::copyable(shown.job.id())),
        ("Workflow", workflow),
        ("Progress", html! { @for progress in &job.progress { p { (progress.to_string()) } } }),
        ("Node", link("/nodes", job.node.as_ref())),
        ("Site", link("/sites", Some(&job.site))),
        ("Queue", link("/queues", job.queue.as_ref())),
        ("Row", crate::manage::queues::batches::row_link(visit, job)),
        ("Schedule", link("/schedules", job.schedule.as_ref())),
        ("Reference", text::name(job.reference.as_deref().unwrap_or_default())),
        ("Parent", link("/jobs", job.parent.as_ref())),
        ("Continued from", link("/jobs", job.continued_from.as_ref())),
        ("Continued as", link("/jobs", job.continued_as.as_ref())),
        ("Current job", link("/jobs", job.current_job.as_ref())),
        ("Earlier job", link("/jobs", job.retry_of.as_ref())),
        ("Runs as", visit.person(job.principal.as_deref().unwrap_or_default())),
        ("Scheduled for", time::exact(time_ms(&job.scheduled_at))),
        ("Submitted", time::exact(time_ms(&job.created_at))),
        ("Not before", time::exact(time_ms(&job.not_before))),
        ("Started", time::exact(time_ms(&job.started_at))),
        ("Deadline", time::exact(time_ms(&job.deadline))),
        ("Ended", time::exact(time_ms(&job.ended_at))),
        ("Tokens", tokens(shown, has_all_records)),
        ("Approvals", html! { @for approval in decided { p { (approvals::decision(visit, approval)) } } }),
    ])
}
