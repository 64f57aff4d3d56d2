//! Gives secrets only to jobs whose definition has a trusted author, and only those for their namespace.
//!
//! The robot asks before it reads any source. So the rules for a name also hold for a file, a variable or Vault.

use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use fleet_core::{Error, ErrorKind, JobId};
use fleet_effects::{SecretGuard, WorkflowAuthor};
use fleet_model::jobs::record::{Author, JobSpec};
use fleet_protocol::client::until_led;
use fleet_site_access::Site;
use fleet_store::StateReader;
use futures_util::FutureExt;
use futures_util::future::BoxFuture;

use crate::user::SecretUser;

/// Time for this node's state to get a job. The robot may receive it from the leader first.
const ARRIVES_WITHIN: Duration = Duration::from_secs(60);

/// Returns the author of the definition of a job, if it is deployed.
type FindAuthor = dyn Fn(JobSpec) -> BoxFuture<'static, Result<Option<Author>, Error>> + Send + Sync;

/// Checks the authors of jobs. It needs no leader for a job that may continue on a disconnected robot,
/// unless the job's right depends on a deployment that this node has not received.
pub struct AuthorGuard {
    site: Site,
    find_author: Box<FindAuthor>,
}

impl AuthorGuard {
    /// The guard for the jobs of `site`. `find_author` knows the deployed workflows.
    pub fn new(
        site: Site,
        find_author: impl Fn(JobSpec) -> BoxFuture<'static, Result<Option<Author>, Error>> + Send + Sync + 'static,
    ) -> Self {
        Self { site, find_author: Box::new(find_author) }
    }

    async fn spec(&self, job: JobId) -> Result<JobSpec, Error> {
        let behind = || Error::new(ErrorKind::Unavailable, "this node has not received the job from the leader");
        self.site.group().job_spec(job).await?.map(Arc::unwrap_or_clone).ok_or_else(behind)
    }

    async fn check_name(&self, job: JobId, name: &str) -> Result<(), Error> {
        let user = self.user(job).await?;
        let check = |state: &StateReader| user.check(state, self.site.name(), name);
        let local = check(&self.site.reader()?);
        match local {
            // A node without a copy learns of a new grant later than of the job.
            Err(error) if error.kind == ErrorKind::PermissionDenied => self.site.whole_state()?.read(check).await,
            local => local,
        }
    }

    /// Who uses secrets in `job`, if its author is trusted.
    async fn user(&self, job: JobId) -> Result<SecretUser, Error> {
        let spec = until_led(ARRIVES_WITHIN, || self.spec(job)).await?;
        let (workflow, site) = (spec.workflow.clone(), self.site.name());
        let author = match spec.principal.author() {
            author if author.is_trusted => author,
            _ => (self.find_author)(spec).await?.unwrap_or_default(),
        };
        if author.is_trusted {
            return Ok(SecretUser { namespace: workflow.namespace, is_team: author.is_team });
        }

        let message = format!(
            "site {site} does not trust the author of this definition of {workflow}: it is from a site outside \
             `sites.trusted`, or it is not deployed and its submitter may not deploy to `{}`",
            workflow.namespace
        );
        Err(Error::new(ErrorKind::PermissionDenied, message)
            .with_next_step(format!("Review the file, deploy it at site {site}, and retry the job.")))
    }
}

impl SecretGuard for AuthorGuard {
    fn check(&self, job: JobId) -> BoxFuture<'_, Result<(), Error>> {
        async move { self.user(job).await.map(drop) }.boxed()
    }

    fn author(&self, job: JobId) -> BoxFuture<'_, Result<WorkflowAuthor, Error>> {
        let author = |user: Result<SecretUser, Error>| match user {
            Ok(user) if user.is_team => Ok(WorkflowAuthor::Team),
            Ok(_) => Ok(WorkflowAuthor::Unscoped),
            Err(error) if error.kind == ErrorKind::PermissionDenied => {
                Ok(WorkflowAuthor::Guest { visit: u128::from_be_bytes(*JobId::generate().as_bytes()) })
            }
            Err(error) => Err(error),
        };
        self.user(job).map(author).boxed()
    }

    fn check_secret<'a>(&'a self, job: JobId, name: &'a str) -> BoxFuture<'a, Result<(), Error>> {
        self.check_name(job, name).boxed()
    }
}

impl fmt::Debug for AuthorGuard {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.debug_tuple("AuthorGuard").field(&self.site.name()).finish()
    }
}
