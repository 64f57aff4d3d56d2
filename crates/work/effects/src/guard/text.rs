//! Turns the output of a child into UTF-8, before anything masks secrets in it. Pure.
//!
//! On Windows it also gets the line ends of Linux, so that a workflow receives the same text from every robot. Bytes that are
//! not valid pass, and the starter decides whether they fail the task.

use fleet_text::Transcoder;
use fleet_workflow::machine::effect::OutputEncoding;

const MARK: &[u8] = b"\xEF\xBB\xBF";

/// The conversion of one stream.
pub(super) struct OutputText {
    transcoder: Option<Transcoder>,
    lines: Option<WindowsLines>,
}

impl OutputText {
    /// For a stream of a child with this `encoding`.
    pub(super) fn new(encoding: &OutputEncoding, is_result: bool) -> Self {
        // The shell around a program that prints UTF-16 does not, and its messages must stay legible.
        let stated = encoding.stated().filter(|stated| is_result || !stated.is_utf16());
        let is_unchanged = cfg!(unix) && *encoding == OutputEncoding::Tolerant;
        Self {
            transcoder: (!is_unchanged).then(|| Transcoder::new(stated)),
            lines: cfg!(windows).then(WindowsLines::new),
        }
    }

    /// Adds `bytes`, and returns what is complete.
    pub(super) fn push(&mut self, bytes: &[u8], is_last: bool) -> Vec<u8> {
        let text =
            self.transcoder.as_mut().map_or_else(|| bytes.to_vec(), |transcoder| transcoder.push(bytes, is_last));
        match &mut self.lines {
            Some(lines) => lines.push(&text, is_last),
            None => text,
        }
    }
}

/// Removes the carriage return from the end of each line, and the byte order mark from its start. Each file that a command
/// prints may begin with one.
struct WindowsLines {
    /// Bytes whose meaning depends on the next ones.
    held: Vec<u8>,
    is_at_line_start: bool,
}

impl WindowsLines {
    fn new() -> Self {
        Self { held: Vec::new(), is_at_line_start: true }
    }

    fn push(&mut self, bytes: &[u8], is_last: bool) -> Vec<u8> {
        let pending = [&std::mem::take(&mut self.held), bytes].concat();
        let mut converted = Vec::with_capacity(pending.len());
        for line in pending.split_inclusive(|byte| *byte == b'\n') {
            if self.is_at_line_start && !is_last && line.len() < MARK.len() && MARK.starts_with(line) {
                self.held = line.to_vec();
                break;
            }
            let line = line.strip_prefix(MARK).filter(|_| self.is_at_line_start).unwrap_or(line);
            self.is_at_line_start = line.ends_with(b"\n");

            match line {
                [text @ .., b'\r', b'\n'] => converted.extend(text.iter().chain(b"\n")),
                [text @ .., b'\r'] if !is_last => {
                    converted.extend(text);
                    self.held.push(b'\r');
                }
                text => converted.extend(text),
            }
        }
        converted
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lines_of_windows_are_the_same_wherever_the_output_is_cut() {
        for (output, expected) in [
            ("Größe: 5 €\r\n\r\r\nend\r", "Größe: 5 €\n\r\nend\r"),
            ("\u{feff}4711\r\n\u{feff}ab\n\u{fefe}\u{feff}", "4711\nab\n\u{fefe}\u{feff}"),
        ] {
            for size in [1, 2, 3, 100] {
                let mut lines = WindowsLines::new();
                let mut text: Vec<u8> =
                    output.as_bytes().chunks(size).flat_map(|piece| lines.push(piece, false)).collect();
                text.extend(lines.push(&[], true));
                assert_eq!(text, expected.as_bytes(), "in pieces of {size}");
            }
        }
    }
}
