//! Runs the tasks of a job: enters and finishes them, handles errors, and ends the workflow.
//!
//! Steps are kept in a list, the next one last, and all of them run while an event is applied. So the stack depth does
//! not depend on the nesting of tasks or the length of loops.

use std::io;
use std::sync::Arc;

use fleet_semantics::Semantics;

use super::TaskMilestone;
use super::command::{Command, EffectPath};
use super::event::ErrorObject;
use super::plan::{Flow, Shape, TaskId};
use super::repetition::Progress;
use super::report::{Report, Skip};
use super::rounding::Rounded;
use super::state::{Activation, ActivationId, Extended, Purpose, Running};
use super::trace::Traced;
use super::{Machine, OUTPUT_BYTES_MAX, fault};
use crate::expr::{Template, VALUE_DEPTH_MAX, Val, paths, take_rounding};

/// Maximum number of tasks that one event may enter. It stops endless loops of tasks without effects.
pub(super) const TASKS_PER_EVENT_MAX: u32 = 100_000;
/// Bytes of a condition in the reason for a skip.
const CONDITION_BYTES_MAX: usize = 200;

/// A step of the interpreter.
#[derive(Clone, Debug)]
pub(super) enum Step {
    /// Enter a task.
    Enter { parent: Option<ActivationId>, task: TaskId, place: usize, path: String, input: Val },
    /// A task has returned its raw output.
    Finish { id: ActivationId, output: Val, flow: Option<Flow> },
    /// A task failed.
    Fault { id: ActivationId, error: ErrorObject },
    /// A sequence has ended.
    SequenceEnded { owner: Option<ActivationId>, output: Val, exited: bool },
    /// A parallel loop may start an iteration, or has ended.
    FillLanes { id: ActivationId },
    /// The workflow has ended.
    EndWorkflow { output: Val },
}

impl Machine {
    /// Starts the workflow.
    pub(super) fn begin(&mut self, at_ms: u64, scheduled_ms: Option<u64>) {
        if self.state.started_ms.is_some() {
            return;
        }
        self.state.started_ms = Some(at_ms);
        self.state.scheduled_ms = scheduled_ms;
        let begun = match self.workflow.schemas.is_empty() {
            true => self.enter_workflow(),
            // The workflow's timeout includes the time to read schemas.
            false => self.start_timeout().and_then(|()| self.request_schemas()),
        };
        self.fail_on_error(begun);
    }

    /// An error before the first task is an error of the workflow.
    pub(super) fn fail_on_error(&mut self, begun: Result<(), ErrorObject>) {
        if let Err(error) = begun {
            self.fail(ErrorObject { instance: Some("/".to_owned()), ..error });
        }
    }

    pub(super) fn enter_workflow(&mut self) -> Result<(), ErrorObject> {
        let workflow = Arc::clone(&self.workflow);
        let raw_input = self.state.raw_input.clone();
        if raw_input.depth() > VALUE_DEPTH_MAX {
            return Err(fault::validation(format!("the input is nested deeper than {VALUE_DEPTH_MAX} levels")));
        }
        self.check_fit("input", &workflow.input, &raw_input)?;
        let input = self.transform(None, &workflow.input, &raw_input, None)?;
        self.state.context = input.clone();
        if workflow.schemas.is_empty() {
            self.start_timeout()?;
        }
        self.enter_place(None, 0, input);
        Ok(())
    }

    fn start_timeout(&mut self) -> Result<(), ErrorObject> {
        if let Some(delay) = &Arc::clone(&self.workflow).timeout {
            let due_ms = self.workflow_due_ms(delay)?;
            self.set_timer(None, Purpose::Timeout, "/timeout".to_owned(), due_ms);
        }
        Ok(())
    }

    /// Runs all steps.
    pub(super) fn run_steps(&mut self) {
        while let Some(step) = self.steps.pop() {
            if self.state.ended.is_some() {
                self.steps.clear();
                return;
            }
            match step {
                Step::Enter { parent, task, place, path, input } => self.enter(parent, task, place, path, input),
                Step::Finish { id, output, flow } => self.finish_now(id, output, flow),
                Step::Fault { id, error } => self.fault_now(id, error),
                Step::SequenceEnded { owner, output, exited } => self.sequence_ended(owner, output, exited),
                Step::FillLanes { id } => self.fill_lanes(id),
                Step::EndWorkflow { output } => self.end_workflow(&output),
            }
            self.check_holdings();
        }
    }

    /// Ends a task with this raw output.
    pub(super) fn finish(&mut self, id: ActivationId, output: Val) {
        self.finish_with(id, output, None);
    }

    /// Ends a task with this raw output and, optionally, the next task.
    pub(super) fn finish_with(&mut self, id: ActivationId, output: Val, flow: Option<Flow>) {
        self.steps.push(Step::Finish { id, output, flow });
    }

    /// Ends a task with an error.
    pub(super) fn fault(&mut self, id: ActivationId, error: ErrorObject) {
        self.steps.push(Step::Fault { id, error });
    }

    /// The activation of a task. It always exists while a step refers to it.
    pub(super) fn activation(&self, id: ActivationId) -> Result<&Activation, ErrorObject> {
        self.state.activations.get(&id).map(AsRef::as_ref).ok_or_else(|| fault::runtime("the task is gone"))
    }

    pub(super) fn activation_mut(&mut self, id: ActivationId) -> Result<&mut Activation, ErrorObject> {
        self.state.activations.get_mut(&id).map(AsMut::as_mut).ok_or_else(|| fault::runtime("the task is gone"))
    }

    /// Updates the report of a running task. It also gets the warning of the expressions that have just run.
    pub(super) fn report(&mut self, id: ActivationId, change: impl Fn(&mut Report)) {
        let Some(activation) = self.state.activations.get(&id).filter(|found| !found.is_lane()) else { return };
        let task = activation.task;
        if let Some(report) = self.state.reports.get_mut(task) {
            change(report);
            if take_rounding() {
                report.rounded = Some(Rounded::Expression);
            }
        }
        self.trace_change(id, task, change);
    }

    fn enter(&mut self, parent: Option<ActivationId>, task: TaskId, place: usize, path: String, input: Val) {
        let around = parent.and_then(|parent| self.state.activations.get(&parent));
        if parent.is_some() && around.is_none() {
            return;
        }
        self.entered += 1;
        if self.entered > TASKS_PER_EVENT_MAX {
            let detail = format!("more than {TASKS_PER_EVENT_MAX} tasks ran without anything to wait for");
            let pointer = self.workflow.tasks[task].pointer.clone();
            self.fail(ErrorObject { instance: Some(pointer), ..fault::runtime(detail) });
            return;
        }
        let deadline_ms = around.and_then(|around| around.deadline_ms);
        let in_extension =
            around.is_some_and(|around| around.in_extension || matches!(around.running, Running::Extension(_)));
        let id = self.state.next_activation;
        self.state.next_activation += 1;
        if let Some(paths) = &mut self.entered_paths {
            paths.push((task, path.clone()));
        }
        let activation = Activation {
            task,
            parent,
            place,
            path,
            raw_input: input.clone(),
            input: input.clone(),
            raw_output: Val::Null,
            started_ms: self.clock_ms(),
            deadline_ms,
            running: Running::Single,
            in_extension,
            extended: Extended::default(),
            children: Vec::new(),
            waits: Vec::new(),
            progress: Progress::default(),
            has_named_document: false,
        };
        self.state.activations.insert(id, Box::new(activation));
        if let Some(around) = parent.and_then(|parent| self.state.activations.get_mut(&parent)) {
            around.children.push(id);
        }
        self.repeat_clock(id);
        self.note(id, TaskMilestone::Created, None);
        self.trace_entry(id);
        match self.prepare(id, task) {
            Ok(true) => {
                if let Err(error) = self.begin_work(id) {
                    self.fault(id, error);
                }
            }
            Ok(false) => {
                // The task is skipped: its input is passed to the next task, and its `then` is ignored.
                self.close(id);
                self.child_done(parent, place, input, Flow::Continue);
            }
            Err(error) => self.fault(id, error),
        }
    }

    /// Does everything that precedes the task's own work. Returns false if the task is skipped.
    fn prepare(&mut self, id: ActivationId, task: TaskId) -> Result<bool, ErrorObject> {
        let workflow = Arc::clone(&self.workflow);
        let task = &workflow.tasks[task];
        let raw_input = self.activation(id)?.raw_input.clone();
        if let Some(condition) = &task.condition {
            match self.decision(id, condition, &raw_input) {
                Ok(value) if !value.is_truthy() => {
                    let skip = Skip { number: id, reason: self.reason_to_skip(id, condition, &raw_input, &value) };
                    self.report(id, |report| report.skip(&skip));
                    return Ok(false);
                }
                Ok(_) => {}
                Err(error) => {
                    self.report_start(id);
                    return Err(error);
                }
            }
        }
        self.report_start(id);
        self.check_fit("input", &task.input, &raw_input)?;
        let input = self.transform(Some(id), &task.input, &raw_input, None)?;
        self.report(id, |report| report.input(&input));
        self.trace_value(id, Traced::Input(&input));
        self.activation_mut(id)?.input = input;
        if let Some(delay) = &task.timeout {
            let due_ms = self.due_ms(id, delay)?;
            let activation = self.activation_mut(id)?;
            activation.deadline_ms = Some(activation.deadline_ms.map_or(due_ms, |around| around.min(due_ms)));
            let path = format!("{}/timeout", activation.path);
            self.set_timer(Some(id), Purpose::Timeout, path, due_ms);
        }
        Ok(true)
    }

    /// The `condition`, its `result`, and the values that it has read.
    fn reason_to_skip(&self, id: ActivationId, condition: &Template, input: &Val, result: &Val) -> String {
        let text = condition.programs().first().map_or("if", |program| program.text().trim());
        let shown = crate::text::cut(text, CONDITION_BYTES_MAX);
        let read = self.with_scope(Some(id), None, |scope| paths::read(shown, input, scope.variable));
        let others = read.iter().filter(|(path, _)| *path != text);
        let values: Vec<String> = others.map(|(path, value)| format!("`{path}` is {}", paths::words(value))).collect();
        let values = if values.is_empty() { String::new() } else { format!(" ({})", values.join(", ")) };
        format!("`{shown}{}` was {result}{values}", if shown.len() < text.len() { "…" } else { "" })
    }

    fn report_start(&mut self, id: ActivationId) {
        let (now_ms, event) = (self.state.now_ms, self.state.events);
        let mut attempt = 1;
        let mut around = self.state.activations.get(&id).and_then(|activation| activation.parent);
        while let Some(parent) = around {
            if let Some(trial) = self.trial(parent) {
                attempt = trial.attempt;
                break;
            }
            around = self.state.activations.get(&parent).and_then(|activation| activation.parent);
        }
        self.report(id, |report| report.start(now_ms, event, attempt, id));
        self.note(id, TaskMilestone::Started, None);
    }

    fn finish_now(&mut self, id: ActivationId, raw_output: Val, flow: Option<Flow>) {
        self.complete_run(id, &raw_output);
        let Some(activation) = self.state.activations.get_mut(&id) else { return };
        activation.raw_output = raw_output;
        let (parent, place, task) = (activation.parent, activation.place, activation.task);
        if self.begin_after(id, flow) {
            return;
        }
        match self.shape_output(id, task) {
            Err(error) => self.fault_now(id, error),
            Ok(output) => {
                let (now_ms, event) = (self.state.now_ms, self.state.events);
                self.report(id, |report| report.complete(&output, now_ms, event));
                self.trace_value(id, Traced::Output(&output));
                self.note(id, TaskMilestone::Completed, None);
                self.note_result(id);
                self.close(id);
                let flow = flow.unwrap_or(self.workflow.tasks[task].then);
                self.child_done(parent, place, output, flow);
            }
        }
    }

    /// Transforms, checks and exports the output of a task.
    fn shape_output(&mut self, id: ActivationId, task: TaskId) -> Result<Val, ErrorObject> {
        let workflow = Arc::clone(&self.workflow);
        let task = &workflow.tasks[task];
        let raw_output = self.activation(id)?.raw_output.clone();
        self.shape(id, &task.output, &task.export, &raw_output)
    }

    /// Transforms and checks an output, and exports it.
    pub(super) fn shape(
        &mut self,
        id: ActivationId,
        output_shape: &Shape,
        export_shape: &Shape,
        raw_output: &Val,
    ) -> Result<Val, ErrorObject> {
        let output = self.transform(Some(id), output_shape, raw_output, None)?;
        if output.depth() > VALUE_DEPTH_MAX {
            return Err(fault::runtime(format!("the output is nested deeper than {VALUE_DEPTH_MAX} levels")));
        }
        self.check_fit("output", output_shape, &output)?;
        let context = match &export_shape.transform {
            Some(_) => Some(self.transform(Some(id), export_shape, &output, Some(&output))?),
            None => None,
        };
        self.check_fit("context", export_shape, context.as_ref().unwrap_or(&self.state.context))?;
        if let Some(context) = context {
            let context = self.export_in_lanes(id, context)?;
            self.export(id, context);
        }
        Ok(output)
    }

    /// Continues the parent after a task of its scope has ended.
    fn child_done(&mut self, parent: Option<ActivationId>, place: usize, output: Val, flow: Flow) {
        if flow == Flow::End && self.is_disturbed() {
            // The end of the workflow would skip the other cleanups.
            let handler = parent.and_then(|id| self.protector(id));
            return self.pass_error(handler.or(parent), place, fault::cancelled());
        }
        match parent.and_then(|id| Some((id, &self.state.activations.get(&id)?.running))) {
            Some((id, Running::Fork(_))) => self.branch_done(id, place, output, flow),
            Some((id, Running::Code(_))) => self.step_ended(id, place, Ok(output)),
            _ => self.advance(parent, place, output, flow),
        }
    }

    fn fault_now(&mut self, id: ActivationId, mut error: ErrorObject) {
        if self.absorb_error(id, &error) {
            return;
        }
        let Some(activation) = self.state.activations.get(&id) else { return };
        let (parent, place) = (activation.parent, activation.place);
        error = self.fit(error);
        if error.instance.is_none() {
            error.instance = Some(self.workflow.tasks[activation.task].pointer.clone());
        }
        error = self.fail_run(id, error).bounded();
        let (now_ms, event) = (self.state.now_ms, self.state.events);
        self.cancel_children(id);
        if self.state.cancellation.is_some() && error.is_cancellation() {
            self.report(id, |report| report.cancel(now_ms, event));
            self.note(id, TaskMilestone::Cancelled, None);
        } else {
            self.report(id, |report| report.fault(&error, now_ms, event));
            self.note(id, TaskMilestone::Faulted, Some(&error));
        }

        let error = self.error_to_pass(id, error);
        self.close(id);
        self.pass_error(parent, place, error);
    }

    /// Gives the error of the task at `place` to its `parent`.
    fn pass_error(&mut self, parent: Option<ActivationId>, place: usize, error: ErrorObject) {
        match parent.and_then(|id| Some((id, &self.state.activations.get(&id)?.running))) {
            None => self.fail(error),
            // It receives the cancellation when all its branches have cleaned up.
            Some((id, Running::Fork(_) | Running::Parallel(_))) if self.is_cancelled(id) => {}
            Some((id, Running::Try(_))) => self.try_failed(id, error),
            Some((id, Running::Fork(_))) => self.branch_failed(id, error),
            Some((id, Running::Code(_))) => self.step_ended(id, place, Err(error)),
            Some((id, _)) => self.fault(id, error),
        }
    }

    /// Removes a task that ended and cancels what it is waiting for.
    pub(super) fn close(&mut self, id: ActivationId) {
        self.cancel_waits(id);
        self.hand_over_memory(id);
        let Some(activation) = self.state.activations.remove(&id) else { return };
        if let Some(around) = activation.parent.and_then(|parent| self.state.activations.get_mut(&parent)) {
            around.children.retain(|child| *child != id);
        }
    }

    /// Cancels everything that runs inside a task.
    pub(super) fn cancel_children(&mut self, id: ActivationId) {
        self.abandon_runs(id);
        let Some(activation) = self.state.activations.get_mut(&id) else { return };
        let mut doomed = std::mem::take(&mut activation.children);
        let (now_ms, event) = (self.state.now_ms, self.state.events);
        while let Some(child) = doomed.pop() {
            self.cancel_waits(child);
            self.report(child, |report| report.cancel(now_ms, event));
            self.note(child, TaskMilestone::Cancelled, None);
            if let Some(removed) = self.state.activations.remove(&child) {
                doomed.extend(removed.children);
            }
        }
    }

    fn end_workflow(&mut self, output: &Val) {
        let workflow = Arc::clone(&self.workflow);
        let shaped = self.transform(None, &workflow.output, output, None).and_then(|output| {
            self.check_fit("output", &workflow.output, &output)?;
            self.check_output_digits(&output)?;
            if !fits_json(&output, OUTPUT_BYTES_MAX) {
                let detail = format!("the output has more than {OUTPUT_BYTES_MAX} bytes of JSON");
                return Err(fault::runtime(detail));
            }
            Ok(output.to_json())
        });
        match shaped {
            Ok(output) => self.end(Command::Complete { output }),
            Err(error) => self.fail(ErrorObject { instance: Some("/".to_owned()), ..error }),
        }
    }

    /// Ends the workflow with an error.
    pub(super) fn fail(&mut self, error: ErrorObject) {
        let mut error = self.fit(self.with_input_advice(error));
        // A parent must not start such a job again from its beginning.
        error.may_have_effect |= self.state.changes > 0;
        error.needs_choice |= self.state.needs_choice;
        self.end(Command::Fail { error });
    }

    /// Names the remedy if the workflow has read the list of events from a webhook as if it were the body.
    fn with_input_advice(&self, mut error: ErrorObject) -> ErrorObject {
        let has_advice = Semantics::of(self.workflow.interpreter()).input_advice;
        let Some(detail) = error.detail.as_mut().filter(|_| has_advice) else { return error };
        // The error may come from the journal, which stores only its text.
        let is_refused_input = error.instance.as_deref() == Some("/") && detail.starts_with("the input does not fit");
        if is_refused_input || detail.contains("cannot index [{\"specversion\"") {
            let input = self.state.raw_input.to_json();
            let trigger = input[0]["source"].as_str().and_then(|source| source.strip_prefix("/triggers/"));
            if let Some(name) = trigger.filter(|_| input[0]["data"]["method"].is_string()) {
                detail.push_str("; the input is a list with the webhook's event. To get only the body, run ");
                detail.push_str(&format!("`fleetctl trigger set {name} --input body`"));
            }
        }
        error
    }

    /// The error within its size limits, without the parts that the job's interpreter version does not have.
    fn fit(&self, error: ErrorObject) -> ErrorObject {
        let mut error = error.bounded();
        error.response.take_if(|_| !Semantics::of(self.workflow.interpreter()).errors_have_responses);
        // The error may come from a child job with a newer version.
        error.is_unanswered &= self.means_once();
        error.needs_choice &= self.means_once();
        error
    }

    fn end(&mut self, command: Command) {
        let command = self.end_after_cleanup(command);
        let running: Vec<ActivationId> = self.state.activations.keys().copied().collect();
        let (now_ms, event) = (self.state.now_ms, self.state.events);
        for id in running {
            self.cancel_waits(id);
            self.report(id, |report| report.cancel(now_ms, event));
            self.note(id, TaskMilestone::Cancelled, None);
            self.state.activations.remove(&id);
        }
        let left: Vec<EffectPath> = self.state.waiting.keys().cloned().collect();
        for path in left {
            self.cancel_outstanding(&path);
        }
        self.steps.clear();
        self.commands.push(command.clone());
        self.state.ended = Some(command);
    }
}

/// Whether `value` has at most `bytes_max` bytes as JSON. It stops serializing at the limit.
fn fits_json(value: &Val, bytes_max: usize) -> bool {
    struct Room(usize);
    impl io::Write for Room {
        fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
            self.0 = self.0.checked_sub(bytes.len()).ok_or(io::ErrorKind::StorageFull)?;
            Ok(bytes.len())
        }

        fn flush(&mut self) -> io::Result<()> {
            Ok(())
        }
    }
    serde_json::to_writer(Room(bytes_max), value).is_ok()
}
