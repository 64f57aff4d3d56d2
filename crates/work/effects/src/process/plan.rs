//! Turns a request of the workflow language into a launch for a guard.

use std::path::{Path, PathBuf};

use fleet_core::BootInstant;
use fleet_core::limits::PROCESS_OUTPUT_BYTES_MAX;
use fleet_effect_api::Workplace;
use fleet_tool_api::reserved::JOB_FOLDER_VARIABLE;
use fleet_workflow::machine::effect::{OutputEncoding, ProcessRequest, ProcessReturn, Program, ScriptLanguage};
use fleet_workflow::machine::event::ErrorObject;
use fleet_workflow::platform::Interpreter;

use super::{container, windows_shell};
use crate::effects::Options;
use crate::guard::protocol::{Launch, Script, ScriptStart, Stream};
use crate::platform;
use crate::sandbox::Confinement;

/// Variables that identify the effect. Tasks cannot set them.
pub(super) const KEY_VARIABLE: &str = "FLEET_EFFECT_KEY";
pub(super) const JOB_VARIABLE: &str = "FLEET_JOB_ID";
const NODE_VARIABLE: &str = "FLEET_NODE";

/// The identity of an effect, which the child finds in its environment.
pub(crate) struct EffectIdentity<'a> {
    /// The effect's key.
    pub(crate) key: &'a str,
    /// The job's id.
    pub(crate) job: &'a str,
    /// The node's name.
    pub(crate) node_name: &'a str,
    /// The job's folder, if it has one.
    pub(crate) workplace: Option<&'a Workplace>,
}

impl EffectIdentity<'_> {
    /// The working directory of the child.
    pub(super) fn work_dir(&self, options: &Options) -> Option<PathBuf> {
        self.workplace.map(|workplace| workplace.folder.clone()).or_else(|| options.work_dir.clone())
    }

    /// The sandbox of the child.
    fn confinement(&self, options: &Options) -> Option<Confinement> {
        let sandbox = options.sandbox.as_ref()?;
        sandbox.confinement(sandbox.walls(self.workplace?))
    }
}

/// The program of a tool server.
#[derive(Clone, Copy)]
pub(crate) struct Server<'a> {
    /// The program: a path, or a name that is searched in `PATH`.
    pub(crate) command: &'a str,
    /// Arguments.
    pub(crate) arguments: &'a [String],
    /// Variables of the task.
    pub(crate) environment: &'a [(String, String)],
}

/// The launch of a tool server whose input begins with `opening`.
pub(crate) fn launch_server(
    options: &Options,
    identity: &EffectIdentity<'_>,
    server: Server<'_>,
    opening: String,
    lease_end: BootInstant,
) -> Result<Launch, ErrorObject> {
    check(server.arguments)?;
    if cfg!(windows) {
        let program = options.environment.find(server.command).unwrap_or_else(|| server.command.into());
        windows_shell::check_batch_file(&program, server.arguments, server.environment)?;
    }
    let confinement = identity.confinement(options);
    Ok(Launch {
        program: server.command.to_owned(),
        script: None,
        arguments: server.arguments.to_vec(),
        environment: environment(options, identity, server.environment, confinement.is_some())?,
        work_dir: identity.work_dir(options),
        stdin: opening,
        has_temporary_dir: false,
        keeps_stdin: true,
        captures: true,
        encoding: OutputEncoding::Tolerant,
        results: vec![Stream::Stdout],
        output_bytes_max: PROCESS_OUTPUT_BYTES_MAX,
        lease_end,
        limits: options.limits,
        is_background: true,
        user: options.user.clone(),
        confinement,
        removal: None,
    })
}

/// The launch for `request`. `found` is the code of a script, or the client of the container engine.
pub(crate) fn launch(
    options: &Options,
    identity: &EffectIdentity<'_>,
    request: &ProcessRequest,
    found: Option<String>,
    lease_end: BootInstant,
) -> Result<Launch, ErrorObject> {
    let mut arguments = request.arguments.expose().clone();
    let mut variables = request.environment.expose().clone();

    let (program, script) = match &request.program {
        Program::Shell { command, is_strict } => {
            require_linux("commands for `sh`")?;
            if *is_strict {
                check_subscripts(command, arguments.iter().chain(variables.iter().map(|(_, value)| value)))?;
            }
            let (shell, settings) = if *is_strict { strict_shell() } else { ("/bin/sh", &[][..]) };
            arguments.splice(..0, settings.iter().chain(&["-c", command, "sh"]).map(|word| (*word).to_owned()));
            (shell.to_owned(), None)
        }
        Program::WindowsShell { shell, command, typed_arguments } => {
            let (program, script) =
                windows_shell::script(*shell, command, typed_arguments, &mut arguments, &mut variables)?;
            // The task's own `PATH` is for the programs of its command, and may lack the shell.
            let path = options.environment.find(program).unwrap_or_else(|| program.into());
            (path.to_string_lossy().into_owned(), Some(script))
        }
        Program::Container(container) => {
            let engine = found.unwrap_or_default();
            return container::launch(options, identity, request, container, engine, lease_end);
        }
        Program::Script { language, .. } => {
            let (interpreter, suffix) = match language {
                ScriptLanguage::Python => (Interpreter::Python, ".py"),
                ScriptLanguage::Js => (Interpreter::Node, ".js"),
            };
            let start = ScriptStart::AfterOptions(Vec::new());
            (
                program_of(interpreter).to_owned(),
                Some(Script { suffix: suffix.to_owned(), code: found.unwrap_or_default(), start }),
            )
        }
    };
    check(&arguments)?;

    let confinement = identity.confinement(options);
    let mut environment = environment(options, identity, &variables, confinement.is_some())?;
    if matches!(request.program, Program::WindowsShell { .. }) {
        windows_shell::remove_python_default(&mut environment, &variables);
    }

    Ok(Launch {
        program,
        script,
        arguments,
        environment,
        work_dir: identity.work_dir(options),
        stdin: request.stdin.expose().clone().unwrap_or_default(),
        has_temporary_dir: false,
        keeps_stdin: false,
        captures: request.awaits,
        encoding: request.encoding.clone(),
        results: results(request.returns),
        output_bytes_max: PROCESS_OUTPUT_BYTES_MAX,
        lease_end,
        limits: options.limits,
        is_background: true,
        user: options.user.clone(),
        confinement,
        removal: None,
    })
}

/// A shell with `pipefail`, and its options. The `dash` of many systems lacks it, and its `echo` changes backslashes in a value.
fn strict_shell() -> (&'static str, &'static [&'static str]) {
    match Path::new("/bin/bash").exists() {
        true => ("/bin/bash", &["--posix", "--norc", "-euo", "pipefail"]),
        false => ("/bin/sh", &["-euo", "pipefail"]),
    }
}

/// Refuses a value such as `a[$(cmd)]` if `command` has arithmetic, where `bash` would run the part in brackets.
fn check_subscripts<'a>(command: &str, mut values: impl Iterator<Item = &'a String>) -> Result<(), ErrorObject> {
    let calculates = ["((", "[[", "$[", "let ", "declare ", "typeset "].iter().any(|word| command.contains(word));
    let has_code =
        |value: &String| value.split_once('[').is_some_and(|(_, rest)| rest.contains("$(") || rest.contains('`'));
    if calculates && values.any(has_code) {
        let detail =
            "a value has a command in brackets, which the shell would run in a calculation: pass it in `stdin`";
        return Err(wrong("unsafe for the shell", detail.to_owned()));
    }
    Ok(())
}

/// The name of the program of `interpreter` on this system.
pub fn program_of(interpreter: Interpreter) -> &'static str {
    match interpreter {
        Interpreter::Python => platform::PYTHON,
        Interpreter::Node => "node",
    }
}

/// Refuses `what` on Windows. Placement cannot see the tasks of functions in other files, or those that code makes.
pub(super) fn require_linux(what: &str) -> Result<(), ErrorObject> {
    if !cfg!(windows) {
        return Ok(());
    }
    let detail = format!("{what} do not run on Windows: set `platform: linux` in `metadata.fleet` of the workflow");
    Err(wrong("wrong platform", detail))
}

/// The output streams that are the result of a task.
pub(super) fn results(returns: ProcessReturn) -> Vec<Stream> {
    match returns {
        ProcessReturn::Stdout => vec![Stream::Stdout],
        ProcessReturn::Stderr => vec![Stream::Stderr],
        ProcessReturn::All => vec![Stream::Stdout, Stream::Stderr],
        ProcessReturn::Code | ProcessReturn::None => Vec::new(),
    }
}

fn check(arguments: &[String]) -> Result<(), ErrorObject> {
    match arguments.iter().any(|argument| argument.contains('\0')) {
        // The message does not contain the argument, which may have a secret.
        true => Err(wrong("invalid argument", "an argument has a NUL character".to_owned())),
        false => Ok(()),
    }
}

/// The machine's part of the environment.
pub(super) fn base_environment(options: &Options) -> Vec<(String, String)> {
    let base = &options.environment;
    let home = options.user.as_ref().map_or(&base.home, |user| &user.home);
    let common = [("PATH", &base.path), ("HOME", home), ("LANG", &base.lang)];
    common
        .into_iter()
        .map(|(name, value)| (name.to_owned(), value.clone()))
        .chain(platform::system_variables())
        .collect()
}

/// The same for a child in the sandbox, whose guard gives it another `HOME` and temporary folder.
pub(super) fn confined_environment(options: &Options) -> Vec<(String, String)> {
    let mut variables = base_environment(options);
    variables.retain(|(name, _)| !["HOME", "TMP", "TEMP"].contains(&name.as_str()));
    variables.extend(user_libraries(options));
    variables
}

/// The variable with which Python finds the libraries of `pip install --user`, if there are any, although `HOME` has changed.
pub(super) fn user_libraries(options: &Options) -> Option<(String, String)> {
    let base = Path::new(&options.environment.home).join(".local");
    let has_libraries = options.user.is_none() && base.join("lib").is_dir();
    has_libraries.then(|| ("PYTHONUSERBASE".to_owned(), base.display().to_string()))
}

/// The complete environment. Variables of the task replace those of the machine; the identity replaces both.
pub(super) fn environment(
    options: &Options,
    identity: &EffectIdentity<'_>,
    own: &[(String, String)],
    is_confined: bool,
) -> Result<Vec<(String, String)>, ErrorObject> {
    let mut variables = if is_confined { confined_environment(options) } else { base_environment(options) };
    let is_same =
        |known: &str, name: &str| if cfg!(windows) { known.eq_ignore_ascii_case(name) } else { known == name };
    let mut set = |name: &str, value: &str| match variables.iter_mut().find(|(known, _)| is_same(known, name)) {
        Some((_, current)) => value.clone_into(current),
        None => variables.push((name.to_owned(), value.to_owned())),
    };
    for (name, value) in own {
        if name.is_empty() || name.contains(['=', '\0']) || value.contains('\0') {
            let detail =
                format!("cannot set the variable {name:?}: its name is empty or has `=`, or it has a NUL character");
            return Err(wrong("invalid environment", detail));
        }
        set(name, value);
    }
    for (name, value) in
        [(KEY_VARIABLE, identity.key), (JOB_VARIABLE, identity.job), (NODE_VARIABLE, identity.node_name)]
    {
        set(name, value);
    }
    if let Some(workplace) = identity.workplace {
        set(JOB_FOLDER_VARIABLE, &workplace.folder.to_string_lossy());
    }
    Ok(variables)
}

pub(super) fn wrong(title: &str, detail: String) -> ErrorObject {
    ErrorObject::standard("configuration", 400, title, detail)
}

#[cfg(test)]
#[cfg(unix)]
mod tests {
    use fleet_workflow::machine::effect::ScriptSource;

    use super::*;

    const ACTOR: EffectIdentity<'_> = EffectIdentity { key: "j/p", job: "j", node_name: "n", workplace: None };

    fn request(program: Program, environment: &[(&str, &str)]) -> ProcessRequest {
        ProcessRequest {
            program,
            arguments: vec!["a b".to_owned()].into(),
            stdin: None.into(),
            environment: environment
                .iter()
                .map(|(name, value)| ((*name).to_owned(), (*value).to_owned()))
                .collect::<Vec<_>>()
                .into(),
            returns: ProcessReturn::Stdout,
            awaits: true,
            encoding: Default::default(),
        }
    }

    fn plan(request: &ProcessRequest) -> Result<Launch, ErrorObject> {
        launch(&Options::default(), &ACTOR, request, Some("print(1)".to_owned()), BootInstant::default())
    }

    #[test]
    fn shell_gets_command_and_arguments() {
        let launch = plan(&request(Program::Shell { command: "echo $1".to_owned(), is_strict: false }, &[])).unwrap();
        assert_eq!(launch.program, "/bin/sh");
        assert_eq!(launch.arguments, ["-c", "echo $1", "sh", "a b"]);
        assert_eq!(launch.script, None);
    }

    #[test]
    fn strict_shell_ends_at_a_failure_and_runs_no_value() {
        let strictly = |command: &str, value: &str| {
            plan(&request(Program::Shell { command: command.to_owned(), is_strict: true }, &[("N", value)]))
        };
        for (command, succeeds) in
            [("false; true", false), ("false | true", false), ("echo $NONE", false), ("echo $((N))", true)]
        {
            let launch = strictly(command, "1").unwrap();
            let output =
                std::process::Command::new(launch.program).args(launch.arguments).envs(launch.environment).output();
            assert_eq!(output.unwrap().status.success(), succeeds, "{command}");
        }
        assert!(strictly("echo $((N + 1))", "N[$(echo 1)]").is_err());
        assert!(strictly("echo \"$N\"", "N[$(echo 1)]").is_ok());
    }

    #[test]
    fn script_gets_a_file_before_its_arguments() {
        let source = ScriptSource::Code(String::new());
        let launch = plan(&request(Program::Script { language: ScriptLanguage::Python, source }, &[])).unwrap();
        assert_eq!((launch.program.as_str(), launch.arguments.as_slice()), ("python3", &["a b".to_owned()][..]));
        assert_eq!(launch.script.unwrap().code, "print(1)");
    }

    #[test]
    fn task_can_set_all_variables_but_the_identity() {
        let own = [("LANG", "de_DE.UTF-8"), ("FLEET_JOB_ID", "forged"), ("X", "1")];
        let launch = plan(&request(Program::Shell { command: String::new(), is_strict: false }, &own)).unwrap();
        let names: Vec<_> = launch.environment.iter().map(|(name, value)| format!("{name}={value}")).collect();
        assert_eq!(
            names,
            [
                "PATH=/usr/local/bin:/usr/bin:/bin",
                "HOME=/",
                "LANG=de_DE.UTF-8",
                "FLEET_JOB_ID=j",
                "X=1",
                "FLEET_EFFECT_KEY=j/p",
                "FLEET_NODE=n"
            ]
        );
        let invalid = ProcessRequest {
            arguments: vec!["secret\0".to_owned()].into(),
            ..request(Program::Shell { command: String::new(), is_strict: false }, &[])
        };
        assert!(!format!("{:?}", plan(&invalid).unwrap_err()).contains("secret"));
        for bad in [("", "x"), ("A=B", "x"), ("A", "x\0")] {
            assert!(plan(&request(Program::Shell { command: String::new(), is_strict: false }, &[bad])).is_err());
        }
    }
}
