//! The upgrade to grants. Before it, all teams shared the events of a site, and the queues that name no namespace.
//!
//! The site writes that down as grants, so no listener misses an event after its team has deployed it again. `doctor` lists
//! them. A site that cannot have teams gets none, so teams that it gains later are kept apart from the start.

use fleet_store::{Error, Payload};

use crate::accounts::access;
use crate::accounts::record::grant::{ALL, GRANT_DOCUMENT};
use crate::accounts::record::{Grant, GrantKind, Grantee};
use crate::documents::command::DocumentChange;
use crate::fsm::scope::{Halt, Scope};
use crate::queues::record::is_for_all_teams;
use crate::{documents, queues, sites};

/// Writes the grants of a site of an earlier release.
pub(crate) fn write_what_was_open(scope: &mut Scope<'_, '_>) -> Result<(), Halt> {
    if !may_have_teams(scope)? {
        return Ok(());
    }
    let to_all = |kind, name: &str| Grant::new(kind, name, Grantee::Namespace(ALL.to_owned()));
    let mut grants = vec![Grant { from: ALL.to_owned(), ..to_all(GrantKind::Event, ALL) }];
    for (name, _) in queues::all(scope.transaction)? {
        if !is_for_all_teams(&name) && queues::namespaces(scope.transaction, &name)?.is_empty() {
            grants.push(to_all(GrantKind::Queue, &name));
        }
    }

    for grant in grants {
        let key = (GRANT_DOCUMENT.to_owned(), grant.key());
        documents::fsm::write(
            scope,
            &DocumentChange { key, replaces: None, value: Some(Payload::from(grant.to_json().into_bytes())) },
        )?;
    }
    Ok(())
}

/// The teams of the first site work at all others, which do not know their keys.
fn may_have_teams(scope: &Scope<'_, '_>) -> Result<bool, Error> {
    let own = scope.site.founding.as_ref().map(|founding| &founding.site);
    let has_other_sites = sites::sites(scope.transaction)?.iter().any(|(name, _)| Some(name) != own);
    Ok(has_other_sites || !access::namespace_scopes(scope.transaction)?.is_empty())
}
