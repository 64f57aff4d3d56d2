//! `run: shell`, `run: script` and `run: container`: child processes, each with its own guard.
//!
//! The source of a script may be an `http` or `https` URI at a host in [`Options::allowed_hosts`], or a `file` URI. A
//! `file` URI may name any file that the script could read itself.

mod batch_file;
mod captured;
mod code_process;
mod container;
mod engine;
mod guarded;
mod guards;
mod live;
mod log;
mod outcome;
mod plan;
mod python_text;
mod resident;
mod server_process;
pub mod supervised;
mod tool_server;
mod windows_shell;

use std::collections::BTreeMap;
use std::io;
use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use fleet_core::limits::PROCESS_OUTPUT_BYTES_MAX;
use fleet_core::{JobId, Timestamp};
use fleet_effect_api::{Budget, EffectContext, EffectReport, Grace, Interruption};
use fleet_workflow::machine::effect::{ProcessRequest, Program, ScriptSource};
use fleet_workflow::machine::event::{ErrorObject, Outcome, ProcessWarning};
use parking_lot::Mutex;
use serde_json::Value;
use tokio::sync::watch;
use tokio::time::Instant;

use crate::effects::{Options, Stop, stopped, while_allowed};
use crate::files::{File, LocalFiles};
use crate::guard::protocol::{Ending, Launch, Stream};
use crate::guard::removal;
use crate::http::HttpClient;
use crate::mcp::Session;
use crate::platform::{Account, HAS_STOP_SIGNAL};
use crate::sandbox::Sandbox;
use crate::secrets::Mask;
pub(crate) use code_process::{CodeProcess, CodeRole, ProcessIds, Written, broken};
pub use container::engine_variables;
use engine::Engine;
use guarded::{ChildEvent, Guarded};
pub(crate) use guards::Guards;
use live::LiveOutput;
pub use live::{OutputReceiver, ProcessRun};
pub(crate) use log::EffectLog;
use plan::EffectIdentity;
pub(crate) use plan::Server;
pub use plan::program_of;
pub(crate) use server_process::ServerProcess;

/// Time for a tool server to exit by itself after its call.
const EXIT_TIMEOUT: Duration = Duration::from_secs(2);

/// Starts child processes and keeps a list of those that outlive their task.
#[derive(Debug)]
pub(crate) struct Processes {
    options: Options,
    http: HttpClient,
    local: LocalFiles,
    engine: Engine,
    pub(crate) guards: Guards,
    /// The places for the programs that tasks wait for.
    pub(crate) places: Budget,
    detached: Arc<Mutex<Detached>>,
}

/// Processes that outlive their task. Sending `true` ends a process. Its receiver is dropped when it has exited.
#[derive(Debug, Default)]
struct Detached {
    next: u64,
    running: BTreeMap<u64, (JobId, watch::Sender<bool>)>,
}

impl Processes {
    /// No processes yet.
    pub(crate) fn new(options: &Options, http: HttpClient) -> Self {
        let (local, engine) = (LocalFiles::new(options), Engine::default());
        let places = Budget::new(options.capacity.programs);
        let guards = Guards::new(options.guard_dir.clone());
        Self { options: options.clone(), http, local, engine, guards, places, detached: Arc::default() }
    }

    /// The name of the robot's site.
    pub(crate) fn site(&self) -> &str {
        &self.options.site
    }

    pub(crate) fn sandbox(&self) -> Option<&Sandbox> {
        self.options.sandbox.as_deref()
    }

    /// Whether the kernel confines the programs of jobs that have a folder.
    pub(crate) fn are_confined(&self) -> bool {
        self.sandbox().is_some_and(Sandbox::is_enforced)
    }

    /// The user of jobs, if that is not the node's own.
    pub(crate) fn user(&self) -> Option<&Account> {
        self.options.user.as_ref()
    }

    /// Whether a detached process of `job` runs.
    pub(crate) fn has_detached(&self, job: JobId) -> bool {
        self.detached.lock().running.values().any(|(owner, _)| *owner == job)
    }

    /// Removes the containers that guards of an earlier run left.
    pub(crate) async fn remove_left(&self) {
        if let Some(guard_dir) = &self.options.guard_dir {
            removal::remove_pending(guard_dir, &self.engine_environment()).await;
        }
    }

    /// Removes the containers whose time to stay after their exit has passed at `now`.
    pub(crate) async fn remove_due(&self, now: Timestamp) {
        if let Some(guard_dir) = &self.options.guard_dir {
            removal::remove_due(guard_dir, &self.engine_environment(), now).await;
        }
    }

    pub(crate) async fn reaches_engine(&self) -> bool {
        self.engine.responds(&self.options, &self.engine_environment()).await
    }

    fn engine_environment(&self) -> Vec<(String, String)> {
        let mut variables = plan::base_environment(&self.options);
        variables.extend(self.options.engine_variables.iter().cloned());
        variables
    }

    /// Runs `request`: to its end, or only to its start if the task does not await it. `mask` removes secrets from the
    /// output.
    pub(crate) async fn run(&self, context: EffectContext, request: &ProcessRequest, mask: &Mask) -> EffectReport {
        // The plan comes second, because it has the end of the lease.
        let plan = async {
            let place = self.places.take(context.job, u32::from(request.awaits)).await;
            self.plan(&context, request, mask).await.map(|launch| (launch, place))
        };
        let (launch, _place) = match while_allowed(context.clone(), context.deadline, plan).await {
            Ok(Ok(planned)) => planned,
            Ok(Err(error)) => return EffectReport::of(Outcome::Err(error)),
            Err(stop) => return stop.report(),
        };
        if request.awaits {
            self.run_attached(context, request, launch, mask).await
        } else {
            self.detach(context, launch).await
        }
    }

    /// Reports `line` as if a process had printed it.
    pub(crate) fn log(&self, context: &EffectContext, line: &str) -> EffectReport {
        let mask = Mask::default();
        let mut log = self.begin_log(context, &mask);
        log.add(Stream::Stdout, line.as_bytes());
        log.finish(EffectReport::of(Outcome::Ok(Value::Null)), &mask)
    }

    /// An empty log for the effect of `context`.
    pub(crate) fn begin_log(&self, context: &EffectContext, mask: &Mask) -> EffectLog {
        EffectLog::begin(self.options.output.as_ref(), context, mask)
    }

    /// Ends the detached processes of `job`, or all, and waits until they have exited.
    pub(crate) async fn end_detached(&self, job: Option<JobId>) {
        let ending: Vec<_> = self
            .detached
            .lock()
            .running
            .values()
            .filter(|(owner, _)| job.is_none_or(|job| job == *owner))
            .map(|(_, end)| end.clone())
            .collect();
        for end in &ending {
            end.send_replace(true);
        }
        for end in ending {
            end.closed().await;
        }
    }

    async fn plan(
        &self,
        context: &EffectContext,
        request: &ProcessRequest,
        mask: &Mask,
    ) -> Result<Launch, ErrorObject> {
        let key = context.key();
        let workplace = context.workplace.as_deref();
        let mut with_volumes = None;
        let found = match &request.program {
            Program::Script { source: ScriptSource::Code(code), .. } => Some(code.clone()),
            Program::Script { source: ScriptSource::Uri { uri, authentication }, .. } => {
                let authentication = authentication.as_ref();
                let file = File { uri, authentication, bytes_max: PROCESS_OUTPUT_BYTES_MAX };
                let bytes = file.read(&self.http, &self.local.at(workplace), &key, mask).await?;
                let code = String::from_utf8(bytes);
                Some(code.map_err(|_| file.unreadable("the script is not UTF-8 text".to_owned()))?)
            }
            Program::Container(container) => {
                plan::require_linux("containers")?;
                let local = self.local.at(workplace);
                let mut container = container.clone();
                for (source, target) in &mut container.volumes {
                    *source = local.volume(source, target).await?;
                }
                with_volumes = Some(ProcessRequest { program: Program::Container(container), ..request.clone() });
                Some(self.engine.client(&self.options, &self.engine_environment()).await?)
            }
            Program::Shell { .. } | Program::WindowsShell { .. } => None,
        };
        let identity =
            EffectIdentity { key: &key, job: &context.job.to_string(), node_name: &context.node_name, workplace };
        plan::launch(&self.options, &identity, with_volumes.as_ref().unwrap_or(request), found, context.lease.end())
    }

    async fn run_attached(
        &self,
        context: EffectContext,
        request: &ProcessRequest,
        launch: Launch,
        mask: &Mask,
    ) -> EffectReport {
        let mut guarded = match Guarded::start(&self.guards, launch).await {
            Ok(guarded) => guarded,
            Err(error) => return EffectReport::of(Outcome::Err(guard_error(&error))),
        };
        let decode = outcome::decoding(context.interpreter);
        let of_output = mask.for_converted(request.encoding.stated());
        guarded.live = LiveOutput::begin(self.options.output.as_ref(), &context, &of_output);
        let (stop, ended) = supervise(&mut guarded, context, None).await;
        let (stdout, stderr) = (guarded.stdout.finish(&of_output), guarded.stderr.finish(&of_output));
        let mut report = match (stop, ended) {
            (Some(stop), _) => stop.report(),
            (None, Ok(ending)) => {
                let not_run = container::not_run(request, &ending, &stderr.bytes, decode);
                let outcome = || outcome::outcome(request.returns, &ending, &stdout.bytes, &stderr.bytes, decode);
                EffectReport::of(not_run.unwrap_or_else(outcome))
            }
            (None, Err(error)) => EffectReport::of(Outcome::Err(guard_error(&error))),
        };

        if matches!(report.outcome, Ok(Outcome::Ok(_)))
            && let Err(error) = outcome::check_text(request, &stdout.bytes, &stderr.bytes)
        {
            report.outcome = Ok(Outcome::Err(error));
        }
        if matches!(report.outcome, Ok(Outcome::Ok(_))) {
            report.warnings = std::mem::take(&mut guarded.warnings);
            if python_text::may_be_misread(request, &stdout.bytes) {
                report.warnings.push(ProcessWarning::PythonEncoding);
            }
        }
        (report.stdout_tail, report.stderr_tail) = (stdout.log_tail(), stderr.log_tail());
        (report.stdout, report.stderr) = (stdout.into_log(), stderr.into_log());
        // PowerShell wraps lists and messages at the width of its console.
        if matches!(request.program, Program::WindowsShell { .. }) {
            mask.warn_of_wrapped(&mut report);
        }
        report
    }

    /// Starts a process that the task does not await. It ends by itself, or with its job, its lease or this process.
    async fn detach(&self, mut context: EffectContext, launch: Launch) -> EffectReport {
        let Some((number, end)) = self.admit(context.job) else {
            let detail = format!(
                "{} processes with `await: false` are running already: wait until some have ended",
                self.options.detached_max
            );
            return EffectReport::of(Outcome::Err(ErrorObject::standard("runtime", 500, "too many processes", detail)));
        };
        let decode = outcome::decoding(context.interpreter);
        let entry = DetachedEntry { list: self.detached.clone(), number, _held: end.clone() };
        context.cancelled = end;
        context.grace = Grace::NEVER;
        context.deadline = None;
        let started = async {
            let mut guarded = Guarded::start(&self.guards, launch).await?;
            guarded.next_event().await.map(|event| (guarded, event))
        };
        match started.await {
            Ok((mut guarded, ChildEvent::Started | ChildEvent::Output)) => {
                // Keeps the entry in the list until the process has exited.
                tokio::spawn(async move {
                    let _entry = entry;
                    if let (_, Err(error)) = supervise(&mut guarded, context, None).await {
                        tracing::warn!(%error, "the guard of a detached process failed");
                    }
                });
                EffectReport::of(Outcome::Ok(Value::Null))
            }
            Ok((_, ChildEvent::Ended(ending))) => {
                let returns = fleet_workflow::machine::effect::ProcessReturn::None;
                EffectReport::of(outcome::outcome(returns, &ending, b"", b"", decode))
            }
            Err(error) => EffectReport::of(Outcome::Err(guard_error(&error))),
        }
    }

    /// Adds a process to the list, unless the list is full.
    fn admit(&self, job: JobId) -> Option<(u64, watch::Receiver<bool>)> {
        let mut detached = self.detached.lock();
        if detached.running.len() >= self.options.detached_max {
            return None;
        }
        let (sender, receiver) = watch::channel(false);
        let number = detached.next;
        detached.next += 1;
        detached.running.insert(number, (job, sender));
        Some((number, receiver))
    }
}

/// An entry in the list of detached processes, removed when dropped.
struct DetachedEntry {
    list: Arc<Mutex<Detached>>,
    number: u64,
    /// `end_detached` waits until this is dropped.
    _held: watch::Receiver<bool>,
}

impl Drop for DetachedEntry {
    fn drop(&mut self) {
        self.list.lock().running.remove(&self.number);
    }
}

/// Passes lease renewals to the guard until the child and its descendants have exited.
///
/// When the effect must stop, this waits until the guard confirms that all processes have exited, so that no running
/// process is reported as ended. With a `session`, this exchanges its messages with the child, and then gives the child
/// time to exit.
async fn supervise(
    guarded: &mut Guarded,
    context: EffectContext,
    mut session: Option<&mut Session<'_>>,
) -> (Option<Stop>, io::Result<Ending>) {
    let mut lease = context.lease.clone();
    let deadline = context.deadline;
    // A tool server gets no signal, because its call may still complete.
    let mut grace = if HAS_STOP_SIGNAL && session.is_none() { context.grace.clone() } else { Grace::NEVER };
    let mut is_signalled = false;
    let stop = stopped(context, deadline);
    tokio::pin!(stop);
    let mut stopped_by = None;
    let mut exit_timeout = pin!(tokio::time::sleep(Duration::MAX));
    loop {
        tokio::select! {
            event = guarded.next_event() => match event {
                Ok(ChildEvent::Started) => {}
                Ok(ChildEvent::Output) => {
                    let Some(open) = session.as_deref_mut() else { continue };
                    let messages = open.next_messages(guarded.stdout.bytes());
                    if !messages.is_empty() {
                        guarded.write(messages).await;
                    }
                    if open.is_done() {
                        session = None;
                        guarded.close_input().await;
                        exit_timeout.as_mut().reset(Instant::now() + EXIT_TIMEOUT);
                    }
                }
                Ok(ChildEvent::Ended(ending)) => {
                    // The guard checks the clock itself and may notice the end of the lease first. After a shutdown, the outcome
                    // is just as unknown.
                    let lease_ended = Stop::Interrupted(Interruption::LeaseEnded);
                    let is_lost = matches!(ending, Ending::LeaseEnded | Ending::ShutDown);
                    let stop = stopped_by.or_else(|| is_lost.then_some(lease_ended));
                    // After the signal, even the exit code 0 does not show that the work is complete.
                    return (stop.or(is_signalled.then_some(Stop::InGrace)), Ok(ending));
                }
                Err(error) => return (stopped_by, Err(error)),
            },
            end = lease.renewed() => guarded.renew(end).await,
            () = grace.begun(), if !is_signalled => {
                is_signalled = true;
                guarded.signal("SIGTERM").await;
            }
            () = &mut exit_timeout => {
                exit_timeout.set(tokio::time::sleep(Duration::MAX));
                guarded.end().await;
            }
            why = &mut stop, if stopped_by.is_none() => {
                stopped_by = Some(why);
                guarded.end().await;
            }
        }
    }
}

fn guard_error(error: &io::Error) -> ErrorObject {
    ErrorObject::standard("runtime", 500, "process guard failed", error.to_string())
}
