//! Effects: everything a task does that others can observe or that cannot be recomputed.
//!
//! All expressions in an effect are evaluated. The robot inserts the secrets ([`SecretEffect`]); every field that may
//! contain one is [`Redacted`].

pub mod approval;
pub mod call;
pub mod code;
mod fields;
pub(super) mod redacted;
pub mod tool;

pub use fleet_journal::kept::WorkflowRequest;
use serde::{Deserialize, Serialize};
use serde_json::Value;

use self::approval::ApprovalQuestion;
use self::call::{A2aRequest, GrpcRequest, McpRequest};
use self::code::CodeRequest;
pub use self::redacted::{Pairs, Redacted, TokenSettings, Uri};
use self::tool::ToolRequest;
use super::event::ErrorObject;
use super::message::MessageRequest;
use super::secret::SecretEffect;
use crate::asyncapi;
use crate::cloud_event::CloudEvent;
use crate::hosts;

/// One effect, ready to run.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub enum Effect {
    /// `call: http`.
    Http(HttpRequest),
    /// `call: grpc`.
    Grpc(Box<GrpcRequest>),
    /// `call: mcp`.
    Mcp(Box<McpRequest>),
    /// `call: a2a`.
    A2a(Box<A2aRequest>),
    /// `run: shell` or `run: script`.
    Process(ProcessRequest),
    /// `emit`. Its result is [`Event::EventEmitted`](super::event::Event::EventEmitted), whose record publishes the event.
    Emit(CloudEvent),
    /// Reads a part of a file that a task refers to.
    Resource(ResourceRequest),
    /// One step of exchanging messages with a broker.
    Message(Box<MessageRequest>),
    /// `run: workflow`. Its result is [`Event::ChildBegun`](super::event::Event::ChildBegun), whose record starts the job.
    Workflow(WorkflowRequest),
    /// Any of the others, whose secrets are missing.
    Secret(Box<SecretEffect>),
    /// `call: approval`. Its result is [`Event::ChildBegun`](super::event::Event::ChildBegun), whose record opens the
    /// approval. Without a fleet, it is the data of the form.
    Approval(Box<ApprovalQuestion>),
    /// `call: SERVER.TOOL`.
    Tool(Box<ToolRequest>),
    /// `call: log`: a line for the job's log.
    Log(String),
    /// `call: code`: a turn of the workflow function, or the function of a step.
    Code(Box<CodeRequest>),
}

impl Effect {
    /// Every capability that [`Self::capability`] may return.
    pub const CAPABILITIES: [&str; 5] = ["http", "shell", "script:python", "script:js", "container"];

    /// The capability that a robot must allow for this effect, if any. Each secret and each tool server of the
    /// robot has a capability of its own.
    pub fn capability(&self) -> Option<&'static str> {
        Some(match self {
            Self::Emit(_) | Self::Workflow(_) | Self::Approval(_) | Self::Log(_) => return None,
            // The robot decides whether a job may read its files.
            Self::Resource(request) if !hosts::is_http(request.uri.public()) => return None,
            Self::Http(_) | Self::Resource(_) | Self::Grpc(_) | Self::A2a(_) | Self::Message(_) => "http",
            Self::Mcp(request) => request.transport.capability(),
            Self::Tool(request) => request.transport.as_ref()?.capability(),
            Self::Code(request) => request.past.program.call.capability(),
            Self::Secret(sealed) => return sealed.effect.capability(),
            Self::Process(request) => match &request.program {
                Program::Shell { .. } | Program::WindowsShell { .. } => "shell",
                Program::Container(_) => "container",
                Program::Script { language: ScriptLanguage::Python, .. } => "script:python",
                Program::Script { language: ScriptLanguage::Js, .. } => "script:js",
            },
        })
    }

    /// Whether it may read or write files of its robot.
    pub fn may_use_files(&self) -> bool {
        match self.without_secrets() {
            Self::Http(request) => !request.files.is_empty(),
            Self::Resource(request) => !hosts::is_http(request.uri.public()),
            Self::Grpc(request) => !hosts::is_http(request.proto.uri.public()),
            Self::Mcp(request) => request.transport.capability() != "http",
            Self::Tool(request) => request.server != crate::dsl::call::playbook::FUNCTIONS_SERVER,
            Self::Process(_) | Self::Code(_) | Self::Secret(_) => true,
            Self::A2a(_) | Self::Message(_) | Self::Emit(_) | Self::Workflow(_) | Self::Approval(_) | Self::Log(_) => {
                false
            }
        }
    }

    /// The effect itself, or the one that it wraps until its secrets are inserted.
    pub fn without_secrets(&self) -> &Self {
        match self {
            Self::Secret(sealed) => &sealed.effect,
            effect => effect,
        }
    }
}

/// An HTTP call (DSL reference, "HTTP Call").
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct HttpRequest {
    /// Method, upper case.
    pub method: String,
    /// `http` or `https` URI without `query`.
    pub uri: Redacted<Uri>,
    /// Headers.
    pub headers: Redacted<Pairs>,
    /// Query parameters to append.
    pub query: Redacted<Pairs>,
    /// Body: a string is sent as it is, anything else as JSON.
    pub body: Redacted<Option<Value>>,
    /// Shape of the result.
    pub output: HttpOutput,
    /// `false`: any status outside 200–299 is an error. `true`: redirects are followed and 200–399 is success.
    pub redirect: bool,
    /// Resolved authentication.
    pub authentication: Option<Authentication>,
    /// Files that take the place of the bodies.
    #[serde(default, skip_serializing_if = "HttpFiles::is_empty")]
    pub files: HttpFiles,
}

/// The paths of the robot's files that an HTTP call sends and receives as streams.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct HttpFiles {
    /// The body of the request.
    pub send: Option<String>,
    /// Receives the body of a successful response.
    pub save: Option<String>,
}

impl HttpFiles {
    /// The capability that they need: that of the tools which read and write files.
    pub const CAPABILITY: &str = "tool:files";

    /// Whether the call has no files.
    pub fn is_empty(&self) -> bool {
        self.send.is_none() && self.save.is_none()
    }
}

/// Shape of the result of an HTTP call.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum HttpOutput {
    /// Base64 of the body's bytes.
    Raw,
    /// The body: parsed if its content type is JSON, else text.
    #[default]
    Content,
    /// `{request: {method, uri, headers}, statusCode, headers, content}`.
    Response,
}

/// Authentication with its values resolved.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Authentication {
    /// RFC 7617.
    Basic {
        /// User name.
        username: Redacted<String>,
        /// Password.
        password: Redacted<String>,
    },
    /// RFC 6750.
    Bearer {
        /// Token.
        token: Redacted<String>,
    },
    /// RFC 7616.
    Digest {
        /// User name.
        username: Redacted<String>,
        /// Password.
        password: Redacted<String>,
    },
    /// OAuth 2.0 or OpenID Connect: a token that an authority issues, sent as a bearer token.
    Token(Box<TokenRequest>),
}

/// A request for a token (RFC 6749, RFC 8693).
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct TokenRequest {
    /// The server that issues the token.
    pub source: TokenSource,
    /// The fields of the request.
    pub fields: Redacted<Pairs>,
    /// Name and secret of the client, if they are sent in a header instead of the fields.
    pub client: Redacted<Option<(String, String)>>,
    /// Whether the request is JSON and not a form.
    pub is_json: bool,
    /// Accepted issuers of the token; empty accepts all.
    pub issuers: Redacted<Vec<String>>,
}

/// The server that issues a token.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum TokenSource {
    /// This address.
    Endpoint(String),
    /// The address in the configuration of this OpenID provider.
    Authority(String),
    /// A secret has all settings of the request. See [`TokenRequest::settled`].
    Settings {
        /// The settings.
        settings: Redacted<TokenSettings>,
        /// Whether they are settings of `oidc`, not `oauth2`.
        is_discovered: bool,
    },
}

/// A part of an external resource (DSL reference, "External Resource").
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ResourceRequest {
    /// `http` or `https` URI; for a function also a `file` URI.
    pub uri: Redacted<Uri>,
    /// Authentication for the URI.
    pub authentication: Option<Authentication>,
    /// The part that the task needs.
    pub part: ResourcePart,
}

/// The part of an external resource that a task needs. The journal contains only this part.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum ResourcePart {
    /// An operation of an OpenAPI document: an [`Operation`](crate::openapi::Operation).
    OpenApiOperation {
        /// Its `operationId`.
        id: String,
    },
    /// A channel of an AsyncAPI document: a [`Channel`](asyncapi::Channel).
    AsyncApiChannel(Box<asyncapi::Query>),
    /// The whole definition of a function.
    Function,
    /// A whole JSON Schema.
    Schema,
}

impl ResourcePart {
    /// The result of the effect: this part of a `resource` that was read at `uri`, for a job that is pinned to the
    /// version `interpreter`. For a function, also the capabilities that a robot needs to run it.
    pub fn of(&self, resource: &[u8], uri: &str, interpreter: u32) -> Result<(Value, Vec<String>), ErrorObject> {
        let data = |value: serde_json::Result<Value>| match value {
            Ok(value) => Ok((value, Vec::new())),
            Err(error) => Err(error.to_string()),
        };
        let (title, part) = match self {
            Self::OpenApiOperation { id } => {
                let operation = crate::openapi::describe(resource, uri, id, interpreter).map_err(String::from);
                ("OpenAPI document not usable", operation.and_then(|operation| data(serde_json::to_value(operation))))
            }
            Self::AsyncApiChannel(query) => {
                let channel = asyncapi::describe(resource, query).map_err(String::from);
                ("AsyncAPI document not usable", channel.and_then(|channel| data(serde_json::to_value(channel))))
            }
            Self::Function => ("function not usable", super::foreign::read(resource)),
            Self::Schema => ("schema not usable", super::schema::read(resource).map(|schema| (schema, Vec::new()))),
        };
        part.map_err(|why| ErrorObject::standard("configuration", 400, title, format!("{uri}: {why}")))
    }
}

/// A child process (DSL reference, "Run").
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct ProcessRequest {
    /// What to run.
    pub program: Program,
    /// Arguments after the program's own.
    pub arguments: Redacted<Vec<String>>,
    /// Text for standard input; empty input if absent.
    pub stdin: Redacted<Option<String>>,
    /// Variables of the task, added to PATH, HOME, LANG and the three variables of Fleet.
    pub environment: Redacted<Pairs>,
    /// Shape of the result.
    pub returns: ProcessReturn,
    /// `false`: the task completes when the process has started; its result is its input.
    pub awaits: bool,
    /// How its output becomes text.
    #[serde(default, skip_serializing_if = "OutputEncoding::is_tolerant")]
    pub encoding: OutputEncoding,
}

/// The encoding of a process's output, unless that begins with a byte order mark.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum OutputEncoding {
    /// On Linux, all bytes are read as the job's interpreter has always read them. Windows treats it as unstated.
    #[default]
    Tolerant,
    /// UTF-8. Any other result is an error.
    Unstated,
    /// The one with this label.
    Stated(String),
}

impl OutputEncoding {
    /// The encoding that the task states.
    #[must_use]
    pub fn stated(&self) -> Option<fleet_text::Encoding> {
        match self {
            Self::Stated(label) => fleet_text::Encoding::named(label),
            Self::Tolerant | Self::Unstated => None,
        }
    }

    fn is_tolerant(&self) -> bool {
        *self == Self::Tolerant
    }
}

/// The program of a process.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Program {
    /// `/bin/sh -c COMMAND sh ARGUMENTS…`.
    Shell {
        /// The command line.
        command: String,
        /// Whether it runs with `-e`, `-u` and `pipefail`.
        #[serde(default, skip_serializing_if = "std::ops::Not::not")]
        is_strict: bool,
    },
    /// A command for a shell of Windows.
    WindowsShell {
        /// The shell.
        shell: crate::platform::WindowsShell,
        /// The command, which has no data.
        command: String,
        /// The positions of the arguments that are a number, a boolean or null, from 0. Their text is JSON.
        typed_arguments: Vec<usize>,
    },
    /// A script, run by an interpreter of the robot's machine.
    Script {
        /// The language.
        language: ScriptLanguage,
        /// The code.
        source: ScriptSource,
    },
    /// A container, run by the engine of the robot's machine.
    Container(Box<ContainerRequest>),
}

/// A container (DSL reference, "Container Process"). Its input, environment and result are in [`ProcessRequest`].
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ContainerRequest {
    /// Its image.
    pub image: String,
    /// Prefix of its name.
    pub name: Option<String>,
    /// A script for the shell in the image; without it the image's own program runs.
    pub command: Option<String>,
    /// Ports of the machine, each with the port of the container.
    pub ports: Pairs,
    /// Paths of the machine, each with the path in the container.
    pub volumes: Pairs,
    /// When to pull its image.
    pub pull: PullPolicy,
    /// Whether to remove the container after it has exited. A cancelled container is always removed.
    pub is_removed: bool,
    /// Time between its exit and its removal, milliseconds.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub removed_after_ms: Option<u64>,
}

/// When to pull the image of a container.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum PullPolicy {
    /// If the machine does not have it.
    #[default]
    IfNotPresent,
    /// Before each run.
    Always,
    /// Never.
    Never,
}

/// Language of a script.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum ScriptLanguage {
    /// CPython, `python3`.
    Python,
    /// Node.js, `node`.
    Js,
}

/// The code of a script.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum ScriptSource {
    /// In the workflow.
    Code(String),
    /// At a `file`, `http` or `https` URI, read when the effect runs.
    Uri {
        /// The URI.
        uri: Redacted<Uri>,
        /// Authentication for it.
        authentication: Option<Authentication>,
    },
}

/// Shape of the result of a process (`run.return`).
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum ProcessReturn {
    /// Standard output as text.
    #[default]
    Stdout,
    /// Standard error as text.
    Stderr,
    /// The exit code.
    Code,
    /// `{code, stdout, stderr}`.
    All,
    /// `null`.
    None,
}
