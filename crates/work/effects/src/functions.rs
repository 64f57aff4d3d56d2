//! Built-in functions (`call: fleet/NAME`, `graph` and `state.*`). The node runs them; this module only passes the calls on.

use std::sync::{Arc, Weak};

use fleet_core::JobId;
use fleet_core::upload::{READ_FUNCTION, Upload};
use fleet_workflow::dsl::call::graph::GRAPH;
use fleet_workflow::dsl::call::state::StateFunction;
use fleet_workflow::machine::effect::tool::ToolRequest;
use fleet_workflow::machine::event::{ErrorObject, Outcome};
use futures_util::future::BoxFuture;
use serde_json::Value;
use tokio::sync::watch;

use crate::SecretGuard;

/// Runs a function. It gets the job, the idempotency key of its step, the name and the arguments.
type Server = dyn Fn(JobId, String, String, Value) -> BoxFuture<'static, Outcome> + Send + Sync;

/// The way to the node's built-in functions. The robot starts before the services that run them. A cheap handle.
#[derive(Clone, Debug, Default)]
pub struct Functions(watch::Sender<Option<Weak<Server>>>);

impl Functions {
    /// Runs calls with `server` until the future is dropped. The future owns the server, which refers to the robot.
    pub async fn serve(
        self,
        server: impl Fn(JobId, String, String, Value) -> BoxFuture<'static, Outcome> + Send + Sync + 'static,
    ) {
        let server: Arc<Server> = Arc::new(server);
        self.0.send_replace(Some(Arc::downgrade(&server)));
        std::future::pending::<()>().await;
    }

    /// Waits while the node starts or stops, so that a restart is no error of the job.
    async fn server(&self) -> Option<Arc<Server>> {
        let mut servers = self.0.subscribe();
        loop {
            let server = servers.borrow_and_update().as_ref().and_then(Weak::upgrade);
            if server.is_some() || servers.changed().await.is_err() {
                return server;
            }
        }
    }
}

/// The outcome of a call by `job`. Without `functions`, the workflow runs outside a fleet.
pub(crate) async fn call(
    functions: Option<&Functions>,
    guard: Option<&dyn SecretGuard>,
    job: JobId,
    key: String,
    request: &ToolRequest,
) -> Outcome {
    let is_state = StateFunction::named(&request.tool).is_some();
    let is_of_namespace = is_state || request.tool == GRAPH;
    let name = if is_of_namespace { request.tool.clone() } else { format!("fleet/{}", request.tool) };
    if is_state && request.arguments.public() != request.arguments.expose() {
        let detail = format!("cannot call `{name}` with a secret: the state is not encrypted");
        return Outcome::Err(ErrorObject::standard("validation", 400, "secret in state", detail));
    }

    // Its namespace decides which graphs and state a job reaches, so its author must be one who may deploy there.
    if let Some(guard) = guard.filter(|_| is_of_namespace)
        && let Err(error) = guard.check(job).await
    {
        let detail = format!("cannot call `{name}`: {error}. {}", error.next_step.as_deref().unwrap_or_default());
        let (slug, status) = if error.kind.is_retryable() { ("communication", 503) } else { ("authorization", 403) };
        return Outcome::Err(ErrorObject::standard(slug, status, error.kind.as_str(), detail));
    }
    if let Some(functions) = functions
        && let Some(server) = functions.server().await
    {
        return server(job, key, request.tool.clone(), request.arguments.public().clone()).await;
    }
    let detail = format!("cannot call `{name}` without a fleet: submit this workflow with `fleetctl submit` instead");
    Outcome::Err(ErrorObject::standard("configuration", 404, "no fleet here", detail))
}

/// The content of `upload` in Base64, if `job` may read it.
pub(crate) async fn read_upload(
    functions: Option<&Functions>,
    job: JobId,
    upload: &Upload,
) -> Result<Value, ErrorObject> {
    if let Some(functions) = functions
        && let Some(server) = functions.server().await
    {
        return match server(job, String::new(), READ_FUNCTION.to_owned(), upload.to_string().into()).await {
            Outcome::Ok(content) => Ok(content),
            Outcome::Err(error) => Err(error),
        };
    }
    let detail = format!("cannot read the upload `{}` without a fleet: give the path of a file instead", upload.name);
    Err(ErrorObject::standard("configuration", 404, "no fleet here", detail))
}
