//! Commands to the driver: requests effects and timers, handles their replies, and cancels them.

use std::sync::Arc;

use fleet_core::limits::EVENT_BYTES_MAX;

use super::cancellation::Cause;
use super::command::{Command, EffectPath, OnLost};
use super::effect::Effect;
use super::event::{ErrorObject, Event, Outcome, ProcessWarning};
use super::holdings::request_bytes;
use super::report::TaskState;
use super::state::{ActivationId, Purpose, Waiting};
use super::tasks::Kind;
use super::tool_warnings::{self, ToolWarning, Warned};
use super::trace::Traced;
use super::{Machine, fault};
use crate::expr::val::weighing::json_bytes;
use crate::expr::{VALUE_DEPTH_MAX, Val};

impl Machine {
    /// Dispatches an event to the task that is waiting for it.
    pub(super) fn dispatch(&mut self, event: &Event) {
        self.note_new_bytes(data_bytes(event));
        match event {
            Event::Started { at_ms, scheduled_ms } => self.begin(*at_ms, *scheduled_ms),
            Event::EffectStarted { path, .. } => {
                if let Some(waiting) = self.state.waiting.get_mut(path) {
                    waiting.started = true;
                }
            }
            Event::EffectEnded { path, outcome, warnings, session, .. } => {
                let Some(waiting) = self.take_outstanding(path, Purpose::is_effect) else { return };
                self.note_session(&waiting.command, outcome, session.as_ref());
                self.pass_outcome(&waiting, path, outcome, warnings);
            }
            Event::EffectLost { path, .. } => {
                let Some(waiting) = self.take_outstanding(path, Purpose::is_effect) else { return };
                self.note_session(&waiting.command, &Outcome::Err(fault::lost()), None);
                if let Some(id) = waiting.activation {
                    self.fault(id, fault::lost());
                }
            }
            Event::TimerFired { path, .. } => self.timer_fired(path),
            Event::EventEmitted { path, cloud_event, .. } => {
                let emits = self.take_outstanding(path, |purpose| purpose == Purpose::Effect);
                if let Some(id) = emits.and_then(|waiting| waiting.activation) {
                    self.finish(id, Val::from(&cloud_event.to_json()));
                }
            }
            Event::EventReceived { path, position, cloud_event, .. } => self.receive(path, *position, cloud_event),
            Event::EventsRead { path, position, has_gap, .. } => {
                if *has_gap {
                    self.note_gap(path, *position);
                }
                self.read_to(path, *position);
            }
            Event::ChildBegun { path, job, version, .. } => self.child_begun(path, job, version),
            Event::ChildEnded { path, outcome, .. } => {
                let awaits = self.take_outstanding(path, |purpose| purpose == Purpose::Child);
                if let Some(id) = awaits.and_then(|waiting| waiting.activation) {
                    // A decided approval sends no more messages.
                    self.cancel_children(id);
                    self.warn_of_rounded_result(id, outcome);
                    self.effect_ended(id, outcome);
                }
            }
            // The command was issued together with its cause.
            Event::ChildLeft { .. } | Event::ChildCancelled { .. } => {}
            Event::Cancelled { .. } => self.begin_cleanup(Cause::Cancelled),
            Event::Overrun { .. } => self.fail(ErrorObject::overrun()),
            Event::Continued { job, .. } => self.note_origin(job),
            Event::Kept { steps, inserted, items, first_number, rules, .. } => {
                self.keep(steps, inserted, items, *first_number).rules.extend(rules);
            }
            // Only changes the time: see `skip_pause`.
            Event::Retried { .. } => {}
            Event::Checkpoint { .. } | Event::Notice { .. } | Event::FolderChanged { .. } => {}
        }
    }

    /// Gives the `outcome` of the effect at `path` to the task that was `waiting` for it.
    fn pass_outcome(&mut self, waiting: &Waiting, path: &EffectPath, outcome: &Outcome, warnings: &[ProcessWarning]) {
        if let Some(id) = waiting.activation.filter(|_| !warnings.is_empty()) {
            let warnings: Vec<ToolWarning> = warnings.iter().copied().map(ToolWarning::from).collect();
            if let Err(error) = self.check_warnings(id, &warnings) {
                return self.fault(id, error);
            }
        }
        match (waiting.activation, waiting.purpose, outcome) {
            (None, ..) => {
                let begun = self.schema_read(path, outcome);
                self.fail_on_error(begun);
            }
            (Some(id), ..) if self.conversation(id).is_some() => self.turn_ended(id, outcome),
            (Some(id), Purpose::Resource, Outcome::Ok(part)) => self.resource_read(id, part),
            (Some(id), ..) => {
                if warnings.contains(&ProcessWarning::RoundedInteger) {
                    self.state.has_rounded = true;
                } else {
                    self.warn_of_rounded_result(id, outcome);
                }
                self.effect_ended(id, outcome);
            }
        }
    }

    /// Removes the outstanding command at a path if its purpose matches.
    pub(super) fn take_outstanding(&mut self, path: &EffectPath, fits: impl Fn(Purpose) -> bool) -> Option<Waiting> {
        if !self.state.waiting.get(path).is_some_and(|waiting| fits(waiting.purpose)) {
            return None;
        }
        let waiting = self.state.waiting.remove(path)?;
        if let Some(activation) = waiting.activation.and_then(|id| self.state.activations.get_mut(&id)) {
            activation.waits.retain(|wait| wait != path);
        }
        let is_result = matches!(waiting.purpose, Purpose::Effect | Purpose::Child | Purpose::Wait);
        if let Some(id) = waiting.activation.filter(|_| is_result) {
            let is_kept = self.is_reusing;
            self.report(id, |report| (report.is_answered, report.is_kept) = (true, is_kept));
        }
        Some(*waiting)
    }

    /// Reports the `warnings` of a robot or a tool, unless the task fails on one of them.
    fn check_warnings(&mut self, id: ActivationId, warnings: &[ToolWarning]) -> Result<(), ErrorObject> {
        if let Kind::Tool(plan) = &self.workflow.tasks[self.activation(id)?.task].kind
            && let Some(error) = tool_warnings::error(warnings, &plan.fail_on_warnings)
        {
            return Err(error);
        }
        if !warnings.is_empty() {
            self.report(id, |report| Warned::add(&mut report.warned, warnings));
        }
        Ok(())
    }

    fn effect_ended(&mut self, id: ActivationId, outcome: &Outcome) {
        let workflow = Arc::clone(&self.workflow);
        let kind = self.state.activations.get(&id).map(|activation| &workflow.tasks[activation.task].kind);
        if let (Some(Kind::Tool(_)), Outcome::Ok(result)) = (kind, outcome)
            && let Err(error) = self.check_warnings(id, &tool_warnings::read(result))
        {
            return self.fault(id, error);
        }

        let Some(activation) = self.state.activations.get(&id) else { return };
        match outcome {
            Outcome::Err(error) => self.fault(id, ErrorObject { instance: None, ..error.clone() }),
            Outcome::Ok(value) => {
                let goes_on = match &self.workflow.tasks[activation.task].kind {
                    Kind::Process(plan) => !plan.awaits,
                    Kind::AsyncApi(_) | Kind::Log(_) => true,
                    Kind::Approval(plan) => !plan.has_form(),
                    _ => false,
                };
                // A message, an approval without a form, and a process that the task does not wait for have no result:
                // the task continues with its input.
                let output = if goes_on { activation.input.clone() } else { Val::from(value) };
                if output.depth() > VALUE_DEPTH_MAX {
                    let detail = format!("the result is nested deeper than {VALUE_DEPTH_MAX} levels");
                    self.fault(id, fault::runtime(detail));
                } else {
                    self.finish(id, output);
                }
            }
        }
    }

    /// Continues a task with the part of the resource that it requested.
    fn resource_read(&mut self, id: ActivationId, part: &serde_json::Value) {
        let workflow = Arc::clone(&self.workflow);
        let Some(activation) = self.state.activations.get(&id) else { return };
        let goes_on = match &workflow.tasks[activation.task].kind {
            Kind::OpenApi(plan) => self.call_operation(id, plan, part),
            Kind::AsyncApi(plan) => self.continue_with_messages(id, plan, part),
            Kind::Foreign(plan) => self.function_read(id, plan, part),
            Kind::A2a(_) | Kind::Approval(_) | Kind::Child(_) | Kind::Emit(_) | Kind::Function(_) => Ok(()),
            Kind::Grpc(_) | Kind::Http(_) | Kind::Log(_) | Kind::Tool(_) | Kind::Code(_) | Kind::Step(_) => Ok(()),
            Kind::Do(_) | Kind::For(_) | Kind::Fork(_) | Kind::Listen(_) | Kind::Mcp(_) | Kind::Process(_) => Ok(()),
            Kind::List(_) | Kind::Raise(_) | Kind::Set(_) | Kind::Switch(_) | Kind::Try(_) | Kind::Wait(_) => Ok(()),
        };
        if let Err(error) = goes_on {
            self.fault(id, error);
        }
    }

    fn timer_fired(&mut self, path: &EffectPath) {
        let Some(Waiting { activation, purpose, .. }) = self.take_outstanding(path, Purpose::is_timer) else {
            return;
        };
        let done = match (purpose, activation) {
            (Purpose::Timeout, None) => {
                self.workflow_timed_out();
                Ok(())
            }
            (Purpose::Timeout, Some(id)) => Err((id, self.with_doubt_inside(id, self.timed_out(id)))),
            (Purpose::Wait, Some(id)) => self.end_wait(id).map_err(|error| (id, error)),
            (Purpose::Retry, Some(id)) => self.retry_due(id).map_err(|error| (id, error)),
            (Purpose::Rest, Some(id)) => {
                self.end_rest(id);
                Ok(())
            }
            (Purpose::AttemptTimeout, Some(id)) => {
                self.attempt_timed_out(id);
                Ok(())
            }
            _ => Ok(()),
        };
        if let Err((id, error)) = done {
            self.fault(id, error);
        }
    }

    /// The error of a task at its timeout. A retry of timeouts must not repeat an operation that is not safe to repeat.
    fn timed_out(&self, id: ActivationId) -> ErrorObject {
        let detail = "the task took longer than its timeout";
        let task = self.state.activations.get(&id).map(|activation| &self.workflow.tasks[activation.task]);
        match task.is_some_and(|task| task.connection.is_some() && task.on_lost == OnLost::Fail) {
            true => ErrorObject::standard(
                "lost",
                500,
                "outcome not known",
                format!("{detail}; the service may have done the work"),
            ),
            false => fault::timeout(detail),
        }
    }

    /// Requests the main effect of a task.
    pub(super) fn start_effect(&mut self, id: ActivationId, effect: Effect) {
        let Some(activation) = self.state.activations.get(&id) else { return };
        let task = &self.workflow.tasks[activation.task];
        let on_lost = task.on_lost;
        let effect = match task.connection.clone() {
            Some(connection) => effect.through(connection),
            None => effect,
        };
        self.start_effect_at(id, "", Purpose::Effect, on_lost, effect);
    }

    /// Requests an effect of a task, with a path `below` that of the task.
    pub(super) fn start_effect_at(
        &mut self,
        id: ActivationId,
        below: &str,
        purpose: Purpose,
        on_lost: OnLost,
        effect: Effect,
    ) {
        if let Err(error) = self.check_hosts(id, &effect) {
            return self.fault(id, error);
        }
        let Some(activation) = self.state.activations.get(&id) else { return };
        let path = EffectPath(format!("{}{below}", activation.path));
        let task = self.workflow.tasks[activation.task].pointer.clone();
        let deadline_ms = activation.deadline_ms;
        let safety = self.safety_of(id, &effect).filter(|_| purpose == Purpose::Effect);
        let on_lost = safety.map_or(on_lost, |safety| Self::on_lost_of(&effect, safety, on_lost));

        let command = Command::Start { path: path.clone(), task, effect, on_lost, deadline_ms };
        self.issue(Some(id), purpose, path.clone(), command);
        if let Some(safety) = safety {
            self.begin_run(id, safety, &path);
        }
    }

    /// Requests a timer.
    pub(super) fn set_timer(&mut self, id: Option<ActivationId>, purpose: Purpose, path: String, due_ms: u64) {
        let path = EffectPath(path);
        let command = Command::SetTimer { path: path.clone(), due_ms };
        self.issue(id, purpose, path, command);
    }

    pub(super) fn issue(
        &mut self,
        activation: Option<ActivationId>,
        purpose: Purpose,
        path: EffectPath,
        command: Command,
    ) {
        if let Some(activation) = activation.and_then(|id| self.state.activations.get_mut(&id)) {
            activation.waits.push(path.clone());
        }
        if let (Some(id), Purpose::Effect | Purpose::Child, Command::Start { effect, .. }) =
            (activation, purpose, &command)
        {
            self.trace_value(id, Traced::Request(effect));
        }
        self.note_new_bytes(request_bytes(&command));
        let number = self.state.next_command;
        self.state.next_command += 1;
        self.commands.push(command.clone());
        let length_ms = match command {
            Command::SetTimer { due_ms, .. } => due_ms.saturating_sub(self.state.now_ms),
            _ => 0,
        };
        let waiting = Waiting { activation, purpose, number, command, started: false, length_ms };
        self.state.waiting.insert(path, Box::new(waiting));
    }

    /// Cancels everything that a task is waiting for.
    pub(super) fn cancel_waits(&mut self, id: ActivationId) {
        let Some(activation) = self.state.activations.get_mut(&id) else { return };
        for path in std::mem::take(&mut activation.waits) {
            self.cancel_outstanding(&path);
        }
    }

    /// Cancels the timers of a task with this purpose.
    pub(super) fn cancel_timers(&mut self, id: ActivationId, purpose: Purpose) {
        let Some(activation) = self.state.activations.get(&id) else { return };
        let paths: Vec<EffectPath> = activation.waits.clone();
        for path in paths {
            if self.take_outstanding(&path, |found| found == purpose).is_some() {
                self.withdraw(&path, Command::CancelTimer { path: path.clone() });
            }
        }
    }

    /// Cancels the outstanding command at a path.
    pub(super) fn cancel_outstanding(&mut self, path: &EffectPath) {
        let Some(waiting) = self.state.waiting.remove(path) else { return };
        self.state.hold.note_cancelled(path, self.state.next_activation);
        let cancel = match waiting.purpose {
            purpose if purpose.is_timer() => Command::CancelTimer { path: path.clone() },
            _ => Command::Cancel { path: path.clone() },
        };
        self.withdraw(path, cancel);
    }

    /// Removes a command that has not been issued yet, or issues `cancel`.
    pub(super) fn withdraw(&mut self, path: &EffectPath, cancel: Command) {
        let asks = |command: &Command| match command {
            Command::Start { path: asked, .. } | Command::SetTimer { path: asked, .. } => asked == path,
            _ => false,
        };
        match self.commands.iter().position(asks) {
            Some(index) => drop(self.commands.remove(index)),
            None => self.commands.push(cancel),
        }
    }

    /// Updates the status of a task.
    pub(super) fn touch(&mut self, id: ActivationId, state: TaskState) {
        let event = self.state.events;
        self.report(id, |report| report.touch(state, event));
    }
}

/// The estimated size of the data that `event` brings into the job.
fn data_bytes(event: &Event) -> u64 {
    match event {
        Event::EffectEnded { outcome: Outcome::Ok(result), .. }
        | Event::ChildEnded { outcome: Outcome::Ok(result), .. } => json_bytes(result),
        Event::EventReceived { .. } | Event::EventEmitted { .. } => EVENT_BYTES_MAX as u64,
        _ => 0,
    }
}
