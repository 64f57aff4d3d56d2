//! The frames of the NATS protocol. Pure.

use bytes::{Buf, Bytes, BytesMut};
use serde_json::Value;

use super::super::received::{MESSAGE_BYTES_MAX, Received};

/// Longest line of the protocol, bytes. The longest one is the `INFO` of a large cluster.
const LINE_BYTES_MAX: usize = 64 * 1024;
/// Largest headers of a message, bytes.
const HEADERS_BYTES_MAX: usize = 64 * 1024;

/// A frame from the server.
#[derive(Debug, PartialEq)]
pub(super) enum Frame {
    Info(Value),
    Message(Message),
    /// A message that is larger than permitted. This number of bytes must be skipped before the next frame.
    TooLarge {
        /// The number of its subscription.
        subscription: u64,
        reply: Option<String>,
        bytes: usize,
    },
    Ping,
    Pong,
    Ok,
    Error(String),
}

/// A message, or a status of JetStream.
#[derive(Debug, Default, PartialEq)]
pub(super) struct Message {
    /// The number of the subscription.
    pub(super) subscription: u64,
    /// The subject for a response.
    pub(super) reply: Option<String>,
    /// The status in the first line of the headers, such as `404 No Messages`. Messages have none.
    pub(super) status: Option<String>,
    pub(super) content: Received,
}

/// The line before a message: `MSG SUBJECT SUBSCRIPTION [REPLY] BYTES` or
/// `HMSG SUBJECT SUBSCRIPTION [REPLY] HEADER-BYTES BYTES`.
struct Head {
    subscription: u64,
    reply: Option<String>,
    header_bytes: usize,
    bytes: usize,
}

impl Head {
    fn read(command: &str, line: &str) -> Option<Self> {
        let mut words: Vec<&str> = line.split_ascii_whitespace().collect();
        let bytes = words.pop()?.parse().ok()?;
        let header_bytes = if command == "HMSG" { words.pop()?.parse().ok()? } else { 0 };
        let (subscription, reply) = match words.as_slice() {
            [_subject, subscription] => (subscription, None),
            [_subject, subscription, reply] => (subscription, Some((*reply).to_owned())),
            _ => return None,
        };
        let subscription = subscription.parse().ok()?;
        (header_bytes <= bytes).then_some(Self { subscription, reply, header_bytes, bytes })
    }
}

/// Takes the next complete frame from `input`. The error describes an invalid frame.
pub(super) fn take_frame(input: &mut BytesMut) -> Result<Option<Frame>, String> {
    let unknown = || "the server is not a NATS server: it sent an unknown frame".to_owned();
    let Some(end) = input.windows(2).position(|pair| pair == b"\r\n") else {
        return if input.len() > LINE_BYTES_MAX { Err(unknown()) } else { Ok(None) };
    };
    let line = std::str::from_utf8(&input[..end]).map_err(|_| unknown())?;
    let (command, rest) = line.split_once([' ', '\t']).unwrap_or((line, ""));
    let frame = match command.to_ascii_uppercase().as_str() {
        "INFO" => Frame::Info(serde_json::from_str(rest).map_err(|_| unknown())?),
        "PING" => Frame::Ping,
        "PONG" => Frame::Pong,
        "+OK" => Frame::Ok,
        "-ERR" => Frame::Error(rest.trim_matches('\'').to_owned()),
        command @ ("MSG" | "HMSG") => {
            let Head { subscription, reply, header_bytes, bytes } = Head::read(command, rest).ok_or_else(unknown)?;
            if header_bytes > HEADERS_BYTES_MAX || bytes - header_bytes > MESSAGE_BYTES_MAX {
                input.advance(end + 2);
                return Ok(Some(Frame::TooLarge { subscription, reply, bytes: bytes.saturating_add(2) }));
            }
            if input.len() < end + 2 + bytes + 2 {
                return Ok(None);
            }
            input.advance(end + 2);
            let mut payload = input.split_to(bytes).freeze();
            input.advance(2);
            let (status, headers) = read_headers(&payload.split_to(header_bytes));
            let content = Received { payload, headers, correlation_id: None, error: None };
            return Ok(Some(Frame::Message(Message { subscription, reply, status, content })));
        }
        _ => return Err(unknown()),
    };
    input.advance(end + 2);
    Ok(Some(frame))
}

/// The status in the first line, and the headers: `NAME: VALUE`, one per line after it.
fn read_headers(headers: &Bytes) -> (Option<String>, Vec<(String, String)>) {
    let headers = String::from_utf8_lossy(headers);
    let mut lines = headers.split("\r\n");
    let status = lines.next().and_then(|line| line.split_once(' ')).map(|(_, status)| status.trim().to_owned());
    let pairs = lines.filter_map(|line| line.split_once(':'));
    let pairs = pairs.map(|(name, value)| (name.to_owned(), value.trim().to_owned())).collect();
    (status.filter(|status| !status.is_empty()), pairs)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn frames_are_read_byte_by_byte() {
        let output = b"PING\r\nMSG a.b 1 5\r\nab\r\nc\r\nHMSG a 1 77 18 20\r\nNATS/1.0\r\nk: v\r\n\r\nxy\r\n\
            HMSG a 2 28 28\r\nNATS/1.0 404 No Messages\r\n\r\n\r\n-ERR 'Gone'\r\n";
        let message = |payload: &'static [u8], headers: &[(&str, &str)]| {
            let headers = headers.iter().map(|(name, value)| ((*name).to_owned(), (*value).to_owned())).collect();
            Received { payload: Bytes::from_static(payload), headers, correlation_id: None, error: None }
        };
        let expected = [
            Frame::Ping,
            Frame::Message(Message { subscription: 1, content: message(b"ab\r\nc", &[]), ..Message::default() }),
            Frame::Message(Message {
                subscription: 1,
                reply: Some("77".to_owned()),
                content: message(b"xy", &[("k", "v")]),
                ..Message::default()
            }),
            Frame::Message(Message {
                subscription: 2,
                status: Some("404 No Messages".to_owned()),
                ..Message::default()
            }),
            Frame::Error("Gone".to_owned()),
        ];
        let (mut input, mut frames) = (BytesMut::new(), Vec::new());
        for byte in output {
            input.extend_from_slice(&[*byte]);
            frames.extend(take_frame(&mut input).unwrap());
        }
        assert_eq!(frames, expected);
        assert!(input.is_empty());
    }

    #[test]
    fn too_large_message_is_reported_before_it_arrives() {
        let mut input = BytesMut::from("MSG a 1 reply 999999999\r\nxxx");
        let expected = Frame::TooLarge { subscription: 1, reply: Some("reply".to_owned()), bytes: 1_000_000_001 };
        assert_eq!(take_frame(&mut input), Ok(Some(expected)));
        assert_eq!(input, "xxx");
    }

    #[test]
    fn invalid_frames_are_rejected() {
        for output in ["HTTP/1.1 400\r\n", "MSG a 1 x\r\n", "MSG a\r\n", "HMSG a 1 9 8\r\n", "INFO {\r\n"] {
            assert!(take_frame(&mut BytesMut::from(output)).is_err(), "{output}");
        }
        assert!(take_frame(&mut BytesMut::from(&[b'x'; LINE_BYTES_MAX + 1][..])).is_err());
    }
}
