//! Tests of two node servers in one process, connected by in-memory streams.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, Mutex, OnceLock};
use std::time::Duration;

use futures_util::FutureExt as _;
use futures_util::future::BoxFuture;
use ractor_cluster::{NodeServer, NodeServerMessage};
use tokio::io::AsyncReadExt as _;
use tokio::sync::watch;

use fleet_core::{Error, ErrorKind, NodeId, SiteName};
use fleet_membership::{Member, MemberState, Metadata, MetadataVersion, View};

use super::{Dialer, LinkRequestHandler, LinkResponse, LinkStream, Links, LinksConfig, NodeStatus, Request};

const PATIENCE: Duration = Duration::from_secs(20);

/// Runs one pair at a time. Process groups are global, and each node server numbers its sessions from one. So the end
/// of a pair would remove the actors of another pair with the same numbers from their groups.
static ALONE: tokio::sync::Mutex<()> = tokio::sync::Mutex::const_new(());

/// Actors are global too, so each test has its own nodes.
fn fresh_pair() -> (NodeId, NodeId) {
    let (a, b) = (NodeId::generate(), NodeId::generate());
    (a.min(b), a.max(b))
}

/// Returns its name, unless the pipes have another response for the next request.
struct Named(&'static str, Arc<Pipes>);

impl LinkRequestHandler for Named {
    fn answer(&self, _: Request) -> BoxFuture<'static, Result<LinkResponse, Error>> {
        let status = NodeStatus { name: self.0.to_owned(), ..NodeStatus::default() };
        let other = self.1.next_response.lock().unwrap().take();
        other.unwrap_or_else(|| async { Ok(LinkResponse::Status(Box::new(status))) }.boxed())
    }
}

/// Connects nodes of this process through pipes; can be set to fail.
#[derive(Default)]
struct Pipes {
    nodes: Mutex<BTreeMap<NodeId, Arc<OnceLock<Links>>>>,
    dials: AtomicUsize,
    failing: AtomicUsize,
    says_peer: Mutex<Option<NodeId>>,
    next_response: Mutex<Option<BoxFuture<'static, Result<LinkResponse, Error>>>>,
}

struct PipeDialer {
    own: NodeId,
    pipes: Arc<Pipes>,
}

impl Dialer for PipeDialer {
    fn dial(&self, node: NodeId, _address: String) -> BoxFuture<'static, Result<LinkStream, Error>> {
        self.pipes.dials.fetch_add(1, Ordering::SeqCst);
        let fails = self.pipes.failing.try_update(Ordering::SeqCst, Ordering::SeqCst, |left| left.checked_sub(1));
        let target = self.pipes.nodes.lock().unwrap().get(&node).cloned();
        let own = self.own;
        let proved = self.pipes.says_peer.lock().unwrap().unwrap_or(own);
        async move {
            let refused = || Error::new(ErrorKind::Unavailable, "connect");
            if fails.is_ok() {
                return Err(refused());
            }
            let target = target.as_ref().and_then(|target| target.get()).ok_or_else(refused)?;
            let (near, far) = tokio::io::duplex(64 * 1024);
            target.accept(LinkStream::new(proved, far))?;
            Ok(LinkStream::new(node, near))
        }
        .boxed()
    }
}

fn view(own: NodeId, active: &[NodeId]) -> Arc<View> {
    let member = |node: &NodeId| Member {
        node: *node,
        address: SocketAddr::from(([127, 0, 0, 1], 1)),
        incarnation: 1,
        state: MemberState::Alive,
        metadata_version: MetadataVersion::default(),
        metadata: Some(Arc::new(Metadata { grpc_address: "pipe:1".into(), ..Metadata::default() })),
    };
    Arc::new(View::new(own, 1, active.iter().map(|node| (*node, member(node))).collect()))
}

struct Pair {
    ids: (NodeId, NodeId),
    low: Links,
    high: Links,
    views: (watch::Sender<Arc<View>>, watch::Sender<Arc<View>>),
    pipes: Arc<Pipes>,
    /// Released last.
    _alone: tokio::sync::MutexGuard<'static, ()>,
}

async fn pair(pipes: Pipes, cookies: (&str, &str)) -> Pair {
    let alone = ALONE.lock().await;
    let ids = fresh_pair();
    let pipes = Arc::new(pipes);
    let start = async |own: NodeId, name, cookie: &str| {
        let (sender, receiver) = watch::channel(view(own, &[ids.0, ids.1]));
        let config = LinksConfig { node: own, site: SiteName::default(), cookie: cookie.to_owned() };
        let slot = Arc::new(OnceLock::new());
        pipes.nodes.lock().unwrap().insert(own, Arc::clone(&slot));
        let dialer = Arc::new(PipeDialer { own, pipes: Arc::clone(&pipes) });
        let links = Links::start(config, receiver, dialer, Arc::new(Named(name, Arc::clone(&pipes)))).await.unwrap();
        assert!(slot.set(links.clone()).is_ok());
        (links, sender)
    };
    // Starts the higher id first, which waits to be dialled.
    let (high, high_view) = start(ids.1, "high", cookies.1).await;
    let (low, low_view) = start(ids.0, "low", cookies.0).await;
    Pair { ids, low, high, views: (low_view, high_view), pipes, _alone: alone }
}

async fn until(what: &str, is_reached: impl AsyncFn() -> bool) {
    let reached = async {
        while !is_reached().await {
            tokio::time::sleep(Duration::from_millis(10)).await;
        }
    };
    assert!(tokio::time::timeout(PATIENCE, reached).await.is_ok(), "never: {what}");
}

async fn name_of(links: &Links, node: NodeId) -> Option<String> {
    match links.ask(node, Request::Status, PATIENCE).await {
        Ok(LinkResponse::Status(status)) => Some(status.name),
        _ => None,
    }
}

impl Pair {
    async fn until_linked(&self) {
        until("both can call each other", async || {
            name_of(&self.low, self.ids.1).await.as_deref() == Some("high")
                && name_of(&self.high, self.ids.0).await.as_deref() == Some("low")
        })
        .await;
    }

    async fn stop(self) {
        self.low.stop().await;
        self.high.stop().await;
    }
}

#[tokio::test]
async fn nodes_share_the_link_dialled_by_the_lower_id() {
    let pair = pair(Pipes::default(), ("secret", "secret")).await;
    pair.until_linked().await;
    assert_eq!(pair.pipes.dials.load(Ordering::SeqCst), 1);
    assert_eq!(name_of(&pair.low, pair.ids.0).await.as_deref(), Some("low"), "a call to itself needs no link");
    *pair.pipes.next_response.lock().unwrap() =
        Some(async { Err(Error::new(ErrorKind::NotFound, "no robot")) }.boxed());
    let refused = pair.low.ask(pair.ids.1, Request::Status, PATIENCE).await.unwrap_err();
    assert_eq!(refused.kind, ErrorKind::NotFound);
    pair.stop().await;
}

#[tokio::test]
async fn missing_response_times_out() {
    let pair = pair(Pipes::default(), ("secret", "secret")).await;
    pair.until_linked().await;
    *pair.pipes.next_response.lock().unwrap() = Some(std::future::pending().boxed());
    let late = pair.low.ask(pair.ids.1, Request::Status, Duration::from_millis(50)).await.unwrap_err();
    assert_eq!(late.kind, ErrorKind::DeadlineExceeded);
    until("the request has arrived", async || pair.pipes.next_response.lock().unwrap().is_none()).await;
    assert_eq!(name_of(&pair.low, pair.ids.1).await.as_deref(), Some("high"), "other calls are not blocked");
    pair.stop().await;
}

#[tokio::test]
async fn failed_dials_are_repeated() {
    let pipes = Pipes { failing: AtomicUsize::new(3), ..Pipes::default() };
    let pair = pair(pipes, ("secret", "secret")).await;
    pair.until_linked().await;
    assert_eq!(pair.pipes.dials.load(Ordering::SeqCst), 4);
    pair.stop().await;
}

#[tokio::test]
async fn link_follows_the_peers_gossip_state() {
    let pair = pair(Pipes::default(), ("secret", "secret")).await;
    pair.until_linked().await;
    pair.views.0.send_replace(view(pair.ids.0, &[pair.ids.0]));
    until("the link is closed", async || pair.low.linked().is_empty() && pair.high.linked().is_empty()).await;
    let refused = pair.low.ask(pair.ids.1, Request::Status, PATIENCE).await.unwrap_err();
    assert_eq!(refused.kind, ErrorKind::Unavailable);
    pair.views.0.send_replace(view(pair.ids.0, &[pair.ids.0, pair.ids.1]));
    pair.until_linked().await;
    assert_eq!(pair.views.1.borrow().members().len(), 2);
    pair.stop().await;
}

#[tokio::test]
async fn peer_with_another_cookie_is_rejected() {
    let pair = pair(Pipes::default(), ("secret", "other")).await;
    until("there were two attempts", async || pair.pipes.dials.load(Ordering::SeqCst) >= 2).await;
    assert!(pair.low.linked().is_empty() && pair.high.linked().is_empty());
    pair.stop().await;
}

#[tokio::test]
async fn peer_name_must_match_the_certificate() {
    let pipes = Pipes { says_peer: Mutex::new(Some(NodeId::from_bytes([9; 16]))), ..Pipes::default() };
    let pair = pair(pipes, ("secret", "secret")).await;
    until("there were two attempts", async || pair.pipes.dials.load(Ordering::SeqCst) >= 2).await;
    assert!(pair.high.linked().is_empty());
    pair.stop().await;
}

/// ractor_cluster always opens its own listener; a peer learns its port in the handshake.
async fn stray_port(links: &Links, node: NodeId) -> u16 {
    let insider_id = NodeId::generate();
    let insider = NodeServer::new(0, "secret".into(), "fleet".into(), insider_id.to_string(), None, None);
    let (insider, _) = ractor::Actor::spawn(None, insider, ()).await.unwrap();
    let (near, far) = tokio::io::duplex(64 * 1024);
    links.accept(LinkStream::new(insider_id, far)).unwrap();
    let stream = Box::new(LinkStream::new(node, near));
    insider.cast(NodeServerMessage::ConnectionOpenedExternal { stream, is_server: false }).unwrap();
    until("the authenticated peer has a link", async || links.linked().contains(&insider_id)).await;
    let sessions = ractor::call!(insider, NodeServerMessage::GetSessions).unwrap();
    let told = sessions.into_values().find_map(|session| session.peer_name).unwrap().connection_string;
    insider.stop_and_wait(None, None).await.unwrap();
    told.rsplit(':').next().unwrap().parse().unwrap()
}

#[tokio::test]
async fn direct_connections_are_closed_immediately() {
    let pair = pair(Pipes::default(), ("secret", "secret")).await;
    let port = stray_port(&pair.high, pair.ids.1).await;
    let mut stray = tokio::net::TcpStream::connect(("127.0.0.1", port)).await.unwrap();
    let read = tokio::time::timeout(PATIENCE, stray.read(&mut [0; 1])).await.unwrap();
    assert!(read.is_err() || read.is_ok_and(|length| length == 0), "closed without any data");
    pair.stop().await;
}

#[tokio::test]
async fn stopped_links_do_not_respond() {
    let pair = pair(Pipes::default(), ("secret", "secret")).await;
    pair.until_linked().await;
    pair.high.stop().await;
    until("the other side detects the end", async || pair.low.linked().is_empty()).await;
    let (stream, _) = tokio::io::duplex(64);
    assert!(pair.high.accept(LinkStream::new(pair.ids.0, stream)).is_err());
    pair.stop().await;
}
