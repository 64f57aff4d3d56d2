//! `for` with `metadata.fleet.parallel`: a set number of iterations run at the same time, and start in the order of the items.
//!
//! Each iteration receives the input of the loop, and the output of the loop has their outputs in the order of the items. If
//! `while` is false, no further iteration starts. If one fails, the loop fails and the others are cancelled, as in a `fork`.
//!
//! A loop with `metadata.fleet.collect` runs in the same way, by default with one iteration at a time. There, an iteration
//! receives its item, and the output pairs items and results. An item that was only passed on is no result.
//!
//! An iteration runs in a *lane*: an activation of the same task that looks like a sequential loop at that item. So its
//! variables are the same.

use std::sync::Arc;

use super::super::engine::Step;
use super::super::event::ErrorObject;
use super::super::path::LANE;
use super::super::repetition::Progress;
use super::super::report::Round;
use super::super::state::{Activation, ActivationId, Extended, Iterations, Loop, Running, Sequence};
use super::super::{Machine, fault};
use super::Kind;
use crate::expr::{LARGE_VALUE_BYTES_MAX, Val};

impl Machine {
    pub(super) fn start_parallel(&mut self, id: ActivationId, items: Val) -> Result<(), ErrorObject> {
        let all = Iterations { items, outputs: Vec::new(), output_bytes: 0, is_stopped: false };
        self.activation_mut(id)?.running = Running::Parallel(all);
        self.steps.push(Step::FillLanes { id });
        Ok(())
    }

    /// Starts the next iteration of the loop `id` if there is room, or ends the loop after its last one.
    pub(in super::super) fn fill_lanes(&mut self, id: ActivationId) {
        let is_cancelled = self.is_cancelled(id);
        let may_lack_outputs = is_cancelled && self.has_raised_cancellation();
        let workflow = Arc::clone(&self.workflow);
        let Some(activation) = self.state.activations.get_mut(&id) else { return };
        let (Kind::For(plan), Running::Parallel(all)) =
            (&workflow.tasks[activation.task].kind, &mut activation.running)
        else {
            return;
        };
        let index = all.outputs.len();
        if all.is_stopped || index >= all.items.as_items().map_or(0, <[Val]>::len) {
            if activation.children.is_empty() && !may_lack_outputs {
                let outputs = std::mem::take(&mut all.outputs);
                let output = if plan.collects { with_items(&all.items, outputs) } else { Val::from_items(outputs) };
                // Further steps of this kind do nothing.
                activation.running = Running::Single;
                self.finish(id, output);
            }
            return;
        }
        if is_cancelled || activation.children.len() >= plan.parallel.unwrap_or(1) {
            return;
        }
        let sequence =
            Sequence { block: plan.block, path: format!("{}/{index}{LANE}/do", activation.path), visits: Vec::new() };
        let each = Loop {
            items: all.items.clone(),
            index,
            sequence,
            is_lane: true,
            lacks_result: plan.collects,
            context: None,
        };
        let lane = self.state.next_activation;
        let item = all.items.as_items().and_then(|items| items.get(index)).filter(|_| plan.collects);
        let input = item.unwrap_or(&activation.input).clone();
        activation.children.push(lane);
        let of_lane = lane_of(id, activation, each);
        self.state.next_activation += 1;
        self.state.activations.insert(lane, Box::new(of_lane));
        let condition = plan.condition.as_ref().map(|condition| self.is_met_for(lane, condition, &input));
        let starts = match condition.transpose() {
            Ok(holds) => holds.unwrap_or(true),
            Err(error) => return self.fault(id, error),
        };
        let Some(all) = self.iterations(id) else { return };
        all.is_stopped = !starts;
        all.outputs.extend(starts.then_some(Val::Null));
        let (begun, items) = (all.outputs.len() as u64, all.items.as_items().map_or(0, <[Val]>::len) as u64);
        // With one iteration at a time, the runs of the earlier ones are outdated.
        let first = if starts && plan.parallel.is_none() { self.state.next_activation } else { 0 };
        self.report(id, |report| report.round = Some(Round { begun, items, first }));
        // Steps are processed last to first, so this iteration begins before the next one.
        self.steps.push(Step::FillLanes { id });
        if starts { self.enter_place(Some(lane), 0, input) } else { self.close(lane) }
    }

    /// Tells the iteration around the completed task `id` that it has a result, unless the task only passes data on.
    pub(in super::super) fn note_result(&mut self, id: ActivationId) {
        let Some(activation) = self.state.activations.get(&id).filter(|found| !found.in_extension) else { return };
        let task = &self.workflow.tasks[activation.task];
        let passes_on = match &task.kind {
            Kind::For(plan) => !plan.collects && plan.parallel.is_none(),
            Kind::Do(_) | Kind::Log(_) | Kind::Switch(_) | Kind::Try(_) | Kind::Wait(_) => true,
            _ => false,
        };
        if passes_on && task.input.transform.is_none() && task.output.transform.is_none() {
            return;
        }

        let mut parent = activation.parent;
        while let Some(around) = parent.and_then(|parent| self.state.activations.get_mut(&parent)) {
            if let Running::For(Loop { is_lane: true, lacks_result, .. }) = &mut around.running {
                *lacks_result = false;
                return;
            }
            parent = around.parent;
        }
    }

    /// Handles the output of the iteration in `lane`.
    pub(super) fn lane_done(&mut self, lane: ActivationId, output: Val) {
        let Some(Activation { parent: Some(id), running: Running::For(each), .. }) = self.activation(lane).ok() else {
            return;
        };
        let (id, index) = (*id, each.index);
        let is_passed_on =
            each.lacks_result && each.items.as_items().and_then(|items| items.get(index)) == Some(&output);
        let output = if is_passed_on { Val::Null } else { output };
        self.close(lane);
        let Some(all) = self.iterations(id) else { return };
        all.output_bytes = all.output_bytes.saturating_add(output.bytes());
        if all.output_bytes > LARGE_VALUE_BYTES_MAX {
            let detail = format!(
                "the outputs of the iterations take more than {LARGE_VALUE_BYTES_MAX} bytes; end each with a task whose output is small"
            );
            return self.fault(id, fault::runtime(detail));
        }
        if let Some(slot) = all.outputs.get_mut(index) {
            *slot = output;
        }
        self.steps.push(Step::FillLanes { id });
    }

    fn iterations(&mut self, id: ActivationId) -> Option<&mut Iterations> {
        match &mut self.state.activations.get_mut(&id)?.running {
            Running::Parallel(all) => Some(all),
            _ => None,
        }
    }
}

/// The output of a collecting loop.
fn with_items(items: &Val, results: Vec<Val>) -> Val {
    let pairs = items.as_items().unwrap_or_default().iter().zip(results);
    Val::from_items(pairs.map(|(item, result)| Val::from_members([("item", item.clone()), ("result", result)])))
}

/// The lane for the iteration `each` of the loop `id`.
fn lane_of(id: ActivationId, whole: &Activation, each: Loop) -> Activation {
    Activation {
        task: whole.task,
        parent: Some(id),
        place: whole.place,
        path: whole.path.clone(),
        raw_input: whole.raw_input.clone(),
        input: whole.input.clone(),
        raw_output: Val::Null,
        started_ms: whole.started_ms,
        deadline_ms: whole.deadline_ms,
        running: Running::For(each),
        in_extension: whole.in_extension,
        extended: Extended::default(),
        children: Vec::new(),
        waits: Vec::new(),
        progress: Progress::default(),
        has_named_document: false,
    }
}
