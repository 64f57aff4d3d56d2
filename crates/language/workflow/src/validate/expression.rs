//! Compiles every expression of a file once, with the variables that are available at its position.

use std::collections::{BTreeMap, BTreeSet};

use crate::dsl::reader::{Component, Form, FoundExpression, Reader, Reference};
use crate::expr::template::{Part, kept, split, split_command};
use crate::expr::{ExpressionError, Names, Program, Template, advice, syntax};
use crate::machine::variables::{self, Stage};
use crate::problem::Severity;

/// The cache key of a compiled expression: its form, its text, and everything that determines its variables.
type Key<'a> = (Form, &'a str, Stage, &'a [String], bool);

/// The result of checking an expression, wherever it appears.
struct CheckedExpression {
    /// The oldest interpreter version that knows all its functions.
    compiled: Result<u32, ExpressionError>,
    secrets: SecretUse,
    notes: Vec<(Severity, String)>,
}

/// Ends of the pointers of conditions for errors.
const ERROR_CONDITIONS: [&str; 4] = ["/catch/when", "/catch/exceptWhen", "/retry/when", "/retry/exceptWhen"];
/// The members of an error.
const ERROR_MEMBERS: [&str; 5] = ["type", "status", "title", "detail", "instance"];
/// How to write an expression in a shell command.
const COMMAND_HINT: &str = "an expression has a space after the brace: `${ .name }`";
/// The name of the variable with the error, if `catch.as` is absent.
const ERROR_VARIABLE: &str = "error";

/// How a text uses secrets.
enum SecretUse {
    /// It names no secret, or it does not compile, which is reported separately.
    Absent,
    /// Each secret is alone in its `${ }`.
    Sent(Vec<String>),
    /// An expression computes with a secret.
    Computed,
}

/// Reports every expression that does not compile or is not supported. Secrets can only be sent: no expression receives
/// the value of a secret, so no secret can end up in a journal.
pub(super) fn check(expressions: &[FoundExpression], reader: &mut Reader) {
    let mut checked_expressions: BTreeMap<Key<'_>, CheckedExpression> = BTreeMap::new();
    for found in expressions {
        if mentions(&found.text, "authorization") {
            reader.cannot_run_at(found.pointer.clone(), found.position, "`$authorization`");
        }
        let key = (found.form, found.text.as_str(), found.stage, found.locals.as_slice(), found.in_component);
        let checked = checked_expressions.entry(key).or_insert_with(|| check_expression(found, &reader.all_locals));
        match &checked.secrets {
            SecretUse::Absent => {}
            SecretUse::Sent(names) if found.is_sent && found.form == Form::Text => {
                reader.references.extend(names.iter().map(|name| Reference {
                    component: Component::Secret,
                    name: name.clone(),
                    pointer: found.pointer.clone(),
                    position: found.position,
                }));
            }
            _ => {
                let what = "this use of `$secrets`; write `${ $secrets.NAME }`, with nothing else in the `${ }`, in a value that a task sends";
                reader.cannot_run_at(found.pointer.clone(), found.position, format!("{what}{}", hyphen_hint(found)));
            }
        }
        match &checked.compiled {
            Ok(interpreter) => reader.raise_interpreter(*interpreter),
            Err(error) => {
                let why = match error {
                    ExpressionError::Malformed(malformation) => malformation.to_string(),
                    other => other.to_string(),
                };
                let hint = if error.concerns_function() { hyphen_hint(found) } else { String::new() };
                reader.problem_at(found.pointer.clone(), found.position, format!("invalid expression: {why}{hint}"));
            }
        }
        for (severity, message) in checked.notes.iter().cloned().chain(note_on_condition(found)) {
            reader.note(found.pointer.clone(), found.position, severity, message);
        }
    }
}

/// Reports the valid expressions that probably do not give what their author expects.
pub(super) fn advise(expressions: &[FoundExpression], reader: &mut Reader) {
    for found in expressions {
        let mut notes: Vec<_> = bodies(found).into_iter().flat_map(advice::about).collect();
        notes.dedup();
        for (severity, message) in notes {
            reader.note(found.pointer.clone(), found.position, severity, message);
        }
    }
}

/// Compiles an expression with the variables that are available at its position. An expression in `use` may read the
/// variables of any task that could use the component.
fn check_expression(found: &FoundExpression, all_locals: &BTreeSet<String>) -> CheckedExpression {
    let mut locals = found.locals.clone();
    if found.in_component {
        locals.extend(all_locals.iter().cloned());
    }
    let (text, variables) = (found.text.as_str(), variables::names(found.stage, &locals));
    let names = Names::from(variables.as_slice());
    let compiled = match found.form {
        Form::Expression => Template::compile_expression(text, names),
        Form::Text => Template::compile_text(text, names),
        Form::Command => Template::compile_command(text, names),
        Form::Script => Template::compile_script(text, names),
    };
    let notes = match found.form {
        Form::Command if compiled.is_ok() => notes_on_command(text, names),
        _ => Vec::new(),
    };
    let secrets = if mentions(text, "secrets") { secrets_of(text, names) } else { SecretUse::Absent };
    CheckedExpression { compiled: compiled.map(|template| template.interpreter()), secrets, notes }
}

/// The expressions in a text. Of a command or script, only those that begin with a dot or a variable.
pub(super) fn bodies(found: &FoundExpression) -> Vec<&str> {
    let parts = match found.form {
        Form::Expression => return vec![&found.text],
        Form::Text => split(&found.text, &|_| true),
        Form::Command | Form::Script => split(&found.text, &|body| body.trim_start().starts_with(['.', '$'])),
    };
    let body = |part| if let Part::Expression(body) = part { Some(body) } else { None };
    parts.unwrap_or_default().into_iter().filter_map(body).collect()
}

/// The end of a message about an expression in which jq reads the hyphen of a key as a minus. Otherwise empty.
fn hyphen_hint(found: &FoundExpression) -> String {
    let path = bodies(found).into_iter().find_map(syntax::in_brackets);
    path.map(|path| format!("; for a name with a hyphen, write `{path}`")).unwrap_or_default()
}

/// Explains every `${…}` in a command that is no expression.
fn notes_on_command(text: &str, names: Names<'_>) -> Vec<(Severity, String)> {
    let explain = |kept: &str| {
        let body = kept.strip_prefix("${").and_then(|rest| rest.strip_suffix('}')).unwrap_or_default();
        match Program::compile(body.trim(), names) {
            Err(why) if body.starts_with(char::is_whitespace) => {
                (Severity::Warning, format!("the shell receives `{kept}`, which is no expression: {why}"))
            }
            _ => (Severity::Note, format!("the shell receives `{kept}`; {COMMAND_HINT}")),
        }
    };
    kept(&split_command(text, names).unwrap_or_default()).into_iter().map(explain).collect()
}

/// Warns about a condition for errors that reads a member of the error from the input of the `try`.
fn note_on_condition(found: &FoundExpression) -> Option<(Severity, String)> {
    let pointer = found.pointer.as_str();
    let is_condition =
        ERROR_CONDITIONS.iter().any(|end| pointer.ends_with(end)) || pointer.starts_with("/use/retries/");
    if found.form != Form::Expression || !is_condition {
        return None;
    }
    let keys = syntax::input_keys(&found.text);
    let key = ERROR_MEMBERS.into_iter().find(|member| keys.iter().any(|key| key.name == *member))?;
    let variable = found.locals.last().map_or(ERROR_VARIABLE, String::as_str);
    let message = format!("`.{key}` is from the input of the `try`; write `${variable}.{key}` for the error");
    Some((Severity::Warning, message))
}

fn secrets_of(text: &str, names: Names<'_>) -> SecretUse {
    let Ok(template) = Template::compile_text(text, names) else { return SecretUse::Absent };
    let programs = template.programs();
    if programs.iter().any(|program| program.secret().is_none() && mentions(program.text(), "secrets")) {
        return SecretUse::Computed;
    }
    SecretUse::Sent(programs.into_iter().filter_map(|program| program.secret()?.first().cloned()).collect())
}

/// Whether a text contains the variable `$name`.
fn mentions(text: &str, name: &str) -> bool {
    text.match_indices('$').any(|(index, _)| {
        let rest = text[index + 1..].strip_prefix(name);
        rest.is_some_and(|rest| !rest.starts_with(|next: char| next.is_ascii_alphanumeric() || next == '_'))
    })
}
