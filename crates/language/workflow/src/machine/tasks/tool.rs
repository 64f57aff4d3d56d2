//! `call: SERVER.TOOL`: one effect for each call.
//!
//! The journal records which session holds state after a call, such as an open page. The next call names this session,
//! so a robot that does not have it raises a `lost` error and runs nothing. After that error, the next call starts a new
//! session.

use super::super::Machine;
use super::super::command::Command;
use super::super::effect::Effect;
use super::super::effect::tool::ToolRequest;
use super::super::event::{ErrorObject, Outcome, ToolSession};
use super::super::plan::{Builder, optional};
use super::super::state::{ActivationId, Session};
use super::super::variables::Stage;
use super::mcp::{Transport, compile_transport};
use crate::dsl::call::tool::{FailOnWarnings, ToolCall};
use crate::dsl::tools::STANDARD_SERVERS;
use crate::dsl::tools::ToolServer;
use crate::expr::{Program, Template, ValueRules, expression_body, syntax};

/// A call of a tool.
#[derive(Debug)]
pub(in super::super) struct Tool {
    pub(in super::super) server: ToolServer,
    transport: Option<Transport>,
    tool: String,
    arguments: Template,
    pub(in super::super) fail_on_warnings: FailOnWarnings,
}

pub(super) fn compile(builder: &mut Builder<'_>, pointer: &str, call: &ToolCall) -> Option<Tool> {
    let server = builder.workflow.document.fleet.tool_server(&call.server);
    let is_standard = server.transport.is_none() && STANDARD_SERVERS.contains(&call.server.as_str());
    let argument = |(name, value): (&String, &serde_json::Value)| {
        let template = match call.place_of(name, builder.workflow) {
            Some(place) => builder.placed(pointer, value, place),
            None if call.server == "sql" && name == "parameters" => builder.parameters(pointer, value),
            None => builder.value(pointer, value),
        };
        Some((name.clone(), if is_standard { omissible(builder, pointer, value, template?)? } else { template? }))
    };
    let arguments = Template::Object(call.arguments.iter().map(argument).collect::<Option<_>>()?);
    Some(Tool {
        transport: optional(server.transport.as_ref(), |transport| compile_transport(builder, pointer, transport))?,
        server,
        tool: call.tool.clone(),
        arguments,
        fail_on_warnings: call.fail_on_warnings.clone(),
    })
}

/// A standard tool refuses `null`, so an expression leaves its argument out with `values` or `empty`. One that merely finds nothing, as `select`
/// may, has missing data.
fn omissible(
    builder: &mut Builder<'_>,
    pointer: &str,
    value: &serde_json::Value,
    template: Template,
) -> Option<Template> {
    let may_omit =
        |body: &&str| ["values", "empty"].iter().any(|name| body.contains(name) && syntax::calls(body, name));
    let Some(body) = value.as_str().and_then(expression_body).filter(may_omit) else { return Some(template) };
    builder.with_variables(Stage::TaskBody, pointer, |names| {
        // The requests of earlier interpreters must stay as they are.
        if names.rules == ValueRules::Pasted {
            return Ok(template);
        }
        let is_omitted = Program::compile(&format!("[{body}\n] | length < 1"), names)?;
        Ok(Template::Omissible(is_omitted, Box::new(template)))
    })
}

impl Machine {
    pub(super) fn start_tool(&mut self, id: ActivationId, plan: &Tool) -> Result<(), ErrorObject> {
        let ToolServer { name, idle_ms, total_ms, is_stateless, .. } = &plan.server;
        let effect = self.make_effect(|machine| {
            let transport = plan.transport.as_ref().map(|transport| machine.evaluate_transport(id, transport));
            Ok(Effect::Tool(Box::new(ToolRequest {
                server: name.clone(),
                transport: transport.transpose()?,
                tool: plan.tool.clone(),
                arguments: machine.evaluate_body(id, &plan.arguments)?.to_json().into(),
                session: machine.state.sessions.get(name).map(|session| session.id.clone()),
                idle_ms: *idle_ms,
                total_ms: *total_ms,
                is_stateless: *is_stateless,
                files: machine.workflow.workflow().document.fleet.files,
            })))
        })?;
        self.start_effect(id, effect);
        Ok(())
    }

    /// Records the `session` that holds state after the effect of `command`, if that is the call of a tool.
    pub(in super::super) fn note_session(
        &mut self,
        command: &Command,
        outcome: &Outcome,
        session: Option<&ToolSession>,
    ) {
        let Command::Start { effect, .. } = command else { return };
        let Effect::Tool(request) = effect.without_secrets() else { return };
        let sessions = &mut self.state.sessions;
        if let Some(ToolSession::Open(id)) = session {
            let idle_until_ms = self.state.now_ms.saturating_add(request.idle_ms);
            sessions.insert(request.server.clone(), Session { id: id.clone(), idle_until_ms });
            return;
        }
        // Other errors without a response, such as a timeout, say nothing about the session.
        let is_over = match outcome {
            Outcome::Ok(_) => true,
            Outcome::Err(error) => error.is_lost() || session.is_some(),
        };
        // A parallel branch may have started a new session.
        if is_over && sessions.get(&request.server).map(|session| &session.id) == request.session.as_ref() {
            sessions.remove(&request.server);
        }
    }

    /// Until when a tool server holds state that the job would lose if it left its robot, milliseconds since the epoch.
    pub fn sessions_until_ms(&self) -> Option<u64> {
        self.state.sessions.values().map(|session| session.idle_until_ms).max()
    }
}
