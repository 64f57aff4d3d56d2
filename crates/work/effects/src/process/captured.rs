//! The output of a child: all of it up to a limit, else its end, because errors are usually reported last. Pure.

use fleet_core::limits::{LOG_TAIL_BYTES_MAX, PROCESS_OUTPUT_BYTES_MAX};

use super::outcome::tail;
use crate::output_text;
use crate::secrets::Mask;

/// Bytes kept when the buffer is cut. They exceed the limit by more than any secret, which the cut may split.
const KEPT_BYTES: usize = PROCESS_OUTPUT_BYTES_MAX * 3 / 2;
/// The buffer is cut at this size, so that a byte is moved only a few times.
const BUFFER_BYTES_MAX: usize = 2 * PROCESS_OUTPUT_BYTES_MAX;

/// One output stream of a running child.
#[derive(Debug, Default)]
pub(crate) struct Captured {
    bytes: Vec<u8>,
    dropped: u64,
}

/// The output of a child that has exited, without secrets and within the limit.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct Output {
    /// The end of the output, or all of it.
    pub(crate) bytes: Vec<u8>,
    /// A line that says how much is missing; empty if the output is complete.
    note: String,
}

impl Captured {
    /// Adds output of the child.
    pub(super) fn add(&mut self, bytes: &[u8]) {
        self.bytes.extend_from_slice(bytes);
        if self.bytes.len() > BUFFER_BYTES_MAX {
            self.cut(self.bytes.len() - KEPT_BYTES);
        }
    }

    /// The output so far. A result is complete, because its limit is smaller than the buffer.
    pub(super) fn bytes(&self) -> &[u8] {
        &self.bytes
    }

    /// Takes the output so far, for a reader that keeps up with it.
    pub(super) fn take(&mut self) -> Vec<u8> {
        std::mem::take(&mut self.bytes)
    }

    /// Takes the output, with `mask` applied before the last cut, which could split a secret.
    pub(super) fn finish(&mut self, mask: &Mask) -> Output {
        mask.bytes(&mut self.bytes);
        let split = if self.dropped > 0 { mask.longest() } else { 0 };
        self.cut(split.max(self.bytes.len().saturating_sub(PROCESS_OUTPUT_BYTES_MAX)));
        let note = match self.dropped {
            0 => String::new(),
            dropped => format!("[the first {dropped} bytes are missing: Fleet keeps only the end of a long output]\n"),
        };
        Output { bytes: std::mem::take(&mut self.bytes), note }
    }

    fn cut(&mut self, count: usize) {
        let count = count.min(self.bytes.len());
        self.bytes.drain(..count);
        self.dropped += count as u64;
    }
}

impl Output {
    /// The end of the output for the journal.
    pub(super) fn log_tail(&self) -> String {
        self.note.clone() + &tail(&self.bytes, LOG_TAIL_BYTES_MAX - self.note.len(), output_text::decode)
    }

    /// The output for the robot's disk.
    pub(super) fn into_log(self) -> Vec<u8> {
        if self.note.is_empty() { self.bytes } else { [self.note.into_bytes(), self.bytes].concat() }
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn output_within_the_limit_is_complete() {
        let mut captured = Captured::default();
        captured.add(&vec![b'x'; PROCESS_OUTPUT_BYTES_MAX]);
        let output = captured.finish(&Mask::default());
        assert_eq!(output.log_tail(), "x".repeat(LOG_TAIL_BYTES_MAX));
        assert_eq!(output.into_log(), vec![b'x'; PROCESS_OUTPUT_BYTES_MAX]);
    }

    #[test]
    fn long_output_keeps_its_end_and_no_part_of_a_secret() {
        let secret = "0123456789".repeat(10);
        let mask = Mask::of([json!(secret)].iter());
        for total in [PROCESS_OUTPUT_BYTES_MAX + 1, 3 * PROCESS_OUTPUT_BYTES_MAX, 5 * PROCESS_OUTPUT_BYTES_MAX + 77] {
            let mut captured = Captured::default();
            let all = secret.bytes().cycle().take(total).chain(*b" end").collect::<Vec<_>>();
            all.chunks(16 * 1024).for_each(|bytes| captured.add(bytes));
            assert!(captured.bytes.len() <= BUFFER_BYTES_MAX);
            let output = captured.finish(&mask);
            assert!(output.bytes.len() <= PROCESS_OUTPUT_BYTES_MAX && output.bytes.ends_with(b" end"));
            let digits = output.bytes.iter().filter(|byte| byte.is_ascii_digit()).count();
            assert!(digits < secret.len(), "only the cut end is not masked: {digits} digits of {total} bytes");
            assert!(output.log_tail().len() <= LOG_TAIL_BYTES_MAX);
        }
    }
}
