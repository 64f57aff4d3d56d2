//! The specification of a job for unit tests.

use fleet_core::{Digest, SiteName, WorkflowName};
use fleet_model::jobs::record::{Authorship, JobSpec};

/// The specification of a job that any robot can run. Its definition is `{}`.
pub(crate) fn job_spec() -> JobSpec {
    JobSpec {
        workflow: WorkflowName { namespace: "n".into(), name: "w".into(), version: "1.0.0".into() },
        definition: Digest::of(b"{}"),
        interpreter: 1,
        site: SiteName::default(),
        tags: Vec::new(),
        capabilities: Vec::new(),
        lost_max: 5,
        finish_within_ms: None,
        retry_of: None,
        principal: Authorship::Unrecorded,
    }
}
