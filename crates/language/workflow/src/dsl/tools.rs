//! `metadata.fleet.tools` and `metadata.fleet.files`: the tool servers of a job, and the files that they return.

mod standard;

pub use self::standard::{StandardTool, standard};
use super::call::mcp::{self, McpTransport};
use super::document::constant_milliseconds;
use super::feature::Feature;
use super::fields::Fields;
use super::reader::{Place, Reader};
use super::value::{boolean, text};
use crate::source::Content;

/// The servers of `fleet-tools`. A workflow can call them without declaring them.
pub const STANDARD_SERVERS: [&str; 12] =
    ["browser", "desktop", "email", "files", "ftp", "ocr", "pdf", "sftp", "sheet", "sql", "word", "xml"];

/// The prefix of the capability to use a tool server of the robot: `tool:NAME`.
pub const TOOL_WORD: &str = "tool:";

/// Most servers that one workflow declares.
const SERVERS_MAX: usize = 16;
const NAME_BYTES_MAX: usize = 32;
const DAY_MS: u64 = 24 * 60 * 60 * 1000;

/// A tool server that the robot keeps running for the job.
#[derive(Clone, Debug, PartialEq)]
pub struct ToolServer {
    /// Its name: the part of `call` before the first dot.
    pub name: String,
    /// How to reach it. `None`: the robot has a server of this name.
    pub transport: Option<McpTransport>,
    /// The server is stopped after this time without a call, milliseconds.
    pub idle_ms: u64,
    /// The server is stopped this long after its start, milliseconds.
    pub total_ms: u64,
    /// Whether no call depends on an earlier one, so that a new process can replace a lost one.
    pub is_stateless: bool,
}

impl ToolServer {
    /// The robot's server `name` with the default limits.
    pub fn of_robot(name: &str) -> Self {
        Self { name: name.to_owned(), transport: None, idle_ms: 10 * 60 * 1000, total_ms: DAY_MS, is_stateless: false }
    }
}

/// How the files of a job are stored.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub struct FileRules {
    /// Whether a majority of the site's voters must have a file before its task completes.
    pub is_replicated: bool,
    /// How long a file is kept, milliseconds. `None`: as long as the node's settings allow.
    pub keep_ms: Option<u64>,
}

/// Whether `name` is valid for a tool server: lowercase letters, digits and hyphens, beginning with a letter.
pub fn is_server_name(name: &str) -> bool {
    name.len() <= NAME_BYTES_MAX
        && name.starts_with(|first: char| first.is_ascii_lowercase())
        && name.bytes().all(|byte| byte.is_ascii_lowercase() || byte.is_ascii_digit() || byte == b'-')
}

/// Reads a list of names, or an object with the settings of each server.
pub(super) fn read_servers(place: &Place<'_>, reader: &mut Reader) -> Option<Vec<ToolServer>> {
    reader.requires_interpreter(Feature::Tools);
    let servers: Vec<Option<ToolServer>> = if let Some(items) = place.items() {
        items.iter().map(|item| named(&text(item, reader)?, item, reader)).collect()
    } else if let Some(members) = place.members() {
        members.iter().map(|(member, place)| read_server(&member.key, place, reader)).collect()
    } else {
        reader.problem(place, format!("must be a list of names or an object, not {}", place.node.kind()));
        return None;
    };
    if servers.len() > SERVERS_MAX {
        reader.problem(place, format!("a workflow has at most {SERVERS_MAX} tool servers"));
    }
    servers.into_iter().collect()
}

fn named(name: &str, place: &Place<'_>, reader: &mut Reader) -> Option<ToolServer> {
    // Also an invalid name, so that its calls cause no further problems.
    reader.tool_servers.insert(name.to_owned());
    if !is_server_name(name) {
        let rule = format!("up to {NAME_BYTES_MAX} lowercase letters, digits and hyphens, with a letter first");
        reader.problem(place, format!("`{name}` is not a valid name of a tool server: use {rule}"));
        return None;
    }
    Some(ToolServer::of_robot(name))
}

fn read_server(name: &str, place: &Place<'_>, reader: &mut Reader) -> Option<ToolServer> {
    let default = named(name, place, reader)?;
    if place.node.content == Content::Null {
        return Some(default);
    }
    let what = "a tool server";
    let mut fields = Fields::open(place, what, reader)?;
    // As in `use`: each task that calls the server evaluates these expressions.
    reader.in_component = true;
    let stdio = fields.optional("stdio", reader, mcp::read_stdio);
    let http = fields.optional("http", reader, mcp::read_http);
    reader.in_component = false;
    if stdio.is_some() && http.is_some() {
        reader.problem(place, "a tool server has either `stdio` or `http`");
    }
    if stdio.is_some() || http.is_some() {
        reader.own_servers.insert(name.to_owned());
    }
    let server = ToolServer {
        transport: stdio.or(http),
        idle_ms: fields.optional("idle", reader, time_limit).unwrap_or(default.idle_ms),
        total_ms: fields.optional("total", reader, time_limit).unwrap_or(default.total_ms),
        is_stateless: fields.optional("stateless", reader, boolean).unwrap_or(false),
        ..default
    };
    fields.finish(what, reader);
    Some(server)
}

fn time_limit(place: &Place<'_>, reader: &mut Reader) -> Option<u64> {
    let milliseconds = constant_milliseconds(place, reader)?;
    if !(1..=7 * DAY_MS).contains(&milliseconds) {
        reader.problem(place, "must be more than 0 and at most 7 days");
        return None;
    }
    Some(milliseconds)
}

pub(super) fn read_file_rules(place: &Place<'_>, reader: &mut Reader) -> Option<FileRules> {
    reader.requires_interpreter(Feature::Tools);
    let what = "`metadata.fleet.files`";
    let mut fields = Fields::open(place, what, reader)?;
    let rules = FileRules {
        is_replicated: fields.optional("replicate", reader, boolean).unwrap_or(false),
        keep_ms: fields.optional("keep", reader, constant_milliseconds),
    };
    fields.finish(what, reader);
    Some(rules)
}
