//! Workflows that a request names. The leader resolves a name once for each job: a repeated request gets the definition of its
//! first job, whatever was deployed or deleted in between.

use fleet_core::{Error, ErrorKind, JobId, WorkflowName};
use fleet_model::jobs as state;
use fleet_node::catalog::WorkflowRow;
use fleet_protocol::methods::Method;
use fleet_protocol::pb::v1;
use fleet_site_access::read_failed;
use fleet_trust::access;
use fleet_trust::access::Protocol;
use fleet_trust::caller::PeerIdentity;

use crate::Submissions;

/// `namespace/name` or `namespace/name:version`.
#[derive(Debug, PartialEq, Eq)]
pub struct NamedWorkflow<'a> {
    /// Its namespace.
    pub namespace: &'a str,
    /// Its name.
    pub name: &'a str,
    /// `None` means the latest version.
    pub version: Option<&'a str>,
}

impl<'a> NamedWorkflow<'a> {
    /// The workflow that `text` names.
    ///
    /// # Errors
    /// `InvalidInput` if `text` has another form.
    pub fn parse(text: &'a str) -> Result<Self, Error> {
        let (path, version) = text.split_once(':').map_or((text, None), |(path, version)| (path, Some(version)));
        let is_word = |word: &str| !word.is_empty() && !word.contains(['/', ':']);

        match path.split_once('/') {
            Some((namespace, name)) if is_word(namespace) && is_word(name) && version.is_none_or(is_word) => {
                Ok(Self { namespace, name, version })
            }
            _ => {
                let message = format!("`{text}` is not NAMESPACE/NAME or NAMESPACE/NAME:VERSION");
                Err(Error::new(ErrorKind::InvalidInput, message))
            }
        }
    }

    fn covers(&self, workflow: &WorkflowName) -> bool {
        workflow.namespace == self.namespace
            && workflow.name == self.name
            && self.version.is_none_or(|version| workflow.version == version)
    }
}

impl Submissions {
    /// Prepares a request of `caller` that names the workflow `deployed`, at the node that was called.
    pub async fn accept_name(&self, deployed: &str, caller: &PeerIdentity) -> Result<(), Error> {
        if deployed.is_empty() || matches!(caller, PeerIdentity::Node(_)) {
            return Ok(());
        }
        // A deployed workflow gets secrets, so the right to submit a file of one's own is not enough.
        access::check(Protocol::Client, Method::CatalogGetWorkflow.path(), caller)?;
        // The leader may lack a deployment that this node took while it was cut off.
        self.workflows.freshness().attempt().await;
        Ok(())
    }

    /// The file of the deployed workflow `namespace/name` or `namespace/name:version`. Waits for a missing one, so use
    /// [`Self::file_if_deployed`] where that is no error.
    pub async fn deployed_file(&self, workflow: &str) -> Result<Vec<u8>, Error> {
        let NamedWorkflow { namespace, name, version } = NamedWorkflow::parse(workflow)?;
        self.workflows.file(namespace, name, version).await
    }

    /// Like [`Self::deployed_file`], but returns `None` without a wait if the site does not have the workflow.
    pub async fn file_if_deployed(&self, workflow: &str) -> Result<Option<Vec<u8>>, Error> {
        let NamedWorkflow { namespace, name, version } = NamedWorkflow::parse(workflow)?;
        match self.workflows.present_file(namespace, name, version).await {
            Err(error) if error.kind == ErrorKind::NotFound => Ok(None),
            file => file.map(Some),
        }
    }

    /// The deployed versions of a workflow, the highest first.
    pub fn deployed_versions(&self, namespace: &str, name: &str) -> Vec<WorkflowRow> {
        self.catalog.versions(namespace, name)
    }

    /// The file that `request` means with the name of its workflow.
    pub(crate) async fn file_for(&self, request: &v1::SubmitRequest) -> Result<Vec<u8>, Error> {
        let named = NamedWorkflow::parse(&request.deployed)?;
        if let Some(first) = self.repeated_definition(request, &named, None).await? {
            return Ok(first);
        }

        let file = self.workflows.present_file(named.namespace, named.name, named.version).await?;
        // The id for an idempotency key depends on the site, which the workflow may name.
        let Some(site) = self.intake.targets(file.clone()).await?.site else { return Ok(file) };
        Ok(self.repeated_definition(request, &named, Some(&site)).await?.unwrap_or(file))
    }

    /// The definition of the job that `request` repeats if its workflow names `site`.
    ///
    /// Nobody has checked that definition against the caller's scope. So it must lead to the same job, and never to a new one.
    async fn repeated_definition(
        &self,
        request: &v1::SubmitRequest,
        named: &NamedWorkflow<'_>,
        site: Option<&str>,
    ) -> Result<Option<Vec<u8>>, Error> {
        let job = self.intake.job_id(request, named.namespace, site)?;
        let Some(first) = self.first_definition(job, named).await? else { return Ok(None) };

        let site_of_first = self.intake.targets(first.clone()).await?.site;
        let is_same_job = self.intake.job_id(request, named.namespace, site_of_first.as_deref())? == job;
        Ok(is_same_job.then_some(first))
    }

    /// The definition of one of the jobs of `requests`, if all of them exist and run the workflow `named`.
    pub async fn file_of_repeat(
        &self,
        requests: &[v1::SubmitRequest],
        named: &NamedWorkflow<'_>,
    ) -> Result<Option<Vec<u8>>, Error> {
        let mut file = None;
        for request in requests {
            let Some(job) = JobId::from_slice(&request.job_id) else { return Ok(None) };
            file = self.first_definition(job, named).await?;
            if file.is_none() {
                break;
            }
        }
        Ok(file)
    }

    /// The definition of `job`, if that exists and runs the workflow `named`.
    pub async fn first_definition(&self, job: JobId, named: &NamedWorkflow<'_>) -> Result<Option<Vec<u8>>, Error> {
        let reader = self.site.reader()?;
        let spec = state::spec(&reader, job).map_err(read_failed)?;
        let Some(spec) = spec.filter(|spec| named.covers(&spec.workflow)) else { return Ok(None) };
        let Some(definition) = state::definition(&reader, spec.definition).map_err(read_failed)? else {
            return Ok(None);
        };
        drop(reader);
        self.site.read(definition).await.map(Some)
    }
}

#[cfg(test)]
mod tests {
    use fleet_site_fixtures::job_spec;

    use super::*;

    #[test]
    fn workflow_needs_namespace_and_name() {
        let named = |namespace, name, version| NamedWorkflow { namespace, name, version };
        assert_eq!(NamedWorkflow::parse("a-1/b_2").unwrap(), named("a-1", "b_2", None));
        assert_eq!(NamedWorkflow::parse("a/b:1.0.0").unwrap(), named("a", "b", Some("1.0.0")));
        for text in ["", "a", "/b", "a/", "a/b:", "a/b:c:d", "a/b/c", ":1"] {
            assert!(NamedWorkflow::parse(text).is_err(), "{text}");
        }
    }

    #[test]
    fn name_without_a_version_covers_all_versions() {
        let workflow = job_spec().workflow;
        for (name, expected) in [
            ("shop/order", true),
            ("shop/order:1.0.0", true),
            ("shop/order:1.0.1", false),
            ("shop/orders", false),
            ("hr/order", false),
        ] {
            assert_eq!(NamedWorkflow::parse(name).unwrap().covers(&workflow), expected, "{name}");
        }
    }
}
