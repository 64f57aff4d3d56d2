//! The server `sheet`: reads spreadsheets and changes xlsx files. It does not calculate formulas.

mod read;
mod write;

use fleet_tool_server::files::stateless;
use fleet_tool_server::{Server, Toolset};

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
