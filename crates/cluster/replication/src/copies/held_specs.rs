//! Keeps the specifications of jobs that may continue while their robot is cut off. A node without a copy needs them to
//! check a job's right to a secret, and cannot ask the leader while it is cut off.

use std::collections::BTreeMap;
use std::sync::{Arc, Weak};

use fleet_core::{Error, JobId};
use fleet_model::jobs;
use fleet_model::jobs::record::JobSpec;
use parking_lot::Mutex;

use super::whole_state::WholeState;

/// The specifications that a caller still holds.
#[derive(Debug, Default)]
pub(crate) struct HeldSpecs(Mutex<BTreeMap<JobId, Weak<JobSpec>>>);

impl HeldSpecs {
    /// The specification of `job`. It is read from `state` only if no caller holds it.
    pub(crate) async fn get(&self, state: WholeState, job: JobId) -> Result<Option<Arc<JobSpec>>, Error> {
        if let Some(spec) = self.0.lock().get(&job).and_then(Weak::upgrade) {
            return Ok(Some(spec));
        }

        let failed = |source: fleet_store::Error| Error::new(source.kind(), "read a job").with_source(source);
        let spec = state.read(|state| jobs::spec(state, job).map_err(failed)).await?.map(Arc::new);

        let mut held = self.0.lock();
        held.retain(|_, spec| spec.strong_count() > 0);
        if let Some(spec) = &spec {
            held.insert(job, Arc::downgrade(spec));
        }
        Ok(spec)
    }
}
