//! Shared parts of the tests: effects with a temporary directory, requests, and a search for running processes.

use std::fs;
use std::future::Future;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicU8, Ordering};
use std::time::{Duration, Instant};

use fleet_core::JobId;
use fleet_effects::{EffectContext, EffectReport, Effects, Lease, Options, OutputReceiver, SecretVariables};
use fleet_workflow::machine::command::EffectPath;
use fleet_workflow::machine::effect::{Effect, ProcessRequest, ProcessReturn, Program};
use fleet_workflow::machine::event::{ErrorObject, Outcome};
use serde_json::Value;
use tempfile::TempDir;
use tokio::sync::watch;

/// A named case.
pub(crate) type Case = (&'static str, fn());

/// Timeout of everything that must happen.
pub(crate) const BOUND: Duration = Duration::from_secs(20);

/// Effects with their own job and directory.
pub(crate) struct Fixture {
    pub(crate) effects: Effects,
    settings: Options,
    pub(crate) directory: TempDir,
    pub(crate) cancel: watch::Sender<bool>,
    pub(crate) context: EffectContext,
}

impl Fixture {
    pub(crate) fn new() -> Self {
        Self::with_lease(Lease::unlimited())
    }

    pub(crate) fn with_lease(lease: Lease) -> Self {
        Self::allowing(&Effect::CAPABILITIES, lease)
    }

    pub(crate) fn allowing(allowed: &[&str], lease: Lease) -> Self {
        static NEXT: AtomicU8 = AtomicU8::new(1);
        let directory = tempfile::tempdir().unwrap();
        let secrets = SecretVariables::among([("FLEET_SECRET_KEY".into(), "hunter2-secret".into())]);
        let options = Options {
            secrets: vec![Arc::new(secrets)],
            allowed: allowed.iter().map(|word| (*word).to_owned()).collect(),
            guard_dir: Some(directory.path().to_owned()),
            work_dir: Some(directory.path().to_owned()),
            environment: fleet_effects::BaseEnvironment {
                path: std::env::var("PATH").unwrap(),
                ..fleet_effects::BaseEnvironment::default()
            },
            ..Options::default()
        };
        let (cancel, cancelled) = watch::channel(false);
        let settings = options.clone();
        let mut bytes = *JobId::generate().as_bytes();
        bytes[15] = NEXT.fetch_add(1, Ordering::Relaxed);
        let context = EffectContext {
            job: JobId::from_bytes(bytes),
            node_name: "node-a".into(),
            interpreter: 5,
            path: EffectPath("do/0/it".to_owned()),
            earlier_runs: 0,
            inherited: None,
            grace: fleet_effects::Grace::NEVER,
            cancelled,
            deadline: None,
            lease,
            workplace: None,
        };
        Self { effects: Effects::new(options).unwrap(), settings, directory, cancel, context }
    }

    /// The same fixture with `folder` at the beginning of `PATH`.
    pub(crate) fn with_programs_of(self, folder: &Path) -> Self {
        let path = format!("{}:{}", folder.display(), self.settings.environment.path);
        self.with_path(path)
    }

    /// The same fixture with only `folder` in `PATH`.
    pub(crate) fn with_programs_only_of(self, folder: &Path) -> Self {
        self.with_path(folder.display().to_string())
    }

    /// The same fixture, with a receiver for the output of running processes.
    pub(crate) fn with_output(mut self, output: Arc<dyn OutputReceiver>) -> Self {
        self.settings.output = Some(output);
        self.effects = Effects::new(self.settings.clone()).unwrap();
        self
    }

    /// The same fixture, on a node that runs at most `programs` at once.
    pub(crate) fn with_capacity(mut self, programs: u32) -> Self {
        self.settings.capacity.programs = programs;
        self.effects = Effects::new(self.settings.clone()).unwrap();
        self
    }

    fn with_path(mut self, path: String) -> Self {
        self.settings.environment.path = path;
        self.effects = Effects::new(self.settings.clone()).unwrap();
        self
    }

    pub(crate) async fn run(&self, request: ProcessRequest) -> EffectReport {
        let effect = Effect::Process(request);
        tokio::time::timeout(BOUND, self.effects.run(self.context.clone(), &effect))
            .await
            .expect("the effect ends in time")
    }

    /// Running processes of this fixture's effect.
    pub(crate) fn alive(&self) -> Vec<u32> {
        alive(&self.context.key())
    }

    /// Waits until the shell has written the file `name`, and returns its content.
    pub(crate) async fn written(&self, name: &str) -> String {
        let path = self.directory.path().join(name);
        eventually(|| fs::read_to_string(&path).is_ok_and(|text| text.ends_with('\n')), "the file is written").await;
        fs::read_to_string(&path).unwrap().trim().to_owned()
    }
}

/// A shell command.
pub(crate) fn shell(command: &str, returns: ProcessReturn) -> ProcessRequest {
    ProcessRequest {
        program: Program::Shell { command: command.to_owned(), is_strict: false },
        arguments: Vec::new().into(),
        stdin: None.into(),
        environment: Vec::new().into(),
        returns,
        awaits: true,
        encoding: Default::default(),
    }
}

pub(crate) fn ok(report: EffectReport) -> Value {
    match report.outcome {
        Ok(Outcome::Ok(value)) => value,
        other => panic!("{other:?}"),
    }
}

pub(crate) fn error(report: EffectReport) -> ErrorObject {
    match report.outcome {
        Ok(Outcome::Err(error)) => error,
        other => panic!("{other:?}"),
    }
}

/// Runs an async case.
pub(crate) fn block_on(case: impl Future<Output = ()>) {
    tokio::runtime::Runtime::new().unwrap().block_on(case);
}

/// Running processes with the effect key `key` in their environment.
pub(crate) fn alive(key: &str) -> Vec<u32> {
    let wanted = format!("FLEET_EFFECT_KEY={key}");
    fs::read_dir("/proc")
        .unwrap()
        .flatten()
        .filter_map(|entry| entry.file_name().to_str()?.parse::<u32>().ok())
        .filter(|process| {
            fs::read(format!("/proc/{process}/environ"))
                .is_ok_and(|bytes| bytes.split(|byte| *byte == 0).any(|variable| variable == wanted.as_bytes()))
        })
        .collect()
}

/// Waits until `condition` holds.
pub(crate) async fn eventually(condition: impl Fn() -> bool, what: &str) {
    let start = Instant::now();
    while !condition() {
        assert!(start.elapsed() < BOUND, "timed out after {BOUND:?}: {what}");
        tokio::time::sleep(Duration::from_millis(5)).await;
    }
}
