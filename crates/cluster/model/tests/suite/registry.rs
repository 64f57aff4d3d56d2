//! The registry of sites: one node founds a site once, with a token for it. Other groups have a copy.

use fleet_core::{Digest, GroupId, SiteName, Timestamp};
use fleet_model::command::{Action, Outcome, Refusal};
use fleet_model::fsm::Event;
use fleet_model::members::command::{TokenGrant, TrustEntry};
use fleet_model::members::record::{NodeCertificate, TokenId, TrustKind};
use fleet_model::moves::record::PeerSite;
use fleet_model::sites::SITE_AUTHORITY;
use fleet_model::sites::command::{SiteFounding, SiteNote, SiteRemoval, SiteRenewal};
use fleet_model::sites::record::{FoundingToken, SiteRecord};
use fleet_model::{members, sites};
use fleet_store::Payload;

use crate::test_site::{TestSite, admission, founding, node_id};

const TOKEN: TokenId = TokenId(7);

fn name(text: &str) -> SiteName {
    text.parse().unwrap()
}

fn secret() -> Digest {
    Digest::of(b"secret")
}

fn grant(site: &str, uses: u32) -> Action {
    let expires_at = Timestamp(9_000);
    Action::GrantFounding(TokenGrant { token: TOKEN, secret: secret(), site: name(site), uses, expires_at })
}

/// Node `number` founds `site` with `token`.
fn found(site: &str, number: u8, token: Option<(TokenId, Digest)>) -> Action {
    Action::FoundSite(Box::new(SiteFounding {
        site: name(site),
        token,
        group: fleet_core::GroupId::from_bytes([number; 16]),
        founder: node_id(number),
        public_key: Digest::of(&[number]),
        authority: Payload::from(vec![number; 9]),
        contacts: vec![format!("node-{number}:7000")],
    }))
}

fn founded(outcome: Outcome) -> SiteRecord {
    match outcome {
        Outcome::SiteFounded(record) => *record,
        other => panic!("{other:?}"),
    }
}

fn note(site: &str, number: u8, contact: &str, at: u64) -> SiteNote {
    let record = SiteRecord {
        group: fleet_core::GroupId::from_bytes([number; 16]),
        founder: node_id(number),
        public_key: Digest::of(&[number]),
        authority: Payload::from(vec![number; 9]),
        contacts: vec![contact.to_owned()],
        contacts_at: Timestamp(at),
        founded_at: Timestamp(5),
        token: None,
    };
    SiteNote { site: name(site), record }
}

/// A site other than the first: it has an authority of its own.
fn later_site() -> TestSite {
    let mut site = TestSite::new();
    let row =
        TrustEntry { kind: TrustKind::Authority, name: SITE_AUTHORITY.to_owned(), value: Payload::from("certificate") };
    site.must(Action::PutTrust { rows: vec![row] });
    site
}

#[test]
fn site_is_recorded_once_and_only_for_its_founder() {
    let mut registry = TestSite::new();
    registry.must(grant("plant", 3));
    let shown = Some((TOKEN, secret()));
    let applied = registry.propose(found("plant", 4, shown));
    assert_eq!(applied.events, [Event::SitesChanged]);
    let record = founded(applied.outcome);
    let expected = FoundingToken { id: TOKEN, secret: secret(), uses_left: 2, expires_at: Timestamp(9_000) };
    assert_eq!(
        (record.founder, record.token.clone()),
        (node_id(4), Some(expected)),
        "the remaining uses move to the site"
    );
    assert_eq!(members::token(&registry.reader(), TOKEN).unwrap().unwrap().uses_left, 0, "and none stay here");

    let mut again = found("plant", 4, None);
    if let Action::FoundSite(founding) = &mut again {
        founding.authority = Payload::from("another certificate");
    }
    registry.now = Timestamp(20_000);
    assert_eq!(founded(registry.must(again)), record, "although the token is used up");
    let taken = Refusal::SiteTaken(name("plant"));
    assert_eq!(registry.refused(found("plant", 5, shown)), taken);
    let mut posing = found("plant", 5, shown);
    if let Action::FoundSite(founding) = &mut posing {
        founding.public_key = Digest::of(&[4]);
    }
    assert_eq!(registry.refused(posing), taken, "one key, two nodes");
    assert_eq!(registry.refused(grant("plant", 1)), taken, "its tokens are now created there");
    assert_eq!(sites::sites(&registry.reader()).unwrap(), [(name("plant"), record)]);
}

#[test]
fn site_needs_a_token_of_its_own() {
    let mut registry = TestSite::new();
    registry.must(grant("plant", 1));
    let own = TokenGrant {
        token: TokenId(8),
        secret: secret(),
        site: SiteName::default(),
        uses: 1,
        expires_at: Timestamp(9_000),
    };
    registry.must(Action::CreateToken(own));
    let of_site = |token, site: &str| Refusal::TokenOfSite { token, site: name(site) };
    assert_eq!(registry.refused(found("plant", 4, None)), Refusal::TokenNeeded);
    assert_eq!(registry.refused(found("shop", 4, Some((TOKEN, secret())))), of_site(TOKEN, "plant"));
    assert_eq!(registry.refused(found("plant", 4, Some((TokenId(8), secret())))), of_site(TokenId(8), "default"));
    let guess = Digest::of(b"guess");
    assert_eq!(registry.refused(found("plant", 4, Some((TOKEN, guess)))), Refusal::TokenSecretWrong(TOKEN));
    let redeeming = Action::RedeemToken(Box::new(fleet_model::members::command::Redeeming {
        token: Some((TOKEN, secret())),
        public_key: Digest::of(b"key"),
        admission: admission(4),
        answer: Payload::from("chain"),
    }));
    assert_eq!(registry.refused(redeeming), of_site(TOKEN, "plant"), "it does not admit nodes to the first site");
    registry.now = Timestamp(9_000);
    assert_eq!(registry.refused(found("plant", 4, Some((TOKEN, secret())))), Refusal::TokenExpired(TOKEN));
    assert_eq!(registry.refused(grant("default", 1)), Refusal::SiteTaken(SiteName::default()));
    assert_eq!(registry.refused(found("default", 4, None)), Refusal::SiteTaken(SiteName::default()));
}

#[test]
fn development_fleet_needs_no_token_for_a_site() {
    let mut registry = TestSite::empty();
    let group = registry.group;
    registry.must(Action::Found(founding(group, true)));
    let record = founded(registry.must(found("plant", 4, None)));
    assert_eq!(record.token, None);
    assert_eq!(registry.refused(found("plant", 5, None)), Refusal::SiteTaken(name("plant")));
}

#[test]
fn only_the_first_site_keeps_the_registry() {
    let mut site = later_site();
    assert_eq!(site.refused(grant("shop", 1)), Refusal::NotRegistry);
    assert_eq!(site.refused(found("shop", 4, Some((TOKEN, secret())))), Refusal::NotRegistry);
}

#[test]
fn registry_learns_addresses_but_no_sites_from_others() {
    let mut registry = TestSite::new();
    registry.must(grant("plant", 1));
    registry.must(found("plant", 4, Some((TOKEN, secret()))));
    let later = |site, number, contact| note(site, number, contact, 5_000);
    let other_group = Action::NoteSites { notes: vec![later("plant", 5, "x:1")] };
    assert_eq!(registry.must(other_group), Outcome::Unchanged, "an unrecorded group");
    assert_eq!(registry.must(Action::NoteSites { notes: vec![later("shop", 6, "x:1")] }), Outcome::Unchanged);
    assert_eq!(registry.must(Action::NoteSites { notes: vec![later("default", 6, "x:1")] }), Outcome::Unchanged);
    assert_eq!(registry.must(Action::NoteSites { notes: vec![later("plant", 4, "moved:1")] }), Outcome::Done);
    assert_eq!(registry.must(Action::NoteSites { notes: vec![note("plant", 4, "old:1", 4_999)] }), Outcome::Unchanged);
    let known = sites::sites(&registry.reader()).unwrap();
    assert_eq!(known.len(), 1);
    assert_eq!(known[0].1.contacts, ["moved:1"]);
    assert!(known[0].1.token.is_some(), "its founder may repeat the request");
}

#[test]
fn other_sites_keep_a_copy_without_themselves() {
    let mut site = later_site();
    let mut shop = note("shop", 6, "shop:1", 10);
    shop.record.token = Some(FoundingToken { id: TOKEN, secret: secret(), uses_left: 1, expires_at: Timestamp(9_000) });
    let notes = vec![shop, note("default", 3, "default:1", 10), note("plant", 5, "plant:1", 10)];
    assert_eq!(site.must(Action::NoteSites { notes: notes.clone() }), Outcome::Done);
    assert_eq!(site.must(Action::NoteSites { notes }), Outcome::Unchanged);
    let known = sites::sites(&site.reader()).unwrap();
    assert_eq!(known.iter().map(|(name, _)| name.as_str()).collect::<Vec<_>>(), ["plant", "shop"]);
    assert!(known.iter().all(|(_, record)| record.token.is_none()), "only the registry and the site have the tokens");
}

fn peer_site(name_of: &str, number: u8) -> PeerSite {
    PeerSite { group: GroupId::from_bytes([number; 16]), site: name(name_of) }
}

fn renewal(number: u8, replaces: &[u8], serial: &str, authority: &'static str) -> Action {
    Action::RenewSite(Box::new(SiteRenewal {
        site: peer_site("plant", number),
        replaces: Digest::of(replaces),
        serial: serial.to_owned(),
        authority: Payload::from(authority),
    }))
}

fn removal(number: u8, authority: &[u8], serial: &str) -> Action {
    let (site, authority) = (peer_site("plant", number), Digest::of(authority));
    Action::RemoveSite(Box::new(SiteRemoval { site, authority, serial: serial.to_owned() }))
}

/// The revoked serial numbers.
fn revoked(site: &TestSite) -> Vec<String> {
    let rows = members::trust_of(&site.reader(), TrustKind::Revoked, None, 99).unwrap();
    rows.into_iter().map(|(serial, _)| serial).collect()
}

#[test]
fn renewed_authority_is_recorded_once() {
    let mut registry = TestSite::new();
    registry.must(grant("plant", 1));
    registry.must(found("plant", 4, Some((TOKEN, secret()))));
    assert_eq!(registry.refused(renewal(5, &[4; 9], "01", "second")), Refusal::SiteChanged(name("plant")));
    assert_eq!(registry.refused(renewal(4, b"another", "01", "second")), Refusal::SiteChanged(name("plant")));
    registry.must(renewal(4, &[4; 9], "01", "second"));
    assert_eq!(registry.must(renewal(4, &[4; 9], "01", "second")), Outcome::Unchanged);
    assert_eq!(registry.refused(renewal(4, &[4; 9], "01", "third")), Refusal::SiteChanged(name("plant")), "late");
    let record = sites::site(&registry.reader(), &name("plant")).unwrap().unwrap();
    assert_eq!(record.authority, Payload::from("second"));
    assert!(revoked(&registry).is_empty());

    let mut plant = later_site();
    let renew = |replaces: &[u8], certificate: &'static str| Action::RenewAuthority {
        replaces: Digest::of(replaces),
        certificate: Payload::from(certificate),
    };
    plant.must(renew(b"certificate", "second"));
    assert_eq!(plant.must(renew(b"certificate", "second")), Outcome::Unchanged);
    let late = plant.refused(renew(b"certificate", "third"));
    assert_eq!(late, Refusal::TrustConflict(SITE_AUTHORITY.to_owned()));
    let refused = registry.refused(renew(b"certificate", "second"));
    assert_eq!(refused, Refusal::TrustConflict(SITE_AUTHORITY.to_owned()), "the root is never renewed");
    assert_eq!(plant.refused(renewal(4, &[4; 9], "01", "second")), Refusal::NotRegistry);
}

#[test]
fn removing_a_site_revokes_all_its_certificates() {
    let mut registry = TestSite::new();
    registry.must(grant("plant", 1));
    let older = TokenId(8);
    let second =
        TokenGrant { token: older, secret: secret(), site: name("plant"), uses: 1, expires_at: Timestamp(9_000) };
    registry.must(Action::GrantFounding(second));
    registry.must(found("plant", 4, Some((TOKEN, secret()))));
    registry.must(renewal(4, &[4; 9], "01", "second"));
    assert_eq!(registry.refused(removal(4, &[4; 9], "01")), Refusal::SiteChanged(name("plant")), "renewed meanwhile");
    assert_eq!(registry.refused(removal(5, b"second", "02")), Refusal::SiteChanged(name("plant")));
    let applied = registry.propose(removal(4, b"second", "02"));
    assert!(applied.events.contains(&Event::SitesChanged) && applied.events.contains(&Event::TrustChanged));
    assert_eq!(revoked(&registry), ["01", "02"], "the earlier certificate is still valid for years");
    assert_eq!(registry.must(removal(4, b"second", "02")), Outcome::Unchanged);
    assert_eq!(sites::sites(&registry.reader()).unwrap(), []);

    let by_old_token = registry.refused(found("plant", 6, Some((older, secret()))));
    assert_eq!(by_old_token, Refusal::TokenRevoked(older), "it may be stolen");
    let by_old_founder = registry.refused(found("plant", 4, None));
    assert_eq!(by_old_founder, Refusal::GroupTaken(GroupId::from_bytes([4; 16])), "the old founder has no rights");
    registry.now = Timestamp(2_000);
    let (token, expires_at) = (TokenId(9), Timestamp(9_000));
    registry.must(Action::GrantFounding(TokenGrant {
        token,
        secret: secret(),
        site: name("plant"),
        uses: 1,
        expires_at,
    }));
    let anew = founded(registry.must(found("plant", 6, Some((token, secret())))));
    assert_eq!(anew.group, GroupId::from_bytes([6; 16]));
    assert_eq!(registry.must(removal(4, b"second", "02")), Outcome::Unchanged, "late, without effect on the new site");
    assert_eq!(sites::sites(&registry.reader()).unwrap().len(), 1);
    assert_eq!(later_site().refused(removal(4, &[4; 9], "01")), Refusal::NotRegistry);
    let unknown = TestSite::new().refused(removal(4, &[4; 9], "01"));
    assert_eq!(unknown, Refusal::SiteUnknown(name("plant")));
}

/// A registry with the site `plant`, founded by node 4.
fn registry_with_plant() -> TestSite {
    let mut registry = TestSite::new();
    registry.must(grant("plant", 1));
    registry.must(found("plant", 4, Some((TOKEN, secret()))));
    registry
}

fn grant_of(token: TokenId, site: &str) -> Action {
    let (site, expires_at) = (name(site), Timestamp(9_000));
    Action::GrantFounding(TokenGrant { token, secret: secret(), site, uses: 1, expires_at })
}

/// Node 5 founds `shop` with token 8 and the id `group`.
fn found_as(group: GroupId) -> Action {
    let mut action = found("shop", 5, Some((TokenId(8), secret())));
    if let Action::FoundSite(founding) = &mut action {
        founding.group = group;
    }
    action
}

#[test]
fn founder_cannot_reuse_the_id_of_a_group() {
    let mut registry = registry_with_plant();
    registry.must(grant_of(TokenId(8), "shop"));
    let (own, plant) = (registry.group, GroupId::from_bytes([4; 16]));
    assert_eq!(registry.refused(found_as(own)), Refusal::GroupTaken(own), "the site could never be removed");
    assert_eq!(registry.refused(found_as(plant)), Refusal::GroupTaken(plant), "removing it would remove plant");
    registry.must(removal(4, &[4; 9], "01"));
    assert_eq!(registry.refused(found_as(plant)), Refusal::GroupTaken(plant), "it would count as removed");
    founded(registry.must(found_as(GroupId::from_bytes([5; 16]))));
}

#[test]
fn group_with_the_id_of_a_node_does_not_own_its_certificate() {
    let mut registry = registry_with_plant();
    registry.must(renewal(4, &[4; 9], "01", "second"));
    registry.must(renewal(4, b"second", "02", "third"));
    registry.must(grant_of(TokenId(8), "shop"));
    let mut certified = admission(2);
    certified.certificate = Some(NodeCertificate { serial: "0a".to_owned(), not_after: Timestamp(9_000) });
    registry.must(Action::PutNode(Box::new(certified)));
    let posing = GroupId::from_bytes(*node_id(2).as_bytes());
    founded(registry.must(found_as(posing)));
    let removal_of = |site: PeerSite, authority: &[u8], serial: &str| {
        let (authority, serial) = (Digest::of(authority), serial.to_owned());
        Action::RemoveSite(Box::new(SiteRemoval { site, authority, serial }))
    };
    registry.must(removal_of(PeerSite { group: posing, site: name("shop") }, &[5; 9], "0b"));
    assert_eq!(revoked(&registry), ["0b"], "the node is still a member");
    registry.must(Action::RemoveNode { node: node_id(2) });
    assert_eq!(revoked(&registry), ["0a", "0b"]);
    registry.must(removal(4, b"third", "03"));
    assert_eq!(revoked(&registry), ["01", "02", "03", "0a", "0b"]);
}

#[test]
fn removing_a_site_revokes_the_tokens_for_its_name() {
    let mut registry = registry_with_plant();
    let (older, newer) = (TokenId(8), TokenId(9));
    // More tokens for another name than one read returns come first.
    for number in 100..400 {
        registry.must(grant_of(TokenId(number), "shop"));
    }
    registry.must(removal(4, &[4; 9], "01"));
    registry.must(grant_of(older, "plant"));
    let late = TokenId(500);
    registry.must(grant_of(late, "plant"));
    registry.now = Timestamp(5_000);
    founded(registry.must(found("plant", 6, Some((older, secret())))));
    // The clock of the next leader is far behind.
    registry.now = Timestamp(100);
    registry.must(removal(6, &[6; 9], "02"));
    let refused = registry.refused(found("plant", 7, Some((late, secret()))));
    assert_eq!(refused, Refusal::TokenRevoked(late), "made before the removal");
    registry.must(grant_of(newer, "plant"));
    registry.now = Timestamp(50);
    founded(registry.must(found("plant", 7, Some((newer, secret())))));
    let of_shop = members::token(&registry.reader(), TokenId(100)).unwrap().unwrap();
    assert!(!of_shop.revoked, "for another name");
}

#[test]
fn other_sites_keep_their_tokens_after_a_removal() {
    let mut plant = later_site();
    let (site, expires_at) = (SiteName::default(), Timestamp(9_000));
    plant.must(Action::CreateToken(TokenGrant { token: TOKEN, secret: secret(), site, uses: 1, expires_at }));
    plant.must(Action::ExpelSite(PeerSite { group: GroupId::from_bytes([4; 16]), site: SiteName::default() }));
    assert!(!members::token(&plant.reader(), TOKEN).unwrap().unwrap().revoked, "a new site has the name");
}

#[test]
fn removal_from_the_catalog_revokes_tokens_too() {
    let mut registry = registry_with_plant();
    registry.must(removal(4, &[4; 9], "01"));
    // Two tokens were created for the name, one was used, and the end of the log with the second removal was lost.
    registry.must(grant_of(TokenId(8), "plant"));
    registry.must(grant_of(TokenId(9), "plant"));
    founded(registry.must(found("plant", 6, Some((TokenId(8), secret())))));
    registry.must(Action::ExpelSite(peer_site("plant", 6)));
    let refused = registry.refused(found("plant", 7, Some((TokenId(9), secret()))));
    assert_eq!(refused, Refusal::TokenRevoked(TokenId(9)));
}

#[test]
fn removed_site_is_not_recorded_again() {
    let mut shop = later_site();
    shop.must(Action::NoteSites { notes: vec![note("plant", 4, "plant:1", 1)] });
    shop.must(Action::ExpelSite(peer_site("plant", 4)));
    assert_eq!(sites::sites(&shop.reader()).unwrap(), []);
    let stale = Action::NoteSites { notes: vec![note("plant", 4, "plant:1", 9)] };
    assert_eq!(shop.must(stale), Outcome::Unchanged);
    shop.must(Action::NoteSites { notes: vec![note("plant", 6, "plant:1", 1)] });
    shop.must(Action::ExpelSite(peer_site("plant", 4)));
    assert_eq!(sites::sites(&shop.reader()).unwrap().len(), 1, "another group");
}
