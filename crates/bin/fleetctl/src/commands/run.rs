//! `run`: runs a workflow in this process, without a fleet. Nothing is durable: Ctrl-C loses the run.

use std::sync::Arc;

use fleet_core::{Error, ErrorKind, JobId};
use fleet_effects::connections::ConnectionVariables;
use fleet_effects::{Effects, InstalledTools, Options, Proxies, SecretProvider, SecretVariables};
use fleet_workflow::dsl::call::Call;
use fleet_workflow::dsl::task::{Task, TaskKind};
use fleet_workflow::explain::{split_trace, without_trace};
use fleet_workflow::machine::effect::Effect;
use fleet_workflow::machine::event::ErrorObject;
use fleet_workflow::machine::{CompiledWorkflow, INTERPRETER_VERSION, JobContext, Machine};
use fleet_workflow::platform::Platform;

use crate::cli::RunFlags;
use crate::code::read_one_workflow;
use crate::commands::{connector, validate};
use crate::error::{Failure, internal};
use crate::input::read_input;
use crate::progress;
use crate::render::{self, Format};
use crate::runner::{Ended, Runner};

/// The node name that effects get; there is no node.
const NODE_NAME: &str = "local";

pub(crate) async fn run(flags: RunFlags, format: Format) -> Result<(), Failure> {
    let bytes = read_one_workflow(&flags.file).await?;
    let input = read_input(&flags.file, flags.input.as_deref())?;
    let workflow = compile(&flags.file, &bytes, Some(INTERPRETER_VERSION))?;
    if let Some(warning) = platform_warning(workflow.workflow().document.fleet.platform, Platform::OWN) {
        render::say(&render::plain(&format!("{}: warning: {warning}", flags.file)));
    }
    let job_id = JobId::generate();
    let is_approval = |task: &&Task| matches!(task.kind, TaskKind::Call(Call::Approval(_) | Call::Code(_)));
    let asks = workflow.workflow().all_tasks().iter().any(is_approval);
    // A function in another file may call any standard server, so only a workflow without calls needs none.
    let calls = |task: &&Task| match &task.kind {
        TaskKind::Call(Call::Code(code)) => {
            !code.tools.is_empty() || !workflow.workflow().document.fleet.tools.is_empty()
        }
        TaskKind::Call(Call::Http(call)) => call.save_to.is_some() || call.send_file.is_some(),
        kind => matches!(kind, TaskKind::Call(Call::Function(_) | Call::Tool(_))),
    };
    let servers = Vec::from_iter(workflow.workflow().all_tasks().iter().any(calls).then(|| "*".to_owned()));
    let context = JobContext { job_id: job_id.to_string(), runtime_version: env!("CARGO_PKG_VERSION").to_owned() };
    let machine = Machine::start(workflow, context, &input);
    // The workflow runs as its user, so it may use and call everything that the user can.
    let allowed_hosts = vec!["*".to_owned()];
    let every_secret = format!("{}*", fleet_workflow::SECRET_WORD);
    let allowed = Effect::CAPABILITIES.map(str::to_owned).into_iter().chain([every_secret]).collect();
    let secrets: Vec<Arc<dyn SecretProvider>> = vec![Arc::new(SecretVariables::among(std::env::vars_os()))];
    let environment = fleet_effects::BaseEnvironment::of_this_process();
    let engine_variables = fleet_effects::engine_variables(std::env::vars_os());
    let tools = InstalledTools::detect(&servers, &environment, Vec::from_iter(std::env::vars_os())).await;
    let connectors = flags.connectors.iter().map(|path| connector::read(path)).collect::<Result<_, _>>()?;
    let options = Options {
        connections: Some(Arc::new(ConnectionVariables::among(std::env::vars_os(), connectors))),
        tools,
        allowed,
        allowed_hosts,
        nearby_files: true,
        // There is no neighbor to protect, and no setting for programs that wait for each other.
        capacity: fleet_effects::Capacity { programs: u32::MAX, ..fleet_effects::Capacity::of_machine() },
        secrets,
        environment,
        engine_variables,
        proxies: Proxies::among(std::env::vars_os()),
        ..Options::default()
    };
    let effects =
        Effects::new(options).map_err(|error| Error::new(error.kind(), error.to_string()).with_source(error))?;
    let run = Runner::new(machine, effects, job_id, NODE_NAME, flags.verbose, flags.files).run();
    // The lines of tasks show progress already, and a progress line would cover a question at the terminal.
    let ended =
        if flags.verbose || asks { run.await } else { progress::during(&format!("running {}", flags.file), run).await };
    match ended? {
        Ended::Completed(output) => Ok(render::output(format, &output)?),
        Ended::Failed(error) if error.is_cancellation() => {
            let message = format!("the run was interrupted; {}", error.detail.unwrap_or_default());
            Err(Error::new(ErrorKind::FailedPrecondition, render::plain(&message)).into())
        }
        Ended::Failed(error) => {
            if let Some(trace) = error.detail.as_deref().and_then(|detail| split_trace(detail).1) {
                render::say(&format!("{trace}\n"));
            }
            Err(failed(&error).into())
        }
        Ended::Interrupted => Err(Error::new(ErrorKind::FailedPrecondition, "the run was interrupted").into()),
    }
}

fn platform_warning(wanted: Option<Platform>, own: Platform) -> Option<String> {
    let name = match wanted.filter(|wanted| *wanted != own)? {
        Platform::Linux => "Linux",
        Platform::Windows => "Windows",
    };
    Some(format!("the workflow is for {name}, but runs on this machine; use `fleetctl submit` to run it on {name}"))
}

/// Compiles a workflow, for a job that is pinned to `interpreter` or for the oldest version that can run it. On failure it
/// prints every problem of the file on standard error.
pub(super) fn compile(file: &str, bytes: &[u8], interpreter: Option<u32>) -> Result<Arc<CompiledWorkflow>, Failure> {
    let refuse = |problems: &[fleet_workflow::Problem]| {
        problems.iter().for_each(|problem| render::say(&validate::line(file, problem)));
        Failure::Printed(ErrorKind::InvalidInput)
    };
    let mut parsed = fleet_import::parse(bytes).map_err(|problems| refuse(&problems))?;
    if !parsed.warnings.is_empty() {
        return Err(refuse(&fleet_workflow::unsupported(&parsed.workflow)));
    }
    validate::warn(file, &parsed.notes);
    interpreter.into_iter().for_each(|version| parsed.workflow.pin(version));
    let compiled = fleet_workflow::machine::on_big_stack(|| CompiledWorkflow::compile(Arc::new(parsed.workflow)))
        .map_err(|source| internal("start a thread", source))?;
    compiled.map(Arc::new).map_err(|errors| {
        errors.iter().for_each(|error| render::say(&render::plain(&format!("{file}: {error}"))));
        Failure::Printed(ErrorKind::InvalidInput)
    })
}

fn failed(error: &ErrorObject) -> Error {
    let mut message = "the workflow failed".to_owned();
    if let Some(instance) = &error.instance {
        message.push_str(&format!(" at {instance}"));
    }
    if error.title.is_some() || error.detail.is_some() {
        message.push_str(&format!(": {}", without_trace(&error.summary())));
    }
    let status = error.status.to_string();
    // The title of an HTTP error is its status.
    match error.title.as_ref().is_some_and(|title| title.split(' ').next() == Some(&status)) {
        true => message.push_str(&format!(" ({})", error.type_uri)),
        false => message.push_str(&format!(" ({} {status})", error.type_uri)),
    }
    Error::new(ErrorKind::FailedPrecondition, render::plain(&message))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn failure_names_task_and_reason() {
        let mut error = ErrorObject::standard("communication", 503, "busy", "come back");
        error.instance = Some("/do/0/call".to_owned());
        let message = failed(&error).message;
        assert!(message.starts_with("the workflow failed at /do/0/call: busy: come back ("), "{message}");
        assert!(message.ends_with("communication 503)"));
    }

    #[test]
    fn http_error_states_its_status_once() {
        let detail = "GET http://erp/orders returned 503 Service Unavailable: busy";
        let error = ErrorObject::standard("communication", 503, "503 Service Unavailable", detail);
        assert_eq!(failed(&error).message, format!("the workflow failed: {detail} ({})", error.type_uri));
        assert_eq!(crate::commands::follow::summary(&serde_json::json!(error)).as_deref(), Some(detail));
        let other = ErrorObject { detail: Some("come back".to_owned()), ..error };
        assert_eq!(other.summary(), "503 Service Unavailable: come back");
    }

    #[test]
    fn only_another_platform_gets_a_warning() {
        let wanted = [None, Some(Platform::Linux), Some(Platform::Windows)];
        assert_eq!(wanted.map(|wanted| platform_warning(wanted, Platform::Linux).is_some()), [false, false, true]);
    }
}
