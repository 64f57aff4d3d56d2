//! Notices output that was read as UTF-8 or in a code page, but may be UTF-16 without a mark and a line end. Pure.
//!
//! In most alphabets, every other byte of UTF-16 is a control character. Chinese, Japanese and Korean give arbitrary bytes, which
//! are rarely UTF-8. A short text whose bytes are all printable ASCII leaves no trace.

/// The control characters that programs write to terminals.
const USUAL_CONTROLS: &[u8] = b"\x07\x08\t\n\x0c\r\x1b";

/// The traces of UTF-16 in one stream.
#[derive(Default)]
pub(super) struct WideTraces {
    line: LineCounts,
    has_earlier_trace: bool,
}

#[derive(Default)]
struct LineCounts {
    bytes: usize,
    unusual_controls: usize,
    /// A tab is also the second byte of Devanagari and Bengali letters.
    tabs: usize,
    has_invalid_utf8: bool,
    has_end: bool,
}

impl WideTraces {
    /// Adds a line with its end, or a `part` of a line that splits no character.
    pub(super) fn add(&mut self, part: &[u8]) {
        let line = &mut self.line;
        line.bytes += part.len();
        line.unusual_controls += part.iter().filter(|byte| **byte < b' ' && !USUAL_CONTROLS.contains(byte)).count();
        line.tabs += part.iter().filter(|byte| **byte == b'\t').count();
        line.has_invalid_utf8 |= str::from_utf8(part).is_err();
        line.has_end = part.ends_with(b"\n");

        self.has_earlier_trace |= line.has_end && line.has_many_controls();
        // The byte of a line feed is also half of some characters.
        if part.ends_with(b"\r\n") || line.has_end && !line.has_invalid_utf8 {
            *line = LineCounts::default();
        }
    }

    /// Whether the output, which has ended, may contain UTF-16.
    pub(super) fn are_found(&self) -> bool {
        let line = &self.line;
        let has_whole_units = !line.has_end && line.bytes > 0 && line.bytes.is_multiple_of(2);
        let is_unusual = line.has_invalid_utf8 || 2 * (line.tabs + line.unusual_controls) >= line.bytes;
        self.has_earlier_trace || line.has_many_controls() || has_whole_units && is_unusual
    }
}

impl LineCounts {
    fn has_many_controls(&self) -> bool {
        self.bytes > 0 && 4 * self.unusual_controls >= self.bytes
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn has_traces(output: &[u8]) -> bool {
        let mut traces = WideTraces::default();
        output.split_inclusive(|byte| *byte == b'\n').for_each(|line| traces.add(line));
        traces.are_found()
    }

    #[test]
    fn utf16_without_a_line_end_leaves_traces() {
        for text in ["Привет", "Да\n", "مرحبا", "नमस्ते", "日本", "売上", "こんにちは", "안녕", "OK"]
        {
            let wide: Vec<u8> = text.encode_utf16().flat_map(u16::to_le_bytes).collect();
            assert!(has_traces(&wide), "{text}");
            assert!(has_traces(&[b"one\r\n", wide.as_slice()].concat()), "{text}");
            assert!(!has_traces(text.as_bytes()), "{text}");
        }
    }

    #[test]
    fn usual_output_leaves_none() {
        for output in [&b""[..], b"one.txt\0two.txt\0", b"\t\t}\n", b"\x1b[0m", b"Gr\x94\xe1e", b"Gr\x94\xe1e\n"] {
            assert!(!has_traces(output), "{output:?}");
        }
    }
}
