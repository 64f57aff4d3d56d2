//! The principal of a job, and the stored form of a specification that has one.
//!
//! Invariant: a specification without a principal has the bytes of earlier releases. Those releases cannot read one with a
//! principal, so it is written only after all nodes of a site are upgraded, and it never crosses to another site.

use fleet_core::{Digest, JobId, SiteName};
use serde::{Deserialize, Serialize};

use super::job::{JobSpec, WorkflowName};

/// The caller that submitted a job, or that created its schedule or trigger.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct JobPrincipal {
    /// The caller as the audit log names it, such as `API key scanner`. Empty for the child of a job without a principal.
    pub name: String,
    /// Whether the site trusted the author of the definition when it accepted the job. If not, the job gets secrets only
    /// while a trusted site has deployed the same definition.
    pub may_use_secrets: bool,
}

/// A [`JobSpec`] as it is encoded.
#[derive(Serialize, Deserialize)]
pub(super) struct StoredSpec {
    workflow: WorkflowName,
    definition: Digest,
    interpreter: u32,
    site: SiteName,
    tags: Vec<String>,
    capabilities: Vec<String>,
    lost_max: u32,
    finish_within_ms: Option<u64>,
    last: LastFields,
}

/// The end of a specification. Earlier releases have an `Option<JobId>` here, which postcard encodes like the first two
/// variants. Further fields need a new variant.
#[derive(Serialize, Deserialize)]
enum LastFields {
    None,
    RetryOf(JobId),
    WithPrincipal { retry_of: Option<JobId>, principal: JobPrincipal },
}

impl From<JobSpec> for StoredSpec {
    fn from(spec: JobSpec) -> Self {
        let JobSpec { workflow, definition, interpreter, site, tags, capabilities, lost_max, finish_within_ms, .. } =
            spec;
        let last = match (spec.retry_of, spec.principal) {
            (None, None) => LastFields::None,
            (Some(job), None) => LastFields::RetryOf(job),
            (retry_of, Some(principal)) => LastFields::WithPrincipal { retry_of, principal },
        };
        Self { workflow, definition, interpreter, site, tags, capabilities, lost_max, finish_within_ms, last }
    }
}

impl From<StoredSpec> for JobSpec {
    fn from(stored: StoredSpec) -> Self {
        let StoredSpec {
            workflow,
            definition,
            interpreter,
            site,
            tags,
            capabilities,
            lost_max,
            finish_within_ms,
            last,
        } = stored;
        let (retry_of, principal) = match last {
            LastFields::None => (None, None),
            LastFields::RetryOf(job) => (Some(job), None),
            LastFields::WithPrincipal { retry_of, principal } => (retry_of, Some(principal)),
        };
        Self {
            workflow,
            definition,
            interpreter,
            site,
            tags,
            capabilities,
            lost_max,
            finish_within_ms,
            retry_of,
            principal,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn specification_keeps_its_released_bytes() {
        let workflow = WorkflowName { namespace: "a".into(), name: "b".into(), version: "1".into() };
        let head = (
            workflow,
            Digest::of(b"x"),
            6_u32,
            SiteName::default(),
            ["gpu"].as_slice(),
            ["http"].as_slice(),
            3_u32,
            Some(9_u64),
        );
        let encoded = |spec: &JobSpec| postcard::to_allocvec(spec).unwrap();
        for retry_of in [None, Some(JobId::from_bytes([7; 16]))] {
            let released = postcard::to_allocvec(&(&head, retry_of)).unwrap();
            let mut spec: JobSpec = postcard::from_bytes(&released).unwrap();
            assert_eq!((spec.retry_of, &spec.principal, encoded(&spec)), (retry_of, &None, released));

            spec.principal = Some(JobPrincipal { name: "ann".into(), may_use_secrets: true });
            assert_eq!(encoded(&spec), postcard::to_allocvec(&(&head, 2_u8, retry_of, "ann", true)).unwrap());
            assert_eq!(postcard::from_bytes::<JobSpec>(&encoded(&spec)).unwrap(), spec);
        }
    }
}
