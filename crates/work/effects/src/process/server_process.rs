//! A tool server that is a child process and serves many calls. It writes one message per line.

use std::sync::Arc;

use fleet_effect_api::{EffectContext, EffectReport};
use fleet_workflow::machine::event::ErrorObject;
use serde_json::Value;

use super::live::{LiveOutput, OutputReceiver};
use super::plan::{self, EffectIdentity, Server};
use super::resident::Resident;
use super::{EXIT_TIMEOUT, Guards, outcome};
use crate::effects::Options;
use crate::guard::protocol::{Ending, Launch};
use crate::secrets::Mask;
use crate::tools::{MESSAGE_BYTES_MAX, ServerNeeds};
use crate::{mcp, output_text, rpc};

/// A running server. Dropping it kills the process.
pub(crate) struct ServerProcess {
    process: Resident,
    output: Option<Arc<dyn OutputReceiver>>,
}

impl ServerProcess {
    /// Starts `server` with a temporary folder of its own.
    pub(crate) async fn start(
        options: &Options,
        guards: &Guards,
        context: &EffectContext,
        server: Server<'_>,
        needs: ServerNeeds,
    ) -> Result<Self, ErrorObject> {
        let (key, job) = (context.key(), context.job.to_string());
        let identity = EffectIdentity {
            key: &key,
            job: &job,
            node_name: &context.node_name,
            workplace: context.workplace.as_deref(),
        };
        let launch = plan::launch_server(options, &identity, server, String::new(), context.lease.end())?;
        let mut launch = Launch { has_temporary_dir: true, ..launch };
        if let Some(confinement) = &mut launch.confinement {
            confinement.walls.system.extend(needs.files);
            confinement.desktop = needs.desktop;
            confinement.keeps_token = needs.keeps_token;
        }
        let process = Resident::start(guards, launch, context.lease.clone()).await?;
        Ok(Self { process, output: options.output.clone() })
    }

    /// From now on, standard error is output of the effect of `context`.
    pub(crate) fn begin_call(&mut self, context: &EffectContext, mask: &Mask) {
        self.process.guarded.live = LiveOutput::begin(self.output.as_ref(), context, mask).map(LiveOutput::only_stderr);
    }

    /// Moves the standard error since the last call to `report`.
    pub(crate) fn end_call(&mut self, report: &mut EffectReport, mask: &Mask) {
        self.process.guarded.live = None;
        let stderr = std::mem::take(&mut self.process.guarded.stderr).finish(mask);
        report.stderr_tail = stderr.log_tail();
        report.stderr = stderr.into_log();
    }

    /// Sends `message` and returns the response; `null` for a notification.
    ///
    /// # Errors
    /// Why the server cannot respond any more.
    pub(crate) async fn send(&mut self, message: &Value, mask: &Mask) -> Result<Value, String> {
        self.process.guarded.write(mcp::line(message)).await;
        let Some(id) = message["id"].as_u64() else { return Ok(Value::Null) };
        loop {
            let message = self.receive(mask).await?;
            if rpc::is_response(&message, id) {
                return Ok(message);
            }
        }
    }

    /// Completes with the reason when the server has exited.
    pub(crate) async fn exited(&mut self, mask: &Mask) -> String {
        loop {
            if let Err(why) = self.receive(mask).await {
                return why;
            }
        }
    }

    /// Whether the guard has ended the server because it did not receive a renewal of the lease in time.
    pub(crate) fn has_lost_lease(&self) -> bool {
        self.process.has_lost_lease()
    }

    /// Closes the server's input, and kills it if it does not exit soon.
    /// Returns its standard error since the last call, unmasked, or `None` if it has failed or was killed.
    pub(crate) async fn close(mut self) -> Option<String> {
        self.process.guarded.close_input().await;
        let _ = tokio::time::timeout(EXIT_TIMEOUT, self.process.wait()).await;
        self.kill().await;

        let has_succeeded = matches!(self.process.ending, Some(Ok(Ending::Exited(0))));
        has_succeeded.then(|| String::from_utf8_lossy(self.process.guarded.stderr.bytes()).into_owned())
    }

    /// Kills the server and waits until its descendants have exited too.
    pub(crate) async fn kill(&mut self) {
        self.process.kill().await;
    }

    /// The next message that is not a request of the server.
    async fn receive(&mut self, mask: &Mask) -> Result<Value, String> {
        loop {
            while let Some(line) = self.process.next_line() {
                // Other output, such as a banner, is ignored.
                let Ok(message) = serde_json::from_slice::<Value>(&line) else { continue };
                match (message.get("method"), message.get("id")) {
                    (Some(method), Some(id)) => self.process.guarded.write(mcp::line(&mcp::serve(method, id))).await,
                    _ => return Ok(message),
                }
            }
            match &self.process.ending {
                Some(Ok(ending)) => {
                    let mut stderr = self.process.guarded.stderr.bytes().to_vec();
                    mask.bytes(&mut stderr);
                    let how = outcome::describe(ending, &stderr, output_text::decode);
                    return Err(format!("the server has ended: {how}"));
                }
                Some(Err(error)) => return Err(format!("the guard of the server has failed: {error}")),
                None if self.process.pending_bytes() > MESSAGE_BYTES_MAX => {
                    return Err(format!("the server has sent a message of more than {MESSAGE_BYTES_MAX} bytes"));
                }
                None => self.process.read().await,
            }
        }
    }
}
