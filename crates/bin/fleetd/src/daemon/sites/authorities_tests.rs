//! Tests the renewal and the end of a site's authority: two single-node groups, connected in memory.

use std::collections::BTreeSet;
use std::sync::Arc;

use fleet_core::{Clock, Digest, Error, ErrorKind, NodeId, SiteName, SystemClock, Timestamp};
use fleet_model::command::Action;
use fleet_model::members::command::{TokenGrant, TrustEntry};
use fleet_model::members::record::{TokenId, TrustKind};
use fleet_model::moves::command::Moving;
use fleet_model::moves::record::{PeerSite, Serial};
use fleet_model::sites::SITE_AUTHORITY;
use fleet_model::sites::command::{SiteFounding, SiteNote, SiteRemoval};
use fleet_model::sites::record::{SiteRecord, Sweep};
use fleet_model::{members, sites};
use fleet_node::ports::{KnownSite, KnownSites, SiteServer, SiteTopic, Sites};
use fleet_protocol::SiteFacts;
use fleet_site_access::keeper::site_certificate;
use fleet_sites::authorities::Authorities;
use fleet_store::Payload;
use fleet_trust::authority::SigningRequest;
use fleet_trust::renewal::AUTHORITY_RENEWAL_AGE;
use fleet_trust::site_key::SiteKey;
use futures_util::future::BoxFuture;
use rustls_pki_types::CertificateDer;
use tokio::sync::watch;

use super::removed_sites;
use super::unknown_groups::Strangers;
use crate::daemon::identity::trust_tests::Alone;

fn plant_name() -> SiteName {
    "plant".parse().unwrap()
}

fn facts(certificate: &Payload) -> SiteFacts {
    SiteFacts::read(&CertificateDer::from(certificate.as_slice())).unwrap()
}

/// A link from the plant to the registry.
struct ToRegistry(Authorities);

impl Sites for ToRegistry {
    fn ask(&self, site: SiteName, topic: SiteTopic, message: Payload) -> BoxFuture<'static, Result<Payload, Error>> {
        assert_eq!((site, topic), (SiteName::default(), SiteTopic::Registry));
        self.0.answer(plant_name(), message)
    }

    fn known(&self) -> watch::Receiver<Arc<KnownSites>> {
        watch::channel(Arc::default()).1
    }
}

/// The first site with the registry, and the site `plant` that it recorded, with its authority's first certificate.
async fn founded() -> (Alone, Alone, Payload) {
    let (first, plant) = (Alone::found().await, Alone::found_as(plant_name()).await);
    first.site.propose(first.trust.founding_rows(&first.authority).unwrap()).await.unwrap();
    let key = SiteKey::generate().unwrap();
    let request = SigningRequest::parse(&key.signing_request().unwrap()).unwrap();
    let signed = first.authority.issue_site(&request, &plant_name(), SystemClock.now()).unwrap();
    let authority = key.into_authority(vec![signed.clone(), first.authority.root().clone()]).unwrap();
    plant.site.propose(plant.trust.founding_rows(&authority).unwrap()).await.unwrap();
    let certificate = Payload::from(signed.to_vec());
    let (token, secret, expires_at) = (TokenId(1), Digest::of(b"secret"), Timestamp(u64::MAX));
    let grant = TokenGrant { token, secret, site: plant_name(), uses: 1, expires_at };
    first.site.propose(Action::GrantFounding(grant)).await.unwrap();
    let founding = SiteFounding {
        site: plant_name(),
        token: Some((token, secret)),
        group: plant.site.group().id(),
        founder: plant.node(),
        public_key: Digest::of(b"key"),
        authority: certificate.clone(),
        contacts: vec!["plant:1".to_owned()],
    };
    first.site.propose(Action::FoundSite(Box::new(founding))).await.unwrap();
    (first, plant, certificate)
}

fn authorities(alone: &Alone) -> Authorities {
    Authorities::new(alone.site.clone(), alone.trust.clone(), SiteName::default())
}

fn recorded(first: &Alone) -> SiteRecord {
    sites::site(&first.site.reader().unwrap(), &plant_name()).unwrap().unwrap()
}

#[tokio::test]
async fn authority_is_renewed_when_both_sites_clocks_agree() {
    let (first, plant, certificate) = founded().await;
    let (of_plant, registry) = (authorities(&plant), ToRegistry(authorities(&first)));
    assert!(!of_plant.renew(&registry).await.unwrap(), "it is not due");
    let third_year = SystemClock.now().saturating_add(AUTHORITY_RENEWAL_AGE);
    plant.validity.raise(third_year);
    let by_one_clock = of_plant.renew(&registry).await.unwrap_err();
    assert_eq!(by_one_clock.kind, ErrorKind::Unavailable, "the plant's clock is years ahead: {by_one_clock}");
    assert_eq!(recorded(&first).authority, certificate, "the registry signs nothing");

    first.validity.raise(third_year);
    assert!(of_plant.renew(&registry).await.unwrap());
    let state = plant.site.reader().unwrap();
    let later = site_certificate(&state).unwrap();
    assert!(later != certificate && facts(&later).not_after > facts(&certificate).not_after);
    assert_eq!(facts(&later).public_key, facts(&certificate).public_key, "the key stays");
    assert_eq!(recorded(&first).authority, later);
    let issued = members::trust(&first.site.reader().unwrap(), TrustKind::Issued, &facts(&certificate).serial);
    assert!(issued.unwrap().is_some(), "the earlier one is remembered: a removal revokes it as well");
    let at_work = plant.trust.authority(&state).unwrap();
    assert_eq!(at_work.chain()[0].as_ref(), later.as_slice(), "new certificates include it");
    assert!(!of_plant.renew(&registry).await.unwrap(), "it is not due for years");
    for alone in [first, plant] {
        alone.site.group().shutdown().await;
    }
}

#[tokio::test]
async fn registry_renews_only_the_known_key_and_repeats_its_response() {
    let (first, plant, certificate) = founded().await;
    let third_year = SystemClock.now().saturating_add(AUTHORITY_RENEWAL_AGE);
    first.validity.raise(third_year);
    plant.validity.raise(third_year);
    // A node of the plant that is not a voter has no key of its authority, but may need one.
    let other_key = SiteKey::generate().unwrap();
    let by_other_key = authorities(&first).certify(plant_name(), &other_key.signing_request().unwrap()).await;
    assert_eq!(by_other_key.unwrap_err().kind, ErrorKind::PermissionDenied);
    let authority = plant.trust.authority(&plant.site.reader().unwrap()).unwrap();
    let csr = SiteKey::from_bytes(&authority.key()).unwrap().signing_request().unwrap();
    let unknown = authorities(&first).certify("shop".parse().unwrap(), &csr).await;
    assert_eq!(unknown.unwrap_err().kind, ErrorKind::NotFound);
    assert_eq!(recorded(&first).authority, certificate);

    let lost = authorities(&first).certify(plant_name(), &csr).await.unwrap();
    let again = authorities(&first).certify(plant_name(), &csr).await.unwrap();
    assert!(lost == again && lost != certificate, "repeated requests return one certificate");
    for alone in [first, plant] {
        alone.site.group().shutdown().await;
    }
}

#[tokio::test]
async fn only_a_site_with_revoked_authority_is_forgotten() {
    let (first, plant, certificate) = founded().await;
    let shop = Alone::found_as("shop".parse().unwrap()).await;
    // It is not the first site, so it has its own authority.
    let own = TrustEntry { kind: TrustKind::Authority, name: SITE_AUTHORITY.to_owned(), value: Payload::from("own") };
    shop.site.propose(Action::PutTrust { rows: vec![own] }).await.unwrap();
    let note = |site: &str, authority: Payload| {
        let record = SiteRecord { authority, founder: NodeId::generate(), token: None, ..recorded(&first) };
        SiteNote { site: site.parse().unwrap(), record }
    };
    let kept = SiteRecord { group: first.site.group().id(), ..note("default", Payload::default()).record };
    let first_noted = SiteNote { site: SiteName::default(), record: kept };
    let notes = vec![note("plant", certificate.clone()), first_noted];
    shop.site.propose(Action::NoteSites { notes }).await.unwrap();
    removed_sites::look(&shop.site, &BTreeSet::new()).await.unwrap();
    removed_sites::look(&shop.site, &BTreeSet::from(["0a".to_owned()])).await.unwrap();
    assert_eq!(sites::sites(&shop.site.reader().unwrap()).unwrap().len(), 2);
    removed_sites::look(&shop.site, &BTreeSet::from([facts(&certificate).serial])).await.unwrap();
    let state = shop.site.reader().unwrap();
    let left: Vec<_> = sites::sites(&state).unwrap().into_iter().map(|(name, _)| name).collect();
    assert_eq!(left, [SiteName::default()]);
    let removed = sites::removed(&state, plant.site.group().id()).unwrap().unwrap();
    assert_eq!((removed.site, removed.sweep), (plant_name(), Sweep::Over));
    for alone in [first, plant, shop] {
        alone.site.group().shutdown().await;
    }
}

/// A link from the shop to the registry, and the sites known to the shop.
struct FromShop(Strangers, KnownSites);

impl Sites for FromShop {
    fn ask(&self, site: SiteName, topic: SiteTopic, message: Payload) -> BoxFuture<'static, Result<Payload, Error>> {
        assert_eq!((site, topic), (SiteName::default(), SiteTopic::Registry));
        self.0.answer("shop".parse().unwrap(), message)
    }

    fn known(&self) -> watch::Receiver<Arc<KnownSites>> {
        watch::channel(Arc::new(self.1.clone())).1
    }
}

#[tokio::test]
async fn unknown_group_is_forgotten_when_registry_reports_removal() {
    let (first, plant, certificate) = founded().await;
    let shop = Alone::found_as("shop".parse().unwrap()).await;
    let of = |alone: &Alone| Strangers::new(alone.site.clone(), SiteName::default());
    let group = plant.site.group().id();
    let peer = PeerSite { group, site: plant_name() };
    // The plant sent data over a link while the first site was unreachable.
    let watermark = Serial { epoch: 1, number: 2 };
    shop.site.propose(Moving::Pass { source: peer.clone(), watermark }.into()).await.unwrap();
    let removed = || sites::removed(&shop.site.reader().unwrap(), group).unwrap();
    of(&shop).ask(&FromShop(of(&first), KnownSites::new())).await.unwrap();
    assert_eq!(removed(), None, "it is one of the fleet");

    let removal = SiteRemoval { site: peer, authority: Digest::of(certificate.as_slice()), serial: "0a".to_owned() };
    first.site.propose(Action::RemoveSite(Box::new(removal))).await.unwrap();
    let link_to = |group| {
        let known = KnownSite {
            group,
            is_linked: true,
            through: None,
            is_leaderless: false,
            obstacle: None,
            heard_at: None,
            robots: Vec::new(),
        };
        KnownSites::from([(plant_name(), known)])
    };
    of(&shop).ask(&FromShop(of(&first), link_to(group))).await.unwrap();
    assert_eq!(removed(), None, "its link proves that it is valid, despite the report of a first-site node");
    // Another site has its name now.
    of(&shop).ask(&FromShop(of(&first), link_to(shop.site.group().id()))).await.unwrap();
    assert_eq!(removed().map(|removed| (removed.site, removed.sweep)), Some((plant_name(), Sweep::Over)));
    for alone in [first, plant, shop] {
        alone.site.group().shutdown().await;
    }
}
