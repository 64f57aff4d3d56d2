//! The checks of scopes that every start of a job shares: for its workflow file, its queue and its id.
//!
//! A workflow can start other workflows, which run with its rights. So the check of a file covers all its descendants.

use std::collections::BTreeSet;

use fleet_contracts::graph::ALL_TENANTS;
use fleet_core::{Error, ErrorKind, JobId};
use fleet_gateway::scope::ScopedCall;
use fleet_job_runtime::Targets;
use fleet_model::accounts::record::{Grant, GrantKind, Grantee};
use fleet_model::queues::record::is_for_all_teams;
use fleet_protocol::methods::Method;
use fleet_protocol::pb::v1;
use fleet_protocol::scope::Scope;
use uuid::{Uuid, Version};

use crate::Submissions;

/// Most workflows that are checked for one file.
const DESCENDANTS_MAX: usize = 256;

/// The refusal of a `workflow` that may start any other. One call in a program gives this right to all its workflows.
fn unlisted_children(scope: &Scope, workflow: &str) -> Error {
    scope
        .refusal(format_args!("`{workflow}` does not list its child workflows and could run any, so it"))
        .with_next_step("Set `children` on every workflow of its program. Use `[]` for one that starts none.")
}

/// Checks a workflow file with the workflows that it runs. `None` if the request has no file.
pub async fn check_file(submissions: &Submissions, call: &ScopedCall, file: &[u8]) -> Result<Option<Targets>, Error> {
    if file.is_empty() {
        return Ok(None);
    }
    let targets = submissions.intake.targets(file.to_vec()).await?;
    call.require_namespace(&targets.workflow)?;
    targets.site.iter().try_for_each(|site| call.require_site(site))?;
    if !call.scope.namespaces.is_empty() {
        check_descendants(submissions, call, targets.clone()).await?;
    }
    Ok(Some(targets))
}

/// Checks the workflows that the stored `definition` of a job or schedule runs. Its author may have had a wider scope.
pub async fn check_stored(submissions: &Submissions, call: &ScopedCall, definition: Vec<u8>) -> Result<(), Error> {
    if call.scope.namespaces.is_empty() || definition.is_empty() {
        return Ok(());
    }
    check_descendants(submissions, call, submissions.intake.targets(definition).await?).await
}

/// Checks the namespaces of all workflows that `first` runs, also through others.
pub async fn check_descendants(submissions: &Submissions, call: &ScopedCall, first: Targets) -> Result<(), Error> {
    let mut open = vec![first];
    let mut seen = BTreeSet::new();
    while let Some(targets) = open.pop() {
        if targets.loads_functions {
            let refusal = call.scope.refusal("a downloaded function could run any workflow, so it");
            return Err(refusal.with_next_step("Copy the function into `use.functions`."));
        }
        if targets.has_any_child {
            return Err(unlisted_children(&call.scope, &targets.workflow));
        }
        if targets.uses_graphs && targets.workflow.split('/').next() == Some(ALL_TENANTS) {
            let refusal = call
                .scope
                .refusal(format_args!("a workflow in `{ALL_TENANTS}` can use the graphs of every tenant, so it"));
            return Err(refusal.with_next_step("Put the workflow into the namespace of its tenant."));
        }
        for child in targets.children {
            call.require_namespace(&child)?;
            if seen.insert(child.clone()) {
                open.extend(deployed_targets(submissions, &child).await?);
            }
            if seen.len() > DESCENDANTS_MAX {
                return Err(call
                    .scope
                    .refusal(format_args!("a workflow that runs more than {DESCENDANTS_MAX} others")));
            }
        }
    }
    Ok(())
}

/// Where a deployed workflow starts jobs; `None` if it is not deployed.
pub async fn deployed_targets(submissions: &Submissions, workflow: &str) -> Result<Option<Targets>, Error> {
    let Some(file) = submissions.file_if_deployed(workflow).await? else { return Ok(None) };
    submissions.intake.targets(file).await.map(Some)
}

/// Replaces a derived id for a new job by one that only this scope has. The caller could otherwise take the id that a child
/// job or an idempotency key of another namespace will have.
pub fn separate_id(call: &ScopedCall, id: &mut Vec<u8>) {
    if let Ok(derived) = Uuid::from_slice(id)
        && derived.get_version() == Some(Version::Custom)
    {
        *id = JobId::of_child(JobId::from_bytes(derived.into_bytes()), &call.scope.to_string()).as_bytes().to_vec();
    }
}

/// The file of a deployed workflow in the scope.
pub async fn named_file(submissions: &Submissions, call: &ScopedCall, workflow: &str) -> Result<Vec<u8>, Error> {
    call.require_namespace(workflow)?;
    submissions.deployed_file(workflow).await
}

/// Refuses a queue to which the caller may add no jobs. The handler refuses one that does not exist.
pub async fn usable_queue(call: &ScopedCall, name: &str) -> Result<(), Error> {
    usable_queue_at(call, None, name).await
}

/// Like [`usable_queue`], for a queue at `site`, if that is not the site of this call.
pub async fn usable_queue_at(call: &ScopedCall, site: Option<&str>, name: &str) -> Result<(), Error> {
    call.require_queue(name)?;
    let Some(namespace) = call.scope.namespaces.first() else { return Ok(()) };
    if !call.scope.queues.is_empty() || is_for_all_teams(name) {
        return Ok(());
    }

    let request = v1::ListQueuesRequest { name: name.to_owned(), namespaces: Vec::new() };
    let found: v1::ListQueuesResponse = match call.read_at(site, Method::FleetListQueues, request).await {
        Err(error) if error.kind == ErrorKind::NotFound => return Ok(()),
        found => found?,
    };
    let Some(closed) = found.queues.iter().find(|queue| !is_team_of(call, queue)) else { return Ok(()) };
    let grant = Grant::new(GrantKind::Queue, name, Grantee::Namespace(namespace.clone()));
    Err(call.scope.refusal(format_args!("queue `{name}`")).with_next_step(grant.advice(&closed.site)))
}

/// Whether the caller belongs to the teams that may use `queue`.
pub fn is_team_of(call: &ScopedCall, queue: &v1::Queue) -> bool {
    let names_caller = |teams: &v1::QueueTeams| teams.namespaces.iter().any(|name| call.scope.has_namespace(name));
    call.scope.namespaces.is_empty() || queue.teams.as_ref().is_none_or(names_caller)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn refusal_names_the_workflow_without_a_list_of_children() {
        let error = unlisted_children(&Scope::default(), "shop/laptop");
        assert!(error.message.starts_with("`shop/laptop` does not list"), "{error}");
    }
}
