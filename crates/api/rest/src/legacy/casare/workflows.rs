//! Workflows. A submission deploys a graph or a Serverless Workflow document, and then starts or schedules it.

use fleet_core::{Error, ErrorKind};
use fleet_operations::schedules::views::PutSchedule;
use fleet_operations::workflows::views::Workflow;
use fleet_operations::{schedules, submission, workflows};
use fleet_protocol::methods::Method;
use serde_json::{Value, json};

use super::schedules::warnings;
use super::{native_workflow, now, workflow_id};
use crate::legacy::job::WorkflowName;
use crate::legacy::request::{Reply, Request, invalid, ok};

/// The step after the deployment.
enum Start<'a> {
    Never,
    Now,
    Cron(&'a str),
}

/// The file and the start, from either form of the body.
fn submission(input: &Value) -> Result<(String, Start<'_>), Error> {
    let (definition, trigger, cron, default) = match input.get("workflow_data") {
        Some(definition) => (definition, &input["trigger"]["type"], &input["trigger"]["cron"], Start::Never),
        None => (&input["workflow_json"], &input["trigger_type"], &input["schedule_cron"], Start::Now),
    };
    let unsupported =
        |message: &str, next_step: &str| Error::new(ErrorKind::Unsupported, message).with_next_step(next_step);
    let file = match definition {
        Value::Object(_) => definition.to_string(),
        Value::String(file) => file.clone(),
        _ => return Err(invalid("send the workflow in `workflow_json` or `workflow_data`")),
    };
    let start = match trigger.as_str().unwrap_or_default() {
        _ if trigger.is_null() => default,
        "manual" => default,
        "schedule" | "scheduled" => {
            Start::Cron(cron.as_str().ok_or_else(|| invalid("a schedule needs a cron expression"))?)
        }
        "webhook" => return Err(unsupported("this route creates no webhook", "Run `fleetctl trigger create`.")),
        _ => return Err(invalid("the trigger type must be `manual` or `scheduled`")),
    };
    Ok((file, start))
}

pub(in crate::legacy) async fn submit(request: Request) -> Reply {
    let (file, start) = submission(&request.input)?;
    let priority = request.number("priority", 0..=20)?;
    // Checked first, so that these errors leave no deployed workflow.
    match start {
        Start::Never => {}
        Start::Now => request.calls.admit(Method::FleetSubmit)?,
        Start::Cron(cron) => {
            request.calls.admit(Method::FleetPutSchedule)?;
            request.run(schedules::PREVIEW, json!({ "cron": cron, "count": 1 })).await?;
        }
    }
    let deployed = request.run(workflows::DEPLOY, json!({ "files": [file] })).await?;
    let of_cron = if let Start::Cron(cron) = start { warnings(cron) } else { Vec::new() };
    let warnings: Vec<&String> =
        of_cron.iter().chain(deployed.workflows.iter().flat_map(|one| &one.warnings)).collect();
    let deployed = deployed.workflows.first().map_or("", |deployed| &deployed.workflow);
    let mut input = json!({ "workflow": deployed, "priority": priority });
    let (job, schedule, message) = match start {
        Start::Never => (None, None, "The workflow is deployed."),
        Start::Now => (
            Some(request.run(submission::SUBMIT, input).await?.job_id),
            None,
            "The workflow is deployed and its job is queued.",
        ),
        Start::Cron(cron) => {
            let WorkflowName { namespace, name, .. } = WorkflowName::parse(deployed);
            let name = format!("{namespace}:{name}");
            input["cron"] = cron.into();
            put_schedule(&request, &name, input).await?;
            (None, Some(name), "The workflow is deployed and scheduled.")
        }
    };
    ok(json!({
        "workflow_id": workflow_id(deployed),
        "job_id": job,
        "schedule_id": schedule,
        "status": "success",
        // The original client shows only this text.
        "message": warnings.iter().fold(message.to_owned(), |message, warning| format!("{message} {warning}.")),
        "warnings": warnings,
        "created_at": now().to_string(),
    }))
}

/// A new version of a workflow takes over the schedule of the previous one.
async fn put_schedule(request: &Request, name: &str, mut settings: Value) -> Result<PutSchedule, Error> {
    let mut new = settings.clone();
    new["name"] = name.into();
    settings["schedule"] = name.into();
    match request.run(schedules::CREATE, new).await {
        Err(error) if error.kind == ErrorKind::Conflict => request.run(schedules::SET, settings).await,
        created => created,
    }
}

pub(in crate::legacy) async fn list(request: Request) -> Reply {
    ok(request.run(workflows::LIST, json!({})).await?.workflows.iter().map(view).collect::<Value>())
}

pub(in crate::legacy) async fn get(request: Request) -> Reply {
    ok(view(&request.run(workflows::GET, selected(&request)?).await?))
}

pub(in crate::legacy) async fn delete(request: Request) -> Reply {
    request.run(workflows::DELETE, selected(&request)?).await?;
    ok(json!({ "status": "success", "message": "The workflow is deleted." }))
}

fn selected(request: &Request) -> Result<Value, Error> {
    let id = native_workflow(request.required("workflow_id")?);
    let WorkflowName { namespace, name, version } = WorkflowName::parse(&id);
    if name.is_empty() {
        let error = Error::new(ErrorKind::NotFound, format!("workflow `{id}` does not exist"));
        return Err(error.with_next_step("Use an id of the form `namespace:name:version`."));
    }
    Ok(json!({ "namespace": namespace, "name": name, "version": version }))
}

fn view(workflow: &Workflow) -> Value {
    // A file in YAML stays text.
    let file = workflow.file.as_deref();
    let definition = serde_json::from_str(file.unwrap_or_default()).unwrap_or_else(|_| json!(file));
    json!({
        "workflow_id": workflow_id(&workflow.workflow),
        "workflow_name": workflow.name,
        "workflow_json": definition,
        "version": workflow.version,
        "description": definition["document"]["summary"],
        "created_at": workflow.deployed_at,
        "updated_at": workflow.deployed_at,
    })
}
