//! `call` of a function defined in the workflow: its task runs in place of the call. Calls of other functions are
//! passed on to their own modules.
//!
//! Where the DSL leaves it open: `with` is the function's input, or the input of the call if it is absent. A function
//! cannot see the variables of tasks around the call.

use super::super::Machine;
use super::super::event::ErrorObject;
use super::super::plan::{BlockId, Builder, optional};
use super::super::state::ActivationId;
use super::{Kind, child, foreign};
use crate::dsl::call::function::{FunctionCall, Whereabouts};
use crate::expr::{Template, Val};

/// A call of a function.
#[derive(Debug)]
pub(in super::super) struct Function {
    arguments: Option<Template>,
    block: BlockId,
}

pub(super) fn compile<'a>(builder: &mut Builder<'a>, pointer: &str, call: &'a FunctionCall) -> Option<Kind> {
    let arguments = optional(call.arguments.as_ref(), |arguments| builder.value(pointer, &arguments.clone().into()))?;
    match call.whereabouts() {
        Whereabouts::Own(_) => {}
        Whereabouts::Fleet { name, version } => {
            return Some(Kind::Child(Box::new(child::of_function(builder, name, version, arguments))));
        }
        Whereabouts::Catalog { .. } | Whereabouts::File(_) => {
            return foreign::compile(builder, pointer, call, arguments).map(Box::new).map(Kind::Foreign);
        }
    }
    let block = builder.function(&call.function);
    if block.is_none() {
        builder.error(pointer, format!("there is no function `{}` in `use.functions`", call.function));
    }
    Some(Kind::Function(Box::new(Function { arguments, block: block? })))
}

impl Machine {
    pub(super) fn start_function(&mut self, id: ActivationId, plan: &Function) -> Result<(), ErrorObject> {
        let input = self.evaluate_arguments(id, plan.arguments.as_ref())?;
        self.start_sequence(id, "call", plan.block, input)
    }

    /// The input of a function or another workflow: the arguments, or the task's input if there are none.
    pub(super) fn evaluate_arguments(
        &self,
        id: ActivationId,
        arguments: Option<&Template>,
    ) -> Result<Val, ErrorObject> {
        match arguments {
            Some(arguments) => self.evaluate_body(id, arguments),
            None => Ok(self.activation(id)?.input.clone()),
        }
    }
}
