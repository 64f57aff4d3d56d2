//! The calls that an earlier robot of a job may have sent.
//!
//! A call with a key has no record before its result. If its robot dies, the next one sends it again with the same key. The server
//! may still work on the first request, and refuse the second one with 409. That refusal must not count as a certain failure, or a
//! retry would use a new key and pay twice. A function of code may have met such a refusal whatever it raises, unless its author has
//! made that error final.

use std::collections::BTreeSet;

use fleet_journal::error::is_type;
use fleet_workflow::machine::command::EffectPath;
use fleet_workflow::machine::event::ErrorObject;
use fleet_workflow::machine::repetition::is_early_refusal;

use super::site_events::SiteEvents;
use crate::decisions::session::HeldJob;

/// The effects that were outstanding when this robot took the job.
#[derive(Clone, Debug, Default)]
pub(super) struct Takeover {
    /// Those that have no record of their start.
    pub(super) paths: BTreeSet<EffectPath>,
    /// Whether the job's previous assignment has ended with a failed attempt.
    pub(super) follows_failure: bool,
}

impl Takeover {
    /// Whether the effect at `path` may have happened although it has ended with `error`.
    pub(super) async fn leaves_open(
        &self,
        site: &SiteEvents,
        held_job: HeldJob,
        path: &EffectPath,
        error: &ErrorObject,
    ) -> bool {
        let is_refusal = is_early_refusal(error);
        let is_exception = error.exception.is_some() && !is_type(error, "validation");
        if !self.paths.contains(path) || !(is_refusal || is_exception) {
            return false;
        }

        // Workflows catch exceptions as a matter of course, so only the loss of a robot puts one in doubt.
        let counts_moves = is_refusal && !self.follows_failure;
        let had_other_robot = site.read_assigned(held_job, |_, job| {
            let was_lost = job.settled.is_none();
            Ok(job.attempt > 1 && (was_lost || counts_moves))
        });
        had_other_robot.await.ok().flatten().unwrap_or(true)
    }
}
