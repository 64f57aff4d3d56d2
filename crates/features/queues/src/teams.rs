//! The teams that may use a queue. The leader names them, and the called node checks its caller.

use fleet_model::accounts::grants;
use fleet_model::accounts::record::grant::ALL;
use fleet_model::accounts::record::{GrantKind, Grantee};
use fleet_model::queues::record::is_for_all_teams;
use fleet_model::{jobs, since};
use fleet_protocol::pb::v1;
use fleet_store::{Error, StateReader};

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

#[cfg(test)]
mod tests {
    use fleet_site_fixtures::site;

    use super::*;

    #[tokio::test]
    async fn queue_without_grants_is_for_the_team_of_its_workflow() {
        let site = site().await;
        let of_shop = v1::QueueRules { workflow: Some("shop/order".to_owned()), ..Default::default() };
        let limited = v1::QueueRules { namespaces: vec!["shop".to_owned()], ..of_shop.clone() };
        for (name, rules, expected) in [
            ("bills", &of_shop, Some(vec!["shop".to_owned()])),
            ("bills", &v1::QueueRules::default(), Some(Vec::new())),
            ("bills", &limited, None),
            ("default", &of_shop, None),
        ] {
            let found = teams(&site.reader().unwrap(), name, rules).unwrap();
            assert_eq!(found.map(|teams| teams.namespaces), expected, "{name}: {rules:?}");
        }
    }
}
