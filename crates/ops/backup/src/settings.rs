//! The section `backup` of a node's settings.

use std::path::PathBuf;

use fleet_archives::{Passphrase, Place};
use fleet_core::{Error, ErrorKind, Timestamp};
use fleet_schedule::{Recurrence, ScheduleError};

/// Where and when the leader stores backups.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Settings {
    /// The only place that the node uses.
    pub to: Option<Place>,
    /// The times of backups.
    pub schedule: Option<Schedule>,
    /// Number of good backups to keep of each origin.
    pub keep: usize,
    /// Whether the node deletes the other archives. A bucket may forbid that, and have its own rule.
    pub deletes_old: bool,
    /// The file with the passphrase. It is read for each backup.
    pub passphrase_file: Option<PathBuf>,
    /// Whether backups in `to` are encrypted.
    pub encrypt: bool,
    /// The files of the writing node that backups include.
    pub includes: Vec<crate::Folder>,
}

impl Default for Settings {
    fn default() -> Self {
        Self {
            to: None,
            schedule: None,
            keep: 7,
            deletes_old: true,
            passphrase_file: None,
            encrypt: true,
            includes: Vec::new(),
        }
    }
}

impl Settings {
    /// The place `to`.
    pub(crate) fn place(&self) -> Result<&Place, Error> {
        self.to.as_ref().ok_or_else(|| {
            Error::new(ErrorKind::FailedPrecondition, "the site has no place for backups")
                .with_next_step("Set `backup.to` in fleetd.yaml, or name a place: `fleetctl backup create --to DIR`.")
        })
    }

    /// The place `text`, which must be within `to`.
    pub(crate) fn place_within(&self, text: &str) -> Result<Place, Error> {
        let own = self.place()?;
        if text.is_empty() {
            return Ok(own.clone());
        }
        text.parse().ok().and_then(|place| own.enclose(place)).ok_or_else(|| {
            Error::new(ErrorKind::InvalidInput, format!("nodes use only places below {own}, the setting `backup.to`"))
                .with_next_step("`fleetctl backup` uses other places from the machine where it runs.")
        })
    }

    /// The passphrase `given`, else that in the file.
    ///
    /// # Errors
    /// If the file cannot be read.
    pub fn passphrase_or(&self, given: Option<Passphrase>) -> Result<Option<Passphrase>, Error> {
        match (given, &self.passphrase_file) {
            (None, Some(file)) => Passphrase::read(file).map(Some),
            (given, _) => Ok(given),
        }
    }

    /// The same for a new archive that must be encrypted.
    pub(crate) fn passphrase_to_encrypt(&self, given: Option<Passphrase>) -> Result<Passphrase, Error> {
        let passphrase = self.passphrase_or(given)?.ok_or_else(|| {
            Error::new(ErrorKind::FailedPrecondition, "encrypt the backup: there is no passphrase").with_next_step(
                "Use `--passphrase-file FILE`, or set FLEET_BACKUP_PASSPHRASE or `backup.passphrase-file`. \
                 `--no-encrypt` creates a backup without keys.",
            )
        })?;
        passphrase.check_length().map(|()| passphrase)
    }
}

/// A valid cron expression with its time zone.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Schedule {
    expression: String,
    zone: String,
}

impl Schedule {
    /// The times of `expression` in `zone`.
    ///
    /// # Errors
    /// If one of them is invalid.
    pub fn new(expression: String, zone: String) -> Result<Self, ScheduleError> {
        Recurrence::cron(&expression, &zone).map(|_| Self { expression, zone })
    }

    /// Checks a time zone without an expression.
    ///
    /// # Errors
    /// If there is no such zone.
    pub fn check_zone(zone: &str) -> Result<(), ScheduleError> {
        fleet_schedule::zone_name(zone).map(drop)
    }

    /// Its first time after `after`.
    pub fn next_after(&self, after: Timestamp) -> Option<Timestamp> {
        Recurrence::cron(&self.expression, &self.zone).ok()?.next_after(after)
    }
}

impl std::fmt::Display for Schedule {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{} ({})", self.expression, self.zone)
    }
}
