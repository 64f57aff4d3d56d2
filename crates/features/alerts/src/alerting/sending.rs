//! Sends the notifications of one receiver, as its [`Outbox`] decides. Each receiver has its own loop, so none delays another.
//!
//! A notification is deleted after the receiver has accepted it. If the leader dies in between, the next one repeats it. The
//! receiver's error changes in the same command, so a notification never disappears without its failure being stored.

use std::collections::BTreeMap;

use fleet_core::Error;
use fleet_core::error::chain;
use fleet_site_access::documents;
use metrics::{counter, gauge};

use super::{Alerting, waiting_for};
use crate::delivery::{self, Failure, Fault, Letter};
use crate::limits::OUTBOX_MAX;
use crate::notice::Notice;
use crate::outbox::{Change, Next, Outbox};
use crate::settings::{AlertSettings, Receiver};

/// Most notifications that one command changes.
const CHANGES_MAX: usize = 50;

/// The changes that are not in the log yet, by the name of the document and the id of its notification. The sender acts as if
/// they were, so a failed commit repeats nothing.
type Unsaved = BTreeMap<(String, String), Change>;

impl Alerting {
    pub(super) async fn send_to(&self, receiver: &Receiver, settings: &AlertSettings) {
        let (mut wake, mut outbox, mut unsaved) = (self.wake.subscribe(), Outbox::default(), Unsaved::new());
        loop {
            wake.mark_unchanged();
            if let Err(error) = Box::pin(self.save(&receiver.name, &mut unsaved)).await {
                tracing::debug!(receiver = receiver.name, error = %chain(&error), "cannot record a delivery now");
            }
            let (names, waiting) = self.waiting(&receiver.name, &unsaved);
            if waiting.is_empty() && !self.leads() {
                // From now on only the leader learns whether the receiver works.
                self.memory().errors.remove(&receiver.name);
            }
            self.export_error(&receiver.name);
            match outbox.next(&waiting) {
                Next::Send(position) => {
                    let fault = Box::pin(self.attempt(receiver, settings, &waiting[position])).await;
                    for (position, change) in outbox.record(&waiting, position, fault.as_ref()) {
                        self.change(&receiver.name, names[position].as_ref(), &waiting[position], change, &mut unsaved);
                    }
                }
                Next::Pause(delay) => tokio::time::sleep(delay).await,
                Next::Wait(delay) => _ = tokio::time::timeout(delay, wake.changed()).await,
                // A new leader finds the notifications of the last one after an interval.
                Next::Idle => _ = tokio::time::timeout(settings.interval, wake.changed()).await,
            }
        }
    }

    /// Sends `notice` once.
    pub(crate) async fn send(
        &self,
        receiver: &Receiver,
        settings: &AlertSettings,
        notice: &Notice,
    ) -> Result<(), Failure> {
        let letter = Letter { notice: &notice.printable(), site: self.site.name(), base: settings.link.as_deref() };
        delivery::send(&*self.host, &receiver.target, &letter).await
    }

    async fn attempt(&self, receiver: &Receiver, settings: &AlertSettings, notice: &Notice) -> Option<Fault> {
        let failure = self.send(receiver, settings, notice).await.err();
        let result = match failure.as_ref().map(|failure| &failure.fault) {
            None => "sent",
            Some(Fault::Message | Fault::Recipients { is_final: true, .. }) => "rejected",
            Some(_) => "failed",
        };
        count(&receiver.name, result);
        let (reason, fault) = failure.map(|failure| (failure.reason, failure.fault)).unzip();
        if let Some(reason) = &reason {
            tracing::warn!(receiver = receiver.name, reason, "cannot send a notification");
        }
        self.memory().errors.insert(receiver.name.clone(), reason);
        fault
    }

    /// The notifications that this node has to send, each with the name of its document if it is in the log.
    fn waiting(&self, receiver: &str, unsaved: &Unsaved) -> (Vec<Option<String>>, Vec<Notice>) {
        let read = || waiting_for(&self.site.reader().ok()?, receiver, OUTBOX_MAX).ok();
        let logged = self.leads().then(read).flatten().unwrap_or_default().into_iter().filter_map(|stored| {
            let notice = match unsaved.get(&(stored.name.clone(), stored.id.clone())) {
                Some(change) => change.apply(stored.value)?,
                None => stored.value,
            };
            Some((Some(stored.name), notice))
        });
        let unlogged = self.memory().unlogged.get(receiver).cloned().unwrap_or_default();
        let (names, waiting): (_, Vec<_>) = unlogged.into_iter().map(|notice| (None, notice)).chain(logged).unzip();
        gauge!("fleet_notifications_waiting", "receiver" => receiver.to_owned()).set(waiting.len() as f64);
        (names, waiting)
    }

    fn change(&self, receiver: &str, name: Option<&String>, notice: &Notice, change: Change, unsaved: &mut Unsaved) {
        if change == Change::Drop {
            count(receiver, "dropped");
            tracing::warn!(receiver, id = notice.id, title = notice.title, "rejected notification dropped");
        }
        if let Some(name) = name {
            unsaved.insert((name.clone(), notice.id.clone()), change);
        } else if let Some(unlogged) = self.memory().unlogged.get_mut(receiver) {
            let apply = |other: Notice| if other.id == notice.id { change.apply(other) } else { Some(other) };
            *unlogged = std::mem::take(unlogged).into_iter().filter_map(apply).collect();
        }
    }

    /// Commits the `unsaved` changes and the result of the last attempt, if this node leads.
    async fn save(&self, receiver: &str, unsaved: &mut Unsaved) -> Result<(), Error> {
        while self.leads() && (!unsaved.is_empty() || self.memory().errors.contains_key(receiver)) {
            let mut batch = self.batch().await?;
            for ((name, id), change) in unsaved.iter().take(CHANGES_MAX) {
                // A newer notification may have replaced it.
                let stored = documents::get::<Notice>(&batch.state, name)?.filter(|stored| stored.id == *id);
                let Some(stored) = stored else { continue };
                match change.apply(stored.value.clone()) {
                    Some(changed) => batch.changes.put(name, Some(&stored), &changed)?,
                    None => batch.changes.delete(&stored),
                }
            }
            let error = self.memory().errors.get(receiver).cloned();
            if let Some(error) = error {
                batch.set_error(receiver, error)?;
            }
            batch.commit().await?;
            self.memory().errors.remove(receiver);
            *unsaved = std::mem::take(unsaved).into_iter().skip(CHANGES_MAX).collect();
        }
        Ok(())
    }
}

pub(super) fn count(receiver: &str, result: &'static str) {
    counter!("fleet_notifications_total", "receiver" => receiver.to_owned(), "result" => result).increment(1);
}
