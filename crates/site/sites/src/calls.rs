//! The way of a call to another site, and of a request from there.
//!
//! A call takes a direct link of any node of this site. Without one, the leader opens a link on demand: it dials the site, and
//! opens a tunnel through a hub unless that succeeds at once.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use fleet_core::{Clock, Error, ErrorKind, SiteName, SystemClock};
use fleet_node::ports::{KnownSites, SiteTopic, Sites};
use fleet_node::site_link::SiteLink;
use fleet_store::Payload;
use futures_util::FutureExt;
use futures_util::future::BoxFuture;
use rand::seq::IndexedRandom;
use tokio::sync::watch;
use tokio::time::Instant;

use super::age::unreachable;
use super::links::SiteLinks;
use super::{hub, tunnel};

/// How long a call waits for a dial before it uses a hub.
const DIAL_HEAD_START: Duration = Duration::from_millis(500);
/// How long it waits if there is no hub.
const DIAL_WAIT_MAX: Duration = Duration::from_secs(3);

/// Whether calls of `topic` are a reason to open a link.
const fn opens_links(topic: SiteTopic) -> bool {
    !matches!(topic, SiteTopic::Hub | SiteTopic::Tunnel)
}

impl SiteLinks {
    /// Calls `site` without the help of another node of this site.
    ///
    /// # Errors
    /// `Unavailable` if this node gets no link to it, or else as [`SiteLink::ask`].
    pub async fn ask_directly(&self, site: &SiteName, topic: SiteTopic, message: Payload) -> Result<Payload, Error> {
        self.note_use(site, topic);
        let link = match self.link_to(site) {
            Some(link) => link,
            None if opens_links(topic) && self.home().is_leading() => self.open_on_demand(site).await?,
            None => return Err(self.cut_off(site)),
        };
        link.ask(topic, message).await
    }

    fn note_use(&self, site: &SiteName, topic: SiteTopic) {
        if opens_links(topic) {
            self.table().needed_at.insert(site.clone(), Instant::now());
        }
        // The directory and the catalog are worth a tunnel, but no reason to dial more often or to keep a link.
        if matches!(topic, SiteTopic::Courier | SiteTopic::Client)
            && self.table().used_at.insert(site.clone(), Instant::now()).is_none()
        {
            self.plan_again();
        }
    }

    async fn open_on_demand(&self, site: &SiteName) -> Result<SiteLink, Error> {
        let any_link = || self.table().best(site).map(|(_, held)| held.link.clone());
        // At random, so that a hub that swallows segments does not get every attempt.
        let hub = || self.table().routes.get(site).and_then(|hubs| hubs.choose(&mut rand::rng()).cloned());

        // In a small fleet, the site is being dialled all the time.
        if self.is_large() && any_link().is_none() {
            let failures = || self.table().dials.get(site).map_or(0, |dials| dials.failures());
            let enough = failures() + self.addresses().get(site).map_or(0, Vec::len) as u64;
            let wait_max = if hub().is_some() { DIAL_HEAD_START } else { DIAL_WAIT_MAX };
            let dialled = self.until(|| any_link().is_some() || failures() >= enough);
            let _still_dialling = tokio::time::timeout(wait_max, dialled).await;
        }
        if let (None, Some(hub)) = (any_link(), hub()) {
            tunnel::open(self, site, hub).await?;
        }
        any_link().ok_or_else(|| self.cut_off(site))
    }

    fn cut_off(&self, site: &SiteName) -> Error {
        let heard_at = self.table().heard.0.get(site).map(|heard| heard.heard_at);
        unreachable(site, heard_at, SystemClock.now())
    }

    async fn ask_somehow(self, site: SiteName, topic: SiteTopic, message: Payload) -> Result<Payload, Error> {
        if site == *self.own() {
            return Err(Error::new(ErrorKind::InvalidInput, format!("call site {site}: it is this node's own site")));
        }
        if self.link_to(&site).is_some() {
            return self.ask_directly(&site, topic, message).await;
        }
        if let Some(holder) = self.holder(&site) {
            return self.within().relay(holder, site, topic, message).await;
        }

        let Some(is_linked) = self.known().borrow().get(&site).map(|known| known.is_linked) else {
            return Err(Error::new(ErrorKind::NotFound, format!("call site {site}: no such site is known")));
        };
        match self.home().other_leader().filter(|_| opens_links(topic) && (is_linked || self.is_large())) {
            Some(leader) => self.within().relay(leader, site, topic, message).await,
            None => self.ask_directly(&site, topic, message).await,
        }
    }

    /// Responds to a request of `from` to this node: here, or on the leader if the topic requires it.
    pub(super) async fn answer(self, from: SiteName, topic: SiteTopic, message: Payload) -> Result<Payload, Error> {
        self.note_use(&from, topic);
        let is_for_the_leader = match topic {
            SiteTopic::Courier | SiteTopic::Client | SiteTopic::Registry | SiteTopic::Tunnel => true,
            SiteTopic::Catalog | SiteTopic::Hub => false,
        };
        if !is_for_the_leader || self.home().is_leading() {
            return self.answer_here(from, topic, message).await;
        }
        match self.home().other_leader() {
            Some(leader) => self.within().deliver(leader, from, topic, message).await,
            None => {
                let message = format!("site {} has no leader", self.own());
                let advice = "A leader is elected within about a second; if not, too few voters are up: `fleetctl doctor` \
                              names them at a node there";
                Err(Error::new(ErrorKind::Unavailable, message)
                    .with_next_step(format!("{advice}, given with `--endpoint`."))
                    .with_next_step_without_flags(format!("{advice}.")))
            }
        }
    }

    /// Responds to a request of `from` on this node.
    ///
    /// # Errors
    /// `Unsupported` if no server is registered for the topic, or else the server's error.
    pub async fn answer_here(&self, from: SiteName, topic: SiteTopic, message: Payload) -> Result<Payload, Error> {
        match (topic, self.server(topic)) {
            (SiteTopic::Hub, _) => hub::answer(self, from, &message).await,
            (SiteTopic::Tunnel, _) => tunnel::arrived(self, from, &message).await,
            (_, Some(server)) => server.answer(from, message).await,
            (_, None) => Err(Error::new(ErrorKind::Unsupported, format!("answer site {from}: unsupported topic"))),
        }
    }
}

impl Sites for SiteLinks {
    fn ask(&self, site: SiteName, topic: SiteTopic, message: Payload) -> BoxFuture<'static, Result<Payload, Error>> {
        self.clone().ask_somehow(site, topic, message).boxed()
    }

    fn known(&self) -> watch::Receiver<Arc<KnownSites>> {
        self.shared.known.subscribe()
    }

    fn command_version(&self, site: &SiteName) -> Option<u32> {
        self.table().heard.0.get(site).map(|heard| heard.report.command_version())
    }

    fn wait_for(&self, sites: BTreeSet<SiteName>) {
        let mut table = self.table();
        if table.awaited != sites {
            table.awaited = sites;
            self.plan_again();
        }
    }
}
