//! Backup archives as files: their names, their passphrases, and the directories and S3 buckets that store them.
//!
//! It does not read the content of an archive, so `fleetctl` can use it without a database.

mod name;
mod passphrase;
mod place;
mod s3;
mod storage;

pub use name::{ArchiveName, Origin};
pub use passphrase::Passphrase;
pub use place::{Place, PlaceError};
pub use reqwest::Client as HttpClient;
pub use storage::Storage;
