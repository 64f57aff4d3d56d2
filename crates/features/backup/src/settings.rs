//! The plan for backups: the section `backup` of a node's settings, or the plan that the site stores.

use std::collections::BTreeMap;
use std::path::PathBuf;

use fleet_archives::{Passphrase, Place, PlaceError};
use fleet_core::{Error, ErrorKind, Timestamp};
use fleet_schedule::{Recurrence, ScheduleError};
use serde::{Deserialize, Serialize};

/// Most backups to keep. The site's list must have room for them.
pub const KEEP_MAX: u64 = 90;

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
    /// The credentials of a stored plan, if they were decrypted.
    pub credentials: Credentials,
}

/// The confidential part of a stored plan. `Debug` shows none of it.
#[derive(Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Credentials {
    pub(crate) passphrase: Option<String>,
    /// The `AWS_*` variables for S3. If it is empty, those of the process apply.
    pub(crate) variables: BTreeMap<String, String>,
}

impl std::fmt::Debug for Credentials {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("Credentials(..)")
    }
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
            credentials: Credentials::default(),
        }
    }
}

impl Settings {
    /// Reads a value for `to`. A relative path would depend on how each leader was started.
    ///
    /// # Errors
    /// The expected form.
    pub fn parse_place(text: &str) -> Result<Place, PlaceError> {
        match text.parse()? {
            Place::Local(path) if path.is_relative() => Err(PlaceError::Relative),
            place => Ok(place),
        }
    }

    /// The place `to`.
    pub(crate) fn place(&self) -> Result<&Place, Error> {
        self.to.as_ref().ok_or_else(|| {
            Error::new(ErrorKind::FailedPrecondition, "the site has no place for backups")
                .with_next_step("Run `fleetctl backup plan set`, or name a place: `fleetctl backup create --to DIR`.")
        })
    }

    /// The place `text`, which must be within `to`.
    pub(crate) fn place_within(&self, text: &str) -> Result<Place, Error> {
        let own = self.place()?;
        if text.is_empty() {
            return Ok(own.clone());
        }
        text.parse().ok().and_then(|place| own.enclose(place)).ok_or_else(|| {
            Error::new(
                ErrorKind::InvalidInput,
                format!("nodes use only places below {own}, the place of the backup plan"),
            )
            .with_next_step("`fleetctl backup` uses other places from the machine where it runs.")
        })
    }

    /// The passphrase `given`, else that of a stored plan, else that in the file.
    ///
    /// # Errors
    /// If the file cannot be read.
    pub fn passphrase_or(&self, given: Option<Passphrase>) -> Result<Option<Passphrase>, Error> {
        let stored = || self.credentials.passphrase.as_deref().and_then(Passphrase::new);
        match (given.or_else(stored), &self.passphrase_file) {
            (None, Some(file)) => Passphrase::read(file).map(Some),
            (given, _) => Ok(given),
        }
    }

    /// The same for a new archive that must be encrypted.
    pub(crate) fn passphrase_to_encrypt(&self, given: Option<Passphrase>) -> Result<Passphrase, Error> {
        let passphrase = self.passphrase_or(given)?.ok_or_else(|| {
            Error::new(ErrorKind::FailedPrecondition, "encrypt the backup: there is no passphrase")
                .with_next_step(
                    "Use `--passphrase-file FILE`, or set FLEET_BACKUP_PASSPHRASE or `backup.passphrase-file`. \
                 `--no-encrypt` creates a backup without keys.",
                )
                .with_next_step_without_flags("Set FLEET_BACKUP_PASSPHRASE or `backup.passphrase-file`.")
        })?;
        passphrase.check_length().map(|()| passphrase)
    }
}

/// A valid cron expression with its time zone.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Schedule {
    pub(crate) expression: String,
    pub(crate) zone: String,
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
