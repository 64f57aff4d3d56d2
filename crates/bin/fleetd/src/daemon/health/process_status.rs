//! The status of this process for HTTP and gRPC: the node's facts while it is up, or the reason why it is down. It
//! outlives every run of the node, so `/health` also responds while a failed store is reopened.

use std::sync::Arc;

use axum::extract::Request;
use axum::http::Uri;
use axum::response::{IntoResponse, Response};
use axum::{Extension, Router};
use fleet_core::{Clock, Error, ErrorKind, SystemClock};
use fleet_events::Events;
use fleet_http_server::events::Publisher;
use fleet_http_server::hooks::{HookBody, HookCall, HookRefusal, HookResponse};
use fleet_http_server::{Client, EventDoor, FactsSource, HealthFacts, HookDoor, forms, problem};
use fleet_listener::for_caller;
use fleet_monitor::machine::Machine;
use fleet_protocol::check::Check;
use fleet_protocol::pb::v1;
use fleet_triggers::Webhooks;
use fleet_trust::api_key::KeyVerifier;
use fleet_trust::caller::{LatestKey, Origin, PeerIdentity, Remote};
use fleet_workflow::cloud_event::CloudEvent;
use futures_util::FutureExt;
use futures_util::future::BoxFuture;
use tokio::sync::watch;
use tower::ServiceExt;

use super::facts::{NodeFacts, set_role_gauges};

/// The process status. A cheap handle.
#[derive(Clone)]
pub(crate) struct ProcessStatus {
    now: Arc<watch::Sender<Now>>,
    machine: Machine,
    credential_checks: Arc<watch::Sender<Vec<Check>>>,
}

/// The current status.
enum Now {
    /// The node is not up, for this reason.
    Down(String),
    /// The node is up, takes events, and has HTTP routes.
    Up(Box<NodeFacts>, Events, Box<HttpRoutes>),
}

/// The HTTP routes of a running node.
#[derive(Clone)]
pub(crate) struct HttpRoutes {
    /// The API, for callers on this machine.
    pub(crate) local: Router,
    /// All routes, for callers over a secure connection.
    pub(crate) secure: Router,
    /// Verifies the API keys of these callers.
    pub(crate) keys: KeyVerifier,
    /// Receives the webhooks of callers on this machine.
    pub(crate) webhooks: Arc<Webhooks>,
}

impl ProcessStatus {
    /// The status of a process whose node is starting.
    pub(crate) fn starting() -> Self {
        let now = Arc::new(watch::Sender::new(Now::Down("the node is starting".to_owned())));
        Self { now, machine: Machine::default(), credential_checks: Arc::new(watch::Sender::new(Vec::new())) }
    }

    /// The measurements of the machine.
    pub(crate) fn machine(&self) -> &Machine {
        &self.machine
    }

    /// The latest checks of the credentials that do not renew themselves.
    pub(crate) fn credential_checks(&self) -> Vec<Check> {
        self.credential_checks.borrow().clone()
    }

    /// Replaces these checks.
    pub(crate) fn set_credential_checks(&self, checks: Vec<Check>) {
        self.credential_checks.send_replace(checks);
    }

    /// Marks the node as up, with its facts, its receiver of events, and its HTTP routes.
    pub(crate) fn up(&self, facts: NodeFacts, events: Events, routes: HttpRoutes) {
        self.now.send_replace(Now::Up(Box::new(facts), events, Box::new(routes)));
    }

    /// Marks the node as down. Returns when the facts, and with them the store, are unused.
    pub(crate) fn down(&self, why: impl Into<String>) {
        drop(self.now.send_replace(Now::Down(why.into())));
    }
}

impl ProcessStatus {
    fn door(&self, operation: &str) -> Result<Events, Error> {
        match &*self.now.borrow() {
            Now::Up(_, door, _) => Ok(door.clone()),
            Now::Down(why) => Err(Error::new(ErrorKind::Unavailable, format!("{operation}: {why}"))),
        }
    }

    /// The HTTP API for callers on this machine.
    pub(crate) fn api(&self) -> Router {
        match self.routes() {
            Ok(routes) => routes.local,
            Err(error) => {
                let error = Arc::new(error);
                Router::new().fallback(move |uri: Uri| async move { response_while_down(uri.path(), &error) })
            }
        }
    }

    /// All routes for callers over a secure connection. Requests have a [`Client`] as an extension.
    pub(crate) fn secure(&self) -> Router {
        let standing = self.clone();
        Router::new().fallback(move |Extension(Client(address)): Extension<Client>, request: Request| {
            let routes = standing.routes();
            async move {
                match routes {
                    Ok(HttpRoutes { secure, keys, .. }) => {
                        let origin = Origin { address: Some(address), certificate: None };
                        let remote =
                            Remote { identity: PeerIdentity::Anonymous, origin, latest_key: LatestKey::default() };
                        for_caller(secure, remote, keys).oneshot(request).await.into_response()
                    }
                    Err(error) => response_while_down(request.uri().path(), &error),
                }
            }
        })
    }

    fn routes(&self) -> Result<HttpRoutes, Error> {
        match &*self.now.borrow() {
            Now::Up(_, _, routes) => Ok(HttpRoutes::clone(routes)),
            Now::Down(why) => Err(Error::new(ErrorKind::Unavailable, why.clone())),
        }
    }
}

/// The response to a request for `path` while the node is down. Visitors of a public form must not see the `reason`.
fn response_while_down(path: &str, reason: &Error) -> Response {
    if path.starts_with(forms::PREFIX) { fleet_ui::form_unavailable() } else { problem(reason) }
}

impl FactsSource for ProcessStatus {
    fn facts(&self) -> HealthFacts {
        let facts = match &*self.now.borrow() {
            Now::Up(facts, ..) => facts.facts(),
            Now::Down(why) => {
                HealthFacts { failure: Some(why.clone()), now: SystemClock.now(), ..HealthFacts::default() }
            }
        };
        HealthFacts { resources: self.machine.checks(), ..facts }
    }

    fn forewarnings(&self) -> Vec<Check> {
        let of_node = match &*self.now.borrow() {
            Now::Up(facts, ..) => facts.forewarnings(),
            Now::Down(_) => Vec::new(),
        };
        self.credential_checks().into_iter().filter(|check| !check.is_ok()).chain(of_node).collect()
    }

    fn refresh_gauges(&self) {
        match &*self.now.borrow() {
            Now::Up(facts, ..) => facts.refresh_gauges(),
            Now::Down(_) => set_role_gauges(false, false, false),
        }
    }

    fn site_metrics(&self) -> Box<dyn FnOnce()> {
        match &*self.now.borrow() {
            Now::Up(facts, ..) => facts.site_metrics(),
            Now::Down(_) => Box::new(|| {}),
        }
    }
}

impl EventDoor for ProcessStatus {
    fn publish(&self, events: Vec<CloudEvent>, sender: Publisher) -> BoxFuture<'_, Result<u64, Error>> {
        let door = self.door("publish an event");
        async move { door?.publish(&events, sender.0).await }.boxed()
    }

    fn read(&self, request: v1::ListEventsRequest) -> BoxFuture<'_, Result<v1::ListEventsResponse, Error>> {
        let door = self.door("list events");
        async move { door?.read(request).await }.boxed()
    }
}

impl HookDoor for ProcessStatus {
    fn call(&self, call: HookCall, body: HookBody) -> BoxFuture<'_, Result<HookResponse, HookRefusal>> {
        let routes = self.routes();
        async move { routes?.webhooks.call(call, body).await }.boxed()
    }

    fn note_busy(&self, name: &str, refusal: &HookRefusal) {
        // A node that is down cannot record anything.
        if let Ok(routes) = self.routes() {
            routes.webhooks.note_busy(name, refusal);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn public_form_hides_why_the_node_is_down() {
        let status = ProcessStatus::starting();
        status.down("the store failed");

        for routes in [status.api(), status.secure()] {
            for (path, shows_reason) in [("/forms/contact", false), ("/api/v1/jobs", true)] {
                let client = Client(std::net::Ipv4Addr::LOCALHOST.into());
                let request =
                    axum::http::Request::post(path).extension(client).body(axum::body::Body::empty()).unwrap();
                let response = routes.clone().oneshot(request).await.unwrap();
                assert_eq!(response.status().as_u16(), 503);

                let body = axum::body::to_bytes(response.into_body(), usize::MAX).await.unwrap();
                assert_eq!(String::from_utf8_lossy(&body).contains("the store failed"), shows_reason, "{path}");
            }
        }
    }
}
