//! The typed model of CNCF Serverless Workflow DSL 1.0.3, with Fleet's settings in `metadata`.
//!
//! The model holds what the author wrote, checked for shape. It evaluates nothing: expressions remain strings. It is
//! built only by [`crate::validate::parse`] from a tree with positions, never by deserialization, so every problem of a
//! file is reported with its position.
//!
//! Invariants: task names are unique in their scope, every `then` names a task of its scope, every reference into `use`
//! exists, and the tree is no deeper than [`crate::source::MAX_DEPTH`].

pub mod authentication;
pub mod call;
pub mod component;
pub mod data;
pub mod describe;
pub mod r#do;
pub mod document;
pub mod duration;
pub mod emit;
pub mod error;
pub mod event;
pub(crate) mod feature;
pub(crate) mod fields;
pub mod r#for;
pub mod fork;
pub mod json_schema;
pub mod listen;
pub(crate) mod probe;
pub mod raise;
pub(crate) mod reader;
pub mod resource;
pub mod retry;
pub mod run;
pub mod schedule;
pub mod set;
pub mod start;
pub mod suggest;
pub mod switch;
pub mod task;
pub mod tools;
pub mod r#try;
pub(crate) mod value;
pub mod wait;

use std::collections::BTreeSet;

use fleet_semantics::{LAST_DERIVED_VERSION, Semantics};
use serde_json::Value;

use self::authentication::{AuthenticationPolicy, AuthenticationReference};
use self::call::Call;
use self::component::Components;
use self::data::{Input, Output};
use self::document::Document;
use self::duration::Duration;
use self::error::{ErrorDefinition, ErrorReference};
use self::feature::Feature;
use self::fields::Fields;
use self::reader::{Place, Reader};
use self::retry::{RetryPolicy, RetryReference};
use self::schedule::Schedule;
use self::task::{Task, TaskKind, TaskList, Timeout};
use self::value::{literal, text, word};
use crate::expr::ValueRules;
use crate::machine::variables::Stage;
use crate::problem::Problem;
use crate::source::{Content, Node};

/// A valid workflow. Share it as `Arc<Workflow>`.
#[derive(Clone, Debug, PartialEq)]
pub struct Workflow {
    /// Name, version and metadata.
    pub document: Document,
    /// Schema and transformation of the input.
    pub input: Option<Input>,
    /// Reusable components (`use`).
    pub components: Components,
    /// The tasks (`do`), in order.
    pub tasks: TaskList,
    /// The time limit of the whole run.
    pub timeout: Option<Timeout>,
    /// Schema and transformation of the last task's output.
    pub output: Option<Output>,
    /// When runs start automatically.
    pub schedule: Option<Schedule>,
    /// How expressions are evaluated (`evaluate`).
    pub evaluate: Evaluate,
    /// The definition as plain JSON: `$workflow.definition`.
    pub source: Value,
    /// The same for the functions that its agents have added.
    pub(crate) generated: Value,
    /// The oldest interpreter version that can run the workflow, or the version to which its job is pinned
    /// ([`Self::pin`]).
    pub interpreter: u32,
    /// The features that this version does not support.
    pub(crate) unsupported: Vec<Problem>,
    /// The mistakes for which no new job of it begins, unless it `is_earlier`.
    pub(crate) refusals: Vec<Problem>,
    /// Whether an earlier release has deployed or accepted it, so that its author wrote for the rules of that release.
    pub is_earlier: bool,
}

/// The supported expression language.
pub(crate) const JQ: &str = "jq";

/// How expressions are evaluated.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Evaluate {
    /// The expression language.
    pub language: String,
    /// Which strings are expressions.
    pub mode: EvaluateMode,
}

/// Which strings are expressions.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum EvaluateMode {
    /// Strings in `${ }`, and fields that are always expressions.
    #[default]
    Strict,
    /// Every string. If evaluation fails, the string itself is the value.
    Loose,
}

impl Default for Evaluate {
    fn default() -> Self {
        Self { language: JQ.to_owned(), mode: EvaluateMode::Strict }
    }
}

impl Workflow {
    /// Pins the workflow to the interpreter version of a job. Releases without [`Semantics::pinned_by_site`] derive the
    /// version from the definition, so their jobs keep that one on every robot.
    pub fn pin(&mut self, version: u32) {
        self.interpreter = match Semantics::of(version).pinned_by_site {
            true => self.interpreter.max(version),
            false => self.interpreter.min(LAST_DERIVED_VERSION),
        };
    }

    /// How its jobs treat values.
    pub fn value_rules(&self) -> ValueRules {
        match self.document.fleet.is_lenient {
            _ if !Semantics::of(self.interpreter).checked_values => ValueRules::Pasted,
            _ if self.is_earlier => ValueRules::Checked,
            true => ValueRules::Encoded,
            false => ValueRules::Strict,
        }
    }

    /// Whether it is written as code.
    pub(crate) fn has_code(&self) -> bool {
        self.tasks.iter().any(|(_, task)| matches!(task.kind, TaskKind::Call(Call::Code(_))))
    }

    /// The first mistake for which this release neither deploys it nor begins a job of a new author.
    pub fn refusal(&self) -> Option<String> {
        self.refusals.first().map(|problem| format!("{}: {}", problem.pointer, problem.message))
    }

    /// `namespace/name:version`.
    pub fn qualified_name(&self) -> String {
        let Document { namespace, name, version, .. } = &self.document;
        format!("{namespace}/{name}:{version}")
    }

    /// The definition of a task as plain JSON, by its pointer: `$task.definition`.
    pub fn task_definition(&self, pointer: &str) -> Option<&Value> {
        self.source.pointer(pointer).or_else(|| self.generated.pointer(pointer))
    }

    /// The duration of a timeout. Resolves its name if necessary.
    pub fn timeout_after<'a>(&'a self, timeout: &'a Timeout) -> Option<&'a Duration> {
        match timeout {
            Timeout::After(duration) => Some(duration),
            Timeout::Named(name) => self.components.timeouts.get(name),
        }
    }

    /// The definition of an error. Resolves its name if necessary.
    pub fn error_definition<'a>(&'a self, error: &'a ErrorReference) -> Option<&'a ErrorDefinition> {
        match error {
            ErrorReference::Inline(definition) => Some(definition),
            ErrorReference::Named(name) => self.components.errors.get(name),
        }
    }

    /// An authentication policy. Resolves its name if necessary.
    pub fn authentication_policy<'a>(
        &'a self,
        policy: &'a AuthenticationReference,
    ) -> Option<&'a AuthenticationPolicy> {
        match policy {
            AuthenticationReference::Inline(policy) => Some(policy),
            AuthenticationReference::Named(name) => self.components.authentications.get(name),
        }
    }

    /// A retry policy. Resolves its name if necessary.
    pub fn retry_policy<'a>(&'a self, retry: &'a RetryReference) -> Option<&'a RetryPolicy> {
        match retry {
            RetryReference::Inline(policy) => Some(policy),
            RetryReference::Named(name) => self.components.retries.get(name),
        }
    }

    /// Every task that may run, so without functions that no task calls.
    pub fn callable_tasks(&self) -> Vec<&Task> {
        let mut found = Vec::new();
        for list in std::iter::once(&self.tasks).chain(self.components.task_lists()) {
            collect(list, &mut found);
        }
        let (mut called, mut next) = (BTreeSet::new(), 0);
        while let Some(task) = found.get(next) {
            next += 1;
            if let TaskKind::Call(Call::Function(call)) = &task.kind
                && let Some((name, function)) = self.components.functions.get_key_value(&call.function)
                && called.insert(name)
            {
                collect_task(function, &mut found);
            }
        }
        found
    }

    /// The functions in `use.functions` that a task or its inner tasks call.
    pub(crate) fn called_by<'a>(&self, task: &'a Task) -> BTreeSet<&'a str> {
        let mut found = Vec::new();
        collect_task(task, &mut found);
        let called = found.into_iter().filter_map(|task| match &task.kind {
            TaskKind::Call(Call::Function(call)) => Some(call.function.as_str()),
            _ => None,
        });
        called.filter(|name| self.components.functions.contains_key(*name)).collect()
    }

    /// Every task in the order of the file, including tasks inside other tasks and in `use`.
    pub fn all_tasks(&self) -> Vec<&Task> {
        let mut found = Vec::new();
        for list in std::iter::once(&self.tasks).chain(self.components.task_lists()) {
            collect(list, &mut found);
        }
        for function in self.components.functions.values() {
            collect_task(function, &mut found);
        }
        found
    }
}

fn collect<'a>(list: &'a TaskList, found: &mut Vec<&'a Task>) {
    for (_, task) in list {
        collect_task(task, found);
    }
}

pub(crate) fn collect_task<'a>(task: &'a Task, found: &mut Vec<&'a Task>) {
    found.push(task);
    for list in task.kind.task_lists() {
        collect(list, found);
    }
}

/// Builds the model. Returns `None` only after reporting a problem.
pub(crate) fn read_workflow(root: &Node, reader: &mut Reader) -> Option<Workflow> {
    let what = "the workflow";
    let place = Place::root(root);
    let mut fields = Fields::open(&place, what, reader)?;
    let functions = root.get("use").and_then(|components| components.get("functions"));
    if let Some(Content::Object(functions)) = functions.map(|functions| &functions.content) {
        reader.own_functions = functions.iter().map(|function| function.key.clone()).collect();
    }
    let namespace = root.get("document").and_then(|document| document.get("namespace")).map(|node| &node.content);
    reader.is_playbook = matches!(namespace, Some(Content::Text(name)) if name == call::playbook::PLAYBOOKS_NAMESPACE);
    fields.optional("$schema", reader, text);
    let document = fields.required("document", reader, document::read);
    let input = fields.optional("input", reader, |place, reader| {
        reader.at_stage(Stage::WorkflowInput, |reader| data::read_input(place, reader))
    });
    reader.in_component = true;
    let components = fields.optional("use", reader, component::read);
    reader.in_component = false;
    let tasks = fields.required("do", reader, task::read_list);
    let timeout = fields.optional("timeout", reader, |place, reader| {
        reader.at_stage(Stage::WorkflowInput, |reader| task::read_timeout(place, reader))
    });
    let output = fields.optional("output", reader, |place, reader| {
        reader.at_stage(Stage::WorkflowOutput, |reader| data::read_output(place, reader))
    });
    let schedule = fields.optional("schedule", reader, schedule::read);
    let evaluate = fields.optional("evaluate", reader, read_evaluate).unwrap_or_default();
    fields.finish(what, reader);
    Some(Workflow {
        document: document?,
        input,
        components: components.unwrap_or_default(),
        tasks: tasks?,
        timeout,
        output,
        schedule,
        evaluate,
        source: literal(&place, reader)?,
        generated: Value::Null,
        interpreter: 1,
        unsupported: Vec::new(),
        refusals: Vec::new(),
        is_earlier: false,
    })
}

fn read_evaluate(place: &Place<'_>, reader: &mut Reader) -> Option<Evaluate> {
    let what = "`evaluate`";
    let mut fields = Fields::open(place, what, reader)?;
    let language = fields.optional("language", reader, |place, reader| {
        let language = text(place, reader)?;
        if language != JQ {
            reader.cannot_run(place, format!("`evaluate.language: {language}`; use {JQ}"));
        }
        Some(language)
    });
    let mode = fields.optional("mode", reader, |place, reader| {
        let mode = word(place, reader, &[("strict", EvaluateMode::Strict), ("loose", EvaluateMode::Loose)])?;
        if mode == EvaluateMode::Loose {
            reader.requires_interpreter(Feature::LooseEvaluation);
        }
        Some(mode)
    });
    fields.finish(what, reader);
    Some(Evaluate { language: language.unwrap_or_else(|| JQ.to_owned()), mode: mode.unwrap_or_default() })
}
