//! Frames on a link between sites. Wire format: `version u8 | body`, the body is postcard.
//!
//! New kinds are appended, and only sent to a side whose hello reports a version that knows them.

use std::net::SocketAddr;
use std::time::Duration;

use bytes::Bytes;
use fleet_core::encoding::Format;
use fleet_core::text::cut;
use fleet_core::{Error, ErrorKind, GroupId, NodeId, SiteName, Timestamp};
use fleet_store::Payload;
use fleet_workflow::FILE_WORD;
use serde::{Deserialize, Serialize};

use super::hubs::HubOffer;
use crate::ports::{RobotOffer, SiteObstacle, SiteTopic};

/// The only version of the frames so far.
const FORMAT: Format = Format::extensible("a frame between sites", 1);
/// Largest frame, bytes.
pub const FRAME_BYTES_MAX: usize = 16 * 1024;
/// Most message bytes per frame: a few frames fill a slow link for less than a second.
pub(super) const PIECE_BYTES_MAX: usize = 8 * 1024;
/// Longest text in an error, bytes.
const FAILURE_TEXT_BYTES_MAX: usize = 4 * 1024;

/// Number of a call, assigned by its caller.
pub(super) type CallNumber = u64;

/// One frame.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Frame {
    /// Identifies the sender; only the first frame of each side.
    Hello(Hello),
    /// The site's report, initially and at every change.
    Report(SiteReport),
    /// Part of a message.
    Piece(Piece),
    /// Acknowledges received message bytes.
    Received {
        /// Bytes since the last acknowledgement.
        bytes: u32,
    },
    /// Cancels a call.
    Cancel {
        /// The caller's number of the call.
        call: u64,
    },
    /// A sealed gossip packet.
    Packet(GossipPacket),
    /// Shows that the link is alive.
    KeepAlive,
    /// Shows that the link is alive, and that the next frame may take long. From version 2.
    Resting,
}

/// Identifies one end of a link.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Hello {
    /// The newest supported version of this protocol.
    pub version: u16,
    /// Its site.
    pub site: SiteName,
    /// The node.
    pub node: NodeId,
    /// The group of its site.
    pub group: GroupId,
    /// The group's epoch.
    pub epoch: u64,
    /// The group's term, as far as the node knows.
    pub term: u64,
    /// When it dialled or was dialled, by its own wall clock.
    pub at: Timestamp,
}

/// The report of a site.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct SiteReport {
    /// The leader of its group.
    pub leader: Option<NodeId>,
    /// Its wall clock.
    pub at: Timestamp,
    /// Its nodes in the ring between sites; at most eight.
    pub nodes: Vec<WanNode>,
    /// Its robots; at most `ROBOTS_MAX`.
    pub robots: Vec<RobotOffer>,
    /// Whether it can be a hub. This follows the frame, where earlier releases ignore it.
    #[serde(skip)]
    pub hub: HubOffer,
    /// The names of `nodes`. They follow the frame too.
    #[serde(skip)]
    pub names: Vec<(NodeId, String)>,
    /// Why it does no new work. This follows the names.
    #[serde(skip)]
    pub obstacle: Option<SiteObstacle>,
    /// The version of commands that all its nodes know. This follows the obstacle, from the release after 0.5.0 on.
    #[serde(skip)]
    pub commands: Option<u32>,
}

impl SiteReport {
    /// The version of commands that all nodes of the site know. Releases up to 0.5.0 do not state it, but show it: 0.5.0 is the
    /// first with hubs, and 0.4.0 the first whose robots offer files. A site without robots counts as 0.4.0.
    pub fn command_version(&self) -> u32 {
        let offers_files = |robot: &RobotOffer| robot.capabilities.iter().any(|word| word == FILE_WORD);
        match self.commands {
            Some(stated) => stated,
            None if self.hub != HubOffer::Unsupported => 19,
            None if self.robots.is_empty() || self.robots.iter().any(offers_files) => 18,
            None => 17,
        }
    }

    /// The report in an encoded frame.
    ///
    /// # Errors
    /// `InvalidInput` for other bytes.
    pub fn decode(frame: &[u8]) -> Result<Self, Error> {
        match Frame::decode(frame)? {
            Frame::Report(report) => Ok(report),
            _ => Err(Error::new(ErrorKind::InvalidInput, "decode the report of another site")),
        }
    }
}

/// A node in the ring between sites.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct WanNode {
    /// Its id.
    pub node: NodeId,
    /// Its gossip address.
    pub gossip: SocketAddr,
    /// Its address for links (`host:port`).
    pub address: String,
}

/// A gossip packet between sites, as it would be sent by UDP.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct GossipPacket {
    /// Address of the sender.
    pub from: SocketAddr,
    /// Address of the destination.
    pub to: SocketAddr,
    /// The sealed packet.
    pub sealed: Payload,
}

/// Part of a message.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Piece {
    /// The call.
    pub(super) call: CallNumber,
    /// The role of the message.
    pub(super) part: Part,
    /// Whether it is the last piece.
    pub(super) is_last: bool,
    /// Its bytes.
    pub(super) bytes: Payload,
}

/// The role of a message in its call.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(super) enum Part {
    /// The request; the call number is the sender's.
    Ask(SiteTopic),
    /// The response; the call number is the receiver's.
    Answer,
    /// An error instead of a response; the bytes are a [`Failure`].
    Refusal,
}

/// An encoded error.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Failure {
    kind: ErrorKind,
    message: String,
    next_step: Option<String>,
    retry_after_ms: Option<u64>,
}

impl Failure {
    pub(super) fn of(error: &Error) -> Self {
        Self {
            kind: error.kind,
            message: shortened(&error.message),
            next_step: error.next_step.as_deref().map(shortened),
            retry_after_ms: error.retry_after.map(|delay| u64::try_from(delay.as_millis()).unwrap_or(u64::MAX)),
        }
    }

    pub(super) fn into_error(self) -> Error {
        let mut error = Error::new(self.kind, self.message);
        error.next_step = self.next_step;
        error.retry_after = self.retry_after_ms.map(Duration::from_millis);
        error
    }

    pub(super) fn encode(&self) -> Payload {
        // Encoding into a vector cannot fail for this type.
        Payload::from(postcard::to_vec(self).unwrap_or_default())
    }

    /// Decodes an error; returns an internal error for invalid bytes.
    pub(super) fn decode(bytes: &[u8]) -> Error {
        match postcard::from_bytes::<Self>(bytes) {
            Ok(failure) => failure.into_error(),
            Err(_) => Error::new(ErrorKind::Internal, "call another site: cannot decode its error"),
        }
    }
}

fn shortened(text: &str) -> String {
    cut(text, FAILURE_TEXT_BYTES_MAX).to_owned()
}

impl Frame {
    /// Encodes the frame.
    ///
    /// # Errors
    /// `Internal` if it is longer than [`FRAME_BYTES_MAX`].
    pub fn encode(&self) -> Result<Bytes, Error> {
        let failed = || Error::new(ErrorKind::Internal, "encode a frame for another site");
        let bytes = match self {
            Self::Report(report) => {
                FORMAT.encode(&(self, report.hub, &report.names, report.obstacle, report.commands))?
            }
            _ => FORMAT.encode(self)?,
        };
        if bytes.len() > FRAME_BYTES_MAX {
            return Err(failed().with_source(format!("{} bytes, at most {FRAME_BYTES_MAX}", bytes.len())));
        }
        Ok(Bytes::from(bytes))
    }

    /// Decodes a frame.
    ///
    /// # Errors
    /// `InvalidInput` if it is malformed or too long, `Unsupported` for a newer version.
    pub fn decode(bytes: &[u8]) -> Result<Self, Error> {
        let invalid = || Error::new(ErrorKind::InvalidInput, "decode a frame of another site");
        if bytes.len() > FRAME_BYTES_MAX {
            return Err(invalid().with_source(format!("{} bytes, at most {FRAME_BYTES_MAX}", bytes.len())));
        }
        let mut frame = FORMAT.decode(bytes)?;
        if let Self::Report(report) = &mut frame {
            let appended = FORMAT.decode::<(Self, _, _)>(bytes).map(|(_, hub, names)| (hub, names));
            (report.hub, report.names) = appended.unwrap_or((HubOffer::Unsupported, Vec::new()));

            // An obstacle that only a later release knows must not hide the offer.
            let whole = FORMAT.decode::<(Self, HubOffer, Vec<(NodeId, String)>, Option<SiteObstacle>)>(bytes);
            report.obstacle = whole.ok().and_then(|(.., obstacle)| obstacle);

            // The obstacle is read as a number here, for the same reason.
            let whole = FORMAT.decode::<(Self, HubOffer, Vec<(NodeId, String)>, Option<u32>, Option<u32>)>(bytes);
            report.commands = whole.ok().and_then(|(.., commands)| commands);
        }
        Ok(frame)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn report_shows_the_version_of_its_site() {
        let version = |report: SiteReport| {
            SiteReport::decode(&Frame::Report(report).encode().unwrap()).unwrap().command_version()
        };
        let with_robot = |word: &str| {
            let robot =
                RobotOffer { node: "r".to_owned(), tags: Vec::new(), capabilities: vec![word.to_owned()], slots: 1 };
            SiteReport { hub: HubOffer::Unsupported, robots: vec![robot], ..SiteReport::default() }
        };

        assert_eq!(
            version(SiteReport { commands: Some(21), obstacle: Some(SiteObstacle::DiskFull), ..with_robot("http") }),
            21
        );
        assert_eq!(version(SiteReport { hub: HubOffer::Declined, ..with_robot("http") }), 19);
        assert_eq!(version(with_robot(FILE_WORD)), 18);
        assert_eq!(version(SiteReport { robots: Vec::new(), ..with_robot("http") }), 18);
        assert_eq!(version(with_robot("http")), 17);
    }

    #[test]
    fn report_without_an_offer_comes_from_an_earlier_release() {
        let report = SiteReport { hub: HubOffer::Declined, ..SiteReport::default() };
        assert_eq!(*Frame::Report(report.clone()).encode().unwrap(), [1, 1, 0, 0, 0, 0, 2, 0, 0, 0]);
        assert_eq!(SiteReport::decode(&[1, 1, 0, 0, 0, 0, 2, 0]).unwrap(), report);
        assert_eq!(SiteReport::decode(&[1, 1, 0, 0, 0, 0]).unwrap().hub, HubOffer::Unsupported);
    }

    #[test]
    fn version_is_1_and_further_bytes_are_ignored() {
        assert_eq!(FORMAT.encode(&300_u32).unwrap(), [1, 0xac, 0x02]);
        assert_eq!(FORMAT.decode::<u32>(&[1, 0xac, 0x02, 7]).unwrap(), 300);
    }
}
