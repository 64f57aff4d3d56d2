//! `call`: a call of a service or function. The value of `call` selects the protocol; any other value is a function
//! name.

pub mod a2a;
pub mod agent;
pub mod approval;
pub mod asyncapi;
pub mod code;
pub mod connection;
pub mod function;
pub mod graph;
pub mod grpc;
pub mod http;
pub mod list;
pub mod log;
pub mod mcp;
pub mod openapi;
pub mod playbook;
pub mod state;
pub mod tool;

use self::a2a::A2aCall;
use self::approval::ApprovalCall;
use self::asyncapi::AsyncApiCall;
use self::code::CodeCall;
use self::function::FunctionCall;
use self::grpc::GrpcCall;
use self::http::HttpCall;
use self::list::ListCall;
use self::log::LogCall;
use self::mcp::McpCall;
use self::openapi::OpenApiCall;
use self::tool::ToolCall;
use super::describe::Presence;
use super::duration::{self, Duration};
use super::feature::Feature;
use super::fields::Fields;
use super::reader::Reader;
use super::task::TaskList;
use super::value::{object, text};
use crate::lists::ListFunction;

/// A call.
#[derive(Clone, Debug, PartialEq)]
pub enum Call {
    /// `call: http`.
    Http(Box<HttpCall>),
    /// `call: openapi`.
    OpenApi(Box<OpenApiCall>),
    /// `call: grpc`.
    Grpc(Box<GrpcCall>),
    /// `call: asyncapi`.
    AsyncApi(Box<AsyncApiCall>),
    /// `call: a2a`.
    A2a(Box<A2aCall>),
    /// `call: mcp`.
    Mcp(Box<McpCall>),
    /// `call: approval`.
    Approval(Box<ApprovalCall>),
    /// `call: list.NAME`.
    List(ListCall),
    /// `call: log`.
    Log(LogCall),
    /// `call: SERVER.TOOL`, `call: fleet/NAME` or `call: graph`.
    Tool(ToolCall),
    /// `call: code`.
    Code(Box<CodeCall>),
    /// The function of a step that such code has asked for, with its time limit. No file has this call.
    Step(Option<Duration>),
    /// A function.
    Function(FunctionCall),
}

impl Call {
    /// The name of its connection.
    pub fn connection(&self) -> Option<&str> {
        match self {
            Self::Http(call) => call.connection.as_deref(),
            Self::OpenApi(call) => call.connection.as_deref(),
            Self::Mcp(call) => call.connection.as_deref(),
            Self::Tool(call) => call.connection.as_deref(),
            Self::AsyncApi(_) | Self::Grpc(_) | Self::A2a(_) | Self::Approval(_) | Self::Log(_) => None,
            Self::Function(_) | Self::Code(_) | Self::Step(_) | Self::List(_) => None,
        }
    }

    /// The task lists directly inside.
    pub(super) fn task_lists(&self) -> Vec<&TaskList> {
        match self {
            Self::AsyncApi(call) => call.task_lists(),
            Self::Http(_) | Self::OpenApi(_) | Self::Grpc(_) | Self::A2a(_) | Self::Mcp(_) => vec![],
            Self::Approval(call) => vec![&call.messages],
            Self::Log(_) | Self::Tool(_) | Self::Function(_) => vec![],
            Self::Code(_) | Self::Step(_) | Self::List(_) => vec![],
        }
    }
}

/// The values of `call` that Fleet implements itself. Any other value is the name of a function or tool.
pub const BUILT_IN: [&str; 9] = ["http", "openapi", "grpc", "asyncapi", "a2a", "mcp", "approval", "log", graph::GRAPH];

pub(super) fn read(fields: &mut Fields<'_>, reader: &mut Reader) -> Option<Call> {
    let place = fields.take("call")?;
    fields.describe("call", Presence::Required, reader);
    let name = text(&place, reader);
    match name.as_deref() {
        Some("openapi") => reader.requires_interpreter(Feature::OpenApi),
        Some("asyncapi" | "grpc" | "a2a" | "mcp") => reader.requires_interpreter(Feature::ProtocolCalls),
        _ => {}
    }
    let function = name?;
    let is_own = reader.own_functions.contains(&function);
    match BUILT_IN.into_iter().find(|name| *name == function) {
        Some("http") => fields.required("with", reader, http::read).map(Box::new).map(Call::Http),
        Some("openapi") => fields.required("with", reader, openapi::read).map(Box::new).map(Call::OpenApi),
        Some("grpc") => fields.required("with", reader, grpc::read).map(Box::new).map(Call::Grpc),
        Some("asyncapi") => fields.required("with", reader, asyncapi::read).map(Box::new).map(Call::AsyncApi),
        Some("a2a") => fields.required("with", reader, a2a::read).map(Box::new).map(Call::A2a),
        Some("mcp") => fields.required("with", reader, mcp::read).map(Box::new).map(Call::Mcp),
        Some("approval") if !is_own => {
            reader.requires_interpreter(Feature::Approvals);
            fields.required("with", reader, approval::read).map(Box::new).map(Call::Approval)
        }
        Some("log") if !is_own => {
            reader.requires_interpreter(Feature::Tools);
            fields.required("with", reader, log::read).map(Call::Log)
        }
        Some(graph::GRAPH) if !is_own => graph::read(fields, reader).map(Call::Tool),
        // It is not in `BUILT_IN`, because editors do not offer it: only `fleetctl` writes it.
        None if function == "code" && !is_own => {
            reader.requires_interpreter(Feature::Code);
            fields.required("with", reader, code::read).map(Box::new).map(Call::Code)
        }
        None if function == agent::AGENT && !is_own && !reader.tool_servers.contains("llm") => {
            agent::read(fields, reader).map(Call::Function)
        }
        None if function == "step" && reader.is_step => {
            Some(Call::Step(fields.optional("limit", reader, duration::read)))
        }
        _ => {
            if !is_own && let Some(call) = state::read(&function, fields, reader) {
                return Some(Call::Tool(call));
            }
            if !is_own && let Some(call) = playbook::read(&place, &function, fields, reader) {
                return Some(Call::Tool(call));
            }
            if !is_own && let Some(call) = tool::read(&function, fields, reader) {
                return Some(Call::Tool(call));
            }
            if !is_own && let Some(function) = ListFunction::named(&function) {
                return list::read(function, fields, reader).map(Call::List);
            }
            function::check(&place, &function, reader);
            let arguments = fields.optional("with", reader, object);
            Some(Call::Function(FunctionCall { function, arguments }))
        }
    }
}
