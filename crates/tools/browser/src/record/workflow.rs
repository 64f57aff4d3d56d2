//! Writes a recording as a workflow in YAML. A serializer would have no comments, so this file quotes texts itself.

use std::collections::{BTreeSet, HashMap};

use serde_json::Value;

use super::recording::Recording;
use super::secrets::{Piece, Secrets};
use super::step::Step;
use super::words::{is_unprintable, slug};

/// Plain words that YAML 1.1 or 1.2 reads as something else than text.
const KEYWORDS: [&str; 12] = ["true", "false", "null", "yes", "no", "on", "off", "y", "n", "nan", "inf", "infinity"];
const HEADER: &str = "\
# Recorded with `fleet-tools record`. Each step repeats one action, with the text that was typed.
# To take a text from the job's input instead, write `value: '${ $context.NAME }'`.
";

pub(super) struct Workflow {
    pub(super) text: String,
    /// The names of its secrets.
    pub(super) secrets: BTreeSet<String>,
}

struct Writer<'a> {
    name: &'a str,
    secrets: &'a Secrets,
    used: BTreeSet<String>,
    /// How often each name of a task has occurred.
    tasks: HashMap<String, usize>,
}

pub(super) fn write(recording: &Recording, name: &str) -> Workflow {
    let mut writer = Writer { name, secrets: &recording.secrets, used: BTreeSet::new(), tasks: HashMap::new() };
    let tasks: String = recording.steps.iter().map(|step| writer.task(step)).collect();
    let names: Vec<_> = writer.used.iter().map(|name| scalar(name)).collect();
    let secrets = if names.is_empty() { String::new() } else { format!("use:\n  secrets: [{}]\n", names.join(", ")) };
    let document =
        format!("document:\n  dsl: 1.0.3\n  namespace: recorded\n  name: {}\n  version: 1.0.0\n", scalar(name));
    Workflow { text: format!("{HEADER}{document}{secrets}do:\n{tasks}"), secrets: writer.used }
}

impl Writer<'_> {
    fn task(&mut self, step: &Step) -> String {
        let comments: String = step.lines().iter().map(|line| format!("  # {}\n", self.secrets.hidden(line))).collect();
        if step.is_gap() {
            return comments;
        }
        let mut arguments: Vec<_> =
            step.target.iter().map(|(name, own)| format!("{name}: {}", self.value(own))).collect();
        if let Some((name, index)) = step.secret {
            arguments.push(format!("{name}: {}", scalar(&self.reference(index, false))));
        }
        arguments.extend(step.arguments.iter().map(|(name, own)| format!("{name}: {}", self.value(own))));
        let with =
            if arguments.is_empty() { String::new() } else { format!("      with: {{{}}}\n", arguments.join(", ")) };
        format!("{comments}  - {}:\n      call: browser.{}\n{with}", self.task_name(step), step.tool)
    }

    fn task_name(&mut self, step: &Step) -> String {
        let mut name = slug(&format!("{} {}", step.tool, self.secrets.hidden(&step.subject)), step.tool);
        while let Some(count) = self.tasks.get_mut(&name) {
            *count += 1;
            name = format!("{name}-{count}");
        }
        self.tasks.insert(name.clone(), 1);
        name
    }

    fn value(&mut self, value: &Value) -> String {
        match value {
            Value::String(text) => {
                let pieces = self.secrets.split(text).into_iter().map(|piece| match piece {
                    Piece::Plain(plain) => literal(plain),
                    Piece::Secret { index, is_encoded, .. } => self.reference(index, is_encoded),
                });
                scalar(&pieces.collect::<String>())
            }
            Value::Array(items) => {
                format!("[{}]", items.iter().map(|item| self.value(item)).collect::<Vec<_>>().join(", "))
            }
            other => other.to_string(),
        }
    }

    /// An expression cannot encode a secret, so its form for a URL is a secret of its own.
    fn reference(&mut self, index: usize, is_encoded: bool) -> String {
        let name = self.secrets.name(index, self.name) + if is_encoded { "-url-encoded" } else { "" };
        let reference = format!("${{ $secrets[\"{name}\"] }}");
        self.used.insert(name);
        reference
    }
}

/// A text that the workflow does not evaluate. If it looks like an expression, it becomes a string in one.
fn literal(text: &str) -> String {
    if !text.contains("${") {
        return text.to_owned();
    }
    // Fleet looks for variables such as `$secrets` even in the strings of an expression.
    format!("${{ {} }}", Value::from(text).to_string().replace('$', "\\u0024").replace("\\u0024{", "${"))
}

/// A YAML scalar that is read as exactly this text, also inside `{ }`.
fn scalar(text: &str) -> String {
    let is_plain = text.starts_with(char::is_alphabetic)
        && !text.ends_with(' ')
        && text.chars().all(|own| own.is_alphanumeric() || " -_".contains(own))
        && !KEYWORDS.contains(&text.to_lowercase().as_str());
    if is_plain {
        text.to_owned()
    } else if text.contains(is_unprintable) {
        let escape =
            |own: char| if is_unprintable(own) { format!("\\u{:04x}", u32::from(own)) } else { own.to_string() };
        Value::from(text).to_string().chars().map(escape).collect()
    } else {
        format!("'{}'", text.replace('\'', "''"))
    }
}
