//! Serves the pages and the API of a fleet on loopback, over the connection of a client. So a browser needs no certificate.
//!
//! Invariants: only the browser that redeemed the link is served. The link works once, and only through its button, so a
//! preview does not use it up. The browser never receives the credential.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use axum::Router;
use axum::body::Body;
use axum::extract::{Request, State};
use axum::http::{Method, StatusCode, header};
use axum::response::{IntoResponse, Redirect, Response};
use fleet_core::{Error, ErrorKind};
use fleet_http_server::session::{SESSION, cookie, is_same, protected, takes_cookies};
use fleet_http_server::{Bounds, problem};
use fleet_operations::accounts::views::Caller;
use fleet_protocol::FleetConnection;
use fleet_protocol::pb::v1;
use fleet_protocol::ui::{HOME, SIGN_OUT, is_page};
use hyper_util::rt::TokioIo;
use parking_lot::Mutex;
use tokio::net::TcpListener;
use tokio::task::JoinSet;
use tokio::time::Instant;

use crate::PREFIX;
use crate::origin::{other_machine, other_page};
use crate::page::Page;
use crate::sign_in::{error_page, field, redirect, secret};

const LINK_PATH: &str = "/auth/link";
const LINK_LIFETIME: Duration = Duration::from_secs(60);
const CONNECTIONS_MAX: usize = 256;

/// The server for one browser.
pub struct Relay {
    client: FleetConnection,
    link: Mutex<Link>,
    session: String,
    /// Whether the browser has signed out.
    has_ended: AtomicBool,
    /// The connections to nodes. Each ends with its response or WebSocket.
    tasks: Mutex<JoinSet<()>>,
}

/// The link with which a browser gets the session.
struct Link {
    code: String,
    /// The end of its validity; `None` once it was used.
    until: Option<Instant>,
}

impl Link {
    fn new() -> Self {
        Self { code: secret(), until: Some(Instant::now() + LINK_LIFETIME) }
    }

    fn accepts(&self, code: &str) -> bool {
        self.until.is_some_and(|until| Instant::now() < until) && is_same(&self.code, code)
    }
}

impl Relay {
    /// A relay to the fleet of `client`, and the path of its link.
    pub fn new(client: FleetConnection) -> (Self, String) {
        let link = Link::new();
        let path = format!("{LINK_PATH}?code={}", link.code);
        (
            Self {
                client,
                link: Mutex::new(link),
                session: secret(),
                has_ended: AtomicBool::new(false),
                tasks: Mutex::default(),
            },
            path,
        )
    }

    /// Serves `listener` until it fails.
    pub async fn serve(self, listener: TcpListener) -> std::io::Result<()> {
        let routes = Router::new().fallback(answer).with_state(Arc::new(self));
        let mut connections = JoinSet::new();
        loop {
            tokio::select! {
                Some(_ended) = connections.join_next() => {}
                accepted = listener.accept(), if connections.len() < CONNECTIONS_MAX => {
                    let stop = std::future::pending();
                    let (stream, client) = accepted?;
                    connections.spawn(fleet_http_server::connection(stream, client.ip(), routes.clone(), Bounds::default(), stop));
                }
            }
        }
    }

    fn redeem(&self, request: Request) -> Response {
        let head = request.into_parts().0;
        let mut link = self.link.lock();
        if !link.accepts(&field(head.uri.query().unwrap_or_default().as_bytes(), "code")) {
            return refused("the link was used, or is older than a minute");
        }
        if head.method != Method::POST {
            let form = "<p>This browser gets the rights of the credential that <code>fleetctl open</code> uses.\
                <form method=post><button autofocus>Open Fleet</button></form>";
            return Page::new("Sign in to Fleet", form).into_response();
        }
        link.until = None;
        redirect(&head, (SESSION, &self.session), HOME)
    }

    async fn pass_on(&self, mut request: Request) -> Result<Response, Error> {
        let path = request.uri().path().strip_prefix(PREFIX).unwrap_or_default().to_owned();
        if request.method() == Method::POST && path == "/auth/logout" {
            self.has_ended.store(true, Ordering::Relaxed);
            let caller = Caller::from(&self.client.get_caller(v1::GetCallerRequest {}).await?);
            return Ok(fleet_http_server::json(StatusCode::OK, &caller));
        }
        if request.method() == Method::POST && request.uri().path() == SIGN_OUT {
            self.has_ended.store(true, Ordering::Relaxed);
            return Ok(Redirect::to(HOME).into_response());
        }
        let failed = |source| {
            Error::new(ErrorKind::Unavailable, "the node closed the connection")
                .with_source(source)
                .with_next_step("Check your credential with `fleetctl whoami`.")
        };
        let stream = TokioIo::new(self.client.connect_http(needs_leader(request.uri().path())).await?);
        let (mut sender, connection) = hyper::client::conn::http1::handshake(stream).await.map_err(failed)?;
        // The response reports an error of its connection.
        self.spawn(async move { drop(connection.with_upgrades().await) });
        request.headers_mut().remove(header::COOKIE);
        self.client.add_key(request.headers_mut());
        let browser = hyper::upgrade::on(&mut request);
        let mut response = sender.send_request(request).await.map_err(failed)?;
        if response.status() == StatusCode::SWITCHING_PROTOCOLS {
            let node = hyper::upgrade::on(&mut response);
            self.spawn(async move {
                let Ok((browser, node)) = tokio::try_join!(browser, node) else { return };
                let _closed = tokio::io::copy_bidirectional(&mut TokioIo::new(browser), &mut TokioIo::new(node)).await;
            });
        }
        Ok(response.map(Body::new))
    }

    fn spawn(&self, task: impl Future<Output = ()> + Send + 'static) {
        let mut tasks = self.tasks.lock();
        while tasks.try_join_next().is_some() {}
        tasks.spawn(task);
    }
}

async fn answer(State(relay): State<Arc<Relay>>, request: Request) -> Response {
    let (headers, path) = (request.headers(), request.uri().path());
    if let Some(reason) = other_machine(headers).or_else(|| other_page(request.method(), headers)) {
        return problem(&Error::new(ErrorKind::PermissionDenied, reason));
    }
    if relay.has_ended.load(Ordering::Relaxed) {
        return refused("the session has ended");
    }
    if !cookie(SESSION, headers).is_some_and(|session| is_same(session, &relay.session)) {
        return if path == LINK_PATH { relay.redeem(request) } else { refused("this browser has not used the link") };
    }
    // Especially not a webhook, which a link on any page could call.
    if !takes_cookies(path) {
        return Redirect::to(HOME).into_response();
    }
    let pass_on = |request| async { relay.pass_on(request).await.unwrap_or_else(|error| problem(&error)) };
    protected(&relay.session, request, pass_on).await
}

/// Whether `path` is about objects for which only the leader accepts a certificate.
fn needs_leader(path: &str) -> bool {
    if is_page(path) {
        return ["/approvals", "/audit", "/keys", "/settings", "/ui/do/", "/users"]
            .iter()
            .any(|start| path.starts_with(start));
    }
    let mut proven = fleet_operations::all().iter().filter(|operation| operation.method.rules().is_proven);
    let objects = path.strip_prefix(PREFIX).unwrap_or_default().split('/').nth(1);
    proven.any(|operation| operation.path.split('/').nth(1) == objects)
}

fn refused(reason: &str) -> Response {
    error_page(&Error::new(ErrorKind::Unauthenticated, reason).with_next_step("Run `fleetctl open` again."), "")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn link_expires_after_a_minute() {
        let link = Link::new();
        tokio::time::advance(Duration::from_secs(59)).await;
        assert!(link.accepts(&link.code) && !link.accepts(""));
        tokio::time::advance(Duration::from_secs(1)).await;
        assert!(!link.accepts(&link.code));
    }
}
