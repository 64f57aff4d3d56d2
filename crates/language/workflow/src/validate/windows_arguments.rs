//! Warns about `arguments` that `cmd` or PowerShell would not use as their author expects.
//!
//! It only searches the text of a command, so a mention in a comment counts as a use.

use crate::dsl::Workflow;
use crate::dsl::reader::Reader;
use crate::dsl::run::{Run, RunTarget, Shell};
use crate::dsl::task::TaskKind;
use crate::platform::{WindowsShell, looks_like_parameter};
use crate::problem::Severity;
use crate::source::Node;

pub(super) fn check(root: &Node, workflow: &Workflow, reader: &mut Reader) {
    for task in workflow.all_tasks() {
        if let TaskKind::Run(Run { target: RunTarget::Shell(shell), .. }) = &task.kind
            && let Some(message) = mistake(shell)
        {
            let pointer = format!("{}/run/shell/arguments", task.pointer);
            let position = root.at(&pointer).unwrap_or(root).position;
            reader.note(pointer, position, Severity::Warning, message);
        }
    }
}

fn mistake(shell: &Shell) -> Option<String> {
    let unused = |remedy: &str| format!("the command does not use its `arguments`; add {remedy} where they belong");
    match shell.windows_shell.filter(|_| !shell.arguments.is_empty())? {
        WindowsShell::Cmd => (!cmd_uses_arguments(&shell.command)).then(|| unused("`%1` or `%*`")),
        WindowsShell::PowerShell if !powershell_uses_arguments(&shell.command) => Some(unused("`$args[0]` or `@args`")),
        WindowsShell::PowerShell if shell.arguments.iter().any(|argument| is_false(argument)) => {
            Some("PowerShell gets `false` as a text, which counts as true; write `'${ false }'`".to_owned())
        }
        WindowsShell::PowerShell => {
            let argument = shell.arguments.iter().find(|argument| looks_like_parameter(argument))?;
            let name = argument.split(':').next()?;
            Some(format!(
                "PowerShell gets `{name}` as a value, and not as the name of a parameter; pass only values, in the \
                 order of `param`, or write the name in the command: `& ./script.ps1 {name} $args[0]`"
            ))
        }
    }
}

fn is_false(argument: &str) -> bool {
    argument.strip_prefix('$').unwrap_or(argument).eq_ignore_ascii_case("false")
}

/// `%0` and `%~dp0` name the batch file itself, and `%%` is a percent sign.
fn cmd_uses_arguments(command: &str) -> bool {
    let is_modifier = |sign: char| sign.is_ascii_alphabetic() || matches!(sign, '$' | ':');
    command.replace("%%", "").split('%').skip(1).any(|rest| {
        let bare = rest.strip_prefix('~').map_or(rest, |modified| modified.trim_start_matches(is_modifier));
        matches!(bare.chars().next(), Some('1'..='9' | '*'))
    })
}

fn powershell_uses_arguments(command: &str) -> bool {
    let compact: String = command.to_lowercase().split_whitespace().collect();
    ["$args", "@args", "param("].into_iter().any(|word| compact.contains(word))
}
