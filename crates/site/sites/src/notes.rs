//! The directory of sites, which linked sites exchange. Each site reports the addresses of its own nodes. The first site,
//! which has the registry, also reports which sites exist.
//!
//! Invariant: data about a site is accepted only from that site and from the registry. No other site can add a site or
//! change its addresses.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use fleet_core::encoding::Format;
use fleet_core::{Clock, Digest, Error, ErrorKind, SiteName, SystemClock, Timestamp, limits};
use fleet_model::command::Action;
use fleet_model::members::record::NodeStanding;
use fleet_model::sites::command::SiteNote;
use fleet_model::sites::record::SiteRecord;
use fleet_model::{jobs, members, sites};
use fleet_node::ports::{KnownSites, SiteServer, SiteTopic, Sites};
use fleet_node::site_link::is_large;
use fleet_site_access::keeper::site_certificate;
use fleet_site_access::{Site, read_failed};
use fleet_store::{Payload, StateReader};
use fleet_trust::identity::{is_host_port, is_plain};
use futures_util::future::BoxFuture;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use tokio::sync::watch;
use tokio::time::Instant;

const FORMAT: Format = Format::extensible("a site directory", 1);
/// Sites per command: a log entry has a size limit.
const NOTES_AT_ONCE: usize = 8;
/// The largest accepted difference of a time stamp ahead of this node's clock.
const CLOCK_AHEAD_MAX: Duration = Duration::from_secs(600);
/// The interval of requests to a linked site.
const ASK_EVERY: Duration = Duration::from_secs(30);
/// The same in a large fleet, whose hubs tell when there is a new site.
const ASK_IN_LARGE_FLEET_EVERY: Duration = Duration::from_secs(600);
/// The number of parts of the directory. Only those that differ are sent.
const PARTS: usize = 32;

/// A short digest of each part. They follow a [`Question`], where earlier releases ignore them.
type PartDigests = [u32; PARTS];

/// A request to another site.
#[derive(Debug, Serialize, Deserialize)]
struct Question {
    /// The calling site.
    own: SiteNote,
    /// Digest of all data that it already has from the called site.
    seen: Digest,
}

/// Responds to other sites, and calls them. A cheap handle.
#[derive(Clone)]
pub struct Notes {
    site: Site,
    first_site: SiteName,
}

impl Notes {
    /// The directory of `site`, in a fleet whose first site is `first_site`.
    pub fn new(site: Site, first_site: SiteName) -> Self {
        Self { site, first_site }
    }

    /// Calls other sites for as long as the node runs: at intervals, after a new link, and after this site's addresses or the
    /// `unregistered` sites have changed. Only the leader does this.
    pub async fn run(self, others: Arc<dyn Sites>, mut unregistered: watch::Receiver<BTreeSet<SiteName>>) {
        let mut known = others.known();
        let mut due_at = BTreeMap::<SiteName, Instant>::new();
        let mut told_contacts = None;
        loop {
            let sites = known.borrow_and_update().clone();
            let partners = self.partners(&sites);
            due_at.retain(|site, _| partners.contains(site));
            if !partners.is_empty() {
                // A failure shows when a site is called.
                let contacts = self.own_note().ok().map(|note| note.record.contacts);
                if contacts != told_contacts {
                    told_contacts = contacts;
                    due_at.clear();
                }
            }

            for site in &partners {
                if due_at.get(site).is_some_and(|due| Instant::now() < *due) {
                    continue;
                }
                let asked = self.ask(others.as_ref(), site).await;
                let asked =
                    asked.inspect_err(|error| tracing::debug!(%site, %error, "no site directory from another site"));
                let pause = if asked.is_ok() && is_large(sites.len()) { ASK_IN_LARGE_FLEET_EVERY } else { ASK_EVERY };
                due_at.insert(site.clone(), Instant::now() + pause);
            }

            tokio::select! {
                true = async { known.wait_for(|sites| self.partners(sites) != partners).await.is_ok() } => {}
                Ok(()) = unregistered.changed() => {
                    if !unregistered.borrow().is_empty() {
                        due_at.remove(&self.first_site);
                    }
                }
                () = tokio::time::sleep(ASK_EVERY) => {}
            }
        }
    }

    /// The sites to call: the first one, and in a small fleet all with a direct link.
    fn partners(&self, sites: &KnownSites) -> Vec<SiteName> {
        if self.site.group().serving_term().is_none() {
            return Vec::new();
        }
        let partners = sites.iter().filter(|(name, site)| {
            if **name == self.first_site { site.is_linked } else { site.is_neighbour() && !is_large(sites.len()) }
        });
        partners.map(|(name, _)| name.clone()).collect()
    }

    /// Exchanges data with the site named `name`.
    pub async fn ask(&self, others: &dyn Sites, name: &SiteName) -> Result<(), Error> {
        let known = sites::sites(&self.site.reader()?).map_err(read_failed)?;
        let told = known.iter().filter(|(site, _)| *name == self.first_site || site == name);
        let told = told.map(|(site, record)| (site, record));
        let question = (Question { own: self.own_note()?, seen: digest(told.clone()) }, part_digests(told));
        let answer = others.ask(name.clone(), SiteTopic::Registry, encode(&question)?).await?;
        self.take(name, decode(&answer)?).await
    }

    /// The data for `from`, which already has data with the digests `seen` and `seen_parts`. Empty if nothing has changed.
    fn told(&self, from: &SiteName, seen: Digest, seen_parts: Option<PartDigests>) -> Result<Vec<SiteNote>, Error> {
        let state = self.site.reader()?;
        let own = self.own_note()?;
        let noted = if own.site == self.first_site { sites::sites(&state).map_err(read_failed)? } else { Vec::new() };
        let others = noted.into_iter().filter(|(site, _)| site != from);
        let others = others.map(|(site, record)| SiteNote { site, record: public(record) });
        let mut told: Vec<SiteNote> = std::iter::once(own).chain(others).collect();
        told.sort_by(|one, other| one.site.cmp(&other.site));

        let entries = told.iter().map(|note| (&note.site, &note.record));
        if digest(entries.clone()) == seen {
            return Ok(Vec::new());
        }
        let parts = part_digests(entries);
        // Short digests can be equal by chance.
        if let Some(seen_parts) = seen_parts.filter(|seen_parts| *seen_parts != parts) {
            told.retain(|note| parts[part_of(&note.site)] != seen_parts[part_of(&note.site)]);
        }
        Ok(told)
    }

    fn own_note(&self) -> Result<SiteNote, Error> {
        Ok(SiteNote { site: self.name()?, record: own_record(&self.site, &self.site.reader()?)? })
    }

    fn name(&self) -> Result<SiteName, Error> {
        self.site.name().parse::<SiteName>().map_err(|problem| Error::new(ErrorKind::Internal, problem))
    }

    /// Stores the data from `from` that is accepted and new.
    async fn take(&self, from: &SiteName, notes: Vec<SiteNote>) -> Result<(), Error> {
        let state = self.site.reader()?;
        let known = sites::sites(&state).map_err(read_failed)?;
        let news = news(&known, from, &self.first_site, notes, SystemClock.now());
        for notes in news.chunks(NOTES_AT_ONCE) {
            self.site.propose(Action::NoteSites { notes: notes.to_vec() }).await?;
        }
        Ok(())
    }
}

impl SiteServer for Notes {
    fn answer(&self, from: SiteName, message: Payload) -> BoxFuture<'static, Result<Payload, Error>> {
        let notes = self.clone();
        Box::pin(async move {
            let question: Question = decode(&message)?;
            notes.take(&from, vec![question.own]).await?;
            let seen_parts = decode::<(Question, PartDigests)>(&message).ok().map(|(_, parts)| parts);
            encode(&notes.told(&from, question.seen, seen_parts)?)
        })
    }
}

/// The parts of `notes` from `from` that are accepted and new, compared to `known`.
fn news(
    known: &[(SiteName, SiteRecord)],
    from: &SiteName,
    first_site: &SiteName,
    notes: Vec<SiteNote>,
    now: Timestamp,
) -> Vec<SiteNote> {
    let known_of = |site: &SiteName| known.iter().find(|(name, _)| name == site).map(|(_, record)| record);
    let is_news = |note: &SiteNote| match known_of(&note.site) {
        Some(record) => {
            record.group == note.record.group
                && record.contacts != note.record.contacts
                && record.contacts_at < note.record.contacts_at
        }
        None => from == first_site,
    };
    let is_sound = |note: &SiteNote| {
        let contacts = &note.record.contacts;
        contacts.len() <= limits::SITE_CONTACTS_MAX
            && contacts.iter().all(|contact| is_host_port(contact) && is_plain(contact, limits::ADDRESS_BYTES_MAX))
    };
    let is_believed = |note: &SiteNote| note.site == *from || from == first_site;
    let mut notes = notes;
    notes.truncate(sites::SITES_MAX + 1);
    for note in &mut notes {
        let said_at = note.record.contacts_at;
        note.record.contacts_at = match known_of(&note.site).filter(|_| note.site == *from) {
            // A site's current report about itself is always the latest, whatever its clock shows.
            Some(record) => said_at.min(now).max(Timestamp(record.contacts_at.0.saturating_add(1))),
            None => said_at.min(now.saturating_add(CLOCK_AHEAD_MAX)),
        };
    }
    notes.retain(|note| is_believed(note) && is_sound(note) && is_news(note));
    notes
}

/// `record` without the fields that only the registry sets.
fn public(record: SiteRecord) -> SiteRecord {
    SiteRecord { token: None, ..record }
}

/// A digest of the sites and their addresses.
fn digest<'a>(told: impl Iterator<Item = (&'a SiteName, &'a SiteRecord)>) -> Digest {
    let mut text = String::new();
    for (site, record) in told {
        text.push_str(&format!("{site} {} {}\n", record.group, record.contacts.join(" ")));
    }
    Digest::of(text.as_bytes())
}

fn part_of(site: &SiteName) -> usize {
    usize::from(Digest::of(site.as_str().as_bytes()).0[0]) % PARTS
}

fn part_digests<'a>(told: impl Iterator<Item = (&'a SiteName, &'a SiteRecord)>) -> PartDigests {
    let mut parts = PartDigests::default();
    for entry in told {
        let head = digest(std::iter::once(entry)).0.first_chunk().copied().unwrap_or_default();
        parts[part_of(entry.0)] ^= u32::from_be_bytes(head);
    }
    parts
}

fn encode(message: &impl Serialize) -> Result<Payload, Error> {
    Ok(Payload::from(FORMAT.encode(message)?))
}

fn decode<T: DeserializeOwned>(message: &Payload) -> Result<T, Error> {
    Ok(FORMAT.decode(message.as_slice())?)
}

/// This site's entry for other sites, from the applied `state`.
///
/// # Errors
/// If the store failed, or the founding is not applied yet.
pub fn own_record(site: &Site, state: &StateReader) -> Result<SiteRecord, Error> {
    let founding = jobs::site(state).map_err(read_failed)?.founding;
    let founding =
        founding.ok_or_else(|| Error::new(ErrorKind::Unavailable, "describe this site: it is not founded yet"))?;
    let voters = site.group().status().borrow().voters();
    let mut nodes = members::nodes(state).map_err(read_failed)?;
    nodes.retain(|node| node.standing != NodeStanding::Removed);
    nodes.sort_by_key(|node| (!voters.contains(&node.id), node.id));
    let contacts = nodes.into_iter().map(|node| node.profile.address).take(limits::SITE_CONTACTS_MAX).collect();
    Ok(SiteRecord {
        group: founding.group,
        founder: founding.founder,
        public_key: Digest([0; 32]),
        authority: site_certificate(state)?,
        contacts,
        contacts_at: SystemClock.now(),
        founded_at: Timestamp(0),
        token: None,
    })
}

#[cfg(test)]
mod tests {
    use fleet_core::{GroupId, NodeId};

    use super::*;

    fn name(text: &str) -> SiteName {
        text.parse().unwrap()
    }

    fn record(group: u8, contact: &str) -> SiteRecord {
        SiteRecord {
            group: GroupId::from_bytes([group; 16]),
            founder: NodeId::from_bytes([group; 16]),
            public_key: Digest([group; 32]),
            authority: Payload::from("certificate"),
            contacts: vec![contact.to_owned()],
            contacts_at: Timestamp(1),
            founded_at: Timestamp(1),
            token: None,
        }
    }

    const NOW: Timestamp = Timestamp(1_000_000);

    fn note(site: &str, group: u8, contact: &str) -> SiteNote {
        SiteNote { site: name(site), record: SiteRecord { contacts_at: Timestamp(2), ..record(group, contact) } }
    }

    #[test]
    fn only_the_site_and_the_registry_may_change_an_entry() {
        let known = [(name("plant"), record(1, "plant:1"))];
        let told = |from: &str, notes: Vec<SiteNote>| {
            let news = news(&known, &name(from), &name("default"), notes, NOW);
            news.into_iter().map(|note| note.site.to_string()).collect::<Vec<_>>()
        };
        let all = || vec![note("plant", 1, "moved:1"), note("shop", 2, "shop:1")];
        assert_eq!(told("default", all()), ["plant", "shop"]);
        assert_eq!(told("plant", all()), ["plant"], "a site may change only its own entry");
        assert_eq!(told("shop", all()), [""; 0], "a site that the registry did not report");
        assert_eq!(told("plant", vec![note("plant", 9, "moved:1")]), [""; 0], "another group");
        assert_eq!(told("default", vec![note("plant", 1, "plant:1")]), [""; 0], "no change");
        for contact in ["nowhere", "a\u{1b}b:1", "host:0"] {
            assert_eq!(told("plant", vec![note("plant", 1, contact)]), [""; 0], "{contact:?}");
        }
        let mut many = note("plant", 1, "a:1");
        many.record.contacts = vec!["a:1".to_owned(); limits::SITE_CONTACTS_MAX + 1];
        assert_eq!(told("plant", vec![many]), [""; 0]);
    }

    #[test]
    fn addresses_change_again_after_a_wrong_clock() {
        let stamped = |at: u64, contact: &str| {
            let mut note = note("plant", 1, contact);
            note.record.contacts_at = Timestamp(at);
            note
        };
        let told = |known: u64, from: &str, note: SiteNote| {
            let mut record = record(1, "plant:1");
            record.contacts_at = Timestamp(known);
            let news = news(&[(name("plant"), record)], &name(from), &name("default"), vec![note], NOW);
            news.first().map(|note| note.record.contacts_at)
        };
        let far = 9_000_000_000;
        let bound = NOW.saturating_add(CLOCK_AHEAD_MAX);
        assert_eq!(told(1, "default", stamped(far, "moved:1")), Some(bound), "limited to the allowed clock difference");
        assert_eq!(told(1, "plant", stamped(far, "moved:1")), Some(NOW));
        assert_eq!(
            told(bound.0, "plant", stamped(5, "moved:1")),
            Some(Timestamp(bound.0 + 1)),
            "its own report is the latest"
        );
        assert_eq!(told(7, "default", stamped(5, "moved:1")), None, "an older report of another site");
    }

    #[test]
    fn messages_read_back_and_others_are_refused() {
        let question = Question { own: note("plant", 1, "plant:1"), seen: Digest::of(b"x") };
        let bytes = encode(&question).unwrap();
        let read: Question = decode(&bytes).unwrap();
        assert_eq!((read.own, read.seen), (question.own, question.seen));
        let mut later = bytes.as_slice().to_vec();
        later[0] = 2;
        assert_eq!(decode::<Question>(&Payload::from(later)).unwrap_err().kind, ErrorKind::Unsupported);
        let cut = Payload::from(bytes.as_slice()[..9].to_vec());
        assert_eq!(decode::<Question>(&cut).unwrap_err().kind, ErrorKind::InvalidInput);
        assert_eq!(decode::<Question>(&Payload::default()).unwrap_err().kind, ErrorKind::InvalidInput);
    }

    #[test]
    fn digest_covers_names_groups_and_addresses() {
        let (one, mut other) = (record(1, "a:1"), record(1, "a:1"));
        let (plant, shop) = (name("plant"), name("shop"));
        let seen = digest([(&plant, &one)].into_iter());
        other.contacts_at = Timestamp(99);
        assert_eq!(seen, digest([(&plant, &other)].into_iter()), "the time stamp is not part of the digest");
        other.contacts.push("b:1".to_owned());
        assert_ne!(seen, digest([(&plant, &other)].into_iter()));
        assert_ne!(seen, digest([(&shop, &one)].into_iter()));
        assert_ne!(seen, digest([(&plant, &one), (&shop, &one)].into_iter()));
    }

    #[test]
    fn version_is_1_and_further_bytes_are_ignored() {
        assert_eq!(encode(&300_u32).unwrap().as_slice(), [1, 0xac, 0x02]);
        assert_eq!(decode::<u32>(&Payload::from(vec![1, 0xac, 0x02, 7])).unwrap(), 300);
    }
}
