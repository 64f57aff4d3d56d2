//! The server of the HTTP port. Health and metrics are public. Other routes need a caller on this machine, TLS, or a proxy that
//! the settings trust.

use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use axum::extract::{RawQuery, State};
use axum::http::{StatusCode, header};
use axum::middleware;
use axum::response::{IntoResponse, Response};
use axum::routing::get;
use axum::{Extension, Router};
use ipnet::IpNet;
use metrics_exporter_prometheus::{PrometheusBuilder, PrometheusHandle};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::watch;
use tokio::task::{JoinHandle, JoinSet};

use super::base::Base;
use super::certificate::ServerFiles;
use super::connection::{Bounds, connection};
use super::health::{HealthFacts, HealthStatus};
use super::proxy::behind_proxy;
use super::response::json;
use super::routes::{Client, PlainRoutes, service};

/// The first byte of a TLS handshake. No HTTP request begins with it.
const TLS_HANDSHAKE: u8 = 0x16;
/// Pause after a connection could not be accepted.
const ACCEPT_PAUSE: Duration = Duration::from_millis(50);
/// The time for open responses to end after the server stops.
const STOP_GRACE: Duration = Duration::from_secs(1);

/// The source of the facts for `/health`, `/ready` and `/metrics`.
pub trait FactsSource: Send + Sync + 'static {
    /// The facts now. Must not block.
    fn facts(&self) -> HealthFacts;
    /// Problems that will stop work later, for `status`. `/health` lacks them, because they are no reason to avoid the node.
    fn forewarnings(&self) -> Vec<fleet_protocol::check::Check> {
        Vec::new()
    }
    /// Sets the gauges that are read only for a scrape.
    fn refresh_gauges(&self);
    /// Reads the metrics of other sites. The result sets them in a new recorder, and must record nothing else: a metric of
    /// the process would be declared twice.
    fn site_metrics(&self) -> Box<dyn FnOnce()>;
}

#[derive(Clone)]
struct StatusSources {
    facts: Arc<dyn FactsSource>,
    metrics: PrometheusHandle,
}

/// The running HTTP server.
pub struct Server {
    task: JoinHandle<()>,
    stop: watch::Sender<bool>,
}

/// The parts of a server.
pub struct ServerParts {
    /// The bound port.
    pub listener: TcpListener,
    /// The source of the facts.
    pub facts: Arc<dyn FactsSource>,
    /// Renders the metrics.
    pub metrics: PrometheusHandle,
    /// Registered routes, besides `/health`, `/ready` and `/metrics`.
    pub routes: Vec<PlainRoutes>,
    /// Bounds on callers.
    pub bounds: Bounds,
    /// Which callers on other machines have a secure connection.
    pub security: Security,
    /// All routes for them, besides those of this server. Requests have a [`Client`] as an extension.
    pub secure: Router,
}

/// Which callers on other machines have a secure connection.
#[derive(Clone, Debug, Default)]
pub struct Security {
    /// The certificate of the server. Without it, the port has no TLS.
    pub files: Option<ServerFiles>,
    /// Networks of proxies that encrypt the requests of their clients.
    pub proxies: Vec<IpNet>,
    /// The address under which these clients know the server.
    pub public_url: Option<Base>,
}

impl Server {
    /// Starts serving.
    pub fn start(parts: ServerParts) -> Self {
        let (stop, stopped) = watch::channel(false);
        let shared = StatusSources { facts: parts.facts, metrics: parts.metrics };
        let own = own_routes(shared);
        let secure = own.clone().fallback_service(parts.secure);
        // The layer changes the path, so it must come before the routes. The proxy's own checks name no client.
        let unwrapping = middleware::from_fn_with_state(parts.security.public_url.clone(), behind_proxy);
        let proxied = own.clone().fallback_service(Router::new().fallback_service(secure.clone()).layer(unwrapping));
        let own = PlainRoutes::open(own);
        let all = std::iter::once(own).chain(parts.routes).map(|routes| (routes.local, routes.remote));
        let (local, remote): (Vec<_>, Vec<_>) = all.unzip();
        let routes = PlainRoutes { local: service(local), remote: service(remote) };
        let door = Arc::new(Door { routes, secure, proxied, bounds: parts.bounds, security: parts.security });
        let task = tokio::spawn(accept(parts.listener, door, stopped));
        Self { task, stop }
    }

    /// Closes the port, and gives open responses a short time to end.
    pub async fn stop(self) {
        self.stop.send_replace(true);
        // An error means that the task panicked, so it has ended too.
        let _ended = self.task.await;
    }
}

/// The server's own routes.
fn own_routes(shared: StatusSources) -> Router {
    Router::new()
        .route("/health", get(health))
        .route("/ready", get(ready))
        .route("/metrics", get(render_metrics))
        .with_state(shared)
}

/// What each connection needs.
struct Door {
    routes: PlainRoutes,
    secure: Router,
    /// The same for requests of trusted proxies.
    proxied: Router,
    bounds: Bounds,
    security: Security,
}

impl Door {
    /// Serves a connection, over TLS if the client begins with it.
    async fn serve(&self, stream: TcpStream, remote: IpAddr, stop: impl Future<Output = ()>) {
        let mut first = [0];
        // A silent client is disconnected like one that sends no headers.
        match tokio::time::timeout(self.bounds.header_timeout, stream.peek(&mut first)).await {
            Ok(Ok(length)) if length > 0 => {}
            _ => return,
        }
        let files = self.security.files.as_ref().filter(|_| first[0] == TLS_HANDSHAKE);
        let is_proxy = self.security.proxies.iter().any(|proxies| proxies.contains(&remote));
        if let Some(files) = files {
            let accepted = async { files.acceptor().await.ok()?.accept(stream).await.ok() };
            // An unusable certificate was logged. A failed handshake is the client's concern.
            if let Ok(Some(stream)) = tokio::time::timeout(self.bounds.header_timeout, accepted).await {
                // Without a public address, a proxy that encrypts again is a client like any other.
                let routes = if is_proxy && self.security.public_url.is_some() { &self.proxied } else { &self.secure };
                connection(stream, remote, routes.clone().layer(Extension(Client(remote))), self.bounds, stop).await;
            }
        } else if is_proxy {
            connection(stream, remote, self.proxied.clone().layer(Extension(Client(remote))), self.bounds, stop).await;
        } else {
            let routes = if remote.is_loopback() { &self.routes.local } else { &self.routes.remote };
            connection(stream, remote, routes.clone(), self.bounds, stop).await;
        }
    }
}

async fn accept(listener: TcpListener, door: Arc<Door>, mut stop: watch::Receiver<bool>) {
    let mut connections = JoinSet::new();
    let stopped = stop.clone();
    loop {
        let is_full = connections.len() >= door.bounds.connections_max;
        tokio::select! {
            () = told(&mut stop) => break,
            Some(_ended) = connections.join_next() => {}
            accepted = listener.accept(), if !is_full => match accepted {
                Ok((stream, remote)) => {
                    let (door, mut stopped) = (Arc::clone(&door), stopped.clone());
                    let stop = async move { told(&mut stopped).await };
                    connections.spawn(async move { door.serve(stream, remote.ip().to_canonical(), stop).await });
                }
                Err(error) => {
                    // The usual cause is a lack of file descriptors: other connections must close first.
                    tracing::warn!(%error, "cannot accept an HTTP connection");
                    tokio::time::sleep(ACCEPT_PAUSE).await;
                }
            },
        }
    }
    drop(listener);
    let all_ended = async { while connections.join_next().await.is_some() {} };
    // Dropping the set closes the remaining connections.
    let _in_time = tokio::time::timeout(STOP_GRACE, all_ended).await;
}

/// Completes when `stop` turns true or its sender is dropped.
async fn told(stop: &mut watch::Receiver<bool>) {
    let _gone = stop.wait_for(|stop| *stop).await;
}

/// With `?words=levels`, the status of each check is its level.
async fn health(State(shared): State<StatusSources>, RawQuery(query): RawQuery) -> Response {
    let document = shared.facts.facts().document();
    let code =
        if document.status == HealthStatus::Unhealthy { StatusCode::SERVICE_UNAVAILABLE } else { StatusCode::OK };
    if query.is_some_and(|query| query.split('&').any(|parameter| parameter == "words=levels")) {
        return json(code, &document.with_levels());
    }
    json(code, &document)
}

async fn ready(State(shared): State<StatusSources>) -> Response {
    let reasons = shared.facts.facts().reasons_not_ready();
    let code = if reasons.is_empty() { StatusCode::OK } else { StatusCode::SERVICE_UNAVAILABLE };
    json(code, &serde_json::json!({ "ready": reasons.is_empty(), "reasons": reasons }))
}

/// The current metrics of a node in the text format of Prometheus.
pub fn metrics_text(facts: &dyn FactsSource, metrics: &PrometheusHandle) -> String {
    facts.refresh_gauges();
    // The process's recorder never forgets a label, but sites can be removed.
    let of_sites = PrometheusBuilder::new().build_recorder();
    metrics::with_local_recorder(&of_sites, facts.site_metrics());
    metrics.render() + &of_sites.handle().render()
}

async fn render_metrics(State(shared): State<StatusSources>) -> Response {
    let text = metrics_text(&*shared.facts, &shared.metrics);
    ([(header::CONTENT_TYPE, "text/plain; version=0.0.4; charset=utf-8")], text).into_response()
}

#[cfg(test)]
mod tests {
    use std::sync::atomic::{AtomicBool, Ordering};

    use tokio::io::{AsyncReadExt, AsyncWriteExt};
    use tokio::net::TcpStream;

    use super::*;

    #[derive(Default)]
    struct Facts {
        /// True until the first scrape.
        site_is_there: AtomicBool,
    }

    impl FactsSource for Facts {
        fn facts(&self) -> HealthFacts {
            HealthFacts::default()
        }

        fn refresh_gauges(&self) {}

        fn site_metrics(&self) -> Box<dyn FnOnce()> {
            let is_there = self.site_is_there.swap(false, Ordering::Relaxed);
            Box::new(move || {
                if is_there {
                    metrics::gauge!("fleet_site_link_up", "site" => "south").set(1.0);
                }
            })
        }
    }

    const BOUNDS: Bounds =
        Bounds { connections_max: 2, header_timeout: Duration::from_millis(300), life_max: Duration::from_secs(600) };

    async fn server() -> (Server, std::net::SocketAddr) {
        let listener = TcpListener::bind(("127.0.0.1", 0)).await.expect("a loopback port is free");
        let address = listener.local_addr().expect("a bound listener has an address");
        let metrics = PrometheusBuilder::new().build_recorder().handle();
        let facts = Facts { site_is_there: AtomicBool::new(true) };
        let registered = PlainRoutes::open(Router::new().route("/queues", axum::routing::get(|| async { "queues" })));
        let parts = ServerParts {
            listener,
            facts: Arc::new(facts),
            metrics,
            routes: vec![registered],
            bounds: BOUNDS,
            security: Security::default(),
            secure: Router::new(),
        };
        (Server::start(parts), address)
    }

    async fn get(address: std::net::SocketAddr, path: &str) -> String {
        let mut stream = TcpStream::connect(address).await.expect("it listens");
        let request = format!("GET {path} HTTP/1.1\r\nHost: a\r\nConnection: close\r\n\r\n");
        stream.write_all(request.as_bytes()).await.expect("it reads");
        let mut answer = String::new();
        stream.read_to_string(&mut answer).await.expect("it responds");
        answer
    }

    #[tokio::test]
    async fn silent_callers_are_disconnected() {
        let (server, address) = server().await;
        let mut silent = Vec::new();
        for _ in 0..BOUNDS.connections_max + 2 {
            let mut stream = TcpStream::connect(address).await.expect("it listens");
            stream.write_all(b"GET /hea").await.expect("it reads");
            silent.push(stream);
        }
        let answer =
            tokio::time::timeout(Duration::from_secs(20), get(address, "/health")).await.expect("a connection is free");
        assert!(answer.starts_with("HTTP/1.1 503"), "{answer}");
        server.stop().await;
    }

    #[tokio::test]
    async fn only_registered_routes_are_found() {
        let (server, address) = server().await;
        for (path, status, part) in [("/queues", 200, "queues"), ("/ready", 503, "reasons"), ("/a", 404, "not exist")] {
            let response = get(address, path).await;
            assert!(response.starts_with(&format!("HTTP/1.1 {status}")) && response.contains(part), "{response}");
        }
        server.stop().await;
    }

    #[tokio::test]
    async fn metrics_of_a_site_end_with_it() {
        let (server, address) = server().await;
        let line = "fleet_site_link_up{site=\"south\"} 1";
        assert!(get(address, "/metrics").await.contains(line));
        assert!(!get(address, "/metrics").await.contains("south"));
        server.stop().await;
    }

    #[tokio::test]
    async fn stopped_server_does_not_wait_for_idle_callers() {
        let (server, address) = server().await;
        let _idle = TcpStream::connect(address).await.expect("it listens");
        tokio::time::timeout(STOP_GRACE + Duration::from_secs(5), server.stop()).await.expect("it stops");
        assert!(TcpStream::connect(address).await.is_err());
    }
}
