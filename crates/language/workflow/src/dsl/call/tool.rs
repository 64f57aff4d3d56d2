//! `call: SERVER.TOOL`: a tool of a server that the robot keeps running for the job, or an operation of a connector.

use serde_json::{Map, Value};

use super::connection::{CONNECTED_SERVERS, CONNECTION, LOGIN_ARGUMENTS, read_name};
use crate::connector::{self, Operation};
use crate::dsl::Workflow;
use crate::dsl::feature::Feature;
use crate::dsl::fields::Fields;
use crate::dsl::reader::{Place, Reader};
use crate::dsl::tools::{STANDARD_SERVERS, is_server_name};
use crate::dsl::value::object;
use crate::expr::expression_body;
use crate::expr::place::Place as TextPlace;

/// The standard servers that came with [`Feature::Tools`].
const FIRST_SERVERS: [&str; 7] = ["browser", "desktop", "email", "files", "pdf", "sheet", "sql"];

/// A call of a tool.
#[derive(Clone, Debug, PartialEq)]
pub struct ToolCall {
    /// A name in `metadata.fleet.tools`, one of [`STANDARD_SERVERS`], a connector, or the server of built-in functions.
    pub server: String,
    /// The name of the tool.
    pub tool: String,
    /// Its arguments.
    pub arguments: Map<String, Value>,
    /// The name of its connection, which is not among the arguments.
    pub connection: Option<String>,
    /// `metadata.fleet.failOnWarnings`.
    pub fail_on_warnings: FailOnWarnings,
}

/// The kinds of warnings that the standard tools give.
pub const WARNING_KINDS: [&str; 6] = ["ambiguous", "calculation", "damaged", "incomplete", "layout", "unconfirmed"];

/// The warnings of a tool that fail its task.
#[derive(Clone, Debug, PartialEq)]
pub enum FailOnWarnings {
    /// Every one.
    Any,
    /// Those of these [`WARNING_KINDS`].
    Kinds(Vec<&'static str>),
}

impl FailOnWarnings {
    /// The default.
    pub const NEVER: Self = Self::Kinds(Vec::new());
}

impl ToolCall {
    pub(super) fn new(server: &str, tool: &str, arguments: Map<String, Value>) -> Self {
        Self {
            server: server.to_owned(),
            tool: tool.to_owned(),
            arguments,
            connection: None,
            fail_on_warnings: FailOnWarnings::NEVER,
        }
    }

    /// Whether its server is a connector.
    pub fn is_connector(&self) -> bool {
        self.connection.is_some() && !CONNECTED_SERVERS.contains(&self.server.as_str())
    }

    /// What the text of its `argument` is, if it calls a standard tool or a connector that reads it as more than data.
    pub(crate) fn place_of(&self, argument: &str, workflow: &Workflow) -> Option<TextPlace> {
        let server = self.server.as_str();
        let is_own = workflow.document.fleet.tool_server(server).transport.is_some();
        let is_one_expression =
            || self.arguments.get(argument).and_then(Value::as_str).and_then(expression_body).is_some();
        match argument {
            // Its `+` joins lists, not the parts of a path.
            "attachments" | "paths" if is_one_expression() => None,
            _ if is_own || !(STANDARD_SERVERS.contains(&server) || connector::is_built_in(server)) => None,
            "html" => Some(TextPlace::Markup),
            "saveTo" | "attachments" => Some(TextPlace::Path),
            _ if self.is_connector() => None,
            "path" | "paths" | "fileName" | "signInFile" => Some(TextPlace::Path),
            "from" | "to" if !matches!(server, "browser" | "desktop" | "email") => Some(TextPlace::Path),
            "url" if server == "browser" => Some(TextPlace::Address),
            "sql" | "script" => Some(TextPlace::Code),
            _ => None,
        }
    }

    /// Its operation, if it calls a built-in connector. Only the site knows the others.
    pub fn operation(&self) -> Option<&'static Operation> {
        self.is_connector().then(|| connector::built_in(&self.server)?.operation(&self.tool))?
    }
}

/// Reads the call of `name`. `None` if it names no tool.
pub(super) fn read(name: &str, fields: &mut Fields<'_>, reader: &mut Reader) -> Option<ToolCall> {
    // These characters belong to functions of catalogs and files.
    let (server, tool) = name.split_once('.').filter(|(_, tool)| !tool.is_empty() && !tool.contains(['@', ':']))?;
    let has_connection = fields.place.node.get("with").is_some_and(|with| with.get(CONNECTION).is_some());
    if !STANDARD_SERVERS.contains(&server) && !reader.tool_servers.contains(server) {
        let is_connector = connector::is_built_in(server) || has_connection && is_server_name(server);
        return is_connector.then(|| read_connected(server, tool, fields, reader));
    }
    // A server that the workflow itself starts or addresses must not receive the credential.
    if has_connection && CONNECTED_SERVERS.contains(&server) && !reader.own_servers.contains(server) {
        return Some(read_connected(server, tool, fields, reader));
    }

    let is_known_early = FIRST_SERVERS.contains(&server) || reader.tool_servers.contains(server);
    reader.requires_interpreter(if is_known_early { Feature::Tools } else { Feature::LaterToolServers });
    let arguments = reader.sending(|reader| fields.optional("with", reader, object)).unwrap_or_default();
    Some(ToolCall::new(server, tool, arguments))
}

/// Reads a call that needs a connection.
fn read_connected(server: &str, tool: &str, fields: &mut Fields<'_>, reader: &mut Reader) -> ToolCall {
    let mut arguments = reader.sending(|reader| fields.optional("with", reader, object)).unwrap_or_default();
    if arguments.shift_remove(CONNECTION).is_none() {
        let next_step = "add `connection: NAME` to `with`, and see `fleetctl connection create --help`";
        reader.problem(&fields.place, format!("`{server}.{tool}` needs a connection; {next_step}"));
    }

    let mut call = ToolCall::new(server, tool, arguments);
    for (member, place) in fields.take("with").as_ref().and_then(Place::members).unwrap_or_default() {
        if member.key == CONNECTION {
            call.connection = read_name(&place, reader);
        } else if CONNECTED_SERVERS.contains(&server) && LOGIN_ARGUMENTS.contains(&member.key.as_str()) {
            reader.problem(&place, format!("`{}` comes from the connection; remove it here", member.key));
        }
    }
    call
}
