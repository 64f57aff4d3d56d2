//! The metrics of links to other sites: names, labels and descriptions.

use fleet_core::{Clock, SystemClock, Timestamp};
use fleet_node::ports::KnownSites;
use fleet_node::site_link::{Traffic, is_large};
use metrics::{counter, describe_counter, describe_gauge, gauge};

use super::links::SiteLinks;
use super::standing::SiteStanding;

const UP: &str = "fleet_site_link_up";
const HELD: &str = "fleet_site_link_held";
const BLOCKED: &str = "fleet_site_others_blocked";
const SILENT: &str = "fleet_site_silent_seconds";
const ROUND_TRIP: &str = "fleet_site_link_round_trip_seconds";
const WAITING: &str = "fleet_site_link_waiting";
const SENT: &str = "fleet_site_link_sent_bytes_total";
const RECEIVED: &str = "fleet_site_link_received_bytes_total";
const DIALS: &str = "fleet_site_dials_total";

/// Registers the descriptions.
fn describe() {
    describe_gauge!(UP, "1 if this node knows of a link from its site to the other site, also through a hub, else 0");
    describe_gauge!(HELD, "1 if this node has a link to the other site, else 0");
    describe_gauge!(
        BLOCKED,
        "Other sites that report a hold or a full disk; beyond five sites, only the first site counts them"
    );
    describe_gauge!(SILENT, "Seconds since the last contact with the other site; absent if there was none");
    describe_gauge!(ROUND_TRIP, "Last round trip over this node's link");
    describe_gauge!(WAITING, "Messages that wait for this node's link, by topic");
    describe_counter!(SENT, "Bytes of messages sent over this node's links, by topic");
    describe_counter!(RECEIVED, "Bytes of messages received over this node's links, by topic");
    describe_counter!(DIALS, "Dials of other sites by this node, by result: made, or the kind of error");
}

impl SiteLinks {
    /// Reads the figures of every other known site. The result sets their metrics. A fleet of one site has none.
    pub fn read_metrics(&self) -> impl FnOnce() + use<> {
        let standings = self.standings();
        let is_first = *self.own() == self.shared.settings.trust.first_site;
        let blocked = count_blocked(&self.shared.known.borrow(), is_first);
        move || set(standings, blocked, SystemClock.now())
    }
}

/// In a large fleet only the first site counts, so that one full disk does not fire an alert at every site.
fn count_blocked(known: &KnownSites, is_first: bool) -> usize {
    if is_large(known.len()) && !is_first {
        return 0;
    }
    known.values().filter(|site| site.current_obstacle().is_some()).count()
}

fn set(standings: Vec<SiteStanding>, blocked: usize, now: Timestamp) {
    describe();
    if !standings.is_empty() {
        gauge!(BLOCKED).set(blocked as f64);
    }

    for standing in standings {
        let site = standing.site.to_string();
        let is_up = standing.is_up();
        gauge!(UP, "site" => site.clone()).set(f64::from(u8::from(is_up)));
        gauge!(HELD, "site" => site.clone()).set(f64::from(u8::from(standing.link.is_some())));
        if let Some(heard_at) = standing.heard_at {
            gauge!(SILENT, "site" => site.clone()).set(now.saturating_since(heard_at).as_secs_f64());
        }
        for (outcome, count) in standing.dials.counts {
            counter!(DIALS, "site" => site.clone(), "outcome" => outcome).absolute(count);
        }
        // A thousand distant sites would add tens of thousands of empty series.
        if standing.through.is_some() && standing.bytes.iter().all(|bytes| *bytes == (0, 0)) {
            continue;
        }
        let figures = standing.link.map(|link| link.figures).unwrap_or_default();
        if let Some(round_trip) = figures.round_trip {
            gauge!(ROUND_TRIP, "site" => site.clone()).set(round_trip.as_secs_f64());
        }
        for (traffic, (sent, received)) in Traffic::ALL.into_iter().zip(standing.bytes) {
            let labels = [("site", site.clone()), ("topic", traffic.as_str().to_owned())];
            gauge!(WAITING, &labels).set(figures.flow(traffic).waiting as f64);
            counter!(SENT, &labels).absolute(sent);
            counter!(RECEIVED, &labels).absolute(received);
        }
    }
}

#[cfg(test)]
mod tests {
    use fleet_core::GroupId;
    use fleet_node::ports::{KnownSite, SiteObstacle};

    use super::*;

    #[test]
    fn only_the_first_site_of_a_large_fleet_counts_blocked_sites() {
        let full = KnownSite {
            group: GroupId::default(),
            is_linked: true,
            through: None,
            is_leaderless: false,
            obstacle: Some(SiteObstacle::DiskFull),
            heard_at: None,
            robots: Vec::new(),
        };

        for (others, is_first, expected) in [(4, false, 4), (5, false, 0), (5, true, 5)] {
            let known: KnownSites =
                (0..others).map(|number| (format!("shop-{number}").parse().unwrap(), full.clone())).collect();
            assert_eq!(count_blocked(&known, is_first), expected);
        }
    }
}
