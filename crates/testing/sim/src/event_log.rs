//! The log of a simulation: a hash of all lines, and the last lines for debugging.

use std::collections::VecDeque;
use std::io::Write;

/// FNV-1a with 128 bits: not secure, but the same on every platform.
const OFFSET: u128 = 0x6c62_272e_07bb_0142_62b8_2175_6295_c58d;
const PRIME: u128 = 0x0000_0000_0100_0000_0000_0000_0000_013b;

/// The log.
#[derive(Clone, Debug)]
pub struct EventLog {
    hash: u128,
    lines: u64,
    tail: VecDeque<String>,
    writes_to_stderr: bool,
}

impl Default for EventLog {
    fn default() -> Self {
        Self { hash: OFFSET, lines: 0, tail: VecDeque::new(), writes_to_stderr: false }
    }
}

impl EventLog {
    /// Most lines of the tail.
    const TAIL_LINES: usize = 120;

    /// Also writes every line to stderr.
    #[must_use]
    pub fn with_stderr(mut self) -> Self {
        self.writes_to_stderr = true;
        self
    }

    /// Adds a line.
    pub fn note(&mut self, line: String) {
        for byte in line.bytes().chain(*b"\n") {
            self.hash = (self.hash ^ u128::from(byte)).wrapping_mul(PRIME);
        }
        self.lines += 1;
        if self.writes_to_stderr {
            let _written = writeln!(std::io::stderr(), "{line}");
        }
        if self.tail.len() == Self::TAIL_LINES {
            self.tail.pop_front();
        }
        self.tail.push_back(line);
    }

    /// The hash of every line so far.
    pub fn hash(&self) -> u128 {
        self.hash
    }

    /// The number of lines.
    pub fn lines(&self) -> u64 {
        self.lines
    }

    /// The last lines.
    pub fn tail(&self) -> impl Iterator<Item = &str> {
        self.tail.iter().map(String::as_str)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn hash_covers_lines_and_their_boundaries() {
        let log_of = |lines: &[&str]| {
            let mut log = EventLog::default();
            lines.iter().for_each(|line| log.note((*line).to_owned()));
            log
        };
        assert_eq!(log_of(&["a", "b"]).hash(), log_of(&["a", "b"]).hash());
        assert_ne!(log_of(&["a", "b"]).hash(), log_of(&["ab"]).hash());
        assert_eq!(log_of(&["a", "b"]).tail().collect::<Vec<_>>(), ["a", "b"]);
    }
}
