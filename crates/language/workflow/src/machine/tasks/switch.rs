//! `switch`: continues as the first matching case specifies, or as the task's own `then` if no case matches.
//!
//! With strict evaluation, it never falls into the task of a case that has not matched.

use super::super::event::ErrorObject;
use super::super::plan::{Builder, Flow, optional};
use super::super::state::ActivationId;
use super::super::variables::Stage;
use super::super::{Machine, fault};
use crate::dsl::switch::Switch as Definition;
use crate::expr::Template;

/// The cases in the order in which they are tried.
#[derive(Debug)]
pub(in super::super) struct Switch {
    cases: Vec<(Option<Template>, Flow)>,
}

pub(super) fn compile(
    builder: &mut Builder<'_>,
    pointer: &str,
    definition: &Definition,
    names: &[&str],
) -> Option<Switch> {
    let mut cases = Vec::with_capacity(definition.cases.len());
    for (_, case) in &definition.cases {
        let when = optional(case.when.as_ref(), |text| builder.expression(Stage::TaskBody, pointer, text))?;
        cases.push((when, builder.flow(&case.then, names, pointer)));
    }
    Some(Switch { cases })
}

impl Machine {
    pub(super) fn switch(&mut self, id: ActivationId, plan: &Switch) -> Result<(), ErrorObject> {
        let output = self.activation(id)?.input.clone();
        for (when, flow) in &plan.cases {
            let matches = match when {
                Some(when) => self.is_met(id, when)?,
                None => true,
            };
            if matches {
                self.finish_with(id, output, Some(*flow));
                return Ok(());
            }
        }

        let activation = self.activation(id)?;
        let next = Flow::Jump(activation.place + 1);
        let goes_on = self.workflow.tasks[activation.task].then == Flow::Continue;
        if self.is_strict() && goes_on && plan.cases.iter().any(|(_, flow)| *flow == next) {
            return Err(fault::expression(
                "no case matches, and the next task belongs to one of them; add a case without `when` that says what to do",
            ));
        }
        self.finish(id, output);
        Ok(())
    }
}
