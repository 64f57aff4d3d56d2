//! The principal of a job, and the stored form of a specification that has one.
//!
//! Releases up to 0.3.0 recorded no principal, and gave secrets to all jobs. Decoding makes that explicit, as
//! [`Authorship::Unrecorded`]. So waiting jobs, retries, log entries and backups of that time keep their rights and their bytes,
//! and nothing is rewritten. A new specification never has that value: it has no rights until it is admitted.

use fleet_core::{Digest, JobId, SiteName, WorkflowName};
use serde::{Deserialize, Serialize};

use crate::jobs::record::JobSpec;

/// The caller that submitted a job, or that created its schedule or trigger.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct JobPrincipal {
    /// The caller as the audit log names it, such as `API key scanner`. Empty for the child of a job without a principal.
    pub name: String,
    /// Whether the site trusted the author of the definition when it accepted the job. If not, the job gets secrets only
    /// while a trusted site has deployed the same definition.
    pub may_use_secrets: bool,
    /// Whether the author of the definition had a scope. The specification stores it, because 0.5.0 reads only the other fields.
    #[serde(skip)]
    pub is_of_team: bool,
    /// See [`Author::is_recent`]. The specification stores it too.
    #[serde(skip)]
    pub has_recent_author: bool,
}

impl JobPrincipal {
    /// The caller `name`, who runs a definition of `author`.
    pub fn new(name: String, author: Author) -> Self {
        Self {
            name,
            may_use_secrets: author.is_trusted,
            is_of_team: author.is_team,
            has_recent_author: author.is_recent,
        }
    }
}

/// Whoever has deployed a definition, or has submitted one that is not deployed.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Author {
    /// Whether it may deploy to the namespace of the definition, at a site that this one trusts.
    pub is_trusted: bool,
    /// Whether it is limited to namespaces or queues. Its jobs then reach only what names their namespace.
    pub is_team: bool,
    /// Whether it gave the definition to a release after 0.5.0, and so expects strict evaluation and encoded values.
    pub is_recent: bool,
}

/// What a specification says about its principal.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Authorship {
    /// A release up to 0.3.0 has stored the specification. It keeps the rights of that release.
    Unrecorded,
    /// The principal.
    Recorded(JobPrincipal),
}

impl Authorship {
    /// That of a specification that nobody has admitted. It gets no secrets.
    pub fn not_admitted() -> Self {
        Self::Recorded(JobPrincipal::default())
    }

    /// The principal, if one was recorded.
    pub fn recorded(&self) -> Option<&JobPrincipal> {
        match self {
            Self::Unrecorded => None,
            Self::Recorded(principal) => Some(principal),
        }
    }

    /// The author of the definition, when the site accepted it.
    pub fn author(&self) -> Author {
        match self {
            Self::Unrecorded => Author { is_trusted: true, is_team: false, is_recent: false },
            Self::Recorded(principal) => Author {
                is_trusted: principal.may_use_secrets,
                is_team: principal.is_of_team,
                is_recent: principal.has_recent_author,
            },
        }
    }

    /// Whether the definition gets secrets also if it is not deployed.
    pub fn may_use_secrets(&self) -> bool {
        self.author().is_trusted
    }
}

/// A [`JobSpec`] as it is encoded.
#[derive(Serialize, Deserialize)]
pub(crate) struct StoredSpec {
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
/// variants.
#[derive(Serialize, Deserialize)]
enum LastFields {
    None,
    RetryOf(JobId),
    WithPrincipal { retry_of: Option<JobId>, principal: JobPrincipal },
    OfTeam { retry_of: Option<JobId>, principal: JobPrincipal },
    Recent { retry_of: Option<JobId>, principal: JobPrincipal, is_of_team: bool },
}

impl From<JobSpec> for StoredSpec {
    fn from(spec: JobSpec) -> Self {
        let JobSpec { workflow, definition, interpreter, site, tags, capabilities, lost_max, finish_within_ms, .. } =
            spec;
        let last = match (spec.retry_of, spec.principal) {
            (None, Authorship::Unrecorded) => LastFields::None,
            (Some(job), Authorship::Unrecorded) => LastFields::RetryOf(job),
            (retry_of, Authorship::Recorded(principal)) if principal.has_recent_author => {
                LastFields::Recent { retry_of, is_of_team: principal.is_of_team, principal }
            }
            (retry_of, Authorship::Recorded(principal)) if principal.is_of_team => {
                LastFields::OfTeam { retry_of, principal }
            }
            (retry_of, Authorship::Recorded(principal)) => LastFields::WithPrincipal { retry_of, principal },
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
            LastFields::None => (None, Authorship::Unrecorded),
            LastFields::RetryOf(job) => (Some(job), Authorship::Unrecorded),
            LastFields::WithPrincipal { retry_of, principal } => (retry_of, Authorship::Recorded(principal)),
            LastFields::OfTeam { retry_of, principal } => {
                (retry_of, Authorship::Recorded(JobPrincipal { is_of_team: true, ..principal }))
            }
            LastFields::Recent { retry_of, principal, is_of_team } => {
                (retry_of, Authorship::Recorded(JobPrincipal { is_of_team, has_recent_author: true, ..principal }))
            }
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
        let encoded = |spec: &JobSpec| postcard::to_vec(spec).unwrap();
        for retry_of in [None, Some(JobId::from_bytes([7; 16]))] {
            let released = postcard::to_vec(&(&head, retry_of)).unwrap();
            let mut spec: JobSpec = postcard::from_bytes(&released).unwrap();
            assert_eq!((spec.retry_of, &spec.principal, encoded(&spec)), (retry_of, &Authorship::Unrecorded, released));
            assert!(spec.principal.may_use_secrets());

            spec.principal = Authorship::not_admitted();
            assert!(!postcard::from_bytes::<JobSpec>(&encoded(&spec)).unwrap().principal.may_use_secrets());

            for (is_team, variant) in [(false, 2_u8), (true, 3)] {
                spec.principal = Authorship::Recorded(JobPrincipal::new(
                    "ann".into(),
                    Author { is_trusted: true, is_team, is_recent: false },
                ));
                assert_eq!(encoded(&spec), postcard::to_vec(&(&head, variant, retry_of, "ann", true)).unwrap());
                assert_eq!(postcard::from_bytes::<JobSpec>(&encoded(&spec)).unwrap(), spec);
            }
        }
    }
}
