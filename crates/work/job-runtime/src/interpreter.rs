//! Compiles workflow definitions once, shares them, and creates the state machines of jobs.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use fleet_core::cache::Cache;
use fleet_core::limits::COMPILED_BYTES_MAX;
use fleet_core::{Digest, JobId, JobRules, Timestamp};
use fleet_node::ports::{Interpreter, JobMachine};
use fleet_workflow::cloud_event::CloudEvent;
use fleet_workflow::machine::command::{Command, EffectPath};
use fleet_workflow::machine::event::{ErrorObject, Event};
use fleet_workflow::machine::kept::Inherited;
use fleet_workflow::machine::retrying::RetryFrom;
use fleet_workflow::machine::{CompiledWorkflow, JobContext, Listener, Machine};

/// Memory of a compiled definition per byte of its JSON, measured with a thousand small tasks.
const BYTES_PER_BYTE: usize = 48;

/// Compiles definitions and creates machines. A cheap handle.
#[derive(Clone)]
pub struct InterpreterPort {
    /// By the digest of a definition and the rules of its jobs.
    compiled: Cache<CompiledWorkflow, (Digest, JobRules)>,
}

impl Default for InterpreterPort {
    fn default() -> Self {
        Self { compiled: Cache::bounded(COMPILED_BYTES_MAX) }
    }
}

impl InterpreterPort {
    /// The compiled form of `definition` for jobs with these `rules`, from the cache or compiled now.
    ///
    /// # Errors
    /// A `configuration` error if this version cannot read it, because an older or newer one accepted it.
    pub fn compile(&self, definition: &[u8], rules: impl Into<JobRules>) -> Result<Arc<CompiledWorkflow>, ErrorObject> {
        let rules = rules.into();
        let key = (Digest::of(definition), rules);
        if let Some(known) = self.compiled.get(key) {
            return Ok(known);
        }
        let unreadable = |problem: String| {
            ErrorObject::standard("configuration", 400, "definition not understood by this version", problem)
        };
        let mut parsed = fleet_workflow::parse_definition(definition)
            .map_err(|problems| unreadable(problems.first().map(ToString::to_string).unwrap_or_default()))?;
        parsed.workflow.pin(rules.interpreter);
        parsed.workflow.is_earlier = rules.is_earlier;
        let compiled = CompiledWorkflow::compile(Arc::new(parsed.workflow))
            .map_err(|problems| unreadable(problems.first().map(ToString::to_string).unwrap_or_default()))?;
        let compiled = Arc::new(compiled);
        self.compiled.keep(key, definition.len() * BYTES_PER_BYTE, Arc::clone(&compiled));
        Ok(compiled)
    }

    /// A new machine of `job`, which has these `rules`.
    ///
    /// # Errors
    /// As [`Self::compile`]; also if the input is not JSON.
    pub fn machine(
        &self,
        job: JobId,
        definition: &[u8],
        rules: impl Into<JobRules>,
        input: &[u8],
    ) -> Result<Machine, ErrorObject> {
        let workflow = self.compile(definition, rules)?;
        let input = serde_json::from_slice(input)
            .map_err(|error| ErrorObject::standard("validation", 400, "the input is not JSON", error.to_string()))?;
        // The interpreter version to which the job is pinned, not the current one: a replay after an upgrade must have
        // the same result.
        let context = JobContext { job_id: job.to_string(), runtime_version: workflow.interpreter().to_string() };
        Ok(Machine::start(workflow, context, &input))
    }
}

impl Interpreter for InterpreterPort {
    fn begin(
        &self,
        job: JobId,
        definition: &[u8],
        rules: JobRules,
        input: &[u8],
    ) -> Result<Box<dyn JobMachine>, ErrorObject> {
        let machine = self.machine(job, definition, rules, input)?;
        if let Some(reason) = machine.refusal() {
            return Err(ErrorObject::standard("configuration", 400, "the workflow has a mistake", reason));
        }
        if let Some(reason) = machine.lost_file() {
            return Err(ErrorObject::standard("configuration", 400, "file would be lost", reason.to_owned()));
        }
        Ok(Box::new(RunningMachine(machine)))
    }
}

struct RunningMachine(Machine);

impl JobMachine for RunningMachine {
    fn apply(&mut self, event: &Event) -> Vec<Command> {
        self.0.apply(event)
    }

    fn is_timed_out(&self) -> bool {
        self.0.is_timed_out()
    }

    fn workflow(&self) -> String {
        self.0.workflow_name()
    }

    fn namespace(&self) -> &str {
        self.0.namespace()
    }

    fn folder(&self) -> Option<&fleet_journal::folder::FolderState> {
        self.0.folder()
    }

    fn retry_from(&self, last: &Event) -> Option<RetryFrom> {
        self.0.retry_from(last)
    }

    fn watch_tasks(&mut self, is_wanted: bool) {
        self.0.watch_tasks(is_wanted);
    }

    fn task_events(&mut self, source: &str) -> Vec<CloudEvent> {
        self.0.task_events(source)
    }

    fn inherited(&self, path: &EffectPath, earlier_runs: &BTreeMap<EffectPath, u32>) -> Option<Inherited> {
        self.0.inherited_key(path, earlier_runs)
    }

    fn first_number(&self) -> Option<u64> {
        self.0.first_number()
    }

    fn succession(&self) -> Option<&BTreeSet<u64>> {
        self.0.succession()
    }

    fn sessions_until(&self) -> Option<Timestamp> {
        self.0.sessions_until_ms().map(Timestamp)
    }

    fn listeners(&self) -> Vec<Listener> {
        self.0.listeners()
    }

    fn note(&mut self, event: &Event) {
        self.0.apply(event);
    }

    fn child_has_cleanup(&self, path: &EffectPath) -> bool {
        self.0.child_has_cleanup(path)
    }

    fn take_expression_steps(&mut self) -> u64 {
        self.0.take_expression_steps()
    }

    fn snapshot(&self) -> Option<Vec<u8>> {
        self.0.snapshot().inspect_err(|error| tracing::debug!(%error, "no checkpoint")).ok()
    }

    fn restore(&mut self, snapshot: &[u8]) -> Option<Vec<(Command, bool)>> {
        let restored = self.0.restored(snapshot).inspect_err(|error| tracing::warn!(%error, "cannot use a checkpoint"));
        // The state after a failure is only for readers. It does not say from which record another attempt continues.
        self.0 = restored.ok().filter(|machine| machine.error().is_none())?;
        let with_start = |command: Command| {
            let is_started = matches!(&command, Command::Start { path, .. } if self.0.is_started(path));
            (command, is_started)
        };
        Some(self.0.outstanding().into_iter().map(with_start).collect())
    }

    fn wants(&self, path: &EffectPath, place: u64, event: &CloudEvent) -> bool {
        self.0.wants(path, place, event)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn jobs_keep_the_version_to_which_they_are_pinned() {
        let definition = br#"{"document": {"dsl": "1.0.3", "namespace": "a", "name": "b", "version": "1.0.0"},
            "do": [{"a": {"set": {"known": "${ null | has(\"key\") }"}}}]}"#;
        let port = InterpreterPort::default();
        for (version, is_complete) in [(6, true), (1, false), (6, true)] {
            let mut machine = port.machine(JobId::default(), definition, version, b"{}").expect("it is valid");
            machine.apply(&Event::started(0));
            assert_eq!(matches!(machine.ended(), Some(Command::Complete { .. })), is_complete, "version {version}");
        }
    }

    #[test]
    fn robot_replays_a_failure_instead_of_restoring_it() {
        let definition = br#"{"document": {"dsl": "1.0.3", "namespace": "a", "name": "b", "version": "1.0.0"},
            "do": [{"a": {"set": {"sum": "${ . + 1 }"}}}]}"#;
        let port = InterpreterPort::default();
        for (input, is_restored) in [("1", true), ("{}", false)] {
            let begin = || port.begin(JobId::default(), definition, 9.into(), input.as_bytes()).expect("it is valid");
            let mut machine = begin();
            machine.apply(&Event::started(0));
            assert!(machine.take_expression_steps() > 0);
            assert_eq!(begin().restore(&machine.snapshot().expect("it is saved")).is_some(), is_restored);
        }
    }

    #[test]
    fn only_scheduled_jobs_have_a_scheduled_time() {
        let definition = br#"{"document": {"dsl": "1.0.3", "namespace": "a", "name": "b", "version": "1.0.0"},
            "do": [{"a": {"set": {"at": "${ $workflow.scheduledAt.iso8601 }"}}}]}"#;
        let port = InterpreterPort::default();
        for (scheduled_ms, at) in [(Some(1_000), Some("1970-01-01T00:00:01.000Z")), (None, None)] {
            let mut machine = port.machine(JobId::default(), definition, 9, b"{}").expect("it is valid");
            machine.apply(&Event::Started { at_ms: 5_000, scheduled_ms });
            let Some(Command::Complete { output }) = machine.ended() else { panic!("{:?}", machine.ended()) };
            assert_eq!(*output, serde_json::json!({ "at": at }));
        }
    }
}
