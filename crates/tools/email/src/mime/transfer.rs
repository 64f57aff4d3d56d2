//! Removes the transfer encoding of a part. Damaged input gives the bytes that can be recovered, and the reason for doubt.

use std::borrow::Cow;

use mail_parser::Encoding;

use super::{lines, without_line_end};

pub(crate) struct Decoded<'a> {
    pub(crate) bytes: Cow<'a, [u8]>,
    /// Why the bytes may differ from those that were sent.
    pub(crate) damage: Option<&'static str>,
}

pub(super) fn decode<'a>(encoding: &str, body: &'a [u8]) -> Decoded<'a> {
    let unchanged = |damage| Decoded { bytes: body.into(), damage };
    match encoding {
        "base64" => base64(body),
        "quoted-printable" => quoted_printable(body),
        "uuencode" | "x-uuencode" | "uue" | "x-uue" => {
            uuencode(body).unwrap_or_else(|| unchanged(Some("its uuencoding has no `begin` line")))
        }
        "" | "7bit" | "7-bit" | "8bit" | "8-bit" | "binary" => {
            unchanged(has_lost_zeros(encoding, body).then_some("the server may have replaced its zero bytes"))
        }
        _ => unchanged(Some("its transfer encoding is unknown")),
    }
}

/// IMAP cannot carry zero bytes, and servers send 0x80 in their place. In text, that byte is usually a euro sign or a part
/// of a character, so it counts only in UTF-16 and in binary data.
fn has_lost_zeros(encoding: &str, body: &[u8]) -> bool {
    let is_utf16 = matches!(body, [0xff, 0xfe, ..] | [0xfe, 0xff, ..])
        || body.windows(3).any(|bytes| matches!(bytes, b"\r\x80\n" | b"\x80\r\x80"));
    let is_binary =
        encoding == "binary" && body.iter().any(|byte| byte.is_ascii_control() && !byte.is_ascii_whitespace());
    (is_utf16 || is_binary) && body.contains(&0x80) && !body.contains(&0)
}

/// Some senders pad each line. Other text after the padding, such as the footer of a mailing list, is not data.
fn base64(body: &[u8]) -> Decoded<'static> {
    let is_digit = |byte: &u8| byte.is_ascii_alphanumeric() || matches!(byte, b'+' | b'/');
    let (mut bytes, mut damage) = (Vec::new(), None);
    let mut chunks = body.split(|byte| *byte == b'=').peekable();
    while let Some(chunk) = chunks.next() {
        let digits: Vec<u8> = chunk.iter().copied().filter(is_digit).collect();
        let is_clean = chunk.iter().all(|byte| is_digit(byte) || byte.is_ascii_whitespace());
        let is_complete = digits.len().is_multiple_of(4) || digits.len() % 4 > 1 && chunks.peek().is_some();
        if !is_clean || !is_complete {
            damage = Some(if is_clean { "its Base64 is incomplete" } else { "its Base64 has invalid characters" });
            if !bytes.is_empty() {
                break;
            }
        }
        Encoding::Base64.decode_append(&digits, &mut bytes);
    }
    Decoded { bytes: bytes.into(), damage }
}

/// Line ends and the spaces before them stay as they are.
fn quoted_printable(body: &[u8]) -> Decoded<'static> {
    let (mut bytes, mut damage) = (Vec::with_capacity(body.len()), None);
    for (_, line) in lines(body) {
        let mut rest = line;
        while let Some((&byte, after)) = rest.split_first() {
            rest = after;
            if byte != b'=' {
                bytes.push(byte);
            } else if after.trim_ascii_start().is_empty() {
                break;
            } else if let [high, low, after @ ..] = after
                && let Some((high, low)) = char::from(*high).to_digit(16).zip(char::from(*low).to_digit(16))
            {
                bytes.push((high << 4 | low) as u8);
                rest = after;
            } else {
                damage = Some("its quoted-printable encoding has an invalid `=`");
                // The sender has not encoded this text, so the last sign of a run is no soft line break.
                let signs = after.iter().take_while(|next| **next == b'=').count();
                bytes.extend(std::iter::repeat_n(b'=', 1 + signs));
                rest = &after[signs..];
            }
        }
    }
    Decoded { bytes: bytes.into(), damage }
}

/// Each line has its number of bytes, and then six bits in each character.
fn uuencode(body: &[u8]) -> Option<Decoded<'static>> {
    let mut lines = lines(body).map(|(_, line)| without_line_end(line));
    lines.find(|line| line.starts_with(b"begin "))?;
    let (mut bytes, mut damage) = (Vec::new(), None);
    for line in lines {
        if line.trim_ascii() == b"end" {
            return Some(Decoded { bytes: bytes.into(), damage });
        }
        if !line.iter().all(|byte| (b' '..=b'`').contains(byte)) {
            damage = Some("its uuencoding has invalid characters");
        }
        // Spaces stand for zero, and mail servers remove them from the end of a line.
        let bits = |index: usize| line.get(index).map_or(0, |byte| byte.wrapping_sub(b' ') & 0x3f);
        bytes.extend((0..usize::from(bits(0))).map(|index| {
            let (digit, shift) = (1 + index / 3 * 4 + index % 3, 2 * (index % 3 + 1));
            (bits(digit) << shift) | (bits(digit + 1) >> (6 - shift))
        }));
    }
    Some(Decoded { bytes: bytes.into(), damage: Some("its uuencoding has no `end` line") })
}
