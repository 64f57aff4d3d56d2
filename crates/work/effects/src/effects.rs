//! The handle for effects: runs each within its lease, deadline and size limits.

mod calls;
mod connected;
mod uploading;

use std::collections::BTreeSet;
use std::future::poll_fn;
use std::io;
use std::path::{Path, PathBuf};
use std::pin::pin;
use std::sync::Arc;
use std::task::Poll;
use std::time::Duration;

use fleet_core::{Clock, JobId, Timestamp, site_clock};
use fleet_effect_api::{EffectContext, EffectReport, Interruption, WorkflowAuthor, Workplace};
use fleet_tool_api::reserved::ReservedFolders;
use fleet_tool_api::walls::Walls;
use fleet_workflow::dsl::call::code::CodeLanguage;
use fleet_workflow::machine::effect::approval::ApprovalQuestion;
use fleet_workflow::machine::effect::{Effect, WorkflowRequest};
use fleet_workflow::machine::event::{ErrorObject, Outcome};
use fleet_workflow::platform::Interpreter;
use futures_util::future::BoxFuture;

use crate::code::{Code, read_definitions};
use crate::connections::ConnectionSource;
use crate::error::Error;
use crate::files::LocalFiles;
use crate::functions::Functions;
use crate::grpc::GrpcClient;
use crate::http::HttpClient;
use crate::http::certificates::TlsFiles;
use crate::http::memory::ResponseMemory;
use crate::http::proxy::Proxies;
use crate::http::tls::TlsClient;
use crate::messages::Messages;
use crate::platform::Account;
use crate::process::program_of;
use crate::process::{OutputReceiver, Processes};
use crate::resource::Resources;
use crate::result_size;
use crate::sandbox::{self, Sandbox};
use crate::secret_guard::SecretGuard;
use crate::secrets::{AllowedSecrets, Mask, SecretProvider, SecretService, Secrets, unserved};
use crate::tools::{InstalledTools, Tools};

/// Settings of [`Effects`].
#[derive(Clone, Debug)]
pub struct Options {
    /// The name of the robot's site.
    pub site: String,
    /// Timeout of an HTTP call whose task has none.
    pub http_timeout: Duration,
    /// Capabilities ([`Effect::capability`]) that effects may use here. Empty allows none.
    pub allowed: BTreeSet<String>,
    /// Hosts that effects may send requests to: names, `*.suffix`, or `*`. Empty allows none.
    pub allowed_hosts: Vec<String>,
    /// Whether files that a workflow refers to may come from loopback and link-local addresses. If not, `allowed_hosts`
    /// must contain the exact name of such a host.
    pub nearby_files: bool,
    /// Whether HTTP requests have the header that tells a node that they come from a job.
    pub marks_requests: bool,
    /// What jobs with a folder of their own may reach. Without it, they have the rights of their user.
    pub sandbox: Option<Arc<Sandbox>>,
    /// The folders that `file` URIs, volumes of containers and the standard tools refuse to all other jobs.
    pub reserved: ReservedFolders,
    /// The defaults of browser tasks.
    pub browser: crate::BrowserDefaults,
    /// The user that runs processes and reads `file` URIs; this process's own if absent.
    pub user: Option<Account>,
    /// The most that each process or container may use.
    pub limits: crate::Limits,
    /// The most that all effects may use together.
    pub capacity: crate::Capacity,
    /// The services of the site, and the breakers for hosts.
    pub targets: Option<Arc<dyn crate::Targets>>,
    /// Sources of secrets, in order of precedence. `allowed` contains the secrets that effects may use (`secret:NAME`,
    /// `secret:*`).
    pub secrets: Vec<Arc<dyn SecretProvider>>,
    /// Sources on other machines, in order of precedence, for the names that `secrets` lack.
    pub secret_services: Vec<Arc<dyn SecretService>>,
    /// The source of connections. Their names count as those of secrets.
    pub connections: Option<Arc<dyn ConnectionSource>>,
    /// Decides which jobs get secrets, from any source. Without it, all do.
    pub secret_guard: Option<Arc<dyn SecretGuard>>,
    /// Certificate authorities trusted in addition to the public ones and those of the system, PEM.
    pub extra_authorities_pem: Vec<u8>,
    /// Files with certificates for connections to servers.
    pub tls: TlsFiles,
    /// Proxies for HTTP calls and for files that workflows refer to.
    pub proxies: Proxies,
    /// Variables in the environment of every child process.
    pub environment: BaseEnvironment,
    /// Additional variables for the client of the container engine, such as `DOCKER_HOST`.
    pub engine_variables: Vec<(String, String)>,
    /// Working directory of the processes of jobs without a folder; this process's own if absent.
    pub work_dir: Option<PathBuf>,
    /// Directory with the lock that guards hold while they run; see [`crate::guard::wait_until_gone`].
    pub guard_dir: Option<PathBuf>,
    /// Most processes that may outlive their tasks (`await: false`), over all jobs.
    pub detached_max: usize,
    /// Receives the output of processes while they run.
    pub output: Option<Arc<dyn OutputReceiver>>,
    /// The tool servers that effects may use by their name.
    pub tools: InstalledTools,
    /// The built-in functions, if the effects run on a node.
    pub functions: Option<Functions>,
}

/// The variables in which npm, uv and pip look for the certificate authorities of a private index.
const AUTHORITY_VARIABLES: [&str; 3] = ["NODE_EXTRA_CA_CERTS", "PIP_CERT", "SSL_CERT_FILE"];

/// The machine's part of the environment of every child process.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct BaseEnvironment {
    /// `PATH`.
    pub path: String,
    /// `HOME`.
    pub home: String,
    /// `LANG`.
    pub lang: String,
    /// The variables that name a file with certificate authorities. Only the installers of libraries get them.
    pub authority_files: Vec<(String, String)>,
}

impl BaseEnvironment {
    /// That of this process.
    pub fn of_this_process() -> Self {
        let default = Self::default();
        let variable = |name, otherwise| std::env::var(name).unwrap_or(otherwise);
        let home = fleet_os::host::home().and_then(|home| home.into_os_string().into_string().ok());
        Self {
            path: variable("PATH", default.path),
            home: home.unwrap_or(default.home),
            lang: variable("LANG", default.lang),
            authority_files: AUTHORITY_VARIABLES
                .into_iter()
                .filter_map(|name| Some((name.to_owned(), std::env::var(name).ok()?)))
                .collect(),
        }
    }

    /// The interpreters that its `PATH` lacks.
    pub fn missing_interpreters(&self) -> Vec<Interpreter> {
        Interpreter::ALL.into_iter().filter(|interpreter| self.find(program_of(*interpreter)).is_none()).collect()
    }

    /// The path of `program`.
    pub fn find(&self, program: &str) -> Option<PathBuf> {
        crate::platform::find_program(program, &self.path)
    }
}

impl Default for BaseEnvironment {
    fn default() -> Self {
        Self {
            path: "/usr/local/bin:/usr/bin:/bin".to_owned(),
            home: "/".to_owned(),
            lang: "C.UTF-8".to_owned(),
            authority_files: Vec::new(),
        }
    }
}

impl Default for Options {
    fn default() -> Self {
        Self {
            site: "local".to_owned(),
            http_timeout: Duration::from_secs(300),
            allowed: BTreeSet::new(),
            allowed_hosts: Vec::new(),
            nearby_files: false,
            marks_requests: false,
            sandbox: None,
            reserved: ReservedFolders::default(),
            browser: crate::BrowserDefaults::default(),
            user: None,
            limits: crate::Limits::default(),
            capacity: crate::Capacity::default(),
            targets: None,
            secrets: Vec::new(),
            secret_services: Vec::new(),
            connections: None,
            secret_guard: None,
            extra_authorities_pem: Vec::new(),
            tls: TlsFiles::default(),
            proxies: Proxies::default(),
            environment: BaseEnvironment::default(),
            engine_variables: Vec::new(),
            work_dir: None,
            guard_dir: None,
            detached_max: 256,
            output: None,
            tools: InstalledTools::default(),
            functions: None,
        }
    }
}

/// Runs effects. Cheap to clone; clones share connections and detached processes.
#[derive(Clone, Debug)]
pub struct Effects {
    inner: Arc<Inner>,
}

#[derive(Debug)]
struct Inner {
    http: HttpClient,
    responses: Arc<ResponseMemory>,
    grpc: GrpcClient,
    messages: Messages,
    resources: Resources,
    processes: Arc<Processes>,
    code: Code,
    tools: Tools,
    functions: Option<Functions>,
    secrets: Secrets,
    connections: Option<Arc<dyn ConnectionSource>>,
    guard: Option<Arc<dyn SecretGuard>>,
    allowed: BTreeSet<String>,
    /// Whether jobs may read and write files.
    has_files: bool,
    http_timeout: Duration,
}

impl Effects {
    /// Effects with these `options`.
    ///
    /// # Errors
    /// If the HTTP client or its certificates cannot be set up.
    pub fn new(options: Options) -> Result<Self, Error> {
        let tls = TlsClient::with_files(&options.extra_authorities_pem, options.tls.clone())?;
        let http = HttpClient::new(&tls, &options)?;
        let local = LocalFiles::new(&options);
        let grpc = GrpcClient::new(http.clone(), local.clone(), tls.clone());
        let messages = Messages::new(http.clone(), &tls);
        let processes = Arc::new(Processes::new(&options, http.clone()));
        let tools = Tools::new(&options, http.clone(), processes.guards.clone());
        let responses = ResponseMemory::new(options.capacity.response_bytes);
        let servers = options.tools.words();
        let has_files = options.tools.has_standard_files();
        let guard = options.secret_guard.clone();
        let Options { allowed, http_timeout, secrets, secret_services, connections, nearby_files, functions, .. } =
            options;
        let secrets = Secrets::new(secrets, secret_services, &allowed);
        let words = allowed.iter().cloned().chain(servers).collect();
        let resources = Resources { http: http.clone(), local, allowed: words, nearby_files };
        let inner = Inner {
            http,
            responses,
            grpc,
            messages,
            resources,
            code: Code::new(Arc::clone(&processes), options.capacity.idle_code),
            processes,
            tools,
            functions,
            secrets,
            connections,
            guard,
            allowed,
            has_files,
            http_timeout,
        };
        Ok(Self { inner: Arc::new(inner) })
    }

    /// How many programs of one job run at once.
    pub fn programs_per_job(&self) -> u32 {
        self.inner.processes.places.units_per_job()
    }

    /// Replaces the secrets that effects may use. An effect that already runs keeps its values.
    pub fn allow_secrets(&self, allowed: AllowedSecrets) {
        self.inner.secrets.allow(allowed);
    }

    /// Runs `effect` to its end. An effect whose capability is not allowed here fails. Dropping the future cancels the
    /// effect.
    pub fn run<'a>(&'a self, context: EffectContext, effect: &'a Effect) -> BoxFuture<'a, EffectReport> {
        if let Some(error) = crate::uploads::unread_by_model(effect).or_else(|| crate::uploads::unsaved_by(effect)) {
            return Box::pin(std::future::ready(EffectReport::of(Outcome::Err(error))));
        }
        let uploads = crate::uploads::named_by(effect);
        if !uploads.is_empty() || crate::uploads::sends_reference(effect) {
            return Box::pin(self.run_with_uploads(context, effect, uploads));
        }
        // Boxed, or each caller's crate would compile all effects again.
        Box::pin(self.open_and_run(context, effect))
    }

    async fn open_and_run(&self, context: EffectContext, effect: &Effect) -> EffectReport {
        let Effect::Secret(sealed) = effect else {
            // It has no secret, but reports those of a session and access tokens.
            let mask = Mask::default();
            let mut report = Box::pin(self.run_open(context, effect, &mask)).await;
            mask.add_notice(&mut report);
            return report;
        };
        let job = context.job;
        let open = async {
            if let Some(guard) = &self.inner.guard {
                for name in sealed.names() {
                    guard.check_secret(job, name).await.map_err(|error| unserved("secret", name, &error))?;
                }
                if let Some(used) = &sealed.connection {
                    guard.check(job).await.map_err(|error| unserved("connection", &used.name, &error))?;
                }
            }
            self.inner.secrets.open(job, sealed).await
        };
        match Box::pin(while_allowed(context.clone(), context.deadline, open)).await {
            Ok(Ok((effect, mut mask))) => {
                let mut report = match &sealed.connection {
                    Some(used) => Box::pin(self.run_connected(context, &effect, used, &mut mask)).await,
                    None => Box::pin(self.run_open(context, &effect, &mask)).await,
                };
                // Only the process knows which secrets its code has read, so it masks its own results.
                if let (Ok(outcome), false) = (&mut report.outcome, matches!(effect, Effect::Code(_))) {
                    mask.outcome(outcome);
                }
                // A connector's message may have any length. Cutting it before the masking could leave a part of a secret.
                if let (Ok(Outcome::Err(error)), Some(_)) = (&mut report.outcome, &sealed.connection) {
                    *error = error.clone().bounded();
                }
                mask.add_notice(&mut report);
                report
            }
            Ok(Err(error)) => EffectReport::of(Outcome::Err(error)),
            Err(stop) => stop.report(),
        }
    }

    /// Runs an effect that has its secrets. `mask` removes them from its result.
    async fn run_open(&self, context: EffectContext, effect: &Effect, mask: &Mask) -> EffectReport {
        // Placement relies on the job's declared needs. Only the effect itself shows what it does.
        if let Some(capability) = effect.capability()
            && !self.inner.allowed.contains(capability)
        {
            return EffectReport::of(Outcome::Err(not_allowed(capability)));
        }
        if matches!(effect, Effect::Http(request) if !request.files.is_empty()) && !self.inner.has_files {
            return EffectReport::of(Outcome::Err(no_files()));
        }
        let interpreter = context.interpreter;
        let confined_in = context.workplace.clone().filter(|_| self.inner.processes.are_confined());
        // The other effects are boxed, or each HTTP call would allocate and copy the largest future among them.
        let mut report = match effect {
            Effect::Http(request) => {
                let deadline = context.deadline;
                let key = context.idempotency_key();
                let memory = self.inner.responses.for_call(context.job);
                let http = self.inner.http.for_effect(&context);
                let call = pin!(http.call(&key, request, result_size::bytes_max(interpreter), &memory, mask));
                tokio::select! {
                    report = while_allowed(context, deadline, call) => report.unwrap_or_else(Stop::report),
                    () = memory.elapsed(self.inner.http_timeout), if deadline.is_none() => Stop::Deadline.report(),
                }
            }
            Effect::Resource(request) => {
                let (key, deadline) = (context.key(), context.deadline);
                let workplace = context.workplace.clone();
                let read = Box::pin(self.inner.resources.read(&key, interpreter, workplace.as_deref(), request, mask));
                while_allowed(context, deadline, read).await.map_or_else(Stop::report, EffectReport::of)
            }
            Effect::Grpc(request) => Box::pin(self.call_grpc(context, request, mask)).await,
            Effect::Mcp(request) => {
                let context = &context;
                let call = |page| async move { self.call_tool_server(context.clone(), &page, mask).await };
                Box::pin(crate::mcp::with_all_pages(request, call)).await
            }
            Effect::Tool(request) => Box::pin(self.call_tool(context, request, mask)).await,
            Effect::Code(request) => Box::pin(self.inner.code.call(context, request, mask)).await,
            Effect::Log(line) => self.inner.processes.log(&context, line),
            Effect::A2a(request) => Box::pin(self.call_agent(context, request, mask)).await,
            Effect::Message(request) => {
                let (deadline, around) = (context.deadline, context.clone());
                let step = Box::pin(self.inner.messages.run(&around, request, mask));
                while_allowed(context, deadline, step).await.map_or_else(Stop::report, EffectReport::of)
            }
            Effect::Process(request) => Box::pin(self.inner.processes.run(context, request, mask)).await,
            Effect::Workflow(request) => EffectReport::of(Outcome::Err(no_catalog(request))),
            Effect::Approval(question) => EffectReport::of(Outcome::Err(no_approver(question))),
            Effect::Emit(event) => EffectReport::of(match event.reservation() {
                Some(detail) => Outcome::Err(ErrorObject::standard("authorization", 403, "event not allowed", detail)),
                // Nothing is sent from here: the record of the result publishes the event.
                None => Outcome::Ok(event.to_json()),
            }),
            Effect::Secret(_) => {
                let detail = "the effect contains another effect with secrets";
                EffectReport::of(Outcome::Err(ErrorObject::standard("runtime", 500, "effect not known", detail)))
            }
        };
        if let (Ok(outcome), Some(workplace)) = (&mut report.outcome, confined_in.filter(|_| runs_program(effect))) {
            sandbox::explain_failure(outcome, &workplace, matches!(effect, Effect::Code(_)));
        }
        bounded(report, interpreter)
    }

    /// The definitions of the workflows in the file with code at the absolute `path`. This imports the file, and installs its
    /// libraries.
    ///
    /// # Errors
    /// If that fails.
    pub async fn read_code(&self, language: CodeLanguage, path: &str) -> Result<crate::CodeDefinitions, ErrorObject> {
        Box::pin(read_definitions(&self.inner.processes, language, path)).await
    }

    /// Removes the containers and the copies of uploads that a killed run of the node has left. Call it before the
    /// first effect, when its guards have exited ([`crate::guard::wait_until_gone`]).
    pub async fn remove_left(&self) {
        self.inner.processes.remove_left().await;
        crate::uploads::remove_left(self.inner.resources.local.clone()).await;
    }

    /// Whether an engine for containers responds to the user of jobs.
    pub async fn reaches_engine(&self) -> bool {
        self.inner.processes.reaches_engine().await
    }

    /// Removes the containers whose time to stay after their exit has passed at `now`. Call it periodically.
    pub async fn remove_due(&self, now: Timestamp) {
        self.inner.processes.remove_due(now).await;
    }

    /// The [`Workplace`] of `job`, which has this `namespace` and `folder`.
    ///
    /// # Errors
    /// If this node cannot tell now whether the job belongs to a team.
    pub async fn workplace(
        &self,
        job: JobId,
        namespace: &str,
        folder: PathBuf,
    ) -> Result<Workplace, fleet_core::Error> {
        let author = match &self.inner.guard {
            Some(guard) if self.inner.processes.sandbox().is_some() => guard.author(job).await?,
            _ => WorkflowAuthor::Unscoped,
        };
        Ok(Workplace { folder, namespace: namespace.to_owned(), author })
    }

    /// Refuses a `path` that is in no folder for `namespace`, or for the workflows without a team. May block.
    ///
    /// # Errors
    /// `PermissionDenied` with the next step.
    pub fn check_named(&self, namespace: &str, path: &Path) -> io::Result<()> {
        let Some(sandbox) = self.inner.processes.sandbox() else { return Ok(()) };
        sandbox.walls_of(namespace, true).check(path, crate::Extent::Entry, crate::Access::Read)
    }

    /// Runs `work`, which may block, with the rights of the user of jobs. With a `folder`, the sandbox confines it to that one.
    ///
    /// # Errors
    /// Those of `work`.
    pub fn as_job<T: Send>(&self, folder: Option<&Path>, work: impl FnOnce() -> io::Result<T> + Send) -> io::Result<T> {
        let folder = folder.filter(|_| self.inner.processes.are_confined());
        let walls = folder.map(|folder| Walls { write: vec![folder.to_owned()], ..Walls::default() });
        crate::files::with_rights(self.inner.processes.user(), walls.as_ref(), work)
    }

    /// Whether a process of `job` with `await: false` still runs.
    pub fn has_detached(&self, job: JobId) -> bool {
        self.inner.processes.has_detached(job)
    }

    /// Ends the tool servers and detached processes of `job`, waits until they have exited, and closes the job's
    /// subscriptions. Call it when this robot stops running a job that has not ended.
    pub async fn end_job(&self, job: JobId) {
        self.inner.messages.end(Some(job));
        self.end_tools(job).await;
        self.inner.processes.end_detached(Some(job)).await;
    }

    /// Stops the code and the tool servers of `job`, and waits until none of them runs.
    pub async fn end_tools(&self, job: JobId) {
        self.inner.code.leave(job).await;
        self.inner.tools.end(Some(job)).await;
    }

    /// Ends all tool servers and detached processes, waits until they have exited, and closes all subscriptions.
    pub async fn end_all(&self) {
        self.inner.messages.end(None);
        tokio::join!(self.inner.code.end_all(), self.inner.tools.end(None), self.inner.processes.end_detached(None));
    }
}

/// Whether `effect` runs in a process of this machine.
fn runs_program(effect: &Effect) -> bool {
    match effect {
        Effect::Process(_) | Effect::Code(_) => true,
        Effect::Mcp(_) => effect.may_use_files(),
        // The standard servers name the setting themselves.
        Effect::Tool(request) => request.transport.is_some() && effect.capability() == Some("shell"),
        _ => false,
    }
}

/// The error of a workflow that runs another one without a fleet.
fn no_catalog(request: &WorkflowRequest) -> ErrorObject {
    let WorkflowRequest { namespace, name, .. } = request;
    let detail = format!(
        "cannot run workflow `{namespace}/{name}` without a fleet: submit this workflow with `fleetctl submit` instead"
    );
    ErrorObject::standard("configuration", 404, "no catalog here", detail)
}

/// The error of a workflow that needs a decision without a fleet and without a terminal.
fn no_approver(question: &ApprovalQuestion) -> ErrorObject {
    let detail = format!(
        "nobody can decide `{}` here: run this workflow at a terminal, or submit it with `fleetctl submit`",
        question.title
    );
    ErrorObject::standard("configuration", 404, "no approvers here", detail)
}

/// The error of an effect whose `capability` is not allowed.
fn not_allowed(capability: &str) -> ErrorObject {
    let detail = match capability.split_once(':') {
        Some((key, value)) => format!(
            "this robot may not run a {key} in {value}: add `{value}` to `robot.allow.{key}` in the node's fleetd.yaml \
             and restart it"
        ),
        None => format!(
            "this robot may not use {capability}: set `robot.allow.{capability}` in the node's fleetd.yaml and restart \
             it"
        ),
    };
    ErrorObject::standard("authorization", 403, "capability not allowed", detail)
}

/// The error of an HTTP call with a file, on a robot whose jobs may not use files.
fn no_files() -> ErrorObject {
    let detail = "`sendFile` and `saveTo` need the standard tool server `files`, which this robot does not allow";
    ErrorObject::standard("authorization", 403, "capability not allowed", detail)
}

/// Why an effect had to stop.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Stop {
    /// The robot stopped it.
    Interrupted(Interruption),
    /// Its deadline passed.
    Deadline,
    /// It was asked to stop, and has not completed in its grace period.
    InGrace,
}

impl Stop {
    /// The report of an effect that stopped for this reason.
    pub(crate) fn report(self) -> EffectReport {
        match self {
            Self::Interrupted(interruption) => EffectReport::interrupted(interruption),
            Self::InGrace => EffectReport::of(Outcome::Err(ErrorObject::interrupted())),
            Self::Deadline => EffectReport::of(Outcome::Err(ErrorObject::standard(
                "timeout",
                408,
                "timed out",
                "the effect did not complete before its deadline",
            ))),
        }
    }
}

/// The result of `work`, unless the effect of `context` must stop first: it was cancelled, its lease ended or
/// `deadline` passed.
///
/// This reads the lease clock right before each poll of `work`. So every request of `work` is sent in a poll that began
/// within the lease, even if this process was stopped and then wakes with a response, a timer and the end of its lease
/// ready at once.
pub(crate) async fn while_allowed<T>(
    context: EffectContext,
    deadline: Option<Timestamp>,
    work: impl Future<Output = T>,
) -> Result<T, Stop> {
    let lease = context.lease.clone();
    let (mut stop, mut work) = (pin!(stopped(context, deadline)), pin!(work));
    poll_fn(|task| {
        // `stopped` reads the clock only when its timer fires, which may happen after `work` was woken.
        if !lease.is_live() {
            return Poll::Ready(Err(Stop::Interrupted(Interruption::LeaseEnded)));
        }
        if let Poll::Ready(stop) = stop.as_mut().poll(task) {
            return Poll::Ready(Err(stop));
        }
        work.as_mut().poll(task).map(Ok)
    })
    .await
}

/// Completes when the effect of `context` must stop: it was cancelled, its lease or grace period ended, or `deadline` passed.
pub(crate) async fn stopped(mut context: EffectContext, deadline: Option<Timestamp>) -> Stop {
    let cancelled = async {
        if context.cancelled.wait_for(|cancelled| *cancelled).await.is_err() {
            std::future::pending::<()>().await;
        }
    };
    let grace_ended = async {
        context.grace.begun().await;
        reached(context.grace.end()).await;
    };
    tokio::select! {
        biased;
        () = context.lease.ended() => Stop::Interrupted(Interruption::LeaseEnded),
        () = cancelled => Stop::Interrupted(Interruption::Cancelled),
        () = reached(deadline) => Stop::Deadline,
        () = grace_ended => Stop::InGrace,
    }
}

/// Completes when wall time reaches `deadline`; never without one.
pub(crate) async fn reached(deadline: Option<Timestamp>) {
    let Some(deadline) = deadline else { return std::future::pending().await };
    loop {
        let remaining = deadline.saturating_since(site_clock().now());
        if remaining.is_zero() {
            return;
        }
        tokio::time::sleep(remaining).await;
    }
}

/// The report, or an error if the result is too large for a journal.
fn bounded(mut report: EffectReport, interpreter: u32) -> EffectReport {
    if let Ok(Outcome::Ok(value)) = &report.outcome
        && let Err(error) = result_size::check(value, interpreter)
    {
        report.outcome = Ok(Outcome::Err(error));
    }
    report
}

#[cfg(test)]
mod tests {
    use std::sync::atomic::{AtomicUsize, Ordering};

    use fleet_effect_api::{Grace, Lease};
    use fleet_workflow::machine::command::EffectPath;
    use fleet_workflow::machine::effect::{ProcessRequest, ProcessReturn, Program};
    use fleet_workflow::machine::secret::{SecretEffect, SecretPlace};
    use tokio::sync::watch;

    use super::*;

    fn context(lease: Lease) -> EffectContext {
        EffectContext {
            job: JobId::from_bytes([9; 16]),
            node_name: "n".into(),
            interpreter: 5,
            path: EffectPath("do/0/call".to_owned()),
            earlier_runs: 0,
            inherited: None,
            grace: Grace::NEVER,
            cancelled: watch::channel(false).1,
            deadline: None,
            lease,
            workplace: None,
        }
    }

    /// As after SIGSTOP and SIGCONT: the work can continue, its lease has ended, and no timer has fired, because this
    /// test blocks the runtime's only thread.
    #[tokio::test]
    async fn work_woken_after_its_lease_is_not_polled() {
        let end = fleet_core::SystemClock.boot_now().saturating_add(Duration::from_secs(1));
        let lease = Lease::until(end).1;
        let steps = AtomicUsize::new(0);
        let work = poll_fn(|_| {
            steps.fetch_add(1, Ordering::Relaxed);
            Poll::<()>::Pending
        });
        let mut effect = pin!(while_allowed(context(lease.clone()), None, work));
        let mut poll = || effect.as_mut().poll(&mut std::task::Context::from_waker(std::task::Waker::noop()));
        assert_eq!(poll(), Poll::Pending);
        assert_eq!(steps.load(Ordering::Relaxed), 1, "it is polled within the lease");
        while lease.is_live() {
            std::hint::spin_loop();
        }
        assert_eq!(poll(), Poll::Ready(Err(Stop::Interrupted(Interruption::LeaseEnded))));
        assert_eq!(steps.load(Ordering::Relaxed), 1, "it is not polled after the lease");
    }

    /// Counts the reads.
    #[derive(Debug, Default)]
    struct Counting(AtomicUsize);

    impl SecretProvider for Counting {
        fn read(&self, _: &str) -> std::io::Result<Option<String>> {
            self.0.fetch_add(1, Ordering::Relaxed);
            Ok(Some("secret".to_owned()))
        }
    }

    #[tokio::test]
    async fn cancelled_effect_reads_no_secret() {
        let provider = Arc::new(Counting::default());
        let allowed = ["secret:*".to_owned()].into();
        let effects = Effects::new(Options { allowed, secrets: vec![provider.clone()], ..Options::default() }).unwrap();
        let process = ProcessRequest {
            program: Program::Shell { command: String::new(), is_strict: false },
            arguments: vec![String::new()].into(),
            stdin: None.into(),
            environment: Vec::new().into(),
            returns: ProcessReturn::None,
            awaits: true,
            encoding: Default::default(),
        };
        let place = SecretPlace { pointer: "/Process/arguments/0".to_owned(), at: 0, keys: vec!["a".to_owned()] };
        let sealed = SecretEffect { effect: Effect::Process(process), secrets: vec![place], connection: None };
        let (_cancel, cancelled) = watch::channel(true);
        let context = EffectContext { cancelled, ..context(Lease::unlimited()) };
        let report = effects.run(context, &Effect::Secret(Box::new(sealed))).await;
        assert_eq!(report.outcome, Err(Interruption::Cancelled));
        assert_eq!(provider.0.load(Ordering::Relaxed), 0);
    }
}
