//! The calls that are forwarded to another site, and the reason why others are refused. Pure.

use fleet_core::floors::{FLOOR, FLOOR_RELEASE};
use fleet_core::{Error, ErrorKind, SiteName};
use fleet_protocol::methods::{Method, Remote};

/// The method in `path`, if it may be called at another site.
///
/// # Errors
/// `Unsupported` with the reason and the next step.
pub(super) fn method_of(path: &str) -> Result<Method, Error> {
    let named = path.rsplit('/').next().unwrap_or_default();
    // Calls between sites have only the name, which is unique among the methods that they may use.
    let is_meant = |method: &Method| method.name() == named && method.rules().remote != Remote::Unsupported;
    let method = Method::of_path(path).or_else(|| Method::ALL.iter().copied().find(is_meant));
    let why = match method.map(|method| (method, method.rules().remote)) {
        Some((method, Remote::Allowed)) => return Ok(method),
        Some((_, Remote::DecidesMembership)) => {
            "it controls that site's membership, and a node stolen at another site could call it"
        }
        Some((_, Remote::Unsupported)) | None => "links between sites do not support it",
    };
    Err(Error::new(ErrorKind::Unsupported, format!("cannot call {named} at another site: {why}"))
        .with_next_step("Call a node of that site, with `--endpoint`."))
}

/// Refuses a client's call of `method` at a `site` whose `version` is below the floor, because that site would ignore parts of
/// requests. Only its versions can be read, so that operators find the sites to upgrade.
pub(super) fn check_floor(site: &SiteName, version: Option<u32>, method: Method) -> Result<(), Error> {
    let reads_versions = matches!(method, Method::FleetListNodes | Method::MaintenanceGetCommandVersions);
    if reads_versions || version.is_none_or(|version| version >= FLOOR) {
        return Ok(());
    }
    let problem = format!("site {site} has a node with a release before {FLOOR_RELEASE}, which may be down");
    Err(Error::new(ErrorKind::FailedPrecondition, problem)
        .with_next_step("Upgrade that site. Until then, call one of its nodes with the `fleetctl` of its release."))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn site_below_the_floor_tells_only_its_versions() {
        let is_allowed = |version, method| check_floor(&SiteName::default(), version, method).is_ok();
        assert!(!is_allowed(Some(FLOOR - 1), Method::FleetPutQueue));
        assert!(!is_allowed(Some(FLOOR - 1), Method::FleetListJobs));
        assert!(is_allowed(Some(FLOOR - 1), Method::FleetListNodes));
        assert!(is_allowed(Some(FLOOR), Method::FleetPutQueue));
    }
}
