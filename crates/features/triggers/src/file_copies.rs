//! Decides whether the jobs of a file trigger get copies of their files. A copy costs a transfer to the voters, so only a workflow
//! that reads `copyPath` gets one.

use fleet_core::{Error, JobId};
use fleet_model::jobs;
use fleet_model::triggers::record::Trigger;
use fleet_site_access::{Site, read_failed};
use fleet_store::StateReader;

use super::firing::{event_key, own_schedule, starts_can_wait, starts_directly};

/// The member of an event's data with the path of the copy.
const COPY_PATH: &str = "copyPath";

/// The workflow of a file trigger, which reads the copies.
#[derive(Clone, Debug)]
pub struct CopyReceiver {
    /// Its namespace.
    pub namespace: String,
    trigger: Trigger,
    /// Whether all nodes know copies, and its jobs run at this site.
    can_get_copies: bool,
}

impl CopyReceiver {
    /// That of the trigger `name`, if it has one.
    ///
    /// # Errors
    /// If the state cannot be read.
    pub async fn of(site: &Site, name: &str, trigger: &Trigger) -> Result<Option<Self>, Error> {
        let read = |state: &StateReader| {
            let schedule = own_schedule(state, name, trigger)?.filter(|schedule| starts_directly(schedule, trigger));
            let Some(spec) = schedule.map(|schedule| schedule.plan.spec) else { return Ok(None) };
            let definition = jobs::definition(state, spec.definition).map_err(read_failed)?;
            let can_get_copies = starts_can_wait(state)? && spec.site.as_str() == site.name();
            Ok(definition.map(|definition| (definition, spec.workflow.namespace, can_get_copies)))
        };
        let Some((definition, namespace, can_get_copies)) = site.whole_state()?.read(read).await? else {
            return Ok(None);
        };

        let definition = site.read(definition).await?;
        let reads_copy = String::from_utf8_lossy(&definition).contains(COPY_PATH);
        Ok(reads_copy.then(|| Self { namespace, trigger: trigger.clone(), can_get_copies }))
    }

    /// The job that gets the copy for the event with this `id`, if it can.
    pub fn job(&self, id: &str) -> Option<JobId> {
        self.can_get_copies.then(|| self.trigger.submitted_job(event_key(&self.trigger, id)))
    }
}
