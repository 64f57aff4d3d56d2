//! The server `files`: files, folders, archives and CSV.
//!
//! The public modules also serve the other servers that read and write files or tables.

mod appending;
mod content;
mod folders;
mod pack;
mod records;
pub mod table;
mod time_zone;
pub mod turn;
mod unpack;

use std::ffi::OsString;
use std::io;
use std::process::ExitCode;

use fleet_tool_api::FILES_WORD;
use serde_json::Value;

pub use fleet_tool_api::{disk, media_type, reserved};
pub use folders::matcher;

use crate::{Call, Failure, Server, Toolset, stdio};

/// Largest result of a tool, in bytes of JSON. Every job can take it, so a tool can undo its work before it refuses a larger one.
pub const RESULT_BYTES_MAX: usize = 1_000_000;
/// The same for the content of a file, whose reading changes nothing. A message has it twice, and may have 48 MiB.
pub const CONTENT_BYTES_MAX: usize = 20_000_000;

/// Runs this process as the server `files` if `args` (with the program's name first) request it, and returns its exit code.
/// Every program that runs effects must call this at the beginning of `main`.
pub fn main(args: impl IntoIterator<Item = OsString>) -> Option<ExitCode> {
    if args.into_iter().nth(1)? != FILES_WORD {
        return None;
    }

    let served = stdio::serve("files", &mut *server(), io::stdin().lock(), io::stdout().lock());
    Some(if served.is_ok() { ExitCode::SUCCESS } else { ExitCode::FAILURE })
}

/// A new session.
pub fn server() -> Box<dyn Server> {
    let tools = Toolset::new(())
        .tool("read", "Reads a file. Returns `content`, `size` and `encoding`.", stateless(content::read))
        .tool("write", "Creates or replaces a file. Returns `path` and `size`.", stateless(content::write))
        .tool("append", "Adds text to the end of a file. Returns `path` and `size`.", stateless(content::append))
        .tool("info", "Returns `exists`, `type`, `size` and `modified` of a path.", stateless(folders::info))
        .tool("list", "Lists a folder. Returns `entries`, `count` and `total`.", stateless(folders::list))
        .tool("copy", "Copies a file or folder. Returns `path` and `size`.", stateless(folders::copy))
        .tool("move", "Moves or renames a file or folder. Returns `path` and `moved`.", stateless(folders::relocate))
        .tool("delete", "Deletes a file or folder. Returns `path` and `deleted`.", stateless(folders::delete))
        .tool("makeFolder", "Creates a folder. Returns `path` and `created`.", stateless(folders::make))
        .tool("pack", "Creates an archive. Returns `path`, `count` and `size`.", stateless(pack::pack))
        .tool("unpack", "Extracts an archive. Returns `path`, `files` and `count`.", stateless(unpack::unpack))
        .tool("readCsv", "Reads a CSV file. Returns `columns`, `rows`, `count` and `total`.", stateless(records::read))
        .tool("writeCsv", "Writes rows to a CSV file. Returns `path` and `count`.", stateless(records::write))
        .tool("keep", "Stores a file or text with the job. Returns `name` and `size`.", stateless(content::keep))
        .tool(
            "timeZone",
            "Returns the robot's time zone: its `name`, and its `offsets` from UTC.",
            stateless(time_zone::of_robot),
        );
    Box::new(tools)
}

/// Adapts a tool that needs only its arguments to [`Toolset::tool`].
pub fn stateless<A, R>(tool: fn(A) -> Result<R, Failure>) -> impl Fn(&mut (), A, &Call) -> Result<R, Failure> {
    move |(), arguments, _| tool(arguments)
}

/// Returns `result` if it is small enough.
///
/// # Errors
/// If it exceeds [`RESULT_BYTES_MAX`]. The message ends with `advice`.
pub fn bounded(result: Value, advice: &str) -> Result<Value, Failure> {
    if result.to_string().len() > RESULT_BYTES_MAX { Err(too_large(advice)) } else { Ok(result) }
}

/// The failure for a result above [`RESULT_BYTES_MAX`].
pub fn too_large(advice: &str) -> Failure {
    exceeds(RESULT_BYTES_MAX, advice)
}

fn exceeds(bytes_max: usize, advice: &str) -> Failure {
    Failure::invalid(format!("the result exceeds {bytes_max} bytes of JSON; {advice}"))
}
