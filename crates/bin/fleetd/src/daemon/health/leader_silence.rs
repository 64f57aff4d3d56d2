//! Measures the time since this node last had a leader. Pure.

use std::time::Duration;

use fleet_core::BootInstant;
use fleet_replication::Status;

/// The last observation.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Silence {
    since: Option<BootInstant>,
}

impl Silence {
    /// Records the group's status at `now`. Returns the time without a leader, or `None` if there is one.
    pub(crate) fn note(&mut self, is_led: bool, now: BootInstant) -> Option<Duration> {
        self.since = if is_led { None } else { Some(self.since.unwrap_or(now)) };
        self.since.map(|since| now.saturating_since(since))
    }
}

/// Whether this node leads or is in contact with a leader.
pub(crate) fn has_leader(status: &Status) -> bool {
    status.serving_term.is_some() || status.leader.is_some()
}

#[cfg(test)]
mod tests {
    use fleet_core::NodeId;

    use super::*;

    #[test]
    fn silence_is_measured_from_the_last_leader() {
        let start = BootInstant::default();
        let at = |secs| start.saturating_add(Duration::from_secs(secs));
        let mut silence = Silence::default();
        assert_eq!(silence.note(false, at(10)), Some(Duration::ZERO));
        assert_eq!(silence.note(false, at(25)), Some(Duration::from_secs(15)));
        assert_eq!(silence.note(true, at(26)), None);
        assert_eq!(silence.note(false, at(40)), Some(Duration::ZERO));
    }

    #[test]
    fn leader_needs_no_other_leader() {
        let none = Status::default();
        assert!(!has_leader(&none));
        assert!(has_leader(&Status { serving_term: Some(3), ..none.clone() }));
        assert!(has_leader(&Status { leader: Some(NodeId::generate()), ..none }));
    }
}
