//! What all replicas of a host share: its directory, the settings of its node, and the way to run a program.

use std::path::{Path, PathBuf};

use fleet_core::Digest;
use fleet_effects::supervised::{Event, Start, Supervisor};
use fleet_effects::{BaseEnvironment, Options};
use fleet_service_spec::{ReplicaId, ServiceName};

use crate::{ProgramError, Settings};

/// Most bytes of a program's output that are kept.
const OUTPUT_BYTES_MAX: usize = 16 << 10;

/// The surroundings of replicas.
pub(crate) struct Context {
    pub(crate) directory: PathBuf,
    pub(crate) settings: Settings,
    pub(crate) supervisor: Supervisor,
    /// Tells the containers and images of this host from those of other hosts with the same engine.
    pub(crate) id: String,
}

impl Context {
    pub(crate) fn new(directory: &Path, settings: Settings) -> Self {
        let [path, home, lang] = settings.environment.clone();
        let supervisor = Supervisor::new(Options {
            environment: BaseEnvironment { path, home, lang, authority_files: Vec::new() },
            engine_variables: settings.engine_variables.clone(),
            user: settings.user.clone(),
            reserved: settings.reserved.clone(),
            sandbox: settings.sandbox.clone(),
            guard_dir: Some(directory.to_owned()),
            ..Options::default()
        });
        let id = Digest::of(directory.as_os_str().as_encoded_bytes()).to_string()[..8].to_owned();
        Self { directory: directory.to_owned(), settings, supervisor, id }
    }

    /// The same surroundings with the engine of this `name`.
    pub(crate) fn with_engine(&self, name: &str) -> Self {
        let supervisor = self.supervisor.with_engine(name);
        Self { directory: self.directory.clone(), settings: self.settings.clone(), supervisor, id: self.id.clone() }
    }

    /// The same surroundings with each installed engine.
    pub(crate) fn with_each_engine(&self) -> Vec<Self> {
        self.supervisor.engines().into_iter().map(|name| self.with_engine(name)).collect()
    }

    /// The name of its engine.
    pub(crate) async fn engine_name(&self) -> Result<String, ProgramError> {
        let client = self.supervisor.engine(&[]).await?.command.concat();
        Ok(client.rsplit('/').next().unwrap_or_default().to_owned())
    }

    /// The name of the container of `replica`, which belongs to `service`.
    pub(crate) fn container_name(&self, replica: ReplicaId, service: &ServiceName) -> String {
        format!("fleet-{}-{}", self.id, replica.name(service))
    }

    /// The folder for the files of replicas and for the volumes of processes. Another user cannot enter the data directory.
    pub(crate) fn files(&self) -> PathBuf {
        self.supervisor
            .other_home()
            .map_or_else(|| self.directory.clone(), |home| home.join(format!("fleet-{}", self.id)))
    }

    /// Runs a program to its end, and returns its standard output. The error has its end and all its output.
    pub(crate) async fn run(&self, start: Start) -> Result<String, ProgramError> {
        let mut process = self.supervisor.start(start).await.map_err(ProgramError::Start)?;
        let mut texts = [String::new(), String::new()];
        loop {
            match process.next().await {
                Event::Started(_) => {}
                Event::Output(parts) => {
                    let open = texts.iter_mut().zip(parts).filter(|(text, _)| text.len() < OUTPUT_BYTES_MAX);
                    open.for_each(|(text, part)| text.push_str(&part));
                }
                Event::Ended(exit) => {
                    let [stdout, stderr] = texts;
                    if exit.code == Some(0) {
                        return Ok(stdout);
                    }
                    let end = exit.code.map_or(exit.reason, |code| format!("exit code {code}"));
                    let output = format!("{} {}", stderr.trim(), stdout.trim());
                    return Err(ProgramError::Failed { end, output: output.trim().to_owned() });
                }
            }
        }
    }

    /// Runs the client of the container engine.
    pub(crate) async fn engine(&self, arguments: &[&str]) -> Result<String, ProgramError> {
        let start = self.supervisor.engine(arguments).await?;
        self.run(start).await.map_err(|cause| ProgramError::Client { cause: Box::new(cause) })
    }
}
