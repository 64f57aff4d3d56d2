//! The page of a job. It opens at the task that failed or runs, with the cause and the next step at the top.

mod events;
mod files;
mod history;
pub(crate) mod logs;
mod outcome;
pub(super) mod retry;
mod task;
mod tasks;

use fleet_core::Error;
use maud::{Markup, html};
use serde_json::{Value, json};

use self::history::History;
pub(super) use self::outcome::{ACTIONS, address_of_new};
use super::jobs::{duration_ms, workflow_of};
use super::{approvals, workflow};
use crate::fields::Fields;
use crate::heavy;
use crate::page::Page;
use crate::parts::{self, graph, json, state, text, time};
use crate::visit::{SITE, Visit};

/// Parameter and label of each view.
const TABS: [(&str, &str); 7] = [
    ("", "Timeline"),
    ("tasks", "Tasks"),
    ("logs", "Logs"),
    ("files", "Files"),
    ("data", "Input and output"),
    ("events", "Events"),
    ("children", "Child jobs"),
];

/// All that the parts of the page show.
struct Shown<'a> {
    visit: &'a Visit,
    job: &'a Value,
    history: History<'a>,
    /// The job's files, if the view needs them.
    files: &'a [Value],
    /// The task whose details are shown.
    selected: Option<&'a Value>,
    /// Whether the catalog has a version of the job's workflow.
    is_deployed: bool,
    /// The latest version of that workflow, if the job runs another one.
    latest_version: Option<&'a str>,
}

impl Shown<'_> {
    fn id(&self) -> &str {
        self.job.text("jobId")
    }

    fn has_ended(&self) -> bool {
        self.job["endedAt"].is_string()
    }
}

pub(super) async fn page(visit: Visit) -> Result<Page, Error> {
    let which = json!({ "job": visit.segment("job") });
    let job = visit.read_json("job get", which.clone()).await?;
    // Another site may be disconnected. The page links to it instead of waiting for it.
    let is_here = visit.site_json().is_null() || visit.site_json()["name"] == job["site"];
    let here = async |operation: &str, input: Value| {
        if is_here && visit.may_json(operation) { visit.read_json(operation, input).await } else { Ok(Value::Null) }
    };
    let (namespace, name) = workflow_of(&job).split_once('/').unwrap_or_default();
    let (journal, approvals, definition, deployed) = tokio::join!(
        Box::pin(here("job journal", json!({ "job": job["jobId"], "recordsOnly": true }))),
        Box::pin(here("approval list", which.clone())),
        Box::pin(visit.glance_json("job definition", which.clone())),
        Box::pin(visit.glance_json("workflow get", json!({ "namespace": namespace, "name": name }))),
    );
    let (journal, approvals, tab) = (journal?, approvals?, visit.query("tab"));
    let output = if tab == "logs" { Some(visit.read_json("job logs", which.clone()).await) } else { None };
    let has_files = files::has_files(journal.items("records")) && visit.may_json("job files");
    let needs_files = tab == "files" || (has_files && (job["error"].is_object() || !visit.query("task").is_empty()));
    let listed = if needs_files { visit.read_json("job files", which).await } else { Ok(Value::Null) };
    let (tasks, is_deployed) = (job.items("tasks"), deployed.is_object());
    let selected =
        tasks.iter().find(|task| task["task"] == visit.query("task")).or_else(|| outcome::central_task(&job));
    let shown = Shown {
        visit: &visit,
        job: &job,
        history: History::of(tasks, journal.items("records")),
        files: listed.as_ref().map(|listed| listed.items("files")).unwrap_or_default(),
        selected,
        is_deployed,
        latest_version: deployed["version"].as_str().filter(|_| deployed["workflow"] != job["workflow"]),
    };
    let drawn = drawing(&shown, &definition["definition"]).await?;
    let tabs = TABS.into_iter().filter(|(name, _)| *name != "children" || shown.history.has_children());
    let tabs = tabs.filter(|(name, _)| *name != "files" || has_files || tab == "files");
    let base = super::jobs::address(&visit, &job).with("task", visit.query("task"));
    let content = html! {
        (heading(&shown))
        (outcome::notice(&shown))
        @for approval in approvals.items("approvals").iter().filter(|approval| approval["state"] == "open") {
            (approvals::card(&visit, approval, None))
        }
        div.columns {
            section.sheet {
                (parts::tabs("Views of the job", tabs.map(|(name, label)| (label, base.clone().with("tab", name), name == tab))))
                @match (tab, &output) {
                    (_, Some(output)) => (logs::logs(&shown, output)),
                    ("files", _) => (files::files(&shown, &listed)),
                    ("data", _) => (data(&shown)),
                    ("events", _) => (events::events(&shown)),
                    ("children", _) => (events::children(&shown)),
                    ("tasks", _) => { (tasks::table(&shown)) (task::details(&shown)) }
                    _ => { (tasks::timeline(&shown)) @if selected.is_some() { (task::details(&shown)) } @else { (data(&shown)) } }
                }
            }
            div.stack { (drawn) (parts::sheet("Details", details(&shown, &approvals))) }
        }
    };
    let page = Page::new(format!("{} ({})", workflow_of(&job), state::word(job.text("state"))), content);
    Ok(updating(page, &shown))
}

fn heading(shown: &Shown<'_>) -> Markup {
    let (job, now_ms) = (shown.job, shown.visit.now_ms());
    let details = html! {
        span #job-state role="status" { (state::badge(job.text("state"))) }
        span.quiet {
            (time::relative(job.time("createdAt"), now_ms))
            @if let Some(ms) = duration_ms(job, now_ms).filter(|_| shown.has_ended()) { " · took " (time::took(ms)) }
            @if job["state"] == "waiting" { " · " (outcome::awaited(shown)) }
            @if let Some(node) = job["node"].as_str() { " · on " (text::name(node)) }
            @for earlier in shown.history.nodes().iter().filter(|node| job["node"] != **node).take(3) {
                ", earlier on " (text::name(earlier))
            }
        }
    };
    parts::heading(workflow_of(job), details, outcome::buttons(shown))
}

/// Input and result of the whole job, side by side.
fn data(shown: &Shown<'_>) -> Markup {
    let (visit, job) = (shown.visit, shown.job);
    html! {
        div.pair {
            (json::viewer(visit, "Input of the job", "input", &job["input"]))
            @if !job["error"].is_null() { (json::viewer(visit, "Error of the job", "error", &job["error"])) }
            @else if job["state"] == "completed" { (json::viewer(visit, "Output of the job", "output", &job["output"])) }
        }
    }
}

async fn drawing(shown: &Shown<'_>, definition: &Value) -> Result<Markup, Error> {
    if !definition.is_object() {
        return Ok(html! {});
    }
    let (visit, file, marks) = (shown.visit.clone(), definition.to_string(), graph::marks(shown.job));
    let selected = shown.selected.map(|task| task.text("task").to_owned());
    let (bytes, draw) = (file.len(), move || graph::graph(&visit, file.as_bytes(), marks, selected.as_deref(), true));
    Ok(parts::sheet("Graph", heavy::if_large(bytes, draw).await?))
}

/// `page`, which updates itself as often as its job can change.
fn updating(page: Page, shown: &Shown<'_>) -> Page {
    // Only the own site reports changes, and nothing reports new output of processes.
    let stream = shown.visit.query(SITE).is_empty().then(|| format!("/api/v1/jobs/{}/live", shown.id()));
    match shown.job.text("state") {
        _ if shown.has_ended() => page.following(None, 60_000),
        "running" if shown.visit.query("tab") == "logs" => page.following(stream, 1_000),
        "running" | "assigned" => page.following(stream, 3_000),
        _ => page.following(stream, 10_000),
    }
}

fn details(shown: &Shown<'_>, approvals: &Value) -> Markup {
    let (visit, job) = (shown.visit, shown.job);
    let link = |section: &str, key: &str| {
        html! { @if let Some(name) = job.field(key).as_str() { a href=(visit.to(section).below(name)) { (text::name(name)) } } }
    };
    let decided = approvals.items("approvals").iter().filter(|approval| approval["state"] != "open");
    let name = text::name(job.text("workflow"));
    let workflow = html! {
        @if shown.is_deployed { a href=(workflow::address(visit, workflow_of(job))) { (name) } } @else { (name) }
        p { a href=(visit.to("/jobs").with("workflow", workflow_of(job))) { "All its jobs" } }
    };
    parts::facts([
        ("Id", parts::copyable(shown.id())),
        ("Workflow", workflow),
        ("Robot", link("/nodes", "node")),
        ("Site", link("/sites", "site")),
        ("Queue", link("/queues", "queue")),
        ("Schedule", link("/schedules", "schedule")),
        ("Reference", text::name(job.text("reference"))),
        ("Parent", link("/jobs", "parent")),
        ("Repeats", link("/jobs", "retryOf")),
        ("Principal", text::name(job.text("principal"))),
        ("Submitted", time::exact(job.time("createdAt"))),
        ("Not before", time::exact(job.time("notBefore"))),
        ("Started", time::exact(job.time("startedAt"))),
        ("Deadline", time::exact(job.time("deadline"))),
        ("Ended", time::exact(job.time("endedAt"))),
        ("Approvals", html! { @for approval in decided { p { (approvals::decision(visit, approval)) } } }),
    ])
}
