//! The infrastructure for reading the model: places in the tree, and the facts collected on the way.
//!
//! A reading function takes a [`Place`] and the [`Reader`]. It returns the value, or `None` after reporting at least
//! one problem. Reading never stops at the first problem. References, expressions and unsupported features are only
//! collected here; `validate` checks them after the whole file has been read.

use std::collections::BTreeSet;
use std::rc::Rc;

use serde_json::Value;

use super::call::agent::Agent;
use super::describe::{Field, Shape};
use super::feature::Feature;
use super::probe::Probe;
use super::suggest::suggestion;
use crate::machine::variables::Stage;
use crate::problem::{MissingArgument, Problem, Severity};
use crate::source::{Content, Member, Node, Position, pointer_push};

/// Further problems are counted but not listed.
const MAX_PROBLEMS: usize = 1000;
/// Maximum number of expressions in a file, because each takes time to compile.
const MAX_EXPRESSIONS: usize = 5000;

/// Stands for the value of a missing field while a task is described.
static ABSENT: Node = Node { position: Position { line: 1, column: 1 }, content: Content::Null };

/// A node of the tree and its path.
#[derive(Clone)]
pub(crate) struct Place<'a> {
    pub(crate) node: &'a Node,
    path: Path<'a>,
}

/// The path of a node. It is converted to a JSON pointer only when needed, because most nodes have no problem.
#[derive(Clone)]
struct Path<'a> {
    /// The path of the parent node; `None` for the root.
    parent: Option<Rc<Path<'a>>>,
    last: Segment<'a>,
}

#[derive(Clone, Copy)]
enum Segment<'a> {
    Root,
    Key(&'a str),
    Index(usize),
}

impl<'a> Place<'a> {
    pub(crate) fn root(node: &'a Node) -> Self {
        Self { node, path: Path { parent: None, last: Segment::Root } }
    }

    /// The place of a member that the object does not have.
    pub(crate) fn absent(&self, key: &'a str) -> Self {
        Self { node: &ABSENT, path: Path { parent: Some(Rc::new(self.path.clone())), last: Segment::Key(key) } }
    }

    /// Whether the place was created by [`Self::absent`].
    pub(crate) fn is_absent(&self) -> bool {
        std::ptr::eq(self.node, &ABSENT)
    }

    /// Its JSON pointer.
    pub(crate) fn pointer(&self) -> String {
        let paths = std::iter::successors(Some(&self.path), |path| path.parent.as_deref());
        let segments: Vec<Segment<'a>> = paths.map(|path| path.last).collect();
        let mut pointer = String::new();
        for segment in segments.into_iter().rev() {
            match segment {
                Segment::Root => {}
                Segment::Key(key) => pointer_push(&mut pointer, key),
                Segment::Index(index) => pointer_push(&mut pointer, &index.to_string()),
            }
        }
        pointer
    }

    /// The elements, if it is an array.
    pub(crate) fn items(&self) -> Option<Vec<Place<'a>>> {
        let Content::Array(items) = &self.node.content else { return None };
        let parent = Some(Rc::new(self.path.clone()));
        let item = |(index, node)| Self { node, path: Path { parent: parent.clone(), last: Segment::Index(index) } };
        Some(items.iter().enumerate().map(item).collect())
    }

    /// The members, if it is an object.
    pub(crate) fn members(&self) -> Option<Vec<(&'a Member, Place<'a>)>> {
        let Content::Object(members) = &self.node.content else { return None };
        let parent = Some(Rc::new(self.path.clone()));
        let member = |member: &'a Member| {
            let path = Path { parent: parent.clone(), last: Segment::Key(&member.key) };
            (member, Self { node: &member.value, path })
        };
        Some(members.iter().map(member).collect())
    }

    pub(crate) fn as_text(&self) -> Option<&'a str> {
        match &self.node.content {
            Content::Text(text) => Some(text),
            _ => None,
        }
    }
}

/// The kind of component in `use` that a reference names.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Component {
    Authentication,
    Error,
    Function,
    Retry,
    Secret,
    Timeout,
    Catalog,
}

impl Component {
    /// The key under `use`.
    pub(crate) fn key(self) -> &'static str {
        match self {
            Self::Authentication => "authentications",
            Self::Error => "errors",
            Self::Function => "functions",
            Self::Retry => "retries",
            Self::Secret => "secrets",
            Self::Timeout => "timeouts",
            Self::Catalog => "catalogs",
        }
    }
}

/// A name that must be defined under `use`.
pub(crate) struct Reference {
    pub(crate) component: Component,
    pub(crate) name: String,
    pub(crate) pointer: String,
    pub(crate) position: Position,
}

/// How an expression is written in the file.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Form {
    /// In a field that is always an expression: bare, or in `${ }`.
    Expression,
    /// In a text, as one or more `${ }`.
    Text,
    /// In a shell command, which may have its own `${ }`.
    Command,
    /// In a script, which may have its own `${ }`.
    Script,
}

/// An expression found in the file.
pub(crate) struct FoundExpression {
    pub(crate) form: Form,
    pub(crate) text: String,
    pub(crate) pointer: String,
    pub(crate) position: Position,
    pub(crate) stage: Stage,
    pub(crate) locals: Vec<String>,
    /// Whether it is in `use` and evaluated in any task that refers to the component.
    pub(crate) in_component: bool,
    /// Whether its value is only sent to an external system.
    pub(crate) is_sent: bool,
}

/// A data schema found in the file.
pub(crate) struct FoundSchema {
    pub(crate) document: Value,
    pub(crate) pointer: String,
    pub(crate) position: Position,
}

/// Collects all findings while the model is built.
pub(crate) struct Reader {
    problems: Vec<Problem>,
    problems_not_listed: usize,
    /// Features that this version does not support.
    pub(crate) unsupported: Vec<Problem>,
    /// Mistakes that earlier releases have accepted. The definitions which they have stored must still be read.
    pub(crate) refusals: Vec<Problem>,
    /// Warnings and explanations about valid parts.
    pub(crate) notes: Vec<Problem>,
    /// The oldest interpreter version that supports everything found so far.
    pub(crate) interpreter: u32,
    pub(crate) references: Vec<Reference>,
    pub(crate) expressions: Vec<FoundExpression>,
    pub(crate) schemas: Vec<FoundSchema>,
    /// Variables that enclosing tasks add: `$item`, `$index`, `$error`.
    pub(crate) locals: Vec<String>,
    /// All variables that any task adds, for the components that tasks refer to.
    pub(crate) all_locals: BTreeSet<String>,
    /// The names in `use.functions`. They take precedence over `approval`, `log` and tools.
    pub(crate) own_functions: BTreeSet<String>,
    /// The names in `metadata.fleet.tools`.
    pub(crate) tool_servers: BTreeSet<String>,
    /// Those of them for which the workflow has a command or an address.
    pub(crate) own_servers: BTreeSet<String>,
    /// The calls of `llm.agent`, whose functions are added after the whole file has been read.
    pub(crate) agents: Vec<Agent>,
    /// Whether the workflow may call built-in functions.
    pub(crate) is_playbook: bool,
    /// Whether it reads the task of a step that code has asked for.
    pub(crate) is_step: bool,
    /// The stage at which the current part is evaluated.
    stage: Stage,
    /// Whether the current part is in `use`.
    pub(crate) in_component: bool,
    /// Whether the current part is sent to an external system.
    is_sent: bool,
    /// The fields that were asked for, if a task is being described.
    pub(crate) description: Option<Vec<Field>>,
    /// The expectations for one value, if somebody asks for them.
    pub(crate) probe: Option<Box<Probe>>,
}

impl Reader {
    pub(crate) fn new() -> Self {
        Self {
            problems: Vec::new(),
            problems_not_listed: 0,
            unsupported: Vec::new(),
            refusals: Vec::new(),
            notes: Vec::new(),
            interpreter: 1,
            references: Vec::new(),
            expressions: Vec::new(),
            schemas: Vec::new(),
            locals: Vec::new(),
            all_locals: BTreeSet::new(),
            own_functions: BTreeSet::new(),
            tool_servers: BTreeSet::new(),
            own_servers: BTreeSet::new(),
            agents: Vec::new(),
            is_playbook: false,
            is_step: false,
            stage: Stage::TaskBody,
            in_component: false,
            is_sent: false,
            description: None,
            probe: None,
        }
    }

    /// Records the shape of the field at `place`, if a task is being described. The first shape is the most specific.
    pub(crate) fn expects(&mut self, place: &Place<'_>, shape: impl Fn() -> Shape) {
        if let Some(probe) = self.probe_at(place) {
            probe.shape.get_or_insert_with(&shape);
        }
        let Some(description) = &mut self.description else { return };
        let pointer = place.pointer();
        if let Some(field) = description.iter_mut().find(|field| field.pointer == pointer) {
            field.shape.get_or_insert_with(shape);
        }
    }

    /// The probe, if it asks about the value at `place`.
    pub(crate) fn probe_at(&mut self, place: &Place<'_>) -> Option<&mut Probe> {
        self.probe.as_deref_mut().filter(|probe| probe.pointer == place.pointer())
    }

    /// Reports a problem of the value at `place`.
    pub(crate) fn problem(&mut self, place: &Place<'_>, message: impl Into<String>) {
        self.problem_at(place.pointer(), place.node.position, message);
    }

    /// Reports a problem at another position, such as that of a key.
    pub(crate) fn problem_at(&mut self, pointer: String, position: Position, message: impl Into<String>) {
        if self.problems.len() < MAX_PROBLEMS {
            self.problems.push(Problem::new(pointer, position, Severity::Error, message.into()));
        } else {
            self.problems_not_listed += 1;
        }
    }

    /// The known word closest to `word`. Returns `None` once no more problems are listed.
    pub(crate) fn suggestion<'k>(&self, word: &str, known: impl IntoIterator<Item = &'k str>) -> Option<&'k str> {
        if self.problems.len() < MAX_PROBLEMS { suggestion(word, known) } else { None }
    }

    /// Records a valid feature that this version does not support.
    pub(crate) fn cannot_run(&mut self, place: &Place<'_>, what: impl Into<String>) {
        self.cannot_run_at(place.pointer(), place.node.position, what);
    }

    /// As [`Self::cannot_run`], at a given position.
    pub(crate) fn cannot_run_at(&mut self, pointer: String, position: Position, what: impl Into<String>) {
        if self.unsupported.len() < MAX_PROBLEMS {
            let message = format!("this version does not support {}", what.into());
            self.unsupported.push(Problem::new(pointer, position, Severity::Error, message));
        }
    }

    /// Records a mistake that earlier releases have accepted.
    pub(crate) fn refuse(&mut self, pointer: String, position: Position, message: impl Into<String>) {
        if self.refusals.len() < MAX_PROBLEMS {
            self.refusals.push(Problem::new(pointer, position, Severity::Error, message.into()));
        }
    }

    /// Records a warning or an explanation about a valid part.
    pub(crate) fn note(&mut self, pointer: String, position: Position, severity: Severity, message: String) {
        if self.notes.len() < MAX_PROBLEMS {
            self.notes.push(Problem::new(pointer, position, severity, message));
        }
    }

    /// Warns about the call at `pointer`, which lacks an argument.
    pub(crate) fn note_missing_argument(&mut self, pointer: String, position: Position, missing: MissingArgument) {
        if self.notes.len() < MAX_PROBLEMS {
            let message = format!("`{}` needs the argument `{}`; add it to `with`", missing.call, missing.name);
            let warning = Problem::new(pointer, position, Severity::Warning, message);
            self.notes.push(Problem { missing_argument: Some(Box::new(missing)), ..warning });
        }
    }

    /// Records that the workflow needs an interpreter that knows `feature`.
    pub(crate) fn requires_interpreter(&mut self, feature: Feature) {
        self.raise_interpreter(feature.interpreter());
    }

    /// Records that the workflow needs at least the interpreter `version`, which the compiler of an expression has found.
    pub(crate) fn raise_interpreter(&mut self, version: u32) {
        self.interpreter = self.interpreter.max(version);
    }

    /// Records a name that must be defined under `use`.
    pub(crate) fn reference(&mut self, component: Component, place: &Place<'_>, name: &str) {
        self.references.push(Reference {
            component,
            name: name.to_owned(),
            pointer: place.pointer(),
            position: place.node.position,
        });
    }

    /// Records an expression, to be compiled later.
    pub(crate) fn note_expression(&mut self, place: &Place<'_>, form: Form, text: &str) {
        if self.expressions.len() == MAX_EXPRESSIONS {
            self.problem(place, format!("a file has at most {MAX_EXPRESSIONS} expressions"));
        }
        if self.expressions.len() > MAX_EXPRESSIONS {
            return;
        }
        self.expressions.push(FoundExpression {
            form,
            text: text.to_owned(),
            pointer: place.pointer(),
            position: place.node.position,
            stage: self.stage,
            locals: self.locals.clone(),
            in_component: self.in_component,
            is_sent: self.is_sent,
        });
    }

    /// Records a data schema, to be compiled later.
    pub(crate) fn note_schema(&mut self, place: &Place<'_>, document: &Value) {
        let position = place.node.position;
        self.schemas.push(FoundSchema { document: document.clone(), pointer: place.pointer(), position });
    }

    /// Runs `read` for a part that is evaluated at `stage`.
    pub(crate) fn at_stage<T>(&mut self, stage: Stage, read: impl FnOnce(&mut Self) -> T) -> T {
        let outer = std::mem::replace(&mut self.stage, stage);
        let value = read(self);
        self.stage = outer;
        value
    }

    /// Reads a part that is evaluated before the first task: it sees the workflow's input and no task.
    pub(crate) fn before_tasks<T>(&mut self, read: impl FnOnce(&mut Self) -> T) -> T {
        let locals = std::mem::take(&mut self.locals);
        let value = self.at_stage(Stage::WorkflowInput, read);
        self.locals = locals;
        value
    }

    /// Reads tasks in `use` that have a scope of their own: they see no variables of the tasks that refer to them.
    pub(crate) fn in_own_scope<T>(&mut self, read: impl FnOnce(&mut Self) -> T) -> T {
        let outer = std::mem::replace(&mut self.in_component, false);
        let value = read(self);
        self.in_component = outer;
        value
    }

    /// Reads a part that a task sends unchanged to an external system. Secrets are allowed there.
    pub(crate) fn sending<T>(&mut self, read: impl FnOnce(&mut Self) -> T) -> T {
        let outer = std::mem::replace(&mut self.is_sent, true);
        let value = read(self);
        self.is_sent = outer;
        value
    }

    /// Runs `read` with additional local variables.
    pub(crate) fn with_locals<T>(&mut self, names: &[&str], read: impl FnOnce(&mut Self) -> T) -> T {
        let depth = self.locals.len();
        self.locals.extend(names.iter().map(|name| (*name).to_owned()));
        self.all_locals.extend(names.iter().map(|name| (*name).to_owned()));
        let value = read(self);
        self.locals.truncate(depth);
        value
    }

    /// All problems, in the order of the file.
    pub(crate) fn take_problems(&mut self) -> Vec<Problem> {
        let mut problems = std::mem::take(&mut self.problems);
        problems.sort_by_key(|problem| (problem.line, problem.column));
        if let (Some(last), more @ 1..) = (problems.last(), self.problems_not_listed) {
            let position = Position { line: last.line, column: last.column };
            let message = format!("{more} more problems are not listed");
            problems.push(Problem::new(String::new(), position, Severity::Error, message));
        }
        problems
    }

    pub(crate) fn has_problems(&self) -> bool {
        !self.problems.is_empty()
    }
}
