//! Runs one end of a link over two channels of encoded frames until it ends.
//!
//! The task of [`serve`] owns the link. At its end, all pending calls get an error, and requests of the other side are
//! dropped.

use std::collections::BTreeMap;
use std::future::Future;
use std::pin::Pin;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use fleet_core::{Error, ErrorKind};
use fleet_store::Payload;
use futures_util::future::BoxFuture;
use futures_util::stream::FuturesUnordered;
use futures_util::{FutureExt, StreamExt};
use parking_lot::Mutex;
use tokio::sync::{mpsc, oneshot};
use tokio::time::Instant;

use super::frame::{Frame, GossipPacket, Hello, SiteReport};
use super::protocol::{Command, Protocol};
use super::stats::LinkStats;
use crate::ports::SiteTopic;

/// Most queued requests of this node.
const REQUESTS_MAX: usize = 128;

/// Receives events from the other site. Called on the link's task, so it must not block.
pub trait LinkEvents: Send + 'static {
    /// The other side identified itself. An error closes the link.
    fn opened(&mut self, peer: &Hello) -> Result<(), &'static str>;
    /// Handles a call.
    fn answer(&mut self, topic: SiteTopic, message: Payload) -> BoxFuture<'static, Result<Payload, Error>>;
    /// The other site sent a report.
    fn reported(&mut self, report: SiteReport);
    /// A gossip packet arrived.
    fn packet(&mut self, packet: GossipPacket);
    /// A frame arrived, so the other site is alive.
    fn heard(&mut self);
    /// Whether an idle link may notice its loss later, to save traffic.
    fn may_rest(&self) -> bool;
}

enum Request {
    Ask { topic: SiteTopic, message: Payload, answered: oneshot::Sender<Result<Payload, Error>> },
    Report(SiteReport),
    Packet(GossipPacket),
    End(&'static str),
}

/// A handle for a link that [`serve`] runs. Clones share it; it does not keep the link open.
#[derive(Clone, Debug)]
pub struct SiteLink {
    requests: mpsc::Sender<Request>,
    stats: Arc<Mutex<LinkStats>>,
}

impl SiteLink {
    /// A handle, and the requests for [`serve`].
    pub fn channel() -> (Self, LinkRequests) {
        let (requests, receiver) = mpsc::channel(REQUESTS_MAX);
        let stats: Arc<Mutex<LinkStats>> = Arc::default();
        (Self { requests, stats: Arc::clone(&stats) }, LinkRequests { receiver, stats })
    }

    /// Traffic and state of the link.
    pub fn stats(&self) -> LinkStats {
        *self.stats.lock()
    }

    /// Calls the other site. Dropping the future cancels the call, at the latest with the next keep-alive.
    ///
    /// # Errors
    /// `Unavailable` if the link is not open or broke, `DeadlineExceeded` if the response took too long, `InvalidInput`
    /// for a message that is too large, `ResourceExhausted` for too many concurrent calls, otherwise the error of the
    /// other site.
    pub async fn ask(&self, topic: SiteTopic, message: Payload) -> Result<Payload, Error> {
        let link_ended = || Error::new(ErrorKind::Unavailable, "call another site: the link has ended");
        let (answered, answer) = oneshot::channel();
        let asked = self.requests.send(Request::Ask { topic, message, answered }).await;
        asked.map_err(|_| link_ended())?;
        answer.await.unwrap_or_else(|_| Err(link_ended()))
    }

    /// Sends this site's report. False if the queue is full; the next report replaces it.
    pub fn report(&self, report: SiteReport) -> bool {
        self.requests.try_send(Request::Report(report)).is_ok()
    }

    /// Sends a gossip packet. False if it was not accepted; it may use another route.
    pub fn packet(&self, packet: GossipPacket) -> bool {
        self.requests.try_send(Request::Packet(packet)).is_ok()
    }

    /// Closes the link.
    pub async fn end(&self, reason: &'static str) {
        // The link may have ended already.
        let _ended = self.requests.send(Request::End(reason)).await;
    }
}

/// The requests for [`serve`].
#[derive(Debug)]
pub struct LinkRequests {
    receiver: mpsc::Receiver<Request>,
    stats: Arc<Mutex<LinkStats>>,
}

/// Runs `protocol`, which started at `began`, with frames from `incoming` and to `outgoing`. Returns the reason for the
/// end.
pub async fn serve(
    protocol: Protocol,
    began: Instant,
    incoming: mpsc::Receiver<Bytes>,
    outgoing: mpsc::Sender<Bytes>,
    requests: LinkRequests,
    events: impl LinkEvents,
) -> &'static str {
    let mut running = Running {
        protocol,
        began,
        events,
        asked: BTreeMap::new(),
        answers: FuturesUnordered::new(),
        abandoned: BTreeMap::new(),
        stats: requests.stats,
    };
    let reason = running.run(incoming, outgoing, requests.receiver).await;
    running.measure();
    let ended = running.protocol.end();
    running.carry_out(ended);
    reason
}

type RunningRequest = Pin<Box<dyn Future<Output = (u64, Option<Result<Payload, Error>>)> + Send>>;

struct Running<Events> {
    protocol: Protocol,
    began: Instant,
    events: Events,
    /// Callers of this node's pending calls.
    asked: BTreeMap<u64, oneshot::Sender<Result<Payload, Error>>>,
    /// Running requests of the other side.
    answers: FuturesUnordered<RunningRequest>,
    /// Cancels the processing of a request after its caller gave up.
    abandoned: BTreeMap<u64, oneshot::Sender<()>>,
    stats: Arc<Mutex<LinkStats>>,
}

impl<Events: LinkEvents> Running<Events> {
    fn now(&self) -> Duration {
        self.began.elapsed()
    }

    fn measure(&self) {
        *self.stats.lock() = self.protocol.stats();
    }

    async fn run(
        &mut self,
        mut incoming: mpsc::Receiver<Bytes>,
        outgoing: mpsc::Sender<Bytes>,
        mut requests: mpsc::Receiver<Request>,
    ) -> &'static str {
        loop {
            self.protocol.allow_rest(self.events.may_rest());
            if let Err(reason) = self.send(&outgoing) {
                return reason;
            }
            self.measure();
            let has_space = outgoing.capacity() > 0;
            let due = self.began + self.protocol.next_due(has_space);
            let commands = tokio::select! {
                frame = incoming.recv() => {
                    let Some(frame) = frame else { return "closed by the other side" };
                    let Ok(frame) = Frame::decode(&frame) else { return "received an invalid frame" };
                    self.events.heard();
                    self.protocol.take(self.now(), frame)
                }
                request = requests.recv() => match request {
                    Some(Request::End(reason)) => return reason,
                    Some(request) => { self.request(request); Vec::new() }
                    None => return "no handle is left",
                },
                Some((call, answer)) = self.answers.next() => {
                    self.abandoned.remove(&call);
                    if let Some(answer) = answer {
                        self.protocol.answer(call, answer);
                    }
                    Vec::new()
                }
                room = outgoing.reserve(), if !has_space => match room {
                    Ok(_permit) => Vec::new(),
                    Err(_) => return "closed by the other side",
                },
                () = tokio::time::sleep_until(due) => Vec::new(),
            };
            if let Some(reason) = self.carry_out(commands) {
                return reason;
            }
            self.cancel_abandoned();
            let late = self.protocol.tick(self.now());
            if let Some(reason) = self.carry_out(late) {
                return reason;
            }
        }
    }

    /// Sends frames while the channel has space.
    fn send(&mut self, outgoing: &mpsc::Sender<Bytes>) -> Result<(), &'static str> {
        loop {
            let permit = match outgoing.try_reserve() {
                Ok(permit) => permit,
                Err(mpsc::error::TrySendError::Full(())) => return Ok(()),
                Err(mpsc::error::TrySendError::Closed(())) => return Err("closed by the other side"),
            };
            let Some(frame) = self.protocol.next_frame(self.began.elapsed()) else { return Ok(()) };
            match frame.encode() {
                Ok(bytes) => permit.send(bytes),
                Err(error) => {
                    tracing::error!(
                        error = %fleet_core::error::chain(&error),
                        "cannot encode a frame for another site"
                    );
                    return Err("a frame could not be encoded");
                }
            }
        }
    }

    /// Cancels calls whose callers are gone.
    fn cancel_abandoned(&mut self) {
        let abandoned_calls: Vec<_> =
            self.asked.iter().filter(|(_, waiting)| waiting.is_closed()).map(|(call, _)| *call).collect();
        for call in abandoned_calls {
            self.asked.remove(&call);
            self.protocol.cancel(call);
        }
    }

    fn request(&mut self, request: Request) {
        match request {
            Request::Ask { topic, message, answered } => {
                match self.protocol.ask(self.now(), topic, message) {
                    Ok(call) => drop(self.asked.insert(call, answered)),
                    // The caller may be gone.
                    Err(error) => drop(answered.send(Err(error))),
                }
            }
            Request::Report(report) => self.protocol.report(report),
            Request::Packet(packet) => self.protocol.packet(packet),
            Request::End(_) => {}
        }
    }

    /// Executes commands. Returns the reason if one of them closes the link.
    fn carry_out(&mut self, commands: Vec<Command>) -> Option<&'static str> {
        for command in commands {
            match command {
                Command::Opened(peer) => {
                    if let Err(reason) = self.events.opened(&peer) {
                        return Some(reason);
                    }
                }
                Command::Asked { call, topic, message } => self.handle_request(call, topic, message),
                Command::Abandoned { call } => drop(self.abandoned.remove(&call)),
                Command::Answered { call, outcome } => {
                    if let Some(answered) = self.asked.remove(&call) {
                        // The caller may be gone.
                        drop(answered.send(outcome));
                    }
                }
                Command::Reported(report) => self.events.reported(report),
                Command::Packet(packet) => self.events.packet(packet),
                Command::Close(reason) => return Some(reason),
            }
        }
        None
    }

    fn handle_request(&mut self, call: u64, topic: SiteTopic, message: Payload) {
        let answer = self.events.answer(topic, message);
        let (abandon, abandoned) = oneshot::channel();
        self.abandoned.insert(call, abandon);
        let answering = async move {
            tokio::select! {
                answer = answer => (call, Some(answer)),
                _ = abandoned => (call, None),
            }
        };
        self.answers.push(answering.boxed());
    }
}
