//! Recognizes that Python in a Windows shell may have read UTF-8 in the code page of the machine. Pure.
//!
//! Python has no setting for pipes alone: `PYTHONIOENCODING` also changes the redirections of `cmd`, and `PYTHONUTF8` changes
//! all files. So the author of the task must choose.

use fleet_workflow::machine::effect::{ProcessRequest, Program};
use fleet_workflow::platform::WindowsShell;

use crate::output_text;

/// The words of a command that name Python or its files.
const PYTHON_WORDS: [&str; 6] = ["python", "python3", "pythonw", "py", "uv", "uvx"];
/// The first bytes of common characters of UTF-8, read as Windows-1252. Other first bytes also fit correct text, as in `groß“`.
const GARBLED_STARTS: [char; 4] = ['Â', 'Ã', 'Ð', 'â'];

/// Whether the command of `request`, which has printed `stdout`, needs the warning.
pub(super) fn may_be_misread(request: &ProcessRequest, stdout: &[u8]) -> bool {
    let Program::WindowsShell { shell, command, .. } = &request.program else { return false };
    let command = command.to_lowercase();
    let has_word = |word: &str| command.split(|sign: char| !sign.is_alphanumeric()).any(|own| own == word);
    let variables = request.environment.expose();
    let sets = |name: &str| has_word(name) || variables.iter().any(|(own, _)| own.eq_ignore_ascii_case(name));
    // The option `-X utf8` has the same effect.
    if sets("pythonutf8") || command.contains("-x utf8") {
        return false;
    }

    let names_python = PYTHON_WORDS.into_iter().any(has_word);
    let has_foreign_input = request.stdin.expose().as_ref().is_some_and(|text| !text.is_ascii());
    if matches!(shell, WindowsShell::Cmd) && has_foreign_input && !sets("pythonioencoding") {
        // A batch file may start Python.
        return names_python || has_word("bat") || has_word("cmd") || is_garbled(stdout);
    }
    (names_python || has_word("ps1")) && is_garbled(stdout)
}

/// Whether `output` has UTF-8 that was read as Windows-1252.
fn is_garbled(output: &[u8]) -> bool {
    let text = output_text::decode(output);
    let runs = text.split(|sign: char| sign.is_ascii()).filter(|run| run.starts_with(GARBLED_STARTS));
    runs.filter_map(output_text::legacy_bytes).any(|bytes| std::str::from_utf8(&bytes).is_ok())
}

#[cfg(test)]
mod tests {
    use fleet_workflow::machine::effect::ProcessReturn;

    use super::*;

    #[test]
    fn python_gets_a_warning_unless_its_task_sets_the_encoding() {
        for (shell, command, stdin, stdout, warns) in [
            (WindowsShell::Cmd, "Python.exe -m book", "Müller", "", true),
            (WindowsShell::Cmd, "book.bat", "Müller", "", true),
            (WindowsShell::Cmd, "python book.py", "Miller", "Müller", false),
            (WindowsShell::Cmd, "python -X utf8 book.py", "Müller", "", false),
            (WindowsShell::Cmd, "node copy.js", "Müller", "Müller", false),
            (WindowsShell::PowerShell, "python outer.py", "", "MÃ¼ller", true),
            (WindowsShell::PowerShell, "python outer.py", "Müller", "„groß“ SÃO château", false),
        ] {
            let request = |variable: &str| ProcessRequest {
                program: Program::WindowsShell { shell, command: command.to_owned(), typed_arguments: Vec::new() },
                arguments: Vec::<String>::new().into(),
                stdin: Some(stdin.to_owned()).into(),
                environment: vec![(variable.to_owned(), "1".to_owned())].into(),
                returns: ProcessReturn::Stdout,
                awaits: true,
                encoding: Default::default(),
            };
            assert_eq!(may_be_misread(&request("OTHER"), stdout.as_bytes()), warns, "{command}");
            assert!(!may_be_misread(&request("PYTHONUTF8"), stdout.as_bytes()), "{command}");
        }
    }
}
