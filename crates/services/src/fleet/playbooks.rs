//! Protects the namespace of playbooks, and gives their jobs and schedules a principal.
//!
//! Invariants: only operators without a scope create or change a workflow, job or schedule with built-in functions. A job
//! gets its principal from its own request or from its schedule, never from another job.

use fleet_core::{Error, ErrorKind};
use fleet_gateway::check_gate;
use fleet_node::JobRequest;
use fleet_replication::command::OPERATIONS_VERSION;
use fleet_rest::Operation;
use fleet_store::record::JobSpec;
use fleet_trust::principal::Requester;
use fleet_workflow::dsl::call::playbook::PLAYBOOKS_NAMESPACE;
use tonic::Request;

use super::FleetService;

impl FleetService {
    /// The service for the sender of `request`. If the request is forwarded, the leader learns who that is.
    pub(crate) fn for_sender<T>(&self, request: &mut Request<T>) -> Self {
        let requester = Requester::of(request);
        request.extensions_mut().insert(requester.clone());
        Self { requester, ..self.clone() }
    }

    /// Refuses a change in the namespace of playbooks by a client who is no operator.
    pub(crate) fn check_namespace(&self, namespace: &str) -> Result<(), Error> {
        if namespace != PLAYBOOKS_NAMESPACE || self.requester != Requester::Other {
            return Ok(());
        }
        let message =
            format!("only operators and admins without a scope may use the namespace `{PLAYBOOKS_NAMESPACE}`");
        Err(Error::new(ErrorKind::PermissionDenied, message)
            .with_next_step("Use a credential with the role `operator`, or another namespace."))
    }

    /// Checks a workflow `file` of `namespace`. Returns whether it calls built-in functions.
    pub(crate) async fn check_playbook(&self, namespace: &str, file: &[u8]) -> Result<bool, Error> {
        if namespace != PLAYBOOKS_NAMESPACE {
            return Ok(false);
        }
        self.check_namespace(namespace)?;
        let functions = self.intake.targets(file.to_vec()).await?.functions;
        for (name, arguments) in &functions {
            Operation::of_function(name)?.check_arguments(arguments).map_err(|mut error| {
                error.message = format!("`fleet/{name}`: {}", error.message);
                error
            })?;
        }
        Ok(!functions.is_empty())
    }

    /// Checks a new job. One with built-in functions gets the requester as its principal, and stays at this site.
    pub(super) async fn admit(&self, job: &mut JobRequest) -> Result<(), Error> {
        if !self.check_playbook(&job.spec.workflow.namespace, job.definition.as_slice()).await? {
            return Ok(());
        }
        let site = job.site.get_or_insert_with(|| self.identity.site.clone());
        if *site != self.identity.site {
            let message = format!("a playbook runs at the site that accepts it, and cannot be sent to site {site}");
            return Err(Error::new(ErrorKind::InvalidInput, message)
                .with_next_step("Call a node of that site with `--endpoint`, or pass `site` to the functions."));
        }
        check_gate(&self.site.reader()?, OPERATIONS_VERSION, "has built-in functions", "accept a playbook")?;
        job.spec.set_principal(Some(&self.principal()?));
        Ok(())
    }

    /// Refuses a change of the existing job or schedule with `spec`, if it is a playbook and the requester no operator.
    pub(super) fn check_change(&self, spec: &JobSpec) -> Result<(), Error> {
        self.check_namespace(&spec.workflow.namespace)?;
        spec.principal().map_or(Ok(()), |_| self.principal().map(drop))
    }

    /// Makes the requester the principal of `spec`, if it has one. One without stays without: its input may come from anybody.
    pub(super) fn take_over(&self, spec: &mut JobSpec) -> Result<(), Error> {
        if spec.principal().is_some() {
            spec.set_principal(Some(&self.principal()?));
        }
        Ok(())
    }

    /// The requester as it is stored.
    fn principal(&self) -> Result<String, Error> {
        // After this kind of error, another site repeats the call with its client's API key.
        let Requester::Operator(principal) = &self.requester else {
            return Err(Error::new(
                ErrorKind::Unauthenticated,
                "a playbook needs an operator whom this site can verify",
            )
            .with_next_step("Call a node of the playbook's site with `--endpoint`, or use `--site` with an API key."));
        };
        serde_json::to_string(principal)
            .map_err(|source| Error::new(ErrorKind::Internal, "store a principal").with_source(source))
    }
}
