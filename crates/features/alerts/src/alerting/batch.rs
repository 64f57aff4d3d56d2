//! Changes of documents that are committed together with their notifications.

use fleet_core::{Clock, Error, site_clock};
use fleet_site_access::documents::{self, Changes, Document, Stored};
use fleet_store::StateReader;
use metrics::counter;
use tokio::sync::MutexGuard;

use super::Alerting;
use crate::incident::{Finding, Incident, after_finding, name_of};
use crate::limits::{INCIDENTS_MAX, OUTBOX_MAX};
use crate::notice::Notice;
use crate::outbox::Overflow;

/// One command. No other writer of this node runs while it exists.
pub(crate) struct Batch<'a> {
    /// The current state.
    pub(crate) state: StateReader,
    pub(crate) changes: Changes,
    /// The notifications for all receivers that want them.
    pub(crate) notices: Vec<Notice>,
    /// A notification for the receiver with this name, whatever that wants.
    pub(crate) addressed: Option<(String, Notice)>,
    alerting: &'a Alerting,
    _writing: MutexGuard<'a, ()>,
}

impl Alerting {
    /// Adds `finding` to its incident, on the leader. The receivers hear when it opens and when it ends.
    ///
    /// # Errors
    /// `ResourceExhausted` if too many incidents are unresolved; those of a commit.
    pub async fn record(&self, finding: Finding) -> Result<(), Error> {
        let (mut batch, now) = (self.batch().await?, site_clock().now());
        let known = super::all::<Incident>(&batch.state)?;
        let Some(incident) = after_finding(&known, finding, now)? else { return Ok(()) };
        batch.put_incident(&known, &incident)?;
        if incident.entries == 1 || incident.is_over() {
            batch.notices.push(incident.notice(now));
        }
        batch.commit().await.map(drop)
    }

    /// Begins a command on the leader.
    pub(crate) async fn batch(&self) -> Result<Batch<'_>, Error> {
        let writing = self.writing.lock().await;
        let state = self.site.current_reader().await?;
        // A new leader may not have seen the latest receivers.
        self.refresh()?;
        Ok(Batch {
            state,
            changes: Changes::default(),
            notices: Vec::new(),
            addressed: None,
            alerting: self,
            _writing: writing,
        })
    }
}

impl Batch<'_> {
    /// Creates or replaces a document.
    pub(crate) fn put<T: Document>(&mut self, name: &str, value: &T) -> Result<(), Error> {
        self.changes.put(name, documents::get(&self.state, name)?.as_ref(), value)
    }

    /// Deletes a document. Returns its value if it existed.
    pub(crate) fn delete<T: Document>(&mut self, name: &str) -> Result<Option<T>, Error> {
        let known = documents::get::<T>(&self.state, name)?;
        Ok(known.inspect(|known| self.changes.delete(known)).map(|known| known.value))
    }

    /// Stores `incident`. If it is not among the `known` ones, it may replace the oldest that is resolved.
    pub(crate) fn put_incident(&mut self, known: &[Incident], incident: &Incident) -> Result<(), Error> {
        let needs_room = known.len() >= INCIDENTS_MAX && known.iter().all(|other| other.number != incident.number);
        if let Some(oldest) = known.iter().find(|other| needs_room && other.is_over()) {
            self.delete::<Incident>(&name_of(oldest.number))?;
        }
        self.put(&name_of(incident.number), incident)
    }

    /// Commits everything. Returns the receivers that get a notification.
    pub(crate) async fn commit(self) -> Result<Vec<String>, Error> {
        let Self { state, mut changes, notices, addressed, alerting, _writing } = self;
        let (settings, mut notified, mut dropped) = (alerting.settings(), Vec::new(), Vec::new());
        for receiver in &settings.receivers {
            let own = addressed.iter().filter(|(name, _)| *name == receiver.name).map(|(_, notice)| notice);
            let new: Vec<&Notice> = notices.iter().filter(|notice| receiver.wants(notice)).chain(own).collect();
            if new.is_empty() {
                continue;
            }
            let waiting = waiting_for(&state, &receiver.name, OUTBOX_MAX)?;
            let overflow = Overflow::of(&waiting.iter().map(|stored| &stored.value).collect::<Vec<_>>(), &new);
            for oldest in overflow.dropped.iter().map(|position| &waiting[*position]) {
                changes.delete(oldest);
                dropped.push((receiver.name.clone(), oldest.value.title.clone()));
            }
            // Numbers keep the order, whatever the clock does.
            let last = waiting.last().and_then(|last| last.name.rsplit('/').next()?.parse::<u64>().ok());
            for (number, notice) in (last.map_or(0, |last| last + 1)..).zip(new.into_iter().chain(&overflow.warning)) {
                changes.put(&format!("{}/{number:016}", receiver.name), None, notice)?;
            }
            notified.push(receiver.name.clone());
        }
        drop(state);
        changes.commit(&alerting.site).await?;
        for (receiver, title) in dropped {
            tracing::warn!(receiver, title, "notification dropped, because too many are waiting");
            counter!("fleet_notifications_total", "receiver" => receiver, "result" => "dropped").increment(1);
        }
        if !notified.is_empty() {
            alerting.wake.send_replace(());
        }
        Ok(notified)
    }
}

/// At most `limit` notifications that wait for `receiver`, oldest first.
pub(crate) fn waiting_for(state: &StateReader, receiver: &str, limit: usize) -> Result<Vec<Stored<Notice>>, Error> {
    let prefix = format!("{receiver}/");
    let mut found = documents::list::<Notice>(state, Some(&prefix), limit)?;
    found.retain(|notice| notice.name.starts_with(&prefix));
    Ok(found)
}
