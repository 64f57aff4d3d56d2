//! The node's storage: one redb file, written by one thread, with group commit.
//!
//! One file holds the log of the site's group, its replicated state, known members, blobs and facts about the node, so
//! that one transaction covers all of them. A small write-ahead file beside it makes new log entries durable between two
//! synced commits. The store has no async runtime, makes no decisions about jobs and does not read log entries. Every
//! record starts with a version byte. `fleet-model` declares the tables and records of the state.

mod blob;
mod catalog;
pub mod codec;
mod compaction;
mod content;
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
mod reserve;
mod snapshot;
mod store;
mod sweep;
mod table;
pub mod tables;
mod transaction;
mod write_ahead;
mod writer;

pub use catalog::CatalogChange;
pub use catalog::entry::{CatalogContent, CatalogEntry, CatalogKey, CatalogStamp, CatalogTime, SignedBy};
pub use codec::Record;
pub use content::{BlobUse, Content, Payload};
pub use database::SCHEMA_VERSION;
pub use error::Error;
pub use excerpt::{ChangedRow, ExcerptUpdate};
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
pub use table::{InExcerpt, StateTable, TableLayout};
pub use tables::ExcerptMark;
pub use transaction::{RawRow, StateRead, StateReader, StateTransaction};
