//! Confines programs and threads with a restricted token.
//!
//! Windows checks each access of such a token twice: as its account, and as its restricting identifiers. Both must allow it. These
//! identifiers are the groups of all users, who may read the system, and one [`Identity`] for each [`Grant`]. The account is not
//! among them, so its private files, which include those of the node, stay closed.
//!
//! An identity belongs to no account. So its entry in an access list gives nobody a right, and may stay when the grant has ended.
//!
//! A token also needs the identifier of its sign-in, which may read the memory of the session's processes. Its low integrity level
//! stops that. The level also stops all writing, except in the folders that have been labelled for it.
//!
//! Wine accepts these calls and enforces nothing. Trust a token only after a [`trial`].

mod entries;
mod launch;
mod process;
mod token;
mod trial;

use std::ffi::OsString;
use std::hash::{BuildHasher, RandomState};
use std::path::PathBuf;
use std::process::ExitCode;

pub use self::launch::{Launch, start};
pub use self::process::Process;
pub use self::token::Token;
pub use self::trial::{TrialError, trial};

/// The beginning of every identity. No account has the authority 0, and the last number spells `FLEE`.
const IDENTITY_PREFIX: &str = "S-1-0-1179403589-";

/// A security identifier that only restricted tokens have.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Identity(String);

impl Identity {
    /// The identity with this `number`, such as a part of a hash.
    pub fn of(number: u128) -> Self {
        let parts = [96, 64, 32, 0].map(|shift| ((number >> shift) as u32).to_string());
        Self(format!("{IDENTITY_PREFIX}{}", parts.join("-")))
    }

    /// The identity that every token has. It may see that the folders above a grant exist, and use the window station.
    fn common() -> Self {
        Self::of(0)
    }

    /// The identity whose entry records that all files have got the entry of this one. No token has it.
    fn receipt(&self) -> Self {
        Self(format!("{}-1", self.0))
    }
}

/// Whether `account` in an access list is an [`Identity`], and so opens the file to no other account.
pub fn is_identity(account: &str) -> bool {
    account.starts_with(IDENTITY_PREFIX)
}

/// What a token may do with a file, or with a folder and its content.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Right {
    /// Everything but changing access lists.
    Write,
    /// Reading, as far as this account can grant that.
    Read,
    /// The same for an installation, whose list stays as it is if all users are in it.
    Run,
    /// Nothing, even if all users may read it.
    Nothing,
}

/// The `right` of the tokens with `identity` to `path`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Grant {
    /// An absolute path without links. A missing one is left out, like one on a share, whose server knows only the account.
    pub path: PathBuf,
    /// The right. An identity must always have the same one.
    pub right: Right,
    /// Who has the right.
    pub identity: Identity,
}

/// Does this process's part of [`start`] or [`trial`] if `word`, its first argument, asks for that.
pub fn step(word: &str, arguments: impl Iterator<Item = OsString>) -> Option<ExitCode> {
    match word {
        launch::WORD => Some(launch::run_program(arguments)),
        trial::WORD => Some(trial::run_checks(arguments)),
        _ => None,
    }
}

/// A number that no other call returns.
fn unique_number() -> u128 {
    let half = || u128::from(RandomState::new().hash_one(std::process::id()));
    half() << 64 | half()
}
