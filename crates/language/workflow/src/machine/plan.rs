//! A workflow compiled for execution: a flat list of tasks with resolved names and compiled expressions and schemas.
//!
//! Compiling is expensive (a fraction of a millisecond for each expression that needs the jq interpreter). Cache the
//! result by the digest of the definition and share it among jobs.

use std::collections::BTreeMap;
use std::fmt;
use std::sync::{Arc, OnceLock};

use fleet_core::Digest;
use serde::{Deserialize, Serialize};

use super::command::OnLost;
use super::effect::HttpFiles;
use super::foreign::ExternalFunction;
use super::hash::hash;
use super::path;
use super::schema::{Fit, Schema};
use super::secret::ConnectionUse;
use super::tasks::Kind;
use super::tasks::extension::{self, Extension};
use super::tasks::http::{Endpoint, compile_endpoint};
use super::variables::{self, Stage};
use crate::dsl::call::Call;
use crate::dsl::call::agent::SINGLE_CALL;
use crate::dsl::data::{Export, Output, Transform};
use crate::dsl::duration::{Duration, Length};
use crate::dsl::resource::{Endpoint as EndpointDefinition, ExternalResource, SchemaContent, SchemaDefinition};
use crate::dsl::task::{Task as Definition, TaskKind, TaskList, Then, Timeout};
use crate::dsl::{EvaluateMode, Workflow, collect_task};
use crate::expr::place::{Composition, Place};
use crate::expr::template::{ReadText, split_command, split_script};
use crate::expr::{ExpressionError, Names, Template, Val, ValueRules};
use crate::hosts::NamedHosts;
use crate::problem::Problem;
use crate::validate::needs_of;

/// The reason a workflow cannot be compiled.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CompileError {
    /// JSON pointer of the task; empty for the workflow.
    pub pointer: String,
    /// The error message.
    pub message: String,
}

impl fmt::Display for CompileError {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let place = if self.pointer.is_empty() { "/" } else { &self.pointer };
        write!(formatter, "{} (at {place})", self.message)
    }
}

impl std::error::Error for CompileError {}

impl From<&Problem> for CompileError {
    fn from(problem: &Problem) -> Self {
        Self { pointer: problem.pointer.clone(), message: problem.message.clone() }
    }
}

/// A compiled workflow. Share it as `Arc<CompiledWorkflow>`. A job with code adds its steps to a clone of its own.
#[derive(Clone, Debug)]
pub struct CompiledWorkflow {
    pub(super) workflow: Arc<Workflow>,
    pub(super) tasks: Vec<Arc<Task>>,
    pub(super) blocks: Vec<Block>,
    pub(super) root: BlockId,
    pub(super) input: Arc<Shape>,
    pub(super) output: Arc<Shape>,
    pub(super) timeout: Option<Arc<Delay>>,
    pub(super) extensions: Arc<[Extension]>,
    /// The locations of schemas in other files.
    pub(super) schemas: Arc<[Endpoint]>,
    /// External functions that were added, with their scopes.
    pub(super) foreign: Vec<(ExternalFunction, BlockId)>,
    /// The tasks in the order of the file, followed by those of external functions.
    pub(super) order: Vec<TaskId>,
    /// A hash that distinguishes definitions.
    pub(super) fingerprint: u64,
    named_hosts: OnceLock<NamedHosts>,
    lost_file: OnceLock<Option<String>>,
    definition: OnceLock<Val>,
}

/// Index of a task in the list.
pub(super) type TaskId = usize;
/// Index of a block in the list.
pub(super) type BlockId = usize;

/// Tasks of one scope, in order.
#[derive(Clone, Debug, Default)]
pub(super) struct Block {
    pub(super) tasks: Vec<TaskId>,
}

/// A task.
#[derive(Debug)]
pub(super) struct Task {
    pub(super) name: String,
    pub(super) pointer: String,
    /// Its segment of an effect path: index and name.
    pub(super) segment: String,
    pub(super) condition: Option<Template>,
    pub(super) input: Shape,
    pub(super) output: Shape,
    pub(super) export: Shape,
    pub(super) timeout: Option<Delay>,
    pub(super) then: Flow,
    pub(super) on_lost: OnLost,
    /// `onLost`, if the task itself has that setting.
    pub(super) chosen_on_lost: Option<OnLost>,
    /// Whether it is an agent's call of a tool that runs once for equal arguments.
    pub(super) is_single_call: bool,
    pub(super) connection: Option<ConnectionUse>,
    /// The extensions for its type, outermost first.
    pub(super) extensions: Vec<usize>,
    pub(super) kind: Kind,
    definition: OnceLock<Val>,
}

/// The transformation and schema of data.
#[derive(Debug, Default)]
pub(super) struct Shape {
    pub(super) transform: Option<Template>,
    pub(super) schema: Option<Fit>,
}

/// A schema that a task passes on.
#[derive(Debug)]
pub(super) enum Form {
    /// Defined in the workflow. It may contain expressions.
    Document(Template),
    /// In another file, by its index among these schemas.
    Outside(usize),
}

/// A command for `sh`.
#[derive(Debug)]
pub(super) enum ShellText {
    /// A literal, one value, or a text into which an earlier job pastes its values.
    Whole(Template),
    Composed(Composition),
}

/// A duration, fixed or to be evaluated.
#[derive(Debug)]
pub(super) enum Delay {
    Fixed(Length),
    Expression(Template),
}

/// The next step after a task, with resolved names.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) enum Flow {
    Continue,
    Exit,
    End,
    /// The task at this index of the scope.
    Jump(usize),
}

impl CompiledWorkflow {
    /// Compiles a valid workflow. Returns all errors if it uses features that this version does not support.
    pub fn compile(workflow: Arc<Workflow>) -> Result<Self, Vec<CompileError>> {
        Self::compile_with(workflow, Vec::new())
    }

    /// Compiles a workflow together with external functions. Its own tasks and blocks keep their numbers.
    pub(super) fn compile_with(
        workflow: Arc<Workflow>,
        foreign: Vec<ExternalFunction>,
    ) -> Result<Self, Vec<CompileError>> {
        let unsupported: Vec<CompileError> = workflow.unsupported.iter().map(CompileError::from).collect();
        if !unsupported.is_empty() {
            return Err(unsupported);
        }
        let mut builder = Builder::new(&workflow);
        if let Some((task, message)) = crate::platform::tool_conflict(&workflow) {
            builder.error(&task.pointer, message);
        }
        let input = workflow.input.as_ref();
        let input = builder.shape(
            Stage::WorkflowInput,
            "",
            input.and_then(|input| input.from.as_ref()),
            input.and_then(|input| input.schema.as_ref()),
        );
        let output = workflow.output.as_ref();
        let output = builder.shape(
            Stage::WorkflowOutput,
            "",
            output.and_then(|output| output.transform.as_ref()),
            output.and_then(|output| output.schema.as_ref()),
        );
        let timeout = builder.timeout(workflow.timeout.as_ref(), Stage::WorkflowInput, "");
        let root = builder.block(&workflow.tasks);
        let extensions = extension::compile(&mut builder);
        builder.finish_functions();
        // External functions always use strict mode, so they work the same everywhere.
        builder.mode = EvaluateMode::Strict;
        let scopes: Vec<BlockId> = foreign.iter().map(|function| builder.alone(&function.task)).collect();
        let Builder { tasks, blocks, errors, schemas, .. } = builder;
        if !errors.is_empty() {
            return Err(errors);
        }
        let schemas = schemas.into_iter().map(|(_, endpoint)| endpoint).collect();
        let ids: BTreeMap<&str, TaskId> =
            tasks.iter().enumerate().map(|(id, task)| (task.pointer.as_str(), id)).collect();
        let mut definitions = workflow.all_tasks();
        foreign.iter().for_each(|function| collect_task(&function.task, &mut definitions));
        let order = definitions.iter().filter_map(|task| ids.get(task.pointer.as_str()).copied()).collect();
        let fingerprint = hash(&[&workflow.source.to_string()]);
        let definition = OnceLock::new();
        let foreign = foreign.into_iter().zip(scopes).collect();
        Ok(Self {
            tasks,
            blocks,
            root,
            input: Arc::new(input),
            output: Arc::new(output),
            timeout: timeout.map(Arc::new),
            extensions: extensions.into(),
            schemas,
            foreign,
            order,
            fingerprint,
            named_hosts: OnceLock::new(),
            lost_file: OnceLock::new(),
            definition,
            workflow,
        })
    }

    /// Adds the task of a step. Returns its number, and that of the task which reports show: the innermost one.
    pub(super) fn add(&mut self, step: &Definition) -> Result<(TaskId, TaskId), String> {
        let (workflow, innermost) = (Arc::clone(&self.workflow), self.tasks.len());
        let (tasks, blocks) = (std::mem::take(&mut self.tasks), std::mem::take(&mut self.blocks));
        let mut builder = Builder { tasks, blocks, mode: EvaluateMode::Strict, ..Builder::new(&workflow) };
        let outer = builder.task(0, step, &[]);
        (self.tasks, self.blocks) = (builder.tasks, builder.blocks);
        let outer = outer.filter(|_| builder.errors.is_empty());
        let outer =
            outer.ok_or_else(|| builder.errors.first().map(|error| error.message.clone()).unwrap_or_default())?;
        self.order.push(innermost);
        Ok((outer, innermost))
    }

    /// Whether it is written as code.
    pub fn has_code(&self) -> bool {
        self.code().is_some()
    }

    /// The digest of its code, if it has any. Its only task then comes first, before the steps.
    pub(super) fn code(&self) -> Option<Digest> {
        match &self.tasks.first()?.kind {
            Kind::Code(program) => Some(program.digest),
            _ => None,
        }
    }

    /// The interpreter version that its jobs are pinned to.
    pub fn interpreter(&self) -> u32 {
        self.workflow.interpreter
    }

    /// The original workflow.
    pub fn workflow(&self) -> &Arc<Workflow> {
        &self.workflow
    }

    /// `$workflow.definition`.
    pub(super) fn definition(&self) -> Val {
        self.definition.get_or_init(|| Val::from(&self.workflow.source)).clone()
    }

    /// The hosts that may receive its secrets.
    pub(super) fn named_hosts(&self) -> &NamedHosts {
        self.named_hosts.get_or_init(|| NamedHosts::of(&self.workflow))
    }

    /// See [`crate::validate::lost_files`].
    pub(super) fn lost_file(&self) -> Option<&str> {
        self.lost_file.get_or_init(|| crate::validate::lost_files::refusal(&self.workflow)).as_deref()
    }

    /// `$task.definition`.
    pub(super) fn task_definition(&self, id: TaskId) -> Val {
        let task = &self.tasks[id];
        let foreign = || self.foreign.iter().find_map(|(function, _)| function.definition(&task.pointer));
        let found = || self.workflow.task_definition(&task.pointer).or_else(foreign).map(Val::from).unwrap_or_default();
        task.definition.get_or_init(found).clone()
    }
}

/// Compiles an optional part. Returns `None` only if the part is present and has an error.
pub(super) fn optional<T, C>(part: Option<T>, compile: impl FnOnce(T) -> Option<C>) -> Option<Option<C>> {
    part.map_or(Some(None), |part| compile(part).map(Some))
}

/// Collects tasks, blocks and errors during compilation.
pub(super) struct Builder<'a> {
    pub(super) workflow: &'a Workflow,
    tasks: Vec<Arc<Task>>,
    blocks: Vec<Block>,
    errors: Vec<CompileError>,
    /// Variables added by enclosing tasks.
    locals: Vec<String>,
    /// The scopes of called functions.
    functions: BTreeMap<&'a str, BlockId>,
    /// Called functions that have not been compiled yet.
    called: Vec<(BlockId, &'a Definition)>,
    /// Which strings are expressions.
    mode: EvaluateMode,
    rules: ValueRules,
    /// The schemas in other files, without duplicates.
    schemas: Vec<(&'a EndpointDefinition, Endpoint)>,
}

impl<'a> Builder<'a> {
    fn new(workflow: &'a Workflow) -> Self {
        let (tasks, blocks, errors, locals, functions, called, schemas) = Default::default();
        // The expressions in the steps of code are Fleet's own.
        let rules =
            workflow.value_rules().min(if workflow.has_code() { ValueRules::Encoded } else { ValueRules::Strict });
        Self {
            workflow,
            tasks,
            blocks,
            errors,
            locals,
            functions,
            called,
            schemas,
            mode: workflow.evaluate.mode,
            rules,
        }
    }

    /// Compiles the tasks of a scope.
    pub(super) fn block(&mut self, list: &'a TaskList) -> BlockId {
        let names: Vec<&str> = list.iter().map(|(name, _)| name.as_str()).collect();
        let tasks = list.iter().enumerate().filter_map(|(index, (_, task))| self.task(index, task, &names)).collect();
        self.blocks.push(Block { tasks });
        self.blocks.len() - 1
    }

    /// The scope of a function. Its task is compiled once, after everything that calls it.
    pub(super) fn function(&mut self, name: &'a str) -> Option<BlockId> {
        if let Some(known) = self.functions.get(name) {
            return Some(*known);
        }
        let function = self.workflow.components.functions.get(name)?;
        let block = self.blocks.len();
        self.blocks.push(Block::default());
        self.functions.insert(name, block);
        self.called.push((block, function));
        Some(block)
    }

    fn finish_functions(&mut self) {
        while let Some((block, function)) = self.called.pop() {
            self.blocks[block].tasks = self.task(0, function, &[]).into_iter().collect();
        }
    }

    /// Creates a scope with a single task.
    fn alone(&mut self, task: &'a Definition) -> BlockId {
        let tasks = self.task(0, task, &[]).into_iter().collect();
        self.blocks.push(Block { tasks });
        self.blocks.len() - 1
    }

    fn task(&mut self, index: usize, task: &'a Definition, names: &[&str]) -> Option<TaskId> {
        let pointer = task.pointer.as_str();
        let condition = task.condition.as_ref();
        let condition = condition.and_then(|text| self.expression(Stage::TaskInput, pointer, text));
        let input = task.input.as_ref();
        let input = self.shape(
            Stage::TaskInput,
            pointer,
            input.and_then(|input| input.from.as_ref()),
            input.and_then(|input| input.schema.as_ref()),
        );
        let (output, export) = self.output_and_export(pointer, task.output.as_ref(), task.export.as_ref());
        let timeout = self.timeout(task.timeout.as_ref(), Stage::TaskBody, pointer);
        let then = self.flow(&task.then, names, pointer);
        let kind = Kind::compile(self, task, names)?;
        self.tasks.push(Arc::new(Task {
            name: task.name.clone(),
            pointer: task.pointer.clone(),
            segment: path::segment(index, &task.name),
            condition,
            input,
            output,
            export,
            timeout,
            then,
            on_lost: task.on_lost_in(self.workflow),
            chosen_on_lost: task.chosen_on_lost(),
            is_single_call: task.metadata.contains_key(SINGLE_CALL),
            connection: self.connection(task),
            extensions: extension::around(self.workflow, &task.kind),
            kind,
            definition: OnceLock::new(),
        }));
        Some(self.tasks.len() - 1)
    }

    fn connection(&self, task: &Definition) -> Option<ConnectionUse> {
        let name = task.connection()?.to_owned();
        // A step of code has the needs of the workflow's only task.
        let code = self.workflow.tasks.first().filter(|(_, own)| matches!(own.kind, TaskKind::Call(Call::Code(_))));
        let needs = needs_of(self.workflow, vec![code.map_or(task, |(_, code)| code)], &[]);
        Some(ConnectionUse { name, may_use_files: needs.iter().any(|word| word == HttpFiles::CAPABILITY) })
    }

    /// Compiles the shape of an output and of `$context`.
    pub(super) fn output_and_export(
        &mut self,
        pointer: &str,
        output: Option<&'a Output>,
        export: Option<&'a Export>,
    ) -> (Shape, Shape) {
        let output = self.shape(
            Stage::TaskOutput,
            pointer,
            output.and_then(|output| output.transform.as_ref()),
            output.and_then(|output| output.schema.as_ref()),
        );
        let export = self.shape(
            Stage::TaskExport,
            pointer,
            export.and_then(|export| export.transform.as_ref()),
            export.and_then(|export| export.schema.as_ref()),
        );
        (output, export)
    }

    /// Compiles with additional variables.
    pub(super) fn with_locals<T>(&mut self, names: &[&str], compile: impl FnOnce(&mut Self) -> T) -> T {
        let depth = self.locals.len();
        self.locals.extend(names.iter().map(|name| (*name).to_owned()));
        let compiled = compile(self);
        self.locals.truncate(depth);
        compiled
    }

    /// Records a compilation error.
    pub(super) fn error(&mut self, pointer: &str, message: impl Into<String>) {
        self.errors.push(CompileError { pointer: pointer.to_owned(), message: message.into() });
    }

    /// Compiles with the variables of a stage.
    pub(super) fn with_variables<T>(
        &mut self,
        stage: Stage,
        pointer: &str,
        compile: impl FnOnce(Names<'_>) -> Result<T, ExpressionError>,
    ) -> Option<T> {
        let variables = variables::names(stage, &self.locals);
        match compile(Names { variables: &variables, interpreter: self.workflow.interpreter, rules: self.rules }) {
            Ok(compiled) => Some(compiled),
            Err(message) => {
                self.error(pointer, message);
                None
            }
        }
    }

    /// Compiles a field that is an expression, bare or in `${ }`.
    pub(super) fn expression(&mut self, stage: Stage, pointer: &str, text: &str) -> Option<Template> {
        self.with_variables(stage, pointer, |names| Template::compile_expression(text, names))
    }

    /// The function that compiles strings in the current mode.
    fn read_text(&self) -> ReadText {
        match self.mode {
            EvaluateMode::Strict => Template::compile_text,
            EvaluateMode::Loose => Template::compile_loosely,
        }
    }

    /// Compiles a string in the body of a task that may contain `${ }`.
    pub(super) fn text(&mut self, pointer: &str, text: &str) -> Option<Template> {
        let read = self.read_text();
        self.with_variables(Stage::TaskBody, pointer, |names| read(text, names))
    }

    /// Compiles a shell command that may contain `${ }`.
    pub(super) fn command(&mut self, pointer: &str, text: &str) -> Option<ShellText> {
        self.with_variables(Stage::TaskBody, pointer, |names| {
            match Composition::of_parts(&split_command(text, names)?, names, None)? {
                Some(composition) => Ok(ShellText::Composed(composition)),
                None => Template::compile_command(text, names).map(ShellText::Whole),
            }
        })
    }

    /// Compiles a script that may contain `${ }`.
    pub(super) fn script(&mut self, pointer: &str, text: &str) -> Option<Template> {
        self.with_variables(Stage::TaskBody, pointer, |names| {
            match Composition::of_parts(&split_script(text, names)?, names, Some(Place::Code))? {
                Some(composition) => Ok(Template::Placed(composition, Place::Code)),
                None => Template::compile_script(text, names),
            }
        })
    }

    /// As [`Self::value`], for a value whose texts stand at `place`.
    pub(super) fn placed(&mut self, pointer: &str, value: &serde_json::Value, place: Place) -> Option<Template> {
        let read = self.read_text();
        let read_placed = |text: &str, names: Names<'_>| {
            Template::compile_placed(text, names, place)?.map_or_else(|| read(text, names), Ok)
        };
        self.with_variables(Stage::TaskBody, pointer, |names| Template::compile(value, names, read_placed))
    }

    /// As [`Self::value`], for values that must not be missing members.
    pub(super) fn parameters(&mut self, pointer: &str, value: &serde_json::Value) -> Option<Template> {
        let read = self.read_text();
        let read_parameter = |text: &str, names: Names<'_>| {
            read(text, names).map(|template| match template {
                Template::Expression(program) => Template::Parameter(program),
                other => other,
            })
        };
        self.with_variables(Stage::TaskBody, pointer, |names| Template::compile(value, names, read_parameter))
    }

    /// Compiles a value in the body of a task that may contain `${ }`.
    pub(super) fn value(&mut self, pointer: &str, value: &serde_json::Value) -> Option<Template> {
        let read = self.read_text();
        self.with_variables(Stage::TaskBody, pointer, |names| Template::compile(value, names, read))
    }

    /// Compiles a duration.
    pub(super) fn delay(&mut self, stage: Stage, pointer: &str, duration: &Duration) -> Option<Delay> {
        match duration {
            Duration::Fixed(length) => Some(Delay::Fixed(*length)),
            Duration::Expression(text) => self.expression(stage, pointer, text).map(Delay::Expression),
        }
    }

    fn timeout(&mut self, timeout: Option<&Timeout>, stage: Stage, pointer: &str) -> Option<Delay> {
        let workflow = self.workflow;
        let timeout = timeout?;
        match workflow.timeout_after(timeout) {
            Some(duration) => self.delay(stage, pointer, duration),
            None => {
                self.error(pointer, "the timeout is not in `use.timeouts`");
                None
            }
        }
    }

    /// Resolves a flow directive.
    pub(super) fn flow(&mut self, then: &Then, names: &[&str], pointer: &str) -> Flow {
        match then {
            Then::Continue => Flow::Continue,
            Then::Exit => Flow::Exit,
            Then::End => Flow::End,
            Then::Task(name) => match names.iter().position(|known| known == name) {
                Some(place) => Flow::Jump(place),
                None => {
                    self.error(pointer, format!("there is no task `{name}` in this scope"));
                    Flow::Continue
                }
            },
        }
    }

    /// Compiles the transformation and schema of data.
    pub(super) fn shape(
        &mut self,
        stage: Stage,
        pointer: &str,
        transform: Option<&Transform>,
        schema: Option<&'a SchemaDefinition>,
    ) -> Shape {
        let read = self.read_text();
        let transform = transform.and_then(|transform| {
            self.with_variables(stage, pointer, |names| match transform {
                Transform::Expression(text) => Template::compile_expression(text, names),
                Transform::Object(value) => Template::compile(value, names, read),
            })
        });
        Shape { transform, schema: schema.and_then(|schema| self.schema(pointer, schema)) }
    }

    fn schema(&mut self, pointer: &str, schema: &'a SchemaDefinition) -> Option<Fit> {
        match &schema.content {
            SchemaContent::Document(document) => match Schema::compile(document) {
                Ok(schema) => Some(Fit::Own(schema)),
                Err(message) => {
                    self.error(pointer, message);
                    None
                }
            },
            SchemaContent::Resource(resource) => self.outside_schema(pointer, resource).map(Fit::Outside),
        }
    }

    /// Compiles a schema that the task passes on.
    pub(super) fn form(&mut self, pointer: &str, schema: &'a SchemaDefinition) -> Option<Form> {
        match &schema.content {
            SchemaContent::Document(document) => {
                // In loose mode, words of the schema such as `string` could be read as expressions.
                let compile = |names: Names<'_>| Template::compile(document, names, Template::compile_text);
                self.with_variables(Stage::TaskBody, pointer, compile).map(Form::Document)
            }
            SchemaContent::Resource(resource) => self.outside_schema(pointer, resource).map(Form::Outside),
        }
    }

    /// The index of a schema in another file, which is read before the first task.
    fn outside_schema(&mut self, pointer: &str, resource: &'a ExternalResource) -> Option<usize> {
        let endpoint = &resource.endpoint;
        let known = self.schemas.iter().position(|(known, _)| *known == endpoint);
        if known.is_none() {
            let compiled = compile_endpoint(self, pointer, endpoint)?;
            self.schemas.push((endpoint, compiled));
        }
        Some(known.unwrap_or(self.schemas.len() - 1))
    }
}
