//! Tests of catalogs of sites that do not all trust each other.

use std::sync::Arc;

use fleet_core::{Digest, Error, SiteName, SystemClock, WorkflowName};
use fleet_store::{Payload, Store};
use futures_util::FutureExt;

use super::driver::sync;
use super::{Catalog, CatalogTrust, DeploymentKeys, FileFacts, NoSignatureVerifier, SyncPolicy};
use crate::decisions::site_rules::{SiteRules, SiteSet};

/// The keys of a node of this site: a proof is a digest with the site's name.
struct Keys(&'static str);

fn proof(site: &str, bytes: &[u8]) -> Payload {
    Payload::from(Digest::of(&[site.as_bytes(), bytes].concat()).0.to_vec())
}

impl DeploymentKeys for Keys {
    fn sign(&self, bytes: &[u8]) -> Result<Payload, Error> {
        Ok(proof(self.0, bytes))
    }

    fn is_signed(&self, site: &SiteName, bytes: &[u8], shown: &Payload) -> bool {
        proof(site.as_str(), bytes) == *shown
    }
}

/// A site with its catalog.
struct Site(SiteName, Catalog);

/// The name that a text such as `pay 1.0.0 more` begins with.
fn name(text: &str) -> WorkflowName {
    let mut words = text.split(' ').map(str::to_owned);
    WorkflowName { namespace: "shop".to_owned(), name: words.next().unwrap(), version: words.next().unwrap() }
}

fn describe(file: &[u8]) -> Option<FileFacts> {
    let text = std::str::from_utf8(file).ok()?;
    Some(FileFacts { name: name(text), needs_trust: text.contains("secret") })
}

impl Site {
    /// A site that signs nothing and trusts everything, like earlier releases.
    fn released(site: &str) -> Self {
        let catalog = Catalog::open(Store::in_memory().unwrap(), Arc::new(SystemClock), Arc::new(NoSignatureVerifier));
        Self(site.parse().unwrap(), catalog.unwrap())
    }

    /// The site after its upgrade. It trusts `hq`, and signs as `signer` with the keys of `keys`.
    fn signing(self, signer: &str, keys: &'static str) -> Self {
        let first: SiteName = "hq".parse().unwrap();
        let trusted = SiteSet::Only([first.clone()].into());
        let rules = SiteRules { own: signer.parse().unwrap(), first, trusted, admitted: SiteSet::All };
        Self(self.0, self.1.with_trust(CatalogTrust { rules, keys: Arc::new(Keys(keys)), describe }))
    }

    fn new(site: &'static str) -> Self {
        Self::released(site).signing(site, site)
    }

    /// Returns whether the version is new.
    async fn deploy(&self, file: &str) -> bool {
        self.1.deploy(vec![(name(file), file.into())]).await.unwrap()[0].is_new
    }

    async fn sync(&self, other: &Self) {
        let there = other.1.facing(self.0.clone());
        let ask = move |message: Payload| {
            let there = there.clone();
            async move { there.answer(&message).await }.boxed()
        };
        sync(&self.1.facing(other.0.clone()), SyncPolicy::SITE, ask).await.unwrap();
    }

    /// The file that runs by the name `workflow`, and whether it is trusted.
    fn runs(&self, workflow: &str) -> Option<(String, bool)> {
        let (row, file) = self.1.workflow("shop", workflow, None).ok()?;
        Some((String::from_utf8(file).unwrap(), row.is_trusted))
    }
}

fn trusted(file: &str) -> Option<(String, bool)> {
    Some((file.to_owned(), true))
}

#[tokio::test]
async fn untrusted_site_neither_replaces_nor_deletes() {
    let (hq, edge, plant) = (Site::new("hq"), Site::new("edge"), Site::new("plant"));
    hq.deploy("pay 1.0.0 of hq").await;
    hq.deploy("mail 1.0.0").await;
    plant.deploy("count 1.0.0").await;
    edge.deploy("pay 1.0.0 of edge").await;
    edge.deploy("pay 2.0.0").await;
    edge.deploy("own 1.0.0").await;
    plant.sync(&edge).await;
    hq.sync(&edge).await;
    assert_eq!(hq.runs("own"), Some(("own 1.0.0".to_owned(), false)));
    for deleted in ["mail 1.0.0", "count 1.0.0", "own 1.0.0"] {
        edge.1.delete(name(deleted)).await.unwrap();
    }
    edge.sync(&hq).await;
    plant.sync(&hq).await;
    for site in [&hq, &plant] {
        assert_eq!((site.runs("pay"), site.runs("mail")), (trusted("pay 1.0.0 of hq"), trusted("mail 1.0.0")));
        assert_eq!(site.runs("own"), None, "a site deletes its own workflows");
    }
    assert_eq!(plant.runs("count"), trusted("count 1.0.0"));

    assert!(!hq.deploy("pay 2.0.0").await, "the version is not new");
    plant.sync(&hq).await;
    assert_eq!(plant.runs("pay"), trusted("pay 2.0.0"), "a trusted site has deployed it too");
}

#[tokio::test]
async fn untrusted_site_deletes_no_workflow_of_a_third_site() {
    let (hq, edge, plant) = (Site::new("hq"), Site::new("edge"), Site::new("plant"));
    plant.deploy("count 1.0.0 of plant").await;
    plant.deploy("mail 1.0.0").await;
    plant.sync(&hq).await;
    edge.deploy("count 1.0.0 of edge").await;
    edge.sync(&hq).await;
    edge.deploy("mail 1.0.0").await;
    edge.sync(&hq).await;
    for deleted in ["count 1.0.0", "mail 1.0.0"] {
        edge.1.delete(name(deleted)).await.unwrap();
    }
    edge.sync(&hq).await;
    plant.sync(&hq).await;
    assert_eq!((plant.runs("count"), plant.runs("mail")), (trusted("count 1.0.0 of plant"), trusted("mail 1.0.0")));
}

#[tokio::test]
async fn wrong_signature_or_name_is_refused() {
    let (plant, forger, edge) = (Site::new("plant"), Site::released("edge").signing("hq", "edge"), Site::new("edge"));
    forger.deploy("pay 1.0.0").await;
    edge.1.deploy(vec![(name("mail 1.0.0"), b"pay 1.0.0".to_vec())]).await.unwrap();
    plant.sync(&forger).await;
    plant.sync(&edge).await;
    assert_eq!(plant.1.workflows(None), []);
}

#[tokio::test]
async fn earlier_release_forwards_signatures_and_gains_nothing() {
    let (hq, old, plant) = (Site::released("hq"), Site::released("old"), Site::new("plant"));
    hq.deploy("bank 1.0.0 secret").await;
    let hq = hq.signing("hq", "hq");
    hq.deploy("pay 1.0.0 secret").await;
    old.sync(&hq).await;
    for file in ["pay 2.0.0", "bank 2.0.0", "leak 1.0.0 secret", "count 1.0.0"] {
        old.deploy(file).await;
    }
    hq.sync(&old).await;
    let expected = [trusted("bank 1.0.0 secret"), trusted("pay 1.0.0 secret"), None, trusted("count 1.0.0")];
    assert_eq!(["bank", "pay", "leak", "count"].map(|workflow| hq.runs(workflow)), expected);

    plant.sync(&old).await;
    assert_eq!(plant.1.version(&name("pay 1.0.0")).unwrap().sites, std::slice::from_ref(&hq.0));
    assert_eq!(plant.1.version(&name("bank 1.0.0")), None);
    plant.sync(&hq).await;
    assert!(plant.1.version(&name("bank 1.0.0")).unwrap().is_trusted, "the refusal held only for the untrusted site");
}

#[tokio::test]
async fn deletion_through_an_untrusted_hub_is_checked_with_the_signer() {
    let [edge, hub, plant] = ["edge", "hub", "plant"].map(Site::new);
    edge.deploy("own 1.0.0").await;
    hub.sync(&edge).await;
    plant.sync(&hub).await;
    assert!(!plant.1.needs_word_of(&edge.0));

    edge.1.delete(name("own 1.0.0")).await.unwrap();
    hub.sync(&edge).await;
    plant.sync(&hub).await;
    assert!(plant.runs("own").is_some() && plant.1.needs_word_of(&edge.0));
    plant.sync(&edge).await;
    assert_eq!(plant.runs("own"), None);
}

impl Site {
    /// The workflows that `report security` lists.
    fn without_author(&self) -> Vec<String> {
        self.1.workflows(None).into_iter().filter(|row| row.sites.is_empty()).map(|row| row.name.name).collect()
    }
}

#[tokio::test]
async fn first_site_adopts_unsigned_workflows() {
    let (hq, edge) = (Site::released("hq"), Site::released("edge"));
    hq.deploy("pay 1.0.0 with a secret").await;
    hq.sync(&edge).await;
    let (hq, edge) = (hq.signing("hq", "hq"), edge.signing("edge", "edge"));
    assert_eq!(edge.1.adopt_unsigned().await.unwrap(), 0);
    assert_eq!([hq.1.adopt_unsigned().await.unwrap(), hq.1.adopt_unsigned().await.unwrap()], [1, 0]);

    // An untrusted site can pass on a workflow with secrets only with the signature of a trusted one.
    let plant = Site::new("plant");
    edge.sync(&hq).await;
    plant.sync(&edge).await;
    for site in [&hq, &edge, &plant] {
        assert_eq!(site.runs("pay"), trusted("pay 1.0.0 with a secret"));
        assert_eq!(site.without_author(), ["pay"]);
    }

    assert!(!hq.deploy("pay 1.0.0 with a secret").await);
    edge.sync(&hq).await;
    assert_eq!([hq.without_author(), edge.without_author()], [[""; 0]; 2]);
}

#[tokio::test]
async fn adoption_brings_no_deleted_workflow_back() {
    let (hq, returning) = (Site::released("hq"), Site::released("hq"));
    hq.deploy("pay 1.0.0").await;
    hq.sync(&returning).await;
    let deployed_at = hq.1.workflows(None)[0].deployed_at;
    while fleet_core::Clock::now(&SystemClock) <= deployed_at {
        tokio::task::yield_now().await;
    }
    hq.1.delete(name("pay 1.0.0")).await.unwrap();

    let returning = returning.signing("hq", "hq");
    assert_eq!(returning.1.adopt_unsigned().await.unwrap(), 1);
    returning.sync(&hq).await;
    assert_eq!([hq.runs("pay"), returning.runs("pay")], [None, None]);
}
