//! The teams that may use a queue. The leader names them, and the called node checks its caller.

use fleet_protocol::pb::v1;
use fleet_store::record::grant::ALL;
use fleet_store::record::queue::is_for_all_teams;
use fleet_store::record::{GrantKind, Grantee};
use fleet_store::state::{grants, jobs};
use fleet_store::{Error, StateReader, since};

/// The teams of the queue `name`; `None` if all may use it, or if its `rules` decide.
pub(super) fn teams(reader: &StateReader, name: &str, rules: &v1::QueueRules) -> Result<Option<v1::QueueTeams>, Error> {
    // The upgrade writes the grants of existing queues.
    if is_for_all_teams(name) || !rules.namespaces.is_empty() || jobs::site(reader)?.gate < since::GRANTS {
        return Ok(None);
    }

    let of_workflow = rules.workflow.as_deref().and_then(|workflow| workflow.split('/').next());
    let mut namespaces = Vec::from_iter(of_workflow.map(str::to_owned));
    for grantee in grants::grantees(reader, GrantKind::Queue, name)? {
        match grantee {
            Grantee::Namespace(namespace) if namespace == ALL => return Ok(None),
            Grantee::Namespace(namespace) => namespaces.push(namespace),
            Grantee::Site(_) => {}
        }
    }
    Ok(Some(v1::QueueTeams { namespaces }))
}
