//! Returns the free pages of the store's file to the disk. That needs the only handle, so it happens when the file is opened.

use redb::{CompactionMode, Database};

use crate::database::{self, META};
use crate::{Error, Pending, Store};

/// The meta row that exists while a compaction is requested.
const REQUEST_ROW: &str = "compact";

impl Store {
    /// Requests a compaction at the next opening of the file.
    pub fn request_compaction(&self) -> Pending<()> {
        self.put_meta(REQUEST_ROW, Vec::new())
    }

    /// Size of the file, bytes; `None` in memory.
    pub fn file_bytes(&self) -> Result<Option<u64>, Error> {
        let size = |path| std::fs::metadata(path).map(|file| file.len());
        self.path().map(size).transpose().map_err(|error| Error::io("measure the size of the store", error))
    }
}

/// Compacts `database` if that was requested. The request is deleted first, so that a failure does not repeat.
pub(crate) fn run_if_requested(database: &mut Database) -> Result<(), Error> {
    let operation = "compact the store";
    if database::read_meta(database, REQUEST_ROW)?.is_none() {
        return Ok(());
    }
    let transaction = database.begin_write().map_err(|error| Error::database(operation, error))?;
    let mut meta = transaction.open_table(META).map_err(|error| Error::database(operation, error))?;
    meta.remove(REQUEST_ROW).map_err(|error| Error::database(operation, error))?;
    drop(meta);
    transaction.commit().map_err(|error| Error::database(operation, error))?;
    database.compact(CompactionMode::Balanced).map_err(|error| Error::database(operation, error))?;
    tracing::info!("compacted the store");
    Ok(())
}
