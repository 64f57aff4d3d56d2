//! A link between the leaders of two sites that cannot dial each other. It runs in TLS, whose bytes a hub forwards (`segments`).
//!
//! Invariant: both ends check the same certificates as on a direct link. So a hub can delay or end a tunnel, but it can neither
//! read it nor speak for a site.

mod segments;

use std::collections::BTreeMap;
use std::io;
use std::time::Duration;

use bytes::Bytes;
use fleet_core::{Error, ErrorKind, SiteName};
use fleet_node::site_link::FRAME_BYTES_MAX;
use fleet_protocol::cut::CutStream;
use fleet_protocol::tls::ALPN_TUNNEL;
use fleet_store::Payload;
use fleet_trust::caller::{PeerIdentity, Policy};
use fleet_trust::verification::Demand;
use futures_util::stream;
use futures_util::stream::StreamExt;
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt, DuplexStream};
use tokio::sync::{mpsc, oneshot, watch};
use tokio::time::timeout;
use tokio_rustls::TlsAcceptor;

pub(super) use self::segments::Segment;
use self::segments::{Inlets, Pipe};
use super::hub::FORMAT;
use super::links::SiteLinks;
use super::stream::{FRAMES_WAITING_MAX, LinkEnd};

/// The deadline of the TLS handshake, which crosses two lines twice.
const HANDSHAKE_TIMEOUT: Duration = Duration::from_secs(15);

/// The tunnels of this node.
#[derive(Default)]
pub(super) struct Tunnels {
    inlets: Inlets,
    /// Each channel closes at the end of its attempt, and then has the reason of a failure.
    opening: BTreeMap<SiteName, watch::Receiver<Option<String>>>,
    /// Why the last tunnel to a site did not open.
    pub(super) problems: BTreeMap<SiteName, String>,
}

/// Opens a link to `site` through `hub`, or waits for the one that is being opened. That continues if the future is dropped.
///
/// # Errors
/// `Unavailable` with the reason.
pub(super) async fn open(links: &SiteLinks, site: &SiteName, hub: SiteName) -> Result<(), Error> {
    let begin = || {
        let (failure, attempt) = watch::channel(None);
        // The task ends at the deadline of the handshake, or when the link is open.
        tokio::spawn(open_and_record(links.clone(), site.clone(), hub, failure));
        attempt
    };
    let mut attempt = links.tunnels().opening.entry(site.clone()).or_insert_with(begin).clone();
    while attempt.changed().await.is_ok() {}

    let Some(problem) = attempt.borrow().clone() else { return Ok(()) };
    Err(Error::new(ErrorKind::Unavailable, format!("reach site {site} through a hub: {problem}"))
        .with_next_step("Run `fleetctl doctor`."))
}

async fn open_and_record(links: SiteLinks, site: SiteName, hub: SiteName, failure: watch::Sender<Option<String>>) {
    let problem = dial(&links, &site, hub).await.err().map(|error| fleet_core::error::chain(&error));
    failure.send_replace(problem.clone());

    let mut tunnels = links.tunnels();
    tunnels.opening.remove(&site);
    match problem {
        None => tunnels.problems.remove(&site),
        Some(problem) => tunnels.problems.insert(site, problem),
    };
    links.shared.events.send_replace(());
}

async fn dial(links: &SiteLinks, site: &SiteName, hub: SiteName) -> Result<(), Error> {
    let (stream, carrying) = Pipe::dialled(links, site.clone(), hub.clone()).start()?;
    let settings = &links.shared.settings;
    let dialer = settings.dialer();
    let handshake = timeout(HANDSHAKE_TIMEOUT, dialer.secure_tunnel(stream, settings.trust.issuer_of(site)));
    let secured = match handshake.await.map_err(|_| timed_out())? {
        Ok(secured) => secured,
        // The hub's reason says more than the end of the stream.
        Err(error) => return Err(carrying.await.ok().and_then(Result::err).unwrap_or(error)),
    };

    let (opened, is_open) = oneshot::channel();
    let end =
        LinkEnd { links: links.clone(), node: None, site: site.clone(), through: Some(hub), opened: Some(opened) };
    // The task ends with the link.
    tokio::spawn(run(end, secured));
    is_open.await.map_err(|_| Error::new(ErrorKind::Unavailable, "the other side sent no identity, or a different one"))
}

/// Handles a segment that `hub` has forwarded. The first one opens a tunnel.
pub(super) async fn arrived(links: &SiteLinks, hub: SiteName, message: &Payload) -> Result<Payload, Error> {
    let (site, segment): (SiteName, Segment) = FORMAT.decode(message.as_slice())?;
    if let Some(pipe) = Pipe::accepted(links, &site, &hub, &segment) {
        let (stream, _carrying) = pipe.start()?;
        let accepting = accept(links.clone(), site.clone(), hub, stream);
        // The task ends at the deadline of the handshake, or with the link.
        tokio::spawn(async move {
            if let Err(error) = accepting.await {
                tracing::debug!(error = fleet_core::error::chain(&error), "refused a tunnel of another site");
            }
        });
    }
    segments::deliver(links, site, segment).await?;
    Ok(Payload::default())
}

async fn accept(links: SiteLinks, claimed: SiteName, hub: SiteName, stream: DuplexStream) -> Result<(), Error> {
    let refused = || Error::new(ErrorKind::Unauthenticated, format!("a tunnel does not come from site {claimed}"));
    let trust = links.shared.settings.trust.clone();
    let config = trust.server_config(&links.shared.settings.certificate, Demand::Node, ALPN_TUNNEL)?;
    let handshake = timeout(HANDSHAKE_TIMEOUT, TlsAcceptor::from(config).accept(stream));
    let secured = handshake.await.map_err(|_| timed_out())?.map_err(|source| refused().with_source(source))?;

    let (facts, voucher, site) = trust.read_client(secured.get_ref().1)?.ok_or_else(refused)?;
    let identity = PeerIdentity::of(Some((&facts, site)), &trust.own_site, Policy::Certified, trust.validity.now())?;
    let (node, site) = identity.require_other_site()?;
    if site != claimed {
        return Err(refused());
    }

    let until_revoked = CutStream::new(secured, (), async move {
        trust.revocations.revoked(facts, voucher).await;
        "its certificate was revoked"
    });
    run(LinkEnd { links, node: Some(node), site, through: Some(hub), opened: None }, until_revoked).await;
    Ok(())
}

fn timed_out() -> Error {
    Error::new(ErrorKind::Unavailable, "the handshake timed out")
}

/// Runs a link over `secured`, where each frame follows its length.
async fn run(end: LinkEnd, secured: impl AsyncRead + AsyncWrite + Send) {
    let (reader, mut writer) = tokio::io::split(secured);
    let frames = stream::unfold(reader, |mut reader| async move {
        let length = reader.read_u32().await.ok().filter(|length| *length as usize <= FRAME_BYTES_MAX)?;
        let mut frame = vec![0; length as usize];
        reader.read_exact(&mut frame).await.ok()?;
        Some((Bytes::from(frame), reader))
    });

    let (outgoing, mut unsent) = mpsc::channel::<Bytes>(FRAMES_WAITING_MAX);
    let writing = async move {
        while let Some(frame) = unsent.recv().await {
            writer.write_all(&[&(frame.len() as u32).to_be_bytes(), &frame[..]].concat()).await?;
            writer.flush().await?;
        }
        io::Result::Ok(())
    };
    // A failed write closes the channel, which ends the link with its reason.
    let _ended = tokio::join!(end.run(frames.boxed(), outgoing), writing);
}
