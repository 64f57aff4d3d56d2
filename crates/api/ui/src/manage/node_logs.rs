//! The logs of all nodes, the newest line first. A second tab has the output of jobs.

use fleet_core::Error;
use fleet_operations::input::Text;
use fleet_operations::logs::views::{LogArchives, NodeLogLine, NodeLogSource};
use fleet_operations::logs::{self as node_logs, Conditions, LOGS};
use maud::{Html, html};
use serde_json::json;

use super::logs;
use crate::action::{Action, Look, Show};
use crate::page::Page;
use crate::parts::filter::{self, Filter};
use crate::parts::form::Filled;
use crate::parts::table::{Column, Table};
use crate::parts::{self, notice, state, text};
use crate::visit::Visit;

/// Lines that are sorted and exported at a time.
const LINES_READ: u32 = 500;
/// Characters of a message on the page. The export has all.
const CHARACTERS_MAX: usize = 600;
/// New lines cause no event, milliseconds.
const REFRESH_MS: u32 = 5_000;

const LEVELS: [(&str, &str); 4] =
    [("", "All levels"), ("info", "Info and above"), ("warn", "Warnings and errors"), ("error", "Errors")];
const PERIODS: [(&str, &str); 5] = [
    ("", "Any time"),
    ("15m", "Last 15 minutes"),
    ("1h", "Last hour"),
    ("24h", "Last 24 hours"),
    ("7d", "Last 7 days"),
];

const ARCHIVE: Action = Action {
    fields: &["olderThanMs", "node"],
    ..Action::new(
        "logs_archive",
        &Show(node_logs::ARCHIVE, archives),
        ["Archive", "Archive old log files", "Archives of the nodes"],
    )
};
pub(super) const ACTIONS: &[Action] = &[ARCHIVE];

pub(super) async fn page(visit: Visit) -> Result<Page, Error> {
    let filters_output = ["find", "workflow", "state"].iter().any(|name| !visit.query(name).is_empty());
    if visit.query("tab") == "output" || filters_output || !visit.may(&LOGS) {
        return logs::page(visit).await;
    }
    let [node, job, level, since, grep] =
        ["node", "job", "level", "since", "grep"].map(|name| Text(visit.query(name).trim().to_owned()));
    // The search has its own time limit, and works without a leader.
    let found = visit.call(LOGS, Conditions { node, job, level, since, grep, limit: LINES_READ }).await;
    let sources = found.as_ref().map_or(&[][..], |found| &found.sources);
    let nodes: Vec<&str> = sources.iter().filter_map(|source| source.node.as_deref()).collect();
    let responded = sources.iter().filter(|source| source.problem.is_none()).count();
    let filters = [
        Filter::Text("grep", "Text or pattern"),
        Filter::Suggesting("node", "Node", &nodes),
        Filter::Text("job", "Job"),
        Filter::Choice("level", "Level", &LEVELS),
        Filter::Choice("since", "Period", &PERIODS),
    ];
    let empty = notice::empty("No line matches", "Each node keeps its own log, and this page merges them.", html! {});
    let title = if responded == 0 { "Logs".to_owned() } else { format!("Logs of {}", text::count(responded, "node")) };
    let content = html! {
        (parts::heading(&title, html! {}, ARCHIVE.button(&visit, &[], Look::Plain)))
        (tabs(&visit, false))
        @for source in sources { (trouble(source)) }
        (filter::bar(&visit, &filters))
        @match &found {
            Err(error) => (notice::error(error, html! {})),
            Ok(found) => section.sheet {
                @let rows = found.lines.iter().rev().cloned().collect::<Vec<_>>();
                (Table::new(&visit, "lines", columns(&visit)).without_search().empty(empty).render(&rows))
                @if found.has_more { p.hint { "These are the latest " (text::count(rows.len(), "line")) ". Filters find older ones." } }
            },
        }
    };
    Ok(Page::new("Logs", content).following(None, REFRESH_MS))
}

/// The links to both views; nothing if the visitor may not read the logs of nodes.
pub(super) fn tabs(visit: &Visit, is_output: bool) -> Html {
    let tabs = [
        ("Nodes", visit.to("/logs"), !is_output),
        ("Output of jobs", visit.to("/logs").with("tab", "output"), is_output),
    ];
    html! { @if visit.may(&LOGS) { (parts::tabs("Logs", tabs)) } }
}

fn columns(visit: &Visit) -> Vec<Column<'_, NodeLogLine>> {
    vec![
        Column::time("When", "at", visit, |row: &NodeLogLine| json!(row.at)),
        Column::state("Level", "level", |row: &NodeLogLine| json!(row.level)).cell(|line| match line.level.as_str() {
            "error" => html! { span.state.faulted { "error" } },
            level => state::badge(level),
        }),
        Column::new("Node", "node", |row: &NodeLogLine| json!(row.node)).narrow().wide(),
        Column::new("Message", "message", |row: &NodeLogLine| json!(row.message)).cell(move |line| {
            html! {
                span.line title=(line.target) { (text::short(&line.message, CHARACTERS_MAX)) }
                @if let Some(job) = &line.job {
                    " " a href=(visit.to("/jobs").below(job).with("site", &line.site)) { "Open the job" }
                }
            }
        }),
        Column::new("Site", "site", |row: &NodeLogLine| json!(row.site)).narrow().wide(),
        Column::new("Module", "target", |row: &NodeLogLine| json!(row.target)).hidden(),
    ]
}

/// The reasons why lines of a node or a site may be missing.
fn trouble(source: &NodeLogSource) -> Html {
    let name = html! {
        @if let Some(node) = &source.node { "Node " (text::name(node)) " of site " } @else { "Site " }
        (text::name(&source.site))
    };
    let reason = |reason: &str| text::message(&text::capital(reason));
    html! {
        @if let Some(problem) = &source.problem {
            (notice::warning(html! { (name) " did not respond" }, reason(problem), html! {}))
        }
        @for warning in &source.warnings {
            (notice::warning(html! { (name) " may lack log lines" }, reason(warning), html! {}))
        }
    }
}

fn archives(_: &Visit, result: &LogArchives, _: &Filled) -> Html {
    html! {
        ul.list {
            @for archive in &result.archives {
                li {
                    div {
                        strong { (text::name(&archive.node)) } ": "
                        @match (&archive.problem, &archive.file) {
                            (Some(problem), _) => (text::message(problem)),
                            (None, Some(file)) => { (text::count(archive.files, "file")) " in " span.line { (file) } }
                            (None, None) => "no file is old enough",
                        }
                        @if archive.has_more { ". More old files remain for another archive." }
                    }
                    (state::badge(if archive.problem.is_some() { "failed" } else { "ok" }))
                }
            }
        }
    }
}
