//! Proposes regularly on the leader the deletions that [`crate::decisions::retention`] finds.

use std::time::Duration;

use fleet_core::BootInstant;
use fleet_model::command::Outcome;
use ractor::ActorRef;

use super::actor::{SchedulerMessage, SchedulerState, cast};
use crate::Error;
use crate::decisions::retention::RetentionLimits;

/// Interval at which the leader checks for expired data.
const CHECK_EVERY: Duration = Duration::from_secs(60);

impl SchedulerState {
    /// Proposes a deletion if there is expired data. While a deletion finds something, the next one follows at once.
    pub(super) fn delete_old(&mut self, myself: &ActorRef<SchedulerMessage>, now: BootInstant) -> Result<(), Error> {
        let Some(leader_state) = self.leader_state.as_mut().filter(|leader_state| leader_state.may_delete(now)) else {
            return Ok(());
        };
        leader_state.delete_after = now.saturating_add(CHECK_EVERY);

        let limits = RetentionLimits { kept: self.arguments.ended_jobs_kept, count_max: self.arguments.ended_jobs_max };
        let deletion = leader_state.retention.next_deletion(&self.arguments.group.reader()?, limits);
        let Some(deletion) = deletion.map_err(Error::store("find expired data"))? else { return Ok(()) };

        let proposed = self.arguments.group.propose(deletion);
        let myself = myself.clone();
        tokio::spawn(async move {
            if let Ok(Outcome::Forgotten { jobs, more }) = proposed.await
                && (more || jobs > 0)
            {
                cast(&myself, SchedulerMessage::DeleteMore);
            }
        });
        Ok(())
    }
}
