//! A stream of bytes between two sites, made of calls through hubs.
//!
//! Each direction has one numbered segment in flight. After a failure it is sent again through the next hub, and the receiver
//! drops a repetition. So a tunnel survives the loss of its hub.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use fleet_core::{Error, ErrorKind, SiteName};
use fleet_node::ports::{SiteTopic, Sites};
use fleet_store::Payload;
use serde::{Deserialize, Serialize};
use tokio::io::{AsyncReadExt, AsyncWriteExt, DuplexStream, ReadHalf, WriteHalf};
use tokio::sync::{Mutex, Notify};
use tokio::task::JoinHandle;
use tokio::time::Instant;

use crate::hub::Request;
use crate::links::SiteLinks;

/// The size of segments on a slow line, where a larger one would look like silence.
const SEGMENT_BYTES_MIN: usize = 4 * 1024;
/// Their size on a fast line.
const SEGMENT_BYTES_MAX: usize = 256 * 1024;
/// Segments grow while they take less time than this, and otherwise shrink.
const SEGMENT_TIME: Duration = Duration::from_millis(750);
/// Most tunnels that one site may open to a node through one hub. Anybody can open one, and is checked only then.
const TUNNELS_OF_SITE_MAX: usize = 4;
/// The number of tunnels from which a node accepts no further ones.
const TUNNELS_MAX: usize = 1_024;
/// The pause after a hub had too many calls.
const BUSY_PAUSE: Duration = Duration::from_millis(100);
/// How long a segment waits for such a hub.
const BUSY_MAX: Duration = Duration::from_secs(5);

/// A part of the bytes of one direction.
#[derive(Clone, Serialize, Deserialize)]
pub(crate) struct Segment {
    /// A random id.
    tunnel: u64,
    /// The dialling side counts from 0, which opens the tunnel, and the other side from 1.
    number: u64,
    /// Empty at the end.
    bytes: Payload,
}

/// The receiving ends, by the other site and the id.
pub(super) type Inlets = BTreeMap<(SiteName, u64), Arc<Inlet>>;

pub(super) struct Inlet {
    /// The number of the next segment, and the stream for its bytes.
    next: Mutex<(u64, WriteHalf<DuplexStream>)>,
    ended: Notify,
    /// The hub through which the tunnel was opened.
    hub: SiteName,
}

/// The task that sends the segments. It ends when either side drops its stream, or no hub forwards a segment.
type Carrying = JoinHandle<Result<(), Error>>;

/// One end of a stream.
pub(super) struct Pipe {
    links: SiteLinks,
    site: SiteName,
    /// The hub that has worked last.
    hub: SiteName,
    tunnel: u64,
    number: u64,
}

impl Pipe {
    pub(super) fn dialled(links: &SiteLinks, site: SiteName, hub: SiteName) -> Self {
        Self { links: links.clone(), site, hub, tunnel: rand::random(), number: 0 }
    }

    /// The other end, if `segment` opens a tunnel.
    pub(super) fn accepted(links: &SiteLinks, site: &SiteName, hub: &SiteName, segment: &Segment) -> Option<Self> {
        let tunnel = segment.tunnel;
        let is_new = segment.number == 0 && !links.tunnels().inlets.contains_key(&(site.clone(), tunnel));
        is_new.then(|| Self { links: links.clone(), site: site.clone(), hub: hub.clone(), tunnel, number: 1 })
    }

    /// Starts to carry the bytes of the returned stream.
    pub(super) fn start(mut self) -> Result<(DuplexStream, Carrying), Error> {
        let (stream, carried) = tokio::io::duplex(SEGMENT_BYTES_MAX);
        let (reader, writer) = tokio::io::split(carried);
        let inlet = Arc::new(Inlet {
            next: Mutex::new((1 - self.number, writer)),
            ended: Notify::new(),
            hub: self.hub.clone(),
        });
        let key = (self.site.clone(), self.tunnel);
        {
            let inlets = &mut self.links.tunnels().inlets;
            let similar =
                inlets.iter().filter(|((site, _), other)| *site == self.site && other.hub == self.hub).count();
            let is_accepted = self.number > 0;
            if is_accepted && (similar >= TUNNELS_OF_SITE_MAX || inlets.len() >= TUNNELS_MAX) {
                let message = format!("site {} has too many tunnels", self.links.own());
                return Err(Error::new(ErrorKind::Unavailable, message));
            }
            inlets.insert(key.clone(), Arc::clone(&inlet));
        }

        let carrying = tokio::spawn(async move {
            let outcome = tokio::select! {
                outcome = self.carry(reader) => outcome,
                () = inlet.ended.notified() => Ok(()),
            };
            self.links.tunnels().inlets.remove(&key);
            outcome
        });
        Ok((stream, carrying))
    }

    async fn carry(&mut self, mut reader: ReadHalf<DuplexStream>) -> Result<(), Error> {
        let mut size = SEGMENT_BYTES_MIN;
        loop {
            let mut bytes = Vec::with_capacity(size);
            let length = reader.read_buf(&mut bytes).await.map_err(|source| closed().with_source(source))?;
            let began = Instant::now();
            let sent = self.send(Segment { tunnel: self.tunnel, number: self.number, bytes: bytes.into() }).await;
            if length == 0 {
                // The other side may have ended too.
                return Ok(());
            }
            sent?;

            self.number += 1;
            let fitting = if began.elapsed() < SEGMENT_TIME { size.max(2 * length) } else { size / 2 };
            size = fitting.clamp(SEGMENT_BYTES_MIN, SEGMENT_BYTES_MAX);
        }
    }

    async fn send(&mut self, segment: Segment) -> Result<(), Error> {
        let message = Request::Forward(self.site.clone(), segment).encode()?;
        let began = Instant::now();
        let mut failed = Vec::new();
        while let Err(error) = self.links.ask(self.hub.clone(), SiteTopic::Hub, message.clone()).await {
            if error.kind == ErrorKind::ResourceExhausted && began.elapsed() < BUSY_MAX {
                tokio::time::sleep(BUSY_PAUSE).await;
                continue;
            }
            failed.push(self.hub.clone());
            let hubs = self.links.table().routes.get(&self.site).cloned().unwrap_or_default();
            self.hub = hubs.into_iter().find(|hub| !failed.contains(hub)).ok_or(error)?;
        }
        Ok(())
    }
}

/// Appends a `segment` of `site` to its stream.
pub(super) async fn deliver(links: &SiteLinks, site: SiteName, segment: Segment) -> Result<(), Error> {
    let inlet = links.tunnels().inlets.get(&(site, segment.tunnel)).cloned().ok_or_else(closed)?;
    let (number, writer) = &mut *inlet.next.lock().await;
    if segment.number < *number {
        return Ok(());
    }

    // TLS notices missing bytes.
    *number = segment.number.saturating_add(1);
    if segment.bytes.as_slice().is_empty() {
        inlet.ended.notify_one();
    }
    writer.write_all(segment.bytes.as_slice()).await.map_err(|source| closed().with_source(source))
}

fn closed() -> Error {
    Error::new(ErrorKind::Unavailable, "the tunnel is closed")
}
