//! Combines the receivers of the node's settings with those that the site stores. If both have a name, the settings apply.

use std::sync::Arc;

use fleet_core::error::chain;
use fleet_core::{Error, ErrorKind};
use fleet_site_access::cipher::Cipher;
use fleet_site_access::documents::{self, Stored};
use fleet_store::StateReader;
use serde_json::{Map, Value};

use super::Alerting;
use crate::limits::RECEIVERS_MAX;
use crate::settings::{AlertSettings, Receiver};
use crate::stored_receiver::{StoredReceiver, cipher_name};
use crate::text::invalid;

impl Alerting {
    /// The settings of this node, without stored receivers.
    pub(crate) fn configured(&self) -> Arc<AlertSettings> {
        Arc::clone(&self.configured.lock())
    }

    /// Applies the settings of this node and the receivers in its copy of the state.
    pub(crate) fn refresh(&self) -> Result<(), Error> {
        // Held until the end, so that an older state never replaces a newer one.
        let configured = self.configured.lock();
        let state = self.site.reader()?;
        let mut stored = documents::list::<StoredReceiver>(&state, None, RECEIVERS_MAX)?;
        stored.retain(|stored| configured.receiver(&stored.name).is_none());
        stored.truncate(RECEIVERS_MAX.saturating_sub(configured.receivers.len()));
        let open = |stored: &Stored<StoredReceiver>| {
            let receiver = self.decrypt(&state, stored).and_then(|settings| self.parse(&stored.name, settings));
            receiver.unwrap_or_else(|error| stored.unreadable(&stored.name, chain(&error)))
        };
        let mut new = AlertSettings::clone(&configured);
        new.receivers.extend(stored.iter().map(open));
        if *self.settings() != new {
            self.settings.send_replace(Arc::new(new));
        }
        Ok(())
    }

    /// The settings of a stored receiver.
    pub(crate) fn decrypt(
        &self,
        state: &StateReader,
        stored: &Stored<StoredReceiver>,
    ) -> Result<Map<String, Value>, Error> {
        let text = self.cipher(state)?.decrypt(&cipher_name(&stored.name), &[], &stored.encrypted)?;
        serde_json::from_str(&text).map_err(|_| Error::new(ErrorKind::Internal, "its stored settings are damaged"))
    }

    /// The receiver `name` with these `settings`.
    pub(crate) fn parse(&self, name: &str, mut settings: Map<String, Value>) -> Result<Receiver, Error> {
        settings.insert("name".to_owned(), name.into());
        self.host.read_receiver(settings).map_err(|problems| invalid(problems.join("; ")))
    }

    pub(crate) fn cipher(&self, state: &StateReader) -> Result<Cipher, Error> {
        Cipher::of_site(&self.trust, state)
    }

    /// Whether the site is known to store a receiver.
    pub(crate) fn has_stored_receivers(&self) -> bool {
        self.site.reader().and_then(|state| documents::count::<StoredReceiver>(&state)).is_ok_and(|count| count > 0)
    }
}
