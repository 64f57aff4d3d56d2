//! Answers the requests of a continuing job with kept steps, in the order of the ended job's journal. So the same branch of
//! a fork wins, and the same timeout interrupts a task.

use std::collections::BTreeSet;

use super::request::Request;
use super::unused_steps::{Claim, Likeness, UnusedSteps};
use super::{Choice, Fate, Inherited, KeptStep, Rule, Subject};
use crate::machine::command::{Command, EffectPath};
use crate::machine::event::Event;
use crate::machine::state::Purpose;
use crate::machine::{Machine, TaskState, fault};

/// Most completed steps that the error of a stop names.
const HELD_NAMES_MAX: usize = 10;

/// Passes an event of the kept step with this number to the interpreter.
pub(in crate::machine) type Take<'a> = &'a mut dyn FnMut(&mut Machine, usize, &Event);

impl Machine {
    /// The key and the version that the effect at `path` takes over from the ended job, if any.
    pub fn inherited(&self, path: &EffectPath) -> Option<Inherited> {
        match self.claimed_fate(path)? {
            Fate::Child { continued, .. } => continued.clone(),
            fate => fate.key().map(|key| Inherited { key: key.clone(), version: None }),
        }
    }

    /// The fate of the step that the request at `path` has claimed.
    pub(in crate::machine) fn claimed_fate(&self, path: &EffectPath) -> Option<&Fate> {
        Some(&self.state.reserve.as_ref()?.claimed(path)?.fate)
    }

    /// The number of the job since whose acceptance the listeners receive events, if that is an earlier job.
    pub fn first_number(&self) -> Option<u64> {
        self.state.reserve.as_ref()?.first_number
    }

    /// Adds the content of an [`Event::Kept`] to the unused steps, and returns them.
    pub(in crate::machine) fn keep(
        &mut self,
        steps: &[KeptStep],
        inserted: &[String],
        items: &[String],
        first_number: Option<u64>,
    ) -> &mut UnusedSteps {
        let unused = self.state.reserve.get_or_insert_default();
        for step in steps {
            unused.push(step.clone());
        }
        unused.inserted.extend(inserted.iter().cloned());
        let is_doubled = |name: &&String| self.workflow.tasks.iter().filter(|task| task.name == **name).count() > 1;
        unused.doubled.extend(inserted.iter().filter(is_doubled).cloned());
        unused.old_items.extend(items.iter().cloned());
        unused.first_number = unused.first_number.or(first_number);
        unused
    }

    /// Whether this job continues another one with `rule`.
    pub(in crate::machine) fn has_rule(&self, rule: Rule) -> bool {
        self.state.reserve.as_ref().is_some_and(|unused| unused.rules.contains(&rule))
    }

    /// Lets requests look for steps, now that the results at the beginning of the journal have been applied. Returns
    /// false if the job has not started, or continues no other job.
    pub(in crate::machine) fn activate_unused_steps(&mut self) -> bool {
        let Some(unused) = self.state.reserve.as_mut().filter(|_| self.state.started_ms.is_some()) else {
            return false;
        };
        unused.is_active = true;
        true
    }

    /// The value of `now` in expressions.
    pub(in crate::machine) fn clock_ms(&self) -> u64 {
        self.state.reserve.as_ref().and_then(|unused| unused.clock_ms).unwrap_or(self.state.now_ms)
    }

    /// Sets `now` for an event of the journal. While undecided steps remain, an inserted task seems to take no time.
    /// Later requests may contain `now`, and would otherwise no longer equal their steps.
    pub(in crate::machine) fn set_clock(&mut self, event: &Event) {
        let Some(unused) = &mut self.state.reserve else { return };
        unused.clock_ms = match unused.is_active {
            false => Some(event.at_ms()),
            true => (event.path().and_then(|path| unused.claims.get(path)))
                .filter(|claim| unused.has_undecided() && unused.inserted.contains(&claim.request.task))
                .map(|claim| claim.clock_ms),
        };
    }

    /// Answers requests until none has a kept result.
    pub(in crate::machine) fn reuse(&mut self, take: Take<'_>) {
        while let Some(mut unused) = self.state.reserve.take_if(|unused| unused.is_active) {
            self.update_claims(&mut unused);
            let next = self.next_answer(&unused);
            let answer = next.and_then(|(number, path)| Some((unused.take(&path, number)?.fate, number, path)));
            self.state.reserve = Some(unused);

            let Some((Fate::Ended { events, .. }, number, path)) = answer else { return };
            for event in events {
                let at_ms = event.at_ms();
                self.hold_back(&path);
                if let Some(unused) = &mut self.state.reserve {
                    unused.clock_ms = Some(at_ms);
                }
                let at_ms = if self.has_rule(Rule::FollowsTimeBack) { at_ms.min(self.state.now_ms) } else { at_ms };
                take(self, number, &event.moved(&path, at_ms));
            }
        }
    }

    /// Fails the job if a request would run that needs a choice of the operator. No `try` can catch this error.
    pub(in crate::machine) fn stop_for_choice(&mut self) {
        let Some(unused) = self.state.reserve.as_ref().filter(|_| !self.is_ended()) else { return };
        let Some((path, claim)) = unused.claims.iter().find(|(_, claim)| unused.needs_choice(claim)) else { return };
        let (what, how) = match self.workflow.has_code() {
            true => ("step", "may repeat a step of"),
            false => ("task", "has another request or loop item than in"),
        };

        let task = &claim.request.task;
        let undecided = unused.iter().find(|(_, step)| step.request.task == *task && step.is_undecided());
        let subject = undecided.and_then(|(_, step)| Subject::of(step));
        let flag = subject.map(|subject| format!(", such as `--again {}`", subject.id(task))).unwrap_or_default();
        let held = self.held_work().unwrap_or_default();
        let detail = format!(
            "{what} `{task}` {how} the job that this one continues, so it was not run; continue this job to decide about it: \
             `fleetctl job retry {} --dry-run` lists the choices{flag}{held}",
            self.context.job_id
        );

        let instance = self.asker(path).map(|asker| self.workflow.tasks[asker.task].pointer.clone());
        self.fail(fault::choice(instance, detail));
    }

    /// The part of the error message that names the completed tasks which the stop does not undo. `None` if there are
    /// none, or if the workflow has no cleanup.
    fn held_work(&self) -> Option<String> {
        let tasks = self.has_cleanup().then(|| self.tasks())?;
        let undone = self.state.undos.iter().filter(|(_, undo)| undo.is_done);
        let settled: BTreeSet<&String> = undone.flat_map(|(name, undo)| undo.step.iter().chain([name])).collect();
        let held = tasks.iter().filter(|task| task.state == TaskState::Completed && !settled.contains(&task.name));
        let names: Vec<&str> = held.map(|task| task.name.as_str()).collect();

        let earlier = names.len().saturating_sub(HELD_NAMES_MAX);
        let more = if earlier == 0 { String::new() } else { format!(" and {earlier} more") };
        let listed = names[earlier..].join("`, `");
        (!names.is_empty()).then(|| format!("; this stop runs no cleanup, so it does not undo `{listed}`{more}"))
    }

    /// Releases the claims of requests that are over, and finds steps for new requests.
    fn update_claims(&self, unused: &mut UnusedSteps) {
        if unused.is_exhausted() && unused.claims.is_empty() {
            return;
        }

        let open: BTreeSet<EffectPath> = self.open_paths().into_iter().collect();
        let over: Vec<EffectPath> = unused.claims.keys().filter(|path| !open.contains(*path)).cloned().collect();
        for path in &over {
            unused.release(path);
        }
        if unused.is_exhausted() {
            return;
        }

        let mut new = Vec::new();
        for path in open {
            unused.claims.entry(path).or_insert_with_key(|path| {
                let request = self.request_at(path);
                let clock_ms = self.asker(path).map_or(self.state.now_ms, |asker| asker.started_ms);
                new.push(request.clone());
                Claim { request, step: None, clock_ms }
            });
        }

        // All requests get their closest steps first, so that none takes the step of another.
        for likeness in Likeness::ALL {
            new.retain(|request| {
                let found = unused.find(request, likeness).find(|number| self.can_use(request, unused, *number));
                if let Some(number) = found {
                    unused.claim(&request.path, number, likeness);
                }
                found.is_none()
            });
        }
    }

    /// Whether the step `number` can answer `request`. A listener takes only events that pass its filter, and never reads backwards.
    fn can_use(&self, request: &Request, unused: &UnusedSteps, number: usize) -> bool {
        let Some(step @ KeptStep { fate: Fate::Ended { events, .. }, .. }) = unused.step(number) else { return true };
        // If some of several equal items were removed, the remaining one may be the one that has not finished.
        if let Some(before) = step.request.equal_items
            && step.choice != Some(Choice::Keep)
            && step.request.position != request.position
            && self.equal_items_at(&request.path) < before
        {
            return false;
        }

        match events.first() {
            Some(Event::EventReceived { position, cloud_event, .. }) => {
                self.wants(&request.path, *position, cloud_event)
            }
            Some(Event::EventsRead { position, .. }) => self.listener_at(&request.path, *position).is_some(),
            _ => true,
        }
    }

    /// The number of the earliest step that answers a request or a timeout, and the path of that request or timeout.
    fn next_answer(&self, unused: &UnusedSteps) -> Option<(usize, EffectPath)> {
        let answered = unused.claims.iter().filter_map(|(path, claim)| {
            claim.step.filter(|number| unused.step(*number).is_some_and(KeptStep::has_ended)).zip(Some(path))
        });

        let timed_out = self.timeout_paths().filter_map(|path| {
            self.asker(path).filter(|asker| unused.has_timeout_of(&self.workflow.tasks[asker.task].name))?;
            let timeout = self.timeout_at(path, unused.claims.values().map(|claim| &claim.request));
            let find = |likeness| unused.find(&timeout, likeness).next();
            find(Likeness::Identical).or_else(|| find(Likeness::Moved)).zip(Some(path))
        });

        answered.chain(timed_out).min().map(|(number, path)| (number, path.clone()))
    }

    /// Withdraws the command at `path`, so that the driver does not run it.
    fn hold_back(&mut self, path: &EffectPath) {
        match self.state.waiting.get(path).map(|waiting| waiting.purpose) {
            Some(Purpose::Child) => {
                let is_wait = |command: &Command| matches!(command, Command::AwaitChild { path: at, .. } if at == path);
                self.commands.retain(|command| !is_wait(command));
            }
            Some(purpose) if purpose.is_timer() => self.withdraw(path, Command::CancelTimer { path: path.clone() }),
            Some(_) => self.withdraw(path, Command::Cancel { path: path.clone() }),
            None => {}
        }
    }
}
