//! The error of a receiver, from a failed attempt until a delivery succeeds.
//!
//! It is in the log, so every node shows it, and it outlasts restarts and leaders. A result that a node has not committed yet
//! takes precedence on that node.

use fleet_core::Error;
use fleet_site_access::documents::{self, Document};
use fleet_store::StateReader;
use metrics::gauge;
use serde::{Deserialize, Serialize};

use super::batch::Batch;
use super::{Alerting, waiting_for};

/// It is stored under the name of the receiver.
#[derive(Serialize, Deserialize)]
pub(super) struct ReceiverError {
    reason: String,
}

impl Document for ReceiverError {
    const KIND: &'static str = "receiver-error";
}

impl Alerting {
    /// Why the last attempt for `receiver` has failed, if it has.
    pub(crate) fn error_of(&self, state: &StateReader, receiver: &str) -> Result<Option<String>, Error> {
        let unsaved = self.memory().errors.get(receiver).cloned();
        unsaved.map_or_else(|| stored_error(state, receiver), Ok)
    }

    /// Whether the log is known to have an error of any receiver.
    pub(crate) fn has_stored_errors(&self) -> bool {
        let errors = self.site.reader().and_then(|state| documents::list::<ReceiverError>(&state, None, 1));
        errors.is_ok_and(|errors| !errors.is_empty())
    }

    /// Ends the error of a receiver that has accepted a test. If notifications wait, their next attempt decides.
    pub(crate) fn note_accepted_test(&self, receiver: &str) {
        let waiting = self.site.reader().and_then(|state| waiting_for(&state, receiver, 1));
        if self.leads() && waiting.is_ok_and(|waiting| waiting.is_empty()) {
            self.memory().errors.insert(receiver.to_owned(), None);
            self.wake.send_replace(());
        }
    }

    /// Sets the metric, from which `doctor` and the rule `ReceiverFailing` learn of the error. While the store cannot be read,
    /// the metric keeps its value.
    pub(super) fn export_error(&self, receiver: &str) {
        if let Ok(error) = self.site.reader().and_then(|state| self.error_of(&state, receiver)) {
            gauge!("fleet_notification_failing", "receiver" => receiver.to_owned()).set(u8::from(error.is_some()));
        }
    }
}

impl Batch<'_> {
    /// Stores or deletes the error of `receiver`. A repeated error changes nothing.
    pub(super) fn set_error(&mut self, receiver: &str, error: Option<String>) -> Result<(), Error> {
        if stored_error(&self.state, receiver)? == error {
            return Ok(());
        }
        match error {
            Some(reason) => self.put(receiver, &ReceiverError { reason }),
            None => self.delete::<ReceiverError>(receiver).map(drop),
        }
    }
}

fn stored_error(state: &StateReader, receiver: &str) -> Result<Option<String>, Error> {
    Ok(documents::get::<ReceiverError>(state, receiver)?.map(|stored| stored.value.reason))
}
