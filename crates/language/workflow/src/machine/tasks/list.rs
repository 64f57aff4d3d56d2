//! `call: list.*`: computes a list from others. Like `set`, it has no effect, so the journal holds no copy of the rows.

use serde_json::Value;

use super::super::event::ErrorObject;
use super::super::plan::Builder;
use super::super::state::ActivationId;
use super::super::{Machine, fault};
use crate::dsl::call::list::ListCall;
use crate::expr::{Template, add_work};
use crate::lists::ListFunction;

#[derive(Debug)]
pub(in super::super) struct List {
    function: &'static ListFunction,
    arguments: Template,
}

pub(super) fn compile(builder: &mut Builder<'_>, pointer: &str, call: &ListCall) -> Option<List> {
    let arguments = builder.value(pointer, &Value::Object(call.arguments.clone()))?;
    Some(List { function: call.function, arguments })
}

impl Machine {
    pub(super) fn compute_list(&mut self, id: ActivationId, plan: &List) -> Result<(), ErrorObject> {
        let arguments = self.evaluate_body(id, &plan.arguments)?;
        let refused = |error| fault::validation(format!("`{}`: {error}", plan.function.call));
        let output = plan.function.apply(&arguments).map_err(refused)?;

        add_work(&arguments).map_err(fault::runtime)?;
        self.finish(id, output);
        Ok(())
    }
}
