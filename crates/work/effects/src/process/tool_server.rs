//! A tool server that is a child process, which lives only for one call.

use fleet_effect_api::{EffectContext, EffectReport};
use fleet_workflow::machine::effect::call::McpRequest;
use fleet_workflow::machine::event::Outcome;

use super::guarded::Guarded;
use super::live::LiveOutput;
use super::plan::{self, EffectIdentity, Server};
use super::{Processes, guard_error, outcome, supervise};
use crate::effects::Stop;
use crate::mcp::{self, Session};
use crate::secrets::Mask;

impl Processes {
    /// Starts `server` and runs `request` on it. `mask` removes secrets from its standard error.
    pub(crate) async fn run_tool_server(
        &self,
        context: EffectContext,
        request: &McpRequest,
        server: Server<'_>,
        mask: &Mask,
    ) -> EffectReport {
        let mut session = Session::new(request);
        let (key, job) = (context.key(), context.job.to_string());
        let identity = EffectIdentity {
            key: &key,
            job: &job,
            node_name: &context.node_name,
            workplace: context.workplace.as_deref(),
        };
        let launch = plan::launch_server(&self.options, &identity, server, session.opening(), context.lease.end());
        let launch = match launch {
            Ok(launch) => launch,
            Err(error) => return EffectReport::of(Outcome::Err(error)),
        };
        let decode = outcome::decoding(context.interpreter);
        let mut guarded = match Guarded::start(&self.guards, launch).await {
            Ok(guarded) => guarded,
            Err(error) => return EffectReport::of(Outcome::Err(guard_error(&error))),
        };
        let live = LiveOutput::begin(self.options.output.as_ref(), &context, mask);
        guarded.live = live.map(LiveOutput::only_stderr);
        let (stop, ended) = supervise(&mut guarded, context, Some(&mut session)).await;
        let stderr = guarded.stderr.finish(mask);
        let mut report = match (stop, session.result(), ended) {
            (Some(stop @ Stop::Interrupted(_)), _, _) => stop.report(),
            // A response that arrived in time is the result, however the server ended after it.
            (_, Some(Ok(value)), _) => EffectReport::of(Outcome::Ok(value)),
            (_, Some(Err(why)), _) => EffectReport::of(Outcome::Err(mcp::failed(server.command, &why))),
            (Some(stop), None, _) => stop.report(),
            (None, None, Ok(ending)) => {
                let end = outcome::describe(&ending, &stderr.bytes, decode);
                let why = format!("the server exited before it responded: {end}");
                EffectReport::of(Outcome::Err(mcp::failed(server.command, &why)))
            }
            (None, None, Err(error)) => EffectReport::of(Outcome::Err(guard_error(&error))),
        };
        report.stderr_tail = stderr.log_tail();
        report.stderr = stderr.into_log();
        report
    }
}
