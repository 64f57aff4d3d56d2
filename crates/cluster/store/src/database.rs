//! The redb file: its tables, and how it is created, checked and migrated.

use fleet_core::{GroupId, NodeId};
use redb::{Database, ReadableDatabase, ReadableTable, Table, TableDefinition, WriteTransaction};

use crate::Error;
use crate::transaction::StateTransaction;
use crate::write_ahead::{LogTable, Rows};

/// Definition of a table of byte rows.
type ByteTable = TableDefinition<'static, &'static [u8], &'static [u8]>;
/// A table of byte rows open for writing.
pub(crate) type ByteRows<'txn> = Table<'txn, &'static [u8], &'static [u8]>;

/// Facts about the node: name → bytes.
pub(crate) const META: TableDefinition<'static, &'static str, &'static [u8]> = TableDefinition::new("meta");
/// Log entries: group ‖ index → entry.
pub(crate) const LOG: ByteTable = TableDefinition::new("raft_log");
/// Small facts of a group's log: group ‖ [`LogFact`] → record.
pub(crate) const LOG_FACTS: ByteTable = TableDefinition::new("raft_facts");
/// The replicated state: group ‖ table number ‖ key → record.
pub(crate) const STATE: ByteTable = TableDefinition::new("state");
/// Known members: node → record.
pub(crate) const MEMBERS: ByteTable = TableDefinition::new("members");
/// Content-addressed blobs: digest ‖ part → bytes.
pub(crate) const BLOBS: ByteTable = TableDefinition::new("blobs");
/// The catalog, outside every group: key → entry.
pub(crate) const CATALOG: ByteTable = TableDefinition::new("catalog");
/// Rows of a snapshot that is being received, with the same keys as in the state.
pub(crate) const SPOOL: ByteTable = TableDefinition::new("state_incoming");

/// Records that robots of this node wrote while disconnected: job ‖ fence → head, job ‖ fence ‖ position → record.
pub(crate) const OWN_JOURNAL: ByteTable = TableDefinition::new("own_journal");

/// All byte tables. Opening the file creates the missing ones.
const BYTE_TABLES: [ByteTable; 8] = [LOG, LOG_FACTS, STATE, MEMBERS, BLOBS, CATALOG, SPOOL, OWN_JOURNAL];

/// The schema of a new file. Every release opens it.
const SCHEMA_FIRST: u32 = 1;
/// The newest schema that this program opens. A later schema is the version of the newest commands that the file may have.
pub const SCHEMA_VERSION: u32 = 20;
/// Meta row with the schema version, big-endian.
const SCHEMA_ROW: &str = "schema_version";
/// Meta row with the node's id.
const NODE_ROW: &str = "node_uuid";

/// The tables of one write transaction. Each is opened once, on first use.
pub(crate) struct Tables<'txn> {
    transaction: &'txn WriteTransaction,
    log: Option<ByteRows<'txn>>,
    log_facts: Option<ByteRows<'txn>>,
    state: Option<StateTransaction<'txn>>,
    /// Receives copies of the logged rows.
    logged: &'txn mut Rows,
}

impl<'txn> Tables<'txn> {
    pub(crate) fn new(transaction: &'txn WriteTransaction, logged: &'txn mut Rows) -> Self {
        Self { transaction, log: None, log_facts: None, state: None, logged }
    }

    /// Writes a row of the log, and keeps a copy for the write-ahead file.
    pub(crate) fn put_logged(&mut self, table: LogTable, key: &[u8], value: &[u8]) -> Result<(), Error> {
        let rows = match table {
            LogTable::Entries => self.log()?,
            LogTable::Facts => self.log_facts()?,
        };
        rows.insert(key, value).map_err(|error| Error::database("write to the log", error))?;
        self.logged.push(table, key, value)
    }

    /// The log entries.
    pub(crate) fn log(&mut self) -> Result<&mut ByteRows<'txn>, Error> {
        open_once(self.transaction, &mut self.log, LOG)
    }

    /// The facts about logs.
    pub(crate) fn log_facts(&mut self) -> Result<&mut ByteRows<'txn>, Error> {
        open_once(self.transaction, &mut self.log_facts, LOG_FACTS)
    }

    /// The state of `group`.
    pub(crate) fn state(&mut self, group: GroupId) -> Result<&mut StateTransaction<'txn>, Error> {
        let state = match self.state.take() {
            Some(state) => state.into_group(group),
            None => StateTransaction::new(group, open(self.transaction, STATE)?),
        };
        Ok(self.state.insert(state))
    }

    /// A table that few operations use.
    pub(crate) fn other(&self, table: ByteTable) -> Result<ByteRows<'txn>, Error> {
        open(self.transaction, table)
    }

    /// The facts about the node.
    pub(crate) fn meta(&self) -> Result<Table<'txn, &'static str, &'static [u8]>, Error> {
        self.transaction.open_table(META).map_err(|error| Error::database("open a table", error))
    }
}

fn open(transaction: &WriteTransaction, table: ByteTable) -> Result<ByteRows<'_>, Error> {
    transaction.open_table(table).map_err(|error| Error::database("open a table", error))
}

fn open_once<'a, 'txn>(
    transaction: &'txn WriteTransaction,
    slot: &'a mut Option<ByteRows<'txn>>,
    table: ByteTable,
) -> Result<&'a mut ByteRows<'txn>, Error> {
    let rows = match slot.take() {
        Some(rows) => rows,
        None => open(transaction, table)?,
    };
    Ok(slot.insert(rows))
}

/// Initializes a new file, or checks and migrates an existing one. Returns the node's id. The id is created with the
/// file, so a wiped node never returns with its old id.
pub(crate) fn prepare(database: &Database) -> Result<NodeId, Error> {
    let transaction = database.begin_write().map_err(|error| Error::database("prepare the store", error))?;
    let node = read_or_create_identity(&transaction)?;

    // A snapshot that was interrupted by a crash is useless: every transfer starts from the beginning.
    transaction.delete_table(SPOOL).map_err(|error| Error::database("discard a spooled snapshot", error))?;

    // Opening a table creates it.
    for table in BYTE_TABLES {
        transaction.open_table(table).map_err(|error| Error::database("prepare the store", error))?;
    }

    transaction.commit().map_err(|error| Error::database("prepare the store", error))?;
    Ok(node)
}

/// Checks the schema and reads the node's id. A new file gets both.
fn read_or_create_identity(transaction: &WriteTransaction) -> Result<NodeId, Error> {
    let mut meta = transaction.open_table(META).map_err(|error| Error::database("prepare the store", error))?;

    let Some(schema) = read_meta_row(&meta, SCHEMA_ROW)? else {
        let node = NodeId::generate();
        write_meta_row(&mut meta, SCHEMA_ROW, &SCHEMA_FIRST.to_be_bytes())?;
        write_meta_row(&mut meta, NODE_ROW, node.as_bytes())?;
        return Ok(node);
    };

    check_schema(&schema)?;
    let id = read_meta_row(&meta, NODE_ROW)?.unwrap_or_default();
    NodeId::from_slice(&id).ok_or_else(|| Error::corrupt("node id", "it is missing or malformed"))
}

/// Refuses an unknown schema. Later versions migrate here, step by step, in this transaction.
fn check_schema(bytes: &[u8]) -> Result<u32, Error> {
    let found =
        bytes.try_into().map(u32::from_be_bytes).map_err(|_| Error::corrupt("schema version", "not 4 bytes"))?;
    match found {
        SCHEMA_FIRST..=SCHEMA_VERSION => Ok(found),
        0 => Err(Error::corrupt("schema version", "it is 0")),
        _ => Err(Error::NewerSchema { found, known: SCHEMA_VERSION }),
    }
}

/// The schema of the file, also if this program does not know it.
pub(crate) fn written_schema(meta: &Table<'_, &'static str, &'static [u8]>) -> Result<u32, Error> {
    match check_schema(&read_meta_row(meta, SCHEMA_ROW)?.unwrap_or_default()) {
        Err(Error::NewerSchema { found, .. }) => Ok(found),
        checked => checked,
    }
}

/// Raises the schema to `version`, unless it is that high already.
pub(crate) fn raise_schema(meta: &mut Table<'_, &'static str, &'static [u8]>, version: u32) -> Result<(), Error> {
    if written_schema(meta)? >= version {
        return Ok(());
    }
    write_meta_row(meta, SCHEMA_ROW, &version.to_be_bytes())
}

/// Reads one fact about the node from an open table.
pub(crate) fn read_meta_row(
    meta: &impl ReadableTable<&'static str, &'static [u8]>,
    name: &str,
) -> Result<Option<Vec<u8>>, Error> {
    let row = meta.get(name).map_err(|error| Error::database("read a meta row", error))?;
    Ok(row.map(|value| value.value().to_vec()))
}

/// Writes one fact about the node.
pub(crate) fn write_meta_row(
    meta: &mut Table<'_, &'static str, &'static [u8]>,
    name: &str,
    value: &[u8],
) -> Result<(), Error> {
    meta.insert(name, value).map_err(|error| Error::database("write a meta row", error))?;
    Ok(())
}

/// Reads one fact about the node.
pub(crate) fn read_meta(database: &Database, name: &str) -> Result<Option<Vec<u8>>, Error> {
    let transaction = database.begin_read().map_err(|error| Error::database("read a meta row", error))?;
    let meta = transaction.open_table(META).map_err(|error| Error::database("read a meta row", error))?;
    read_meta_row(&meta, name)
}

/// One of the byte tables at this moment, for reading.
pub(crate) fn read_table(
    database: &Database,
    table: ByteTable,
) -> Result<redb::ReadOnlyTable<&'static [u8], &'static [u8]>, Error> {
    let transaction = database.begin_read().map_err(|error| Error::database("begin a read transaction", error))?;
    transaction.open_table(table).map_err(|error| Error::database("open a table", error))
}
