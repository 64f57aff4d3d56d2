//! The output of processes in the order in which they wrote it, and its encoding in files and messages: one JSON object
//! per part, each after a line feed. So a part that was not written completely damages no later one. Pure.

use std::collections::BTreeMap;

use fleet_core::limits::LOG_TAIL_BYTES_MAX;
use serde::{Deserialize, Serialize};

/// Text that a process wrote at once. Files of all releases have these fields; new ones must be optional.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct OutputPart {
    /// When it was stored, Unix time in microseconds, or more: each part of a node has a higher position than all before.
    pub position: u64,
    /// Start of the process, Unix time in milliseconds.
    pub started_ms: u64,
    /// Path of the effect.
    pub path: String,
    /// `stdout` or `stderr`.
    pub stream: String,
    /// The text, without secrets.
    pub text: String,
}

impl OutputPart {
    /// When it was stored, Unix time in milliseconds.
    pub fn at_ms(&self) -> u64 {
        self.position / 1_000
    }
}

/// Encodes `parts`.
pub fn encode(parts: &[OutputPart]) -> Vec<u8> {
    let mut bytes = Vec::new();
    for part in parts {
        bytes.push(b'\n');
        // Writing strings and numbers to memory does not fail.
        let _written = serde_json::to_writer(&mut bytes, part);
    }
    bytes
}

/// Decodes parts, without incomplete ones.
pub fn decode(bytes: &[u8]) -> Vec<OutputPart> {
    bytes.split(|byte| *byte == b'\n').filter_map(|line| serde_json::from_slice(line).ok()).collect()
}

/// Drops old parts, so that at most `bytes_max` remain when encoded: the latest `recent_bytes` of all processes, and the
/// last 64 KiB of each stream of a process.
pub(super) fn newest(mut parts: Vec<OutputPart>, recent_bytes: usize, bytes_max: usize) -> Vec<OutputPart> {
    let (mut all, mut kept, mut streams) = (0, 0, BTreeMap::new());
    let keeps: Vec<bool> = parts
        .iter()
        .rev()
        .map(|part| {
            let of_stream = streams.entry((part.started_ms, &part.path, &part.stream)).or_insert(0);
            let bytes = encode(std::slice::from_ref(part)).len();
            all += bytes;
            *of_stream += part.text.len();
            let is_wanted = all <= recent_bytes || *of_stream <= LOG_TAIL_BYTES_MAX;
            let is_kept = is_wanted && kept + bytes <= bytes_max;
            kept += if is_kept { bytes } else { 0 };
            is_kept
        })
        .collect();
    let mut keeps = keeps.into_iter().rev();
    parts.retain(|_| keeps.next().unwrap_or_default());
    parts
}

/// The first of `parts` with at most about `bytes_max` bytes of text, but at least one, and whether there are more.
pub(super) fn page(mut parts: Vec<OutputPart>, bytes_max: usize) -> (Vec<OutputPart>, bool) {
    let mut bytes = 0;
    let fitting = parts.iter().take_while(|part| {
        let fits = bytes == 0 || bytes + part.text.len() <= bytes_max;
        bytes += part.text.len();
        fits
    });
    let count = fitting.count();
    let has_more = count < parts.len();
    parts.truncate(count);
    (parts, has_more)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn part(position: u64, path: &str, text: &str) -> OutputPart {
        let (path, stream, text) = (path.to_owned(), "stdout".to_owned(), text.to_owned());
        OutputPart { position, started_ms: 1, path, stream, text }
    }

    #[test]
    fn incomplete_part_damages_no_other() {
        let parts = [part(1, "/a", "one\ntwo\n"), part(2, "/a", "\u{1b}é")];
        let mut bytes = encode(&parts[..1]);
        bytes.extend(&encode(&parts[1..])[..20]);
        bytes.extend(encode(&parts[1..]));
        assert_eq!(decode(&bytes), parts);
    }

    #[test]
    fn quiet_process_keeps_its_output_beside_a_busy_one() {
        let busy = |position| part(position, "/busy", &"x".repeat(16 * 1024));
        let mut parts = vec![part(0, "/quiet", "starting")];
        parts.extend((1..=100).map(busy));
        let kept = newest(parts.clone(), 0, 1 << 20);
        let positions: Vec<u64> = kept.iter().map(|part| part.position).collect();
        assert_eq!(positions, [0, 97, 98, 99, 100], "64 KiB of each, in order");
        assert_eq!(newest(parts.clone(), 10 * 17 * 1024, 1 << 20).len(), 11);
        assert_eq!(newest(parts, 0, 20 * 1024).len(), 2, "the limit of all output holds");
    }

    #[test]
    fn page_has_at_least_one_part() {
        let parts = vec![part(1, "/a", "12345"), part(2, "/a", "12345"), part(3, "/a", "1")];
        assert_eq!(page(parts.clone(), 1), (parts[..1].to_vec(), true));
        assert_eq!(page(parts.clone(), 10), (parts[..2].to_vec(), true));
        assert_eq!(page(parts.clone(), 11), (parts, false));
    }
}
