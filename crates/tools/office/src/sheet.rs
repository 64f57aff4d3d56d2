//! The server `sheet`: reads spreadsheets, and changes and calculates xlsx files.

mod read;
mod write;

use fleet_tool_server::files::stateless;
use fleet_tool_server::{Server, Toolset};

use self::write::{calculate, rows};

/// Starts a session. It opens nothing before the first call.
pub fn server() -> Box<dyn Server> {
    let tools = Toolset::new(())
        .tool("sheets", "Returns the names of a file's `sheets`.", stateless(read::sheets))
        .tool(
            "read",
            "Reads a sheet. Returns `columns`, `rows`, `rowNumbers`, `count` and `total`.",
            stateless(read::read),
        )
        .tool("write", "Writes cells or rows to an xlsx file. Returns `sheet` and `range`.", stateless(write::write))
        .tool("insertRows", "Inserts empty rows in an xlsx file. References follow the moved rows.", rows::insert)
        .tool("deleteRows", "Deletes rows of an xlsx file. References follow the moved rows.", rows::delete)
        .tool(
            "calculate",
            "Calculates the formulas of an xlsx file and saves their results. Returns `count` and `errors`.",
            stateless(calculate::calculate),
        )
        .needs(calculate::obstacle);
    Box::new(tools)
}
