//! Subscriptions to events of other sites: each event is stored once, in order, together with the read position.

use fleet_core::{Digest, GroupId, SiteName, Timestamp};
use fleet_model::command::{Action, Outcome, Refusal};
use fleet_model::events;
use fleet_model::events::command::{Publication, Taken};
use fleet_model::events::record::{EventPlace, Progress, Subscription};
use fleet_model::events::tables::EVENTS;
use fleet_model::members::command::TrustEntry;
use fleet_model::members::record::TrustKind;
use fleet_model::moves::record::PeerSite;
use fleet_model::sites::SITE_AUTHORITY;
use fleet_model::sites::command::SiteNote;
use fleet_model::sites::record::SiteRecord;
use fleet_store::{Content, Payload, StateRead};

use crate::test_site::{TestSite, node_id};

const GROUP: GroupId = GroupId::from_bytes([8; 16]);

fn plant() -> SiteName {
    "plant".parse().unwrap()
}

/// A site that knows the site `plant`.
fn with_plant() -> TestSite {
    let mut site = TestSite::new();
    // The registry would only know sites that it founded.
    let authority = Payload::from("certificate");
    let row = TrustEntry { kind: TrustKind::Authority, name: SITE_AUTHORITY.to_owned(), value: authority };
    site.must(Action::PutTrust { rows: vec![row] });
    let record = SiteRecord {
        group: GROUP,
        founder: node_id(2),
        public_key: Digest::of(b"key"),
        authority: Payload::from("certificate"),
        contacts: Vec::new(),
        contacts_at: Timestamp(6),
        founded_at: Timestamp(5),
        token: None,
    };
    site.must(Action::NoteSites { notes: vec![SiteNote { site: plant(), record }] });
    site
}

fn subscribe(types: &[&str]) -> Action {
    Action::Subscribe { site: plant(), types: types.iter().map(|name| (*name).to_owned()).collect() }
}

fn subscription(site: &TestSite) -> Option<Subscription> {
    events::subscriptions(&site.reader()).unwrap().pop().map(|(_, subscription)| subscription)
}

/// The events `ids` of the plant, with the read position after them.
fn taken(from: &Subscription, read: u64, ids: &[&str]) -> Action {
    let event = |id: &&str| Publication {
        type_name: "hot".to_owned(),
        key: Digest::of(id.as_bytes()),
        content: Content::inline("{}"),
    };
    let upto = Progress { group: GROUP, epoch: 1, read: EventPlace(read) };
    Action::TakeOver(Box::new(Taken {
        site: plant(),
        from: from.clone(),
        upto,
        events: ids.iter().map(event).collect(),
    }))
}

fn kept(site: &TestSite) -> usize {
    site.reader().scan(&EVENTS, &(), None, 99).unwrap().len()
}

#[test]
fn repeated_events_of_another_site_are_stored_once() {
    let mut site = with_plant();
    site.must(subscribe(&["hot", "cold", "hot"]));
    let first = subscription(&site).unwrap();
    assert_eq!(first, Subscription { types: vec!["cold".to_owned(), "hot".to_owned()], progress: None });
    assert_eq!(site.must(taken(&first, 7, &[])), Outcome::Done);
    let second = subscription(&site).unwrap();
    assert_eq!(site.must(taken(&second, 9, &["1", "2"])), Outcome::Done);
    assert_eq!(site.must(taken(&second, 9, &["1", "2"])), Outcome::Unchanged, "the same answer, once more");
    assert_eq!(site.must(taken(&second, 10, &["1", "2", "3"])), Outcome::Unchanged, "another one to the same question");
    assert_eq!((kept(&site), subscription(&site).unwrap().progress.unwrap().read), (2, EventPlace(9)));
    let third = subscription(&site).unwrap();
    site.must(taken(&third, 11, &["2", "3"]));
    assert_eq!(kept(&site), 3, "an event that is already stored is not new");
}

#[test]
fn events_for_an_older_subscription_are_refused() {
    let mut site = with_plant();
    site.must(subscribe(&["hot"]));
    let first = subscription(&site).unwrap();
    site.must(subscribe(&["hot", "cold"]));
    assert_eq!(site.must(taken(&first, 3, &["1"])), Outcome::Unchanged, "it could lack what is wanted now");
    site.must(subscribe(&[]));
    assert_eq!((subscription(&site), site.must(subscribe(&[]))), (None, Outcome::Unchanged));
    assert_eq!(site.must(taken(&first, 3, &["1"])), Outcome::Unchanged);
    assert_eq!(kept(&site), 0);
}

#[test]
fn subscription_needs_another_existing_site() {
    let mut site = with_plant();
    let to = |site: &str| Action::Subscribe { site: site.parse().unwrap(), types: vec!["hot".to_owned()] };
    assert!(matches!(site.refused(to("mars")), Refusal::SiteUnknown(_)));
    assert!(matches!(site.refused(to("default")), Refusal::SiteOwn(_)));
    site.must(subscribe(&["hot"]));
    site.must(Action::ExpelSite(PeerSite { group: GROUP, site: plant() }));
    assert_eq!(subscription(&site), None, "a site that reuses the name is another one");
}
