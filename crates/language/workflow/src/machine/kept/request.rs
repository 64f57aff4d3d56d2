//! Describes the outstanding requests of a job, so that they can be compared with those of another job.
//!
//! A description leaves out what differs between two jobs that do the same: the job's id, deadlines and sessions.

use fleet_core::Digest;
use serde_json::{Value, json};

use crate::expr::Val;
use crate::machine::Machine;
use crate::machine::command::{Command, EffectPath};
use crate::machine::effect::{Effect, WorkflowRequest};
use crate::machine::message::MessageStep;
use crate::machine::retrying::is_in_task_of;
use crate::machine::state::{Activation, Purpose, Running, Waiting};
use crate::machine::tasks::Kind;
use crate::machine::variables::iso8601;

pub(super) use fleet_journal::kept::{Request, RequestKind};

/// Hexadecimal digits of a digest that a description keeps.
const DIGITS: usize = 32;
/// Bytes of a step's input that a description keeps.
const INPUT_BYTES_MAX: usize = 80;

/// The beginning of `input` as JSON.
fn excerpt(input: &Val) -> String {
    let json = input.to_json().to_string();
    let shown = fleet_core::text::cut(&json, INPUT_BYTES_MAX);
    if shown.len() < json.len() { format!("{shown}…") } else { json }
}

fn digest(mut value: Value) -> String {
    value.sort_all_objects();
    let mut digits = Digest::of(value.to_string().as_bytes()).to_string();
    digits.truncate(DIGITS);
    digits
}

pub(in crate::machine) fn item_digest(item: &Val) -> String {
    digest(item.to_json())
}

fn is_timeout(waiting: &Waiting) -> bool {
    matches!(waiting.purpose, Purpose::Timeout | Purpose::AttemptTimeout)
}

impl Machine {
    /// The paths of all effects, timers and listeners that wait for an answer, except timeouts and the messages of approvals.
    pub(super) fn open_paths(&self) -> Vec<EffectPath> {
        let waiting =
            self.state.waiting.iter().filter(|(_, waiting)| !is_timeout(waiting) && !self.is_message(waiting));
        waiting.map(|(path, _)| path.clone()).chain(self.listeners().into_iter().map(|found| found.path)).collect()
    }

    /// Whether `waiting` is part of an approval's message. Such a message is not a step, because it is sent if and only
    /// if its approval is asked again.
    fn is_message(&self, waiting: &Waiting) -> bool {
        let own = waiting.activation.and_then(|id| self.state.activations.get(&id));
        let mut around = std::iter::successors(own, |inner| self.state.activations.get(&inner.parent?)).skip(1);
        around.any(|outer| {
            matches!((&self.workflow.tasks[outer.task].kind, &outer.running), (Kind::Approval(_), Running::Single))
        })
    }

    /// The paths of the timeouts of tasks.
    pub(super) fn timeout_paths(&self) -> impl Iterator<Item = &EffectPath> {
        let of_task = |waiting: &Waiting| is_timeout(waiting) && waiting.activation.is_some();
        self.state.waiting.iter().filter(move |(_, waiting)| of_task(waiting)).map(|(path, _)| path)
    }

    /// The task that waits at `path`.
    pub(super) fn asker(&self, path: &EffectPath) -> Option<&Activation> {
        match self.state.waiting.get(path) {
            Some(waiting) => self.state.activations.get(&waiting.activation?),
            None => self.state.activations.values().find(|activation| activation.path == path.0),
        }
        .map(AsRef::as_ref)
    }

    /// The effect that is requested at `path`.
    pub(in crate::machine) fn effect_at(&self, path: &EffectPath) -> Option<&Effect> {
        match &self.state.waiting.get(path)?.command {
            Command::Start { effect, .. } => Some(effect),
            _ => None,
        }
    }

    /// The child job that is requested at `path`, with the version that its task names.
    pub(super) fn child_at(&self, path: &EffectPath) -> Option<WorkflowRequest> {
        match (self.effect_at(path)?, &self.workflow.tasks[self.asker(path)?.task].kind) {
            (Effect::Workflow(request), Kind::Child(plan)) => {
                Some(WorkflowRequest { version: plan.version.clone(), ..request.clone() })
            }
            _ => None,
        }
    }

    /// Describes the request at one of [`Self::open_paths`]. Call it when the request is new, because a description can
    /// depend on the job's current time.
    pub(in crate::machine) fn request_at(&self, path: &EffectPath) -> Request {
        let (kind, content) = match (self.state.waiting.get(path), self.effect_at(path)) {
            (_, Some(effect)) => self.describe_effect(path, effect),
            (Some(waiting), None) if waiting.purpose == Purpose::Wait => (RequestKind::Wait, json!(waiting.length_ms)),
            // The delay has a random part.
            (Some(_), None) => (RequestKind::Retry, Value::Null),
            (None, None) => {
                let definition = self.asker(path).map(|asker| self.workflow.task_definition(asker.task).to_json());
                (RequestKind::Listen, definition.map(|mut task| task["listen"]["to"].take()).unwrap_or_default())
            }
        };
        self.describe(path, kind, content)
    }

    /// Describes the timeout at `path`. Its content includes the requests among `open` that it would interrupt, so it
    /// matches only while they are unchanged.
    pub(super) fn timeout_at<'a>(&self, path: &EffectPath, open: impl Iterator<Item = &'a Request>) -> Request {
        let interrupted = open.filter(|request| is_in_task_of(path, &request.path));
        let mut contents: Vec<&str> = interrupted.map(|request| request.content.as_str()).collect();
        contents.sort_unstable();
        let length_ms = self.state.waiting.get(path).map(|waiting| waiting.length_ms);
        self.describe(path, RequestKind::Timeout, json!([length_ms, contents]))
    }

    fn describe_effect(&self, path: &EffectPath, effect: &Effect) -> (RequestKind, Value) {
        match effect.without_secrets() {
            Effect::Emit(event) => {
                let mut members = event.to_json();
                // The interpreter has added these attributes.
                if event.id().strip_prefix(&self.context.job_id) == Some(&path.0) {
                    members["id"] = Value::Null;
                }
                if members["time"] == iso8601(self.state.now_ms) {
                    members["time"] = Value::Null;
                }
                (RequestKind::Emit, members)
            }
            Effect::Workflow(request) => {
                let kind = RequestKind::Child(format!("{}/{}", request.namespace, request.name), request.awaits);
                (kind, json!(self.child_at(path)))
            }
            Effect::Message(request) if !matches!(request.step, MessageStep::Send { .. }) => {
                let receives = matches!(request.step, MessageStep::Receive { .. });
                (RequestKind::Messages, json!([request.server, request.address, receives]))
            }
            Effect::Tool(request) => {
                let secrets = if let Effect::Secret(sealed) = effect { sealed.secrets.as_slice() } else { &[] };
                let call = json!([request.server, request.transport, request.tool, request.arguments, secrets]);
                let connection = if let Effect::Secret(sealed) = effect { sealed.connection.as_ref() } else { None };
                match connection {
                    Some(connection) => (RequestKind::Call, json!([call, connection.name])),
                    None => (RequestKind::Call, call),
                }
            }
            // The body of a function may be corrected, and its results stay. A turn is only valid for the same code.
            Effect::Code(request) => match (&request.step, self.asker(path)) {
                (None, Some(Activation { running: Running::Code(conversation), .. })) => {
                    (RequestKind::Read, json!([conversation.digest.to_string(), path]))
                }
                // A function without arguments may use the job's input through the variables around it.
                (_, Some(asker)) if matches!(asker.input, Val::Null) => {
                    (RequestKind::Call, json!([null, self.state.raw_input]))
                }
                (_, asker) => (RequestKind::Call, json!(asker.map(|asker| &asker.input))),
            },
            Effect::Process(_) => (RequestKind::Call, without_strictness(json!(effect))),
            Effect::Approval(_) => (RequestKind::Approval, json!(effect)),
            Effect::Resource(_) => (RequestKind::Read, json!(effect)),
            Effect::Log(_) => (RequestKind::Log, json!(effect)),
            Effect::Http(_)
            | Effect::Grpc(_)
            | Effect::Mcp(_)
            | Effect::A2a(_)
            | Effect::Message(_)
            | Effect::Secret(_) => (RequestKind::Call, json!(effect)),
        }
    }

    /// The loops around the request at `path`, the innermost first: their paths, their items and the current index.
    pub(super) fn loops_around(&self, path: &EffectPath) -> impl Iterator<Item = (&str, &[Val], usize)> {
        let parent = |activation: &&Activation| self.state.activations.get(&activation.parent?).map(AsRef::as_ref);
        std::iter::successors(self.asker(path), parent).filter_map(|around| {
            let (all, index) = match &around.running {
                Running::For(each) => (&each.items, each.index),
                Running::Listen(each) if each.is_at_work => (&each.items, each.index()),
                _ => return None,
            };
            Some((around.path.as_str(), all.as_items().unwrap_or_default(), index))
        })
    }

    /// The digests of the current items of the loops around `path`, the innermost first.
    pub(in crate::machine) fn items_at(&self, path: &EffectPath) -> Vec<String> {
        self.loops_around(path).filter_map(|(_, all, index)| all.get(index).map(item_digest)).collect()
    }

    fn describe(&self, path: &EffectPath, kind: RequestKind, content: Value) -> Request {
        let asker = self.asker(path);
        let items = self.items_at(path);
        let position: Vec<[usize; 2]> = self.loops_around(path).map(|(_, all, index)| [index, all.len()]).collect();

        // These requests may look the same for every item, but the answer for one item is no answer for another.
        let is_per_item = matches!(kind, RequestKind::Approval | RequestKind::Listen | RequestKind::Messages)
            || matches!(kind, RequestKind::Wait | RequestKind::Retry | RequestKind::Timeout);
        let is_step = self.workflow.has_code() && matches!(kind, RequestKind::Call | RequestKind::Child(..));
        Request {
            task: asker.map(|asker| self.workflow.tasks[asker.task].name.clone()).unwrap_or_default(),
            kind,
            content: digest(json!([content, is_per_item.then_some(&items)])),
            items,
            position: digest(json!(position)),
            path: path.clone(),
            input: asker.filter(|_| is_step).map(|asker| excerpt(&asker.input)).unwrap_or_default(),
            equal_items: None,
        }
    }

    /// How often the current items of the loops around `path` occur.
    pub(super) fn equal_items_at(&self, path: &EffectPath) -> usize {
        let count = |(_, all, index): (&str, &[Val], usize)| {
            all.iter().filter(|item| all.get(index).is_some_and(|current| item.is_same(current))).count()
        };
        self.loops_around(path).map(count).product()
    }
}

/// Removes the flag for strictness from `effect`. A finished command then stays an equal request if only that setting
/// of its workflow has changed.
fn without_strictness(mut effect: Value) -> Value {
    if let Value::Object(members) = &mut effect {
        members.retain(|name, value| !(matches!(name.as_str(), "is_strict" | "isStrict") && value.is_boolean()));
        for member in members.values_mut() {
            *member = without_strictness(member.take());
        }
    }
    effect
}
