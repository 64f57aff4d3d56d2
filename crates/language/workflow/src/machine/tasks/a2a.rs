//! `call: a2a`: one effect. If the task names an agent card, the robot reads it.

use super::super::Machine;
use super::super::effect::Effect;
use super::super::effect::call::{A2aRequest, Address, Agent};
use super::super::event::ErrorObject;
use super::super::plan::{Builder, optional};
use super::super::state::ActivationId;
use super::http::{Endpoint, compile_endpoint};
use crate::dsl::call::a2a::A2aCall;
use crate::expr::Template;

/// A call of an agent.
#[derive(Debug)]
pub(in super::super) struct A2a {
    endpoint: Endpoint,
    /// Whether the endpoint is that of a card and not of the agent.
    is_card: bool,
    method: String,
    parameters: Option<Template>,
}

pub(super) fn compile(builder: &mut Builder<'_>, pointer: &str, call: &A2aCall) -> Option<A2a> {
    let card = call.agent_card.as_ref().map(|card| &card.endpoint);
    let Some(endpoint) = card.or(call.server.as_ref()) else {
        builder.error(pointer, "neither `agentCard` nor `server` says where the agent is");
        return None;
    };
    Some(A2a {
        endpoint: compile_endpoint(builder, pointer, endpoint)?,
        is_card: card.is_some(),
        method: call.method.clone(),
        parameters: optional(call.parameters.as_ref(), |parameters| builder.value(pointer, parameters))?,
    })
}

impl Machine {
    pub(super) fn start_a2a(&mut self, id: ActivationId, plan: &A2a) -> Result<(), ErrorObject> {
        let effect = self.make_effect(|machine| {
            let (uri, authentication) = machine.evaluate_http_endpoint(id, &plan.endpoint)?;
            let address = Address { uri: uri.into(), authentication };
            Ok(Effect::A2a(Box::new(A2aRequest {
                agent: if plan.is_card { Agent::Card(address) } else { Agent::Server(address) },
                method: plan.method.clone(),
                parameters: machine.evaluate_parameters(id, plan.parameters.as_ref())?.into(),
            })))
        })?;
        self.start_effect(id, effect);
        Ok(())
    }
}
