//! The node's storage: one redb file, written by one thread, with group commit.
//!
//! One file holds the log of the site's group, its replicated state, known members, blobs and facts about the node, so
//! that one transaction covers all of them. A small write-ahead file beside it makes new log entries durable between two
//! synced commits. The store has no async runtime, makes no decisions about jobs and does not read log entries. Every
//! record starts with a version byte.

mod blob;
mod catalog;
pub mod codec;
mod compaction;
mod database;
mod error;
mod excerpt;
mod facts;
mod failure;
mod fetched;
mod key;
mod log;
mod lost_entries;
mod memory_disk;
pub mod numbered;
mod open_file;
mod own_journal;
mod pending;
pub mod record;
mod reserve;
pub mod since;
mod snapshot;
pub mod state;
mod store;
mod sweep;
mod transaction;
mod write_ahead;
mod writer;

pub use catalog::CatalogChange;
pub use codec::Record;
pub use database::SCHEMA_VERSION;
pub use error::Error;
pub use excerpt::{ChangedRow, ExcerptMark, ExcerptUpdate};
pub use facts::Member;
pub use fetched::{FetchedRows, Lookup};
pub use key::StateKey;
pub use log::{LogExtent, LogFact, Refounding};
pub use lost_entries::{Acceptance, LostEntries};
pub use memory_disk::MemoryDisk;
pub use own_journal::{Evidence, OwnJournal, REFUSED_JOURNALS_BYTES_MAX, REFUSED_JOURNALS_MAX};
pub use pending::Pending;
pub use snapshot::{SnapshotSource, StateChunk};
pub use store::{CACHE_BYTES_DEFAULT, Store};
pub use transaction::{RawRow, StateRead, StateReader, StateTable, StateTransaction};
