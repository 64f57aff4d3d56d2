//! `for`: runs its tasks once for each element. Each iteration receives the output of the previous one. The output of
//! the task is that of the last iteration, or its input if there was none. `while` is evaluated before each iteration.
//! `exit` ends the iteration, and in jobs of interpreter versions before 6 the loop.

use super::super::Machine;
use super::super::event::ErrorObject;
use super::super::fault;
use super::super::plan::{BlockId, Builder, optional};
use super::super::report::Round;
use super::super::state::{ActivationId, Loop, Running, Sequence};
use super::super::variables::Stage;
use crate::dsl::r#for::For as Definition;
use crate::expr::{Template, Val};

/// A loop.
#[derive(Debug)]
pub(in super::super) struct For {
    pub(in super::super) each: String,
    pub(in super::super) at: String,
    collection: Template,
    pub(super) condition: Option<Template>,
    pub(super) block: BlockId,
    /// How many iterations run at the same time, if the loop is parallel.
    pub(in super::super) parallel: Option<usize>,
    /// Whether its output lists each item with its result.
    pub(super) collects: bool,
}

pub(super) fn compile<'a>(builder: &mut Builder<'a>, pointer: &str, definition: &'a Definition) -> Option<For> {
    let collection = builder.expression(Stage::TaskBody, pointer, &definition.collection);
    let locals = [definition.each.as_str(), definition.at.as_str()];
    let (condition, block) = builder.with_locals(&locals, |builder| {
        let condition = definition.condition.as_ref();
        let condition = condition.map(|text| builder.expression(Stage::TaskBody, pointer, text));
        (condition, builder.block(&definition.tasks))
    });
    let condition = optional(condition, |compiled| compiled)?;
    let (each, at) = (definition.each.clone(), definition.at.clone());
    Some(For {
        each,
        at,
        collection: collection?,
        condition,
        block,
        parallel: definition.parallel,
        collects: definition.collects,
    })
}

impl Machine {
    pub(super) fn start_for(&mut self, id: ActivationId, plan: &For) -> Result<(), ErrorObject> {
        let items = self.evaluate_body(id, &plan.collection)?;
        if items.as_items().is_none() {
            return Err(fault::expression(format!("`for.in` must give an array, not {}", items.kind())));
        }
        self.note_loop(id, &items);
        if plan.parallel.is_some() || plan.collects {
            return self.start_parallel(id, items);
        }
        let activation = self.activation_mut(id)?;
        let input = activation.input.clone();
        let sequence = Sequence { block: plan.block, ..Sequence::default() };
        activation.running =
            Running::For(Loop { items, index: 0, sequence, is_lane: false, lacks_result: false, context: None });
        self.begin_round(id, plan, input)
    }

    /// Starts the current iteration, or ends the loop.
    fn begin_round(&mut self, id: ActivationId, plan: &For, input: Val) -> Result<(), ErrorObject> {
        let Running::For(each) = &self.activation(id)?.running else { return Ok(()) };
        let (index, items) = (each.index as u64, each.items.as_items().map_or(0, <[Val]>::len) as u64);
        if index >= items {
            self.finish(id, input);
            return Ok(());
        }
        if let Some(condition) = &plan.condition
            && !self.is_met_for(id, condition, &input)?
        {
            self.finish(id, input);
            return Ok(());
        }
        let round = Round { begun: index + 1, items, first: self.state.next_activation };
        self.report(id, |report| report.round = Some(round));
        let activation = self.activation_mut(id)?;
        let path = activation.path.clone();
        if let Running::For(each) = &mut activation.running {
            each.sequence.path = format!("{path}/{}/do", each.index);
            each.sequence.visits.clear();
        }
        self.enter_place(Some(id), 0, input);
        Ok(())
    }

    /// Continues after an iteration has ended with this output.
    pub(super) fn next_round(&mut self, id: ActivationId, output: Val) {
        let workflow = std::sync::Arc::clone(&self.workflow);
        let Some(activation) = self.state.activations.get_mut(&id) else { return };
        let super::Kind::For(plan) = &workflow.tasks[activation.task].kind else { return };
        if let Running::For(each) = &mut activation.running {
            each.index += 1;
        }
        if let Err(error) = self.begin_round(id, plan, output) {
            self.fault(id, error);
        }
    }
}
