//! A job that continues after its end, or after a failed attempt. Its journal has the records of the completed steps, so
//! the next step starts with the same data. The time between does not count toward timeouts.

use std::sync::Arc;

use super::Machine;
use super::command::{Command, EffectPath};
use super::event::Event;
use super::kept::Rule;
use super::state::{ActivationId, Purpose, Running, Waiting};

impl Machine {
    /// `$workflow.id` stays the id of the first job: completed steps may have sent it to other systems.
    pub(super) fn note_origin(&mut self, job: &str) {
        if self.state.started_ms.is_none() {
            self.state.origin = Some(job.to_owned());
        }
        // The results before this record are those of the earlier job.
        self.state.reports.iter_mut().for_each(|report| report.is_kept = report.is_answered);
        if let Some(trace) = &mut self.trace {
            trace.keep_all();
        }
    }

    /// Skips the time before `event` if the job did not run then.
    pub(super) fn skip_pause(&mut self, event: &Event) {
        match event {
            Event::Continued { at_ms, .. } => {
                if self.activate_unused_steps() {
                    self.renew_workflow_timeout();
                    self.renew_timeouts();
                    if self.has_rule(Rule::FollowsTimeBack) {
                        return self.move_time(*at_ms);
                    }
                }
                self.skip_time(*at_ms);
            }
            Event::Retried { at_ms, .. } => {
                self.state.is_retried = true;
                self.renew_timeouts();
                self.skip_time(*at_ms);
            }
            Event::Started { at_ms, .. } if self.state.is_retried => {
                self.state.is_retried = false;
                self.skip_time(*at_ms);
            }
            _ => {}
        }
    }

    /// The workflow gets its whole timeout again. Otherwise a job that has timed out could never continue.
    fn renew_workflow_timeout(&mut self) {
        let of_workflow = self
            .state
            .waiting
            .values_mut()
            .find(|waiting| waiting.activation.is_none() && waiting.purpose == Purpose::Timeout);
        if let Some(Waiting { command: Command::SetTimer { due_ms, .. }, length_ms, .. }) =
            of_workflow.map(AsMut::as_mut)
        {
            *due_ms = self.state.now_ms.saturating_add(*length_ms);
        }
    }

    /// Running tasks get their whole timeout again. Otherwise a task could have almost no time left, because a parallel
    /// task completed a step shortly before the failure.
    fn renew_timeouts(&mut self) {
        let workflow = Arc::clone(&self.workflow);
        let running: Vec<ActivationId> = self.state.activations.keys().copied().collect();
        // Enclosing tasks have lower numbers, so their deadlines are set first.
        for id in running {
            let Some(activation) = self.state.activations.get(&id) else { continue };
            let timer = EffectPath(format!("{}/timeout", activation.path));
            let around = activation.parent.and_then(|parent| self.state.activations.get(&parent));
            let around_ms = around.and_then(|around| around.deadline_ms);
            let timeout = workflow.tasks[activation.task].timeout.as_ref().filter(|_| !activation.is_lane());
            // If its expression fails because the data has changed, the task keeps its deadline.
            let Ok(own_ms) = timeout.map(|delay| self.due_ms(id, delay)).transpose() else { continue };
            if let Some(activation) = self.state.activations.get_mut(&id) {
                activation.deadline_ms = own_ms.into_iter().chain(around_ms).min();
            }
            if let Some(waiting) = self.state.waiting.get_mut(&timer)
                && let (Command::SetTimer { due_ms, .. }, Some(own_ms)) = (&mut waiting.command, own_ms)
            {
                *due_ms = own_ms;
            }
        }
        for waiting in self.state.waiting.values_mut() {
            let task = waiting.activation.and_then(|id| self.state.activations.get(&id));
            if let (Command::Start { deadline_ms, .. }, Some(task)) = (&mut waiting.command, task) {
                *deadline_ms = task.deadline_ms;
            }
        }
    }

    /// Nothing happened between the last event and `at_ms`. Running tasks start again now, and all timers are postponed.
    fn skip_time(&mut self, at_ms: u64) {
        self.move_time(at_ms.max(self.state.now_ms));
    }

    /// Moves the job's time to `at_ms`, and with it all that began earlier.
    fn move_time(&mut self, at_ms: u64) {
        let from_ms = std::mem::replace(&mut self.state.now_ms, at_ms);
        let moved = |time_ms: u64| {
            time_ms.saturating_add(at_ms.saturating_sub(from_ms)).saturating_sub(from_ms.saturating_sub(at_ms))
        };
        for activation in self.state.activations.values_mut() {
            activation.deadline_ms = activation.deadline_ms.map(moved);
            if let Running::Try(trial) = &mut activation.running {
                trial.first_ms = moved(trial.first_ms);
            }
        }
        let running: Vec<ActivationId> = self.state.activations.keys().copied().collect();
        for id in running {
            self.report(id, |report| {
                report.started_ms = report.started_ms.map(moved);
            });
        }
        let fixed = self.state.activations.iter().filter(|(_, activation)| self.sleeps_until(activation));
        let fixed: Vec<Option<ActivationId>> = fixed.map(|(id, _)| Some(*id)).collect();
        for (path, waiting) in self.state.waiting.iter_mut().filter(|(_, waiting)| !fixed.contains(&waiting.activation))
        {
            match &mut waiting.command {
                Command::SetTimer { due_ms, .. } => *due_ms = moved(*due_ms),
                Command::Start { deadline_ms: Some(due_ms), .. } => {
                    *due_ms = moved(*due_ms);
                    self.commands.push(Command::Cancel { path: path.clone() });
                }
                _ => continue,
            }
            // The driver replaces a timer with the same path.
            self.commands.push(waiting.command.clone());
        }
    }
}
