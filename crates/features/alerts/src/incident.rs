//! Incidents: their steps, deadlines and alerts. Pure.

mod level;

use std::collections::BTreeSet;

use fleet_core::{Error, ErrorKind, Timestamp};
use fleet_site_access::documents::Document;
use serde::{Deserialize, Serialize};

pub use self::level::Level;
use crate::alert::Alert;
use crate::labels::value_of;
use crate::limits::{ALERTS_PER_RULE_MAX, INCIDENTS_MAX, TIMELINE_BYTES_MAX};
use crate::notice::{Kind, Notice, Status};

/// An incident that nobody acknowledges is escalated this often.
pub const ESCALATIONS_MAX: u32 = 3;
/// The author of entries that no person has caused.
const SYSTEM: &str = "fleet";
/// The size of an entry without its texts, bytes.
const ENTRY_BYTES: usize = 80;

/// The states, in their order.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum State {
    /// Nobody has responded.
    Open,
    /// Its owner works on it.
    Acknowledged,
    /// Its impact is contained.
    Mitigated,
    /// Its cause is removed.
    Resolved,
    /// Its lessons are recorded.
    Reviewed,
}

impl State {
    /// Its name, and what people should do in it.
    pub const fn words(self) -> (&'static str, &'static str) {
        match self {
            Self::Open => ("open", "Assess the impact and acknowledge the incident."),
            Self::Acknowledged => ("acknowledged", "Check `fleetctl doctor` and the logs, and limit the impact."),
            Self::Mitigated => ("mitigated", "Find the cause, fix it, verify the fix, and resolve the incident."),
            Self::Resolved => ("resolved", "Review it: record the cause and what prevents a repeat."),
            Self::Reviewed => ("reviewed", ""),
        }
    }
}

/// An entry of a timeline.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Entry {
    /// Its time.
    pub at: Timestamp,
    /// The name of a state, or `note`, `alert`, `action`, `recovery`, `escalated`.
    pub kind: String,
    /// Its author.
    pub by: String,
    /// Its text; may be empty.
    pub text: String,
    /// The request that has added it; may be empty.
    pub request_id: String,
}

impl Entry {
    fn automatic(kind: &str, text: String, at: Timestamp) -> Self {
        Self { at, kind: kind.to_owned(), by: SYSTEM.to_owned(), text, request_id: String::new() }
    }
}

/// An incident. It is stored under its [name](name_of).
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Incident {
    /// Its number in the site, from 1.
    pub number: u64,
    /// One line.
    pub title: String,
    /// Its severity.
    pub level: Level,
    /// Its state.
    pub state: State,
    /// The responsible person or team; may be empty.
    pub owner: String,
    /// When it was opened.
    pub opened_at: Timestamp,
    /// The start of the current time to respond.
    pub asked_at: Timestamp,
    /// How often nobody has responded in time.
    pub escalations: u32,
    /// The keys of its alerts that still fire.
    pub alerts: BTreeSet<String>,
    /// The number of entries so far, with those that were dropped.
    pub entries: u64,
    /// The first entry and the latest ones.
    pub timeline: Vec<Entry>,
    /// Whether [findings](Finding) with its title belong to it.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_automatic: bool,
}

/// What another area has found or done about a trouble.
#[derive(Clone, Debug)]
pub struct Finding {
    /// Identifies it, so that a repeat adds nothing.
    pub id: String,
    /// The title of the incident, which identifies the trouble.
    pub title: String,
    /// The severity of a new incident.
    pub severity: &'static str,
    /// What happened, or the action that was taken.
    pub text: String,
    /// Whether the trouble is over.
    pub is_recovery: bool,
}

impl Document for Incident {
    const KIND: &'static str = "incident";
}

/// The name of a stored incident. Names sort like numbers.
pub fn name_of(number: u64) -> String {
    format!("{number:010}")
}

impl Incident {
    /// The next incident after `known`, which are sorted by number.
    ///
    /// # Errors
    /// `ResourceExhausted` if there are too many unresolved ones.
    pub fn open(known: &[Self], title: String, level: Level, owner: String, entry: Entry) -> Result<Self, Error> {
        if known.iter().filter(|incident| !incident.is_over()).count() >= INCIDENTS_MAX {
            return Err(Error::new(ErrorKind::ResourceExhausted, format!("{INCIDENTS_MAX} incidents are unresolved"))
                .with_next_step("Resolve some with `fleetctl incident resolve`."));
        }
        Ok(Self {
            number: known.last().map_or(1, |last| last.number + 1),
            title,
            level,
            state: State::Open,
            owner,
            opened_at: entry.at,
            asked_at: entry.at,
            escalations: 0,
            alerts: BTreeSet::new(),
            entries: 1,
            timeline: vec![Entry { kind: State::Open.words().0.to_owned(), ..entry }],
            is_automatic: false,
        })
    }

    /// Its id for people.
    pub fn id(&self) -> String {
        format!("INC-{}", self.number)
    }

    /// The path of its page.
    pub fn page(&self) -> String {
        format!("/incidents/{}", self.id())
    }

    /// Whether it is resolved.
    pub fn is_over(&self) -> bool {
        self.state >= State::Resolved
    }

    /// Whether the request with this id has changed it.
    pub fn knows(&self, request_id: &str) -> bool {
        !request_id.is_empty() && self.timeline.iter().any(|entry| entry.request_id == request_id)
    }

    /// The time by which somebody must respond, while it is open.
    pub fn respond_by(&self) -> Option<Timestamp> {
        (self.state == State::Open).then(|| self.asked_at.saturating_add(self.level.response_time()))
    }

    /// Moves to `state`, or adds a note if that is `None`. The first person who responds becomes the owner if it has none.
    ///
    /// # Errors
    /// `FailedPrecondition` for a step back, and for a review before the resolution.
    pub fn advance(&mut self, state: Option<State>, entry: Entry) -> Result<(), Error> {
        if let Some(state) = state {
            if state < self.state || state == State::Reviewed && !self.is_over() {
                let (now, next_step) = self.state.words();
                let message = format!("cannot mark {} as {}: it is {now}", self.id(), state.words().0);
                let next_step = if next_step.is_empty() { "Add a note, or open a new incident." } else { next_step };
                return Err(Error::new(ErrorKind::FailedPrecondition, message).with_next_step(next_step));
            }
            if self.owner.is_empty() {
                self.owner.clone_from(&entry.by);
            }
            self.state = state;
        }
        self.add(Entry { kind: state.map_or("note", |state| state.words().0).to_owned(), ..entry });
        Ok(())
    }

    /// The escalated incident, if nobody has responded in time.
    pub fn escalated(&self, now: Timestamp) -> Option<Self> {
        self.respond_by().filter(|deadline| *deadline <= now && self.escalations < ESCALATIONS_MAX)?;
        let mut next = Self { escalations: self.escalations + 1, asked_at: now, ..self.clone() };
        let text = format!("Nobody has responded within {}.", fleet_core::time::age(self.level.response_time()));
        next.add(Entry::automatic("escalated", text, now));
        Some(next)
    }

    /// The notification about its last entry.
    pub fn notice(&self, now: Timestamp) -> Notice {
        let last = self.timeline.last().cloned().unwrap_or_default();
        let title = format!("{} ({}) {}: {}", self.id(), self.level.words().0, last.kind, self.title);
        let owner = if self.owner.is_empty() { String::new() } else { format!("\nOwner: {}", self.owner) };
        let id = format!("{}-{}", self.id(), self.entries);
        Notice {
            key: self.id(),
            status: match self.state {
                State::Open => Status::Firing,
                State::Acknowledged | State::Mitigated => Status::Acknowledged,
                State::Resolved | State::Reviewed => Status::Resolved,
            },
            escalations: self.escalations,
            text: format!("{}{owner}", last.text).trim().to_owned(),
            page: self.page(),
            ..Notice::new(id, Kind::Incident, self.level.severity(), title, now)
        }
    }

    fn add(&mut self, entry: Entry) {
        self.entries += 1;
        self.timeline.push(entry);
        let size = |entry: &Entry| ENTRY_BYTES + entry.by.len() + entry.text.len() + entry.request_id.len();
        while self.timeline.len() > 2 && self.timeline.iter().map(size).sum::<usize>() > TIMELINE_BYTES_MAX {
            self.timeline.remove(1);
        }
    }
}

/// The incident of a critical `alert` that begins to fire: the unresolved one whose alerts still fire, or a new one.
pub(crate) fn for_alert(known: &[Incident], alert: &Alert, now: Timestamp) -> Option<Incident> {
    let text = format!("{}: {}", alert.name(), alert.summary);
    let has_room = |incident: &&Incident| (1..ALERTS_PER_RULE_MAX).contains(&incident.alerts.len());
    let entry = Entry::automatic("alert", text, now);
    let mut incident = match known.iter().rev().filter(has_room).find(|incident| !incident.is_over()) {
        Some(current) => {
            let mut joined = current.clone();
            joined.add(entry);
            joined
        }
        None => {
            let owner = value_of(&alert.labels, "owner").to_owned();
            let level = Level::parse(value_of(&alert.labels, crate::labels::SEVERITY)).unwrap_or(Level::Sev1);
            Incident::open(known, alert.summary.clone(), level, owner, entry).ok()?
        }
    };
    incident.alerts.insert(alert.key());
    Some(incident)
}

/// The incident after `finding`; `None` if it changes none. The incident ends with its trouble, unless somebody works on it.
///
/// # Errors
/// As [`Incident::open`].
pub(crate) fn after_finding(known: &[Incident], finding: Finding, now: Timestamp) -> Result<Option<Incident>, Error> {
    let Finding { id, title, severity, text, is_recovery } = finding;
    if known.iter().any(|incident| incident.knows(&id)) {
        return Ok(None);
    }
    let entry =
        Entry { request_id: id, ..Entry::automatic(if is_recovery { "recovery" } else { "action" }, text, now) };
    let current =
        known.iter().rev().find(|incident| incident.is_automatic && incident.title == title && !incident.is_over());
    let Some(mut incident) = current.cloned() else {
        let open = || Incident::open(known, title, Level::parse(severity).unwrap_or(Level::Sev2), String::new(), entry);
        return Ok((!is_recovery).then(open).transpose()?.map(|new| Incident { is_automatic: true, ..new }));
    };
    incident.add(entry);
    if is_recovery && incident.state == State::Open {
        incident.state = State::Resolved;
        incident.add(Entry::automatic(State::Resolved.words().0, "The trouble is over.".to_owned(), now));
    }
    Ok(Some(incident))
}

/// The incident of an `alert` that is resolved. It ends with its last alert, unless somebody works on it.
pub(crate) fn after_recovery(known: &[Incident], alert: &Alert, now: Timestamp) -> Option<Incident> {
    let key = alert.key();
    let mut incident = known.iter().rev().find(|incident| incident.alerts.contains(&key))?.clone();
    incident.alerts.remove(&key);
    incident.add(Entry::automatic("recovery", format!("{} no longer fires.", alert.name()), now));
    if incident.alerts.is_empty() && incident.state == State::Open {
        incident.state = State::Resolved;
        incident.add(Entry::automatic(State::Resolved.words().0, "All its alerts are resolved.".to_owned(), now));
    }
    Some(incident)
}
