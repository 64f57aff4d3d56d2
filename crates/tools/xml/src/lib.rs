//! The server `xml`: reads, searches, writes and changes XML. No document makes it open a file or an address.

mod dtd;
mod encoding;
mod prefixes;
mod query;
mod read;
mod set;
mod source;
mod syntax;
mod write;
mod xpath;

use fleet_tool_server::files::{CONTENT_BYTES_MAX, stateless};
use fleet_tool_server::{Failure, Server, Toolset};
use serde_json::Value;

/// Most levels of elements in JSON. Each takes a list and an object, and readers of JSON stop at 128 levels.
const DEPTH_MAX: usize = 50;
/// Up to here, floating point has every integer.
const EXACT_MAX: f64 = 9_007_199_254_740_992.0;

/// Starts a session. It opens nothing before the first call.
pub fn server() -> Box<dyn Server> {
    let tools = Toolset::new(())
        .tool("read", "Reads XML as JSON. Returns `value` and `root`.", stateless(read::read))
        .tool(
            "query",
            "Finds values with XPath. Returns `values`, `value` and `count`, or `rows` for `fields`.",
            stateless(query::query),
        )
        .tool("write", "Creates XML from JSON. Returns `path` and `size`, or `content`.", stateless(write::write))
        .tool(
            "set",
            "Changes values at XPaths. Returns `count`, and `path` and `size` or `content`.",
            stateless(set::set),
        );
    Box::new(tools)
}

/// Fails if a result of `bytes` is too large. The reason ends with `advice`.
fn check_size(bytes: usize, advice: &str) -> Result<(), String> {
    if bytes > CONTENT_BYTES_MAX {
        Err(format!("the result exceeds {CONTENT_BYTES_MAX} bytes; {advice}"))
    } else {
        Ok(())
    }
}

fn bounded(result: Value, advice: &str) -> Result<Value, Failure> {
    check_size(result.to_string().len(), advice).map(|()| result).map_err(Failure::invalid)
}
