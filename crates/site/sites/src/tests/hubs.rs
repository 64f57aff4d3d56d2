//! Sites that know and reach each other through hubs.

use std::sync::Arc;
use std::time::Duration;

use fleet_core::{Error, ErrorKind, SiteName};
use fleet_fixtures::{Fleet, PATIENCE, soon};
use fleet_node::ports::{SiteServer, SiteTopic, Sites};
use fleet_store::Payload;
use futures_util::future::BoxFuture;

use super::{NOWHERE, Node, name, start};
use crate::tunnel;

/// Sites that all know each other. Those whose names begin with `shop` can only dial out.
fn sites<const COUNT: usize>(names: [&str; COUNT]) -> [Node; COUNT] {
    let fleet = Fleet::found();
    let nodes = names.map(|site| start(&fleet, site));
    for node in &nodes {
        for (site, other) in names.iter().zip(&nodes).filter(|(_, other)| other.address != node.address) {
            node.knows(site, &if site.starts_with("shop") { NOWHERE.to_owned() } else { other.address.to_string() });
        }
    }
    nodes
}

async fn stop(mut node: Node) {
    node.task.abort();
    node.listener.take().unwrap().shutdown(Duration::ZERO).await;
    node.links.stop().await;
}

struct Mirror;

impl SiteServer for Mirror {
    fn answer(&self, _from: SiteName, message: Payload) -> BoxFuture<'static, Result<Payload, Error>> {
        Box::pin(std::future::ready(Ok(message)))
    }
}

#[tokio::test]
async fn tunnel_carries_calls_both_ways_and_survives_its_hub() {
    let [north, south, one, two] = sites(["north", "south", "shop-1", "shop-2"]);
    for (node, other) in [(&one, "shop-2"), (&two, "shop-1")] {
        soon(node.links.until(|| node.links.table().routes.get(&name(other)).is_some_and(|hubs| hubs.len() == 2)))
            .await;
    }
    assert_eq!(one.ask("shop-2", SiteTopic::Courier, "x").await.unwrap(), "courier of shop-2 answers shop-1: x");
    assert_eq!(two.ask("shop-1", SiteTopic::Courier, "y").await.unwrap(), "courier of shop-1 answers shop-2: y");
    let tunnel = || one.links.table().best(&name("shop-2")).map(|(number, held)| (number, held.through.clone()));
    let before = tunnel().unwrap();
    let [used, other] = if before.1.as_ref().unwrap() == &name("north") { [north, south] } else { [south, north] };

    stop(used).await;
    two.links.serve(SiteTopic::Courier, Arc::new(Mirror));
    let large = Payload::from((0..1_000_000_u32).map(|number| (number % 251) as u8).collect::<Vec<_>>());
    assert!(soon(one.links.ask(name("shop-2"), SiteTopic::Courier, large.clone())).await.unwrap() == large);
    assert_eq!(tunnel(), Some(before));

    stop(other).await;
    one.until_known("the loss of all sites", |known| known.values().all(|site| !site.is_linked)).await;
    assert_eq!(one.ask("shop-2", SiteTopic::Courier, "x").await.unwrap_err().kind, ErrorKind::Unavailable);
}

#[tokio::test]
async fn hub_cannot_lead_a_tunnel_to_another_site() {
    let [north, one, _two, three] = sites(["north", "shop-1", "shop-2", "shop-3"]);
    one.until_linked("shop-2").await;
    one.until_linked("shop-3").await;
    for held in north.links.table().links.values_mut().filter(|held| held.site != name("shop-1")) {
        held.site = name(if held.site == name("shop-2") { "shop-3" } else { "shop-2" });
    }

    let error = one.ask("shop-2", SiteTopic::Catalog, "a secret").await.unwrap_err();
    assert!(error.message.contains("through a hub"), "{error}");
    assert!(three.links.table().best(&name("shop-1")).is_none());

    // The next plan must not forget the failure, although the call was no work.
    let mut plans = one.links.shared.events.subscribe();
    one.links.plan_again();
    soon(plans.changed()).await.unwrap();
    assert!(one.links.standings().iter().any(|standing| standing.site == name("shop-2") && !standing.is_up()));
    assert_eq!(one.links.unreached(), [name("shop-2")].into());
}

#[tokio::test]
async fn site_that_declines_forwards_nothing() {
    let [thin, one, _two] = sites(["thin", "shop-1", "shop-2"]);
    one.until_linked("thin").await;
    thin.until_linked("shop-2").await;
    let error = soon(tunnel::open(&one.links, &name("shop-2"), name("thin"))).await.unwrap_err();
    assert!(error.message.contains("`sites.hub: false`"), "{error}");
}

#[tokio::test]
#[ignore = "slow: links many sites"]
async fn large_fleet_dials_an_ordinary_site_only_for_work() {
    let [north, east, south, one, two, three] = sites(["north", "east", "south", "thin-1", "thin-2", "thin-3"]);
    one.until_known("all sites", |known| known.len() == 5 && known.values().all(|site| site.is_linked)).await;
    let hubs = ["east", "north", "south"].map(name);
    // A link from the start, when the site did not know all hubs yet, stays for 20 s.
    let settled = one.links.until(|| one.links.linked() == hubs);
    tokio::time::timeout(PATIENCE * 4, settled).await.expect("only the links to the hubs stay");
    assert!(one.ask("thin-2", SiteTopic::Courier, "x").await.is_ok());
    one.until_known("a direct link", |known| known[&name("thin-2")].is_neighbour()).await;

    for hub in [north, east, south] {
        stop(hub).await;
    }
    two.until_known("the loss of the hubs", |known| hubs.iter().all(|hub| !known[hub].is_linked)).await;
    assert_eq!(two.ask("thin-3", SiteTopic::Courier, "y").await.unwrap(), "courier of thin-3 answers thin-2: y");
    drop(three);
}
