//! Sends the notifications of one receiver, in their order. Each receiver has its own loop, so none delays another.
//!
//! A notification is deleted after the receiver has accepted it. If the leader dies in between, the next one repeats it.

use std::time::Duration;

use fleet_core::Error;
use fleet_site_access::documents;
use metrics::{counter, gauge};

use super::{Alerting, waiting_for};
use crate::delivery::{self, Failure, Letter};
use crate::limits::OUTBOX_MAX;
use crate::notice::Notice;
use crate::settings::{AlertSettings, Receiver};

/// The delay after the first failure. It doubles with each further one.
const RETRY_DELAY_MIN: Duration = Duration::from_secs(1);
const RETRY_DELAY_MAX: Duration = Duration::from_secs(300);

/// The next notification of a receiver, with the name of its document if it is in the log.
type Next = (Option<String>, Notice);

impl Alerting {
    pub(super) async fn send_to(&self, receiver: &Receiver, settings: &AlertSettings) {
        let (mut wake, mut delay, mut finished) = (self.wake.subscribe(), RETRY_DELAY_MIN, None);
        loop {
            wake.mark_unchanged();
            let Some(next) = self.next_for(&receiver.name) else {
                self.note_error(&receiver.name, None);
                // A new leader finds the notifications of the last one after an interval.
                tokio::time::timeout(settings.interval, wake.changed()).await.ok();
                continue;
            };
            // It is not sent again if only its deletion has failed.
            if finished.as_ref() != Some(&next) {
                if let Err(failure) = Box::pin(self.attempt(receiver, settings, &next.1)).await
                    && !failure.is_final
                {
                    tokio::time::sleep(failure.retry_after.unwrap_or_default().clamp(delay, RETRY_DELAY_MAX)).await;
                    delay = RETRY_DELAY_MAX.min(delay * 2);
                    continue;
                }
                delay = RETRY_DELAY_MIN;
            }
            if Box::pin(self.remove(&receiver.name, &next)).await.is_err() {
                tokio::time::sleep(RETRY_DELAY_MIN).await;
            }
            finished = Some(next);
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

    async fn attempt(&self, receiver: &Receiver, settings: &AlertSettings, notice: &Notice) -> Result<(), Failure> {
        let sent = self.send(receiver, settings, notice).await;
        let result = match &sent {
            Ok(()) => "sent",
            Err(failure) if failure.is_final => "rejected",
            Err(_) => "failed",
        };
        counter!("fleet_notifications_total", "receiver" => receiver.name.clone(), "result" => result).increment(1);
        if let Err(Failure { reason, is_final, .. }) = &sent {
            tracing::warn!(receiver = receiver.name, reason, is_retried = !is_final, "cannot send a notification");
        }
        self.note_error(&receiver.name, sent.as_ref().err().map(|failure| failure.reason.clone()));
        sent
    }

    fn note_error(&self, receiver: &str, error: Option<String>) {
        gauge!("fleet_notification_failing", "receiver" => receiver.to_owned()).set(u8::from(error.is_some()));
        self.memory().errors.insert(receiver.to_owned(), error.unwrap_or_default());
    }

    fn next_for(&self, receiver: &str) -> Option<Next> {
        let read = || waiting_for(&self.site.reader().ok()?, receiver, OUTBOX_MAX).ok();
        let logged = self.leads().then(read).flatten().unwrap_or_default();
        let unlogged = self.memory().unlogged.get(receiver).cloned().unwrap_or_default();
        let waiting = logged.len() + unlogged.len();
        gauge!("fleet_notifications_waiting", "receiver" => receiver.to_owned()).set(waiting as f64);
        let logged = logged.into_iter().map(|stored| (Some(stored.name), stored.value));
        unlogged.into_iter().map(|notice| (None, notice)).chain(logged).next()
    }

    async fn remove(&self, receiver: &str, (name, notice): &Next) -> Result<(), Error> {
        let Some(name) = name else {
            self.memory().unlogged.entry(receiver.to_owned()).or_default().retain(|other| other != notice);
            return Ok(());
        };
        let mut batch = self.batch().await?;
        if let Some(stored) = documents::get::<Notice>(&batch.state, name)?.filter(|stored| stored.value == *notice) {
            batch.changes.delete(&stored);
        }
        batch.commit("delete a notification").await.map(drop)
    }
}
