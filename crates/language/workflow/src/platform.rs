//! The operating system and the interpreters that a workflow needs, and the capabilities that say so.

use serde::{Deserialize, Serialize};

use crate::dsl::Workflow;
use crate::dsl::call::Call;
use crate::dsl::call::code::{CodeCall, CodeLanguage};
use crate::dsl::run::{Run, RunTarget};
use crate::dsl::task::{Task, TaskKind};

/// The tools of the standard server `desktop` that exist only on Windows. `snapshot` is left out, because an operator's
/// own server named `desktop` may well have such a tool, and its workflows must keep running on Linux.
const CONTROL_TOOLS: [&str; 7] = [
    "checkControl",
    "clickControl",
    "findControls",
    "readControl",
    "selectInControl",
    "typeInControl",
    "waitForControl",
];

/// The prefix of the capability of a [`Platform`]. Robots of earlier releases run on Linux, and do not report it.
pub const PLATFORM_WORD: &str = "platform:";

/// The prefix of the capability of an [`Interpreter`]. Every robot fits, unless it reports [`Interpreter::missing_word`].
pub const PROGRAM_WORD: &str = "program:";

/// Among other needs with that prefix: the job may also have commands for `sh`. Without any, `shell` already says so.
pub const SH_WORD: &str = "program:sh";

/// What a Windows robot reports instead of `shell`. So the leader of an earlier release gives it no command for `sh`.
pub const WINDOWS_SHELL_WORD: &str = "shell:windows";

/// An operating system.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Platform {
    /// Linux.
    Linux,
    /// Windows.
    Windows,
}

impl Platform {
    /// That of this program.
    pub const OWN: Self = if cfg!(windows) { Self::Windows } else { Self::Linux };

    /// Its capability.
    pub const fn word(self) -> &'static str {
        match self {
            Self::Linux => "platform:linux",
            Self::Windows => "platform:windows",
        }
    }
}

/// A shell of Windows.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum WindowsShell {
    /// `cmd.exe`.
    Cmd,
    /// Windows PowerShell.
    PowerShell,
}

/// A program that runs scripts and workflows as code.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Interpreter {
    /// Python.
    Python,
    /// Node.js.
    Node,
}

impl Interpreter {
    /// All of them.
    pub const ALL: [Self; 2] = [Self::Python, Self::Node];

    /// The capability that a job needs.
    pub const fn word(self) -> &'static str {
        match self {
            Self::Python => "program:python",
            Self::Node => "program:node",
        }
    }

    /// What a robot reports that does not find it.
    pub const fn missing_word(self) -> &'static str {
        match self {
            Self::Python => "no-python",
            Self::Node => "no-node",
        }
    }
}

impl From<CodeLanguage> for Interpreter {
    fn from(language: CodeLanguage) -> Self {
        match language {
            CodeLanguage::Python => Self::Python,
            CodeLanguage::TypeScript => Self::Node,
        }
    }
}

/// Whether a job with these `needs` is known to have no command for `sh`. Jobs of earlier releases never are.
pub fn is_free_of_sh(needs: &[String]) -> bool {
    let has = |word: &str| needs.iter().any(|need| need == word);
    has(Platform::Windows.word()) || !has(SH_WORD) && needs.iter().any(|need| need.starts_with(PROGRAM_WORD))
}

/// Whether `need` only helps to choose a robot, so that it can be left out for a leader of an earlier release.
pub fn is_dispensable(need: &str) -> bool {
    need.starts_with(PROGRAM_WORD)
}

/// Whether `argument` is written like a parameter of PowerShell: `-Name` or `-Name:value`.
pub fn looks_like_parameter(argument: &str) -> bool {
    let name = argument.strip_prefix('-').and_then(|rest| rest.split(':').next()).unwrap_or_default();
    name.starts_with(char::is_alphabetic) && name.chars().all(|sign| sign.is_alphanumeric() || sign == '_')
}

/// Whether `task` is a command for `sh`.
pub(crate) fn is_for_sh(task: &Task) -> bool {
    let TaskKind::Run(Run { target: RunTarget::Shell(shell), .. }) = &task.kind else { return false };
    shell.windows_shell.is_none()
}

/// Whether `task` calls a tool of the robot that exists only on Windows.
pub(crate) fn calls_windows_tool(workflow: &Workflow, task: &Task) -> bool {
    let settings = &workflow.document.fleet;
    let uses_controls = match &task.kind {
        TaskKind::Call(Call::Tool(call)) => call.server == "desktop" && CONTROL_TOOLS.contains(&call.tool.as_str()),
        // Code may name a tool without calling it, so its own platform or image decides first.
        TaskKind::Call(Call::Code(call)) => {
            settings.platform.is_none() && call.image.is_none() && names_control_tool(call)
        }
        _ => false,
    };
    uses_controls && settings.tool_server("desktop").transport.is_none()
}

/// Whether the code may use the standard server, and has a name such as `"desktop.readControl"` in quotes.
fn names_control_tool(call: &CodeCall) -> bool {
    let texts = call.files.values().flat_map(|source| source.split(['"', '\'', '`']));
    call.tools.iter().any(|server| server == "desktop")
        && texts.filter_map(|text| text.strip_prefix("desktop.")).any(|tool| CONTROL_TOOLS.contains(&tool))
}

/// The first call of a tool for Windows in a workflow that also needs Linux, and the message for it.
pub(crate) fn tool_conflict(workflow: &Workflow) -> Option<(&Task, &'static str)> {
    let tasks = workflow.callable_tasks();
    let call = tasks.iter().copied().find(|task| calls_windows_tool(workflow, task))?;
    let message = match workflow.document.fleet.platform {
        Some(Platform::Linux) => "this tool needs Windows, but the workflow has `platform: linux`",
        None if tasks.iter().copied().any(is_for_sh) => {
            "this tool needs Windows, but another task needs `sh`; set `shell: cmd` in `metadata.fleet` of that task"
        }
        _ => return None,
    };
    Some((call, message))
}
