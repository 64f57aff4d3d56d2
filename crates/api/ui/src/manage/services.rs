//! The list of services, with the circuit breakers.

mod actions;
mod charts;
pub(super) mod one;

use fleet_core::Error;
use fleet_operations::services::breakers;
use fleet_operations::services::states::{BreakerState, DeploymentStatus, RolloutStage, ServiceStatus};
use fleet_operations::services::views::{Breaker, Service};
use fleet_operations::{Nothing, services};
use maud::{Html, html};
use serde_json::json;

pub(super) use self::actions::ACTIONS;
use self::actions::{CLOSE_BREAKER, DEPLOY, OPEN_BREAKER};
use crate::action::Look;
use crate::address::Address;
use crate::page::Page;
use crate::parts::table::{Column, Table};
use crate::parts::{self, notice, text, time};
use crate::visit::Visit;

/// How often a page is read again during a rollout and otherwise, milliseconds.
const REFRESH_MS: (u32, u32) = (1_000, 5_000);
/// Most services on the overview.
const TROUBLES_MAX: usize = 3;

fn refresh_ms(is_changing: bool) -> u32 {
    if is_changing { REFRESH_MS.0 } else { REFRESH_MS.1 }
}

fn is_changing(service: &Service) -> bool {
    service.rollout.is_some() || service.replicas.len() != service.wanted as usize || service.healthy != service.wanted
}

/// The status of `service` for people. Its first replicas are not unhealthy while they start.
fn status(service: &Service) -> &str {
    let is_first = service.history.first().is_some_and(|last| last.number == 1 && last.ended_at.is_none());
    if is_first && service.status == ServiceStatus::Unhealthy { "starting" } else { service.status.as_str() }
}

/// What has become of `service`, if its last deployment was rolled back.
fn rollback(service: &Service) -> Option<String> {
    let failed = service.history.first().filter(|last| last.status == DeploymentStatus::RolledBack)?.version;
    Some(format!("Version {failed} failed. Rolled back to version {}, which is {}", service.version, service.status))
}

/// Why somebody should look at `service`.
fn problem(service: &Service) -> Option<String> {
    service.problem.clone().or_else(|| rollback(service))
}

/// The page of `service`, which is `namespace/name`.
fn address(visit: &Visit, service: &str) -> Address {
    service.split('/').fold(visit.to("/services"), Address::below)
}

fn percent(value: Option<f64>) -> Html {
    html! { @if let Some(value) = value { (format!("{value:.0} %")) } }
}

/// A line for the overview about each of the first services that somebody should look at.
pub(crate) async fn troubles(visit: &Visit) -> Html {
    let all = visit.glance(services::LIST, services::Listing::default()).await.map(|found| found.services);
    let settled =
        all.iter().flatten().filter(|one| one.wanted > 0 && matches!(one.rollout, None | Some(RolloutStage::Paused)));
    html! {
        @for (service, problem) in settled.filter_map(|one| Some((one, problem(one)?))).take(TROUBLES_MAX) {
            @let title = html! { "Service " a href=(address(visit, &service.service)) { (text::name(&service.service)) } };
            (notice::warning(title, text::message(&text::capital(&problem)), html! {}))
        }
    }
}

pub(super) async fn list(visit: Visit) -> Result<Page, Error> {
    let all = visit.read(services::LIST, services::Listing::default()).await?.services;
    let breakers = visit.glance(breakers::LIST, Nothing {}).await.map(|found| found.breakers).unwrap_or_default();
    let columns = vec![
        Column::new("Service", "service", |row: &Service| json!(row.service)),
        Column::state("Status", "status", |row: &Service| json!(status(row))),
        Column::number("Replicas", "healthy", |row: &Service| json!(row.healthy))
            .cell(|service| html! { (service.healthy) " of " (service.wanted) }),
        Column::number("Version", "version", |row: &Service| json!(row.version)).wide(),
        Column::number("Processor", "cpuPercent", |row: &Service| json!(row.load.cpu_percent))
            .cell(|service| percent(service.load.cpu_percent))
            .wide(),
        Column::number("Memory", "memoryPercent", |row: &Service| json!(row.load.memory_percent))
            .cell(|service| percent(service.load.memory_percent))
            .wide(),
        Column::new("Program", "program", |row: &Service| json!(row.program)).wide(),
        Column::new("Problem", "problem", |row: &Service| json!(problem(row))).wide(),
    ];
    let hint = "A service keeps processes or containers running. Deploy a Compose file here, or with `fleetctl service deploy`.";
    let table = Table::new(&visit, "services", columns)
        .link(|service| address(&visit, &service.service))
        .empty(notice::empty("No services yet", hint, html! {}));
    let unwell = all.iter().filter(|service| problem(service).is_some()).count();
    let title = super::answer(all.len(), "service", &[(unwell, "to look at")]);
    let content = html! {
        (parts::heading(&title, html! {}, DEPLOY.button(&visit, &[], Look::Main)))
        section.sheet { (table.render(&all)) }
        @if !breakers.is_empty() { (parts::sheet("Circuit breakers", breaker_table(&visit, &breakers))) }
    };
    Ok(Page::new("Services", content).following(None, refresh_ms(all.iter().any(is_changing))))
}

fn breaker_table(visit: &Visit, breakers: &[Breaker]) -> Html {
    let rule = |breaker: &Breaker| match breaker.failures {
        Some(failures) => format!("after {failures} failures, for {}", time::took(breaker.open_ms)),
        None => "by hand".to_owned(),
    };
    let columns = vec![
        Column::new("Target", "target", |row: &Breaker| {
            json!(if row.target == "*" { "all services" } else { &row.target })
        }),
        Column::state("State", "state", |row: &Breaker| json!(row.state)),
        Column::new("Opens", "opens", move |row: &Breaker| json!(rule(row))).wide(),
        Column::new("Tripped on", "trippedOn", |row: &Breaker| json!(row.tripped_on)).wide(),
        Column::buttons(|breaker: &Breaker| {
            let action = if breaker.state == BreakerState::Closed { OPEN_BREAKER } else { CLOSE_BREAKER };
            action.button(visit, &[(&breaker.kind, &breaker.target)], Look::Small)
        }),
    ];
    Table::new(visit, "breakers", columns).brief().render(breakers)
}
