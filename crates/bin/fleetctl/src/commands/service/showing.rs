//! The commands of `service` that only read.

use std::time::Duration;

use fleet_core::{Error, ErrorKind};
use fleet_operations::services::views::{Deployment, Replica, Service, Services};
use fleet_operations::services::{self, Listing, Reading, Watching, Which};
use fleet_protocol::text::size;

use super::{At, waiting};
use crate::error::Failure;
use crate::render::{self, minute};
use crate::sections::{paragraphs, table_if_any};
use crate::table::Column;

/// The pause between two requests for new lines.
const FOLLOW_EVERY: Duration = Duration::from_millis(250);
/// Notes that `get` shows.
const NOTES_SHOWN: usize = 10;

const SERVICES: [Column; 9] = [
    Column::name("SERVICE"),
    Column::whole("STATUS"),
    Column::whole("REPLICAS"),
    Column::whole("VERSION"),
    Column::whole("ROLLOUT"),
    Column::whole("CPU").hidden(2),
    Column::whole("MEMORY").hidden(1),
    Column::name("PORTS").hidden(3),
    Column::text("PROGRAM"),
];

const REPLICAS: [Column; 9] = [
    Column::name("REPLICA"),
    Column::name("NODE"),
    Column::whole("VERSION"),
    Column::whole("STATE"),
    Column::whole("RESTARTS"),
    Column::whole("CPUS").hidden(3),
    Column::whole("MEMORY").hidden(2),
    Column::whole("ADDRESS").hidden(1),
    Column::text("DETAIL"),
];

const DEPLOYMENTS: [Column; 8] = [
    Column::whole("DEPLOYMENT"),
    Column::whole("VERSION"),
    Column::whole("STATUS"),
    Column::whole("CAUSE"),
    Column::whole("STARTED UTC").hidden(2),
    Column::name("BY").hidden(1),
    Column::name("PROGRAM"),
    Column::text("FAILURE"),
];

fn percent(value: Option<f64>) -> String {
    value.map(|value| format!("{value:.0} %")).unwrap_or_default()
}

fn counts(service: &Service) -> String {
    format!("{}/{}", service.healthy, service.wanted)
}

pub(super) async fn list(at: At<'_>, namespace: Option<String>, only_unhealthy: bool) -> Result<(), Failure> {
    let mut found = at.run(services::LIST, Listing { namespace, after_revision: None }).await?;
    found.services.retain(|service| !only_unhealthy || service.problem.is_some());
    let row = |service: &Service| {
        vec![
            service.service.clone(),
            service.status.to_string(),
            counts(service),
            service.version.to_string(),
            service.rollout.clone().unwrap_or_default().to_string(),
            percent(service.load.cpu_percent),
            percent(service.load.memory_percent),
            service.ports.join(", "),
            service.program.clone(),
        ]
    };
    Ok(render::data(at.session.format, &found, || render::columns(&SERVICES, found.services.iter().map(row)))?)
}

/// Fails unless the services with these `names` are as they should be.
pub(super) async fn validate(at: At<'_>, names: &[String]) -> Result<(), Failure> {
    let mut found = Services { services: Vec::new(), revision: 0 };
    if names.iter().any(|name| name == "all") {
        found = at.run(services::LIST, Listing::default()).await?;
    } else {
        for name in names {
            let service = at.run(services::GET, Watching::from(Which::from(name.as_str()))).await?;
            found.revision = service.revision;
            found.services.push(service);
        }
    }
    if found.services.is_empty() {
        let error = Error::new(ErrorKind::NotFound, "the site has no services");
        return Err(error.with_next_step("Deploy some with `fleetctl service deploy`.").into());
    }
    let row = |service: &Service| {
        let result = if service.problem.is_none() { "ok" } else { "fail" }.to_owned();
        let detail = service.problem.iter().chain(&service.warnings).cloned().collect::<Vec<_>>().join("; ");
        vec![service.service.clone(), result, counts(service), service.version.to_string(), detail]
    };
    let header = ["SERVICE", "RESULT", "REPLICAS", "VERSION", "DETAIL"];
    render::data(at.session.format, &found, || render::wrapped(&header, found.services.iter().map(row)))?;
    match found.services.iter().all(|service| service.problem.is_none()) {
        true => Ok(()),
        false => Err(Failure::Printed(ErrorKind::FailedPrecondition)),
    }
}

pub(super) async fn get(at: At<'_>, which: Which) -> Result<(), Failure> {
    let service = at.run(services::GET, Watching::from(which)).await?;
    Ok(render::data(at.session.format, &service, || described(&service))?)
}

fn described(service: &Service) -> String {
    let load = &service.load;
    let load = [
        load.cpu_percent.map(|percent| format!("processor {percent:.0} %")),
        load.memory_percent.map(|percent| format!("memory {percent:.0} %")),
        load.requests_per_second.map(|rate| format!("{rate:.1} requests per second")),
    ];
    let mut facts = vec![
        ("Service", service.service.clone()),
        ("Status", format!("{}, {} of {} replicas", service.status, service.healthy, service.wanted)),
        ("Problem", service.problem.clone().unwrap_or_default()),
        ("Version", format!("{}: {}", service.version, service.program)),
        ("Rollout", service.rollout.clone().unwrap_or_default().to_string()),
        ("Ports", service.ports.join(", ")),
        ("For workflows", service.url.clone().unwrap_or_default()),
        ("Resources", service.resources.clone().unwrap_or_default()),
        ("Scaling", service.scaling.clone().unwrap_or_default()),
        ("Load", load.into_iter().flatten().collect::<Vec<_>>().join(", ")),
        ("Warnings", service.warnings.join(" ")),
    ];
    facts.retain(|(_, value)| !value.is_empty());
    let failure = service.history.first().and_then(|last| Some((last.number, last.failure.as_ref()?)));
    let failure = failure.map(|(number, failure)| {
        format!("Deployment {number} has failed: {}{}", failure.reason, waiting::evidence(failure))
    });
    let notes = &service.notes[service.notes.len().saturating_sub(NOTES_SHOWN)..];
    let notes = notes.iter().map(|note| vec![minute(note.at.as_deref()), note.text.clone()]);
    paragraphs([
        render::list(&facts),
        table_if_any(&REPLICAS, service.replicas.iter().map(replica_row)),
        failure.unwrap_or_default(),
        render::wrapped(&["TIME UTC", "EVENT"], notes),
    ])
}

fn replica_row(replica: &Replica) -> Vec<String> {
    vec![
        replica.name.clone(),
        replica.node.clone(),
        replica.version.to_string(),
        replica.state.to_string(),
        replica.restarts.to_string(),
        replica.millicores.map(|used| format!("{:.2}", used as f64 / 1_000.0)).unwrap_or_default(),
        replica.memory_bytes.map(size).unwrap_or_default(),
        replica.address.clone().unwrap_or_default(),
        replica.detail.clone().unwrap_or_default(),
    ]
}

pub(super) async fn file(at: At<'_>, which: Which) -> Result<(), Failure> {
    let found = at.run(services::FILE, which).await?;
    let text = found.file.as_deref().ok_or_else(|| {
        let message = format!("the site has no file for version {} of {}", found.version, found.service);
        Error::new(ErrorKind::NotFound, message).with_next_step(
            "Use your own copy. The site keeps only a whole file that needs no variables and no other files.",
        )
    })?;

    let (namespace, name) = found.service.split_once('/').unwrap_or_default();
    render::say(&format!(
        "To deploy only this service from this file, add `--namespace {namespace} --service {name}`."
    ));
    Ok(render::file(at.session.format, &found, text)?)
}

pub(super) async fn history(at: At<'_>, which: Which) -> Result<(), Failure> {
    let history = at.run(services::HISTORY, which).await?;
    let row = |deployment: &Deployment| {
        vec![
            deployment.number.to_string(),
            deployment.version.to_string(),
            deployment.status.to_string(),
            deployment.cause.clone(),
            minute(deployment.started_at.as_deref()),
            deployment.by.clone(),
            deployment.program.clone(),
            deployment.failure.as_ref().map(|failure| failure.reason.clone()).unwrap_or_default(),
        ]
    };
    Ok(render::data(at.session.format, &history, || {
        render::columns(&DEPLOYMENTS, history.deployments.iter().map(row))
    })?)
}

/// Prints lines until their end, or with `follow` until the reader stops. Without it, missing lines are a failure.
pub(super) async fn logs(at: At<'_>, which: Which, tail: Option<u32>, follow: bool) -> Result<(), Failure> {
    let (mut after, mut missing, mut is_incomplete) = (None, Vec::new(), false);
    loop {
        let reading = Reading { which: which.clone(), tail, after: after.clone() };
        let part = match services::LOGS.call(at.session.calls_at(at.site, after.is_some())?, reading).await {
            Err(error) if follow && after.is_some() && error.kind.is_retryable() => {
                render::say(&format!("warning: {}", error.message));
                tokio::time::sleep(4 * FOLLOW_EVERY).await;
                continue;
            }
            part => part?,
        };
        for problem in part.missing.iter().filter(|problem| !missing.contains(*problem)) {
            render::say(&format!("warning: lines are missing from {problem}"));
            is_incomplete = true;
        }
        for line in &part.lines {
            let mark = if line.stream == "fleet" { "*" } else { "|" };
            let text = || {
                format!(
                    "{} {} {} {mark} {}",
                    line.at.as_deref().unwrap_or_default(),
                    line.replica,
                    line.node,
                    line.text
                )
            };
            if !render::item(at.session.format, line, text)? {
                return Ok(());
            }
        }
        (after, missing) = (Some(part.next), part.missing);
        match (part.has_more, follow) {
            (true, _) => {}
            (false, true) => tokio::time::sleep(FOLLOW_EVERY).await,
            (false, false) if is_incomplete => return Err(Failure::Printed(ErrorKind::Unavailable)),
            (false, false) => return Ok(()),
        }
    }
}
