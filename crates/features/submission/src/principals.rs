//! Gives new jobs and schedules their principal, and decides whether their definition may use secrets.
//!
//! Invariants: every definition from a request passes [`Submissions::admit`], every new input for a stored one
//! [`Submissions::admit_input`], and every retry [`take_over`].
//! A retry never gives a definition more rights, whoever asks for it.

use fleet_core::{Error, ErrorKind};
use fleet_gateway::ActingClient;
use fleet_model::jobs::record::{Author, Authorship, JobPrincipal, JobSpec};
use fleet_node::JobRequest;
use fleet_workflow::GRAPH_WORD;
use fleet_workflow::dsl::call::state::STATE;
use fleet_workflow::validate::SECRET_WORD;

use crate::Submissions;
use crate::playbooks::take_over_mandate;

impl Submissions {
    /// Checks a job with a definition that the sender has brought or chosen, and makes the sender its principal.
    pub async fn admit(&self, client: &ActingClient, job: &mut JobRequest) -> Result<(), Error> {
        // A client that runs a deployed workflow is not its author, even if it sends the file.
        let deployer = self.deployer_of(client, &job.spec).await?;
        self.admit_playbook(client, job, deployer.is_some_and(|author| !author.is_trusted)).await?;
        job.spec.principal = principal(client, deployer.unwrap_or_else(|| self.sender_as_author(client, &job.spec)));
        Ok(())
    }

    /// Gives `spec` the author that [`Self::admit`] would, for a preview. The rules of its workflow depend on that.
    pub async fn name_author(&self, client: &ActingClient, spec: &mut JobSpec) -> Result<(), Error> {
        let deployer = self.workflows.deployment(spec).await?.map(|row| self.workflows.author(&row));
        spec.principal = principal(client, deployer.unwrap_or_else(|| self.sender_as_author(client, spec)));
        Ok(())
    }

    /// Checks that the sender may choose another input for the definition of `spec`. Nobody has reviewed what a definition
    /// that is not deployed does with its input.
    pub async fn admit_input(&self, client: &ActingClient, spec: &JobSpec) -> Result<(), Error> {
        let gets_secrets = spec.principal.may_use_secrets()
            && spec
                .capabilities
                .iter()
                .any(|word| word.starts_with(SECRET_WORD) || word == GRAPH_WORD || word == STATE);
        let may_choose = match self.deployer_of(client, spec).await? {
            Some(deployer) => deployer.is_trusted,
            // The input must not give a team what only the author may use.
            None => {
                client.sender.may_deploy(&spec.workflow.namespace)
                    && (!client.sender.is_team || spec.principal.author().is_team)
            }
        };
        if may_choose || !gets_secrets {
            return Ok(());
        }
        let name = &client.sender.name;
        let workflow = &spec.workflow;
        let message = format!(
            "{name} may not change the input of {workflow}: it gets secrets, graphs or state, and is not deployed"
        );
        Err(Error::new(ErrorKind::PermissionDenied, message)
            .with_next_step("Have its file deployed with `fleetctl workflow deploy`."))
    }

    /// The sender as the author of the definition of `spec`, which is not deployed.
    fn sender_as_author(&self, client: &ActingClient, spec: &JobSpec) -> Author {
        let is_trusted = client.sender.may_deploy(&spec.workflow.namespace);
        self.workflows.recordable(Author { is_trusted, is_team: client.sender.is_team, is_recent: true })
    }

    /// Whoever has deployed the definition of `spec`; `None` if nobody has, and the sender may still run it.
    async fn deployer_of(&self, client: &ActingClient, spec: &JobSpec) -> Result<Option<Author>, Error> {
        let deployment = match client.sender.is_deployed_only {
            true => Some(self.workflows.awaited_deployment(spec).await?.ok_or_else(|| not_deployed(client, spec))?),
            false => self.workflows.deployment(spec).await?,
        };
        Ok(deployment.map(|row| self.workflows.author(&row)))
    }

    /// Refuses a deployment at an untrusted site that would replace or remove the schedule `name` of a trusted workflow.
    pub fn check_deployed_schedule(&self, client: &ActingClient, name: &str) -> Result<(), Error> {
        let Some((namespace, workflow)) = name.split_once('/').filter(|_| client.sender.is_untrusted) else {
            return Ok(());
        };
        let rows = self.catalog.versions(namespace, workflow);
        if !rows.iter().any(|row| row.is_trusted) {
            return Ok(());
        }
        let site = self.site.name();
        let message =
            format!("a site outside `sites.trusted` of site {site} cannot change the schedule of its workflow {name}");
        Err(Error::new(ErrorKind::PermissionDenied, message).with_next_step(format!("Deploy the file at site {site}.")))
    }
}

/// Makes the sender the principal of a retry with `spec`, a copy from the earlier job.
pub fn take_over(client: &ActingClient, spec: &mut JobSpec) -> Result<(), Error> {
    take_over_mandate(client, spec)?;
    spec.principal = principal(client, spec.principal.author());
    Ok(())
}

/// The sender as a principal.
fn principal(client: &ActingClient, author: Author) -> Authorship {
    Authorship::Recorded(JobPrincipal::new(client.sender.name.clone(), author))
}

fn not_deployed(client: &ActingClient, spec: &JobSpec) -> Error {
    let name = &client.sender.name;
    let workflow = &spec.workflow;
    let message = format!("{name} may run only deployed workflows, and this definition of {workflow} is not deployed");
    Error::new(ErrorKind::PermissionDenied, message)
        .with_next_step("Name a deployed workflow, or have the file deployed with `fleetctl workflow deploy`.")
}

#[cfg(test)]
mod tests {
    use fleet_site_fixtures::job_spec;
    use fleet_trust::caller::PeerIdentity;
    use fleet_trust::sender::Sender;

    use super::*;

    #[test]
    fn retry_has_a_new_principal_and_keeps_its_author() {
        let sender = Sender::of_identity(&PeerIdentity::Development);
        let client = ActingClient { sender, ..ActingClient::default() };
        for (is_trusted, is_team) in [(false, true), (true, false)] {
            let author = Author { is_trusted, is_team, is_recent: true };
            let principal = Authorship::Recorded(JobPrincipal::new("ada".to_owned(), author));
            let mut spec = JobSpec { principal, ..job_spec() };

            take_over(&client, &mut spec).unwrap();
            assert_eq!((spec.principal_name(), spec.principal.author()), (client.sender.name.clone(), author));
        }
    }
}
