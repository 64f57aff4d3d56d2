//! The frames of AMQP 0-9-1 that sending and receiving messages needs. Pure.

use bytes::{Buf, Bytes, BytesMut};

/// Largest frame of either side, bytes. The broker may request a smaller limit.
pub(super) const FRAME_BYTES_MAX: usize = 128 * 1024;
/// Every broker accepts frames of this size, bytes.
const FRAME_BYTES_MIN: usize = 4096;
/// Bytes of a frame around its content: seven before it and one after.
const FRAME_BYTES_AROUND: usize = 8;
/// A heartbeat frame.
pub(super) const HEARTBEAT_FRAME: &[u8] = &[HEARTBEAT, 0, 0, 0, 0, 0, 0, FRAME_END];
const FRAME_END: u8 = 0xCE;
/// Most headers of a message that are read.
const HEADERS_MAX: usize = 256;

const METHOD: u8 = 1;
const HEADER: u8 = 2;
const BODY: u8 = 3;
const HEARTBEAT: u8 = 8;
/// Class of the methods for messages.
const BASIC: u16 = 60;

/// Class and number of a method.
pub(super) type Name = (u16, u16);

/// A frame from the broker.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum Frame {
    Method { name: Name, arguments: Bytes },
    Header { bytes: u64, headers: Vec<(String, String)>, correlation_id: Option<String> },
    Body(Bytes),
    Heartbeat,
}

/// Takes the next complete frame from `input`. The error describes an invalid frame.
pub(super) fn take_frame(input: &mut BytesMut) -> Result<Option<Frame>, String> {
    let mut head = Reader(input);
    let (Some(kind), Some(_channel), Some(length)) = (head.byte(), head.short(), head.long()) else { return Ok(None) };
    let length = length as usize;
    if input.starts_with(b"AMQP") || length + FRAME_BYTES_AROUND > FRAME_BYTES_MAX {
        return Err("the server does not support AMQP 0-9-1".to_owned());
    }
    if input.len() < length + FRAME_BYTES_AROUND {
        return Ok(None);
    }
    input.advance(FRAME_BYTES_AROUND - 1);
    let content = input.split_to(length).freeze();
    let is_valid = input.get_u8() == FRAME_END;
    let frame = match kind {
        METHOD => read_method(content),
        HEADER => read_header(&content),
        BODY => Some(Frame::Body(content)),
        HEARTBEAT => Some(Frame::Heartbeat),
        _ => None,
    };
    frame.filter(|_| is_valid).map(Some).ok_or_else(|| format!("the broker sent an invalid frame of type {kind}"))
}

fn read_method(content: Bytes) -> Option<Frame> {
    let mut reader = Reader(&content);
    let name = (reader.short()?, reader.short()?);
    Some(Frame::Method { name, arguments: content.slice(4..) })
}

fn read_header(content: &[u8]) -> Option<Frame> {
    let mut reader = Reader(content);
    let (_class, _weight, bytes, present) = (reader.short()?, reader.short()?, reader.long_long()?, reader.short()?);
    let has = |bit: u32| present & (1 << bit) != 0;
    // The order is: content type, encoding, headers, delivery mode, priority, correlation id. The rest is not needed.
    for _ in [15, 14].into_iter().filter(|bit| has(*bit)) {
        reader.text()?;
    }
    let headers = if has(13) { reader.table()? } else { Vec::new() };
    for _ in [12, 11].into_iter().filter(|bit| has(*bit)) {
        reader.byte()?;
    }
    let correlation_id = if has(10) { Some(reader.text()?) } else { None };
    Some(Frame::Header { bytes, headers, correlation_id })
}

/// Reads arguments in order. Returns `None` at the end.
pub(super) struct Reader<'a>(pub(super) &'a [u8]);

impl Reader<'_> {
    fn take(&mut self, length: usize) -> Option<&[u8]> {
        let (taken, rest) = self.0.split_at_checked(length)?;
        self.0 = rest;
        Some(taken)
    }

    pub(super) fn byte(&mut self) -> Option<u8> {
        self.take(1).map(|bytes| bytes[0])
    }

    pub(super) fn short(&mut self) -> Option<u16> {
        Some(u16::from_be_bytes(self.take(2)?.try_into().ok()?))
    }

    pub(super) fn long(&mut self) -> Option<u32> {
        Some(u32::from_be_bytes(self.take(4)?.try_into().ok()?))
    }

    pub(super) fn long_long(&mut self) -> Option<u64> {
        Some(u64::from_be_bytes(self.take(8)?.try_into().ok()?))
    }

    /// A short text.
    pub(super) fn text(&mut self) -> Option<String> {
        let length = self.byte()?;
        Some(String::from_utf8_lossy(self.take(usize::from(length))?).into_owned())
    }

    fn sized(&mut self) -> Option<&[u8]> {
        let length = self.long()?;
        self.take(length as usize)
    }

    /// The texts, numbers and booleans in a table, as text.
    fn table(&mut self) -> Option<Vec<(String, String)>> {
        let mut table = Reader(self.sized()?);
        let mut members = Vec::new();
        while !table.0.is_empty() && members.len() < HEADERS_MAX {
            let (name, kind) = (table.text()?, table.byte()?);
            let value = match kind {
                b'S' => Some(String::from_utf8_lossy(table.sized()?).into_owned()),
                b't' => Some((table.byte()? != 0).to_string()),
                b'b' => Some((table.byte()? as i8).to_string()),
                b'B' => Some(table.byte()?.to_string()),
                b's' | b'U' => Some((table.short()? as i16).to_string()),
                b'u' => Some(table.short()?.to_string()),
                b'I' => Some((table.long()? as i32).to_string()),
                b'i' => Some(table.long()?.to_string()),
                b'l' | b'L' => Some((table.long_long()? as i64).to_string()),
                b'T' => Some(table.long_long()?.to_string()),
                b'f' => Some(f32::from_bits(table.long()?).to_string()),
                b'd' => Some(f64::from_bits(table.long_long()?).to_string()),
                b'D' => table.take(5).map(|_| None)?,
                b'A' | b'F' | b'x' => table.sized().map(|_| None)?,
                b'V' => None,
                _ => return None,
            };
            members.extend(value.map(|value| (name, value)));
        }
        Some(members)
    }
}

/// Writes a method and its arguments in order.
pub(super) struct Method {
    content: Vec<u8>,
    /// Whether every text is within its limit.
    fits: bool,
}

impl Method {
    pub(super) fn new((class, number): Name) -> Self {
        Self { content: Vec::new(), fits: true }.short(class).short(number)
    }

    fn bytes(mut self, bytes: &[u8]) -> Self {
        self.content.extend_from_slice(bytes);
        self
    }

    pub(super) fn byte(self, value: u8) -> Self {
        self.bytes(&[value])
    }

    pub(super) fn short(self, value: u16) -> Self {
        self.bytes(&value.to_be_bytes())
    }

    pub(super) fn long(self, value: u32) -> Self {
        self.bytes(&value.to_be_bytes())
    }

    pub(super) fn long_long(self, value: u64) -> Self {
        self.bytes(&value.to_be_bytes())
    }

    /// A short text: at most 255 bytes.
    pub(super) fn text(mut self, text: &str) -> Self {
        match u8::try_from(text.len()) {
            Ok(length) => self.byte(length).bytes(text.as_bytes()),
            Err(_) => {
                self.fits = false;
                self
            }
        }
    }

    pub(super) fn sized(mut self, bytes: &[u8]) -> Self {
        match u32::try_from(bytes.len()) {
            Ok(length) => self.long(length).bytes(bytes),
            Err(_) => {
                self.fits = false;
                self
            }
        }
    }

    /// A table of texts.
    pub(super) fn table(self, members: &[(String, String)]) -> Self {
        let table = Self { content: Vec::new(), fits: true };
        let table =
            members.iter().fold(table, |table, (name, value)| table.text(name).byte(b'S').sized(value.as_bytes()));
        let fits = self.fits && table.fits;
        Self { fits, ..self.sized(&table.content) }
    }

    /// The method as a frame. Methods for the connection itself use channel 0.
    pub(super) fn frame(&self, channel: u16) -> Result<Vec<u8>, String> {
        match self.fits && self.content.len() + FRAME_BYTES_AROUND <= FRAME_BYTES_MAX {
            true => Ok(frame(METHOD, channel, &self.content)),
            false => Err("a name or the headers are too long for AMQP".to_owned()),
        }
    }
}

fn frame(kind: u8, channel: u16, content: &[u8]) -> Vec<u8> {
    let mut frame = vec![kind];
    frame.extend_from_slice(&channel.to_be_bytes());
    frame.extend_from_slice(&(content.len() as u32).to_be_bytes());
    frame.extend_from_slice(content);
    frame.push(FRAME_END);
    frame
}

/// The limits of a connection.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Limits {
    /// Largest frame, bytes.
    pub(super) frame_bytes: usize,
    /// Both sides must send something within this time, seconds.
    pub(super) heartbeat_s: u16,
}

impl Limits {
    /// The smaller values of those that the broker offers and our own. An offer of 0 means no limit.
    pub(super) fn negotiate(offered: &[u8], own_heartbeat_s: u16) -> Option<Self> {
        let mut offered = Reader(offered);
        let (_channels, frame_bytes, heartbeat_s) = (offered.short()?, offered.long()? as usize, offered.short()?);
        Some(Self {
            frame_bytes: match frame_bytes {
                0 => FRAME_BYTES_MAX,
                bytes => bytes.clamp(FRAME_BYTES_MIN, FRAME_BYTES_MAX),
            },
            heartbeat_s: if heartbeat_s == 0 { own_heartbeat_s } else { heartbeat_s.min(own_heartbeat_s) },
        })
    }
}

/// The frames of a message, which follow the method that publishes it. The broker stores the message on disk.
pub(super) fn content(
    channel: u16,
    payload: &[u8],
    headers: &[(String, String)],
    frame_bytes_max: usize,
) -> Result<Vec<u8>, String> {
    const HEADERS_AND_DELIVERY_MODE: u16 = 1 << 13 | 1 << 12;
    const ON_DISK: u8 = 2;
    let header = Method::new((BASIC, 0)).long_long(payload.len() as u64).short(HEADERS_AND_DELIVERY_MODE);
    let header = header.table(headers).byte(ON_DISK);
    // A header frame differs from a method frame only in its type.
    let mut frames = header.frame(channel)?;
    if frames.len() > frame_bytes_max {
        return Err(format!("the headers are too long: the broker accepts frames of up to {frame_bytes_max} bytes"));
    }
    frames[0] = HEADER;
    for part in payload.chunks(frame_bytes_max - FRAME_BYTES_AROUND) {
        frames.extend(frame(BODY, channel, part));
    }
    Ok(frames)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn written_frames_are_read_byte_by_byte() {
        let headers = vec![("a".to_owned(), "é".to_owned())];
        let method = Method::new((60, 60)).text("tag").long_long(7);
        let mut written = method.frame(1).unwrap();
        written.extend(content(1, b"xyz", &headers, FRAME_BYTES_MAX).unwrap());
        written.extend(HEARTBEAT_FRAME);
        let (mut input, mut frames) = (BytesMut::new(), Vec::new());
        for byte in written {
            input.extend_from_slice(&[byte]);
            frames.extend(take_frame(&mut input).unwrap());
        }
        let arguments = Bytes::from_static(b"\x03tag\0\0\0\0\0\0\0\x07");
        let expected = [
            Frame::Method { name: (60, 60), arguments },
            Frame::Header { bytes: 3, headers, correlation_id: None },
            Frame::Body(Bytes::from_static(b"xyz")),
            Frame::Heartbeat,
        ];
        assert_eq!(frames, expected);
    }

    #[test]
    fn smaller_offer_of_the_broker_applies() {
        for (offered, frame_bytes, heartbeat_s) in [
            ((0, 0), FRAME_BYTES_MAX, 60),
            ((131_072, 60), FRAME_BYTES_MAX, 60),
            ((8192, 10), 8192, 10),
            ((1_000_000, 600), FRAME_BYTES_MAX, 60),
            ((1, 1), FRAME_BYTES_MIN, 1),
        ] {
            let tune = Method { content: Vec::new(), fits: true }.short(2047).long(offered.0).short(offered.1);
            let limits = Limits::negotiate(&tune.content, 60);
            assert_eq!(limits, Some(Limits { frame_bytes, heartbeat_s }), "{offered:?}");
        }
        assert_eq!(Limits::negotiate(&[0; 7], 60), None);
    }

    #[test]
    fn content_is_split_into_frames_of_the_limit() {
        let payload = vec![b'x'; 10_000];
        let mut written = BytesMut::from(&content(1, &payload, &[], 4096).unwrap()[..]);
        let mut parts = Vec::new();
        while let Some(frame) = take_frame(&mut written).unwrap() {
            if let Frame::Body(part) = frame {
                parts.push(part.len());
            }
        }
        assert_eq!(parts, [4088, 4088, 1824]);
        let long = [("a".to_owned(), "x".repeat(4096))];
        assert!(content(1, b"", &long, 4096).unwrap_err().contains("4096"));
    }

    #[test]
    fn header_with_other_properties_is_read() {
        let table = b"\x01nI\xff\xff\xff\xff\x01tF\0\0\0\x02\x01a\x01bt\x01";
        let header = Method::new((BASIC, 0)).long_long(0).short(0b1010_1100_1000_0000).text("text/plain").sized(table);
        let header = header.byte(9).text("id").text("not read");
        let headers = [("n", "-1"), ("b", "true")].map(|(name, value)| (name.to_owned(), value.to_owned()));
        let expected = Frame::Header { bytes: 0, headers: headers.into(), correlation_id: Some("id".to_owned()) };
        assert_eq!(read_header(&header.content), Some(expected));
    }

    #[test]
    fn invalid_frames_are_rejected() {
        for output in
            [&b"AMQP\0\0\x09\x01"[..], b"HTTP/1.1 400", b"\x01\0\0\0\0\0\x01\x00\xCE", b"\x08\0\0\0\0\0\0\x00"]
        {
            assert!(take_frame(&mut BytesMut::from(output)).is_err(), "{output:?}");
        }
        assert!(Method::new((1, 1)).text(&"x".repeat(256)).frame(0).is_err());
    }
}
