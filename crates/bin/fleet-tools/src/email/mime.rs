//! The MIME structure of a message. A part is a slice of the received bytes, so nothing converts its content.
//!
//! `mail-parser` is not used here: it converts text attachments to UTF-8, and ends a part wherever its content contains
//! the boundary, also inside a line.

mod field;
mod header;
mod transfer;

use mail_parser::HeaderName;

pub(super) use self::field::Field;
use self::header::Header;
pub(super) use self::transfer::Decoded;

/// A message, or one part of a multipart body.
pub(super) struct Part<'a> {
    pub(super) content_type: Field,
    pub(super) disposition: Field,
    encoding: Field,
    pub(super) body: &'a [u8],
    /// Why the body may begin at the wrong line.
    damage: Option<&'static str>,
}

/// The parts of a multipart body, each with its header.
pub(super) struct Multipart<'a> {
    pub(super) parts: Vec<&'a [u8]>,
    /// Without a closing boundary, the last part may be incomplete.
    pub(super) is_closed: bool,
    /// Whether parts follow a closing boundary. This happens if a nested body has the same boundary.
    pub(super) is_reopened: bool,
}

impl<'a> Part<'a> {
    pub(super) fn parse(bytes: &'a [u8]) -> Self {
        let header = Header::parse(bytes);
        let content_type = header.field(&HeaderName::ContentType);
        let encoding = header.field(&HeaderName::ContentTransferEncoding);
        let (body, damage) = header.body(&content_type.value, &encoding.value);
        Self { content_type, disposition: header.field(&HeaderName::ContentDisposition), encoding, body, damage }
    }

    /// The name that the sender has given to the file.
    pub(super) fn file_name(&self) -> Option<String> {
        self.disposition.text("filename").or_else(|| self.content_type.text("name"))
    }

    /// The body without its transfer encoding.
    pub(super) fn decode(&self) -> Decoded<'a> {
        let Decoded { bytes, damage } = transfer::decode(&self.encoding.value, self.body);
        Decoded { bytes, damage: damage.or(self.damage) }
    }

    /// Splits the body at the lines that consist of its boundary. It stops after `parts_max` parts.
    pub(super) fn split(&self, parts_max: usize) -> Option<Multipart<'a>> {
        let boundary = self.content_type.bytes("boundary")?;
        let (mut parts, mut open, mut is_reopened) = (Vec::new(), None, false);
        for (start, line) in lines(self.body) {
            let rest = line.strip_prefix(b"--").and_then(|line| line.strip_prefix(boundary.trim_ascii_end()));
            let is_closing = match rest.map(<[u8]>::trim_ascii_end) {
                Some(b"") => false,
                Some(b"--") => true,
                _ => continue,
            };
            match open {
                // The line end before a boundary belongs to the boundary.
                Some(from) if from < start => parts.push(without_line_end(&self.body[from..start])),
                Some(_) => {}
                None => is_reopened |= !is_closing && !parts.is_empty(),
            }
            open = (!is_closing && parts.len() < parts_max).then_some(start + line.len());
            if parts.len() >= parts_max {
                break;
            }
        }
        // Some senders end with an ordinary boundary.
        let last = open.map(|from| without_line_end(&self.body[from..])).filter(|last| !last.trim_ascii().is_empty());
        parts.extend(last);
        (!parts.is_empty()).then_some(Multipart { parts, is_closed: last.is_none(), is_reopened })
    }
}

/// Each line with its offset and its line end.
fn lines(bytes: &[u8]) -> impl Iterator<Item = (usize, &[u8])> {
    let with_offset = |offset: &mut usize, line| Some((std::mem::replace(offset, *offset + <[u8]>::len(line)), line));
    bytes.split_inclusive(|byte| *byte == b'\n').scan(0, with_offset)
}

fn without_line_end(bytes: &[u8]) -> &[u8] {
    bytes.strip_suffix(b"\r\n").or_else(|| bytes.strip_suffix(b"\n")).unwrap_or(bytes)
}
