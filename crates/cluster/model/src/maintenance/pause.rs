//! Queries about the pause of the site.

use fleet_core::names::PLAYBOOKS_NAMESPACE;
use fleet_core::{JobId, Timestamp};
use fleet_store::{Error, StateRead};

use crate::documents;
use crate::jobs::children;
use crate::jobs::record::JobSpec;
use crate::maintenance::record::{PAUSE_KEY, Pause};

/// The stored pause, which may have ended. A document that cannot be read is none: it must not stop the state machine.
pub fn stored(state: &impl StateRead) -> Result<Option<Pause>, Error> {
    let row = documents::row(state, PAUSE_KEY.0, PAUSE_KEY.1)?;
    Ok(row.and_then(|row| serde_json::from_slice(row.value.as_slice()).ok()))
}

/// The pause that lasts at `now`.
pub fn at(state: &impl StateRead, now: Timestamp) -> Result<Option<Pause>, Error> {
    Ok(stored(state)?.filter(|pause| pause.lasts_at(now)))
}

/// Whether `job` starts during a pause: a playbook, which may have to end the pause, or a child, which its parent needs.
pub fn is_exempt(state: &impl StateRead, job: JobId, spec: &JobSpec) -> Result<bool, Error> {
    Ok(spec.workflow.namespace == PLAYBOOKS_NAMESPACE || children::depth(state, job)? > 0)
}
