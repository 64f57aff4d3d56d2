//! The passphrase of an archive, from a file or the environment.

use std::env::VarError;
use std::fmt;
use std::path::Path;

use fleet_core::{Error, ErrorKind, text};
use zeroize::Zeroizing;

/// The variable with the passphrase for a command.
const VARIABLE: &str = "FLEET_BACKUP_PASSPHRASE";
/// Fewest characters for a new archive. Whoever has the file can try passphrases without a limit.
const CHARACTERS_MIN: usize = 12;

/// A passphrase. It is never logged.
#[derive(Clone)]
pub struct Passphrase(Zeroizing<String>);

impl Passphrase {
    /// `text` without the white space around it; `None` if nothing else is left.
    pub fn new(text: &str) -> Option<Self> {
        Some(text.trim()).filter(|text| !text.is_empty()).map(|text| Self(Zeroizing::new(text.to_owned())))
    }

    /// The content of `file`.
    ///
    /// # Errors
    /// `FailedPrecondition` if the file cannot be read or is empty.
    pub fn read(file: &Path) -> Result<Self, Error> {
        let failed = || Error::new(ErrorKind::FailedPrecondition, format!("read the passphrase in {}", file.display()));
        let bytes = Zeroizing::new(std::fs::read(file).map_err(|source| failed().with_source(source))?);
        let text = text::decode(&bytes).map_err(|source| failed().with_source(source))?;
        Self::new(&text).ok_or_else(|| failed().with_source("the file is empty"))
    }

    /// The passphrase of a command: the content of `file`, else the value of `FLEET_BACKUP_PASSPHRASE`.
    ///
    /// # Errors
    /// As [`Self::read`]; `InvalidInput` if the variable is not UTF-8.
    pub fn of_command(file: Option<&Path>) -> Result<Option<Self>, Error> {
        match file {
            Some(file) => Self::read(file).map(Some),
            None => match std::env::var(VARIABLE) {
                Ok(text) => Ok(Self::new(&text)),
                Err(VarError::NotPresent) => Ok(None),
                Err(VarError::NotUnicode(_)) => {
                    Err(Error::new(ErrorKind::InvalidInput, format!("read the passphrase: {VARIABLE} is not UTF-8"))
                        .with_next_step("Save the passphrase as UTF-8, and use `--passphrase-file`."))
                }
            },
        }
    }

    /// Checks that it is long enough for a new archive.
    ///
    /// # Errors
    /// `InvalidInput` if it is not.
    pub fn check_length(&self) -> Result<(), Error> {
        if self.0.chars().count() >= CHARACTERS_MIN {
            return Ok(());
        }
        Err(Error::new(ErrorKind::InvalidInput, format!("the passphrase has fewer than {CHARACTERS_MIN} characters"))
            .with_next_step("Create one with `openssl rand -base64 24`, and keep a copy outside the fleet."))
    }

    /// The text.
    pub fn expose(&self) -> &str {
        &self.0
    }
}

impl fmt::Debug for Passphrase {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Passphrase(..)")
    }
}
