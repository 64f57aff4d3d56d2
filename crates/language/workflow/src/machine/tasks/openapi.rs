//! `call: openapi`: two effects. The first reads the operation from the document. The second is an HTTP call made from
//! the operation and the parameters.

use serde::Deserialize;

use super::super::command::OnLost;
use super::super::effect::{Effect, HttpOutput, HttpRequest, ResourcePart, ResourceRequest};
use super::super::event::ErrorObject;
use super::super::plan::{Builder, optional};
use super::super::secret::Naming;
use super::super::state::{ActivationId, Purpose};
use super::super::{Machine, fault};
use super::http::{Endpoint, Policy, compile_endpoint, compile_policy};
use crate::dsl::call::openapi::OpenApiCall;
use crate::expr::Template;
use crate::expr::template::to_text;
use crate::openapi::{Operation, Request};

/// A call of an API operation.
#[derive(Debug)]
pub(in super::super) struct OpenApi {
    document: Endpoint,
    operation: Template,
    parameters: Template,
    /// Whether the parameters contain a secret.
    sends_secrets: bool,
    authentication: Option<Policy>,
    output: HttpOutput,
    redirect: bool,
}

pub(super) fn compile(builder: &mut Builder<'_>, pointer: &str, call: &OpenApiCall) -> Option<OpenApi> {
    Some(OpenApi {
        document: compile_endpoint(builder, pointer, &call.document.endpoint)?,
        operation: builder.text(pointer, &call.operation_id)?,
        parameters: builder.value(pointer, &call.parameters.clone().into())?,
        sends_secrets: call.sends_secrets,
        authentication: optional(call.authentication.as_ref(), |reference| {
            compile_policy(builder, pointer, reference)
        })?,
        output: call.output,
        redirect: call.redirect,
    })
}

impl Machine {
    pub(super) fn start_openapi(&mut self, id: ActivationId, plan: &OpenApi) -> Result<(), ErrorObject> {
        let effect = self.make_effect(|machine| {
            let (uri, authentication) = machine.evaluate_http_endpoint(id, &plan.document)?;
            let operation = to_text(&machine.evaluate_body(id, &plan.operation)?);
            let part = ResourcePart::OpenApiOperation { id: operation };
            Ok(Effect::Resource(ResourceRequest { uri: uri.into(), authentication, part }))
        })?;
        self.note_document(id, &effect);
        // Reading the document again is harmless, even if the call itself must not be repeated.
        self.start_effect_at(id, "/document", Purpose::Resource, OnLost::Retry, effect);
        Ok(())
    }

    /// Calls the operation after it has been read.
    pub(in super::super) fn call_operation(
        &mut self,
        id: ActivationId,
        plan: &OpenApi,
        operation: &serde_json::Value,
    ) -> Result<(), ErrorObject> {
        let operation = Operation::deserialize(operation)
            .map_err(|error| fault::runtime(format!("the description of the operation cannot be read: {error}")))?;
        // Without secrets, the parameters are evaluated only once: running jobs have a budget of steps.
        let fixed = match plan.sends_secrets {
            true => None,
            false => Some(self.operation_request(id, plan, &operation)?),
        };
        let effect = self.make_effect(|machine| {
            let request = match &fixed {
                Some(request) => request.clone(),
                None => machine.operation_request(id, plan, &operation)?,
            };
            let Request { method, uri, query, headers, body } = request;
            Ok(Effect::Http(HttpRequest {
                files: Default::default(),
                method,
                uri: uri.into(),
                headers: headers.into(),
                query: query.into(),
                body: body.into(),
                output: plan.output,
                redirect: plan.redirect,
                authentication: machine.evaluate_policy_of(id, plan.authentication.as_ref())?,
            }))
        })?;
        self.start_effect(id, effect);
        Ok(())
    }

    fn operation_request(
        &self,
        id: ActivationId,
        plan: &OpenApi,
        operation: &Operation,
    ) -> Result<Request, ErrorObject> {
        let parameters = self.evaluate_body(id, &plan.parameters)?.to_json();
        let parameters = parameters.as_object().ok_or_else(|| fault::expression("`parameters` must give an object"))?;
        let mark = match self.naming {
            Naming::Marked(mark) => Some(mark),
            Naming::Refused | Naming::Plain => None,
        };
        operation.request(parameters, mark).map_err(fault::configuration)
    }
}
