//! Answers the requests of a continuing job with kept steps, in the order of the ended job's journal. So the same branch of
//! a fork wins, and the same timeout interrupts a task.

use std::collections::BTreeSet;

use super::request::Request;
use super::reserve::{Claim, Likeness, Reserve};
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

    /// What became of the request at `path` in the ended job.
    pub(in crate::machine) fn claimed_fate(&self, path: &EffectPath) -> Option<&Fate> {
        Some(&self.state.reserve.as_ref()?.claimed(path)?.fate)
    }

    /// The number of the job since whose acceptance the listeners receive events, if that is an earlier job.
    pub fn first_number(&self) -> Option<u64> {
        self.state.reserve.as_ref()?.first_number
    }

    /// Adds the content of an [`Event::Kept`] to the reserve, and returns that.
    pub(in crate::machine) fn keep(
        &mut self,
        steps: &[KeptStep],
        inserted: &[String],
        items: &[String],
        first_number: Option<u64>,
    ) -> &mut Reserve {
        let reserve = self.state.reserve.get_or_insert_default();
        steps.iter().for_each(|step| reserve.push(step.clone()));
        reserve.inserted.extend(inserted.iter().cloned());
        let is_doubled = |name: &&String| self.workflow.tasks.iter().filter(|task| task.name == **name).count() > 1;
        reserve.doubled.extend(inserted.iter().filter(is_doubled).cloned());
        reserve.old_items.extend(items.iter().cloned());
        reserve.first_number = reserve.first_number.or(first_number);
        reserve
    }

    /// Whether this job continues another one with `rule`.
    pub(in crate::machine) fn has_rule(&self, rule: Rule) -> bool {
        self.state.reserve.as_ref().is_some_and(|reserve| reserve.rules.contains(&rule))
    }

    /// The results at the beginning of the journal have been applied. Returns whether the job has a reserve.
    pub(in crate::machine) fn open_reserve(&mut self) -> bool {
        let Some(reserve) = self.state.reserve.as_mut().filter(|_| self.state.started_ms.is_some()) else {
            return false;
        };
        reserve.is_active = true;
        true
    }

    /// The value of `now` in expressions.
    pub(in crate::machine) fn clock_ms(&self) -> u64 {
        self.state.reserve.as_ref().and_then(|reserve| reserve.clock_ms).unwrap_or(self.state.now_ms)
    }

    /// Sets `now` for an event of the journal. An inserted task takes no time while later steps wait for their requests,
    /// because these may contain the time.
    pub(in crate::machine) fn set_clock(&mut self, event: &Event) {
        let Some(reserve) = &mut self.state.reserve else { return };
        reserve.clock_ms = match reserve.is_active {
            false => Some(event.at_ms()),
            true => (event.path().and_then(|path| reserve.claims.get(path)))
                .filter(|claim| reserve.has_undecided() && reserve.inserted.contains(&claim.request.task))
                .map(|claim| claim.clock_ms),
        };
    }

    /// Answers requests until none has a kept result.
    pub(in crate::machine) fn reuse(&mut self, take: Take<'_>) {
        while let Some(mut reserve) = self.state.reserve.take_if(|reserve| reserve.is_active) {
            self.update_claims(&mut reserve);
            let next = self.next_answer(&reserve);
            let answer = next.and_then(|(number, path)| Some((reserve.take(&path, number)?.fate, number, path)));
            self.state.reserve = Some(reserve);
            let Some((Fate::Ended { events, .. }, number, path)) = answer else { return };
            for event in events {
                let at_ms = event.at_ms();
                self.hold_back(&path);
                if let Some(reserve) = &mut self.state.reserve {
                    reserve.clock_ms = Some(at_ms);
                }
                let at_ms = if self.has_rule(Rule::FollowsTimeBack) { at_ms.min(self.state.now_ms) } else { at_ms };
                take(self, number, &event.moved(&path, at_ms));
            }
        }
    }

    /// Fails the job if a request would run that needs a choice of the operator. No `try` can catch this error.
    pub(in crate::machine) fn stop_for_choice(&mut self) {
        let Some(reserve) = self.state.reserve.as_ref().filter(|_| !self.is_ended()) else { return };
        let Some((path, claim)) = reserve.claims.iter().find(|(_, claim)| reserve.needs_choice(claim)) else { return };
        let (what, how) = match self.workflow.has_code() {
            true => ("step", "may repeat a step of"),
            false => ("task", "has another request or loop item than in"),
        };

        let task = &claim.request.task;
        let undecided = reserve.unused().find(|(_, step)| step.request.task == *task && step.is_undecided());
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

    /// The words about the completed work that a stop leaves in place, if the workflow has a cleanup.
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
    fn update_claims(&self, reserve: &mut Reserve) {
        if reserve.is_exhausted() && reserve.claims.is_empty() {
            return;
        }
        let open: BTreeSet<EffectPath> = self.open_paths().into_iter().collect();
        let over: Vec<EffectPath> = reserve.claims.keys().filter(|path| !open.contains(*path)).cloned().collect();
        over.iter().for_each(|path| reserve.release(path));
        if reserve.is_exhausted() {
            return;
        }
        let mut new = Vec::new();
        for path in open {
            reserve.claims.entry(path).or_insert_with_key(|path| {
                let request = self.request_at(path);
                let clock_ms = self.asker(path).map_or(self.state.now_ms, |asker| asker.started_ms);
                new.push(request.clone());
                Claim { request, step: None, clock_ms }
            });
        }
        // All requests get their closest steps first, so that none takes the step of another.
        for likeness in Likeness::ALL {
            new.retain(|request| {
                let found = reserve.find(request, likeness).find(|number| self.can_use(request, reserve, *number));
                found.inspect(|number| reserve.claim(&request.path, *number, likeness)).is_none()
            });
        }
    }

    /// Whether the step `number` can answer `request`. A listener takes only events that pass its filter, and never reads backwards.
    fn can_use(&self, request: &Request, reserve: &Reserve, number: usize) -> bool {
        let Some(step @ KeptStep { fate: Fate::Ended { events, .. }, .. }) = reserve.step(number) else { return true };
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

    /// The earliest step that answers a request or timeout, and the path of that.
    fn next_answer(&self, reserve: &Reserve) -> Option<(usize, EffectPath)> {
        let answered = reserve.claims.iter().filter_map(|(path, claim)| {
            claim.step.filter(|number| reserve.step(*number).is_some_and(KeptStep::has_ended)).zip(Some(path))
        });
        let timed_out = self.timeout_paths().filter_map(|path| {
            self.asker(path).filter(|asker| reserve.has_timeout_of(&self.workflow.tasks[asker.task].name))?;
            let timeout = self.timeout_at(path, reserve.claims.values().map(|claim| &claim.request));
            let find = |likeness| reserve.find(&timeout, likeness).next();
            find(Likeness::Identical).or_else(|| find(Likeness::Moved)).zip(Some(path))
        });
        answered.chain(timed_out).min().map(|(number, path)| (number, path.clone()))
    }

    /// Keeps the command at `path` from the driver.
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
