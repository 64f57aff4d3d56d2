//! Reserves jobs for external workers, so that their claims respect the rules of queues and policies.

use fleet_core::{ErrorKind, JobId};
use ractor::ActorRef;

use super::{Node, request};
use crate::Error;
use crate::actors::scheduler::actor::SchedulerMessage;

/// A job that counts as running while its claim is proposed. Drop it when the outcome is known.
#[derive(Debug)]
pub struct Reservation {
    /// The job.
    pub job: JobId,
    scheduler: ActorRef<SchedulerMessage>,
}

impl Drop for Reservation {
    fn drop(&mut self) {
        // A scheduler that has stopped has no reservations.
        let _ = self.scheduler.cast(SchedulerMessage::EndReservation(self.job));
    }
}

impl Node {
    /// Reserves the most urgent of the queued `candidates` that may start now, if there is one.
    ///
    /// # Errors
    /// `Unavailable` if the scheduler does not lead, or is busy.
    pub async fn reserve(&self, candidates: Vec<JobId>) -> Result<Option<Reservation>, Error> {
        let silent = || fleet_core::Error::new(ErrorKind::Unavailable, "select a job: the scheduler does not respond");
        let scheduler = self.shared.scheduler.get().ok_or_else(silent)?;
        let job = request(&scheduler, |reply| SchedulerMessage::Reserve(candidates, reply)).await.ok_or_else(silent)?;
        Ok(job.map(|job| Reservation { job, scheduler }))
    }
}
