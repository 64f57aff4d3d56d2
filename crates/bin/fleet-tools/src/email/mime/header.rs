//! Separates the header of a part from its body.
//!
//! A stray line is one that neither begins nor continues a field. Either the sender has broken a long field without
//! indenting the rest, or the blank line before the body is missing.

use std::ops::Range;

use mail_parser::HeaderName;

use super::{Field, lines, without_line_end};

#[derive(Default)]
pub(super) struct Header<'a> {
    bytes: &'a [u8],
    /// The MIME fields, with the positions of their values.
    fields: Vec<(HeaderName<'a>, Range<usize>)>,
    first_stray_line: Option<usize>,
    /// The first stray line after the last field that has a standard name or one with `X-`.
    doubtful_line: Option<usize>,
    after_blank_line: Option<usize>,
}

impl<'a> Header<'a> {
    pub(super) fn parse(bytes: &'a [u8]) -> Self {
        let mut header = Self { bytes, ..Self::default() };
        for (start, line) in lines(bytes) {
            let end = start + line.len();
            if without_line_end(line).is_empty() {
                header.after_blank_line = Some(end);
                break;
            } else if continues_field(&bytes[..start], line) {
                if let Some((_, value)) = header.fields.last_mut().filter(|(_, value)| value.end == start) {
                    value.end = end;
                }
            } else if let Some((name, length)) = field_name(line) {
                if !name.is_other() || matches!(line, [b'X' | b'x', b'-', ..]) {
                    header.doubtful_line = None;
                }
                if name.is_mime_header() {
                    header.fields.push((name, start + length..end));
                }
            } else {
                header.first_stray_line.get_or_insert(start);
                header.doubtful_line.get_or_insert(start);
            }
        }
        header
    }

    /// Of a repeated field, the last one counts. But after a stray line, a repeat may belong to an inner part.
    pub(super) fn field(&self, wanted: &HeaderName<'a>) -> Field {
        let mut values = self.fields.iter().filter(|(name, _)| name == wanted).map(|(_, value)| value.clone());
        let own_end = self.first_stray_line.unwrap_or(self.bytes.len());
        let value = values.clone().rfind(|value| value.end <= own_end).or_else(|| values.next());
        Field::parse(&self.bytes[value.unwrap_or_default()])
    }

    /// The body, and the reason if its start is a guess.
    pub(super) fn body(&self, media_type: &str, encoding: &str) -> (&'a [u8], Option<&'static str>) {
        let bytes = self.bytes;
        // A stray line may be the first boundary, and anything before that is ignored.
        if let Some(stray) = self.first_stray_line.filter(|_| media_type.starts_with("multipart/")) {
            return (&bytes[stray..], None);
        }
        let doubt = Some("a line of its header is not a field, so its start is uncertain");
        let (start, damage) = match (self.doubtful_line, self.after_blank_line) {
            (None, end) => (end.unwrap_or(bytes.len()), None),
            (Some(0), _) => (0, None),
            (Some(stray), None) => (stray, None),
            (Some(stray), Some(end)) if bytes[end..].trim_ascii().is_empty() => (stray, doubt),
            // Base64 has no blank lines, so the data cannot begin earlier.
            (Some(_), Some(end)) => (end, doubt.filter(|_| encoding != "base64")),
        };
        (&bytes[start..], damage)
    }
}

/// A parameter after a semicolon continues its field even if it is not indented.
fn continues_field(before: &[u8], line: &[u8]) -> bool {
    let is_indented = matches!(line, [b' ' | b'\t', ..]);
    let is_parameter = line.iter().find(|byte| matches!(byte, b'=' | b':')) == Some(&b'=');
    is_indented && !before.is_empty() || is_parameter && before.trim_ascii_end().ends_with(b";")
}

/// The name of the field that begins in `line`, and its length with the colon.
fn field_name(line: &[u8]) -> Option<(HeaderName<'_>, usize)> {
    let colon = line.iter().position(|byte| *byte == b':')?;
    let name = std::str::from_utf8(line[..colon].trim_ascii_end()).ok()?;
    let is_name = !name.is_empty() && name.bytes().all(|byte| byte.is_ascii_graphic());
    is_name.then(|| (HeaderName::parse(name).unwrap_or(HeaderName::Other(name.into())), colon + 1))
}
