//! The encodings: those of web browsers, and the code pages of DOS.

use std::borrow::Cow;

use encoding_rs::{DecoderResult, UTF_8, UTF_16BE, UTF_16LE, WINDOWS_1252};
use yore::CodePage;
use yore::code_pages::{CP437, CP850, CP852};

/// The code pages of DOS, which web browsers and their library do not know. Each has a character for every byte.
const DOS_PAGES: [(&str, &dyn CodePage); 3] = [("437", &CP437), ("850", &CP850), ("852", &CP852)];

/// An encoding of text.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Encoding(Kind);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Kind {
    Web(&'static encoding_rs::Encoding),
    /// An index in [`DOS_PAGES`].
    Dos(usize),
}

impl Encoding {
    /// The encoding of new files.
    pub const UTF_8: Self = Self(Kind::Web(UTF_8));
    /// UTF-16 as Windows writes it.
    pub const UTF_16LE: Self = Self(Kind::Web(UTF_16LE));
    /// The encoding that web browsers also take for Latin-1 and ASCII. It has a character for every byte.
    pub const WINDOWS_1252: Self = Self(Kind::Web(WINDOWS_1252));

    /// The encoding with this label, such as `utf-8`, `latin-1` or `cp850`.
    pub fn named(label: &str) -> Option<Self> {
        let lower = label.trim().to_lowercase();
        let plain = lower.replace(['-', '_'], "");
        let number = plain.strip_prefix("cp").or(plain.strip_prefix("ibm"));
        let dos = DOS_PAGES.iter().position(|(page, _)| number == Some(*page)).map(Kind::Dos);
        let spellings = [lower.clone(), lower.replace('_', "-"), plain.replace("utf8sig", "utf8")];
        let web = spellings.iter().find_map(|one| encoding_rs::Encoding::for_label_no_replacement(one.as_bytes()));
        dos.or(web.map(Kind::Web)).map(Self)
    }

    /// The encoding of the byte order mark with which `bytes` begin, and the bytes after it.
    pub fn of_mark(bytes: &[u8]) -> Option<(Self, &[u8])> {
        encoding_rs::Encoding::for_bom(bytes).map(|(encoding, length)| (Self(Kind::Web(encoding)), &bytes[length..]))
    }

    /// Its label, in lower case.
    pub fn name(self) -> String {
        match self.0 {
            Kind::Web(encoding) => encoding.name().to_lowercase(),
            Kind::Dos(index) => format!("cp{}", DOS_PAGES[index].0),
        }
    }

    /// Whether it is UTF-16, in either order.
    pub fn is_utf16(self) -> bool {
        [UTF_16LE, UTF_16BE].map(Kind::Web).contains(&self.0)
    }

    /// A decoder that remembers the start of a character. A code page of DOS needs none.
    pub(crate) fn decoder(self) -> Option<encoding_rs::Decoder> {
        match self.0 {
            Kind::Web(encoding) => Some(encoding.new_decoder_without_bom_handling()),
            Kind::Dos(_) => None,
        }
    }

    /// The text in `bytes`, or the text before the first one that is not valid.
    pub(crate) fn decode(self, bytes: &[u8]) -> Result<Cow<'_, str>, String> {
        let encoding = match self.0 {
            Kind::Web(encoding) => encoding,
            Kind::Dos(index) => return Ok(DOS_PAGES[index].1.decode_lossy(bytes)),
        };
        encoding.decode_without_bom_handling_and_without_replacement(bytes).ok_or_else(|| {
            let mut decoder = encoding.new_decoder_without_bom_handling();
            let mut start = String::with_capacity(decoder.max_utf8_buffer_length(bytes.len()).unwrap_or_default());
            let _: (DecoderResult, usize) = decoder.decode_to_string_without_replacement(bytes, &mut start, true);
            start
        })
    }

    /// The bytes of `text`; `None` if a character is missing.
    pub fn encode(self, text: &str) -> Option<Vec<u8>> {
        let units = |bytes: fn(u16) -> [u8; 2]| text.encode_utf16().flat_map(bytes).collect();
        match self.0 {
            Kind::Web(encoding) if encoding == UTF_16LE => Some(units(u16::to_le_bytes)),
            Kind::Web(encoding) if encoding == UTF_16BE => Some(units(u16::to_be_bytes)),
            Kind::Web(encoding) => {
                let (bytes, _, is_incomplete) = encoding.encode(text);
                (!is_incomplete).then(|| bytes.into_owned())
            }
            Kind::Dos(index) => DOS_PAGES[index].1.encode(text).ok().map(Vec::from),
        }
    }
}
