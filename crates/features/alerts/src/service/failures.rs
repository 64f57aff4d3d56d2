//! Creates, lists and deletes the rules about failed jobs.

use fleet_core::{Error, ErrorKind};
use fleet_model::jobs::runs;
use fleet_model::queues::record::DEFAULT_QUEUE;
use fleet_model::{queues, schedules};
use fleet_protocol::pb::v1;
use fleet_site_access::{documents, not_found, read_failed};
use fleet_store::StateReader;

use crate::alerting::{Alerting, all};
use crate::failures::{FailureRule, Subject};
use crate::limits::{FAILURE_RULES_MAX, NAME_BYTES_MAX, TITLE_BYTES_MAX};
use crate::text::{invalid, required};

pub(super) async fn put(alerting: &Alerting, request: v1::FailureRule) -> Result<v1::FailureRule, Error> {
    let rule = rule_of(request)?;
    let mut batch = alerting.batch().await?;
    if let Some(missing) = missing_part(alerting, &batch.state, &rule)? {
        return Err(missing);
    }
    if let Some(known) = documents::get::<FailureRule>(&batch.state, &rule.key())? {
        return Ok(view(known.value));
    }
    if documents::count::<FailureRule>(&batch.state)? >= FAILURE_RULES_MAX {
        let message = format!("the site has {FAILURE_RULES_MAX} notifications about failures");
        return Err(Error::new(ErrorKind::ResourceExhausted, message)
            .with_next_step("Remove some with `fleetctl alert notification remove`."));
    }
    let schedule = schedules::schedule(&batch.state, &rule.name).map_err(read_failed)?;
    let times_seen = schedule.filter(|_| rule.kind == Subject::Schedule).as_ref().map_or(0, crate::unstarted::times_of);
    let rule = FailureRule { position: runs::last(&batch.state).map_err(read_failed)?, times_seen, ..rule };
    batch.put(&rule.key(), &rule)?;
    batch.commit().await?;
    alerting.wake.send_replace(());
    Ok(view(rule))
}

pub(super) fn list(
    alerting: &Alerting,
    wanted: &v1::ListFailureRulesRequest,
) -> Result<v1::ListFailureRulesResponse, Error> {
    let kind = (!wanted.kind.is_empty()).then(|| subject_of(&wanted.kind)).transpose()?;
    alerting.refresh()?;
    let (state, mut rules) = (alerting.site.reader()?, Vec::new());
    for rule in all::<FailureRule>(&state)? {
        if kind.is_none_or(|kind| kind == rule.kind) && (wanted.name.is_empty() || wanted.name == rule.name) {
            let problem = missing_part(alerting, &state, &rule)?.map(|missing| missing.message).unwrap_or_default();
            rules.push(v1::FailureRule { problem, ..view(rule) });
        }
    }
    rules.sort_by_cached_key(|rule| (rule.kind.clone(), rule.name.clone(), rule.receiver.clone()));
    Ok(v1::ListFailureRulesResponse { rules, has_links: alerting.settings().link.is_some() })
}

pub(super) async fn delete(alerting: &Alerting, request: v1::FailureRule) -> Result<v1::FailureRule, Error> {
    let rule = rule_of(request)?;
    let mut batch = alerting.batch().await?;
    let known = batch.delete::<FailureRule>(&rule.key())?.ok_or_else(|| {
        let FailureRule { kind, name, receiver, .. } = &rule;
        Error::new(
            ErrorKind::NotFound,
            format!("receiver `{receiver}` is not notified about {} `{name}`", kind.as_str()),
        )
        .with_next_step("`fleetctl alert notification list` shows the notifications.")
    })?;
    batch.commit().await?;
    Ok(view(known))
}

fn subject_of(kind: &str) -> Result<Subject, Error> {
    Subject::parse(kind).ok_or_else(|| invalid("the kind must be workflow, queue or schedule"))
}

fn rule_of(request: v1::FailureRule) -> Result<FailureRule, Error> {
    Ok(FailureRule {
        kind: subject_of(&request.kind)?,
        name: required("name", &request.name, TITLE_BYTES_MAX)?,
        receiver: required("receiver", &request.receiver, NAME_BYTES_MAX)?,
        by: request.by,
        position: 0,
        notified_at: None,
        pause_ms: 0,
        times_seen: 0,
    })
}

/// The error about the subject or the receiver of `rule`, if one of them does not exist.
fn missing_part(alerting: &Alerting, state: &StateReader, rule: &FailureRule) -> Result<Option<Error>, Error> {
    let (kind, name) = (rule.kind.as_str(), rule.name.as_str());
    let exists = match rule.kind {
        Subject::Workflow => name.split_once('/').is_some_and(|(space, name)| alerting.host.has_workflow(space, name)),
        Subject::Queue => name == DEFAULT_QUEUE || queues::queue(state, name).map_err(read_failed)?.is_some(),
        Subject::Schedule => schedules::schedule(state, name).map_err(read_failed)?.is_some(),
    };
    if !exists {
        let form = if rule.kind == Subject::Workflow { " Write `namespace/name`, without a version." } else { "" };
        return Ok(Some(
            not_found(kind, name).with_next_step(format!("`fleetctl {kind} list` shows the names.{form}")),
        ));
    }
    Ok(alerting.settings().receiver(&rule.receiver).is_none().then(|| super::receivers::missing(&rule.receiver)))
}

fn view(FailureRule { kind, name, receiver, by, notified_at, .. }: FailureRule) -> v1::FailureRule {
    let (kind, notified_ms) = (kind.as_str().to_owned(), notified_at.unwrap_or_default().0);
    v1::FailureRule { name, kind, receiver, by, notified_ms, problem: String::new() }
}
