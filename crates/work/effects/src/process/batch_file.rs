//! Writes a command for `cmd` as a batch file that means the same in every code page. Pure.
//!
//! `cmd` reads each line in the current code page of the console, which any program may change. Variables are Unicode, and
//! `cmd` pastes them before it parses a line. So all text outside of ASCII moves into variables.

use fleet_workflow::machine::event::ErrorObject;

use super::plan::wrong;

const TEXT_VARIABLE: &str = "FLEET_TEXT_";

/// The content of the file. Adds the `variables` that it needs.
pub(super) fn content(command: &str, variables: &mut Vec<(String, String)>) -> Result<String, ErrorObject> {
    // With other line ends, `cmd` misses labels.
    let mut content = "@echo off\r\n".to_owned();
    for (line, number) in command.lines().zip(1..) {
        if !has_ascii_names(line) {
            let problem = "a label or a `%NAME%` that is not ASCII: rename it, write `%` as `%%`, or use PowerShell";
            return Err(wrong("unsafe for cmd", format!("line {number} of the command has {problem}")));
        }

        let signs: Vec<char> = line.chars().collect();
        for part in signs.chunk_by(|one, next| one.is_ascii() == next.is_ascii()).map(String::from_iter) {
            if part.is_ascii() {
                content.push_str(&part);
            } else {
                let name = format!("{TEXT_VARIABLE}{}", variables.len());
                content.extend(["%", &name, "%"]);
                variables.push((name, part));
            }
        }
        content.push_str("\r\n");
    }
    Ok(content)
}

/// `cmd` pastes no variable into a label, or into the name of another variable.
fn has_ascii_names(line: &str) -> bool {
    let first_word = line.split([' ', '\t', '@']).find(|word| !word.is_empty()).unwrap_or_default();
    if first_word.starts_with("::") || first_word.eq_ignore_ascii_case("rem") {
        return true;
    }
    if first_word.starts_with(':') {
        return first_word.is_ascii();
    }

    let mut rest = line;
    while let Some((_, after_percent)) = rest.split_once('%') {
        rest = after_percent;
        let is_argument = rest.starts_with(|first: char| matches!(first, '0'..='9' | '*' | '~'));
        if !is_argument {
            let (name, after_name) = rest.split_once('%').unwrap_or((rest, ""));
            if !name.is_ascii() {
                return false;
            }
            rest = after_name;
        }
    }
    true
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn text_outside_of_ascii_moves_into_variables() {
        let mut variables = Vec::new();
        let written = content("md Größe\necho €", &mut variables).unwrap();
        assert_eq!(written, "@echo off\r\nmd Gr%FLEET_TEXT_0%e\r\necho %FLEET_TEXT_1%\r\n");
        assert_eq!(variables, [("FLEET_TEXT_0".into(), "öß".into()), ("FLEET_TEXT_1".into(), "€".into())]);
    }

    #[test]
    fn names_outside_of_ascii_are_refused() {
        for line in [":Größe", "echo %Größe%", "echo %A:ä=ae%", "echo 5% größer"] {
            assert!(content(line, &mut Vec::new()).is_err(), "{line}");
        }
        for line in ["::Größe", "@REM 5% größer", "echo %A%ä%B%", "echo %1 ä %~n2 ö %*", "echo 5%% größer"] {
            assert!(content(line, &mut Vec::new()).is_ok(), "{line}");
        }
    }
}
