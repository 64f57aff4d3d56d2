//! The client for operators and programs. It uses any of several nodes, retries failed calls until a deadline, and
//! follows hints to the leader. `fleetctl` uses it.
//!
//! It caches no data. Every failure is a [`fleet_core::Error`]. `build/services.rs` generates a method for each RPC.
//!
//! Invariants: without a credential, it connects only to loopback. It repeats a call only if the
//! [table of methods](crate::methods) says that this is safe.

mod attempts;
mod floor;
mod forward;
mod retry;
mod watch;
mod within_node;

use std::collections::HashMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use fleet_core::limits::JOB_WAIT_MAX;
use fleet_core::{Error, ErrorKind, SiteName};
use parking_lot::Mutex;
use prost::Message;
use tonic::metadata::AsciiMetadataValue;
use tonic::transport::Channel;
use tonic::{Extensions, Request, Response, Status};

use crate::api_key::ApiKey;
use crate::client::attempts::Attempts;
use crate::connect::{Connector, Established};
use crate::credential::Credential;
use crate::methods::Method;
use crate::pb::v1;
use crate::pb::v1::fleet_client::FleetClient as Fleet;
use crate::rpc::{Client, Reply, Stub};
use crate::status::{error_of, status_with_cause};
use crate::tls::{ALPN_CLIENT, ClientTls, Trust};

pub use watch::JobWatch;
pub use within_node::until_led;

/// Default timeout of a call, including all retries.
pub const DEADLINE_DEFAULT: Duration = Duration::from_secs(15);
/// Timeout of a call that writes many log entries.
const LONG_WRITE_DEADLINE: Duration = Duration::from_secs(120);
/// The longest run of `doctor`. It must end within the 30 seconds for which the Python and TypeScript clients wait.
pub const DOCTOR_RUN_MAX: Duration = Duration::from_secs(25);
/// Default address of a node.
pub const ENDPOINT_DEFAULT: &str = "127.0.0.1:7000";

/// Number of consecutive failures after which the client reconnects to its only endpoint. That may be the address of a
/// load balancer, and the current node behind it may be cut off from its site.
const FAILURES_PER_CONNECTION: usize = 4;

/// Options of a client.
#[derive(Clone, Debug)]
pub struct ClientOptions {
    /// `host:port` of nodes, tried in order. Empty means the endpoints of the credential, else [`ENDPOINT_DEFAULT`].
    pub endpoints: Vec<String>,
    /// The credential. None means a development fleet on loopback, whose root certificate is trusted.
    pub credential: Option<Credential>,
    /// An API key, if there is no credential. It is sent only to nodes of the fleet that it names.
    pub api_key: Option<ApiKey>,
    /// Timeout of a call, including all retries.
    pub deadline: Duration,
    /// Timeout of one attempt, after which another node is tried.
    pub try_timeout: Duration,
    /// Whether the client asks each node for its version first, and refuses one below the floor.
    pub checks_floor: bool,
}

impl Default for ClientOptions {
    fn default() -> Self {
        let (credential, api_key) = (None, None);
        Self {
            endpoints: Vec::new(),
            credential,
            api_key,
            deadline: DEADLINE_DEFAULT,
            try_timeout: DEADLINE_DEFAULT / 3,
            checks_floor: false,
        }
    }
}

/// The header with the site that must handle a call, if that can differ from the site of the called node.
pub const SITE_HEADER: &str = "fleet-site";
/// The header of a call that does not need the job counts of its scope, for which a node would have to read the jobs.
pub const SHARED_COUNTS_HEADER: &str = "fleet-shared-counts";

/// A client of the fleet. Cheap to clone; clones share connections.
#[derive(Clone)]
pub struct FleetConnection {
    shared: Arc<EndpointPool>,
    /// The site that must handle calls. None means the site of the called node.
    site: Option<AsciiMetadataValue>,
    /// How long a call is retried while all endpoints refuse connections.
    refused_max: Duration,
    /// The additional time of a call that only reads, once a node has taken it and is slow.
    read_extension: Duration,
    deadline: Duration,
    try_timeout: Duration,
}

struct EndpointPool {
    endpoints: Vec<String>,
    /// Position of the endpoint that last responded.
    preferred: AtomicUsize,
    connector: Connector,
    channels: Mutex<HashMap<String, Channel>>,
    /// Number of consecutive temporary failures.
    failures: AtomicUsize,
    has_credential: bool,
    checks_floor: bool,
    /// The value of the header `authorization`.
    api_key: Option<AsciiMetadataValue>,
}

impl FleetConnection {
    /// A client with `options`. It connects on first use.
    pub fn new(options: ClientOptions) -> Result<Self, Error> {
        let tls = match (&options.credential, &options.api_key) {
            (Some(credential), _) => credential.client_tls()?,
            (None, Some(key)) => ClientTls::new(Trust::RootDigest(key.grant.root()?)),
            (None, None) => ClientTls::new(Trust::Shown),
        };
        let api_key = options.api_key.filter(|_| options.credential.is_none()).map(|key| key.header()).transpose()?;
        let named = options.credential.as_ref().map(|credential| credential.endpoints.clone()).unwrap_or_default();
        let endpoints = [options.endpoints, named, vec![ENDPOINT_DEFAULT.to_owned()]]
            .into_iter()
            .find(|list| !list.is_empty())
            .unwrap_or_default();
        let shared = EndpointPool {
            endpoints,
            preferred: AtomicUsize::new(0),
            connector: Connector::new(tls, ALPN_CLIENT, Established::FirstByte)?,
            channels: Mutex::new(HashMap::new()),
            failures: AtomicUsize::new(0),
            has_credential: options.credential.is_some() || api_key.is_some(),
            checks_floor: options.checks_floor,
            api_key,
        };
        let (deadline, try_timeout) = (options.deadline, options.try_timeout);
        Ok(Self {
            shared: Arc::new(shared),
            site: None,
            refused_max: Duration::MAX,
            read_extension: Duration::ZERO,
            deadline,
            try_timeout,
        })
    }

    /// The same client, with calls that `site` must handle.
    ///
    /// # Errors
    /// `InvalidInput` if `site` is not a valid name.
    pub fn at_site(&self, site: &str) -> Result<Self, Error> {
        let wrong = |problem: String| Error::new(ErrorKind::InvalidInput, problem);
        let name = site.parse::<SiteName>().map_err(|error| wrong(error.to_string()))?;
        let value = AsciiMetadataValue::try_from(name.as_str())
            .map_err(|_| wrong(format!("`{name}` is not a valid site name")))?;
        Ok(Self { site: Some(value), ..self.clone() })
    }

    /// The same client, with calls that fail once all endpoints have refused connections for `refused_max`. Otherwise they
    /// are retried until the deadline, because a node may be restarting.
    #[must_use]
    pub fn with_refused_max(&self, refused_max: Duration) -> Self {
        Self { refused_max, ..self.clone() }
    }

    /// The same client, which waits for an overloaded node. If a node is too slow for a call that only reads, its deadline is
    /// extended once by `read_extension`, and each endpoint gets an equal share of the remaining time for its attempt. An
    /// address without a node is still noticed within the normal deadline.
    #[must_use]
    pub fn with_read_extension(&self, read_extension: Duration) -> Self {
        Self { read_extension, ..self.clone() }
    }

    /// The same client for calls that write many log entries, such as a retry that copies a journal. Each attempt begins that
    /// work again, so short attempts would never succeed on a slow machine.
    #[must_use]
    fn for_long_writes(&self) -> Self {
        Self { deadline: LONG_WRITE_DEADLINE, try_timeout: LONG_WRITE_DEADLINE / 4, ..self.clone() }
    }

    /// The site that must handle calls. None means the site of the called node.
    pub fn site(&self) -> Option<&str> {
        self.site.as_ref().and_then(|site| site.to_str().ok())
    }

    /// The endpoints in the order of attempts.
    pub fn endpoints(&self) -> &[String] {
        &self.shared.endpoints
    }

    /// Changes jobs that match a filter. A retry with a correction has an RPC of its own.
    pub async fn change_jobs(&self, request: v1::ChangeJobsRequest) -> Result<v1::ChangeJobsResponse, Error> {
        match request.retry.is_some() {
            true => self.correct_jobs(request).await,
            false => self.call(Fleet::change_jobs, request).await,
        }
    }

    /// Follows a job until it has ended, across broken connections and changes of leader.
    pub async fn watch_job(&self, request: v1::WatchJobRequest) -> Result<JobWatch, Error> {
        let stream = self.call(Fleet::watch_job, request.clone()).await?;
        Ok(JobWatch::new(self.with_refused_max(Duration::MAX), request, stream))
    }

    /// Calls `method` of any service, such as `OutboxClient::list`.
    pub async fn call<Service: Stub, Req, Res>(
        &self,
        method: fn(&mut Service, Request<Req>) -> Reply<Res>,
        request: Req,
    ) -> Result<Res, Error> {
        let reply = method(&mut Service::over(self.clone()), Request::new(request));
        reply.await.map(Response::into_inner).map_err(|status| error_of(&status))
    }

    /// The same client, with the timeouts that this encoded `request` needs.
    pub(crate) fn timed_for(&self, method: Method, request: &[u8]) -> Self {
        let is_long_write = match method {
            Method::FleetRetryJob
            | Method::FleetCorrectJobs
            | Method::FleetCorrectRows
            | Method::FleetPreviewRetries => true,
            Method::GraphsCommitGraph => request.len() > fleet_core::limits::DOCUMENT_BYTES_MAX / 2,
            Method::FleetChangeJobs => {
                v1::ChangeJobsRequest::decode(request).is_ok_and(|change| change.action() == v1::JobsAction::Retry)
            }
            _ => false,
        };
        let wait_ms = match method {
            Method::FleetSubmit => v1::SubmitRequest::decode(request).map_or(0, |submit| submit.wait_ms),
            Method::FleetGetJob => v1::GetJobRequest::decode(request).map_or(0, |get| get.wait_ms),
            _ => 0,
        };
        let wait = match method {
            Method::FleetRunDoctor => DOCTOR_RUN_MAX,
            _ => Duration::from_millis(u64::from(wait_ms)).min(JOB_WAIT_MAX),
        };
        let (deadline, try_timeout) = (self.deadline.saturating_add(wait), self.try_timeout.saturating_add(wait));
        if is_long_write { self.for_long_writes() } else { Self { deadline, try_timeout, ..self.clone() } }
    }

    /// Carries a call of a generated client. `send` makes one attempt, and gets its timeout.
    pub(crate) fn carry<Req: Clone + Send + Sync + 'static, Res: Send + 'static>(
        self,
        method: Method,
        request: Request<Req>,
        send: impl Fn(Client, Request<Req>, Duration) -> Reply<Res> + Send + Sync + 'static,
    ) -> Reply<Res> {
        let (mut metadata, _, message) = request.into_parts();
        for (name, value) in [(SITE_HEADER, &self.site), ("authorization", &self.shared.api_key)] {
            if let Some(value) = value {
                metadata.insert(name, value.clone());
            }
        }
        Box::pin(async move {
            let attempt = |channel: Channel, timeout: Duration| {
                let request = Request::from_parts(metadata.clone(), Extensions::new(), message.clone());
                send(Client::over(channel), request, timeout)
            };
            self.run(method, &attempt).await.map(Response::new).map_err(status_with_cause)
        })
    }

    /// Runs one call with its retries. `send` gets the channel and the timeout of an attempt.
    async fn run<Res>(
        &self,
        method: Method,
        send: &(dyn Fn(Channel, Duration) -> Reply<Res> + Sync),
    ) -> Result<Res, Error> {
        // Boxed, so that the futures of all callers stay small.
        let mut attempts = Box::new(Attempts::new(self, method)?);
        loop {
            let (channel, timeout) = Box::pin(attempts.connect()).await?;
            let status = match tokio::time::timeout(timeout, send(channel, timeout)).await {
                Ok(Ok(response)) => {
                    attempts.succeeded();
                    return Ok(response.into_inner());
                }
                Ok(Err(status)) => status,
                Err(_) => Status::deadline_exceeded("the request timed out"),
            };
            Box::pin(attempts.failed(status)).await?;
        }
    }
}

impl EndpointPool {
    /// A connected channel to `address`. Later calls use it again. `None` if its node is below the floor.
    async fn channel(&self, address: &str, timeout: Duration) -> Result<Option<Channel>, Error> {
        if let Some(channel) = self.channels.lock().get(address) {
            return Ok(Some(channel.clone()));
        }
        let connector = self.connector.clone().with_timeout(timeout);
        let channel = connector.channel(address).await?;
        if self.checks_floor {
            match tokio::time::timeout(timeout, floor::reaches_floor(&channel, self.api_key.as_ref())).await {
                Ok(Ok(true)) => {}
                Ok(Ok(false)) => return Ok(None),
                // The call itself meets the same problem, and explains it. The next one asks again.
                Ok(Err(_)) | Err(_) => return Ok(Some(channel)),
            }
        }

        self.channels.lock().insert(address.to_owned(), channel.clone());
        Ok(Some(channel))
    }

    /// Counts a temporary failure. Returns whether the client should reconnect, to reach another node behind the same
    /// address.
    fn should_reconnect(&self) -> bool {
        let failures = self.failures.fetch_add(1, Ordering::Relaxed) + 1;
        self.endpoints.len() == 1 && failures.is_multiple_of(FAILURES_PER_CONNECTION)
    }

    /// Drops the channel to `address`, so that the next call reconnects.
    fn forget(&self, address: &str) {
        self.channels.lock().remove(address);
    }
}

impl std::fmt::Debug for FleetConnection {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("FleetConnection").field("endpoints", &self.shared.endpoints).finish_non_exhaustive()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn client(endpoint: &str) -> FleetConnection {
        FleetConnection::new(ClientOptions { endpoints: vec![endpoint.to_owned()], ..ClientOptions::default() })
            .unwrap()
    }

    #[test]
    fn only_retries_and_large_commits_get_the_long_deadline() {
        let deadline = |method, action: v1::JobsAction| {
            let request = v1::ChangeJobsRequest { action: action.into(), ..Default::default() };
            client(ENDPOINT_DEFAULT).timed_for(method, &request.encode_to_vec()).deadline
        };
        assert_eq!(deadline(Method::FleetChangeJobs, v1::JobsAction::Retry), LONG_WRITE_DEADLINE);
        assert_eq!(deadline(Method::FleetChangeJobs, v1::JobsAction::Cancel), DEADLINE_DEFAULT);
        assert_eq!(deadline(Method::FleetPreviewRetries, v1::JobsAction::Count), LONG_WRITE_DEADLINE);
        assert_eq!(deadline(Method::FleetSubmit, v1::JobsAction::Retry), DEADLINE_DEFAULT);

        let commit = |bytes| client(ENDPOINT_DEFAULT).timed_for(Method::GraphsCommitGraph, &vec![0; bytes]).deadline;
        assert_eq!([commit(1_000), commit(100_000)], [DEADLINE_DEFAULT, LONG_WRITE_DEADLINE]);
    }

    #[tokio::test]
    async fn refused_call_and_stream_keep_their_cause() {
        // The port is reserved, but nothing listens.
        let socket = tokio::net::TcpSocket::new_v4().unwrap();
        socket.bind("127.0.0.1:0".parse().unwrap()).unwrap();
        let address = socket.local_addr().unwrap().to_string();
        let client = client(&address).with_refused_max(Duration::ZERO);
        let call = client.get_status(v1::GetStatusRequest {}).await.unwrap_err();
        let stream = client.watch_job(v1::WatchJobRequest::default()).await.unwrap_err();
        for error in [call, stream] {
            assert_eq!((error.kind, &error.message), (ErrorKind::Unavailable, &format!("connect to {address}")));
            let cause = std::error::Error::source(&error).and_then(|cause| cause.downcast_ref::<std::io::Error>());
            assert_eq!(cause.map(std::io::Error::kind), Some(std::io::ErrorKind::ConnectionRefused));
        }
    }

    #[test]
    fn first_attempt_outlasts_the_longest_run_of_doctor() {
        let timed = client(ENDPOINT_DEFAULT).timed_for(Method::FleetRunDoctor, &[]);
        assert!(timed.try_timeout.min(timed.deadline) > DOCTOR_RUN_MAX);
    }
}
