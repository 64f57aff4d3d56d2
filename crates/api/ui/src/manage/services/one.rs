//! The page of one service: its rollout, replicas, load, output and history.

use fleet_core::Error;
use fleet_operations::services::states::{DeploymentStatus, ReplicaState, RolloutStage};
use fleet_operations::services::views::{Deployment, Replica, ReplicaFailure, Service, ServiceNote};
use fleet_operations::services::{self, Reading, Watching, Which};
use fleet_protocol::text::size;
use maud::{Html, html};
use serde_json::json;

use super::actions::{OPEN_BREAKER, PROMOTE, REMOVE, RESTART, ROLL_BACK, SCALE, UPDATE};
use super::{address, charts, is_changing, refresh_ms, rollback, status};
use crate::action::Look;
use crate::page::Page;
use crate::parts::table::{Column, Table};
use crate::parts::{self, notice, state, text};
use crate::visit::Visit;

/// Lines of output that the page shows.
const LINES: u32 = 200;
/// Characters of a line that are shown.
const CHARACTERS_MAX: usize = 2_000;

pub(in crate::manage) async fn page(visit: Visit) -> Result<Page, Error> {
    let name = format!("{}/{}", visit.segment("namespace"), visit.segment("name"));
    let service = visit.read(services::GET, Watching::from(Which::from(name.as_str()))).await?;
    let (fixed, tab) = ([("service", name.as_str())], visit.query("tab"));
    let buttons = html! {
        (UPDATE.button(&visit, &[fixed[0], ("namespace", visit.segment("namespace"))], Look::Plain))
        (SCALE.button(&visit, &fixed, Look::Plain))
        (RESTART.button(&visit, &fixed, Look::Plain))
        @if !service.ports.is_empty() { (OPEN_BREAKER.button(&visit, &fixed, Look::Plain)) }
        (REMOVE.button(&visit, &fixed, Look::Plain))
    };
    let tabs = [("Replicas", ""), ("Output", "output"), ("History", "history")];
    let tabs = tabs.map(|(label, value)| (label, address(&visit, &name).with("tab", value), tab == value));
    let content = html! {
        (parts::heading(&name, state::badge(status(&service)), buttons))
        (attention(&visit, &service))
        (parts::tabs("Service", tabs))
        @match tab {
            "output" => (output(&visit, &name).await),
            "history" => {
                (parts::sheet("Deployments", deployments(&visit, &service)))
                (parts::sheet("Events", notes(&visit, &service.notes)))
            }
            _ => {
                (parts::sheet("Replicas", replicas(&visit, &service.replicas)))
                div.columns { (parts::sheet("Load", charts::all(&visit, &service))) (parts::sheet("Settings", settings(&service))) }
            }
        }
    };
    Ok(Page::new(format!("Service {name}"), content)
        .following(None, refresh_ms(is_changing(&service) || tab == "output")))
}

/// The rollout, the last failure, and what else is not as it should be.
fn attention(visit: &Visit, service: &Service) -> Html {
    let fixed = [("service", service.service.as_str())];
    let failed = service.history.first().and_then(|last| Some((last, last.failure.as_ref()?)));
    let is_done = |replica: &&Replica| {
        replica.version == service.version && matches!(replica.state, ReplicaState::Healthy | ReplicaState::Exited)
    };
    let done = service.replicas.iter().filter(is_done).count();
    let has_worked =
        service.history.iter().any(|one| one.status == DeploymentStatus::Completed && one.version != service.version);
    html! {
        @if let Some(stage) = &service.rollout {
            @let reason = html! {
                progress value=(done) max=(service.wanted.max(1)) aria-label="Replicas with this version" {}
                div { (done) " of " (service.wanted) " replicas have it and are healthy." }
                @if let Some(note) = service.notes.last() { div { (text::message(&note.text)) } }
            };
            @let buttons = html! {
                @if *stage == RolloutStage::AwaitingPromotion { (PROMOTE.button(visit, &fixed, Look::Main)) }
                @if has_worked && *stage != RolloutStage::RollingBack { (ROLL_BACK.button(visit, &fixed, Look::Plain)) }
            };
            (notice::warning(html! { "Rollout of version " (service.version) ": " (state::word(stage)) }, reason, buttons))
        } @else if let Some(problem) = &service.problem {
            (notice::warning(text::message(&text::capital(problem)), html! {}, html! {}))
        }
        @if let Some((deployment, failure)) = failed {
            @let title = rollback(service).unwrap_or_else(|| format!("Version {} does not work", deployment.version));
            (notice::fault(html! { (title) }, evidence(failure), html! {}))
        }
        @for warning in &service.warnings { (notice::warning(text::message(warning), html! {}, html! {})) }
    }
}

fn evidence(failure: &ReplicaFailure) -> Html {
    html! {
        div { (text::message(&text::capital(&failure.reason))) }
        @if let Some(check) = &failure.check { div { "Check: " (text::name(check)) } }
        @if !failure.log.is_empty() { pre.log tabindex="0" { (failure.log.join("\n")) } }
    }
}

fn replicas(visit: &Visit, replicas: &[Replica]) -> Html {
    let columns = vec![
        Column::new("Replica", "name", |row: &Replica| json!(row.name)),
        Column::state("State", "state", |row: &Replica| json!(row.state)),
        Column::number("Version", "version", |row: &Replica| json!(row.version)),
        Column::new("Node", "node", |row: &Replica| json!(row.node)).narrow().wide(),
        Column::number("Restarts", "restarts", |row: &Replica| json!(row.restarts)).wide(),
        Column::number("Memory", "memoryBytes", |row: &Replica| json!(row.memory_bytes))
            .cell(|replica| html! { (replica.memory_bytes.map(size).unwrap_or_default()) })
            .wide(),
        Column::time("Since", "since", visit, |row: &Replica| json!(row.since)).wide(),
        Column::new("Detail", "detail", |row: &Replica| json!(row.detail)).wide(),
    ];
    Table::new(visit, "replicas", columns).empty(html! { p.quiet { "It has no replicas." } }).render(replicas)
}

fn settings(service: &Service) -> Html {
    let optional = |value: &Option<String>| text::name(value.as_deref().unwrap_or_default());
    parts::facts([
        ("Version", html! { (service.version) }),
        (
            if service.kind == "container" { "Image" } else { "Command" },
            html! { code { (text::name(&service.program)) } },
        ),
        ("Ports", text::name(&service.ports.join(", "))),
        ("For workflows", optional(&service.url)),
        ("Resources", optional(&service.resources)),
        ("Scaling", optional(&service.scaling)),
    ])
}

async fn output(visit: &Visit, name: &str) -> Html {
    let found =
        match visit.read(services::LOGS, Reading { which: Which::from(name), tail: Some(LINES), after: None }).await {
            Ok(found) => found,
            Err(error) => return notice::error(&error, html! {}),
        };
    html! {
        @for missing in &found.missing { (notice::warning(html! { "Lines are missing" }, text::message(&text::capital(missing)), html! {})) }
        section.sheet {
            @if found.lines.is_empty() { p.quiet { "Its replicas have written nothing." } } @else {
                pre.log data-tail tabindex="0" {
                    @for line in &found.lines {
                        span.quiet title=[&line.at] { (line.replica) " " } (text::short(&line.text, CHARACTERS_MAX)) "\n"
                    }
                }
            }
            p.hint { "These are at most " (LINES) " recent lines. " code { "fleetctl service logs --all " (name) } " prints all." }
        }
    }
}

fn deployments(visit: &Visit, service: &Service) -> Html {
    let back = |deployment: &Deployment| {
        let fixed = [("service", service.service.as_str()), ("targetVersion", &deployment.version.to_string())];
        html! { @if deployment.status == DeploymentStatus::Completed && deployment.version != service.version { (ROLL_BACK.button(visit, &fixed, Look::Small)) } }
    };
    let columns = vec![
        Column::new("Version", "version", |row: &Deployment| json!(row.version)).narrow(),
        Column::state("Status", "status", |row: &Deployment| json!(row.status)),
        Column::new("Cause", "cause", |row: &Deployment| json!(row.cause)).narrow().wide(),
        Column::new("Program", "program", |row: &Deployment| json!(row.program)).wide(),
        Column::new("Failure", "failure", |row: &Deployment| {
            json!(row.failure.as_ref().map(|failure| &failure.reason))
        })
        .wide(),
        Column::new("By", "by", |row: &Deployment| json!(row.by)).narrow().wide(),
        Column::time("Started", "startedAt", visit, |row: &Deployment| json!(row.started_at)).wide(),
        Column::buttons(back),
    ];
    Table::new(visit, "deployments", columns).brief().render(&service.history)
}

fn notes(visit: &Visit, notes: &[ServiceNote]) -> Html {
    let columns = vec![
        Column::new("Event", "text", |row: &ServiceNote| json!(row.text))
            .cell(|note| html! { span.whole { (text::message(&note.text)) } }),
        Column::time("When", "at", visit, |row: &ServiceNote| json!(row.at)),
    ];
    Table::new(visit, "events", columns).brief().render(&notes.iter().rev().cloned().collect::<Vec<_>>())
}
