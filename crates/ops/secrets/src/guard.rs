//! Gives secrets only to jobs whose definition has a trusted author. The robot asks before it reads any source.

use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use fleet_core::{Error, ErrorKind, JobId};
use fleet_effects::SecretGuard;
use fleet_protocol::client::until_led;
use fleet_site_access::Site;
use fleet_store::record::JobSpec;
use futures_util::FutureExt;
use futures_util::future::BoxFuture;

/// Time for this node's state to get a job. The robot may receive it from the leader first.
const ARRIVES_WITHIN: Duration = Duration::from_secs(60);

/// Tells whether a trusted site has deployed the definition of a job.
type IsDeployed = dyn Fn(JobSpec) -> BoxFuture<'static, Result<bool, Error>> + Send + Sync;

/// Checks the authors of jobs. It needs no leader for a job with secrets that may continue on a disconnected robot,
/// unless the job's right depends on a deployment that this node has not received.
pub struct AuthorGuard {
    site: Site,
    is_deployed: Box<IsDeployed>,
}

impl AuthorGuard {
    /// The guard for the jobs of `site`. `is_deployed` tells whether a trusted site has deployed the definition of a job.
    pub fn new(
        site: Site,
        is_deployed: impl Fn(JobSpec) -> BoxFuture<'static, Result<bool, Error>> + Send + Sync + 'static,
    ) -> Self {
        Self { site, is_deployed: Box::new(is_deployed) }
    }

    async fn spec(&self, job: JobId) -> Result<JobSpec, Error> {
        let behind = || Error::new(ErrorKind::Unavailable, "this node has not received the job from the leader");
        self.site.group().job_spec(job).await?.map(Arc::unwrap_or_clone).ok_or_else(behind)
    }

    async fn check_author(&self, job: JobId) -> Result<(), Error> {
        let spec = until_led(ARRIVES_WITHIN, || self.spec(job)).await?;
        let (workflow, site) = (spec.workflow.clone(), self.site.name());
        if spec.principal.may_use_secrets() || (self.is_deployed)(spec).await? {
            return Ok(());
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
        self.check_author(job).boxed()
    }
}

impl fmt::Debug for AuthorGuard {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.debug_tuple("AuthorGuard").field(&self.site.name()).finish()
    }
}
