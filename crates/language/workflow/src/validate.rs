//! Reads a file and returns a valid [`Workflow`], or every problem of the file with its position.

pub mod credential;
mod data_flow;
mod event_order;
mod expression;
mod function;
pub mod lost_files;
mod places;
mod reference;
mod schema;
pub mod secret_hosts;
mod shell_use;
mod spelling;
mod tool;
mod windows_arguments;

use std::collections::BTreeSet;

use crate::dsl::authentication::{AuthenticationPolicy, AuthenticationReference, OAuth2Policy};
use crate::dsl::call::Call;
use crate::dsl::call::code::CodeCall;
use crate::dsl::call::function::{FunctionCall, Whereabouts, in_catalog, raw};
use crate::dsl::call::grpc::{GrpcCall, GrpcService};
use crate::dsl::call::mcp::McpTransport;
use crate::dsl::call::playbook::FUNCTIONS_SERVER;
use crate::dsl::call::state::{STATE, StateFunction};
use crate::dsl::call::tool::ToolCall;
use crate::dsl::data::{Export, Input, Output};
use crate::dsl::reader::Reader;
use crate::dsl::resource::{Endpoint, SchemaContent};
use crate::dsl::run::{RunTarget, ScriptCode};
use crate::dsl::task::{Task, TaskKind};
use crate::dsl::tools::TOOL_WORD;
use crate::dsl::{JQ, Workflow, read_workflow};
use crate::hosts;
use crate::machine::effect::HttpFiles;
use crate::platform::{Interpreter, PROGRAM_WORD, Platform, SH_WORD, calls_windows_tool};
use crate::problem::{Problem, Severity};
use crate::source::{self, Content, Node, SyntaxError, Tree};

/// A valid file.
#[derive(Clone, Debug, PartialEq)]
pub struct Parsed {
    /// The workflow.
    pub workflow: Workflow,
    /// One warning for each feature that this version does not support.
    pub warnings: Vec<Problem>,
    /// Warnings and explanations about parts that are valid, in the order of the file.
    pub notes: Vec<Problem>,
}

/// Reads and checks a file. `Err` holds all its problems in the order of the file, and at least one. A valid file also
/// gets warnings about likely mistakes.
pub fn parse(bytes: &[u8]) -> Result<Parsed, Vec<Problem>> {
    read(source::parse(bytes), true)
}

/// As [`parse`], but does not search for likely mistakes. That takes time, and only authors read its warnings.
pub fn parse_without_advice(bytes: &[u8]) -> Result<Parsed, Vec<Problem>> {
    read(source::parse(bytes), false)
}

/// Reads and checks a job definition: the JSON of an accepted file.
pub fn parse_definition(json: &[u8]) -> Result<Parsed, Vec<Problem>> {
    read(source::parse_definition(json), false)
}

fn read(tree: Result<Tree, SyntaxError>, is_for_author: bool) -> Result<Parsed, Vec<Problem>> {
    let tree = tree.map_err(|error| vec![problem(error)])?;
    let mut reader = Reader::new();
    for error in tree.errors {
        reader.problem_at(error.pointer, error.position, error.message);
    }
    let mut workflow = read_workflow(&tree.root, &mut reader);
    if let Some(workflow) = &mut workflow {
        crate::dsl::call::agent::add_functions(workflow, &mut reader);
    }
    let expressions = std::mem::take(&mut reader.expressions);
    // Another expression language is reported once, and not for each expression.
    let is_jq = uses_jq(&tree.root);
    if is_jq {
        expression::check(&expressions, &mut reader);
    }
    reference::check(&tree.root, &mut reader);
    if let Some(workflow) = &workflow {
        function::check(&tree.root, workflow, &mut reader);
        if is_for_author {
            secret_hosts::check(&tree.root, workflow, &mut reader);
        }
    }
    schema::check(&mut reader);
    crate::dsl::start::check(&tree.root, workflow.as_ref(), is_for_author, &mut reader);
    match workflow {
        Some(mut workflow) if !reader.has_problems() => {
            // The texts of code are no templates.
            let has_templates = is_jq && !workflow.has_code();
            if has_templates {
                places::check(&tree.root, &workflow, &expressions, &mut reader);
            }
            if has_templates && !workflow.document.fleet.is_lenient {
                data_flow::check(&workflow, &expressions, &mut reader);
                spelling::check(&tree.root, &workflow, &expressions, &mut reader);
            }
            workflow.refusals = std::mem::take(&mut reader.refusals);
            workflow.refusals.sort_by_key(|problem| (problem.line, problem.column));
            if is_for_author && !workflow.refusals.is_empty() {
                return Err(workflow.refusals);
            }

            if is_for_author && has_templates {
                credential::check(&tree.root, &workflow, &mut reader);
                expression::advise(&expressions, &mut reader);
                event_order::check(&tree.root, &workflow, &mut reader);
                lost_files::check(&tree.root, &workflow, &mut reader);
                tool::check(&tree.root, &tree.spellings, &workflow, &mut reader);
                windows_arguments::check(&tree.root, &workflow, &mut reader);
            }
            workflow.interpreter = reader.interpreter;
            workflow.unsupported = std::mem::take(&mut reader.unsupported);
            workflow.unsupported.sort_by_key(|problem| (problem.line, problem.column));
            let mut warnings = workflow.unsupported.clone();
            warnings.iter_mut().for_each(|warning| warning.severity = Severity::Warning);
            let mut notes = std::mem::take(&mut reader.notes);
            notes.sort_by_key(|note| (note.line, note.column));
            Ok(Parsed { workflow, warnings, notes })
        }
        _ => Err(reader.take_problems()),
    }
}

/// Whether the expressions of a file are in jq.
fn uses_jq(root: &Node) -> bool {
    let language = root.get("evaluate").and_then(|evaluate| evaluate.get("language"));
    language.is_none_or(|language| matches!(&language.content, Content::Text(text) if text == JQ))
}

/// The features of a workflow that this version does not support. `parse` reports them as warnings; `submit` refuses
/// the workflow.
pub fn unsupported(workflow: &Workflow) -> Vec<Problem> {
    workflow.unsupported.clone()
}

/// Maximum number of hosts in the needs of a workflow. A workflow that calls more is placed as if none were known.
const HOSTS_MAX: usize = 16;

/// The prefix of the capability to use a secret: `secret:NAME`.
pub const SECRET_WORD: &str = "secret:";

/// The prefix of the capability of a robot that has a named folder: `folder:NAME`.
pub const FOLDER_WORD: &str = "folder:";

/// The capability to read files of the robot at `file:` addresses. Only policies restrict it; every robot fits.
pub const FILE_WORD: &str = "file";

/// The capability to call hosts that the needs do not name. Every policy for a host applies to it; every robot fits.
pub const ANY_HOST_WORD: &str = "unknown-hosts";

/// The capability to use the graphs of the site. Every robot fits, and a job with it stays at its site.
pub const GRAPH_WORD: &str = crate::dsl::call::graph::GRAPH;

/// The capabilities that a robot needs to run the whole workflow, sorted: `container`, `file`, `graph`, `http`, `kafka`, `script:js`,
/// `script:python`, `shell`, `secret:NAME` for each secret and connection, `tool:NAME` for each tool server of the robot, and
/// `http:HOST` for each host written literally in the file. `unknown-hosts` stands for all others. [`crate::platform`] has those
/// for operating systems and interpreters.
pub fn needs(workflow: &Workflow) -> Vec<String> {
    let mut needs = Needs::new(workflow);
    needs.schemas(workflow.input.as_ref(), workflow.output.as_ref(), None);
    workflow.callable_tasks().into_iter().for_each(|task| needs.task(task));
    needs.found.extend(workflow.document.fleet.platform.map(|platform| platform.word().to_owned()));
    needs.found.extend(workflow.document.fleet.folders.iter().map(|name| format!("{FOLDER_WORD}{name}")));
    needs.capabilities(&workflow.components.secrets)
}

/// The capabilities that a robot needs to run these tasks with these secrets.
pub(crate) fn needs_of(workflow: &Workflow, tasks: Vec<&Task>, secrets: &[String]) -> Vec<String> {
    let mut needs = Needs::new(workflow);
    tasks.into_iter().for_each(|task| needs.task(task));
    needs.capabilities(secrets)
}

/// Collects the capabilities that a workflow needs.
struct Needs<'a> {
    workflow: &'a Workflow,
    found: BTreeSet<String>,
    hosts: BTreeSet<String>,
    /// Whether a command is written for `sh`, or starts a program that may exist only on Linux.
    has_sh: bool,
}

impl<'a> Needs<'a> {
    fn new(workflow: &'a Workflow) -> Self {
        Self { workflow, found: BTreeSet::new(), hosts: BTreeSet::new(), has_sh: false }
    }

    /// The capabilities found so far, and those for these secrets.
    fn capabilities(self, secrets: &[String]) -> Vec<String> {
        let Needs { mut found, hosts, has_sh, .. } = self;
        if has_sh
            && !found.contains(Platform::Windows.word())
            && found.iter().any(|need| need.starts_with(PROGRAM_WORD) || need.starts_with("script:"))
        {
            found.insert(SH_WORD.to_owned());
        }
        found.extend(secrets.iter().map(|name| format!("{SECRET_WORD}{name}")));
        if hosts.len() <= HOSTS_MAX {
            found.extend(hosts);
        } else {
            found.insert(ANY_HOST_WORD.to_owned());
        }
        found.into_iter().collect()
    }

    /// Adds the needs of schemas in other files.
    fn schemas(&mut self, input: Option<&Input>, output: Option<&Output>, export: Option<&Export>) {
        let schemas = [
            input.and_then(|input| input.schema.as_ref()),
            output.and_then(|output| output.schema.as_ref()),
            export.and_then(|export| export.schema.as_ref()),
        ];
        for schema in schemas.into_iter().flatten() {
            if let SchemaContent::Resource(resource) = &schema.content {
                self.file(&resource.endpoint);
            }
        }
    }

    fn task(&mut self, task: &Task) {
        self.found.extend(calls_windows_tool(self.workflow, task).then(|| Platform::Windows.word().to_owned()));
        self.connection(task);
        self.schemas(task.input.as_ref(), task.output.as_ref(), task.export.as_ref());
        let each = match &task.kind {
            TaskKind::Listen(listen) => listen.foreach.as_ref(),
            TaskKind::Call(Call::AsyncApi(call)) => call.foreach(),
            _ => None,
        };
        if let Some(each) = each {
            self.schemas(None, each.output.as_ref(), each.export.as_ref());
        }
        match &task.kind {
            TaskKind::Call(Call::Http(call)) => {
                self.endpoint(&call.endpoint);
                let has_file = call.send_file.is_some() || call.save_to.is_some();
                self.found.extend(has_file.then(|| HttpFiles::CAPABILITY.to_owned()));
            }
            TaskKind::Call(Call::OpenApi(call)) => {
                // The address of the API is in its document, which has not been read yet.
                self.unknown_host();
                self.endpoint(&call.document.endpoint);
                self.token_host(call.authentication.as_ref());
            }
            TaskKind::Call(Call::Grpc(call)) => self.grpc(call),
            TaskKind::Call(Call::Mcp(call)) => self.transport(&call.transport),
            TaskKind::Call(Call::Tool(call)) if call.server == FUNCTIONS_SERVER => {
                self.found.extend((call.tool == GRAPH_WORD).then(|| GRAPH_WORD.to_owned()));
                self.found.extend(StateFunction::named(&call.tool).map(|_| STATE.to_owned()));
            }
            TaskKind::Call(Call::Tool(call)) if call.is_connector() => self.connector(call),
            TaskKind::Call(Call::Tool(call)) => self.tool_server(&call.server),
            TaskKind::Call(Call::Code(call)) => self.code(call),
            TaskKind::Call(Call::List(_) | Call::Log(_) | Call::Step(_)) => {}
            TaskKind::Call(Call::A2a(call)) => {
                // The address of the agent is in its card, which has not been read yet.
                if call.agent_card.is_some() {
                    self.unknown_host();
                }
                let card = call.agent_card.as_ref().map(|card| &card.endpoint);
                card.or(call.server.as_ref()).into_iter().for_each(|endpoint| self.endpoint(endpoint));
            }
            TaskKind::Call(Call::AsyncApi(call)) => {
                if call.protocol.as_deref() == Some("kafka") {
                    self.found.insert("kafka".to_owned());
                }
                self.endpoint(&call.document.endpoint);
                self.token_host(call.authentication.as_ref());
            }
            TaskKind::Call(Call::Approval(call)) => {
                if let Some(SchemaContent::Resource(resource)) = call.form.as_ref().map(|form| &form.content) {
                    self.file(&resource.endpoint);
                }
            }
            TaskKind::Call(Call::Function(call)) => self.function(call),
            TaskKind::Run(run) => self.run(&run.target),
            TaskKind::Do(_) | TaskKind::Emit(_) | TaskKind::For(_) | TaskKind::Fork(_) | TaskKind::Listen(_) => {}
            TaskKind::Raise(_) | TaskKind::Set(_) | TaskKind::Switch(_) | TaskKind::Try(_) | TaskKind::Wait(_) => {}
        }
    }

    fn run(&mut self, target: &RunTarget) {
        match target {
            RunTarget::Shell(shell) => {
                self.found.insert("shell".to_owned());
                self.found.extend(shell.windows_shell.map(|_| Platform::Windows.word().to_owned()));
                self.has_sh |= shell.windows_shell.is_none();
            }
            RunTarget::Script(script) => {
                let interpreter = if script.language == "python" { Interpreter::Python } else { Interpreter::Node };
                self.has_sh |= shell_use::in_script(interpreter, &script.code);

                // With its own `PATH`, it may find an interpreter that the robot does not see.
                if !script.environment.contains_key("PATH") {
                    self.found.insert(interpreter.word().to_owned());
                }
                self.found.insert(format!("script:{}", script.language));
                if let ScriptCode::Source(source) = &script.code {
                    self.file(&source.endpoint);
                }
            }
            RunTarget::Container(_) => drop(self.found.insert("container".to_owned())),
            RunTarget::Workflow(_) => {}
        }
    }

    fn endpoint(&mut self, endpoint: &Endpoint) {
        self.found.insert("http".to_owned());
        self.host(&endpoint.uri);
        self.token_host(endpoint.authentication.as_ref());
    }

    fn transport(&mut self, transport: &McpTransport) {
        match transport {
            McpTransport::Http { endpoint, .. } => self.endpoint(endpoint),
            McpTransport::Stdio { .. } => {
                self.found.insert("shell".to_owned());
                self.has_sh = true;
            }
        }
    }

    fn tool_server(&mut self, name: &str) {
        match self.workflow.document.fleet.tool_server(name).transport {
            Some(transport) => self.transport(&transport),
            None if name == STATE && self.workflow.document.fleet.tools.iter().all(|own| own.name != STATE) => {
                self.found.insert(STATE.to_owned());
            }
            None => drop(self.found.insert(format!("{TOOL_WORD}{name}"))),
        }
    }

    fn connection(&mut self, task: &Task) {
        let Some(name) = task.connection() else { return };
        self.found.insert(format!("{SECRET_WORD}{name}"));
        // Only the site knows its hosts, even if the task names one.
        if !matches!(&task.kind, TaskKind::Call(Call::Tool(call)) if !call.is_connector()) {
            self.unknown_host();
        }
    }

    fn connector(&mut self, call: &ToolCall) {
        self.found.insert("http".to_owned());
        let declares_files = self.workflow.document.fleet.tools.iter().any(|server| server.name == "files");
        if declares_files || call.operation().is_some_and(|operation| operation.uses_files(&call.arguments)) {
            self.found.insert(HttpFiles::CAPABILITY.to_owned());
        }
    }

    /// Code may use all servers and connections that its workflow declares.
    fn code(&mut self, call: &CodeCall) {
        for name in &self.workflow.document.fleet.connections {
            self.found.extend([format!("{SECRET_WORD}{name}"), "http".to_owned(), ANY_HOST_WORD.to_owned()]);
        }
        self.found.insert(call.capability().to_owned());
        if call.image.is_none() {
            self.found.insert(Interpreter::from(call.language).word().to_owned());
            self.has_sh |= shell_use::in_code(call);
        }
        let declared = self.workflow.document.fleet.tools.iter().map(|server| &server.name);
        call.tools.iter().chain(declared).for_each(|name| self.tool_server(name));
    }

    fn grpc(&mut self, call: &GrpcCall) {
        self.found.insert("http".to_owned());
        let GrpcService { host, authentication, .. } = &call.service;
        self.host(&format!("http://{host}"));
        self.token_host(authentication.as_ref());
        self.host(&call.proto.endpoint.uri);
        self.local_file(&call.proto.endpoint.uri);
        self.token_host(call.proto.endpoint.authentication.as_ref());
    }

    /// Adds the host of a function's file. The needs of the function itself are only known once the file has been read.
    fn function(&mut self, call: &FunctionCall) {
        let file = match call.whereabouts() {
            Whereabouts::Own(_) | Whereabouts::Fleet { .. } => return,
            Whereabouts::File(address) => Endpoint { uri: raw(address), authentication: None },
            Whereabouts::Catalog { catalog, name, version } => {
                let Some(catalog) = self.workflow.components.catalogs.get(catalog) else { return };
                Endpoint {
                    uri: in_catalog(&catalog.uri, name, version),
                    authentication: catalog.authentication.clone(),
                }
            }
        };
        self.unknown_host();
        self.file(&file);
    }

    /// Adds the needs of reading a file, which may be on the robot. An expression may give either kind of address.
    fn file(&mut self, file: &Endpoint) {
        self.local_file(&file.uri);
        if !file.uri.starts_with("file:") {
            self.endpoint(file);
        }
    }

    /// Adds [`FILE_WORD`] unless `uri` is certainly a network address. Parsers accept many spellings of `file:`.
    fn local_file(&mut self, uri: &str) {
        if !hosts::is_http(uri) {
            self.found.insert(FILE_WORD.to_owned());
        }
    }

    /// Adds the host that issues the access token.
    fn token_host(&mut self, authentication: Option<&AuthenticationReference>) {
        let policy = authentication.and_then(|authentication| self.workflow.authentication_policy(authentication));
        if let Some(AuthenticationPolicy::OAuth2(OAuth2Policy::Inline(properties)))
        | Some(AuthenticationPolicy::Oidc(OAuth2Policy::Inline(properties))) = policy
            && let Some(authority) = &properties.authority
        {
            self.host(authority);
        }
    }

    fn host(&mut self, uri: &str) {
        match hosts::literal(uri) {
            Some(host) => drop(self.hosts.insert(format!("http:{host}"))),
            None if uri.starts_with("file:") => {}
            None => self.unknown_host(),
        }
    }

    fn unknown_host(&mut self) {
        self.found.insert(ANY_HOST_WORD.to_owned());
    }
}

fn problem(error: SyntaxError) -> Problem {
    Problem::new(error.pointer, error.position, Severity::Error, error.message)
}
