//! Calls of one caller to the gRPC services, in this process or over a connection.

use std::convert::Infallible;
use std::sync::Arc;
use std::time::Duration;

use fleet_core::{Error, ErrorKind, JobId, SiteName};
use fleet_protocol::FleetConnection;
use fleet_protocol::client::{SHARED_COUNTS_HEADER, SITE_HEADER, until_led};
use fleet_protocol::flags::{rewritten, without_flags};
use fleet_protocol::methods::Method;
use fleet_protocol::pb::v1::{AddedJob, ChangeJobsResponse};
use fleet_protocol::rpc::{self, Reply, Stub};
use fleet_protocol::scope::Scope;
use fleet_protocol::status::error_of;
use futures_util::FutureExt;
use tonic::body::Body;
use tonic::codegen::http::{Extensions, Request as HttpRequest, Response as HttpResponse};
use tonic::metadata::AsciiMetadataValue;
use tonic::{Code, Request, Response, Status};
use tower::util::BoxCloneSyncService;
use uuid::Uuid;

/// How long a call within a node is repeated while the site has no leader. A new one is elected within about a second.
pub(crate) const LEADER_WAIT_MAX: Duration = Duration::from_secs(5);

/// Sets the ids of steps apart from those for the keys of clients. No namespace has this name.
const STEP_KEYS: &str = "/steps";

/// Interval at which a stream checks that its caller was not revoked.
const CHECK_EVERY: Duration = Duration::from_secs(1);

/// The services, as one caller sees them. They check what the caller may do.
pub type Transport = BoxCloneSyncService<HttpRequest<Body>, HttpResponse<Body>, Infallible>;

/// Creates the calls of the sender of a request, from the extensions of the request.
pub type Caller = Arc<dyn Fn(&Extensions) -> Calls + Send + Sync>;

/// The calls of one caller. Cheap to clone.
#[derive(Clone)]
pub struct Calls {
    transport: rpc::Transport,
    /// How long [`Self::fleet`] waits for a leader. Zero if the transport repeats calls itself.
    patience: Duration,
    /// Whether errors keep the flags of `fleetctl`.
    keeps_flags: bool,
    accepts_shared_counts: bool,
    /// The site that must handle the calls. `None` means the site of the node.
    site: Option<AsciiMetadataValue>,
    check: Arc<Check>,
    scope: Arc<Scope>,
    note: Option<Arc<Note>>,
    /// The id for the change, if a step of a job asks for it.
    step_id: Option<JobId>,
}

/// Notes a refused request in the audit log.
type Note = dyn Fn(Method, &Error) + Send + Sync;

/// Whether the caller may call a method.
type Check = dyn Fn(Method) -> Result<(), Error> + Send + Sync;

impl Calls {
    /// Calls within a node. `check` returns whether the caller may call a method; the services check it again.
    pub fn new(transport: Transport, check: impl Fn(Method) -> Result<(), Error> + Send + Sync + 'static) -> Self {
        let (transport, check) = (transport.into(), Arc::new(check));
        Self {
            transport,
            patience: LEADER_WAIT_MAX,
            keeps_flags: false,
            accepts_shared_counts: false,
            site: None,
            check,
            scope: Arc::default(),
            note: None,
            step_id: None,
        }
    }

    /// The calls of `fleetctl`. `client` repeats them as the table of methods allows, and the nodes check them.
    pub fn through(client: FleetConnection) -> Self {
        let (transport, check) = (client.into(), Arc::new(|_: Method| Ok(())));
        Self {
            transport,
            patience: Duration::ZERO,
            keeps_flags: true,
            accepts_shared_counts: false,
            site: None,
            check,
            scope: Arc::default(),
            note: None,
            step_id: None,
        }
    }

    /// The same for a caller who has parameters instead of flags.
    #[must_use]
    pub fn without_flags(self) -> Self {
        Self { keeps_flags: false, ..self }
    }

    /// The same for a caller who shows no job counts. They may then include all teams, which is faster.
    #[must_use]
    pub fn with_shared_counts(self) -> Self {
        Self { accepts_shared_counts: true, ..self }
    }

    /// The same for a caller with this `scope`. The services apply it to calls, this crate only to live updates.
    #[must_use]
    pub fn with_scope(self, scope: Scope) -> Self {
        Self { scope: Arc::new(scope), ..self }
    }

    /// The same, where `note` learns of requests that are refused before they reach the services.
    #[must_use]
    pub fn with_refusals(self, note: impl Fn(Method, &Error) + Send + Sync + 'static) -> Self {
        Self { note: Some(Arc::new(note)), ..self }
    }

    /// The same for the step of a job with this idempotency `key`. The step may run again, and must then change nothing more.
    #[must_use]
    pub fn of_step(self, key: &str) -> Self {
        Self { step_id: Some(JobId::from_idempotency_key(&SiteName::default(), STEP_KEYS, key)), ..self }
    }

    /// The id of the one change that an operation makes, or of the object that it creates. A service makes one change for each id.
    pub(crate) fn change_id(&self) -> JobId {
        self.step_id.unwrap_or_else(JobId::generate)
    }

    /// The same as a text, for services that keep it as one.
    pub(crate) fn request_id(&self) -> String {
        self.step_id.map_or_else(Uuid::new_v4, |id| Uuid::from_bytes(*id.as_bytes())).to_string()
    }

    pub fn scope(&self) -> Arc<Scope> {
        Arc::clone(&self.scope)
    }

    /// As [`Self::check`], for a request that the caller has made.
    pub fn admit(&self, method: Method) -> Result<(), Error> {
        self.check(method).inspect_err(|refusal| self.note.iter().for_each(|note| note(method, refusal)))
    }

    /// Completes when the caller may no longer call `method`.
    pub fn refused(&self, method: Method) -> impl Future<Output = Error> + Send + use<> {
        let check = Arc::clone(&self.check);
        async move {
            loop {
                tokio::time::sleep(CHECK_EVERY).await;
                if let Err(refusal) = check(method) {
                    return refusal;
                }
            }
        }
    }

    /// Whether the caller may call `method`.
    ///
    /// # Errors
    /// `Unauthenticated` or `PermissionDenied`.
    pub fn check(&self, method: Method) -> Result<(), Error> {
        (self.check)(method)
    }

    /// The same calls, which `site` must handle.
    ///
    /// # Errors
    /// `InvalidInput` if `site` is not a valid name.
    pub fn at_site(self, site: &str) -> Result<Self, Error> {
        let wrong = |problem: String| Error::new(ErrorKind::InvalidInput, format!("site: {problem}"));
        let name = site.parse::<SiteName>().map_err(|error| wrong(error.to_string()))?;
        let value = AsciiMetadataValue::try_from(name.as_str()).map_err(|error| wrong(error.to_string()))?;
        Ok(Self { site: Some(value), ..self })
    }

    /// The same calls, which the site of the node handles.
    pub(crate) fn at_own_site(self) -> Self {
        Self { site: None, ..self }
    }

    /// The site that must handle the calls, if it is not that of the node.
    pub fn site(&self) -> Option<&str> {
        self.site.as_ref().and_then(|site| site.to_str().ok())
    }

    /// Calls a method of any service. Repeats the call for a few seconds while the site has no leader, so it must be safe to
    /// repeat: messages that create something have its id.
    pub async fn fleet<Client: Stub, Req: Clone, Res>(
        &self,
        method: fn(&mut Client, Request<Req>) -> Reply<Res>,
        message: Req,
    ) -> Result<Res, Error> {
        until_led(self.patience, move || self.send(method, message.clone())).await
    }

    /// Calls a method. Within a node, it does not wait for a leader.
    pub async fn fleet_once<Client: Stub, Req, Res>(
        &self,
        method: fn(&mut Client, Request<Req>) -> Reply<Res>,
        message: Req,
    ) -> Result<Res, Error> {
        self.send(method, message).await
    }

    /// The function that adapts an error to this caller.
    pub(crate) fn rewording(&self) -> fn(Error) -> Error {
        if self.keeps_flags { std::convert::identity } else { without_flags }
    }

    /// Adapts the errors of single jobs in `response` to this caller.
    pub(crate) fn reworded(&self, mut response: ChangeJobsResponse) -> ChangeJobsResponse {
        let of_plans = response.plans.iter_mut().flat_map(|plan| [&mut plan.refusal, &mut plan.next_step]);
        for text in of_plans.chain(&mut response.errors).filter(|_| !self.keeps_flags) {
            *text = rewritten(text);
        }
        response
    }

    /// The same for the errors of items.
    pub(crate) fn reworded_items(&self, mut items: Vec<AddedJob>) -> Vec<AddedJob> {
        for item in items.iter_mut().filter(|_| !self.keeps_flags) {
            item.error = rewritten(&item.error);
        }
        items
    }

    fn send<Client: Stub, Req, Res>(
        &self,
        method: fn(&mut Client, Request<Req>) -> Reply<Res>,
        message: Req,
    ) -> impl Future<Output = Result<Res, Error>> + use<Client, Req, Res> {
        let mut request = Request::new(message);
        if let Some(site) = &self.site {
            request.metadata_mut().insert(SITE_HEADER, site.clone());
        }
        if self.accepts_shared_counts {
            request.metadata_mut().insert(SHARED_COUNTS_HEADER, AsciiMetadataValue::from_static("1"));
        }

        // Streams and downloads are no operations, so their errors are rewritten here.
        let reword = self.rewording();
        method(&mut Client::over(self.transport.clone()), request).map(move |reply| received(reply).map_err(reword))
    }
}

fn received<Res>(result: Result<Response<Res>, Status>) -> Result<Res, Error> {
    result.map(Response::into_inner).map_err(|status| match status.code() {
        // From the limits of this client.
        Code::OutOfRange => Error::new(ErrorKind::InvalidInput, "the request has more bytes than a node accepts"),
        _ => error_of(&status),
    })
}
