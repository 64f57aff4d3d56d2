//! Prints the plan of a change, follows its progress, and fails unless every service has reached what the plan says.

use std::time::Duration;

use fleet_core::{Error, ErrorKind};
use fleet_operations::services::states::{PlanStatus, ServiceChange, ServiceStatus};
use fleet_operations::services::views::{ReplicaFailure, Service, ServiceOutcome, ServicePlan, ServicePlans};
use fleet_operations::services::{self, Watching, Which};
use futures_util::future::try_join_all;
use serde::Serialize;
use tokio::time::Instant;

use super::{At, WaitFlags};
use crate::error::{Failure, report};
use crate::render::{self, Format};

/// How long the site may be without a leader.
const LEADER_WAIT_MAX: Duration = Duration::from_secs(60);

/// A plan with its result.
#[derive(Serialize)]
struct Outcome {
    #[serde(flatten)]
    plan: ServicePlan,
    status: PlanStatus,
    version: Option<u32>,
    failure: Option<ReplicaFailure>,
}

#[derive(Serialize)]
struct Outcomes {
    services: Vec<Outcome>,
    notices: Vec<String>,
}

pub(super) fn advise() -> Result<(), Error> {
    crate::interruption::advise(
        "The fleet continues by itself. See the progress with `fleetctl service list`.".to_owned(),
    )
}

pub(super) async fn follow(at: At<'_>, plans: ServicePlans, wait: &WaitFlags) -> Result<(), Failure> {
    let (ServicePlans { services, notices }, format) = (plans, at.session.format);
    notices.iter().for_each(|notice| render::say(&format!("notice: {notice}")));
    if format == Format::Table {
        let rows =
            services.iter().map(|plan| vec![plan.service.clone(), plan.change.to_string(), plan.details.join("; ")]);
        render::line(&render::wrapped(&["SERVICE", "CHANGE", "DETAILS"], rows))?;
    }
    let planned = |plan| Outcome { plan, status: PlanStatus::Planned, version: None, failure: None };
    let services = match wait.detach {
        true => services.into_iter().map(planned).collect(),
        false => {
            let all = try_join_all(services.into_iter().map(|plan| follow_one(at, plan)));
            let late = |_| {
                Error::new(ErrorKind::DeadlineExceeded, "the time for waiting is over")
                    .with_next_step("The fleet continues by itself. See the progress with `fleetctl service list`.")
            };
            tokio::time::timeout(wait.timeout.unwrap_or(Duration::MAX), all).await.map_err(late)??
        }
    };
    let outcomes = Outcomes { services, notices };
    if format != Format::Table {
        render::data(format, &outcomes, String::new)?;
    }
    let errors: Vec<Error> = outcomes.services.iter().filter_map(error_of).collect();
    let has_failed = !errors.is_empty();
    errors.into_iter().for_each(|error| _ = report(&error.into()));
    if has_failed { Err(Failure::Printed(ErrorKind::FailedPrecondition)) } else { Ok(()) }
}

/// Prints the notes of one service until it has a result.
async fn follow_one(at: At<'_>, plan: ServicePlan) -> Result<Outcome, Error> {
    let (mut after_revision, mut last_note) = (None, plan.last_note);
    let mut heard_at = Instant::now();
    loop {
        let watching = Watching {
            which: Which::from(plan.service.as_str()),
            after_revision,
            change: Some(plan.change.to_string()),
            deployment: plan.deployment,
        };
        let service = match services::GET.call(at.session.calls_at(at.site, true)?, watching).await {
            Err(error) if error.kind == ErrorKind::NotFound && plan.change == ServiceChange::Remove => {
                render::say(&format!("{} is removed.", plan.service));
                return Ok(Outcome { plan, status: PlanStatus::Completed, version: None, failure: None });
            }
            Err(error) if error.kind.is_retryable() && heard_at.elapsed() < LEADER_WAIT_MAX => {
                tokio::time::sleep(Duration::from_millis(200)).await;
                continue;
            }
            // Somebody has removed it in the meantime.
            Err(error) if error.kind == ErrorKind::NotFound => {
                return Ok(Outcome { plan, status: PlanStatus::Superseded, version: None, failure: None });
            }
            service => service?,
        };
        for note in service.notes.iter().filter(|note| note.number > last_note) {
            render::say(&format!("{}: {}", service.service, note.text));
        }
        (after_revision, heard_at) = (Some(service.revision), Instant::now());
        last_note = service.notes.last().map_or(last_note, |note| note.number);

        let ended = service.outcome.clone().filter(|outcome| outcome.status != PlanStatus::Running);
        if let Some(ServiceOutcome { status, failure }) = ended {
            service
                .warnings
                .iter()
                .for_each(|warning| render::say(&format!("warning: {}: {warning}", service.service)));
            conclusion(&status, &service).iter().for_each(|text| render::say(text));
            return Ok(Outcome { plan, status, version: Some(service.version), failure });
        }
    }
}

fn conclusion(status: &PlanStatus, service: &Service) -> Option<String> {
    let Service { service: name, version, healthy, .. } = service;
    match status {
        PlanStatus::Completed if service.wanted == 0 => {
            Some(format!("{name} has no replicas, so none runs version {version}."))
        }
        PlanStatus::Completed if service.status == ServiceStatus::Completed => {
            Some(format!("{name} has done its work with version {version}."))
        }
        PlanStatus::Completed => Some(format!(
            "{name} runs version {version} with {healthy} healthy replica{}.",
            if *healthy == 1 { "" } else { "s" }
        )),
        PlanStatus::AwaitingPromotion => Some(format!(
            "{name} has a healthy canary. Continue with `fleetctl service promote {name}`, or `fleetctl service rollback {name}`."
        )),
        PlanStatus::Pending => Some(format!("{name} waits until the canary is promoted.")),
        _ => None,
    }
}

/// The exit code, the check's output and the last lines of a failure.
pub(super) fn evidence(failure: &ReplicaFailure) -> String {
    let mut lines = Vec::from_iter(failure.exit_code.map(|code| format!("exit code: {code}")));
    lines.extend(failure.check.iter().map(|check| format!("check: {check}")));
    if !failure.log.is_empty() {
        lines.push("last lines:".to_owned());
        lines.extend(failure.log.iter().map(|line| format!("  {line}")));
    }
    lines.iter().flat_map(|line| ["\n  ", line]).collect()
}

fn error_of(outcome: &Outcome) -> Option<Error> {
    let name = &outcome.plan.service;
    let what = match outcome.status {
        PlanStatus::RolledBack => format!("{name} was rolled back to version {}", outcome.version.unwrap_or_default()),
        PlanStatus::Superseded => format!("another request has changed {name} before this one was done"),
        PlanStatus::Failed if outcome.plan.deployment.is_some() => format!("the deployment of {name} has failed"),
        PlanStatus::Failed => format!("{name} does not have its replicas"),
        _ => return None,
    };
    let why = outcome.failure.as_ref().map(|failure| format!(": {}{}", failure.reason, evidence(failure)));
    let error = Error::new(ErrorKind::FailedPrecondition, what + &why.unwrap_or_default());
    Some(error.with_next_step(format!("Run `fleetctl service get {name}` and `fleetctl service logs {name}`.")))
}
