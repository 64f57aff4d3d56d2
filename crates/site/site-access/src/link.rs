//! The robot link over gRPC: two streams on two connections. It is not used if the robot's own node leads.

use fleet_core::{Error, NodeId};
use fleet_node::ports::RobotLink;
use fleet_node::robot_stream::{Duplex, RobotStreams, STREAM_DEPTH, decode, encode};
use fleet_protocol::pb::peer::LinkFrame;
use fleet_protocol::status::error_of;
use futures_util::future::BoxFuture;
use futures_util::{FutureExt, StreamExt};
use serde::Serialize;
use serde::de::DeserializeOwned;
use tokio::sync::mpsc;
use tokio_stream::Stream;
use tokio_stream::wrappers::ReceiverStream;
use tonic::Status;

use super::peers::{Peers, Purpose};

/// Opens robot links.
#[derive(Clone)]
pub struct LinkPort {
    peers: Peers,
}

impl LinkPort {
    /// Links through `peers`.
    pub fn new(peers: Peers) -> Self {
        Self { peers }
    }

    async fn dial(self, leader: NodeId) -> Result<RobotStreams, Error> {
        let (beats_up, beats_out) = mpsc::channel(STREAM_DEPTH);
        let (work_up, work_out) = mpsc::channel(STREAM_DEPTH);
        let mut heartbeats = self.peers.client(leader, Purpose::Heartbeats)?;
        let mut work = self.peers.client(leader, Purpose::Work)?;
        let (beat_answers, work_answers) =
            tokio::try_join!(heartbeats.heartbeats(outgoing(beats_out)), work.work(outgoing(work_out)),)
                .map_err(|status| error_of(&status))?;
        Ok(RobotStreams {
            heartbeats: Duplex { sender: beats_up, receiver: incoming(beat_answers.into_inner()) },
            work: Duplex { sender: work_up, receiver: incoming(work_answers.into_inner()) },
        })
    }
}

impl RobotLink for LinkPort {
    fn connect(&self, leader: NodeId) -> BoxFuture<'static, Result<RobotStreams, Error>> {
        self.clone().dial(leader).boxed()
    }
}

/// The messages from `receiver` as frames. A message that cannot be encoded ends the stream, and both sides reconnect.
fn outgoing<M: Serialize + Send + 'static>(receiver: mpsc::Receiver<M>) -> impl Stream<Item = LinkFrame> + Send {
    ReceiverStream::new(receiver)
        .map(|message| encode(&message).map_err(|error| tracing::error!(%error, "robot link message not sent")))
        .take_while(|frame| std::future::ready(frame.is_ok()))
        .filter_map(|frame| std::future::ready(frame.ok()))
        .map(|bytes| LinkFrame { payload: bytes.into() })
}

/// The messages in `frames`, until the stream or the receiver ends.
fn incoming<M: DeserializeOwned + Send + 'static>(
    mut frames: impl Stream<Item = Result<LinkFrame, Status>> + Send + Unpin + 'static,
) -> mpsc::Receiver<M> {
    let (sender, receiver) = mpsc::channel(STREAM_DEPTH);
    // The task ends with the stream or its reader.
    tokio::spawn(async move {
        loop {
            let frame = tokio::select! {
                frame = frames.next() => frame,
                () = sender.closed() => return,
            };
            let Some(Ok(frame)) = frame else { return };
            let message = match decode(&frame.payload) {
                Ok(message) => message,
                Err(error) => {
                    tracing::warn!(%error, "invalid robot link message, link closed");
                    return;
                }
            };
            if sender.send(message).await.is_err() {
                return;
            }
        }
    });
    receiver
}

/// The server's side of a stream: the channels for the scheduler, and the frames to send.
pub fn pump<Up, Down>(
    frames: impl Stream<Item = Result<LinkFrame, Status>> + Send + Unpin + 'static,
) -> (Duplex<Down, Up>, impl Stream<Item = Result<LinkFrame, Status>> + Send)
where
    Up: DeserializeOwned + Send + 'static,
    Down: Serialize + Send + 'static,
{
    let (down, answers) = mpsc::channel(STREAM_DEPTH);
    (Duplex { sender: down, receiver: incoming(frames) }, outgoing(answers).map(Ok))
}
