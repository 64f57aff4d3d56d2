//! The checks of the other sites. The node with the link reports on the link, and the leader on the jobs that wait for the
//! site. Without a link, the leader reports, because it dials.

use std::time::Duration;

use fleet_core::time::{age, ago};
use fleet_core::{Clock, SiteName, SystemClock, Timestamp};
use fleet_model::moves;
use fleet_node::catalog::SiteCatalogSync;
use fleet_protocol::check::{Check, Verdict};
use fleet_site_access::Site;
use fleet_sites::{LinkStanding, SiteLinks, SiteStanding};

use super::pairs::{SYNCHRONIZE, offset_verdict};

/// A job that waits longer for a linked site causes a warning.
const WAITING_WARN: Duration = Duration::from_secs(600);
/// A linked site whose catalog is not compared for this long after it is due causes a warning.
const CATALOG_WARN: Duration = Duration::from_secs(110);

/// The known state of another site.
#[derive(Clone, Debug)]
struct Found {
    standing: SiteStanding,
    /// The facts that only the leader knows, if this node leads.
    led: Option<Led>,
}

/// The facts that only a leader knows.
#[derive(Clone, Copy, Debug, Default)]
struct Led {
    /// The time since which the oldest job has waited for the site's response.
    oldest: Option<Timestamp>,
    /// The time since the last comparison of the catalogs.
    compared: Option<Duration>,
    /// The interval of these comparisons.
    compare_every: Duration,
}

/// Checks every other site that this node must report on. `own_address` is this node's address for others.
pub(super) fn run(site: &Site, links: &SiteLinks, catalogs: &SiteCatalogSync, own_address: &str) -> Vec<Check> {
    let leads = site.group().serving_term().is_some();
    let standings = links.standings();
    let compare_every = SiteCatalogSync::idle_pause(standings.len());
    let found = standings.into_iter().map(|standing| Found {
        led: leads.then(|| Led {
            oldest: oldest_waiting(site, &standing.site),
            compared: catalogs.compared(&standing.site),
            compare_every,
        }),
        standing,
    });
    let now = SystemClock.now();
    found.filter_map(|found| judge(&found, own_address, now)).collect()
}

/// The time since which the oldest job has waited for `other` to accept it. Other checks report read errors.
fn oldest_waiting(site: &Site, other: &SiteName) -> Option<Timestamp> {
    let group = site.roster().ok()?.other_sites.iter().find(|(name, _)| name == other)?.1.group;
    let state = site.reader().ok()?;
    let (_, job) = *moves::outbox(&state, group, None, 1).ok()?.first()?;
    Some(moves::of_job(&state, job).ok()??.since)
}

/// The check of one site. `None` if another node of this site reports on it.
fn judge(found: &Found, own_address: &str, now: Timestamp) -> Option<Check> {
    let Found { standing, led } = found;
    let name = format!("link to {}", standing.site);
    let (mut verdict, mut details, mut next_step) = (Verdict::Ok, Vec::new(), String::new());
    let mut raise = |to: Verdict, step: String| {
        if to > verdict {
            (verdict, next_step) = (to, step);
        }
    };
    match (&standing.link, &standing.through) {
        (Some(link), _) => linked(link, standing.heard_at, now, &mut details, &mut raise),
        (None, _) if led.is_none() => return None,
        (None, _) if standing.is_held_elsewhere => details.push("held by another node of this site".to_owned()),
        (None, Some(hub)) => {
            details.push(format!("through the hub {hub}"));
            if let Some(problem) = &standing.tunnel_problem {
                details.push(format!("the last tunnel failed: {problem}"));
                raise(Verdict::Warn, how_to_open(standing, own_address));
            }
        }
        (None, None) => {
            details.push(not_linked(standing, now));
            raise(Verdict::Warn, how_to_open(standing, own_address));
        }
    }
    let is_linked = standing.link.is_some() || standing.is_held_elsewhere;
    if let Some(oldest) = led.and_then(|led| led.oldest) {
        let waits = now.saturating_since(oldest);
        details.push(format!("oldest job waiting for {}", age(waits)));
        if standing.is_up() && waits >= WAITING_WARN {
            raise(Verdict::Warn, format!("Run `fleetctl outbox list --site {}`.", standing.site));
        }
    }
    if let Some(Led { compared: Some(compared), compare_every, .. }) = led.filter(|_| is_linked) {
        details.push(format!("catalogs compared {} ago", age(compared)));
        if compared >= compare_every + CATALOG_WARN {
            raise(Verdict::Warn, "The link may be too slow; see the leader's log.".to_owned());
        }
    }
    Some(Check::new(&name, verdict, details.join(", "), &next_step))
}

fn linked(
    link: &LinkStanding,
    heard_at: Option<Timestamp>,
    now: Timestamp,
    details: &mut Vec<String>,
    raise: &mut impl FnMut(Verdict, String),
) {
    let by = if link.is_dialled { "dialled from here" } else { "dialled from there" };
    details.push(format!("up, {by}, node {} at the other end", link.node));
    if let Some(heard_at) = heard_at {
        details.push(format!("last contact {}", ago(heard_at, now)));
    }
    let round_trip = link.figures.round_trip;
    if let Some(round_trip) = round_trip {
        details.push(format!("round trip {} ms", round_trip.as_millis()));
    }
    let Some(offset_ms) = link.clock_offset_ms else { return };
    details.push(format!("its clock is at {offset_ms:+} ms"));
    // The delay of the report looks like a slow clock, so the round trip is subtracted.
    let surely = Duration::from_millis(offset_ms.unsigned_abs()).saturating_sub(round_trip.unwrap_or_default());
    let verdict = offset_verdict(surely);
    let delayed = " Catalog entries from the site whose clock is ahead are delayed.";
    raise(verdict, format!("{SYNCHRONIZE}{}", if verdict == Verdict::Fail { delayed } else { "" }));
}

fn not_linked(standing: &SiteStanding, now: Timestamp) -> String {
    let heard = match standing.heard_at {
        Some(heard_at) => format!("no link, last contact {}", ago(heard_at, now)),
        None => "no link, never contacted".to_owned(),
    };
    match &standing.dials.failed {
        Some(dial) => format!("{heard}; {} was dialled: {}", dial.address, dial.problem),
        None if standing.addresses.is_empty() => format!("{heard}; no known address"),
        None => format!("{heard}; {} is dialled next", standing.addresses[0]),
    }
}

fn how_to_open(standing: &SiteStanding, own_address: &str) -> String {
    if standing.dials.failed.as_ref().is_some_and(|dial| dial.is_revoked) {
        return "This node or its site seems to be removed. Run `fleetctl site list` at the first site.".to_owned();
    }

    if standing.dials.failed.as_ref().is_some_and(|dial| dial.is_unauthenticated) {
        return "The port is open, but a certificate was refused. Check the clocks of both sites, and run `fleetctl doctor` there.".to_owned();
    }

    let from_there = format!("from a node there to {own_address}");
    let address = standing.dials.failed.as_ref().map(|dial| &dial.address).or(standing.addresses.first());
    match address {
        Some(address) => format!(
            "Open TCP from this node to {address}, or {from_there}; one of them is enough. It reconnects automatically."
        ),
        None => format!("Open TCP {from_there}. It connects automatically."),
    }
}

#[cfg(test)]
mod tests {
    use fleet_core::NodeId;
    use fleet_node::site_link::LinkStats;
    use fleet_sites::{Dials, FailedDial};

    use super::*;

    const NOW: Timestamp = Timestamp(100_000_000);

    fn unlinked() -> Found {
        let standing = SiteStanding {
            site: "plant-07".parse().unwrap(),
            link: None,
            is_held_elsewhere: false,
            through: None,
            tunnel_problem: None,
            heard_at: None,
            addresses: vec!["10.7.0.11:7000".to_owned()],
            dials: Dials::default(),
            bytes: Default::default(),
        };
        Found { standing, led: Some(Led::default()) }
    }

    fn with_link(clock_offset_ms: i64) -> Found {
        let mut found = unlinked();
        found.standing.heard_at = Some(Timestamp(NOW.0 - 1_000));
        found.standing.link = Some(LinkStanding {
            node: NodeId::from_bytes([7; 16]),
            is_dialled: true,
            figures: LinkStats { round_trip: Some(Duration::from_millis(40)), ..LinkStats::default() },
            clock_offset_ms: Some(clock_offset_ms),
        });
        found
    }

    fn said(found: &Found) -> (&'static str, String, String) {
        let check = judge(found, "hq-1:7000", NOW).unwrap();
        assert_eq!(check.name, "link to plant-07");
        assert_eq!(check.is_ok(), check.next_step.is_empty(), "{check:?}");
        (check.verdict.as_str(), check.detail, check.next_step)
    }

    #[test]
    fn open_link_shows_dialler_round_trip_and_clock_offset() {
        let (result, detail, _) = said(&with_link(-12));
        assert_eq!(result, "ok");
        for part in ["up, dialled from here", "last contact 1 s ago", "round trip 40 ms", "-12 ms"] {
            assert!(detail.contains(part), "{part:?} in {detail:?}");
        }
        assert_eq!(said(&with_link(530)).0, "ok", "the report was delayed");
        assert_eq!(said(&with_link(900)).0, "warn");
        assert_eq!(said(&with_link(-700_000)).0, "fail");
    }

    #[test]
    fn removed_site_is_not_told_to_open_a_port() {
        let mut found = unlinked();
        found.standing.dials.failed = Some(FailedDial {
            address: String::new(),
            problem: String::new(),
            is_revoked: true,
            is_unauthenticated: true,
        });
        assert!(said(&found).2.starts_with("This node or its site seems to be removed"));
    }

    #[test]
    fn unreached_site_warns_with_the_port_to_open() {
        let mut found = unlinked();
        let problem = "connection refused".to_owned();
        found.standing.dials.failed = Some(FailedDial {
            address: "10.7.0.12:7000".to_owned(),
            problem,
            is_revoked: false,
            is_unauthenticated: false,
        });
        let (result, detail, next_step) = said(&found);
        assert_eq!(result, "warn");
        assert_eq!(detail, "no link, never contacted; 10.7.0.12:7000 was dialled: connection refused");
        assert!(
            next_step.contains("from this node to 10.7.0.12:7000, or from a node there to hq-1:7000"),
            "{next_step}"
        );
        found.standing.heard_at = Some(Timestamp(NOW.0 - 3 * 3_600_000));
        assert!(said(&found).1.starts_with("no link, last contact 3 h ago; "), "{:?}", said(&found));
        found.standing.dials.failed = None;
        found.standing.addresses.clear();
        assert!(said(&found).2.starts_with("Open TCP from a node there to hq-1:7000"), "{:?}", said(&found));
    }

    #[test]
    fn only_leader_and_link_holder_report_on_a_site() {
        let mut found = with_link(0);
        let waiting = |seconds: u64| Led { oldest: Some(Timestamp(NOW.0 - seconds * 1_000)), ..Led::default() };
        found.led = Some(waiting(60));
        assert!(
            said(&found).0 == "ok" && said(&found).1.contains("oldest job waiting for 1 min"),
            "{:?}",
            said(&found)
        );
        found.led = Some(waiting(900));
        assert!(said(&found).0 == "warn" && said(&found).2.contains("outbox list --site plant-07"));
        found.led = Some(Led { compared: Some(Duration::from_secs(500)), ..Led::default() });
        assert_eq!(said(&found).0, "warn");
        found.led = None;
        assert_eq!(said(&found).0, "ok", "the holder need not lead");
        found.standing.link = None;
        assert!(judge(&found, "hq-1:7000", NOW).is_none());
        found.standing.is_held_elsewhere = true;
        found.led = Some(Led::default());
        assert_eq!(said(&found).1, "held by another node of this site");
    }

    #[test]
    fn refused_certificate_points_to_the_clocks() {
        let mut found = unlinked();
        found.standing.dials.failed = Some(FailedDial {
            address: String::new(),
            problem: String::new(),
            is_revoked: false,
            is_unauthenticated: true,
        });
        let (_, _, next_step) = said(&found);
        assert!(next_step.contains("Check the clocks") && !next_step.contains("Open TCP"), "{next_step}");
    }
}
