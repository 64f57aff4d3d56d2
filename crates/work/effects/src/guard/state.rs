//! Decides how long the child of a guard may run, how much it may write, and why it ends. Pure: the caller supplies the
//! time and the child's exit.

use fleet_core::BootInstant;

use super::protocol::{Ending, Stream};

/// The state of one guarded child.
#[derive(Debug)]
pub(crate) struct GuardState {
    lease_end: BootInstant,
    /// The streams of the child's result, with the bytes that it may still write to them.
    results: Vec<(Stream, usize)>,
    ending: Option<Ending>,
}

impl GuardState {
    /// A child that may run until `lease_end` and write `output_bytes_max` bytes to each of the streams `results`.
    pub(crate) fn new(lease_end: BootInstant, results: &[Stream], output_bytes_max: usize) -> Self {
        let results = results.iter().map(|stream| (*stream, output_bytes_max)).collect();
        Self { lease_end, results, ending: None }
    }

    /// The end of the lease as currently known.
    pub(crate) fn lease_end(&self) -> BootInstant {
        self.lease_end
    }

    /// Why the child must end or has ended. The first reason remains.
    pub(crate) fn ending(&self) -> Option<&Ending> {
        self.ending.as_ref()
    }

    /// Moves the end of the lease to `end`, by a message that arrived at `now`. A lease that has ended cannot be renewed.
    pub(crate) fn renew(&mut self, end: BootInstant, now: BootInstant) {
        self.check_lease(now);
        self.lease_end = end;
    }

    /// Ends the child if the lease has ended at `now`.
    pub(crate) fn check_lease(&mut self, now: BootInstant) {
        if now >= self.lease_end {
            self.end(Ending::LeaseEnded);
        }
    }

    /// Ends the child for `reason`, unless there is a reason already.
    pub(crate) fn end(&mut self, reason: Ending) {
        self.ending.get_or_insert(reason);
    }

    /// Counts `bytes` that the child wrote to `stream`, and returns whether it may write more. A result beyond the limit
    /// ends the child with an error, even if it has exited by itself.
    pub(crate) fn output(&mut self, stream: Stream, bytes: usize) -> bool {
        let Some((_, left)) = self.results.iter_mut().find(|(result, _)| *result == stream) else { return true };
        let fits = bytes <= *left;
        *left = left.saturating_sub(bytes);
        if !fits && !matches!(self.ending, Some(Ending::Asked | Ending::LeaseEnded | Ending::StarterGone)) {
            self.ending = Some(Ending::OutputLimit(stream));
        }
        fits
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    fn at(seconds: u64) -> BootInstant {
        BootInstant(Duration::from_secs(seconds))
    }

    #[test]
    fn renewal_after_the_end_is_ignored() {
        let mut state = GuardState::new(at(10), &[], 1);
        state.renew(at(20), at(9));
        state.check_lease(at(19));
        assert_eq!(state.ending(), None);
        state.renew(at(300), at(19));
        state.renew(at(20), at(19));
        assert_eq!(state.lease_end(), at(20), "the longer lease of an open step ends with that step");
        state.renew(at(40), at(20));
        assert_eq!(state.ending(), Some(&Ending::LeaseEnded), "the renewal came too late");
    }

    #[test]
    fn first_reason_remains() {
        let mut state = GuardState::new(at(10), &[], 1);
        state.end(Ending::Exited(0));
        state.check_lease(at(11));
        assert_eq!(state.ending(), Some(&Ending::Exited(0)));
    }

    #[test]
    fn only_a_result_beyond_the_limit_ends_the_child() {
        let mut state = GuardState::new(at(10), &[Stream::Stdout], 5);
        assert!(state.output(Stream::Stdout, 5) && state.output(Stream::Stderr, 50));
        assert_eq!(state.ending(), None);
        state.end(Ending::Exited(0));
        assert!(!state.output(Stream::Stdout, 1));
        assert_eq!(state.ending(), Some(&Ending::OutputLimit(Stream::Stdout)));
        let mut cancelled = GuardState::new(at(10), &[Stream::Stdout], 5);
        cancelled.end(Ending::Asked);
        assert!(!cancelled.output(Stream::Stdout, 9));
        assert_eq!(cancelled.ending(), Some(&Ending::Asked));
    }
}
