//! Replay protection: a sliding window over the last 64 sequence numbers of a sender.

/// Width of the window: how far packets may arrive out of order.
const WIDTH: u64 = 64;

/// The greatest received number, and which of the 63 numbers before it were received.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct Window {
    top: u64,
    seen: u64,
}

impl Window {
    /// Whether `sequence` was not received yet. Numbers start at 1.
    pub(super) fn is_fresh(&self, sequence: u64) -> bool {
        if sequence > self.top {
            return true;
        }
        let age = self.top - sequence;
        sequence != 0 && age < WIDTH && self.seen & (1 << age) == 0
    }

    /// Marks `sequence` as received.
    pub(super) fn mark(&mut self, sequence: u64) {
        if sequence > self.top {
            let step = sequence - self.top;
            self.seen = if step < WIDTH { self.seen << step } else { 0 };
            self.seen |= 1;
            self.top = sequence;
        } else {
            let age = self.top - sequence;
            if age < WIDTH {
                self.seen |= 1 << age;
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_sequence_number_is_accepted_once() {
        let mut window = Window::default();
        assert!(!window.is_fresh(0));
        for sequence in [1, 3, 2, 70, 10, 69] {
            assert!(window.is_fresh(sequence), "{sequence}");
            window.mark(sequence);
            assert!(!window.is_fresh(sequence), "{sequence}");
        }
        assert!(!window.is_fresh(6), "64 behind the greatest number");
        assert!(window.is_fresh(7));
        window.mark(u64::MAX);
        assert!(!window.is_fresh(70));
        assert!(window.is_fresh(u64::MAX - 63));
    }
}
