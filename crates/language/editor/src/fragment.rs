//! Values as YAML text without indentation, as a form shows them and as an edit inserts them.

use fleet_workflow::source;
use serde_json::Value;

use crate::Error;
use crate::layout::{Layout, members, uncommented_length};

/// Reads a value written in YAML or JSON. An empty text is `null`.
pub fn parse(yaml: &str) -> Result<Value, Error> {
    let file = as_file(yaml);
    let refuse = |error: &source::SyntaxError| {
        Error::new(format!("line {}: {}", error.position.line.saturating_sub(1).max(1), error.message))
    };
    let tree = source::parse(file.as_bytes()).map_err(|error| refuse(&error))?;
    match tree.errors.first() {
        Some(error) => Err(refuse(error)),
        None => Ok(tree.root.get("value").map(source::Node::to_value).unwrap_or_default()),
    }
}

/// A file that has `yaml` as its member `value`, from the second line.
pub(crate) fn as_file(yaml: &str) -> String {
    format!("value:\n {}\n", indent(yaml, 1, "\n"))
}

/// Writes a string in the plainest style that reads back unchanged.
pub(crate) fn string(text: &str) -> String {
    let styles = match text.contains('\n') {
        true => ["|", "|-"].map(|header| format!("{header}\n{}", text.trim_end_matches('\n'))),
        false => [text.to_owned(), format!("'{}'", text.replace('\'', "''"))],
    };
    let is_printable = !text.contains(|character: char| character.is_control() && character != '\n');
    let reads_back = |yaml: &String| {
        let file = format!("value: {}\n", indent(yaml, 1, "\n"));
        let tree = source::parse(file.as_bytes()).ok().filter(|tree| tree.errors.is_empty());
        is_printable && tree.is_some_and(|tree| tree.root.to_value()["value"] == text)
    };
    styles.into_iter().find(reads_back).unwrap_or_else(|| Value::from(text).to_string())
}

/// Indents all lines but the first.
pub(crate) fn indent(text: &str, columns: usize, newline: &str) -> String {
    let indented = |(index, line): (usize, &str)| match index == 0 || line.is_empty() {
        true => line.to_owned(),
        false => format!("{:columns$}{line}", ""),
    };
    text.lines().enumerate().map(indented).collect::<Vec<_>>().join(newline)
}

/// Whether a value must begin on the line after its key.
pub(crate) fn is_block(yaml: &str, value: &Value) -> bool {
    let start = yaml.trim_start();
    start.starts_with('#') || ((value.is_object() || value.is_array()) && !start.starts_with(['[', '{']))
}

/// The source of a member's value. It has the comments inside the value, but not that on the line of the key.
pub(crate) fn extract(layout: &Layout<'_>, parent: &source::Node, key: &str) -> Option<String> {
    let index = members(parent).iter().position(|member| member.key == key)?;
    let member = &members(parent)[index];
    let written = layout.text.get(layout.after_colon(member)?..layout.entry(parent, index)?.end)?;
    let mut lines = written.lines();
    let first = lines.next().map(|line| line[..uncommented_length(line)].trim()).filter(|line| !line.is_empty());
    let spaces = |line: &str| line.len() - line.trim_start_matches(' ').len();
    let common = lines.clone().filter(|line| !line.trim().is_empty()).map(spaces).min().unwrap_or(0);
    let rest = lines.map(|line| &line[spaces(line).min(common)..]);
    let yaml = first.into_iter().chain(rest).collect::<Vec<_>>().join("\n");
    // An alias has no meaning outside of its file.
    (parse(&yaml).ok()? == member.value.to_value()).then_some(yaml)
}

/// `name`, with the lowest number from 2 that makes it free if it is taken.
pub(crate) fn free_name(name: &str, is_taken: impl Fn(&str) -> bool) -> String {
    let mut names = std::iter::once(name.to_owned()).chain((2_u32..).map(|number| format!("{name}{number}")));
    names.find(|name| !is_taken(name)).unwrap_or_default()
}
