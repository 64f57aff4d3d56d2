//! Runs the calls that take more than one request.

use std::time::Duration;

use fleet_core::{Clock, Timestamp, site_clock};
use fleet_effect_api::{EffectContext, EffectReport};
use fleet_workflow::dsl::call::playbook::FUNCTIONS_SERVER;
use fleet_workflow::machine::effect::call::{A2aRequest, GrpcRequest, McpRequest, McpTransport};
use fleet_workflow::machine::effect::tool::ToolRequest;
use fleet_workflow::machine::event::{ErrorObject, Outcome};
use serde_json::Value;

use super::{Effects, Stop, while_allowed};
use crate::mcp::Server;
use crate::secrets::Mask;
use crate::{a2a, functions, process};

/// The members of a trigger's secret that an operator needs to understand an error. The tools quote no password of a URL.
const NAMED_IN_ERRORS: [&str; 3] = ["server", "user", "caFile"];

impl Effects {
    pub(super) async fn call_grpc(&self, context: EffectContext, request: &GrpcRequest, mask: &Mask) -> EffectReport {
        let (key, deadline) = (context.idempotency_key(), self.call_deadline(&context, None));
        let grpc = self.inner.grpc.at(context.workplace.as_deref());
        self.run_call(context, deadline, grpc.call(&key, request, mask)).await
    }

    pub(super) async fn call_agent(&self, context: EffectContext, request: &A2aRequest, mask: &Mask) -> EffectReport {
        let (key, deadline) = (context.idempotency_key(), self.call_deadline(&context, None));
        self.run_call(context, deadline, a2a::call(&self.inner.http, &key, request, mask)).await
    }

    pub(super) async fn call_tool_server(
        &self,
        context: EffectContext,
        request: &McpRequest,
        mask: &Mask,
    ) -> EffectReport {
        let deadline = self.call_deadline(&context, request.timeout_ms);
        match &request.transport {
            McpTransport::Http { endpoint, headers } => {
                let (key, server) = (context.idempotency_key(), Server { endpoint, headers });
                self.run_call(context, deadline, server.call(&self.inner.http, &key, request, mask)).await
            }
            McpTransport::Stdio { command, arguments, environment } => {
                let (arguments, environment) = (arguments.expose(), environment.expose());
                let server = process::Server { command, arguments, environment };
                let context = EffectContext { deadline: Some(deadline), ..context };
                self.inner.processes.run_tool_server(context, request, server, mask).await
            }
        }
    }

    pub(super) async fn call_tool(&self, context: EffectContext, request: &ToolRequest, mask: &Mask) -> EffectReport {
        let deadline = self.call_deadline(&context, None);
        if request.server == FUNCTIONS_SERVER {
            let call = functions::call(
                self.inner.functions.as_ref(),
                self.inner.guard.as_deref(),
                context.job,
                context.idempotency_key(),
                request,
            );
            return self.run_call(context, deadline, call).await;
        }
        self.inner.tools.call(context, deadline, request, mask).await
    }

    /// Calls a tool for a trigger, with the members of the JSON object in `secret` as further arguments. The caller has
    /// checked that the trigger may use it. Only errors are masked: a result has the trigger's position, which must stay intact.
    ///
    /// # Errors
    /// If the secret cannot be read, or contradicts an argument of `request`. The tool is not called then.
    pub async fn call_for_trigger(
        &self,
        context: EffectContext,
        mut request: ToolRequest,
        secret: &str,
    ) -> Result<EffectReport, ErrorObject> {
        let mut arguments = self.inner.secrets.object(context.job, secret).await?;
        arguments.retain(|_, value| !value.is_null());
        let mask =
            Mask::of(arguments.iter().filter(|(name, _)| !NAMED_IN_ERRORS.contains(&name.as_str())).map(|pair| pair.1));
        for (name, value) in request.arguments.expose().as_object().cloned().unwrap_or_default() {
            if arguments.get(&name).is_some_and(|other| *other != value) {
                let detail = format!(
                    "the secret `{secret}` has another `{name}` than the trigger; remove it from the secret, and see \
                     `fleetctl trigger set --help`"
                );
                return Err(ErrorObject::standard("validation", 400, "secret not valid", detail));
            }
            arguments.insert(name, value);
        }
        request.arguments = Value::Object(arguments).into();
        let mut report = Box::pin(self.call_tool(context, &request, &Mask::default())).await;
        if let Ok(outcome @ Outcome::Err(_)) = &mut report.outcome {
            mask.outcome(outcome);
        }
        Ok(report)
    }

    async fn run_call(
        &self,
        context: EffectContext,
        deadline: Timestamp,
        call: impl Future<Output = Outcome>,
    ) -> EffectReport {
        while_allowed(context, Some(deadline), call).await.map_or_else(Stop::report, EffectReport::of)
    }

    /// The earliest of the task's deadline and the call's own timeout; without both, the timeout of HTTP calls.
    pub(super) fn call_deadline(&self, context: &EffectContext, timeout_ms: Option<u64>) -> Timestamp {
        let now = site_clock().now();
        let own = timeout_ms.map(|timeout_ms| now.saturating_add(Duration::from_millis(timeout_ms)));
        let deadline = context.deadline.into_iter().chain(own).min();
        deadline.unwrap_or_else(|| now.saturating_add(self.inner.http_timeout))
    }
}
