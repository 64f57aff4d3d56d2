//! Executes the dial plan, reports on this site to linked sites, and collects the reports that other nodes of this site
//! have.

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::time::Duration;

use fleet_core::{Error, ErrorKind, SiteName};
use fleet_node::site_link::{
    DialAction, DialContext, DialPlan, FleetMap, INFORMANTS, LinkChoice, SiteFacts, SiteReport, reading_pause,
};
use fleet_site_access::Peers;
use futures_util::future::join_all;
use futures_util::stream::{BoxStream, StreamExt};
use rand::RngExt;
use tokio::task::{self, JoinError, JoinSet};
use tokio::time::{Instant, sleep_until};

use super::links::SiteLinks;
use super::stream::dial;

/// The shortest time between two checks for changes in this site: running jobs cause many changes.
const LOOK_PAUSE: Duration = Duration::from_millis(250);
/// The pause after any check, for each known site.
const PAUSE_PER_SITE: Duration = Duration::from_micros(200);
/// The longest time between two checks while this node has links. In a small fleet, reports are repeated as often.
const LOOK_EVERY: Duration = Duration::from_secs(5);
/// The interval of unchanged reports in a large fleet, which only compare the clocks.
const REPORT_IN_LARGE_FLEET_EVERY: Duration = Duration::from_secs(300);
/// How long a link stays after the start of its last call with work. That is longer than any call.
const IDLE_MAX: Duration = Duration::from_secs(310);
/// The interval of requests to other nodes of this site for their reports.
const ASK_EVERY: Duration = Duration::from_secs(5);
/// The interval at which the times of last contact are stored.
const SAVE_EVERY: Duration = Duration::from_secs(30);

/// The result of a dial with its task, or that the task panicked.
type Dialled = Result<(task::Id, Result<(), Error>), JoinError>;

/// Dials and reports until it is dropped.
pub async fn run(links: SiteLinks, peers: Peers) {
    let asking = ask_within(links.clone(), links.home().changes());
    let reading = super::reading::run(links.clone());
    let dialling = Dialling {
        plan: DialPlan::new(links.own().clone()),
        began: Instant::now(),
        dials: JoinSet::new(),
        dialled: HashMap::new(),
        linked: BTreeSet::new(),
        reported: None,
        saved_at: Duration::ZERO,
        changes: links.home().changes(),
        links,
        peers,
    };
    tokio::join!(asking, reading, dialling.run());
}

struct Dialling {
    links: SiteLinks,
    peers: Peers,
    plan: DialPlan,
    began: Instant,
    dials: JoinSet<Result<(), Error>>,
    /// The site and the address of each dialling task.
    dialled: HashMap<task::Id, (SiteName, String)>,
    linked: BTreeSet<SiteName>,
    reported: Option<(Duration, SiteReport)>,
    saved_at: Duration,
    changes: BoxStream<'static, ()>,
}

impl Dialling {
    async fn run(mut self) {
        loop {
            let looked_at = self.began.elapsed();
            let mut due = self.look().await;
            // A check reads all sites, so a hub handles many events in one.
            let sites = self.links.shared.known.borrow().len();
            tokio::time::sleep(PAUSE_PER_SITE * sites as u32).await;
            loop {
                let at = due.map(|due| self.began + due);
                tokio::select! {
                    () = self.links.changed() => break,
                    Some(dialled) = self.dials.join_next_with_id() => {
                        self.dialled(dialled);
                        while let Some(dialled) = self.dials.try_join_next_with_id() {
                            self.dialled(dialled);
                        }
                        break;
                    }
                    Some(()) = self.changes.next() => {
                        let soon = looked_at + LOOK_PAUSE;
                        due = Some(due.map_or(soon, |due| due.min(soon)));
                    }
                    () = sleep_until(at.unwrap_or(self.began)), if at.is_some() => break,
                }
            }
        }
    }

    /// Does what is due, and returns when the next check is due without an event.
    async fn look(&mut self) -> Option<Duration> {
        let now = self.began.elapsed();
        self.links.forget_removed().await;
        let linked: BTreeSet<_> = self.links.linked().into_iter().collect();
        for site in self.linked.difference(&linked) {
            self.plan.ended(now, site, jitter());
        }
        if !self.linked.is_subset(&linked) {
            self.links.save();
        }
        self.linked = linked;
        self.links.tell_known();
        self.close_idle_tunnels().await;

        let sites = self.links.addresses();
        let choice = self.choose(&sites);
        let held_elsewhere = self.links.table().held_elsewhere.clone();
        let situation = DialContext {
            is_leading: self.links.home().is_leading(),
            sites: &sites,
            choice: &choice,
            random: rand::random(),
            links: &self.links.facts(),
            held_elsewhere: &held_elsewhere,
        };
        let actions = self.plan.next(now, &situation);
        let dials_at = self.plan.due(&situation);
        for action in actions {
            match action {
                DialAction::Dial { site, address } => self.dial(site, address),
                DialAction::Close { number, reason } => {
                    if let Some(link) = self.links.link_numbered(number) {
                        link.end(reason).await;
                    }
                }
            }
        }

        self.links.tell_news();
        self.links.shared.events.send_replace(());
        if self.links.table().links.is_empty() {
            self.reported = None;
            return dials_at;
        }
        self.report(now);
        if now.saturating_sub(self.saved_at) >= SAVE_EVERY {
            self.saved_at = now;
            self.links.save();
        }
        dials_at.into_iter().chain([now + LOOK_EVERY]).min()
    }

    /// Forgets old work, and closes the tunnels that nobody needs.
    async fn close_idle_tunnels(&mut self) {
        let is_leading = self.links.home().is_leading();
        let idle: Vec<_> = {
            let mut table = self.links.table();
            table.used_at.retain(|_, at| at.elapsed() < IDLE_MAX);
            table.needed_at.retain(|_, at| at.elapsed() < IDLE_MAX);
            self.links
                .tunnels()
                .problems
                .retain(|site, _| table.needed_at.contains_key(site) && table.routes.contains_key(site));
            let tunnels = table.links.values().filter(|held| held.through.is_some());
            let is_needed = |site: &SiteName| {
                // Beside a direct link, a tunnel stays only for work that may have begun in it.
                let calls = if self.linked.contains(site) { &table.used_at } else { &table.needed_at };
                is_leading && calls.contains_key(site)
            };
            let idle = tunnels.filter(|held| !is_needed(&held.site));
            idle.map(|held| held.link.clone()).collect()
        };
        for link in idle {
            link.end("the tunnel is no longer needed").await;
        }
    }

    /// Decides which links this site wants, and whose news this node reads.
    fn choose(&self, addresses: &BTreeMap<SiteName, Vec<String>>) -> LinkChoice {
        let settings = &self.links.shared.settings;
        let first = &settings.trust.first_site;
        let known = self.links.shared.known.borrow().clone();
        let group = self.links.home().hello().group;
        let own = SiteFacts { group, offer: self.links.own_offer(), ..SiteFacts::default() };

        let mut table = self.links.table();
        let tunnels: BTreeSet<_> =
            table.links.values().filter(|held| held.through.is_some()).map(|held| &held.site).collect();
        let others = known.iter().map(|(site, known)| {
            let facts = SiteFacts {
                group: known.group,
                offer: table.offer(site),
                was_heard: known.heard_at.is_some(),
                is_neighbour: known.is_neighbour(),
                has_tunnel: tunnels.contains(site),
                is_failing: self.plan.is_failing(site, addresses.get(site).map_or(0, Vec::len)),
                has_work: table.used_at.contains_key(site) || table.awaited.contains(site),
                is_authority: site == first || settings.trusted.contains(site),
                seen_by: table.routes.get(site).and_then(|hubs| hubs.first().cloned()),
            };
            (site.clone(), facts)
        });
        let sites = others.chain([(self.links.own().clone(), own)]).collect();
        let choice = FleetMap { own: self.links.own(), first, sites: &sites }.choose();

        let held_here = choice.informants.iter().filter(|site| self.linked.contains(*site));
        table.informants = held_here.take(INFORMANTS).cloned().collect();
        choice
    }

    fn dial(&mut self, site: SiteName, address: String) {
        let (links, peers) = (self.links.clone(), self.peers.clone());
        let target = (site.clone(), address.clone());
        let task = self.dials.spawn(async move {
            let issuer = links.shared.settings.trust.issuer_of(&site);
            let channel = peers.dialer().channel_to_site(peers.runtime(), &address, issuer)?;
            dial(links, site, channel).await
        });
        self.dialled.insert(task.id(), target);
    }

    fn dialled(&mut self, dialled: Dialled) {
        let (task, outcome) = match dialled {
            Ok(ended) => ended,
            Err(panicked) => {
                let error = Error::new(ErrorKind::Internal, "dial another site: the task panicked");
                (panicked.id(), Err(error.with_source(panicked)))
            }
        };
        let Some((site, address)) = self.dialled.remove(&task) else { return };
        if let Err(error) = &outcome {
            tracing::debug!(%site, address, error = %fleet_core::error::chain(error), "no link to another site");
        }
        self.links.dialled(&site, address, &outcome);
        self.plan.dialled(self.began.elapsed(), &site, outcome.is_ok(), jitter());
    }

    /// Reports on this site to linked sites if the report has changed or is old.
    fn report(&mut self, now: Duration) {
        let report = self.links.own_report();
        let every = if self.links.is_large() { REPORT_IN_LARGE_FLEET_EVERY } else { LOOK_EVERY };
        let is_due = self.reported.as_ref().is_none_or(|(at, last)| {
            now.saturating_sub(*at) >= every || SiteReport { at: report.at, ..last.clone() } != report
        });
        if is_due {
            self.reported = self.links.report(&report).then_some((now, report));
        }
    }
}

/// Requests reports from the nodes of this site that have links, without end. If no node has a link, it sleeps until
/// `changes` reports a possible new one.
async fn ask_within(links: SiteLinks, mut changes: BoxStream<'static, ()>) {
    loop {
        let holders = links.home().all_holders();
        if holders.is_empty() {
            match changes.next().await {
                Some(()) => continue,
                None => return,
            }
        }
        let asked = join_all(holders.iter().map(|holder| links.within().known(*holder))).await;
        for (node, told) in holders.iter().zip(asked) {
            match told {
                Ok(told) => links.table().take(links.own(), *node, told),
                Err(error) => tracing::debug!(%error, "a node of the site did not report its known sites"),
            }
        }
        links.plan_again();
        let sites = if links.home().is_leading() { 0 } else { links.shared.known.borrow().len() };
        tokio::time::sleep(ASK_EVERY.max(reading_pause(sites))).await;
    }
}

fn jitter() -> f64 {
    rand::rng().random_range(0.5..1.5)
}
