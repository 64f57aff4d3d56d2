//! Selects another site for a job if its own site has no suitable robot. Pure.
//!
//! A site with a suitable robot keeps the job, however busy the robot is. Among other sites, linked ones come first,
//! then the one with the most suitable slots, then the first by name.

use std::cmp::Reverse;
use std::sync::Arc;

use fleet_core::{SessionId, SiteName};
use fleet_model::jobs::record::JobSpec;
use fleet_model::members;
use fleet_model::members::record::NodeStanding;
use fleet_model::moves::record::PeerSite;
use fleet_store::StateReader;
use fleet_workflow::dsl::call::state::STATE;
use fleet_workflow::machine::INTERPRETER_VERSION;
use fleet_workflow::platform::{PLATFORM_WORD, is_dispensable};
use fleet_workflow::{ANY_HOST_WORD, FILE_WORD, GRAPH_WORD};

use crate::decisions::placement::{Needs, RobotView, tags_of_node, unplaced};
use crate::ports::{KnownSites, RobotOffer};

/// The target site of a job, and the reason.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Route {
    /// The site.
    pub to: PeerSite,
    /// The reason, for users.
    pub because: String,
}

/// The site for a job with `needs`. `None` if it stays, because a robot in `own` is suitable, no site has one, or it
/// uses the graphs or the state of this site.
pub fn route(needs: &Needs, own: &[RobotView], known: &KnownSites) -> Option<Route> {
    if own.iter().any(|robot| robot.fits(needs))
        || needs.capabilities.iter().any(|word| word == GRAPH_WORD || word == STATE)
    {
        return None;
    }
    let slots = |robots: &[RobotOffer]| -> u64 {
        let mut needs = needs.clone();
        leave_out_programs(&mut needs.capabilities, robots);
        robots.iter().filter(|offer| view(offer).fits(&needs)).map(|offer| u64::from(offer.slots)).sum()
    };
    let fitting = known.iter().map(|(name, site)| (slots(&site.robots), name, site)).filter(|(slots, ..)| *slots > 0);
    let (_, name, site) = fitting.min_by_key(|(slots, name, site)| (!site.is_linked, Reverse(*slots), *name))?;
    let because = format!("{}; site {name} has a suitable robot", unplaced(needs, own));
    Some(Route { to: PeerSite { group: site.group, site: name.clone() }, because })
}

/// Why this site can never run a job of another site; `None` if it can.
pub fn rejection_reason(spec: &JobSpec, own: &[RobotView]) -> Option<String> {
    if spec.interpreter > INTERPRETER_VERSION {
        let asked = spec.interpreter;
        return Some(format!("it needs interpreter version {asked}, but the site has {INTERPRETER_VERSION}"));
    }
    let needs = site_independent_needs(spec);
    (!own.iter().any(|robot| robot.fits(&needs))).then(|| unplaced(&needs, own).to_string())
}

/// Requirements of a job at any site. The interpreter version is not included; the target site checks it.
pub fn site_independent_needs(spec: &JobSpec) -> Needs {
    let mut spec = spec.clone();
    spec.set_cleanup_ms(None);
    Needs { tags: spec.tags, capabilities: spec.capabilities }
}

/// Removes the needs that only policies see for a site with `robots` of an older release, whose leader may reject a need that
/// it does not know.
pub fn fit_to_release(spec: &mut JobSpec, robots: &[RobotOffer]) {
    for need in [FILE_WORD, ANY_HOST_WORD] {
        if robots.iter().any(|robot| !robot.capabilities.iter().any(|word| word == need)) {
            spec.capabilities.retain(|word| word != need);
        }
    }
    leave_out_programs(&mut spec.capabilities, robots);
}

/// Removes the interpreters from `needs`, if one of the `robots` has a release that does not know them.
fn leave_out_programs(needs: &mut Vec<String>, robots: &[RobotOffer]) {
    if robots.iter().any(|robot| !robot.capabilities.iter().any(|word| word.starts_with(PLATFORM_WORD))) {
        needs.retain(|word| !is_dispensable(word));
    }
}

/// All robots of this site, connected or not.
pub fn own_robots(state: &StateReader) -> Result<Vec<RobotView>, fleet_store::Error> {
    let nodes = members::nodes(state)?;
    let views = nodes.into_iter().filter(|node| node.standing != NodeStanding::Removed).map(|node| RobotView {
        session: SessionId { node: node.id, boot: 0, number: 0 },
        tags: tags_of_node(&node.profile.name, &node.profile.tags),
        capabilities: Arc::from(node.profile.capabilities),
        slots_free: node.profile.slots,
        is_draining: false,
    });
    Ok(views.collect())
}

fn view(offer: &RobotOffer) -> RobotView {
    RobotView {
        session: SessionId { node: fleet_core::NodeId::default(), boot: 0, number: 0 },
        tags: Arc::from(offer.tags.as_slice()),
        capabilities: Arc::from(offer.capabilities.as_slice()),
        slots_free: offer.slots,
        is_draining: false,
    }
}

/// The names of all known sites, for users.
pub fn names(own: &SiteName, known: &KnownSites) -> String {
    let mut names: Vec<String> = known.keys().chain([own]).map(ToString::to_string).collect();
    names.sort();
    names.join(", ")
}

#[cfg(test)]
mod tests {
    use fleet_core::GroupId;

    use super::*;
    use crate::ports::KnownSite;
    use crate::test_spec::job_spec;

    #[test]
    fn site_of_an_older_release_takes_a_job_that_reads_files() {
        let (_, mut known) = site(1, true, &[], 1);
        let mut spec = JobSpec { tags: Vec::new(), capabilities: vec![FILE_WORD.to_owned()], ..job_spec() };
        assert!(view(&known.robots[0]).fits(&site_independent_needs(&spec)));
        let old = known.robots.clone();
        known.robots[0].capabilities.insert(0, FILE_WORD.to_owned());
        fit_to_release(&mut spec, &known.robots);
        assert_eq!(spec.capabilities, [FILE_WORD], "the policies of an upgraded site see the need");
        fit_to_release(&mut spec, &old);
        assert_eq!(spec.capabilities, [""; 0]);
    }

    fn site(number: u8, is_linked: bool, tags: &[&str], slots: u32) -> (SiteName, KnownSite) {
        let offer = RobotOffer {
            node: "r".to_owned(),
            tags: tags.iter().map(ToString::to_string).collect(),
            capabilities: vec!["http".to_owned()],
            slots,
        };
        let known = KnownSite {
            group: GroupId::from_bytes([number; 16]),
            is_linked,
            through: None,
            is_leaderless: false,
            obstacle: None,
            heard_at: None,
            robots: vec![offer],
        };
        (format!("site-{number}").parse().unwrap(), known)
    }

    fn needs(tags: &[&str]) -> Needs {
        Needs { tags: tags.iter().map(ToString::to_string).collect(), capabilities: Vec::new() }
    }

    fn robot(tags: &[&str]) -> RobotView {
        let (_, site) = site(1, true, tags, 2);
        view(&site.robots[0])
    }

    fn routed(known: &KnownSites) -> Option<String> {
        route(&needs(&["gpu"]), &[robot(&[])], known).map(|route| route.to.site.to_string())
    }

    #[test]
    fn job_moves_only_without_a_suitable_local_robot() {
        let known = KnownSites::from([site(1, true, &["arm"], 9), site(2, true, &["gpu"], 1)]);
        let route_of = |tags: &[&str], own: &[RobotView]| route(&needs(tags), own, &known);
        assert_eq!(route_of(&["gpu"], &[robot(&["gpu"])]), None, "its own site has a suitable robot");
        assert_eq!(route_of(&["laser"], &[robot(&[])]), None, "no site has a suitable robot");
        let route = route_of(&["gpu"], &[robot(&[])]).unwrap();
        assert_eq!(route.to.site.as_str(), "site-2");
        assert_eq!(route.because, "no robot has the tag `gpu`; site site-2 has a suitable robot");
    }

    #[test]
    fn job_moves_only_to_a_site_that_allows_its_host() {
        let allowing = |number, hosts: &[&str]| {
            let (name, mut known) = site(number, true, &["arm"], 2);
            known.robots[0].capabilities.extend(hosts.iter().map(|host| format!("http:{host}")));
            known.robots[0].capabilities.sort();
            (name, known)
        };
        let capabilities = ["http", "http:api.example"].map(str::to_owned).to_vec();
        let needs = Needs { tags: vec!["arm".to_owned()], capabilities: capabilities.clone() };
        let known = KnownSites::from([allowing(1, &["other.example"]), allowing(2, &["*.example"])]);
        assert_eq!(route(&needs, &[], &known).unwrap().to.site.as_str(), "site-2");
        let closed = KnownSites::from([allowing(1, &["other.example"])]);
        let with_graphs = Needs { tags: needs.tags.clone(), capabilities: vec![GRAPH_WORD.to_owned()] };
        assert_eq!(route(&with_graphs, &[], &known), None, "another site has other graphs");
        assert_eq!(route(&needs, &[], &closed), None, "it stays here, where its reason names the missing capability");
        let spec = JobSpec { interpreter: INTERPRETER_VERSION, tags: needs.tags.clone(), capabilities, ..job_spec() };
        let robots = |known: &KnownSites| known.values().map(|site| view(&site.robots[0])).collect::<Vec<_>>();
        assert_eq!(rejection_reason(&spec, &robots(&known)), None);
        let why = rejection_reason(&spec, &robots(&closed)).unwrap();
        assert_eq!(
            why,
            "no node may call api.example; add `api.example` to `robot.allow.http` in a node's fleetd.yaml and restart it"
        );
    }

    #[test]
    fn sites_are_ordered_by_link_slots_and_name() {
        let mut known = KnownSites::from([site(1, true, &["gpu"], 1), site(2, true, &["gpu"], 4)]);
        assert_eq!(routed(&known).as_deref(), Some("site-2"));
        known.extend([site(3, false, &["gpu"], 99)]);
        assert_eq!(routed(&known).as_deref(), Some("site-2"));
        known.extend([site(2, true, &["gpu"], 1)]);
        assert_eq!(routed(&known).as_deref(), Some("site-1"));
    }
}
