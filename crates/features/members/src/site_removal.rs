//! `site remove`: the registry removes a whole site from the fleet, permanently.

use fleet_core::{Digest, Error, ErrorKind, SiteName};
use fleet_model::command::Action;
use fleet_model::moves::record::PeerSite;
use fleet_model::sites;
use fleet_model::sites::command::SiteRemoval;
use fleet_protocol::SiteFacts;
use fleet_protocol::pb::v1;
use fleet_site_access::{Site, not_found, read_failed};
use fleet_trust::identity::Identity;
use rustls_pki_types::CertificateDer;

/// Removes the site named `name`. It is no error if the site was removed before.
///
/// # Errors
/// `NotFound` for an unknown site, `FailedPrecondition` for the first site and outside of the registry.
pub(super) async fn remove(site: &Site, identity: &Identity, name: &str) -> Result<v1::RemoveSiteResponse, Error> {
    let refused = |kind, problem: &str| Error::new(kind, format!("remove site `{name}`: {problem}"));
    let named = name.parse::<SiteName>().map_err(|problem| refused(ErrorKind::InvalidInput, &problem.to_string()))?;
    if named == *identity.first_site() {
        let problem = "it is the fleet's first site, and its root certifies all others";
        return Err(refused(ErrorKind::FailedPrecondition, problem));
    }
    if !identity.keeps_registry() {
        let next_step = format!("Call a node of site `{}`, with `--endpoint`.", identity.first_site());
        let problem = "only the site with the fleet's registry can do this";
        return Err(refused(ErrorKind::FailedPrecondition, problem).with_next_step(next_step));
    }
    let state = site.current_reader().await?;
    let Some(record) = sites::site(&state, &named).map_err(read_failed)? else {
        let removed = sites::all_removed(&state).map_err(read_failed)?;
        return match removed.iter().any(|(_, removed)| removed.site == named) {
            true => Ok(v1::RemoveSiteResponse {}),
            false => Err(not_found("site", name)),
        };
    };
    let serial = SiteFacts::read(&CertificateDer::from(record.authority.as_slice()))?.serial;
    let authority = Digest::of(record.authority.as_slice());
    let site_to_go = PeerSite { group: record.group, site: named };
    site.propose(Action::RemoveSite(Box::new(SiteRemoval { site: site_to_go, authority, serial }))).await?;
    tracing::info!(site = name, "site removed from the fleet");
    Ok(v1::RemoveSiteResponse {})
}

#[cfg(test)]
mod tests {
    use fleet_fixtures::identity;
    use fleet_site_fixtures::{assert_refused, site};

    use super::*;

    #[tokio::test]
    async fn only_the_first_site_removes_and_is_never_removed() {
        let site = site().await;
        let at_plant = Identity { site: "plant".parse().unwrap(), first_site: Some(SiteName::default()), ..identity() };
        for (identity, name, kind, part) in [
            (&identity(), site.name(), ErrorKind::FailedPrecondition, "it is the fleet's first site"),
            (&at_plant, "depot", ErrorKind::FailedPrecondition, "only the site with the fleet's registry"),
            (&identity(), "depot", ErrorKind::NotFound, "site `depot` does not exist"),
            (&identity(), "a b", ErrorKind::InvalidInput, "remove site `a b`"),
        ] {
            assert_refused(remove(&site, identity, name).await, kind, part);
        }
    }
}
