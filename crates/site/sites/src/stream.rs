//! One link as a gRPC stream, accepted or dialled. The task that runs the link owns the stream.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use fleet_core::{Clock, Error, ErrorKind, GroupId, NodeId, SiteName, SystemClock, Timestamp};
use fleet_node::ports::SiteTopic;
use fleet_node::site_link::{
    BELOW_LINK_FLOOR, FRAME_BYTES_MAX, GossipPacket, Hello, LinkEvents, LinkRank, LinkRequests, Protocol, SiteLink,
    SiteReport, serve,
};
use fleet_protocol::pb::peer::SiteFrame;
use fleet_protocol::pb::peer::sites_client::SitesClient;
use fleet_protocol::status::error_of;
use fleet_store::Payload;
use fleet_trust::caller::PeerIdentity;
use futures_util::future::BoxFuture;
use futures_util::{FutureExt, Stream, StreamExt};
use tokio::sync::{mpsc, oneshot};
use tokio::time::Instant;
use tokio_stream::wrappers::ReceiverStream;
use tonic::transport::Channel;
use tonic::{Request, Status};

use super::home::SiteContact;
use super::links::SiteLinks;
use super::table::Held;

/// Frames in the queues between the link's task and the transport. The queues are short, because urgent frames cannot
/// overtake them.
pub(super) const FRAMES_WAITING_MAX: usize = 4;
/// Bytes of a gRPC message around a frame.
const MESSAGE_BYTES_MAX: usize = FRAME_BYTES_MAX + 64;
/// The deadline for opening a link, including the first message.
const OPEN_TIMEOUT: Duration = Duration::from_secs(8);
/// The interval at which contact with a site is recorded.
const NOTE_EVERY: Duration = Duration::from_millis(500);

/// A frame for the transport.
pub type OutgoingFrames = fleet_protocol::rpc::Messages<SiteFrame>;

/// Accepts a link that another site has dialled. Returns the frames for that site.
///
/// # Errors
/// `PermissionDenied` for anyone but a node of another site.
pub fn accept(
    links: &SiteLinks,
    identity: PeerIdentity,
    frames: impl Stream<Item = Result<SiteFrame, Status>> + Send + Unpin + 'static,
) -> Result<OutgoingFrames, Error> {
    let (node, site) = identity.require_other_site()?;
    let (outgoing, answers) = mpsc::channel(FRAMES_WAITING_MAX);
    let end = LinkEnd { links: links.clone(), node: Some(node), site, through: None, opened: None };
    // The task ends with its connection, which the listener owns.
    tokio::spawn(end.run(payloads(frames), outgoing));
    Ok(Box::pin(ReceiverStream::new(answers).map(|bytes: Bytes| Ok(SiteFrame { payload: bytes.into() }))))
}

/// Dials `site` over `channel`, and returns when the link is open. A task then runs the link.
///
/// # Errors
/// `Unavailable` if the link does not open, or else the other side's error.
pub(super) async fn dial(links: SiteLinks, site: SiteName, channel: Channel) -> Result<(), Error> {
    let refused = |what: &str| Error::new(ErrorKind::Unavailable, format!("open a link to site {site}: {what}"));
    let opening = async {
        let (outgoing, sent) = mpsc::channel(FRAMES_WAITING_MAX);
        let sent = ReceiverStream::new(sent).map(|bytes: Bytes| SiteFrame { payload: bytes.into() });
        let mut client = SitesClient::new(channel)
            .max_decoding_message_size(MESSAGE_BYTES_MAX)
            .max_encoding_message_size(MESSAGE_BYTES_MAX);
        let frames = client.link(Request::new(sent)).await.map_err(|status| error_of(&status))?.into_inner();
        let (opened, is_open) = oneshot::channel();
        let end = LinkEnd { links, node: None, site: site.clone(), through: None, opened: Some(opened) };
        // The task ends with its stream, or when the node closes its links.
        let running = tokio::spawn(end.run(payloads(frames), outgoing));
        if is_open.await.is_ok() {
            return Ok(());
        }
        Err(refused(running.await.unwrap_or("its task has ended")))
    };
    tokio::time::timeout(OPEN_TIMEOUT, opening).await.unwrap_or_else(|_| Err(refused("timed out")))
}

/// The payloads of `frames`, up to the first error.
fn payloads(
    frames: impl Stream<Item = Result<SiteFrame, Status>> + Send + Unpin,
) -> impl Stream<Item = Bytes> + Send + Unpin {
    tokio_stream::StreamExt::map_while(frames, |frame| Some(Bytes::from(frame.ok()?.payload)))
}

/// This node's end of a link before it runs.
pub(super) struct LinkEnd {
    pub(super) links: SiteLinks,
    /// The node at the other end, from its certificate. `None` if this side dialled: then TLS has verified the site.
    pub(super) node: Option<NodeId>,
    /// The site at the other end, by its certificate.
    pub(super) site: SiteName,
    /// The hub, if the link is in a tunnel.
    pub(super) through: Option<SiteName>,
    pub(super) opened: Option<oneshot::Sender<()>>,
}

impl LinkEnd {
    /// Runs the link until it ends, and returns the reason.
    pub(super) async fn run(
        self,
        frames: impl Stream<Item = Bytes> + Send + Unpin,
        outgoing: mpsc::Sender<Bytes>,
    ) -> &'static str {
        let Self { links, node, site, through, opened } = self;
        let is_dialled = node.is_none();
        let (link, requests): (SiteLink, LinkRequests) = SiteLink::channel();
        let own = links.home().hello();
        let protocol = Protocol::new(Duration::ZERO, own.clone(), site.clone());
        let protocol = if through.is_some() { protocol.in_tunnel() } else { protocol };
        let number = Arc::new(std::sync::OnceLock::new());
        let events = Events {
            links: links.clone(),
            own,
            node,
            is_dialled,
            through,
            link,
            number: Arc::clone(&number),
            opened,
            peer: None,
            noted_at: Timestamp(0),
        };
        let (incoming_sender, incoming) = mpsc::channel(FRAMES_WAITING_MAX);
        let reason = tokio::select! {
            reason = serve(protocol, Instant::now(), incoming, outgoing, requests, events) => reason,
            () = pump(frames, incoming_sender) => "the connection broke",
        };
        match number.get() {
            Some(number) => links.let_go(*number, reason),
            // This side may be unable to dial, and would then never show the reason.
            None if reason == BELOW_LINK_FLOOR && !is_dialled => {
                let refusal = Error::new(ErrorKind::Unavailable, format!("accept a link from site {site}: {reason}"));
                links.dialled(&site, String::new(), &Err(refusal));
            }
            None => tracing::debug!(reason, is_dialled, "cannot open a link to another site"),
        }
        reason
    }
}

/// Passes frames from the transport to the link. It returns only after the link knows that the frames have ended.
async fn pump(mut frames: impl Stream<Item = Bytes> + Unpin, incoming: mpsc::Sender<Bytes>) {
    while let Some(frame) = frames.next().await {
        if incoming.send(frame).await.is_err() {
            break;
        }
    }
    drop(incoming);
    std::future::pending::<()>().await;
}

struct Events {
    links: SiteLinks,
    own: Hello,
    node: Option<NodeId>,
    is_dialled: bool,
    through: Option<SiteName>,
    link: SiteLink,
    number: Arc<std::sync::OnceLock<u64>>,
    opened: Option<oneshot::Sender<()>>,
    peer: Option<(SiteName, GroupId)>,
    noted_at: Timestamp,
}

impl LinkEvents for Events {
    fn opened(&mut self, peer: &Hello) -> Result<(), &'static str> {
        if self.node.is_some_and(|node| node != peer.node) {
            return Err("its certificate belongs to another node");
        }
        let registered = self.links.home().contacts();
        if registered.get(&peer.site).is_some_and(|contact| contact.group != peer.group) {
            return Err("its group differs from the recorded one");
        }
        let is_taken = |(site, contact): (&SiteName, &SiteContact)| *site != peer.site && contact.group == peer.group;
        if peer.group == self.own.group || registered.iter().any(is_taken) {
            return Err("its group belongs to another site");
        }
        let rank = LinkRank::of(if self.is_dialled { &self.own } else { peer });
        let number = self.links.hold(Held {
            site: peer.site.clone(),
            group: peer.group,
            node: peer.node,
            is_dialled: self.is_dialled,
            through: self.through.take(),
            rank,
            link: self.link.clone(),
            clock_offset_ms: None,
        })?;
        self.peer = Some((peer.site.clone(), peer.group));
        let _first = self.number.set(number);
        if let Some(opened) = self.opened.take() {
            // The dialling task may have timed out by then. The link is still usable.
            let _told = opened.send(());
        }
        Ok(())
    }

    fn answer(&mut self, topic: SiteTopic, message: Payload) -> BoxFuture<'static, Result<Payload, Error>> {
        match &self.peer {
            Some((site, _)) => self.links.clone().answer(site.clone(), topic, message).boxed(),
            None => std::future::ready(Err(Error::new(ErrorKind::Internal, "answer an unknown site"))).boxed(),
        }
    }

    fn reported(&mut self, report: SiteReport) {
        if let Some((site, group)) = &self.peer {
            let now = SystemClock.now();
            if let Some(number) = self.number.get() {
                self.links.note_clock(*number, report.at, now);
            }
            self.links.note(site, *group, now, Some(report));
            self.links.plan_again();
        }
    }

    fn packet(&mut self, packet: GossipPacket) {
        self.links.packet(packet);
    }

    fn may_rest(&self) -> bool {
        self.links.is_large()
    }

    fn heard(&mut self) {
        let now = SystemClock.now();
        if let Some((site, group)) = &self.peer
            && now.saturating_since(self.noted_at) >= NOTE_EVERY
        {
            self.noted_at = now;
            self.links.note(site, *group, now, None);
        }
    }
}
