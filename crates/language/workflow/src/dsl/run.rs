//! `run`: a process, a container or another workflow.

use serde_json::{Map, Value};

use super::duration::{self, Duration};
use super::feature::Feature;
use super::fields::Fields;
use super::reader::{Form, Place, Reader};
use super::resource::{ExternalResource, read_resource};
use super::value::{boolean, literal_object, object, template, templates, text, word};
use crate::machine::effect::{ProcessReturn, PullPolicy};
use crate::platform::WindowsShell;

/// Runs a process, a container or another workflow.
#[derive(Clone, Debug, PartialEq)]
pub struct Run {
    /// What to run.
    pub target: RunTarget,
    /// Whether the task waits for the end (`await`).
    pub awaits: bool,
    /// Which part of the result the task returns (`return`).
    pub returns: ProcessReturn,
    /// The label of the encoding of its output (`metadata.fleet.encoding`).
    pub encoding: Option<String>,
}

/// What to run.
#[derive(Clone, Debug, PartialEq)]
pub enum RunTarget {
    /// A container.
    Container(Box<Container>),
    /// A script.
    Script(Script),
    /// A shell command.
    Shell(Shell),
    /// Another workflow.
    Workflow(SubWorkflow),
}

/// A container.
#[derive(Clone, Debug, PartialEq)]
pub struct Container {
    /// Image.
    pub image: String,
    /// Name; an expression or a literal.
    pub name: Option<String>,
    /// Shell script to run in the container. If absent, the image's own program runs.
    pub command: Option<String>,
    /// Ports of the host, each mapped to a port of the container.
    pub ports: Map<String, Value>,
    /// Paths of the host, each mapped to a path in the container.
    pub volumes: Map<String, Value>,
    /// Environment.
    pub environment: Map<String, Value>,
    /// Standard input.
    pub stdin: Option<String>,
    /// Arguments.
    pub arguments: Vec<String>,
    /// When it is removed.
    pub cleanup: Cleanup,
    /// When its image is fetched.
    pub pull_policy: PullPolicy,
}

/// When a container is removed.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub enum Cleanup {
    /// When it ends.
    Always,
    /// Never.
    #[default]
    Never,
    /// Some time after it ends.
    Eventually(Duration),
}

/// A script. Strings may contain expressions in `${ }`.
#[derive(Clone, Debug, PartialEq)]
pub struct Script {
    /// Language, such as `python` or `js`.
    pub language: String,
    /// The code or its location.
    pub code: ScriptCode,
    /// Standard input.
    pub stdin: Option<String>,
    /// Arguments.
    pub arguments: Vec<String>,
    /// Environment.
    pub environment: Map<String, Value>,
}

/// The code of a script or its location.
#[derive(Clone, Debug, PartialEq)]
pub enum ScriptCode {
    /// Defined in the workflow.
    Inline(String),
    /// In another file.
    Source(ExternalResource),
}

/// A shell command. Strings may contain expressions in `${ }`.
#[derive(Clone, Debug, PartialEq)]
pub struct Shell {
    /// The command line.
    pub command: String,
    /// `metadata.fleet.shell` of its task, unless that is `sh`.
    pub windows_shell: Option<WindowsShell>,
    /// Standard input.
    pub stdin: Option<String>,
    /// Arguments.
    pub arguments: Vec<String>,
    /// Environment.
    pub environment: Map<String, Value>,
}

/// Another workflow.
#[derive(Clone, Debug, PartialEq)]
pub struct SubWorkflow {
    /// Namespace.
    pub namespace: String,
    /// Name.
    pub name: String,
    /// Version, or `latest`.
    pub version: String,
    /// Its input; the task's input if absent.
    pub input: Option<Map<String, Value>>,
}

/// The version name that selects the latest release.
pub const LATEST: &str = "latest";

pub(super) fn read(fields: &mut Fields<'_>, reader: &mut Reader) -> Option<Run> {
    fields.required("run", reader, read_run)
}

fn read_run(place: &Place<'_>, reader: &mut Reader) -> Option<Run> {
    let what = "`run`";
    let mut fields = Fields::open(place, what, reader)?;
    let chosen = fields.exactly_one(&["container", "script", "shell", "workflow"], what, reader);
    let awaits = fields.optional("await", reader, boolean).unwrap_or(true);
    let returns = fields.optional("return", reader, |place, reader| {
        let words = [
            ("stdout", ProcessReturn::Stdout),
            ("stderr", ProcessReturn::Stderr),
            ("code", ProcessReturn::Code),
            ("all", ProcessReturn::All),
            ("none", ProcessReturn::None),
        ];
        word(place, reader, &words)
    });
    fields.finish(what, reader);
    let (key, place) = chosen?;
    let target = match key {
        "container" => read_container(&place, reader).map(Box::new).map(RunTarget::Container),
        "script" => read_script(&place, reader).map(RunTarget::Script),
        "shell" => read_shell(&place, reader).map(RunTarget::Shell),
        _ => read_sub_workflow(&place, reader).map(RunTarget::Workflow),
    };
    Some(Run { target: target?, awaits, returns: returns.unwrap_or_default(), encoding: None })
}

fn read_container(place: &Place<'_>, reader: &mut Reader) -> Option<Container> {
    reader.requires_interpreter(Feature::Containers);
    let what = "a container";
    let mut fields = Fields::open(place, what, reader)?;
    let image = fields.required("image", reader, template);
    let name = fields.optional("name", reader, template);
    let command = fields.optional("command", reader, read_command);
    let ports = fields.optional("ports", reader, literal_object).unwrap_or_default();
    let volumes = fields.optional("volumes", reader, literal_object).unwrap_or_default();
    let (stdin, arguments, environment) = reader.sending(|reader| read_surroundings(&mut fields, reader));
    let cleanup = fields.optional("lifetime", reader, read_lifetime).unwrap_or_default();
    let pull_policy = fields.optional("pullPolicy", reader, |place, reader| {
        let words =
            [("ifNotPresent", PullPolicy::IfNotPresent), ("always", PullPolicy::Always), ("never", PullPolicy::Never)];
        word(place, reader, &words)
    });
    fields.finish(what, reader);
    let pull_policy = pull_policy.unwrap_or_default();
    Some(Container {
        image: image?,
        name,
        command,
        ports,
        volumes,
        environment,
        stdin,
        arguments,
        cleanup,
        pull_policy,
    })
}

fn read_lifetime(place: &Place<'_>, reader: &mut Reader) -> Option<Cleanup> {
    let what = "the lifetime of a container";
    let mut fields = Fields::open(place, what, reader)?;
    let cleanup = fields.required("cleanup", reader, |place, reader| {
        word(place, reader, &[("always", "always"), ("never", "never"), ("eventually", "eventually")])
    });
    if cleanup == Some("eventually") {
        reader.requires_interpreter(Feature::EventualCleanup);
    }
    let after = fields.optional("after", reader, duration::read);
    match (cleanup, fields.has("after")) {
        (Some("eventually"), false) => reader.problem(place, "`cleanup: eventually` needs `after`"),
        (Some("always" | "never"), true) => reader.problem(place, "`after` requires `cleanup: eventually`"),
        _ => {}
    }
    fields.finish(what, reader);
    match cleanup? {
        "always" => Some(Cleanup::Always),
        "never" => Some(Cleanup::Never),
        _ => after.map(Cleanup::Eventually),
    }
}

fn read_script(place: &Place<'_>, reader: &mut Reader) -> Option<Script> {
    let what = "a script";
    let mut fields = Fields::open(place, what, reader)?;
    let language = fields.required("language", reader, |place, reader| {
        let language = text(place, reader)?;
        if !matches!(language.as_str(), "python" | "js") {
            reader.cannot_run(place, format!("scripts in `{language}`; use python or js"));
        }
        Some(language)
    });
    let code = fields.exactly_one(&["code", "source"], what, reader);
    let code = code.and_then(|(key, place)| match key {
        "code" => read_code(&place, Form::Script, reader).map(ScriptCode::Inline),
        _ => read_resource(&place, reader).map(ScriptCode::Source),
    });
    let (stdin, arguments, environment) = reader.sending(|reader| read_surroundings(&mut fields, reader));
    fields.finish(what, reader);
    Some(Script { language: language?, code: code?, stdin, arguments, environment })
}

/// Reads the input, arguments and environment of a process.
fn read_surroundings(
    fields: &mut Fields<'_>,
    reader: &mut Reader,
) -> (Option<String>, Vec<String>, Map<String, Value>) {
    let stdin = fields.optional("stdin", reader, template);
    let arguments = fields.optional("arguments", reader, templates).unwrap_or_default();
    (stdin, arguments, fields.optional("environment", reader, object).unwrap_or_default())
}

/// Reads code of another language. The compiler decides which `${ }` in it are expressions.
fn read_code(place: &Place<'_>, form: Form, reader: &mut Reader) -> Option<String> {
    let code = text(place, reader)?;
    if code.contains("${") {
        reader.note_expression(place, form, &code);
    }
    Some(code)
}

fn read_command(place: &Place<'_>, reader: &mut Reader) -> Option<String> {
    read_code(place, Form::Command, reader)
}

fn read_shell(place: &Place<'_>, reader: &mut Reader) -> Option<Shell> {
    let what = "a shell command";
    let mut fields = Fields::open(place, what, reader)?;
    let command = fields.required("command", reader, read_command);
    let (stdin, arguments, environment) = reader.sending(|reader| read_surroundings(&mut fields, reader));
    fields.finish(what, reader);
    Some(Shell { command: command?, windows_shell: None, stdin, arguments, environment })
}

fn read_sub_workflow(place: &Place<'_>, reader: &mut Reader) -> Option<SubWorkflow> {
    reader.requires_interpreter(Feature::SubWorkflows);
    let what = "`workflow`";
    let mut fields = Fields::open(place, what, reader)?;
    let namespace = fields.required("namespace", reader, text);
    let name = fields.required("name", reader, text);
    let version = fields.required("version", reader, text);
    let input = fields.optional("input", reader, object);
    fields.finish(what, reader);
    Some(SubWorkflow { namespace: namespace?, name: name?, version: version?, input })
}
