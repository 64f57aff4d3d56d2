//! The links of this node by site, and their users: callers, servers and observers.

use std::collections::{BTreeMap, BTreeSet};
use std::net::SocketAddr;
use std::sync::Arc;

use fleet_core::{Clock, Error, GroupId, NodeId, SiteName, SystemClock, Timestamp};
use fleet_node::ports::{KnownSites, SiteServer, SiteTopic};
use fleet_node::site_link::{GossipPacket, HubOffer, LinkInfo, SiteLink, SiteReport, bounded, is_large};
use fleet_store::Store;
use parking_lot::{Mutex, MutexGuard, RwLock};
use tokio::sync::{Notify, watch};
use tokio::time::Instant;

use super::home::{Home, LinkSettings};
use super::hub::{Publisher, announce};
use super::known::{Heard, HeardSite, known};
use super::relay::Within;
use super::table::{Held, Table};
use super::tunnel::Tunnels;

/// Largest number of links of a node.
const LINKS_MAX: usize = 4_096;
/// Largest number of simultaneous links to one site. Only one remains after both sides have seen them.
const LINKS_OF_SITE_MAX: usize = 8;

/// Receives packets of gossip that arrive over a link.
pub(super) type Inlet = Arc<dyn Fn(GossipPacket) + Send + Sync>;

/// The links of this node. A cheap handle.
#[derive(Clone)]
pub struct SiteLinks {
    pub(super) shared: Arc<LinksState>,
}

pub(super) struct LinksState {
    home: Arc<dyn Home>,
    within: Arc<dyn Within>,
    own: SiteName,
    store: Store,
    table: Mutex<Table>,
    pub(super) settings: LinkSettings,
    pub(super) publisher: Mutex<Publisher>,
    tunnels: Mutex<Tunnels>,
    pub(super) known: watch::Sender<Arc<KnownSites>>,
    unregistered: watch::Sender<BTreeSet<SiteName>>,
    /// Changes after a dial, a new link, a new plan, and an announcement.
    pub(super) events: watch::Sender<()>,
    servers: RwLock<BTreeMap<SiteTopic, Arc<dyn SiteServer>>>,
    inlet: RwLock<Option<Inlet>>,
    changed: Notify,
}

impl SiteLinks {
    /// Without links. `store` has the persistent data about other sites.
    pub fn new(home: Arc<dyn Home>, within: Arc<dyn Within>, store: Store, settings: LinkSettings) -> Self {
        let (heard, reachable) = Heard::load(&store);
        let table = Table { heard, reachable, ..Table::default() };
        let own = home.hello().site;
        let shared = LinksState {
            home,
            within,
            own,
            store,
            table: Mutex::new(table),
            known: watch::channel(Arc::default()).0,
            settings,
            publisher: Mutex::new(Publisher::new()),
            tunnels: Mutex::default(),
            unregistered: watch::Sender::default(),
            events: watch::Sender::default(),
            servers: RwLock::default(),
            inlet: RwLock::default(),
            changed: Notify::new(),
        };
        let links = Self { shared: Arc::new(shared) };
        links.tell_known();
        links
    }

    /// Lets `server` respond to other sites' requests about `topic`.
    pub fn serve(&self, topic: SiteTopic, server: Arc<dyn SiteServer>) {
        self.shared.servers.write().insert(topic, server);
    }

    /// Passes packets of gossip that arrive over links to `inlet`, which must not block.
    pub fn set_inlet(&self, inlet: impl Fn(GossipPacket) + Send + Sync + 'static) {
        *self.shared.inlet.write() = Some(Arc::new(inlet));
    }

    /// This node's own site.
    pub fn own(&self) -> &SiteName {
        &self.shared.own
    }

    /// The facts about this node's own site.
    pub(super) fn home(&self) -> &Arc<dyn Home> {
        &self.shared.home
    }

    /// Calls other nodes of this site.
    pub(super) fn within(&self) -> &Arc<dyn Within> {
        &self.shared.within
    }

    /// Completes after [`Self::plan_again`].
    pub(super) async fn changed(&self) {
        self.shared.changed.notified().await;
    }

    /// Notes that other links may be needed now.
    pub(super) fn plan_again(&self) {
        self.shared.changed.notify_one();
    }

    /// Waits until a dial or a new link has made `is_done` true.
    pub(super) async fn until(&self, is_done: impl Fn() -> bool) {
        let mut events = self.shared.events.subscribe();
        while !is_done() && events.changed().await.is_ok() {}
    }

    /// Whether the fleet is large enough for hubs.
    pub(super) fn is_large(&self) -> bool {
        is_large(self.shared.known.borrow().len())
    }

    pub(super) fn tunnels(&self) -> MutexGuard<'_, Tunnels> {
        self.shared.tunnels.lock()
    }

    pub(super) fn table(&self) -> MutexGuard<'_, Table> {
        self.shared.table.lock()
    }

    /// Adds a newly opened link, and returns its number.
    ///
    /// # Errors
    /// The reason to close it.
    pub(super) fn hold(&self, held: Held) -> Result<u64, &'static str> {
        if held.through.is_none() {
            self.table().reachable.insert(if held.is_dialled { &held.site } else { self.own() }.clone());
        }
        held.link.report(self.own_report());
        self.tunnels().problems.remove(&held.site);

        let is_new = self.shared.known.borrow().get(&held.site).is_none_or(|known| known.group != held.group);
        let number = {
            let mut table = self.table();
            if table.links.len() >= LINKS_MAX {
                return Err("this node has too many links");
            }
            if table.links.values().filter(|other| other.site == held.site).count() >= LINKS_OF_SITE_MAX {
                return Err("this node has too many links to that site");
            }
            table.last_number += 1;
            let number = table.last_number;
            table.heard.note(&held.site, held.group, SystemClock.now(), None);
            let through = held.through.as_ref().map(SiteName::as_str);
            tracing::info!(site = %held.site, node = %held.node, is_dialled = held.is_dialled, through, "link to a site opened");
            // The other side may have lost its end of an earlier link, which a resting link would notice late.
            for earlier in table.links.values().filter(|earlier| earlier.site == held.site) {
                announce(earlier.link.clone());
            }
            if held.through.is_some() {
                table.used_at.insert(held.site.clone(), Instant::now());
                table.needed_at.insert(held.site.clone(), Instant::now());
            } else if let Some(dials) = table.dials.get_mut(&held.site) {
                dials.failed = None;
            }
            table.links.insert(number, held);
            number
        };
        // The first call over the link may come before the next plan.
        if is_new {
            self.tell_known();
        }
        self.plan_again();
        self.shared.events.send_replace(());
        Ok(number)
    }

    /// Removes a closed link.
    pub(super) fn let_go(&self, number: u64, reason: &'static str) {
        let held = self.table().links.remove(&number);
        if let Some(held) = held {
            self.table().ended.add(&held);
            tracing::info!(site = %held.site, node = %held.node, reason, "link to a site closed");
            self.plan_again();
        }
    }

    /// Records contact with `site`, over a link or as reported by another node of this site.
    pub(super) fn note(&self, site: &SiteName, group: GroupId, at: Timestamp, report: Option<SiteReport>) {
        self.table().heard.note(site, group, at, report.map(Arc::new));
    }

    /// Deletes the sites that were removed from the fleet, and closes their links.
    pub(super) async fn forget_removed(&self) {
        let removed = self.shared.home.removed();
        if removed.is_empty() {
            return;
        }
        let links: Vec<_> = {
            let mut table = self.table();
            table.heard.0.retain(|_, heard| !removed.contains(&heard.group));
            let of_removed = table.links.values().filter(|held| removed.contains(&held.group));
            of_removed.map(|held| held.link.clone()).collect()
        };
        for link in links {
            link.end("its site was removed from the fleet").await;
        }
        let known = self.addresses();
        let mut table = self.table();
        table.dials.retain(|site, _| known.contains_key(site));
        table.ended.retain(&known);
        table.reachable.retain(|site| known.contains_key(site) || site == self.own());
    }

    /// Records the difference of the other site's clock, from the report over link `number`.
    pub(super) fn note_clock(&self, number: u64, theirs: Timestamp, ours: Timestamp) {
        if let Some(held) = self.table().links.get_mut(&number) {
            let signed = |time: Timestamp| i64::try_from(time.0).unwrap_or(i64::MAX);
            held.clock_offset_ms = Some(signed(theirs).saturating_sub(signed(ours)));
        }
    }

    /// Records the result of a dial of `site` at `address`.
    pub(super) fn dialled(&self, site: &SiteName, address: String, outcome: &Result<(), Error>) {
        let is_known = || self.known_addresses().get(site).is_some_and(|known| known.contains(&address));
        let is_seed = self.shared.home.seeds().contains(&address) && !is_known();
        let mut table = self.table();
        if table.dials.len() < LINKS_MAX || table.dials.contains_key(site) {
            table.dials.entry(site.clone()).or_default().note(address, is_seed, outcome);
        }
    }

    /// Stores the times of last contact.
    pub(super) fn save(&self) {
        let table = self.table();
        if let Err(error) = table.heard.save(&table.reachable, &self.shared.store) {
            tracing::warn!(error = %fleet_core::error::chain(&error), "cannot store the last contact with other sites");
        }
    }

    /// Another node of this site with a direct link to `site`.
    pub(super) fn holder(&self, site: &SiteName) -> Option<NodeId> {
        let asked = || {
            let table = self.table();
            table.holders.iter().find(|(_, holder)| holder.linked.contains(site)).map(|(node, _)| *node)
        };
        self.shared.home.holders(site).first().copied().or_else(|| self.is_large().then(asked)?)
    }

    /// Publishes the known sites if they have changed.
    pub(super) fn tell_known(&self) {
        let home = &self.shared.home;
        let registered: BTreeMap<_, _> =
            home.contacts().into_iter().map(|(site, contact)| (site, contact.group)).collect();
        let holders = home.all_holders();
        self.table().holders.retain(|node, _| holders.contains(node));
        let mut held_elsewhere = BTreeSet::new();
        if !holders.is_empty() {
            held_elsewhere.extend(registered.keys().chain(self.table().heard.0.keys()).cloned());
            held_elsewhere.retain(|site| self.holder(site).is_some());
        }

        let mut table = self.table();
        table.held_elsewhere = held_elsewhere;
        table.learn(&registered);
        let named = table
            .hearsay()
            .map(|(site, ..)| site)
            .chain(table.holders.values().flat_map(|holder| &holder.unregistered));
        let unregistered = named.filter(|site| !registered.contains_key(*site) && *site != self.own());
        publish(&self.shared.unregistered, unregistered.cloned().collect());
        publish(&self.shared.known, Arc::new(known(&registered, &table)));
    }

    /// The sites that hubs report, but this site's directory lacks.
    pub fn unregistered(&self) -> watch::Receiver<BTreeSet<SiteName>> {
        self.shared.unregistered.subscribe()
    }

    /// Updates the news about this site's links, and announces changes.
    pub(super) fn tell_news(&self) {
        let table = self.table();
        let report_of = |site| table.heard.0.get(&site).map(|heard| (site, Arc::clone(&heard.report)));
        let linked = table.neighbours().into_iter().filter_map(report_of).collect();
        let readers = self.shared.publisher.lock().update(&linked);
        for (_, held) in table.direct().filter(|(_, held)| readers.contains(&held.site)) {
            announce(held.link.clone());
        }
    }

    /// The facts of every direct link, for the plan.
    pub(super) fn facts(&self) -> Vec<LinkInfo> {
        let fact = |(number, held): (u64, &Held)| LinkInfo {
            number,
            site: held.site.clone(),
            is_dialled: held.is_dialled,
            rank: held.rank.clone(),
        };
        self.table().direct().map(fact).collect()
    }

    /// The addresses of each site: the recorded ones, then those from its last report.
    fn known_addresses(&self) -> BTreeMap<SiteName, Vec<String>> {
        let contacts = self.shared.home.contacts().into_iter();
        let mut addresses: BTreeMap<_, _> = contacts.map(|(site, contact)| (site, contact.addresses)).collect();
        for (site, heard) in &self.table().heard.0 {
            let known: &mut Vec<String> = addresses.entry(site.clone()).or_default();
            for address in &heard.addresses {
                if !known.contains(address) {
                    known.push(address.clone());
                }
            }
        }
        addresses
    }

    /// The known addresses of each site. While this site has no link at all, also the seeds: the certificate at the other end
    /// shows the site, so a wrong one is only a failed dial.
    pub(super) fn addresses(&self) -> BTreeMap<SiteName, Vec<String>> {
        let mut addresses = self.known_addresses();
        if self.table().links.is_empty() && self.shared.home.all_holders().is_empty() {
            let seeds = self.shared.home.seeds();
            for known in addresses.values_mut() {
                let new: Vec<String> = seeds.iter().filter(|seed| !known.contains(seed)).cloned().collect();
                known.extend(new);
            }
        }
        addresses
    }

    /// The sites that this node has direct links to.
    pub fn linked(&self) -> Vec<SiteName> {
        let mut sites: Vec<_> = self.table().direct().map(|(_, held)| held.site.clone()).collect();
        sites.sort();
        sites.dedup();
        sites
    }

    /// The site of the node that receives gossip at `address`, if a site reported it.
    pub fn site_at(&self, address: SocketAddr) -> Option<SiteName> {
        let table = self.table();
        let said = |heard: &HeardSite| heard.report.nodes.iter().any(|node| node.gossip == address);
        let mut claims = table.heard.0.iter().filter(|(_, heard)| said(heard)).map(|(site, _)| site);
        let site = claims.next()?;
        // Two sites may use the same private address. A packet for such an address does not use a link.
        claims.next().is_none().then(|| site.clone())
    }

    /// The name of `node` with that of its site, if another site reports it.
    pub fn name_of(&self, node: NodeId) -> Option<String> {
        self.table().heard.0.iter().find_map(|(site, heard)| {
            let (_, name) = heard.report.names.iter().find(|(named, _)| *named == node)?;
            Some(format!("{site}/{name}"))
        })
    }

    /// The gossip addresses of the nodes of `site` that take part in gossip between sites.
    pub fn gossip_addresses(&self, site: &SiteName) -> Vec<SocketAddr> {
        let table = self.table();
        let nodes = table.heard.0.get(site).map(|heard| heard.report.nodes.iter().map(|node| node.gossip).collect());
        nodes.unwrap_or_default()
    }

    /// Sends a packet of gossip over a link of this node. Returns false if there is no link to `site`, or its queue is full.
    pub fn send_packet(&self, site: &SiteName, packet: GossipPacket) -> bool {
        self.link_to(site).is_some_and(|link| link.packet(packet))
    }

    /// The best direct link of this node to `site`, if any.
    pub(super) fn link_to(&self, site: &SiteName) -> Option<SiteLink> {
        self.table().best(site).filter(|(_, held)| held.through.is_none()).map(|(_, held)| held.link.clone())
    }

    pub(super) fn link_numbered(&self, number: u64) -> Option<SiteLink> {
        self.table().links.get(&number).map(|held| held.link.clone())
    }

    /// This site's report for others.
    pub(super) fn own_report(&self) -> SiteReport {
        bounded(SiteReport { hub: self.own_offer(), ..self.shared.home.report() })
    }

    pub(super) fn own_offer(&self) -> HubOffer {
        if self.shared.settings.may_be_hub { self.table().offer(self.own()) } else { HubOffer::Declined }
    }

    /// Sends `report` to every linked site. Returns false if the queue of a link was full.
    pub(super) fn report(&self, report: &SiteReport) -> bool {
        self.table().links.values().filter(|held| !held.link.report(report.clone())).count() == 0
    }

    /// Closes every link, because the node stops.
    pub async fn stop(&self) {
        self.save();
        let links: Vec<_> = self.table().links.values().map(|held| held.link.clone()).collect();
        for link in links {
            link.end("this node is stopping").await;
        }
    }

    /// Drops the servers and the inlet, after the node has stopped. They have clones of this handle, so nothing that they
    /// refer to would ever be freed.
    pub fn release(&self) {
        self.shared.servers.write().clear();
        self.shared.inlet.write().take();
    }

    pub(super) fn server(&self, topic: SiteTopic) -> Option<Arc<dyn SiteServer>> {
        self.shared.servers.read().get(&topic).cloned()
    }

    pub(super) fn packet(&self, packet: GossipPacket) {
        let inlet = self.shared.inlet.read().clone();
        if let Some(inlet) = inlet {
            inlet(packet);
        }
    }
}

/// Wakes the receivers of `channel` only if `value` is new.
fn publish<T: PartialEq>(channel: &watch::Sender<T>, value: T) {
    channel.send_if_modified(|current| std::mem::replace(current, value) != *current);
}
