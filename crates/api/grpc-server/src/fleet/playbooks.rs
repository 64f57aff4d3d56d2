//! Protects playbooks, and gives their jobs and schedules a mandate.
//!
//! Invariants: only operators without a scope create or change a workflow, job or schedule with built-in functions. A job
//! gets its mandate from its own request or from its schedule, never from another job.

use fleet_core::{Error, ErrorKind};
use fleet_node::JobRequest;
use fleet_operations::AnyOperation;
use fleet_store::record::{JobSpec, WorkflowName};
use fleet_trust::principal::{Mandate, Requester};
use fleet_workflow::dsl::call::playbook::PLAYBOOKS_NAMESPACE;

use super::FleetService;
use crate::functions::mandate_of;

impl FleetService {
    /// Refuses a client who is no operator.
    fn check_operator(&self) -> Result<(), Error> {
        if self.requester != Requester::Other {
            return Ok(());
        }
        Err(Error::new(ErrorKind::PermissionDenied, "only operators and admins without a scope may use playbooks")
            .with_next_step("Use a credential with the role `operator`."))
    }

    /// Refuses the deletion or a further version of a deployed `file` of `namespace` by a client who could not deploy it.
    pub(crate) async fn check_replacement(&self, namespace: &str, file: &[u8]) -> Result<(), Error> {
        match self.checked_functions(namespace, file).await {
            // A file that has become invalid must be replaceable.
            Err(error)
                if matches!(error.kind, ErrorKind::InvalidInput | ErrorKind::Unsupported | ErrorKind::NotFound) =>
            {
                Ok(())
            }
            checked => checked.map(drop),
        }
    }

    /// Checks the `file` of the workflow `name` for the catalog. An admin may run it later, so only admins deploy calls of
    /// functions for admins.
    pub(crate) async fn check_deployment(&self, name: &WorkflowName, file: &[u8]) -> Result<(), Error> {
        let (namespace, catalog) = (name.namespace.as_str(), self.catalogs.catalog());
        // Operators run a playbook by its name, so a version without built-in functions would replace it too.
        if namespace == PLAYBOOKS_NAMESPACE && self.requester == Requester::Other {
            for row in catalog.versions(namespace, &name.name) {
                let Some(deployed) = catalog.file(&row.name)? else { continue };
                self.check_replacement(namespace, &deployed).await?;
            }
        }
        let functions = self.checked_functions(namespace, file).await?;
        let as_admin = functions.iter().any(|function| function.is_for_admins());
        if as_admin { self.mandate(as_admin).map(drop) } else { Ok(()) }
    }

    /// Checks a new job. One with built-in functions gets the requester's mandate, and stays at this site.
    /// `is_foreign`: an untrusted site has deployed its definition.
    pub(super) async fn admit_playbook(&self, job: &mut JobRequest, is_foreign: bool) -> Result<(), Error> {
        let functions = self.checked_functions(&job.spec.workflow.namespace, job.definition.as_slice()).await?;
        if functions.is_empty() {
            return Ok(());
        }
        if is_foreign {
            let message = format!("the playbook {} is from a site outside `sites.trusted`", job.spec.workflow);
            return Err(Error::new(ErrorKind::PermissionDenied, message)
                .with_next_step("Review the file, and deploy it at this site."));
        }
        let site = job.site.get_or_insert_with(|| self.identity.site.clone());
        if *site != self.identity.site {
            let message = format!("a playbook runs at the site that accepts it, and cannot be sent to site {site}");
            return Err(Error::new(ErrorKind::InvalidInput, message)
                .with_next_step("Call a node of that site with `--endpoint`, or pass `site` to the functions."));
        }
        let is_admin = matches!(self.requester, Requester::Admin(_));
        self.assign(&mut job.spec, is_admin && functions.iter().any(|function| function.is_for_admins()))
    }

    /// Refuses a change of the existing job or schedule with `spec`, if it has rights that the requester lacks.
    pub(super) fn check_change(&self, spec: &JobSpec) -> Result<(), Error> {
        let Some(known) = mandate_of(spec)? else { return Ok(()) };
        self.check_operator()?;
        self.mandate(known.as_admin).map(drop)
    }

    /// Gives `spec` the requester's mandate, if it has one. One without stays without: its input may come from anybody.
    pub(super) fn take_over_mandate(&self, spec: &mut JobSpec) -> Result<(), Error> {
        mandate_of(spec)?.map_or(Ok(()), |known| self.assign(spec, known.as_admin))
    }

    /// The built-in functions that a workflow `file` of `namespace` calls, if the requester may use it and the calls are valid.
    async fn checked_functions(&self, namespace: &str, file: &[u8]) -> Result<Vec<&'static AnyOperation>, Error> {
        if namespace != PLAYBOOKS_NAMESPACE {
            return Ok(Vec::new());
        }
        let calls = self.intake.targets(file.to_vec()).await?.functions;
        // Workflows without calls may use the namespace like any other.
        if !calls.is_empty() {
            self.check_operator()?;
        }
        let check = |(name, arguments): &(String, Vec<String>)| {
            let function = AnyOperation::of_function(name)?;
            function.check_arguments(arguments).map(|()| function).map_err(|mut error| {
                error.message = format!("`fleet/{name}`: {}", error.message);
                error
            })
        };
        calls.iter().map(check).collect()
    }

    /// Stores the requester's mandate in `spec`.
    fn assign(&self, spec: &mut JobSpec, as_admin: bool) -> Result<(), Error> {
        let json = serde_json::to_string(&self.mandate(as_admin)?)
            .map_err(|source| Error::new(ErrorKind::Internal, "store a principal").with_source(source))?;
        spec.set_mandate(Some(&json));
        Ok(())
    }

    /// The mandate of the requester, who must be able to give it.
    fn mandate(&self, as_admin: bool) -> Result<Mandate, Error> {
        match &self.requester {
            Requester::Operator(_) if as_admin => {
                Err(Error::new(ErrorKind::PermissionDenied, "the playbook calls a function that only admins may call")
                    .with_next_step("Use a credential with the role `admin`."))
            }
            Requester::Admin(principal) | Requester::Operator(principal) => {
                Ok(Mandate { principal: principal.clone(), as_admin })
            }
            // After this kind of error, another site repeats the call with its client's API key.
            Requester::Other | Requester::Unknown => {
                let error =
                    Error::new(ErrorKind::Unauthenticated, "a playbook needs an operator whom this site can verify");
                Err(error.with_next_step("Call a node of its site with `--endpoint`, or use `--site` with an API key."))
            }
        }
    }
}
