//! Creates, changes and deletes one object with its ordinary operations. None of them ends a pause.

use fleet_core::{Error, ErrorKind};
use fleet_protocol::pb::v1;
use fleet_protocol::pb::v1::catalog_client::CatalogClient;
use serde_json::{Value, json};

use super::fields;
use super::previews::Desired;
use super::reading::{Present, which_variable, which_workflow};
use super::views::{ObjectId, ObjectKind};
use crate::calls::Calls;
use crate::state::variables;
use crate::submission::Source;
use crate::workflows::views::DeployedWorkflow;
use crate::{parse, queues, schedules, triggers, workflows};

/// Deploys the file of `desired` without its `start`, which has a step of its own. Returns the problem with its schedule, if there is one.
/// If `desired` is stopped, a schedule that the deployment creates is paused.
pub(super) async fn deploy(
    calls: &Calls,
    desired: &Desired,
    warnings: &mut Vec<String>,
) -> Result<Option<String>, Error> {
    let files = vec![desired.file.clone()];
    let request = v1::DeployRequest { files, applies_starts: true, pauses_schedules: desired.is_stopped };
    let response = calls.fleet_once(CatalogClient::deploy, request).await?;

    let unconfirmed = response.workflows.iter().filter(|one| one.copy_unconfirmed);
    warnings.extend(unconfirmed.map(|one| format!("{}: {}", one.workflow, DeployedWorkflow::COPY_UNCONFIRMED)));
    Ok(response.workflows.into_iter().map(|one| one.schedule_error).find(|problem| !problem.is_empty()))
}

pub(super) async fn put(
    calls: &Calls,
    id: &ObjectId,
    desired: &Desired,
    present: Option<&Present>,
    warnings: &mut Vec<String>,
) -> Result<(), Error> {
    let mut input = desired.fields.clone();
    let mut clear = Vec::new();
    for (name, value) in
        present.iter().flat_map(|one| &one.fields).filter(|(name, _)| !desired.fields.contains_key(*name))
    {
        input.extend(fields::removal(id.kind, name, value).map(|removal| (name.clone(), removal)));
        clear.extend(parse::<queues::Clearable>(json!(if name == "rateCount" { "rate" } else { name.as_str() })).ok());
    }
    if input.contains_key("on") {
        input.shift_remove("input");
    }

    let calls = calls.clone().without_flags();
    let name = id.name.clone();
    let input = json!(input);
    let source = Source { bytes: Some(desired.file.clone()), ..Source::default() };
    match (id.kind, present) {
        // A schedule in the file has a step of its own, which tries again and reports a problem.
        (ObjectKind::Workflow, _) => match deploy(&calls, desired, warnings).await?.filter(|_| !desired.has_schedule) {
            None => Ok(()),
            Some(problem) => Err(Error::new(
                ErrorKind::FailedPrecondition,
                format!("the schedule of its earlier version remains: {problem}"),
            )
            .with_next_step("Delete it with `fleetctl schedule delete`.")),
        },
        (ObjectKind::Variable, _) => {
            let new = variables::NewValue { which: which_variable(&name), value: input["value"].clone() };
            variables::SET.call(calls, new).await.map(drop)
        }
        (ObjectKind::Queue, None) => {
            queues::CREATE.call(calls, queues::New { name, rules: parse(input)? }).await.map(drop)
        }
        (ObjectKind::Queue, Some(_)) => {
            queues::SET.call(calls, queues::Change { queue: name, rules: parse(input)?, clear }).await.map(drop)
        }
        (ObjectKind::Schedule, None) => {
            let new = schedules::New { name, source, settings: parse(input)? };
            Box::pin(schedules::create_paused_if(&calls, new, desired.is_stopped)).await.map(drop)
        }
        (ObjectKind::Schedule, Some(_)) => schedules::SET
            .call(calls, schedules::Change { schedule: name, source, settings: parse(input)? })
            .await
            .map(drop),
        (ObjectKind::Trigger, None) => {
            let new = triggers::New { name, source, settings: trigger_settings(desired, input)? };
            triggers::create_with(&calls, new, beginning(desired)?).await.map(drop)
        }
        (ObjectKind::Trigger, Some(_)) => {
            let settings = trigger_settings(desired, input)?;
            triggers::SET.call(calls, triggers::Change { trigger: name, source, settings }).await.map(drop)
        }
    }
}

fn beginning(trigger: &Desired) -> Result<triggers::Beginning, Error> {
    let listed = trigger.schedule.as_ref();
    let schedule = listed.map(|fields| parse::<schedules::Settings>(json!(fields))).transpose()?;
    Ok(triggers::Beginning {
        schedule: schedule.map(Into::into),
        is_disabled: trigger.is_stopped,
        is_schedule_paused: listed.is_some_and(|listed| fields::stops(ObjectKind::Schedule, listed)),
    })
}

/// Pauses a queue or a schedule, or disables a trigger.
pub(super) async fn stop(calls: &Calls, id: &ObjectId) -> Result<(), Error> {
    let calls = calls.clone();
    let name = id.name.clone();
    match id.kind {
        ObjectKind::Variable | ObjectKind::Workflow => Ok(()),
        ObjectKind::Queue => queues::PAUSE.call(calls, queues::Which { queue: name }).await.map(drop),
        ObjectKind::Trigger => triggers::DISABLE.call(calls, triggers::Which { trigger: name }).await.map(drop),
        ObjectKind::Schedule => schedules::PAUSE.call(calls, schedules::Which { schedule: name }).await.map(drop),
    }
}

fn trigger_settings(desired: &Desired, input: Value) -> Result<triggers::Settings, Error> {
    Ok(triggers::Settings {
        poll: None,
        poll_file: desired.poll_file.clone(),
        secret: desired.secret.clone(),
        ..parse(input)?
    })
}

pub(super) async fn delete(calls: &Calls, id: &ObjectId) -> Result<(), Error> {
    let calls = calls.clone();
    let name = id.name.clone();
    match id.kind {
        ObjectKind::Variable => variables::DELETE.call(calls, which_variable(&name)).await.map(drop),
        ObjectKind::Queue => queues::DELETE.call(calls, queues::Which { queue: name }).await.map(drop),
        ObjectKind::Workflow => workflows::DELETE.call(calls, which_workflow(&name)).await.map(drop),
        ObjectKind::Trigger => triggers::DELETE.call(calls, triggers::Deletion::of(name)).await.map(drop),
        ObjectKind::Schedule => {
            schedules::DELETE.call(calls, schedules::Discarding { schedule: name, discard: 0 }).await.map(drop)
        }
    }
}
