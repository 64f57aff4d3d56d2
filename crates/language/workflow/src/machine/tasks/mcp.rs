//! `call: mcp`: one effect, which includes the whole session with the tool server.

use serde_json::{Map, Value};

use super::super::effect::Effect;
use super::super::effect::call::{Address, McpRequest, McpTransport};
use super::super::event::ErrorObject;
use super::super::plan::{Builder, Delay, optional};
use super::super::state::ActivationId;
use super::super::variables::Stage;
use super::super::{Machine, fault};
use super::http::{Endpoint, Pairs, compile_endpoint};
use crate::dsl::call::mcp::{McpCall, McpTransport as Definition};
use crate::expr::Template;

/// The protocol version if the task specifies none.
const PROTOCOL_VERSION: &str = "2025-06-18";

/// A call of a tool server.
#[derive(Debug)]
pub(in super::super) struct Mcp {
    protocol_version: String,
    client: Vec<(&'static str, Template)>,
    method: String,
    parameters: Option<Template>,
    timeout: Option<Delay>,
    transport: Transport,
}

#[derive(Debug)]
pub(super) enum Transport {
    Http(Box<Endpoint>, Pairs),
    Stdio(Template, Vec<Template>, Pairs),
}

pub(super) fn compile(builder: &mut Builder<'_>, pointer: &str, call: &McpCall) -> Option<Mcp> {
    let transport = compile_transport(builder, pointer, &call.transport)?;
    let mut client = Vec::new();
    if let Some(own) = &call.client {
        let description = own.description.iter().map(|text| ("description", text));
        for (name, text) in [("name", &own.name), ("version", &own.version)].into_iter().chain(description) {
            client.push((name, builder.text(pointer, text)?));
        }
    }
    Some(Mcp {
        protocol_version: call.protocol_version.clone().unwrap_or_else(|| PROTOCOL_VERSION.to_owned()),
        client,
        method: call.method.clone(),
        parameters: optional(call.parameters.as_ref(), |parameters| builder.value(pointer, parameters))?,
        timeout: optional(call.timeout.as_ref(), |timeout| builder.delay(Stage::TaskBody, pointer, timeout))?,
        transport,
    })
}

pub(super) fn compile_transport(builder: &mut Builder<'_>, pointer: &str, transport: &Definition) -> Option<Transport> {
    Some(match transport {
        Definition::Http { endpoint, headers } => {
            let endpoint = Box::new(compile_endpoint(builder, pointer, endpoint)?);
            Transport::Http(endpoint, compile_texts(builder, pointer, headers)?)
        }
        Definition::Stdio { command, arguments, environment } => Transport::Stdio(
            builder.text(pointer, command)?,
            arguments.iter().map(|text| builder.text(pointer, text)).collect::<Option<_>>()?,
            compile_texts(builder, pointer, environment)?,
        ),
    })
}

fn compile_texts(builder: &mut Builder<'_>, pointer: &str, texts: &[(String, String)]) -> Option<Pairs> {
    let entries = texts.iter().map(|(name, text)| Some((name.clone(), builder.text(pointer, text)?)));
    entries.collect::<Option<_>>().map(Pairs::Entries)
}

impl Machine {
    pub(super) fn start_mcp(&mut self, id: ActivationId, plan: &Mcp) -> Result<(), ErrorObject> {
        let effect = self.make_effect(|machine| {
            let text = |template: &Template| machine.evaluate_text(id, template);
            let transport = machine.evaluate_transport(id, &plan.transport)?;
            let client = plan.client.iter().map(|(name, value)| Ok(((*name).to_owned(), Value::from(text(value)?))));
            let client = client.collect::<Result<Map<String, Value>, ErrorObject>>()?;
            let due_ms = plan.timeout.as_ref().map(|delay| machine.due_ms(id, delay)).transpose()?;
            Ok(Effect::Mcp(Box::new(McpRequest {
                protocol_version: plan.protocol_version.clone(),
                client: (!client.is_empty()).then_some(Value::Object(client)),
                method: plan.method.clone(),
                parameters: machine.evaluate_parameters(id, plan.parameters.as_ref())?.into(),
                timeout_ms: due_ms.map(|due_ms| due_ms.saturating_sub(machine.state.now_ms)),
                transport,
            })))
        })?;
        self.start_effect(id, effect);
        Ok(())
    }

    pub(super) fn evaluate_transport(
        &self,
        id: ActivationId,
        transport: &Transport,
    ) -> Result<McpTransport, ErrorObject> {
        let text = |template: &Template| self.evaluate_text(id, template);
        Ok(match transport {
            Transport::Http(endpoint, headers) => {
                let (uri, authentication) = self.evaluate_http_endpoint(id, endpoint)?;
                let headers = self.evaluate_pairs(id, Some(headers), "headers")?;
                McpTransport::Http { endpoint: Address { uri: uri.into(), authentication }, headers: headers.into() }
            }
            Transport::Stdio(command, arguments, environment) => McpTransport::Stdio {
                command: text(command)?,
                arguments: arguments.iter().map(text).collect::<Result<Vec<_>, _>>()?.into(),
                environment: self.evaluate_pairs(id, Some(environment), "environment")?.into(),
            },
        })
    }

    /// The parameters for a tool server or agent, which must be an object.
    pub(super) fn evaluate_parameters(
        &self,
        id: ActivationId,
        parameters: Option<&Template>,
    ) -> Result<Option<Value>, ErrorObject> {
        let Some(parameters) = parameters else { return Ok(None) };
        let value = self.evaluate_body(id, parameters)?;
        if value.as_members().is_none() {
            return Err(fault::expression(format!("`parameters` must give an object, not {}", value.kind())));
        }
        Ok(Some(value.to_json()))
    }
}
