//! The `$context` of iterations that run at the same time, with strict evaluation.
//!
//! After its first export, an iteration reads a `$context` of its own, so it finds what it has put there. Each export also passes its
//! changed members on to the job's `$context`. If another iteration has changed one of them meanwhile, that change would be lost, and
//! the export fails. The first export sees all earlier ones, so a total with one export for each item is right.

use std::sync::Arc;

use super::event::ErrorObject;
use super::state::{ActivationId, Loop, Running};
use super::tasks::Kind;
use super::{Machine, fault};
use crate::expr::Val;

impl Machine {
    /// The iterations around the task `id` that run beside others, the innermost one first.
    fn lanes_around(&self, id: Option<ActivationId>) -> impl Iterator<Item = (ActivationId, &Loop)> {
        let parent = |id: &ActivationId| self.state.activations.get(id)?.parent;
        std::iter::successors(id.filter(|_| self.is_strict()), parent).filter_map(|id| {
            let activation = self.state.activations.get(&id)?;
            match (&activation.running, &self.workflow.tasks[activation.task].kind) {
                (Running::For(each), Kind::For(plan)) if each.is_lane && plan.parallel.is_some() => Some((id, each)),
                _ => None,
            }
        })
    }

    /// `$context` for the task `id`, or for the workflow.
    pub(super) fn context_of(&self, id: Option<ActivationId>) -> &Val {
        self.lanes_around(id).find_map(|(_, each)| each.context.as_ref()).unwrap_or(&self.state.context)
    }

    /// Gives the iterations around the task `id` its `exported` context. Returns the job's new `$context`.
    pub(super) fn export_in_lanes(&mut self, id: ActivationId, exported: Val) -> Result<Val, ErrorObject> {
        let lanes: Vec<(ActivationId, Option<Val>)> =
            self.lanes_around(Some(id)).map(|(lane, each)| (lane, each.context.clone())).collect();
        if lanes.is_empty() {
            return Ok(exported);
        }

        let change = Change { before: self.context_of(Some(id)).clone(), after: exported };
        let of_job = change.applied_to(&self.state.context)?;
        let mut contexts = Vec::with_capacity(lanes.len());
        let mut context = of_job.clone();
        for (lane, own) in lanes.into_iter().rev() {
            context = own.map_or(Ok(context), |own| change.applied_to(&own))?;
            contexts.push((lane, context.clone()));
        }
        contexts.into_iter().for_each(|(lane, context)| self.set_lane_context(lane, context));
        Ok(of_job)
    }

    /// Replaces the contexts of the iterations around the task `id` by what `take_back` makes of them. `None` if it refuses one.
    pub(super) fn take_back_in_lanes(
        &mut self,
        id: ActivationId,
        take_back: impl Fn(&Val) -> Option<Val>,
    ) -> Option<()> {
        let own = self.lanes_around(Some(id)).filter_map(|(lane, each)| Some((lane, each.context.as_ref()?)));
        let contexts: Vec<_> = own.map(|(lane, context)| Some((lane, take_back(context)?))).collect::<Option<_>>()?;
        contexts.into_iter().for_each(|(lane, context)| self.set_lane_context(lane, context));
        Some(())
    }

    fn set_lane_context(&mut self, lane: ActivationId, context: Val) {
        if let Some(Running::For(each)) = self.state.activations.get_mut(&lane).map(|found| &mut found.running) {
            each.context = Some(context);
        }
    }
}

/// One export.
struct Change {
    before: Val,
    after: Val,
}

impl Change {
    /// `context` with the members that have changed.
    fn applied_to(&self, context: &Val) -> Result<Val, ErrorObject> {
        if context.is_equal(&self.before) {
            return Ok(self.after.clone());
        }
        let (Some(before), Some(after), Some(members)) =
            (self.before.as_members(), self.after.as_members(), context.as_members())
        else {
            return Err(conflict("$context"));
        };

        let is_equal = |one: Option<&Val>, other: Option<&Val>| match (one, other) {
            (Some(one), Some(other)) => one.is_equal(other),
            (one, other) => one.is_none() && other.is_none(),
        };
        let has_changed = |name: &&Arc<str>| !is_equal(self.before.get(name), self.after.get(name));
        let changed: Vec<&Arc<str>> = before.chain(after).map(|(name, _)| name).filter(has_changed).collect();
        if let Some(name) = changed.iter().find(|name| !is_equal(context.get(name), self.before.get(name))) {
            return Err(conflict(&crate::expr::member_path("$context", name)));
        }

        let kept = members.filter(|(name, _)| !changed.contains(name) || self.after.get(name).is_some());
        let new = changed.iter().filter_map(|name| Some((*name, self.after.get(name)?)));
        Ok(Val::from_members(kept.chain(new).map(|(name, value)| (Arc::clone(name), value.clone()))))
    }
}

fn conflict(path: &str) -> ErrorObject {
    fault::expression(format!(
        "another iteration has changed `{path}` since this one exported, so one of the changes would be lost; export it only \
         once in each iteration, or pass it on in the output, which the loop collects"
    ))
}
