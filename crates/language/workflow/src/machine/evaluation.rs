//! Evaluates the expressions of a definition: provides their variables and converts their errors.

use std::sync::Arc;

use super::event::{ErrorObject, ErrorResponse};
use super::plan::{Delay, Shape, ShellText};
use super::state::{Activation, ActivationId, Running, TrialPhase, WORKFLOW};
use super::tasks::Kind;
use super::{Machine, fault, variables};
use crate::dsl::duration::Length;
use crate::expr::place::shell::Command;
use crate::expr::template::to_text;
use crate::expr::uri::UriTemplate;
use crate::expr::{DATA_SOURCE, Demand, Scope, Template, Val, ValueRules};

impl Machine {
    /// Calls `work` with the variables of a task, or of the workflow.
    pub(super) fn with_scope<T>(
        &self,
        id: Option<ActivationId>,
        output: Option<&Val>,
        work: impl FnOnce(&Scope<'_>) -> T,
    ) -> T {
        let variable = |name: &str| self.variable(id, output, name);
        let secret = |keys: &[String]| self.naming.name(keys);
        let has_rounded = self.state.has_rounded;
        work(&Scope { variable: &variable, secret: &secret, now_ms: self.clock_of(id), has_rounded })
    }

    fn variable(&self, id: Option<ActivationId>, output: Option<&Val>, name: &str) -> Val {
        let activation = id.and_then(|id| self.state.activations.get(&id));
        if let Some(value) = activation.and_then(|activation| self.local(activation, name)) {
            return value;
        }
        match name {
            "context" => self.context_of(id).clone(),
            DATA_SOURCE => activation.and_then(|activation| self.source_of(&activation.input)).unwrap_or_default(),
            "input" => activation.map(|activation| activation.input.clone()).unwrap_or_default(),
            "output" => output.cloned().unwrap_or_default(),
            "task" => activation.map(|activation| self.describe_task(activation)).unwrap_or_default(),
            "workflow" => self.describe_workflow(),
            "runtime" => Val::from_members([
                ("name", Val::text("fleet")),
                ("version", Val::text(self.context.runtime_version.as_str())),
                ("metadata", Val::from_members([("interpreter", Val::Int(i64::from(self.workflow.interpreter())))])),
            ]),
            // `$authorization`, which is not supported. Secrets are never available as values.
            _ => Val::Null,
        }
    }

    /// The name of the latest task that has replaced its input with `data`, as far as the reports tell.
    fn source_of(&self, data: &Val) -> Option<Val> {
        let is_data = |value: &Option<Val>| value.as_ref().is_some_and(|value| value.is_equal(data));
        let reports = self.state.reports.iter().zip(&self.workflow.tasks);
        let sources = reports.filter(|(report, _)| is_data(&report.output) && !is_data(&report.input));
        // An inner task comes before the one around it.
        let (_, task) = sources.min_by_key(|(report, _)| std::cmp::Reverse(report.ended_ms))?;
        Some(Val::text(task.name.as_str()))
    }

    /// Whether mistakes in expressions and commands fail the job.
    pub(super) fn is_strict(&self) -> bool {
        self.workflow.workflow().value_rules() == ValueRules::Strict
    }

    /// Whether it is strict, and its expressions are the author's own and not those for the steps of code.
    pub(super) fn is_strict_file(&self) -> bool {
        self.is_strict() && !self.workflow.workflow().has_code()
    }

    /// A variable defined by the task or an enclosing task; the innermost one wins. Functions and extensions cannot see
    /// variables of the tasks around them, even if such a variable hides a standard one such as `$context`.
    fn local(&self, activation: &Activation, name: &str) -> Option<Val> {
        let mut current = Some(activation);
        let mut is_around = false;
        while let Some(activation) = current {
            // The `when` of an extension is evaluated in the scope of the extended task, and the arguments of a call in
            // that of the caller.
            if matches!(activation.running, Running::Extension(_)) || (is_around && self.is_function(activation)) {
                return None;
            }
            match (&activation.running, &self.workflow.tasks[activation.task].kind) {
                (Running::For(each), Kind::For(plan)) => {
                    if name == plan.at {
                        return Some(Val::from(each.index));
                    }
                    if name == plan.each {
                        return Some(each.items.as_items()?.get(each.index).cloned().unwrap_or_default());
                    }
                }
                (Running::Listen(listening), kind) if listening.is_at_work => {
                    let each = kind.each()?;
                    if name == each.at {
                        return Some(Val::from(listening.index()));
                    }
                    if name == each.item {
                        return listening.items.as_items()?.last().cloned();
                    }
                }
                (Running::Try(trial), Kind::Try(plan))
                    if trial.phase == TrialPhase::Catching && name == plan.variable =>
                {
                    return trial.error.as_ref().map(describe_error);
                }
                _ => {}
            }
            current = activation.parent.and_then(|id| self.state.activations.get(&id)).map(AsRef::as_ref);
            is_around = true;
        }
        None
    }

    /// `$task`. In an extension it is the extended task, and includes the keys of its definition, as in the examples of
    /// the specification.
    fn describe_task(&self, activation: &Activation) -> Val {
        let subject = self.subject(activation);
        let task = &self.workflow.tasks[subject.task];
        let definition = self.workflow.task_definition(subject.task);
        let descriptor = [
            ("name", Val::text(task.name.as_str())),
            ("reference", Val::text(task.pointer.as_str())),
            ("definition", definition.clone()),
            ("input", subject.raw_input.clone()),
            ("output", subject.raw_output.clone()),
            ("startedAt", variables::date_time(subject.started_ms)),
        ];
        if !matches!(subject.running, Running::Extension(_)) {
            return Val::from_members(descriptor);
        }
        let is_free = |key: &str| descriptor.iter().all(|(taken, _)| *taken != key);
        let members = definition.as_members().into_iter().flatten().filter(|(key, _)| is_free(key));
        let mut members: Vec<(Arc<str>, Val)> = members.map(|(key, value)| (Arc::clone(key), value.clone())).collect();
        members.extend(descriptor.map(|(key, value)| (Arc::from(key), value)));
        Val::from_members(members)
    }

    /// The task that `$task` refers to. In an extension it is the extended task, except inside a function that the
    /// extension calls.
    fn subject<'a>(&'a self, activation: &'a Activation) -> &'a Activation {
        let mut current = activation;
        while current.in_extension {
            let around = current.parent.and_then(|id| self.state.activations.get(&id));
            match around {
                Some(around) if around.in_extension && self.is_function(around) => return activation,
                Some(around) => current = around,
                None => break,
            }
        }
        current
    }

    fn is_function(&self, activation: &Activation) -> bool {
        matches!(self.workflow.tasks[activation.task].kind, Kind::Function(_) | Kind::Foreign(_))
    }

    fn describe_workflow(&self) -> Val {
        let members = [
            ("id", Val::text(self.state.origin.as_deref().unwrap_or(&self.context.job_id))),
            ("definition", self.workflow.definition()),
            ("input", self.state.raw_input.clone()),
            ("startedAt", self.state.started_ms.map(variables::date_time).unwrap_or_default()),
        ];
        let scheduled = self.state.scheduled_ms.map(|at_ms| ("scheduledAt", variables::date_time(at_ms)));
        Val::from_members(members.into_iter().chain(scheduled))
    }

    /// Evaluates a template in a task's body with the transformed input.
    pub(super) fn evaluate_body(&self, id: ActivationId, template: &Template) -> Result<Val, ErrorObject> {
        self.evaluate_on(id, template, self.input_of(id)?)
    }

    /// As [`Self::evaluate_body`], for a place with this `demand`.
    pub(super) fn evaluate_for(
        &self,
        demand: Demand,
        id: ActivationId,
        template: &Template,
    ) -> Result<Val, ErrorObject> {
        let input = self.input_of(id)?;
        self.with_scope(Some(id), None, |scope| template.evaluate_for(demand, input, scope)).map_err(fault::expression)
    }

    /// As [`Self::evaluate_body`], for a value that becomes text.
    pub(super) fn evaluate_text(&self, id: ActivationId, template: &Template) -> Result<String, ErrorObject> {
        self.evaluate_for(Demand::Text, id, template).map(|value| to_text(&value))
    }

    /// Evaluates a command in a task's body.
    pub(super) fn evaluate_command(&self, id: ActivationId, command: &ShellText) -> Result<Command, ErrorObject> {
        let composition = match command {
            ShellText::Whole(text) => {
                return Ok(Command { text: self.evaluate_text(id, text)?, variables: Vec::new() });
            }
            ShellText::Composed(composition) => composition,
        };
        let input = self.input_of(id)?;
        self.with_scope(Some(id), None, |scope| composition.evaluate_command(input, scope)).map_err(fault::expression)
    }

    /// Whether a `condition` of a task holds for its transformed input.
    pub(super) fn is_met(&self, id: ActivationId, condition: &Template) -> Result<bool, ErrorObject> {
        self.is_met_for(id, condition, self.input_of(id)?)
    }

    /// Whether a `condition` of a task holds for `data`.
    pub(super) fn is_met_for(&self, id: ActivationId, condition: &Template, data: &Val) -> Result<bool, ErrorObject> {
        self.decision(id, condition, data).map(|value| value.is_truthy())
    }

    /// The value of such a condition.
    pub(super) fn decision(&self, id: ActivationId, condition: &Template, data: &Val) -> Result<Val, ErrorObject> {
        let value = self.with_scope(Some(id), None, |scope| condition.evaluate_for(Demand::Condition, data, scope));
        value.map_err(fault::expression)
    }

    /// The value of `.` in the body of a task, or before the first task.
    pub(super) fn input_of(&self, id: ActivationId) -> Result<&Val, ErrorObject> {
        if id == WORKFLOW { Ok(&self.state.raw_input) } else { self.activation(id).map(|activation| &activation.input) }
    }

    /// Evaluates a URI in a task's body with the transformed input.
    pub(super) fn evaluate_uri(&self, id: ActivationId, uri: &UriTemplate) -> Result<String, ErrorObject> {
        let (input, interpreter) = (self.input_of(id)?, self.workflow.interpreter());
        self.with_scope(Some(id), None, |scope| uri.expand(input, scope, interpreter)).map_err(fault::expression)
    }

    /// Evaluates a template of a task with this value as input.
    pub(super) fn evaluate_on(&self, id: ActivationId, template: &Template, on: &Val) -> Result<Val, ErrorObject> {
        self.with_scope(Some(id), None, |scope| template.evaluate(on, scope)).map_err(fault::expression)
    }

    /// Applies the transformation of a value, but not its schema.
    pub(super) fn transform(
        &self,
        id: Option<ActivationId>,
        shape: &Shape,
        value: &Val,
        output: Option<&Val>,
    ) -> Result<Val, ErrorObject> {
        match &shape.transform {
            Some(template) => {
                self.with_scope(id, output, |scope| template.evaluate(value, scope)).map_err(fault::expression)
            }
            None => Ok(value.clone()),
        }
    }

    /// The end of a duration that begins now.
    pub(super) fn due_ms(&self, id: ActivationId, delay: &Delay) -> Result<u64, ErrorObject> {
        let length = match delay {
            Delay::Fixed(length) => *length,
            Delay::Expression(template) => {
                let value = self.evaluate_body(id, template)?;
                self.parse_length(&value)?
            }
        };
        self.after(length)
    }

    /// The length of a duration that begins now, milliseconds.
    pub(super) fn length_ms(&self, id: ActivationId, delay: &Delay) -> Result<u64, ErrorObject> {
        Ok(self.due_ms(id, delay)?.saturating_sub(self.state.now_ms))
    }

    /// As [`Self::due_ms`], for a duration of the workflow.
    pub(super) fn workflow_due_ms(&self, delay: &Delay) -> Result<u64, ErrorObject> {
        let length = match delay {
            Delay::Fixed(length) => *length,
            Delay::Expression(template) => {
                let input = &self.state.raw_input;
                let value = self.with_scope(None, None, |scope| template.evaluate(input, scope));
                self.parse_length(&value.map_err(fault::expression)?)?
            }
        };
        self.after(length)
    }

    fn after(&self, length: Length) -> Result<u64, ErrorObject> {
        let due_ms = length.after(self.state.now_ms);
        due_ms.ok_or_else(|| fault::expression("the duration goes past the end of the calendar"))
    }

    fn parse_length(&self, value: &Val) -> Result<Length, ErrorObject> {
        let text = value.as_text();
        let text = text.ok_or_else(|| fault::expression(format!("a duration must be text, not {}", value.kind())))?;
        Length::parse_in(text, self.workflow.interpreter()).map_err(fault::expression)
    }
}

/// The response as a member of `$error`.
fn describe_response(response: &ErrorResponse) -> Val {
    let headers = response.headers.iter().map(|(name, text)| (name.as_str(), Val::text(text.as_str())));
    let mut members = vec![("headers", Val::from_members(headers))];
    members.extend(response.content.as_ref().map(|content| ("content", Val::from(content))));
    let wait = response.retry_after_ms.and_then(|wait| i64::try_from(wait).ok());
    members.extend(wait.map(|wait| ("retryAfterMs", Val::Int(wait))));
    Val::from_members(members)
}

/// Converts an error to the value that expressions see.
fn describe_error(error: &ErrorObject) -> Val {
    let mut members = vec![("type", Val::text(error.type_uri.as_str())), ("status", Val::Int(i64::from(error.status)))];
    let optional = [("instance", &error.instance), ("title", &error.title), ("detail", &error.detail)];
    members.extend(optional.into_iter().filter_map(|(key, text)| Some((key, Val::text(text.as_deref()?)))));
    members.extend(error.response.as_ref().map(|response| ("response", describe_response(response))));
    Val::from_members(members)
}
