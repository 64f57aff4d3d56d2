//! Assembles messages from pieces. Bounded: a message that does not fit is discarded completely and rejected.

use std::collections::BTreeMap;

use bytes::Bytes;
use fleet_store::Payload;

use super::frame::{CallNumber, Part, Piece};
use super::protocol::MESSAGE_BYTES_MAX;

/// Most bytes of all incomplete messages.
const INCOMPLETE_BYTES_MAX: usize = 16 * 1024 * 1024;
/// Most incomplete messages; more than the calls of both sides.
const INCOMPLETE_MAX: usize = 512;

/// The result of a piece.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum PieceResult {
    /// More pieces are missing.
    Incomplete,
    /// The message is complete.
    Complete(Payload),
    /// The message is complete but was discarded for lack of space.
    Discarded,
    /// The other side exceeded a limit of the protocol.
    Violation(&'static str),
}

/// Identifies a message: whether it is a request, and the call.
type MessageId = (bool, CallNumber);

/// Incomplete messages of a link.
#[derive(Debug, Default)]
pub(super) struct Inbox {
    /// `None` for a discarded message.
    incomplete: BTreeMap<MessageId, Option<Vec<u8>>>,
    bytes: usize,
}

impl Inbox {
    /// Adds a piece.
    pub(super) fn take(&mut self, piece: &Piece) -> PieceResult {
        let name = (matches!(piece.part, Part::Ask(_)), piece.call);
        if !self.incomplete.contains_key(&name) {
            if piece.is_last {
                return PieceResult::Complete(piece.bytes.clone());
            }
            if self.incomplete.len() >= INCOMPLETE_MAX {
                return PieceResult::Violation("too many unfinished messages");
            }
        }
        let part = self.incomplete.entry(name).or_insert_with(|| Some(Vec::new()));
        let added = piece.bytes.as_slice();
        match part {
            Some(bytes) if bytes.len() + added.len() > MESSAGE_BYTES_MAX => {
                return PieceResult::Violation("a message is too long");
            }
            Some(bytes) if self.bytes + added.len() > INCOMPLETE_BYTES_MAX => {
                self.bytes -= bytes.len();
                *part = None;
            }
            Some(bytes) => {
                bytes.extend_from_slice(added);
                self.bytes += added.len();
            }
            None => {}
        }
        if !piece.is_last {
            return PieceResult::Incomplete;
        }
        match self.incomplete.remove(&name).flatten() {
            Some(bytes) => {
                self.bytes -= bytes.len();
                PieceResult::Complete(Payload(Bytes::from(bytes)))
            }
            None => PieceResult::Discarded,
        }
    }

    /// Drops the incomplete request of a call.
    pub(super) fn drop_request(&mut self, call: CallNumber) {
        self.drop_message((true, call));
    }

    /// Drops the incomplete response to a call of this side.
    pub(super) fn drop_response(&mut self, call: CallNumber) {
        self.drop_message((false, call));
    }

    fn drop_message(&mut self, name: MessageId) {
        if let Some(Some(bytes)) = self.incomplete.remove(&name) {
            self.bytes -= bytes.len();
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::ports::SiteTopic;

    fn piece(call: CallNumber, bytes: &[u8], is_last: bool) -> Piece {
        Piece { call, part: Part::Ask(SiteTopic::Catalog), is_last, bytes: Payload::from(bytes.to_vec()) }
    }

    #[test]
    fn pieces_of_several_messages_are_assembled() {
        let mut inbox = Inbox::default();
        assert_eq!(inbox.take(&piece(1, b"ab", false)), PieceResult::Incomplete);
        assert_eq!(inbox.take(&piece(2, b"x", true)), PieceResult::Complete(Payload::from("x")));
        let answer = Piece { part: Part::Answer, ..piece(1, b"other", true) };
        assert_eq!(
            inbox.take(&answer),
            PieceResult::Complete(Payload::from("other")),
            "a call of the other side with the same number"
        );
        assert_eq!(inbox.take(&piece(1, b"cd", true)), PieceResult::Complete(Payload::from("abcd")));
        assert_eq!((inbox.bytes, inbox.incomplete.len()), (0, 0));
    }

    #[test]
    fn oversized_message_is_discarded_and_frees_its_space() {
        let mut inbox = Inbox::default();
        let chunk = vec![0; MESSAGE_BYTES_MAX];
        let full = INCOMPLETE_BYTES_MAX / MESSAGE_BYTES_MAX;
        for call in 0..full {
            assert_eq!(inbox.take(&piece(call as u64, &chunk, false)), PieceResult::Incomplete);
        }
        assert_eq!(inbox.take(&piece(99, b"y", false)), PieceResult::Incomplete);
        assert_eq!(inbox.take(&piece(99, b"z", true)), PieceResult::Discarded);
        assert_eq!(inbox.take(&piece(0, b"", true)), PieceResult::Complete(Payload::from(chunk.clone())));
        assert_eq!(inbox.take(&piece(99, b"y", false)), PieceResult::Incomplete);
        assert_eq!(inbox.take(&piece(99, b"z", true)), PieceResult::Complete(Payload::from("yz")));
        inbox.drop_request(1);
        assert_eq!(inbox.bytes, (full - 2) * MESSAGE_BYTES_MAX);
    }

    #[test]
    fn endless_message_is_a_violation() {
        let mut inbox = Inbox::default();
        assert_eq!(inbox.take(&piece(1, &vec![0; MESSAGE_BYTES_MAX], false)), PieceResult::Incomplete);
        assert!(matches!(inbox.take(&piece(1, b"1", false)), PieceResult::Violation(_)));
    }
}
