//! Messages between nodes on links, and their encoding: a format byte, then postcard. Malformed bytes cause an error
//! response, never a panic. Nodes reject unknown variants as unsupported.

use serde::{Deserialize, Serialize};

use fleet_core::encoding::{Format, Problem};
use fleet_core::limits::ACTOR_MESSAGE_BYTES_MAX;
use fleet_core::{Error, ErrorKind, NodeId};

/// The only format so far.
const FORMAT: Format = Format::extensible("a message of another node", 1);

/// A request to another node.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Request {
    /// The node's status.
    Status,
    /// Keeps a number that releases know and never send.
    Retired1(Retired),
    /// The same.
    Retired2(Retired),
    /// The same.
    Retired3(Retired),
    /// The same.
    Retired4(Retired),
    /// A question about the node's replicas of services, which `fleet-services` encodes.
    Services(Vec<u8>),
}

/// The response to a [`Request`].
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum LinkResponse {
    /// To [`Request::Status`].
    Status(Box<NodeStatus>),
    /// Keeps a number that releases know and never send.
    Retired1(Retired),
    /// The same.
    Retired2(Retired),
    /// The same.
    Retired3(Retired),
    /// To [`Request::Services`].
    Services(Vec<u8>),
}

/// The content of a message that cannot exist.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Retired {}

/// The current status of a node.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct NodeStatus {
    /// The node.
    pub node: NodeId,
    /// Its name.
    pub name: String,
    /// Uptime, milliseconds.
    pub uptime_ms: u64,
    /// Slots of its robot.
    pub slots: u32,
    /// Busy slots.
    pub slots_busy: u32,
    /// Whether it accepts no new jobs.
    pub is_draining: bool,
    /// Free disk space of its store, bytes.
    pub store_free_bytes: u64,
    /// Index of the last log entry it applied.
    pub applied_index: u64,
}

/// An encoded response.
#[derive(Debug, Serialize, Deserialize)]
enum Reply {
    Answered(LinkResponse),
    Refused { kind: ErrorKind, message: String },
}

impl Request {
    /// Encodes the request.
    pub(super) fn encode(&self) -> Result<Vec<u8>, Error> {
        encode(self, "encode a request to another node")
    }

    /// Decodes a request.
    pub(super) fn decode(bytes: &[u8]) -> Result<Self, Error> {
        decode(bytes, "decode a request of another node")
    }
}

/// Encodes a response or an error. If it cannot be encoded, it becomes an error that can.
pub(super) fn encode_reply(outcome: Result<LinkResponse, Error>) -> Vec<u8> {
    let refused = |error: Error| Reply::Refused { kind: error.kind, message: error.message };
    let reply = outcome.map_or_else(refused, Reply::Answered);
    encode(&reply, "encode a response to another node")
        .or_else(|error| encode(&refused(error), "encode an error to another node"))
        // An error without its message always fits; an empty reply counts as malformed.
        .unwrap_or_default()
}

/// Decodes a response.
pub(super) fn decode_reply(bytes: &[u8]) -> Result<LinkResponse, Error> {
    match decode(bytes, "decode a response of another node")? {
        Reply::Answered(answer) => Ok(answer),
        Reply::Refused { kind, message } => Err(Error::new(kind, message)),
    }
}

fn encode<T: Serialize>(value: &T, operation: &str) -> Result<Vec<u8>, Error> {
    let bytes = FORMAT.encode(value)?;
    if bytes.len() > ACTOR_MESSAGE_BYTES_MAX {
        let message = format!("{operation}: {} bytes exceed {ACTOR_MESSAGE_BYTES_MAX}", bytes.len());
        return Err(Error::new(ErrorKind::ResourceExhausted, message));
    }
    Ok(bytes)
}

fn decode<T: for<'de> Deserialize<'de>>(bytes: &[u8], operation: &str) -> Result<T, Error> {
    if bytes.len() > ACTOR_MESSAGE_BYTES_MAX {
        let message = format!("{operation}: {} bytes exceed {ACTOR_MESSAGE_BYTES_MAX}", bytes.len());
        return Err(Error::new(ErrorKind::ResourceExhausted, message));
    }
    FORMAT.decode(bytes).map_err(|error| match error.problem {
        // A later release may know more variants.
        Problem::Damaged(_) => {
            Error::new(ErrorKind::Unsupported, format!("{operation}: unknown kind")).with_source(error)
        }
        _ => error.into(),
    })
}

#[cfg(test)]
mod tests {
    use proptest::prelude::{any, proptest};

    use super::*;

    #[test]
    fn requests_and_responses_round_trip() {
        assert_eq!(Request::Status.encode().unwrap(), [1, 0], "as in all releases");
        assert_eq!(Request::decode(&[1, 0]).unwrap(), Request::Status);
        let status = LinkResponse::Status(Box::new(NodeStatus { name: "n".into(), ..NodeStatus::default() }));
        assert_eq!(decode_reply(&encode_reply(Ok(status.clone()))).unwrap(), status);
        let refused = decode_reply(&encode_reply(Err(Error::new(ErrorKind::NotFound, "no such job")))).unwrap_err();
        assert_eq!((refused.kind, refused.message.as_str()), (ErrorKind::NotFound, "no such job"));
    }

    #[test]
    fn oversized_message_is_rejected() {
        let status = NodeStatus { name: "n".repeat(ACTOR_MESSAGE_BYTES_MAX), ..NodeStatus::default() };
        let bytes = encode_reply(Ok(LinkResponse::Status(Box::new(status))));
        assert!(bytes.len() < 1_000);
        assert_eq!(decode_reply(&bytes).unwrap_err().kind, ErrorKind::ResourceExhausted);
        assert_eq!(decode_reply(&vec![1; ACTOR_MESSAGE_BYTES_MAX + 1]).unwrap_err().kind, ErrorKind::ResourceExhausted);
    }

    #[test]
    fn unknown_formats_and_kinds_are_unsupported() {
        assert_eq!(Request::decode(&[9, 0]).unwrap_err().kind, ErrorKind::Unsupported);
        assert_eq!(Request::decode(&[1, 99]).unwrap_err().kind, ErrorKind::Unsupported);
        assert_eq!(Request::decode(&[]).unwrap_err().kind, ErrorKind::InvalidInput);
    }

    proptest! {
        #[test]
        fn random_bytes_never_panic(mut bytes in proptest::collection::vec(any::<u8>(), 0..300)) {
            let _read_or_not = (Request::decode(&bytes), decode_reply(&bytes));
            if let Some(first) = bytes.first_mut() {
                *first = 1;
            }
            let _read_or_not = (Request::decode(&bytes), decode_reply(&bytes));
        }
    }
}
