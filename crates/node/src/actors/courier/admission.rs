//! Whether a site takes a job of another site.
//!
//! A site in `sites.admitted` may send any job. Any other one may send only the jobs of workflows that this site has granted
//! to it, and only with a definition that a trusted site has deployed. So it chooses the input, but never the code.

use std::sync::Arc;

use fleet_core::{Error, SiteName};
use fleet_model::accounts::grants;
use fleet_model::accounts::record::{Grant, GrantKind, Grantee};
use fleet_model::jobs::record::{Author, Authorship, JobPrincipal, JobSpec};
use futures_util::future::BoxFuture;

use super::server::read_state;
use crate::decisions::site_rules::SiteRules;
use crate::ports::Group;

/// Returns the author of the definition of a job, if it is deployed.
pub(super) type FindAuthor = dyn Fn(JobSpec) -> BoxFuture<'static, Result<Option<Author>, Error>> + Send + Sync;

/// The rules of a site for the jobs of others. The default takes all.
#[derive(Default)]
pub(super) struct Admission {
    pub(super) rules: SiteRules,
    pub(super) find_author: Option<Arc<FindAuthor>>,
}

impl Admission {
    /// Why the job with `spec` from `site` is declined; `None` if it is taken. A granted job gets the rights of its definition.
    pub(super) async fn check(
        &self,
        group: &dyn Group,
        site: &SiteName,
        spec: &mut JobSpec,
    ) -> Result<Option<String>, Error> {
        if self.rules.admits(site) {
            return Ok(None);
        }
        let own = self.rules.own.as_str();
        let workflow = format!("{}/{}", spec.workflow.namespace, spec.workflow.name);
        let grant = Grant::new(GrantKind::Workflow, &workflow, Grantee::Site(site.to_string()));
        if !read_state(grants::includes(&group.reader()?, &grant))? {
            return Ok(Some(format!("site {own} takes no jobs of {workflow} from site {site}. {}", grant.advice(own))));
        }

        let author = match &self.find_author {
            Some(find) => find(spec.clone()).await?,
            None => None,
        };
        let Some(author) = author.filter(|author| author.is_trusted) else {
            return Ok(Some(format!(
                "site {own} takes only deployed workflows from site {site}, and no site that it trusts has deployed this \
                 definition of {}. Review the file, and deploy it at site {own}.",
                spec.workflow
            )));
        };
        spec.principal = Authorship::Recorded(JobPrincipal::new(spec.principal_name(), author));
        Ok(None)
    }
}
