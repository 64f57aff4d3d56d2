//! Tests of two sites on loopback. Each has its own ring, and a few nodes of both share another one. Packets between
//! the sites only use a link held by one node of each site.

#![expect(clippy::unwrap_used, reason = "a test may")]

use std::net::SocketAddr;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, OnceLock};
use std::time::Duration;

use fleet_core::NodeId;
use fleet_membership::{
    GossipKey, Keyring, Membership, MembershipConfig, Metadata, NoPersistence, PacketRoute, Profile, View, WanPacket,
    WanTransport,
};
use tokio::sync::watch;

/// A generous timeout for a loaded machine, not a measurement.
const PATIENCE: Duration = Duration::from_secs(30);

fn start(number: u8, site: &str, seeds: &[SocketAddr]) -> Membership {
    let config = MembershipConfig {
        node: NodeId::from_bytes([number; 16]),
        listen: SocketAddr::from(([127, 0, 0, 1], 0)),
        advertise: None,
        seeds: seeds.to_vec(),
        keyring: Keyring::single(GossipKey::new([u8::from(site == "north"); 32])),
        wan_keyring: Some(Keyring::single(GossipKey::new([43; 32]))),
        profile: Profile::Lan,
        metadata: Metadata { name: format!("node-{number}"), site: site.parse().unwrap(), ..Metadata::default() },
    };
    Membership::start(config, Arc::new(NoPersistence)).unwrap()
}

async fn until(mut view: watch::Receiver<Arc<View>>, what: &str, is_reached: impl Fn(&View) -> bool) {
    let reached = tokio::time::timeout(PATIENCE, view.wait_for(|view| is_reached(view))).await.is_ok();
    assert!(reached, "{what}: {:#?}", view.borrow());
}

fn knows(view: &View, count: usize) -> bool {
    view.active().count() == count && view.active().all(|member| member.metadata.is_some())
}

/// One end of a link that carries packets to the other site while it is open.
struct Holder {
    own_site: Vec<SocketAddr>,
    other: Arc<OnceLock<Membership>>,
    is_whole: Arc<Mutex<bool>>,
    carried: Arc<AtomicU64>,
}

impl WanTransport for Holder {
    fn take(&self, packet: WanPacket<'_>) -> PacketRoute {
        if self.own_site.contains(&packet.to) {
            return PacketRoute::Direct;
        }
        if *self.is_whole.lock().unwrap() {
            self.carried.fetch_add(1, Ordering::Relaxed);
            self.other.get().unwrap().arrived(packet);
        }
        // Without the link the packet is lost, because there is no UDP between the sites.
        PacketRoute::Sent
    }
}

/// A node without a link, whose packets are relayed.
struct Without {
    own_site: Vec<SocketAddr>,
    holder: SocketAddr,
}

impl WanTransport for Without {
    fn take(&self, packet: WanPacket<'_>) -> PacketRoute {
        if self.own_site.contains(&packet.to) { PacketRoute::Direct } else { PacketRoute::Via(self.holder) }
    }
}

/// Two sites with two nodes each; the first node of each holds the link.
struct TwoSites {
    nodes: Vec<Membership>,
    is_whole: Arc<Mutex<bool>>,
    carried: Arc<AtomicU64>,
}

async fn two_sites() -> TwoSites {
    let first = start(1, "north", &[]);
    let all_know_the_first = [first.address()];
    let third = start(3, "south", &all_know_the_first);
    let second = start(2, "north", &[first.address(), third.address()]);
    let fourth = start(4, "south", &[first.address(), third.address()]);
    let nodes = vec![first, second, third, fourth];
    let (is_whole, carried) = (Arc::new(Mutex::new(true)), Arc::new(AtomicU64::new(0)));
    for (holder, without, other) in [(0, 1, 2), (2, 3, 0)] {
        let own_site = vec![nodes[holder].address(), nodes[without].address()];
        let far = OnceLock::new();
        assert!(far.set(nodes[other].clone()).is_ok());
        let (is_whole, carried) = (Arc::clone(&is_whole), Arc::clone(&carried));
        let outlet = Holder { own_site: own_site.clone(), other: Arc::new(far), is_whole, carried };
        nodes[holder].set_wan_transport(Arc::new(outlet));
        nodes[without].set_wan_transport(Arc::new(Without { own_site, holder: nodes[holder].address() }));
    }
    for node in &nodes {
        until(node.view(), "the site", |view| knows(view, 2)).await;
    }
    TwoSites { nodes, is_whole, carried }
}

#[tokio::test]
async fn sites_share_a_ring_over_one_link() {
    let TwoSites { nodes, is_whole, carried } = two_sites().await;
    for node in &nodes {
        node.set_wan_participation(true).unwrap();
        // A node outside of the ring ignores contacts, and is contacted again much later.
        until(node.wan_view(), "taking part", |view| knows(view, 1)).await;
    }
    let third = nodes[2].address();
    nodes[0].heal(vec![nodes[1].address(), third]).unwrap();
    nodes[3].heal(vec![third]).unwrap();
    for node in &nodes {
        until(node.wan_view(), "all four between sites", |view| knows(view, 4)).await;
    }
    assert!(carried.load(Ordering::Relaxed) > 0);
    for (node, site) in nodes.iter().zip(["north", "north", "south", "south"]) {
        let view = node.current_view();
        assert_eq!(view.members().len(), 2, "the rings of the sites stay separate, whatever the seeds");
        assert!(view.members().all(|member| member.metadata.as_ref().unwrap().site.as_str() == site));
    }

    *is_whole.lock().unwrap() = false;
    for node in &nodes {
        until(node.wan_view(), "the cut", |view| view.active().count() == 2).await;
        assert_eq!(
            node.current_view().active().count(),
            2,
            "a disconnect between sites does not affect their own rings"
        );
    }
    *is_whole.lock().unwrap() = true;
    nodes[0].heal(Vec::new()).unwrap();
    for node in &nodes {
        until(node.wan_view(), "all four reconnected", |view| knows(view, 4)).await;
    }
}

#[tokio::test]
async fn node_can_leave_and_rejoin_the_ring_between_sites() {
    let nodes = [start(1, "north", &[]), start(2, "south", &[])];
    for node in &nodes {
        node.set_wan_participation(true).unwrap();
        node.set_wan_participation(true).unwrap();
    }
    for round in 0..2 {
        nodes[0].heal(vec![nodes[1].address()]).unwrap();
        for node in &nodes {
            until(node.wan_view(), "each other", |view| knows(view, 2)).await;
        }
        nodes[1].set_wan_participation(false).unwrap();
        until(nodes[1].wan_view(), "nobody", |view| view.members().len() == 0).await;
        until(nodes[0].wan_view(), "one alone", |view| view.active().count() == 1).await;
        assert_eq!(nodes[1].current_view().active().count(), 1, "round {round}: its own site still knows it");
        nodes[1].set_wan_participation(true).unwrap();
    }
}
