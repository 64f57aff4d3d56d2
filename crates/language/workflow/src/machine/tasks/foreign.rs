//! `call` of an external function. The first call in a job reads the file with an effect. Then the function is added to
//! the workflow, and its task runs in place of the call, like a function defined in the workflow.

use std::sync::Arc;

use serde_json::Value;

use super::super::command::OnLost;
use super::super::effect::{Effect, ResourcePart, ResourceRequest};
use super::super::event::ErrorObject;
use super::super::plan::{BlockId, Builder, CompiledWorkflow};
use super::super::report::Report;
use super::super::state::{ActivationId, Purpose};
use super::super::{Machine, fault};
use super::Kind;
use super::http::{Endpoint, compile_endpoint};
use crate::dsl::call::function::{FunctionCall, Whereabouts, in_catalog, raw};
use crate::expr::Template;

/// Maximum depth of nested calls of external functions.
const NESTED_MAX: usize = 16;

/// A call of an external function.
#[derive(Debug)]
pub(in super::super) struct ExternalCall {
    /// The name used in the call. For a function outside of a catalog, it is the URL of its file.
    name: String,
    arguments: Option<Template>,
    catalog: Option<Catalog>,
}

/// The location of a function in a catalog.
#[derive(Debug)]
struct Catalog {
    endpoint: Endpoint,
    name: String,
    version: String,
}

pub(super) fn compile(
    builder: &mut Builder<'_>,
    pointer: &str,
    call: &FunctionCall,
    arguments: Option<Template>,
) -> Option<ExternalCall> {
    let workflow = builder.workflow;
    let catalog = match call.whereabouts() {
        Whereabouts::Catalog { catalog, name, version } => {
            let Some(endpoint) = workflow.components.catalogs.get(catalog) else {
                builder.error(pointer, format!("there is no catalog `{catalog}` in `use.catalogs`"));
                return None;
            };
            let endpoint = compile_endpoint(builder, pointer, endpoint)?;
            Some(Catalog { endpoint, name: name.to_owned(), version: version.to_owned() })
        }
        _ => None,
    };
    Some(ExternalCall { name: call.function.clone(), arguments, catalog })
}

impl CompiledWorkflow {
    /// The scope of an external function, if it has been added.
    fn foreign_block(&self, name: &str) -> Option<BlockId> {
        self.foreign.iter().find(|(function, _)| function.name == name).map(|(_, block)| *block)
    }
}

impl Machine {
    pub(super) fn start_foreign(&mut self, id: ActivationId, plan: &ExternalCall) -> Result<(), ErrorObject> {
        if let Some(block) = self.workflow.foreign_block(&plan.name) {
            return self.run_foreign(id, plan, block);
        }
        let effect = self.make_effect(|machine| {
            let (uri, authentication) = match &plan.catalog {
                Some(catalog) => {
                    let (root, authentication) = machine.evaluate_endpoint(id, &catalog.endpoint)?;
                    (in_catalog(&root, &catalog.name, &catalog.version), authentication)
                }
                None => (raw(&plan.name), None),
            };
            Ok(Effect::Resource(ResourceRequest { uri: uri.into(), authentication, part: ResourcePart::Function }))
        })?;
        self.start_effect_at(id, "/function", Purpose::Resource, OnLost::Retry, effect);
        Ok(())
    }

    /// Adds a function that has been read to the workflow and runs it.
    pub(in super::super) fn function_read(
        &mut self,
        id: ActivationId,
        plan: &ExternalCall,
        definition: &Value,
    ) -> Result<(), ErrorObject> {
        // Another branch may have read it in the meantime.
        if self.workflow.foreign_block(&plan.name).is_none() {
            self.state.functions.push((plan.name.clone(), definition.clone()));
            if let Err(error) = self.join_functions() {
                self.state.functions.pop();
                return Err(error);
            }
        }
        let block =
            self.workflow.foreign_block(&plan.name).ok_or_else(|| fault::runtime("the function is not there"))?;
        self.run_foreign(id, plan, block)
    }

    /// Adds the functions that the job has read to its workflow.
    pub(in super::super) fn join_functions(&mut self) -> Result<(), ErrorObject> {
        let interpreter = self.workflow.interpreter();
        let mut functions: Vec<_> = self.workflow.foreign.iter().map(|(function, _)| function.clone()).collect();
        for (name, definition) in self.state.functions.iter().skip(functions.len()) {
            let function = super::super::foreign::ExternalFunction::new(name, definition, interpreter);
            functions.push(function.map_err(|why| fault::configuration(format!("function `{name}`: {why}")))?);
        }
        let joined = CompiledWorkflow::compile_with(Arc::clone(self.workflow.workflow()), functions);
        let joined = joined
            .map_err(|errors| fault::configuration(errors.first().map(ToString::to_string).unwrap_or_default()))?;
        if joined.schemas.len() > self.workflow.schemas.len() {
            let detail = "a function from elsewhere has its schemas with it, and not in another file";
            return Err(fault::configuration(detail));
        }
        self.state.reports.resize(joined.tasks.len(), Report::default());
        self.workflow = Arc::new(joined);
        Ok(())
    }

    fn run_foreign(&mut self, id: ActivationId, plan: &ExternalCall, block: BlockId) -> Result<(), ErrorObject> {
        let mut around = self.activation(id)?.parent;
        let mut nested = 0;
        while let Some(activation) = around.and_then(|id| self.state.activations.get(&id)) {
            nested += usize::from(matches!(self.workflow.tasks[activation.task].kind, Kind::Foreign(_)));
            around = activation.parent;
        }
        if nested >= NESTED_MAX {
            let detail =
                format!("`{}` calls itself, or functions call each other more than {NESTED_MAX} deep", plan.name);
            return Err(fault::configuration(detail));
        }
        let input = self.evaluate_arguments(id, plan.arguments.as_ref())?;
        self.start_sequence(id, "call", block, input)
    }
}
