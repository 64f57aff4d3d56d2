//! The server `sheet`: reads spreadsheets and changes xlsx files. It does not calculate formulas.

mod edit;
mod preserve;
mod read;
mod stale;
mod value;
mod write;

use std::io::Cursor;
use std::path::Path;

use fleet_tables::{area, book, find_sheet};
use fleet_tool_server::files::{disk, stateless};
use fleet_tool_server::{Failure, Server, Toolset};

/// Largest file, in bytes.
const FILE_BYTES_MAX: usize = 64 << 20;

pub(crate) fn server() -> Box<dyn Server> {
    let tools = Toolset::new(())
        .tool("sheets", "Returns the names of a file's `sheets`.", stateless(read::sheets))
        .tool(
            "read",
            "Reads a sheet. Returns `columns`, `rows`, `rowNumbers`, `count` and `total`.",
            stateless(read::read),
        )
        .tool("write", "Writes cells or rows to an xlsx file. Returns `sheet` and `range`.", stateless(write::write));
    Box::new(tools)
}

/// The bytes of a spreadsheet that expands to at most `expanded_bytes_max`.
fn load(path: &Path, expanded_bytes_max: usize) -> Result<Vec<u8>, Failure> {
    let bytes = disk::read(path, FILE_BYTES_MAX)?;
    let expanded = zip::ZipArchive::new(Cursor::new(&bytes)).ok().and_then(|archive| archive.decompressed_size());
    match expanded {
        Some(size) if size > expanded_bytes_max as u128 => {
            Err(disk::refuse("open", path, format!("it expands to {size} bytes; the limit is {expanded_bytes_max}")))
        }
        _ => Ok(bytes),
    }
}
