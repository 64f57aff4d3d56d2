//! Guarded processes for a supervisor outside this crate: the replicas of services, their checks, and calls of their engine.
//!
//! They differ from the processes of tasks in three ways. Their output is a stream without an end, they can be asked to stop
//! with a signal, and they keep the normal priority.

use std::io;
use std::path::{Path, PathBuf};
use std::time::Duration;

use fleet_core::BootInstant;
use fleet_tool_api::reserved::Extent;
use fleet_tool_api::walls::Walls;
use fleet_workflow::machine::effect::OutputEncoding;
use serde_json::Value;

use super::container::configures_client;
pub use super::engine::NoEngine;
use super::engine::{self, Engine};
use super::guarded::{ChildEvent, Guarded};
use super::plan::{base_environment, confined_environment};
use crate::effects::Options;
use crate::guard::protocol::{Ending, Launch, Removal};
use crate::guard::{self, removal};
use crate::platform::{self, Limits};
use crate::secrets::{Mask, MaskedStream};

/// The `output` of a client of an engine that has failed, with the next step if there is one.
pub fn explain_engine_failure(output: &str) -> String {
    engine::explained(output)
}

/// A process to start.
#[derive(Clone, Default)]
pub struct Start {
    /// The program and its arguments.
    pub command: Vec<String>,
    /// Its variables besides those of the machine.
    pub environment: Vec<(String, String)>,
    /// Its working directory.
    pub work_dir: Option<PathBuf>,
    /// What it may reach, if the supervisor has a sandbox. The client of an engine has no walls.
    pub walls: Option<Walls>,
    /// Its limits.
    pub limits: Limits,
    /// The time at which it is killed, unless [`Supervised::renew`] moves it.
    pub lease_end: Option<BootInstant>,
    /// The container that it runs, which is removed when it ends. Its volumes stay.
    pub container: Option<String>,
    /// The texts that its output must not show.
    pub secrets: Vec<String>,
}

/// What a [`Supervised`] process did.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Event {
    /// It has started, with this id.
    Started(i32),
    /// It wrote these texts to standard output and standard error.
    Output([String; 2]),
    /// It has ended, with all its descendants.
    Ended(Exit),
}

/// How a process ended.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Exit {
    /// Its exit code, if it exited by itself.
    pub code: Option<i32>,
    /// One clause, such as `it exited with code 3`.
    pub reason: String,
}

/// Starts processes with the rights and the engine that the tasks of a node have.
#[derive(Debug)]
pub struct Supervisor {
    options: Options,
    engine: Engine,
}

impl Supervisor {
    /// A supervisor with the user, environment, reserved folders and guard directory of `options`.
    pub fn new(options: Options) -> Self {
        Self { options, engine: Engine::default() }
    }

    /// The same supervisor with one of its [engines](Self::engines).
    #[must_use]
    pub fn with_engine(&self, name: &str) -> Self {
        Self { options: self.options.clone(), engine: Engine::named(name) }
    }

    /// The names of the installed engines, in order of preference.
    pub fn engines(&self) -> Vec<&'static str> {
        engine::installed(&self.options)
    }

    /// Waits until the guards of an earlier supervisor have ended, and removes the containers that they left.
    ///
    /// # Errors
    /// If they remain after `wait_max`, or their records cannot be changed.
    pub async fn take_over(&self, wait_max: Duration) -> io::Result<()> {
        let Some(guard_dir) = &self.options.guard_dir else { return Ok(()) };
        guard::wait_until_gone(guard_dir, wait_max).await.map_err(io::Error::other)?;
        // Release 0.4 removed anonymous volumes with their container.
        removal::drop_argument(guard_dir, "--volumes")?;
        removal::remove_pending(guard_dir, &self.engine_environment()).await;
        Ok(())
    }

    /// Tries again to remove the containers whose removal has failed.
    pub async fn remove_due(&self, now: fleet_core::Timestamp) {
        if let Some(guard_dir) = &self.options.guard_dir {
            removal::remove_due(guard_dir, &self.engine_environment(), now).await;
        }
    }

    fn engine_environment(&self) -> Vec<(String, String)> {
        [base_environment(&self.options), self.options.engine_variables.clone()].concat()
    }

    /// The start of the engine's client with `arguments`.
    ///
    /// # Errors
    /// The reason why this machine has no engine.
    pub async fn engine(&self, arguments: &[&str]) -> Result<Start, NoEngine> {
        let client = self.engine.client(&self.options, &self.engine_environment()).await?;
        let command = std::iter::once(client).chain(arguments.iter().map(|argument| (*argument).to_owned())).collect();
        Ok(Start { command, environment: self.options.engine_variables.clone(), ..Start::default() })
    }

    /// The home directory of the user of its processes, if that is not the node's own.
    pub fn other_home(&self) -> Option<&Path> {
        self.options.user.as_ref().map(|user| Path::new(&user.home))
    }

    /// Runs `work` with the rights of its processes.
    ///
    /// # Errors
    /// Those of `work`.
    pub fn as_user<T: Send>(&self, work: impl FnOnce() -> io::Result<T> + Send) -> io::Result<T> {
        platform::as_user(self.options.user.as_ref(), work)
    }

    /// Refuses a folder that contains files of the node.
    ///
    /// # Errors
    /// `PermissionDenied` with the reason.
    pub fn check_folder(&self, path: &Path) -> io::Result<()> {
        self.options.reserved.check(path, Extent::Tree)
    }

    /// Starts a process.
    ///
    /// # Errors
    /// If its guard cannot be started. Other failures are its [`Event::Ended`].
    pub async fn start(&self, start: Start) -> io::Result<Supervised> {
        let Start { command, environment, work_dir, walls, limits, lease_end, container, secrets } = start;
        let (program, arguments) = command.split_first().ok_or_else(|| io::Error::other("the command is empty"))?;
        let user = self.options.user.clone();
        let removal = container.map(|name| Removal {
            program: program.clone(),
            arguments: ["rm", "--force", &name].map(str::to_owned).to_vec(),
            is_always: true,
            after_ms: None,
            user: user.clone(),
        });
        let lease_end = lease_end.unwrap_or(BootInstant::NEVER);
        let confinement =
            self.options.sandbox.as_ref().zip(walls).and_then(|(sandbox, walls)| sandbox.confinement(walls));
        let base =
            if confinement.is_some() { confined_environment(&self.options) } else { base_environment(&self.options) };
        let launch = Launch {
            program: program.clone(),
            script: None,
            arguments: arguments.to_vec(),
            environment: [base, environment].concat(),
            work_dir,
            has_temporary_dir: false,
            stdin: String::new(),
            keeps_stdin: false,
            captures: true,
            encoding: OutputEncoding::Tolerant,
            results: Vec::new(),
            output_bytes_max: 0,
            lease_end,
            limits,
            is_background: false,
            user,
            confinement,
            removal,
        };
        let mask = Mask::of(secrets.into_iter().map(Value::String).collect::<Vec<_>>().iter());
        // These processes start rarely, so no guard waits for the next one.
        let guarded = Guarded::start(&super::Guards::new(self.options.guard_dir.clone()), launch).await?;
        Ok(Supervised { guarded, lease_end, streams: [MaskedStream::new(&mask), MaskedStream::new(&mask)], exit: None })
    }
}

impl Start {
    /// Adds the options with which the engine's client gives `variables` to its container. A value is in the client's
    /// environment, which no list of processes shows, unless it would configure the client.
    pub fn pass_variables(&mut self, variables: Vec<(String, String)>) {
        for (name, value) in variables {
            if configures_client(&name) {
                self.command.push(format!("--env={name}={value}"));
            } else {
                self.command.push(format!("--env={name}"));
                self.environment.push((name, value));
            }
        }
    }
}

/// A process and its guard. Dropping it kills the process.
pub struct Supervised {
    guarded: Guarded,
    lease_end: BootInstant,
    streams: [MaskedStream; 2],
    exit: Option<Exit>,
}

impl Supervised {
    /// Its next event. After the end, that is always the end. Cancel safe.
    pub async fn next(&mut self) -> Event {
        if let Some(exit) = &self.exit {
            return Event::Ended(exit.clone());
        }
        let [stdout, stderr] = &mut self.streams;
        self.exit = Some(match self.guarded.next_event().await {
            Ok(ChildEvent::Started) => return Event::Started(self.guarded.process_id().unwrap_or_default()),
            Ok(ChildEvent::Output) => {
                return Event::Output([
                    stdout.push(&self.guarded.stdout.take()),
                    stderr.push(&self.guarded.stderr.take()),
                ]);
            }
            Ok(ChildEvent::Ended(ending)) => exit_of(ending),
            Err(error) => Exit { code: None, reason: format!("its guard has failed: {error}") },
        });
        Event::Output([stdout.finish(), stderr.finish()])
    }

    /// Extends its lease to `end`.
    pub async fn renew(&mut self, end: BootInstant) {
        self.lease_end = self.lease_end.renewed_until(end);
        self.guarded.renew(self.lease_end).await;
    }

    /// Sends the signal with this `name`, such as `SIGTERM`, to its process group. It has then ended only when all its
    /// descendants have, because a shell around a server exits at once.
    pub async fn signal(&mut self, name: &str) {
        self.guarded.signal(name).await;
    }

    /// Kills it.
    pub async fn kill(&mut self) {
        self.guarded.end().await;
    }
}

fn exit_of(ending: Ending) -> Exit {
    let reason = match ending {
        Ending::Exited(code) => return Exit { code: Some(code), reason: format!("it exited with code {code}") },
        Ending::Signalled(signal) => format!("it was killed by signal {signal}"),
        Ending::ShutDown => "it was ended by a shutdown".to_owned(),
        Ending::OutOfMemory => "it was killed, because it exceeded its limit of memory".to_owned(),
        Ending::NotStarted(reason) => reason,
        Ending::LeaseEnded => "it was killed, because its node could not reach the leader".to_owned(),
        Ending::OutputLimit(_) | Ending::Asked | Ending::StarterGone => "it was killed".to_owned(),
    };
    Exit { code: None, reason }
}
