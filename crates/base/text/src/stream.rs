//! The same rule for bytes that arrive in pieces, such as the output of a program.
//!
//! The result is bytes again, because a log must show what is not text too. They are UTF-8 exactly if the input was valid, so
//! [`crate::decode`] can judge them later.

use encoding_rs::{Decoder, DecoderResult};

use crate::Encoding;

const MARKS: [&[u8]; 3] = [b"\xEF\xBB\xBF", b"\xFF\xFE", b"\xFE\xFF"];
/// Stands for bytes that are not valid in their encoding. UTF-8 never has it.
const INVALID: u8 = 0xFF;

/// Converts a stream to UTF-8 without a byte order mark.
pub struct Transcoder(Stage);

enum Stage {
    /// The stated encoding, and the first bytes, which may still become a mark.
    Start(Encoding, Vec<u8>),
    Unchanged,
    /// Each byte is a character.
    Bytewise(Encoding),
    Decoding(Decoder),
}

impl Transcoder {
    /// For a stream in the encoding of its mark, else in the `stated` one, else in UTF-8.
    #[must_use]
    pub fn new(stated: Option<Encoding>) -> Self {
        Self(Stage::Start(stated.unwrap_or(Encoding::UTF_8), Vec::new()))
    }

    /// Adds `bytes`, and returns what is complete. After the last bytes, that is all the rest.
    pub fn push(&mut self, bytes: &[u8], is_last: bool) -> Vec<u8> {
        match &mut self.0 {
            Stage::Start(stated, start) => {
                start.extend_from_slice(bytes);
                if !is_last && MARKS.iter().any(|mark| mark.len() > start.len() && mark.starts_with(start)) {
                    return Vec::new();
                }

                let start = std::mem::take(start);
                let (encoding, rest) = Encoding::of_mark(&start).unwrap_or((*stated, &start));
                self.0 = match encoding.decoder() {
                    _ if encoding == Encoding::UTF_8 => Stage::Unchanged,
                    Some(decoder) => Stage::Decoding(decoder),
                    None => Stage::Bytewise(encoding),
                };
                self.push(rest, is_last)
            }
            Stage::Unchanged => bytes.to_vec(),
            Stage::Bytewise(encoding) => encoding.decode(bytes).unwrap_or_default().into_owned().into_bytes(),
            Stage::Decoding(decoder) => decoded(decoder, bytes, is_last),
        }
    }
}

fn decoded(decoder: &mut Decoder, mut bytes: &[u8], is_last: bool) -> Vec<u8> {
    let mut text = Vec::new();
    let mut buffer = [0; 4_096];
    loop {
        let (result, read, written) = decoder.decode_to_utf8_without_replacement(bytes, &mut buffer, is_last);
        text.extend_from_slice(&buffer[..written]);
        bytes = &bytes[read..];
        match result {
            DecoderResult::InputEmpty => return text,
            DecoderResult::OutputFull => {}
            DecoderResult::Malformed(..) => text.push(INVALID),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn stream_has_the_text_of_the_whole_wherever_it_is_cut() {
        let long = "ä".repeat(5_000);
        let cases: [(&str, &[u8]); 11] = [
            ("", "Größe".as_bytes()),
            ("", b"\xEF\xBB\xBFa"),
            ("", b"\xEF\xBB"),
            ("", b"Gr\xF6\xDFe"),
            ("cp850", b"\xFF\xFEa\0\x3D\xD8\x00\xDE"),
            ("", b"\xFE\xFF\0a"),
            ("cp850", b"\xFFGr\x94\xE1e"),
            ("shift_jis", b"\x93\xFA\x96\x7B"),
            ("shift_jis", b"\x93\xFA\x96"),
            ("utf-16le", b"\x3D\xD8a\0"),
            ("windows-1252", &Encoding::WINDOWS_1252.encode(&long).unwrap()),
        ];
        for (label, bytes) in cases {
            let stated = Encoding::named(label);
            let expected = crate::decode(bytes, stated).ok().map(|(text, _)| text.into_owned());
            for size in [1, 2, 3, bytes.len()] {
                let mut stream = Transcoder::new(stated);
                let mut converted: Vec<u8> = bytes.chunks(size).flat_map(|piece| stream.push(piece, false)).collect();
                converted.extend(stream.push(&[], true));
                assert_eq!(String::from_utf8(converted).ok(), expected, "{label} in pieces of {size}");
            }
        }
    }
}
