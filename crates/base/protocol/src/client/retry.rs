//! Decides when and where a failed call is retried. This is a pure state machine: it gets results, the remaining time
//! and random numbers from its caller, and sends nothing itself.
//!
//! Invariants:
//! - No attempt starts after the deadline.
//! - A call that is not safe to repeat is retried only if it certainly had no effect.
//! - A call ends early if every endpoint refuses connections for too long: then no node runs there.
//! - A node below the floor is skipped. The call fails at once if all endpoints have such a node.
//! - Hints to the leader are followed only to configured endpoints, except for calls that only the leader accepts. The
//!   number of hints between two delays is limited.

use std::collections::BTreeSet;
use std::time::Duration;

use fleet_core::ErrorKind;
use fleet_core::timing::doubled;

use crate::methods::Method;

/// Delay after all endpoints failed once.
const BACKOFF_MIN: Duration = Duration::from_millis(50);
/// Maximum delay, unless a node requests a longer one. It limits how late a new leader or a restarted node is noticed.
const BACKOFF_MAX: Duration = Duration::from_millis(500);
/// Maximum number of consecutive hints without a delay.
const HINT_HOPS_MAX: u32 = 3;
/// Maximum number of attempts per endpoint for one call.
const ATTEMPTS_MAX: usize = 64;

/// Whether a failed attempt reached a node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Reach {
    /// The machine refused the connection, because no node listens at the address.
    Refused,
    /// There was no connection, so the call was not sent.
    NotSent,
    /// The node is below the floor, so the call was not sent.
    BelowFloor,
    /// The call was sent. The error kind shows whether it was refused.
    Sent,
}

/// A failed attempt.
#[derive(Clone, Debug)]
pub(crate) struct Failure {
    pub(crate) kind: ErrorKind,
    pub(crate) reach: Reach,
    pub(crate) retry_after: Option<Duration>,
    pub(crate) leader_hint: Option<String>,
}

/// The decision after a failed attempt.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Next {
    /// Retry at `address` after the delay.
    Try { address: String, after: Duration },
    /// Return the error.
    GiveUp,
}

/// The retries of one call.
#[derive(Clone, Debug)]
pub(crate) struct Retries {
    endpoints: Vec<String>,
    position: usize,
    failed_in_round: usize,
    rounds: u32,
    hops: u32,
    tries: usize,
    method: Method,
    /// How long all endpoints may refuse connections.
    refused_max: Duration,
    /// Number of consecutive refusals, and the remaining time of the call at the first one.
    refused: Option<(usize, Duration)>,
    /// The positions of the endpoints whose node is below the floor.
    below_floor: BTreeSet<usize>,
}

impl Retries {
    /// A call to `endpoints` (not empty) that starts with the one at `position`. It ends if all of them refuse connections
    /// for `refused_max`.
    pub(crate) fn new(endpoints: Vec<String>, position: usize, method: Method, refused_max: Duration) -> Self {
        let (failed_in_round, rounds, hops, tries, refused) = (0, 0, 0, 1, None);
        let below_floor = BTreeSet::new();
        Self { endpoints, position, failed_in_round, rounds, hops, tries, method, refused_max, refused, below_floor }
    }

    /// The address of the first attempt. `None` without endpoints.
    pub(crate) fn first(&self) -> Option<String> {
        self.endpoint()
    }

    /// Position of the current endpoint. The next call starts there.
    pub(crate) fn position(&self) -> usize {
        self.position
    }

    /// The decision after `failure`, with the remaining time `left` and `jitter` in 0..=1.
    pub(crate) fn after(&mut self, failure: &Failure, left: Duration, jitter: f64) -> Next {
        if failure.reach == Reach::BelowFloor {
            self.below_floor.insert(self.position);
        }
        let is_stopped = self.is_stopped(failure.reach, left);
        if is_stopped || !self.may_try_again(failure) || self.tries >= ATTEMPTS_MAX * self.endpoints.len() {
            return Next::GiveUp;
        }
        self.tries += 1;
        if let Some(hint) = self.hint(failure) {
            self.hops += 1;
            return Next::Try { address: hint, after: Duration::ZERO };
        }
        self.hops = 0;
        self.position = (self.position + 1) % self.endpoints.len().max(1);
        self.failed_in_round += 1;
        let mut after = Duration::ZERO;
        if self.failed_in_round >= self.endpoints.len() {
            self.failed_in_round = 0;
            after = backoff(self.rounds, jitter);
            self.rounds += 1;
        }
        if let Some(requested) = failure.retry_after {
            // The delay that the node requests replaces our own.
            after = requested.mul_f64(1.0 + jitter.clamp(0.0, 1.0) / 2.0);
        }
        match self.endpoint() {
            Some(address) if after < left => Next::Try { address, after },
            _ => Next::GiveUp,
        }
    }

    /// Whether all endpoints have refused connections for too long.
    fn is_stopped(&mut self, reach: Reach, left: Duration) -> bool {
        if reach != Reach::Refused {
            self.refused = None;
            return false;
        }
        let (count, first_left) = self.refused.map_or((1, left), |(count, first_left)| (count + 1, first_left));
        self.refused = Some((count, first_left));
        count >= self.endpoints.len() && first_left.saturating_sub(left) >= self.refused_max
    }

    fn may_try_again(&self, failure: &Failure) -> bool {
        if failure.reach == Reach::BelowFloor {
            return self.below_floor.len() < self.endpoints.len();
        }

        let outcome_unknown = failure.reach == Reach::Sent
            && matches!(failure.kind, ErrorKind::Unavailable | ErrorKind::DeadlineExceeded);
        failure.kind.is_retryable() && (self.method.rules().is_repeatable || !outcome_unknown)
    }

    /// The address of the leader, if it is a configured endpoint. Other addresses may be reachable only for nodes, and
    /// a client would time out there. Nodes forward calls to the leader themselves, unless a method `is_at_leader`.
    fn hint(&self, failure: &Failure) -> Option<String> {
        let hint = failure.leader_hint.clone().filter(|_| failure.kind == ErrorKind::NotLeader)?;
        let is_usable = self.method.rules().is_at_leader || self.endpoints.contains(&hint);
        (is_usable && self.hops < HINT_HOPS_MAX).then_some(hint)
    }

    fn endpoint(&self) -> Option<String> {
        self.endpoints.get(self.position).cloned()
    }
}

/// The delay after `round` rounds. It doubles up to a maximum, and `jitter` reduces it by up to half.
pub(crate) fn backoff(round: u32, jitter: f64) -> Duration {
    let whole = doubled(BACKOFF_MIN, round, BACKOFF_MAX);
    whole.mul_f64(0.5 + jitter.clamp(0.0, 1.0) / 2.0)
}

#[cfg(test)]
mod tests {
    use super::*;

    const LEFT: Duration = Duration::from_secs(10);

    fn retries(method: Method) -> Retries {
        Retries::new(vec!["a:1".to_owned(), "b:2".to_owned()], 0, method, Duration::MAX)
    }

    fn failure(kind: ErrorKind, reach: Reach) -> Failure {
        Failure { kind, reach, retry_after: None, leader_hint: None }
    }

    fn try_at(next: Next) -> (String, Duration) {
        match next {
            Next::Try { address, after } => (address, after),
            Next::GiveUp => panic!("expected another try"),
        }
    }

    #[test]
    fn only_retryable_kinds_are_retried() {
        for kind in ErrorKind::ALL {
            let next = retries(Method::FleetSubmit).after(&failure(kind, Reach::Sent), LEFT, 0.5);
            assert_eq!(matches!(next, Next::Try { .. }), kind.is_retryable(), "{kind}");
        }
    }

    #[test]
    fn node_below_the_floor_is_skipped_unless_all_are() {
        let mut retries = retries(Method::FleetCreateToken);
        let older = failure(ErrorKind::FailedPrecondition, Reach::BelowFloor);
        assert_eq!(try_at(retries.after(&older, LEFT, 0.0)), ("b:2".to_owned(), Duration::ZERO));
        assert_eq!(try_at(retries.after(&failure(ErrorKind::NotLeader, Reach::Sent), LEFT, 0.0)).0, "a:1");
        assert_eq!(try_at(retries.after(&older, LEFT, 0.0)).0, "b:2");
        assert_eq!(retries.after(&older, LEFT, 0.0), Next::GiveUp);
    }

    #[test]
    fn unsafe_call_is_retried_only_without_effect() {
        for (kind, reach, again) in [
            (ErrorKind::Unavailable, Reach::NotSent, true),
            (ErrorKind::Unavailable, Reach::Sent, false),
            (ErrorKind::DeadlineExceeded, Reach::Sent, false),
            (ErrorKind::NotLeader, Reach::Sent, true),
            (ErrorKind::ResourceExhausted, Reach::Sent, true),
        ] {
            let next = retries(Method::FleetCreateToken).after(&failure(kind, reach), LEFT, 0.5);
            assert_eq!(matches!(next, Next::Try { .. }), again, "{kind} {reach:?}");
        }
    }

    #[test]
    fn rounds_over_the_endpoints_have_growing_delays() {
        let mut retries = retries(Method::FleetSubmit);
        let down = failure(ErrorKind::Unavailable, Reach::NotSent);
        assert_eq!(try_at(retries.after(&down, LEFT, 1.0)), ("b:2".to_owned(), Duration::ZERO));
        assert_eq!(try_at(retries.after(&down, LEFT, 1.0)), ("a:1".to_owned(), BACKOFF_MIN));
        assert_eq!(try_at(retries.after(&down, LEFT, 1.0)).1, Duration::ZERO);
        assert_eq!(try_at(retries.after(&down, LEFT, 1.0)).1, BACKOFF_MIN * 2);
    }

    fn led_at(address: &str) -> Failure {
        Failure { leader_hint: Some(address.to_owned()), ..failure(ErrorKind::NotLeader, Reach::Sent) }
    }

    #[test]
    fn consecutive_hints_are_limited() {
        let mut retries = retries(Method::FleetSubmit);
        let hinted = led_at("b:2");
        for _ in 0..HINT_HOPS_MAX {
            assert_eq!(try_at(retries.after(&hinted, LEFT, 0.0)), ("b:2".to_owned(), Duration::ZERO));
        }
        assert_eq!(retries.position(), 0, "a hint does not change the position");
        assert_eq!(try_at(retries.after(&hinted, LEFT, 0.0)).0, "b:2");
        assert_eq!(retries.position(), 1);
    }

    #[test]
    fn hint_to_an_unknown_address_is_ignored() {
        let mut retries = Retries::new(vec!["a:1".to_owned()], 0, Method::FleetSubmit, Duration::MAX);
        for _ in 0..20 {
            assert_eq!(try_at(retries.after(&led_at("10.0.0.7:7000"), LEFT, 0.0)).0, "a:1");
        }
    }

    #[test]
    fn leader_only_call_follows_any_hint() {
        let mut retries = Retries::new(vec!["a:1".to_owned()], 0, Method::FleetListKeys, Duration::MAX);
        assert_eq!(try_at(retries.after(&led_at("10.0.0.7:7000"), LEFT, 0.0)).0, "10.0.0.7:7000");
    }

    #[test]
    fn retries_continue_twice_a_second_until_the_deadline() {
        for endpoints in [1, 3, 7] {
            let names = (0..endpoints).map(|number| format!("node-{number}:7000")).collect();
            let mut retries = Retries::new(names, 0, Method::FleetSubmit, Duration::MAX);
            let mut left = Duration::from_secs(15);
            while let Next::Try { after, .. } =
                retries.after(&failure(ErrorKind::Unavailable, Reach::NotSent), left, 0.5)
            {
                assert!(after <= Duration::from_millis(500), "{after:?}");
                left -= after;
            }
            assert!(left <= Duration::from_millis(500), "with {endpoints} endpoints, retries ended {left:?} early");
        }
    }

    /// The remaining time at which a call of 10 s ends whose endpoints all fail like `reaches`, in turn.
    fn ends_with(refused_max: Duration, reaches: &[Reach]) -> Duration {
        let names = (0..reaches.len()).map(|number| format!("node-{number}:7000")).collect();
        let (mut retries, mut left) = (Retries::new(names, 0, Method::FleetSubmit, refused_max), LEFT);
        for reach in reaches.iter().cycle() {
            match retries.after(&failure(ErrorKind::Unavailable, *reach), left, 0.5) {
                Next::Try { after, .. } => left -= after,
                Next::GiveUp => break,
            }
        }
        left
    }

    #[test]
    fn stopped_nodes_end_a_call_early() {
        let limit = Duration::from_secs(1);
        for endpoints in [1, 3, 7] {
            let refused = vec![Reach::Refused; endpoints];
            assert_eq!(ends_with(Duration::ZERO, &refused), LEFT, "after one refusal of each endpoint");
            let waited = LEFT - ends_with(limit, &refused);
            assert!(waited >= limit && waited <= limit + BACKOFF_MAX, "{endpoints} endpoints: {waited:?}");
            assert!(ends_with(Duration::MAX, &refused) <= BACKOFF_MAX, "a patient client uses the whole time");
        }
        let one_slow = [Reach::Refused, Reach::NotSent, Reach::Refused];
        assert!(ends_with(limit, &one_slow) <= BACKOFF_MAX, "an unreachable node may still run");
    }

    #[test]
    fn requested_delay_is_kept_within_the_deadline() {
        let mut full = failure(ErrorKind::ResourceExhausted, Reach::Sent);
        full.retry_after = Some(Duration::from_secs(1));
        assert_eq!(try_at(retries(Method::FleetSubmit).after(&full, LEFT, 0.0)).1, Duration::from_secs(1));
        assert_eq!(retries(Method::FleetSubmit).after(&full, Duration::from_millis(900), 0.0), Next::GiveUp);
    }

    #[test]
    fn requested_delay_does_not_grow() {
        let mut electing = failure(ErrorKind::Unavailable, Reach::Sent);
        electing.retry_after = Some(Duration::from_millis(200));
        let mut retries = retries(Method::FleetSubmit);
        for _ in 0..20 {
            assert_eq!(try_at(retries.after(&electing, LEFT, 1.0)).1, Duration::from_millis(300));
        }
    }

    #[test]
    fn attempts_and_delays_are_bounded() {
        let mut retries = retries(Method::FleetSubmit);
        let down = failure(ErrorKind::Unavailable, Reach::NotSent);
        let tries = (0..1_000).take_while(|_| retries.after(&down, LEFT, 1.0) != Next::GiveUp).count();
        assert_eq!(tries, 2 * ATTEMPTS_MAX - 1);
        assert_eq!(backoff(u32::MAX, 1.0), BACKOFF_MAX);
        assert_eq!(backoff(0, 0.0), BACKOFF_MIN / 2);
    }
}
