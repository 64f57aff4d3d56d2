//! Direct notification of suspects, and this node's refutation.
//!
//! foca broadcasts a suspicion only a few times, and an answered probe does not clear a suspect. If those packets are
//! lost (a short disconnect, a full buffer), a live node would be declared down without knowing of the suspicion. So
//! the node whose timer runs notifies the suspect until it refutes the suspicion or the timeout ends.

use std::time::Duration;

use super::{Effect, HOUSEKEEPING, Swim};
use crate::identity::Identity;
use crate::payload::{Payload, SuspicionNotice};

impl Swim {
    /// Notifies every suspect whose timeout runs on this node.
    pub(super) fn notify_suspects_if_due(&mut self, now: Duration, effects: &mut Vec<Effect>) {
        if self.suspects_to_notify.is_empty() || now < self.notify_suspects_at {
            return;
        }
        // Half a housekeeping interval earlier, so that the matching housekeeping run includes it.
        self.notify_suspects_at = now + self.profile.notify_suspects_every() * self.pace_factor() - HOUSEKEEPING / 2;
        let accuser = *self.identity();
        let suspects: Vec<_> = self
            .foca
            .iter_members()
            .filter(|member| {
                member.state() == foca::State::Suspect && self.suspects_to_notify.contains(&member.id().node)
            })
            .map(|member| SuspicionNotice { accuser, suspect: *member.id(), refutation: member.incarnation() })
            .collect();
        self.suspects_to_notify = suspects.iter().map(|notice| notice.suspect.node).collect();
        for notice in suspects {
            self.send(notice.suspect.address, Payload::Suspicion(notice), effects);
        }
    }

    /// Whether the suspect of `timer` has refuted it. foca would still tell it that it is down, and so make it join again.
    pub(super) fn is_refuted(&self, timer: &foca::Timer<Identity>) -> bool {
        let foca::Timer::ChangeSuspectToDown { member_id, incarnation, .. } = timer else { return false };
        self.foca.iter_members().any(|member| member.id() == member_id && member.incarnation() != *incarnation)
    }

    /// Raises this node's incarnation above the suspicion and announces it to the suspecting node.
    pub(super) fn refute(&mut self, notice: SuspicionNotice, effects: &mut Vec<Effect>) {
        if notice.suspect != *self.identity() || notice.accuser.node == self.identity().node {
            return;
        }
        let suspected = foca::Member::new(notice.suspect, notice.refutation, foca::State::Suspect);
        if self.foca.apply_many(std::iter::once(suspected), true, &mut self.runtime).is_err() {
            effects.push(Effect::Dropped("suspect"));
        }
        self.announce(notice.accuser, effects);
    }
}
