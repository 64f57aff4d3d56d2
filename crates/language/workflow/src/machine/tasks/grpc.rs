//! `call: grpc`: one effect. The robot reads the service's proto file, so the interpreter needs no knowledge of its
//! messages.

use std::net::IpAddr;

use fleet_semantics::Semantics;

use super::super::Machine;
use super::super::effect::Effect;
use super::super::effect::call::{Address, GrpcRequest};
use super::super::event::ErrorObject;
use super::super::plan::{Builder, optional};
use super::super::state::ActivationId;
use super::http::{Endpoint, Policy, compile_endpoint, compile_policy};
use crate::dsl::call::grpc::GrpcCall;
use crate::expr::Template;

/// The default port. Connections to it are encrypted.
const TLS_PORT: u16 = 443;

/// A gRPC call.
#[derive(Debug)]
pub(in super::super) struct Grpc {
    proto: Endpoint,
    service: Template,
    method: Template,
    host: String,
    port: u16,
    /// Whether the task asks for encryption; `None` if it says nothing.
    tls: Option<bool>,
    authentication: Option<Policy>,
    arguments: Template,
}

impl Grpc {
    fn is_encrypted(&self, semantics: Semantics) -> bool {
        let address = self.host.trim_matches(['[', ']']).parse::<IpAddr>();
        let is_loopback = self.host == "localhost" || address.is_ok_and(|address| address.is_loopback());
        let sends_credentials = semantics.encrypted_credentials && self.authentication.is_some() && !is_loopback;
        self.tls.unwrap_or(self.port == TLS_PORT || sends_credentials)
    }
}

pub(super) fn compile(builder: &mut Builder<'_>, pointer: &str, call: &GrpcCall, tls: Option<bool>) -> Option<Grpc> {
    let port = call.service.port.unwrap_or(TLS_PORT);
    Some(Grpc {
        proto: compile_endpoint(builder, pointer, &call.proto.endpoint)?,
        service: builder.text(pointer, &call.service.name)?,
        method: builder.text(pointer, &call.method)?,
        host: call.service.host.clone(),
        port,
        tls,
        authentication: optional(call.service.authentication.as_ref(), |reference| {
            compile_policy(builder, pointer, reference)
        })?,
        arguments: builder.value(pointer, &call.arguments.clone().into())?,
    })
}

impl Machine {
    pub(super) fn start_grpc(&mut self, id: ActivationId, plan: &Grpc) -> Result<(), ErrorObject> {
        let effect = self.make_effect(|machine| {
            let (uri, authentication) = machine.evaluate_endpoint(id, &plan.proto)?;
            let text = |template: &Template| machine.evaluate_text(id, template);
            Ok(Effect::Grpc(Box::new(GrpcRequest {
                proto: Address { uri: uri.into(), authentication },
                service: text(&plan.service)?,
                method: text(&plan.method)?,
                host: plan.host.clone(),
                port: plan.port,
                is_tls: plan.is_encrypted(Semantics::of(machine.workflow.interpreter())),
                authentication: machine.evaluate_policy_of(id, plan.authentication.as_ref())?,
                arguments: machine.evaluate_body(id, &plan.arguments)?.to_json().into(),
            })))
        })?;
        self.start_effect(id, effect);
        Ok(())
    }
}
