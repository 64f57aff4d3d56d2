//! Protects playbooks, and gives their jobs and schedules a mandate.
//!
//! Invariants: only operators without a scope create or change a workflow, job or schedule with built-in functions. A job
//! gets its mandate from its own request or from its schedule, never from another job.

use fleet_core::{Error, ErrorKind, WorkflowName};
use fleet_gateway::ActingClient;
use fleet_gateway::functions::{ARRIVES_WITHIN, FunctionCall, given};
use fleet_model::jobs::record::JobSpec;
use fleet_node::JobRequest;
use fleet_operations::AnyOperation;
use fleet_protocol::client::until_led;
use fleet_trust::api_key::KeyVerifier;
use fleet_trust::principal::{ActingJob, Mandate, Requester};
use fleet_workflow::dsl::call::playbook::PLAYBOOKS_NAMESPACE;
use serde_json::Value;

use crate::Submissions;

impl Submissions {
    /// Refuses the deletion or a further version of a deployed `file` of `namespace` by a client who could not deploy it.
    pub async fn check_replacement(&self, client: &ActingClient, namespace: &str, file: &[u8]) -> Result<(), Error> {
        match self.checked_functions(client, namespace, file).await {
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
    pub async fn check_deployment(&self, client: &ActingClient, name: &WorkflowName, file: &[u8]) -> Result<(), Error> {
        let namespace = name.namespace.as_str();
        // Operators run a playbook by its name, so a version without built-in functions would replace it too.
        if namespace == PLAYBOOKS_NAMESPACE && client.requester == Requester::Other {
            for row in self.catalog.versions(namespace, &name.name) {
                let Some(deployed) = self.catalog.file(&row.name)? else { continue };
                self.check_replacement(client, namespace, &deployed).await?;
            }
        }
        let functions = self.checked_functions(client, namespace, file).await?;
        let as_admin = functions.iter().any(|function| function.is_for_admins());
        if as_admin { mandate(client, as_admin).map(drop) } else { Ok(()) }
    }

    /// Checks a new job. One with built-in functions gets the requester's mandate, and stays at this site.
    /// `is_foreign`: an untrusted site has deployed its definition.
    pub(crate) async fn admit_playbook(
        &self,
        client: &ActingClient,
        job: &mut JobRequest,
        is_foreign: bool,
    ) -> Result<(), Error> {
        let functions = self.checked_functions(client, &job.spec.workflow.namespace, job.definition.as_slice()).await?;
        if functions.is_empty() {
            return Ok(());
        }
        if is_foreign {
            let message = format!("the playbook {} is from a site outside `sites.trusted`", job.spec.workflow);
            return Err(Error::new(ErrorKind::PermissionDenied, message)
                .with_next_step("Review the file, and deploy it at this site."));
        }
        let site = job.site.get_or_insert_with(|| self.own_site.clone());
        if *site != self.own_site {
            let message = format!("a playbook runs at the site that accepts it, and cannot be sent to site {site}");
            return Err(Error::new(ErrorKind::InvalidInput, message)
                .with_next_step("Call a node of that site with `--endpoint`, or pass `site` to the functions."));
        }
        let is_admin = matches!(client.requester, Requester::Admin(_));
        assign(client, &mut job.spec, is_admin && functions.iter().any(|function| function.is_for_admins()))
    }

    /// The built-in functions that a workflow `file` of `namespace` calls, if the requester may use it and the calls are valid.
    async fn checked_functions(
        &self,
        client: &ActingClient,
        namespace: &str,
        file: &[u8],
    ) -> Result<Vec<&'static AnyOperation>, Error> {
        if namespace != PLAYBOOKS_NAMESPACE {
            return Ok(Vec::new());
        }
        let calls = self.intake.targets(file.to_vec()).await?.functions;
        // Workflows without calls may use the namespace like any other.
        if !calls.is_empty() {
            check_operator(client)?;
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
}

/// Refuses a client who is no operator.
fn check_operator(client: &ActingClient) -> Result<(), Error> {
    if client.requester != Requester::Other {
        return Ok(());
    }
    Err(Error::new(ErrorKind::PermissionDenied, "only operators and admins without a scope may use playbooks")
        .with_next_step("Use a credential with the role `operator`."))
}

/// Refuses a change of the existing job or schedule with `spec`, if it has rights that the requester lacks.
pub fn check_change(client: &ActingClient, spec: &JobSpec) -> Result<(), Error> {
    let Some(known) = mandate_of(spec)? else { return Ok(()) };
    check_operator(client)?;
    mandate(client, known.as_admin).map(drop)
}

/// Gives `spec` the requester's mandate, if it has one. One without stays without: its input may come from anybody.
pub fn take_over_mandate(client: &ActingClient, spec: &mut JobSpec) -> Result<(), Error> {
    mandate_of(spec)?.map_or(Ok(()), |known| assign(client, spec, known.as_admin))
}

/// Stores the requester's mandate in `spec`.
fn assign(client: &ActingClient, spec: &mut JobSpec, as_admin: bool) -> Result<(), Error> {
    let json = serde_json::to_string(&mandate(client, as_admin)?)
        .map_err(|source| Error::new(ErrorKind::Internal, "store a principal").with_source(source))?;
    spec.set_mandate(Some(&json));
    Ok(())
}

/// The mandate of the requester, who must be able to give it.
fn mandate(client: &ActingClient, as_admin: bool) -> Result<Mandate, Error> {
    match &client.requester {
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

/// The mandate of the job or schedule with `spec`, if it has one.
fn mandate_of(spec: &JobSpec) -> Result<Option<Mandate>, Error> {
    let read = spec.mandate().map(serde_json::from_str).transpose();
    read.map_err(|source| Error::new(ErrorKind::Internal, "read the principal of a playbook").with_source(source))
}

/// Runs an operation for a playbook, with the rights that the principal of its mandate has now.
pub(crate) async fn run_function(keys: &KeyVerifier, call: FunctionCall) -> Result<Value, Error> {
    let operation = AnyOperation::of_function(&call.name)?;
    let mandate = until_led(ARRIVES_WITHIN, || mandate_of_job(&call)).await?;
    let rights = keys.rights_of(&mandate.principal).map_err(|error| {
        error.with_next_step("Submit the job again, or deploy or set its schedule again, with a valid credential.")
    })?;

    let acting = ActingJob { job: call.job, rights: mandate.limit(rights), principal: mandate.principal };
    operation.call(call.calls_of(acting).of_step(&call.key), given(call.arguments)?).await
}

async fn mandate_of_job(call: &FunctionCall) -> Result<Mandate, Error> {
    let (row, spec) = call.rows().await?;

    // Another site could name any principal.
    mandate_of(&spec)?.filter(|_| row.generation == 0).ok_or_else(|| {
        Error::new(ErrorKind::PermissionDenied, "the job has no principal: it is a child job or from another site")
            .with_next_step("Submit the playbook at this site as an operator. A playbook can use `fleet/submit`.")
    })
}

#[cfg(test)]
mod tests {
    use fleet_site_fixtures::{assert_refused, job_spec};
    use fleet_trust::principal::Principal;

    use super::*;

    fn user(name: &str) -> Principal {
        Principal::User { name: name.to_owned() }
    }

    fn client(requester: Requester) -> ActingClient {
        ActingClient { requester, ..ActingClient::default() }
    }

    /// A playbook that the admin `ada` has started.
    fn playbook(as_admin: bool) -> JobSpec {
        let mut spec = job_spec();
        assign(&client(Requester::Admin(user("ada"))), &mut spec, as_admin).unwrap();
        spec
    }

    #[test]
    fn change_of_a_playbook_needs_the_rights_of_its_mandate() {
        for (spec, requester, refusal) in [
            (job_spec(), Requester::Other, None),
            (playbook(false), Requester::Operator(user("bob")), None),
            (playbook(true), Requester::Admin(user("bob")), None),
            (
                playbook(true),
                Requester::Operator(user("bob")),
                Some((ErrorKind::PermissionDenied, "only admins may call")),
            ),
            (playbook(false), Requester::Other, Some((ErrorKind::PermissionDenied, "only operators and admins"))),
            (playbook(false), Requester::Unknown, Some((ErrorKind::Unauthenticated, "whom this site can verify"))),
        ] {
            let result = check_change(&client(requester), &spec);
            match refusal {
                Some((kind, part)) => drop(assert_refused(result, kind, part)),
                None => result.unwrap(),
            }
        }
    }

    #[test]
    fn retry_gets_the_mandate_of_its_requester_and_no_more() {
        let admin = client(Requester::Admin(user("bob")));
        let of_bob = |as_admin| Some(Mandate { principal: user("bob"), as_admin });
        for (mut spec, expected) in
            [(job_spec(), None), (playbook(false), of_bob(false)), (playbook(true), of_bob(true))]
        {
            take_over_mandate(&admin, &mut spec).unwrap();
            assert_eq!(mandate_of(&spec).unwrap(), expected);
        }

        let operator = client(Requester::Operator(user("bob")));
        assert_refused(take_over_mandate(&operator, &mut playbook(true)), ErrorKind::PermissionDenied, "only admins");
    }
}
