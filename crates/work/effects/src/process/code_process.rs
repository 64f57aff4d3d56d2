//! A process that runs workflows as code, on the robot's machine or in a container: its start, its messages and its end.

use std::path::{Path, PathBuf};
use std::time::Duration;

use fleet_code::{FromProcess, MESSAGE_MARK, Package, ToProcess};
use fleet_core::text::cut;
use fleet_effect_api::{Lease, Workplace};
use fleet_workflow::dsl::call::code::CodeLanguage;
use fleet_workflow::machine::effect::code::PROCESS_STATUS;
use fleet_workflow::machine::effect::{
    ContainerRequest, OutputEncoding, ProcessRequest, ProcessReturn, Program, PullPolicy,
};
use fleet_workflow::machine::event::ErrorObject;
use tokio::task::JoinHandle;

use super::captured::Captured;
use super::plan::{self, EffectIdentity, JOB_VARIABLE, KEY_VARIABLE, Server};
use super::resident::Resident;
use super::{Processes, container, outcome};
use crate::guard::protocol::{Ending, Launch, Stream};
use crate::kernel::Process;
use crate::sandbox::INDEX_SETTINGS;
use crate::secrets::Mask;
use crate::tools::MESSAGE_BYTES_MAX;
use crate::{output_text, platform};

/// Bytes that are passed to the guard at a time. A message with all results of a job exceeds its limit.
const PART_BYTES: usize = 1024 * 1024;
/// A longer message is read on another thread, because it would delay the robot's other work.
const SHORT_BYTES_MAX: usize = 256 * 1024;
/// How long a process may take to exit. It limits its exit hooks to one second itself, unless they block it.
const EXIT_TIMEOUT: Duration = Duration::from_millis(1_500);
/// Assumed for a process in a container.
const UNKNOWN_MEMORY_BYTES: u64 = 128 * 1024 * 1024;
/// The exit statuses with which both packages report on their exit hooks.
const HOOK_FAILED: i32 = 70;
const HOOK_CUT_OFF: i32 = 71;

/// A running process. Dropping it kills the process.
pub(crate) struct CodeProcess {
    process: Resident,
    /// A long line that is being read.
    reading: Option<JoinHandle<Result<Written, ErrorObject>>>,
    /// Its standard error, for the reason of its end.
    stderr: Captured,
    is_in_container: bool,
}

/// The process ids of a guard and of its child, the interpreter.
#[derive(Clone, Copy)]
pub(crate) struct ProcessIds {
    pub(crate) guard: i32,
    pub(crate) child: i32,
}

/// The work of a process for a namespace, which decides about its sandbox.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum CodeRole {
    /// It runs jobs, and may change their folders.
    Jobs,
    /// It installs libraries, and may read the settings of package indexes.
    Installer,
}

/// What a process has written.
pub(crate) enum Written {
    /// A message.
    Message(Box<FromProcess>),
    /// Other output, for example of its child processes.
    Output(Stream, Vec<u8>),
}

impl Processes {
    /// Starts a process for `language` that lives within `lease`, in `image` if there is one.
    pub(crate) async fn start_code(
        &self,
        language: CodeLanguage,
        image: Option<&str>,
        node_name: &str,
        lease: Lease,
        job: Option<(&Workplace, CodeRole)>,
    ) -> Result<CodeProcess, ErrorObject> {
        let Package { program, arguments, .. } = Package::of(language);
        let arguments = arguments.map(str::to_owned);
        // The order of a set of texts is then the same in every process.
        let environment = vec![("PYTHONHASHSEED".to_owned(), "0".to_owned())];
        // The name of a container is derived from the key.
        let identity = EffectIdentity { key: &uuid::Uuid::new_v4().to_string(), job: "", node_name, workplace: None };
        let mut launch = match image {
            None => {
                let command = plan::program_of(language.into());
                let server = Server { command, arguments: &arguments, environment: &environment };
                let mut launch = plan::launch_server(&self.options, &identity, server, String::new(), lease.end())?;
                // Without a folder of its job, a process installs its own libraries.
                if job.is_none_or(|(_, role)| role == CodeRole::Installer) {
                    launch.environment.extend(self.options.environment.authority_files.iter().cloned());
                }
                if let Some((workplace, role)) = job {
                    self.wall_in(&mut launch, workplace, role)?;
                }
                Launch { has_temporary_dir: true, ..launch }
            }
            Some(image) => {
                plan::require_linux("containers")?;
                let mut container = in_image(image, program);
                let folders = job.map(|(workplace, _)| workplace.folder_for_code().display().to_string());
                container.volumes.extend(folders.map(|path| (path.clone(), path)));
                let request = ProcessRequest {
                    program: Program::Container(Box::new(container.clone())),
                    arguments: arguments.to_vec().into(),
                    stdin: Some(String::new()).into(),
                    environment: environment.into(),
                    returns: ProcessReturn::None,
                    awaits: true,
                    encoding: OutputEncoding::Tolerant,
                };
                let engine = self.engine.client(&self.options, &self.engine_environment()).await?;
                container::launch(&self.options, &identity, &request, &container, engine, lease.end())?
            }
        };
        // The process serves many effects and jobs.
        launch.environment.retain(|(name, _)| name != KEY_VARIABLE && name != JOB_VARIABLE);
        let process = Resident::start(&self.guards, launch, lease).await?;
        Ok(CodeProcess { process, reading: None, stderr: Captured::default(), is_in_container: image.is_some() })
    }

    /// Gives `launch` the sandbox for its `role` in the namespace of `workplace`, if this robot has one.
    fn wall_in(&self, launch: &mut Launch, workplace: &Workplace, role: CodeRole) -> Result<(), ErrorObject> {
        let Some(sandbox) = self.sandbox().filter(|sandbox| sandbox.is_enforced()) else { return Ok(()) };
        let cache = workplace.cache();
        platform::as_user(self.user(), || fleet_os::private::create_dir(&cache))
            .map_err(|error| broken(format!("cannot create {}: {error}", cache.display())))?;

        let variable = |name: &str, path: &Path| (name.to_owned(), path.display().to_string());
        let mut walls = sandbox.walls_around(workplace);
        let home = launch.environment.iter().find(|(name, _)| name == "HOME").map(|(_, home)| PathBuf::from(home));
        match role {
            CodeRole::Jobs => {
                walls.write.push(workplace.folder_for_code().to_owned());
                walls.own.push(workplace.folder_for_code().to_owned());
                launch.environment.retain(|(name, _)| name != "HOME");
                launch.environment.extend(plan::user_libraries(&self.options));
            }
            CodeRole::Installer => {
                let settings = home.iter().flat_map(|home| INDEX_SETTINGS.map(|name| home.join(name)));
                let authorities = self.options.environment.authority_files.iter().map(|(_, file)| PathBuf::from(file));
                walls.read.extend(settings.chain(authorities).filter_map(|path| path.canonicalize().ok()));
                walls.own.push(cache.clone());
                launch.environment.push(variable("npm_config_cache", &cache.join("npm")));
            }
        }

        launch.environment.push(variable("XDG_CACHE_HOME", &cache));
        launch.work_dir = Some(cache.clone());
        walls.write.push(cache);
        launch.confinement = sandbox.confinement(walls);
        Ok(())
    }
}

/// A container that runs `program` with the arguments of its request.
fn in_image(image: &str, program: &str) -> ContainerRequest {
    ContainerRequest {
        image: image.to_owned(),
        name: None,
        command: Some(format!("exec {program} \"$@\"")),
        ports: Vec::new(),
        volumes: Vec::new(),
        pull: PullPolicy::IfNotPresent,
        is_removed: true,
        removed_after_ms: None,
    }
}

impl CodeProcess {
    /// Sends `message`. [`Self::next`] reports if the process has ended.
    pub(crate) async fn send(&mut self, message: &ToProcess<'_>) -> Result<(), ErrorObject> {
        let mut line = serde_json::to_string(message).map_err(|error| broken(error.to_string()))?;
        line.push('\n');
        let mut rest = line.as_str();
        while !rest.is_empty() {
            let (part, later) = rest.split_at(cut(rest, PART_BYTES).len());
            self.process.guarded.write(part.to_owned()).await;
            rest = later;
        }
        Ok(())
    }

    /// The next thing that the process writes. Cancel safe.
    ///
    /// # Errors
    /// Why it cannot continue, without the secrets of `mask`.
    pub(crate) async fn next(&mut self, mask: &Mask) -> Result<Written, ErrorObject> {
        loop {
            if let Some(reading) = &mut self.reading {
                tokio::select! {
                    written = reading => {
                        self.reading = None;
                        return written.map_err(|error| broken(error.to_string()))?;
                    }
                    () = self.process.read() => {}
                }
                continue;
            }
            let stderr = self.process.guarded.stderr.take();
            if !stderr.is_empty() {
                self.stderr.add(&stderr);
                return Ok(Written::Output(Stream::Stderr, stderr));
            }
            match (self.process.next_line(), &self.process.ending) {
                (Some(line), _) if line == b"\n" => {}
                (Some(line), _) if line.len() <= SHORT_BYTES_MAX => return read(line),
                (Some(line), _) => self.reading = Some(tokio::task::spawn_blocking(|| read(line))),
                (None, Some(Ok(ending))) => {
                    let how = outcome::describe(ending, &self.stderr.finish(mask).bytes, output_text::decode);
                    return Err(broken(format!("the process with the code has ended: {how}")));
                }
                (None, Some(Err(error))) => {
                    return Err(broken(format!("the guard of the process has failed: {error}")));
                }
                (None, None) if self.process.pending_bytes() > MESSAGE_BYTES_MAX => {
                    let detail =
                        format!("the code has sent a result or requests of more than {MESSAGE_BYTES_MAX} bytes");
                    return Err(ErrorObject::standard("validation", 413, "result too large", detail));
                }
                (None, None) => self.process.read().await,
            }
        }
    }

    /// `None` for a container, because the descendants of its guard belong to the engine.
    pub(crate) fn ids(&self) -> Option<ProcessIds> {
        if self.is_in_container {
            return None;
        }

        let guarded = &self.process.guarded;
        Some(ProcessIds { guard: guarded.guard_id()?, child: guarded.process_id()? })
    }

    /// The memory that the interpreter shares with no other process, or an estimate.
    pub(crate) fn memory_bytes(&self) -> u64 {
        self.ids().and_then(|ids| Process::private_bytes(ids.child)).unwrap_or(UNKNOWN_MEMORY_BYTES)
    }

    /// Lets the process live within `lease` from now on.
    pub(crate) async fn follow(&mut self, lease: &Lease) {
        self.process.follow(lease).await;
    }

    /// Whether the guard has ended the process because it did not receive a renewal of the lease in time.
    pub(crate) fn has_lost_lease(&self) -> bool {
        self.process.has_lost_lease()
    }

    /// Closes the input, so that the process runs its exit hooks, and waits briefly for its end.
    pub(crate) async fn let_exit(&mut self) {
        self.process.guarded.close_input().await;
        let _ = tokio::time::timeout(EXIT_TIMEOUT, self.process.wait()).await;

        // The output stays out of the log, because it may have the secrets of any job that the process has served.
        let problem = match self.process.ending {
            Some(Ok(Ending::Exited(HOOK_FAILED))) => "an exit hook or the last write to a file has failed",
            Some(Ok(Ending::Exited(HOOK_CUT_OFF))) => "an exit hook was cut off after one second",
            // An engine may need longer to remove a container whose process has ended.
            None if !self.is_in_container => "the process did not exit in time, so an exit hook may be cut off",
            _ => return,
        };
        tracing::warn!(problem, "a process with workflow code may have lost buffered data; flush it in a step");
    }

    /// Kills the process and waits until its descendants have exited too.
    pub(crate) async fn kill(&mut self) {
        self.process.kill().await;
    }
}

fn read(line: Vec<u8>) -> Result<Written, ErrorObject> {
    let Some(message) = line.strip_prefix(&[MESSAGE_MARK]) else { return Ok(Written::Output(Stream::Stdout, line)) };
    let message = serde_json::from_slice(message);
    message
        .map(Written::Message)
        .map_err(|error| broken(format!("the code has sent a message that is not valid: {error}")))
}

/// An error of the process itself.
pub(crate) fn broken(detail: String) -> ErrorObject {
    ErrorObject::standard("runtime", PROCESS_STATUS, "process failed", detail)
}
