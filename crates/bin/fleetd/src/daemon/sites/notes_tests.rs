//! Two single-node groups of two sites that exchange the fleet's list of sites over a link in memory.

use std::sync::Arc;
use std::time::{Duration, Instant};

use fleet_core::{Digest, Error, GroupId, NodeId, SiteName, Timestamp};
use fleet_model::command::Action;
use fleet_model::members::command::{TokenGrant, TrustEntry};
use fleet_model::members::record::{TokenId, TrustKind};
use fleet_model::sites::command::{SiteFounding, SiteNote};
use fleet_model::sites::record::SiteRecord;
use fleet_model::sites::{SITE_AUTHORITY, sites};
use fleet_node::ports::{KnownSite, KnownSites, SiteServer, SiteTopic, Sites};
use fleet_sites::notes::{Notes, own_record};
use fleet_store::Payload;
use futures_util::future::BoxFuture;
use tokio::sync::watch;

use crate::daemon::identity::trust_tests::Alone;

const BOUND: Duration = Duration::from_secs(20);

fn name(text: &str) -> SiteName {
    text.parse().unwrap()
}

/// A link from the site `from` to one other.
struct Direct {
    from: SiteName,
    to: Notes,
    known: watch::Sender<Arc<KnownSites>>,
}

impl Sites for Direct {
    fn ask(&self, _site: SiteName, topic: SiteTopic, message: Payload) -> BoxFuture<'static, Result<Payload, Error>> {
        assert_eq!(topic, SiteTopic::Registry);
        self.to.answer(self.from.clone(), message)
    }

    fn known(&self) -> watch::Receiver<Arc<KnownSites>> {
        self.known.subscribe()
    }
}

fn linked(site: &str, alone: &Alone) -> watch::Sender<Arc<KnownSites>> {
    let group = alone.site.group().id();
    let known = KnownSite {
        group,
        is_linked: true,
        through: None,
        is_leaderless: false,
        obstacle: None,
        heard_at: None,
        robots: Vec::new(),
    };
    watch::Sender::new(Arc::new([(name(site), known)].into()))
}

async fn record(registry: &Alone, site: &str, founding: &SiteRecord) {
    let (token, secret) = (TokenId(u64::from(founding.contacts[0].as_bytes()[0])), Digest::of(b"secret"));
    let expires_at = Timestamp(u64::MAX);
    let grant = TokenGrant { token, secret, site: name(site), uses: 1, expires_at };
    registry.site.propose(Action::GrantFounding(grant)).await.unwrap();
    let founding = SiteFounding {
        site: name(site),
        token: Some((token, secret)),
        group: founding.group,
        founder: founding.founder,
        public_key: founding.public_key,
        authority: Payload::from("certificate"),
        contacts: founding.contacts.clone(),
    };
    registry.site.propose(Action::FoundSite(Box::new(founding))).await.unwrap();
}

async fn contacts_become(alone: &Alone, expected: &[(&str, &str)]) {
    let deadline = Instant::now() + BOUND;
    loop {
        let known = sites(&alone.site.reader().unwrap()).unwrap();
        let seen: Vec<_> = known.iter().map(|(name, record)| (name.as_str(), record.contacts[0].as_str())).collect();
        if seen == expected {
            return;
        }
        assert!(Instant::now() < deadline, "{seen:?} is not {expected:?}");
        tokio::time::sleep(Duration::from_millis(10)).await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn sites_learn_of_each_other_but_change_no_third_site() {
    let (first, plant) = (Alone::found().await, Alone::found_as(name("plant")).await);
    let authority = Payload::from("certificate");
    let row = TrustEntry { kind: TrustKind::Authority, name: SITE_AUTHORITY.to_owned(), value: authority };
    plant.site.propose(Action::PutTrust { rows: vec![row] }).await.unwrap();
    let mut of_plant = own_record(&plant.site, &plant.site.reader().unwrap()).unwrap();
    of_plant.contacts = vec!["before:1".to_owned()];
    record(&first, "plant", &of_plant).await;
    let (group, founder) = (GroupId::generate(), NodeId::generate());
    let of_shop = SiteRecord { group, founder, contacts: vec!["shop:1".to_owned()], ..of_plant.clone() };
    record(&first, "shop", &of_shop).await;

    let notes = |alone: &Alone| Notes::new(alone.site.clone(), SiteName::default());
    let towards_first = Direct { from: name("plant"), to: notes(&first), known: linked("default", &first) };
    let asking = tokio::spawn(notes(&plant).run(Arc::new(towards_first), watch::channel(Default::default()).1));
    contacts_become(&plant, &[("default", "alone:7000"), ("shop", "shop:1")]).await;
    contacts_become(&first, &[("plant", "alone:7000"), ("shop", "shop:1")]).await;
    asking.abort();

    // The plant's data about the shop is wrong; the registry accepts changes only from the shop itself.
    let moved = SiteRecord { contacts: vec!["stolen:1".to_owned()], contacts_at: Timestamp(9), ..of_shop };
    let note = SiteNote { site: name("shop"), record: moved };
    plant.site.propose(Action::NoteSites { notes: vec![note] }).await.unwrap();
    contacts_become(&plant, &[("default", "alone:7000"), ("shop", "stolen:1")]).await;
    let towards_plant = Direct { from: SiteName::default(), to: notes(&plant), known: linked("plant", &plant) };
    notes(&first).ask(&towards_plant, &name("plant")).await.unwrap();
    contacts_become(&first, &[("plant", "alone:7000"), ("shop", "shop:1")]).await;
    for alone in [first, plant] {
        alone.site.group().shutdown().await;
    }
}
