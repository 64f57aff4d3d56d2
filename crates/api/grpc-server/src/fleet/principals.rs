//! Gives new jobs and schedules their principal, and decides whether their definition may use secrets.
//!
//! Invariants: every definition from a request passes [`FleetService::admit`], every new input for a stored one
//! [`FleetService::admit_input`], and every retry [`FleetService::take_over`].
//! A retry never gives a definition more rights, whoever asks for it.

use fleet_core::{Error, ErrorKind};
use fleet_node::JobRequest;
use fleet_store::record::{Author, Authorship, JobPrincipal, JobSpec};
use fleet_trust::principal::Requester;
use fleet_trust::sender::Sender;
use fleet_workflow::GRAPH_WORD;
use fleet_workflow::dsl::call::state::STATE;
use fleet_workflow::validate::SECRET_WORD;
use tonic::Request;

use super::FleetService;
use crate::elsewhere::OtherSites;

impl FleetService {
    /// The service for the sender of `request`. If the request is forwarded, the leader learns who that is.
    pub(crate) fn for_sender<T>(&self, request: &mut Request<T>) -> Self {
        let (requester, sender) = (Requester::of(request), Sender::of(request.extensions(), request.metadata()));
        let service = Self { shared: self.shared.clone(), requester, sender };
        service.name_sender(request);
        service
    }

    /// Whether all nodes of the site know teams and grants.
    pub(crate) fn keeps_teams_apart(&self) -> bool {
        self.site.group().check_gate(fleet_store::since::GRANTS).is_ok()
    }

    /// Whether the sender has a scope with namespaces or queues.
    pub(crate) fn is_for_team(&self) -> bool {
        self.sender.is_team
    }

    /// Names the sender in a `request` that may be forwarded to the leader.
    pub(super) fn name_sender<T>(&self, request: &mut Request<T>) {
        request.extensions_mut().insert(self.requester.clone());
        request.extensions_mut().insert(self.sender.clone());
    }

    /// The other sites, for changes in the name of the sender.
    pub(super) fn others_for_sender(&self) -> OtherSites {
        self.others.for_sender(self.sender.clone())
    }

    /// Checks a job with a definition that the sender has brought or chosen, and makes the sender its principal.
    pub(super) async fn admit(&self, job: &mut JobRequest) -> Result<(), Error> {
        // A client that runs a deployed workflow is not its author, even if it sends the file.
        let deployer = self.deployer_of(&job.spec).await?;
        self.admit_playbook(job, deployer.is_some_and(|author| !author.is_trusted)).await?;
        job.spec.principal = self.principal(deployer.unwrap_or_else(|| self.sender_as_author(&job.spec)));
        Ok(())
    }

    /// Gives `spec` the author that [`Self::admit`] would, for a preview. The rules of its workflow depend on that.
    pub(super) async fn name_author(&self, spec: &mut JobSpec) -> Result<(), Error> {
        let deployer = self.workflows.deployment(spec).await?.map(|row| self.workflows.author(&row));
        spec.principal = self.principal(deployer.unwrap_or_else(|| self.sender_as_author(spec)));
        Ok(())
    }

    /// Checks that the sender may choose another input for the definition of `spec`. Nobody has reviewed what a definition
    /// that is not deployed does with its input.
    pub(super) async fn admit_input(&self, spec: &JobSpec) -> Result<(), Error> {
        let gets_secrets = spec.principal.may_use_secrets()
            && spec
                .capabilities
                .iter()
                .any(|word| word.starts_with(SECRET_WORD) || word == GRAPH_WORD || word == STATE);
        let may_choose = match self.deployer_of(spec).await? {
            Some(deployer) => deployer.is_trusted,
            // The input must not give a team what only the author may use.
            None => {
                self.sender.may_deploy(&spec.workflow.namespace)
                    && (!self.sender.is_team || spec.principal.author().is_team)
            }
        };
        if may_choose || !gets_secrets {
            return Ok(());
        }
        let (name, workflow) = (&self.sender.name, &spec.workflow);
        let message = format!(
            "{name} may not change the input of {workflow}: it gets secrets, graphs or state, and is not deployed"
        );
        Err(Error::new(ErrorKind::PermissionDenied, message)
            .with_next_step("Have its file deployed with `fleetctl workflow deploy`."))
    }

    /// The sender as the author of the definition of `spec`, which is not deployed.
    fn sender_as_author(&self, spec: &JobSpec) -> Author {
        let is_trusted = self.sender.may_deploy(&spec.workflow.namespace);
        self.workflows.recordable(Author { is_trusted, is_team: self.sender.is_team, is_recent: true })
    }

    /// Whoever has deployed the definition of `spec`; `None` if nobody has, and the sender may still run it.
    async fn deployer_of(&self, spec: &JobSpec) -> Result<Option<Author>, Error> {
        let deployment = match self.sender.is_deployed_only {
            true => Some(self.workflows.awaited_deployment(spec).await?.ok_or_else(|| self.not_deployed(spec))?),
            false => self.workflows.deployment(spec).await?,
        };
        Ok(deployment.map(|row| self.workflows.author(&row)))
    }

    /// Makes the sender the principal of a retry with `spec`, a copy from the earlier job.
    pub(super) fn take_over(&self, spec: &mut JobSpec) -> Result<(), Error> {
        self.take_over_mandate(spec)?;
        spec.principal = self.principal_of_retry(spec);
        Ok(())
    }

    /// The principal of a job that runs the definition of the job with `earlier` again.
    pub(super) fn principal_of_retry(&self, earlier: &JobSpec) -> Authorship {
        self.principal(earlier.principal.author())
    }

    /// The sender as a principal.
    fn principal(&self, author: Author) -> Authorship {
        Authorship::Recorded(JobPrincipal::new(self.sender.name.clone(), author))
    }

    /// Refuses a deployment at an untrusted site that would replace or remove the schedule `name` of a trusted workflow.
    pub(super) fn check_deployed_schedule(&self, name: &str) -> Result<(), Error> {
        let Some((namespace, workflow)) = name.split_once('/').filter(|_| self.sender.is_untrusted) else {
            return Ok(());
        };
        let rows = self.catalogs.catalog().versions(namespace, workflow);
        if !rows.iter().any(|row| row.is_trusted) {
            return Ok(());
        }
        let site = self.site.name();
        let message =
            format!("a site outside `sites.trusted` of site {site} cannot change the schedule of its workflow {name}");
        Err(Error::new(ErrorKind::PermissionDenied, message).with_next_step(format!("Deploy the file at site {site}.")))
    }

    fn not_deployed(&self, spec: &JobSpec) -> Error {
        let (name, workflow) = (&self.sender.name, &spec.workflow);
        let message =
            format!("{name} may run only deployed workflows, and this definition of {workflow} is not deployed");
        Error::new(ErrorKind::PermissionDenied, message)
            .with_next_step("Name a deployed workflow, or have the file deployed with `fleetctl workflow deploy`.")
    }
}
