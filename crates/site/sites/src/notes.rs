//! The directory of sites, which linked sites exchange. Each site reports the addresses of its own nodes. The first site,
//! which has the registry, also reports which sites exist.
//!
//! Invariant: data about a site is accepted only from that site and from the registry. No other site can add a site or
//! change its addresses.

use std::sync::Arc;
use std::time::Duration;

use fleet_core::encoding::Format;
use fleet_core::{Clock, Digest, Error, ErrorKind, SiteName, SystemClock, Timestamp, limits};
use fleet_node::ports::{SiteServer, SiteTopic, Sites};
use fleet_replication::command::{Action, SiteNote};
use fleet_site_access::keeper::site_certificate;
use fleet_site_access::{Site, read_failed};
use fleet_store::StateReader;
use fleet_store::record::{NodeStanding, Payload, SiteRecord};
use fleet_store::state::{jobs, members, sites};
use fleet_trust::identity::{is_host_port, is_plain};
use futures_util::future::BoxFuture;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

const FORMAT: Format = Format::extensible("a site directory", 1);
/// Sites per command: a log entry has a size limit.
const NOTES_AT_ONCE: usize = 8;
/// The largest accepted difference of a time stamp ahead of this node's clock.
const CLOCK_AHEAD_MAX: Duration = Duration::from_secs(600);
/// The interval of requests to a linked site.
const ASK_EVERY: Duration = Duration::from_secs(30);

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

    /// Calls every linked site at intervals, for as long as the node runs. Only the leader does this.
    pub async fn run(self, others: Arc<dyn Sites>) {
        let mut known = others.known();
        loop {
            if self.site.group().serving_term().is_some() {
                let linked = known.borrow_and_update().clone();
                for name in linked.iter().filter(|(_, site)| site.is_linked).map(|(name, _)| name) {
                    if let Err(error) = self.ask(others.as_ref(), name).await {
                        tracing::debug!(site = %name, %error, "no site directory from another site");
                    }
                }
            }
            // A newly linked site is called at once.
            let _changed = tokio::time::timeout(ASK_EVERY, wait_for_link(&mut known)).await;
        }
    }

    /// Exchanges data with the site named `name`.
    pub async fn ask(&self, others: &dyn Sites, name: &SiteName) -> Result<(), Error> {
        let state = self.site.reader()?;
        let own = SiteNote { site: self.name()?, record: own_record(&self.site, &state)? };
        let known = sites::sites(&state).map_err(read_failed)?;
        let told = known.iter().filter(|(site, _)| *name == self.first_site || site == name);
        let seen = digest(told.map(|(site, record)| (site, record)));
        let answer = others.ask(name.clone(), SiteTopic::Registry, encode(&Question { own, seen })?).await?;
        self.take(name, decode(&answer)?).await
    }

    /// The data for `from`, which already has data with the digest `seen`. Empty if nothing has changed.
    fn told(&self, from: &SiteName, seen: Digest) -> Result<Vec<SiteNote>, Error> {
        let state = self.site.reader()?;
        let own = SiteNote { site: self.name()?, record: own_record(&self.site, &state)? };
        let noted = if own.site == self.first_site { sites::sites(&state).map_err(read_failed)? } else { Vec::new() };
        let others = noted.into_iter().filter(|(site, _)| site != from);
        let others = others.map(|(site, record)| SiteNote { site, record: public(record) });
        let mut told: Vec<SiteNote> = std::iter::once(own).chain(others).collect();
        told.sort_by(|one, other| one.site.cmp(&other.site));
        let is_seen = digest(told.iter().map(|note| (&note.site, &note.record))) == seen;
        Ok(if is_seen { Vec::new() } else { told })
    }

    fn name(&self) -> Result<SiteName, Error> {
        self.site.name().parse().map_err(|problem: String| Error::new(ErrorKind::Internal, problem))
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
            encode(&notes.told(&from, question.seen)?)
        })
    }
}

/// Waits until there is a link to another site than before.
async fn wait_for_link(known: &mut tokio::sync::watch::Receiver<Arc<fleet_node::ports::KnownSites>>) {
    let linked = |known: &fleet_node::ports::KnownSites| {
        known.iter().filter(|(_, site)| site.is_linked).map(|(name, _)| name.clone()).collect::<Vec<_>>()
    };
    let before = linked(&known.borrow());
    if known.wait_for(|known| linked(known) != before).await.is_err() {
        std::future::pending::<()>().await;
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
