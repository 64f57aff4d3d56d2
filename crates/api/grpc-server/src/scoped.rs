//! Keeps callers within their scope. The layer is in front of the services, and passes other callers on unchanged.
//!
//! It reads the objects that a request names from the site that has them, so the services need not know the
//! scope. A request for a list gets the scope, so that the objects of others fill no page. The response is checked again,
//! because a leader of an earlier release ignores that field.

mod counts;
mod folders;
mod jobs;
mod objects;
mod queues;
pub(crate) mod robots;

use std::convert::Infallible;
use std::sync::Arc;
use std::task::{Context, Poll};

use bytes::Bytes;
use fleet_core::{Error, ErrorKind, SiteName};
use fleet_operations::Transport;
use fleet_protocol::client::SITE_HEADER;
use fleet_protocol::methods::{Method, Scoping};
use fleet_protocol::pb::v1;
use fleet_protocol::scope::Scope;
use fleet_protocol::status::status_of;
use fleet_trust::caller::PeerIdentity;
use futures_util::FutureExt;
use futures_util::future::{BoxFuture, Either};
use prost::Message;
use tonic::body::Body;
use tonic::codegen::http::request::Parts;
use tonic::codegen::http::{HeaderValue, Request, Response, Uri};
use tonic::server::NamedService;
use tower::{Service, ServiceExt};

use crate::elsewhere::message::{body, decode, good, only_message, reply};
use crate::elsewhere::other_site_meant;
use crate::fleet::FleetService;

/// What the checks read.
pub(crate) struct Sources {
    pub(crate) site: SiteName,
    /// For workflow files.
    pub(crate) service: FleetService,
    /// For the objects of any site, without access checks.
    pub(crate) fleet: Transport,
}

/// A service behind the checks.
#[derive(Clone)]
pub(crate) struct Scoped<Inner>(pub(crate) Arc<Sources>, pub(crate) Inner);

impl<Inner: NamedService> NamedService for Scoped<Inner> {
    const NAME: &'static str = Inner::NAME;
}

impl<Inner> Service<Request<Body>> for Scoped<Inner>
where
    Inner: Service<Request<Body>, Response = Response<Body>, Error = Infallible> + Clone + Send + Sync + 'static,
    Inner::Future: Send,
{
    type Response = Response<Body>;
    type Error = Infallible;
    type Future = Either<Inner::Future, BoxFuture<'static, Result<Response<Body>, Infallible>>>;

    fn poll_ready(&mut self, context: &mut Context<'_>) -> Poll<Result<(), Infallible>> {
        self.1.poll_ready(context)
    }

    fn call(&mut self, request: Request<Body>) -> Self::Future {
        let scope = request.extensions().get().and_then(PeerIdentity::scope).cloned();
        // The actions that these calls need depend on their messages, so they are also checked without a scope.
        let path = request.uri().path();
        let has_role =
            matches!(request.extensions().get::<PeerIdentity>(), Some(PeerIdentity::Key(_) | PeerIdentity::Job(_)));
        let needs_actions = path == Method::FleetPutOwnership.path()
            || (has_role && path == Method::FleetPutTrigger.path())
            || robots::reads_job(request.extensions());
        let Some(scope) = scope.or_else(|| needs_actions.then(Scope::default)) else {
            return Either::Left(self.1.call(request));
        };
        let answer = check(Arc::clone(&self.0), Transport::new(self.1.clone()), scope, request).boxed();
        Either::Right(answer.map(|answer| Ok(answer.unwrap_or_else(|error| status_of(&error).into_http()))).boxed())
    }
}

type Answer = Result<Response<Body>, Error>;

async fn check(sources: Arc<Sources>, inner: Transport, scope: Scope, request: Request<Body>) -> Answer {
    let (head, body) = request.into_parts();
    let method = Method::of_path(head.uri.path()).ok_or_else(|| scope.refusal(head.uri.path()))?;
    let site = other_site_meant(&head.headers, &sources.site)?.unwrap_or_else(|| sources.site.clone());
    let call = Call { message: only_message(body).await?, sources, inner, scope, head };
    call.site(site.as_str())?;
    match method {
        Method::FleetSubmit => call.submit().await,
        Method::FleetGetJob => call.about_job(|request: &mut v1::GetJobRequest| &mut request.job).await,
        Method::FleetWatchJob => call.about_job(|request: &mut v1::WatchJobRequest| &mut request.job).await,
        Method::FleetGetJournal => call.about_job(|request: &mut v1::GetJournalRequest| &mut request.job).await,
        Method::FleetGetLiveLogs => call.about_job(|request: &mut v1::GetLiveLogsRequest| &mut request.job).await,
        Method::FleetListJobFiles => call.about_job(|request: &mut v1::ListJobFilesRequest| &mut request.job).await,
        Method::FleetGetJobFile => call.about_job(|request: &mut v1::GetJobFileRequest| &mut request.job).await,
        Method::FleetControlJob => call.about_job(|request: &mut v1::ControlJobRequest| &mut request.job).await,
        Method::FleetDeleteJob => call.about_job(|request: &mut v1::DeleteJobRequest| &mut request.job).await,
        Method::FleetSendToJob => call.about_job(|request: &mut v1::SendToJobRequest| &mut request.job).await,
        Method::FleetRetryJob => call.retry().await,
        Method::FleetControlSchedule => call.control_schedule().await,
        Method::FleetControlLease => call.about_job(|request: &mut v1::ControlLeaseRequest| &mut request.job).await,
        Method::OutboxRecall => call.about_job(|request: &mut v1::RecallRequest| &mut request.job).await,
        Method::OutboxAbandon => call.about_job(|request: &mut v1::AbandonRequest| &mut request.job).await,
        Method::FleetListJobs => call.list_jobs().await,
        Method::FleetAddJobs | Method::FleetCorrectRows => call.add_jobs().await,
        Method::FleetListBatches => call.list_batches().await,
        Method::FleetListRows => call.list_rows().await,
        Method::FleetChangeJobs | Method::FleetCorrectJobs | Method::FleetPreviewRetries => call.change_jobs().await,
        Method::FleetClaimJob => call.claim_job().await,
        Method::FleetListApprovals => call.list_approvals().await,
        Method::FleetDecideApproval => call.decide_approval().await,
        Method::FleetListQueues => call.list_queues().await,
        Method::FleetListSchedules => call.list_schedules().await,
        Method::CatalogDeploy => call.deploy(call.request()?).await,
        Method::CatalogListWorkflows => call.list_workflows().await,
        Method::ServicesDeployServices => {
            let request = v1::DeployServicesRequest { within_queues: call.scope.queues.clone(), ..call.request()? };
            call.limited(request, |request| &mut request.within).await
        }
        Method::ServicesListServices => call.within(|request: &mut v1::ListServicesRequest| &mut request.within).await,
        Method::ServicesControlService => {
            call.within(|request: &mut v1::ControlServiceRequest| &mut request.within).await
        }
        Method::ServicesSetScaling => {
            let request = v1::SetScalingRequest { within_queues: call.scope.queues.clone(), ..call.request()? };
            call.limited(request, |request| &mut request.within).await
        }
        Method::ServicesGetServiceLogs => {
            call.within(|request: &mut v1::GetServiceLogsRequest| &mut request.within).await
        }
        Method::ServicesSetBreaker => call.within(|request: &mut v1::SetBreakerRequest| &mut request.within).await,
        Method::ServicesListBreakers => call.within(|request: &mut v1::ListBreakersRequest| &mut request.within).await,
        _ => check_further(&call, method).await,
    }
}

/// Checks the calls about queues, reports, graphs and the files of services, and those that are passed on as they are.
async fn check_further(call: &Call, method: Method) -> Answer {
    match method {
        Method::FleetGetStatus => call.status().await,
        Method::FleetPutQueue => call.put_queue().await,
        Method::FleetGetItemSchema => call.item_schema().await,
        Method::FleetControlQueue => call.control_queue().await,
        Method::MonitorGetReport => call.report().await,
        Method::FleetPreviewObject | Method::FleetPreviewObjectWithSecret => Box::pin(call.preview_object()).await,
        Method::ConnectionsListConnections
        | Method::ConnectionsDeleteConnection
        | Method::ConnectionsListConnectors
        | Method::ConnectionsDeleteConnector => {
            call.within(|request: &mut v1::ConnectionRequest| &mut request.within).await
        }
        Method::ConnectionsPutConnection => {
            call.within(|request: &mut v1::PutConnectionRequest| &mut request.within).await
        }
        Method::ConnectionsBeginSignIn => call.within(|request: &mut v1::BeginSignInRequest| &mut request.within).await,
        Method::ConnectionsFinishSignIn => {
            call.within(|request: &mut v1::FinishSignInRequest| &mut request.within).await
        }
        Method::ConnectionsDeployConnector => {
            call.within(|request: &mut v1::DeployConnectorRequest| &mut request.within).await
        }
        Method::ServicesGetServiceFile => {
            call.within(|request: &mut v1::GetServiceFileRequest| &mut request.within).await
        }
        Method::FleetListOwnerships => call.list_ownerships().await,
        Method::StateListVariables => {
            call.within(|request: &mut v1::ListVariablesRequest| &mut request.namespaces).await
        }
        Method::StateListState => call.within(|request: &mut v1::ListStateRequest| &mut request.namespaces).await,
        Method::GraphsCommitGraph => call.within(|request: &mut v1::CommitGraphRequest| &mut request.within).await,
        Method::GraphsSetGraphTag | Method::GraphsDeleteGraphTag | Method::GraphsListGraphTags => {
            call.within(|request: &mut v1::GraphTagRequest| &mut request.within).await
        }
        Method::GraphsDeleteGraph => call.within(|request: &mut v1::DeleteGraphRequest| &mut request.within).await,
        Method::GraphsListGraphs => call.within(|request: &mut v1::ListGraphsRequest| &mut request.within).await,
        Method::GraphsListGraphCommits => {
            call.within(|request: &mut v1::ListGraphCommitsRequest| &mut request.within).await
        }
        Method::GraphsListGraphEvents => {
            call.within(|request: &mut v1::ListGraphEventsRequest| &mut request.within).await
        }
        Method::GraphsGetGraphItems => call.within(|request: &mut v1::GetGraphItemsRequest| &mut request.within).await,
        _ => {
            call.check_request(method).await?;
            Ok(call.pass(&call.message).await)
        }
    }
}

/// A call of a caller with a scope.
struct Call {
    sources: Arc<Sources>,
    inner: Transport,
    scope: Scope,
    head: Parts,
    message: Bytes,
}

impl Call {
    /// Checks a request that is passed on as it is.
    async fn check_request(&self, method: Method) -> Result<(), Error> {
        match method {
            Method::FleetPutSchedule => self.put_schedule(self.request()?).await,
            Method::FleetListTicks => self.schedule(&self.request::<v1::ListTicksRequest>()?.schedule).await.map(drop),
            Method::FleetPutTrigger => Box::pin(self.put_trigger(self.request()?)).await,
            Method::FleetSubscribe => self.site(&self.request::<v1::SubscribeRequest>()?.site),
            Method::FleetPutOwnership => self.put_ownership(&self.request()?).await,
            Method::StatePutVariable => self.own_variable(self.request::<v1::PutVariableRequest>()?.namespace),
            Method::StateChangeState => self.change_state(&self.request()?),
            Method::CatalogGetWorkflow => self.namespace(&self.request::<v1::GetWorkflowRequest>()?.namespace),
            Method::CatalogDeleteWorkflow => self.delete_workflow(self.request()?).await,
            // A new method must not pass without its check.
            _ if method.rules().scoping == Scoping::ByObject => Err(self.scope.refusal(method.rules().action)),
            _ => Ok(()),
        }
    }

    /// Limits a request about services or graphs to the namespaces of the scope. Only the leader knows which ones its names and files mean.
    async fn within<Asked: Message + Default>(&self, within: fn(&mut Asked) -> &mut Vec<String>) -> Answer {
        self.limited(self.request()?, within).await
    }

    /// The same for a changed `request`.
    async fn limited<Asked: Message>(&self, mut request: Asked, within: fn(&mut Asked) -> &mut Vec<String>) -> Answer {
        // They belong to no queue.
        if self.scope.namespaces.is_empty() && !self.scope.queues.is_empty() {
            return Err(self.scope.refusal("namespace `*`"));
        }
        let namespaces = within(&mut request);
        namespaces.iter().try_for_each(|name| {
            self.require(!name.contains('/') && self.scope.has_namespace(name), "namespace", name)
        })?;
        if namespaces.is_empty() {
            namespaces.clone_from(&self.scope.namespaces);
        }
        Ok(self.pass(&request.encode_to_vec()).await)
    }

    fn scope_message(&self) -> Option<v1::Scope> {
        (!self.scope.has_whole_sites()).then(|| self.scope.clone().into())
    }

    fn request<Asked: Message + Default>(&self) -> Result<Asked, Error> {
        decode(self.message.clone())
    }

    /// The response of the service to this call with another `message`.
    async fn pass(&self, message: &[u8]) -> Response<Body> {
        send(self.inner.clone(), self.head.clone(), message).await
    }

    /// The same, after `edit` has removed or corrected parts of it.
    async fn edited<Found: Message + Default>(&self, message: &[u8], edit: impl FnOnce(&mut Found)) -> Answer {
        let response = self.pass(message).await;
        let extensions = response.extensions().clone();
        let mut found = decode(reply(response).await?)?;
        edit(&mut found);
        let mut response = good(&found.encode_to_vec());
        *response.extensions_mut() = extensions;
        Ok(response)
    }

    /// Reads from the site of this call.
    async fn read<Found: Message + Default>(&self, method: Method, request: impl Message) -> Result<Found, Error> {
        self.read_at(None, method, request).await
    }

    /// Reads from `site`, or else from the site of this call.
    async fn read_at<Found: Message + Default>(
        &self,
        site: Option<&str>,
        method: Method,
        request: impl Message,
    ) -> Result<Found, Error> {
        let mut head = self.head.clone();
        if let Some(site) = site {
            let invalid = |source| Error::new(ErrorKind::InvalidInput, "name another site").with_source(source);
            head.headers.insert(SITE_HEADER, HeaderValue::from_str(site).map_err(invalid)?);
        }
        head.uri = Uri::from_static(method.path());
        head.extensions.insert(method);
        decode(reply(send(self.sources.fleet.clone(), head, &request.encode_to_vec()).await).await?)
    }

    fn require(&self, is_included: bool, kind: &str, name: &str) -> Result<(), Error> {
        if is_included { Ok(()) } else { Err(self.scope.refusal(format_args!("{kind} `{name}`"))) }
    }

    fn namespace(&self, workflow: &str) -> Result<(), Error> {
        self.require(self.scope.has_namespace(workflow), "namespace", workflow.split('/').next().unwrap_or_default())
    }

    fn queue(&self, name: &str) -> Result<(), Error> {
        self.require(self.scope.has_queue(name), "queue", name)
    }

    fn site(&self, name: &str) -> Result<(), Error> {
        self.require(self.scope.has_site(name), "site", name)
    }
}

fn send(to: Transport, mut head: Parts, message: &[u8]) -> BoxFuture<'static, Response<Body>> {
    head.headers.remove("content-length");
    to.oneshot(Request::from_parts(head, Body::new(body(message)))).map(|Ok(response)| response).boxed()
}

/// `name`, or `default` if it is empty.
fn or<'a>(name: &'a str, default: &'a str) -> &'a str {
    if name.is_empty() { default } else { name }
}
