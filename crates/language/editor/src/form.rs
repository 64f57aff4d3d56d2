//! The form of a task. Its fields come from the validator ([`describe`]) or the schema of a tool, and its values from the text.

use fleet_workflow::dsl::describe::{self, Presence, Shape};
use fleet_workflow::source::{Content, Node};

use crate::layout::{self, Layout, descend, members};
use crate::{Edit, Edited, Error, apply, fragment, tools};

/// How a value is entered.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Control {
    /// A string, which may contain expressions in `${ }`.
    Text,
    /// An expression.
    Expression,
    /// One of these values.
    Choice(Vec<&'static str>),
    /// Any value, as YAML. If it is an object, these are its known keys.
    Yaml(Vec<&'static str>),
}

/// One field of a form.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Field {
    /// JSON pointer, relative to the task.
    pub pointer: String,
    /// Whether the task is invalid without it.
    pub is_required: bool,
    /// Whether tasks of every type have it.
    pub is_common: bool,
    /// How it is entered.
    pub control: Control,
    /// Its value as the control shows it; empty if it is missing.
    pub value: String,
    /// What it means; may be empty.
    pub hint: &'static str,
}

/// The fields of a task, without its inner tasks.
pub fn fields(text: &str, task: &str) -> Result<Vec<Field>, Error> {
    let layout = Layout::new(text)?;
    let node = layout.node(task).ok_or_else(|| Error::missing(task))?;
    let described = layout::described(node);
    let common = describe::task(&Node { position: node.position, content: Content::Object(Vec::new()) });
    let mut opened = vec![""];
    let mut fields = Vec::new();
    for field in &described {
        let (parent, value) = (parent_of(&field.pointer), descend(node, &field.pointer));
        let inside = |pointer| described.iter().filter(move |inner| parent_of(&inner.pointer) == pointer);
        let is_chosen = |other: &describe::Field| {
            other.presence == Presence::Alternative && descend(node, &other.pointer).is_some()
        };
        let is_excluded = field.presence == Presence::Alternative && value.is_none() && inside(parent).any(is_chosen);
        if !opened.contains(&parent) || is_excluded || field.shape == Some(Shape::Tasks) {
            continue;
        }
        let is_open = value.map_or(parent.is_empty(), |value| matches!(value.content, Content::Object(_)));
        if field.shape == Some(Shape::Object) && is_open && !has_free_keys(value, field, &described) {
            opened.push(&field.pointer);
            continue;
        }
        let control = control(field.shape.as_ref(), value, inside(&field.pointer).map(|inner| inner.key).collect());
        let value = shown(&layout, descend(node, parent), field.key, &control);
        fields.push(Field {
            pointer: field.pointer.clone(),
            is_required: field.presence == Presence::Required && descend(node, parent).is_some(),
            is_common: common.iter().any(|common| field.pointer.split('/').nth(1) == Some(common.key)),
            control,
            value,
            hint: "",
        });
    }
    if let Some(arguments) = tool_fields(&layout, node) {
        fields.retain(|field| field.pointer.split('/').nth(1) != Some("with"));
        fields.extend(arguments);
    }
    Ok(fields)
}

/// The value of `key` in `parent` as `control` shows it.
fn shown(layout: &Layout<'_>, parent: Option<&Node>, key: &str, control: &Control) -> String {
    let Some((parent, value)) = parent.and_then(|parent| Some((parent, parent.get(key)?.to_value()))) else {
        return String::new();
    };
    match control {
        Control::Yaml(_) => fragment::extract(layout, parent, key).unwrap_or_else(|| value.to_string()),
        _ => value.as_str().map_or_else(|| value.to_string(), str::to_owned),
    }
}

/// A field for each argument, if `task` calls a standard tool and has no other arguments, which such fields would hide.
fn tool_fields(layout: &Layout<'_>, task: &Node) -> Option<Vec<Field>> {
    let call = task.get("call")?.to_value();
    let tool = tools::all().iter().find(|tool| call == tool.call)?;
    let with = task.get("with");
    let is_known = |key: &str| tool.arguments.iter().any(|argument| argument.name == key);
    let fits = |with: &Node| {
        matches!(with.content, Content::Object(_)) && members(with).iter().all(|member| is_known(&member.key))
    };
    let field = |argument: &'static tools::Argument| {
        let value = with.and_then(|with| with.get(argument.name)).map(|value| &value.content);
        let control = match (&argument.control, value) {
            (control, None) | (control @ Control::Text, Some(Content::Text(_))) => control.clone(),
            (Control::Choice(words), Some(Content::Text(word))) if words.contains(&word.as_str()) => {
                argument.control.clone()
            }
            (Control::Choice(words), Some(Content::Boolean(_))) if words.contains(&"true") => argument.control.clone(),
            (Control::Yaml(keys), _) => Control::Yaml(keys.clone()),
            _ => Control::Yaml(Vec::new()),
        };
        Field {
            pointer: format!("/with/{}", argument.name),
            is_required: argument.is_required,
            is_common: false,
            value: shown(layout, with, argument.name, &control),
            control,
            hint: &argument.hint,
        }
    };
    with.is_none_or(fits).then(|| tool.arguments.iter().map(field).collect())
}

/// Sets a field to the text of its control. An empty text removes the field, and the optional objects that become empty.
pub fn change(text: &str, task: &str, pointer: &str, entered: &str) -> Result<Edited, Error> {
    let field = fields(text, task)?.into_iter().find(|field| field.pointer == pointer);
    let field = field.ok_or_else(|| Error::missing(&format!("{task}{pointer}")))?;
    if field.value == entered || (field.value.is_empty() && entered.trim().is_empty()) {
        return Ok(Edited { text: text.to_owned(), task: None });
    }
    if entered.trim().is_empty() {
        return apply(text, &Edit::Remove(format!("{task}{}", emptied(text, task, pointer)?)));
    }
    let yaml = match field.control {
        Control::Text | Control::Expression => fragment::string(entered),
        // An expression may contain characters that have a meaning in YAML.
        Control::Yaml(_) if entered.starts_with("${") => fragment::string(entered.trim_end()),
        Control::Yaml(_) | Control::Choice(_) => entered.trim_end().to_owned(),
    };
    apply(text, &Edit::Set { field: format!("{task}{pointer}"), yaml })
}

/// The outermost optional object that contains nothing but this field, or the field.
fn emptied<'a>(text: &str, task: &str, mut pointer: &'a str) -> Result<&'a str, Error> {
    let layout = Layout::new(text)?;
    let node = layout.node(task).ok_or_else(|| Error::missing(task))?;
    let described = layout::described(node);
    let goes_too = |parent: &str| {
        described.iter().any(|field| field.pointer == parent && field.presence == Presence::Optional)
            && descend(node, parent).is_some_and(|parent| members(parent).len() == 1)
    };
    while goes_too(parent_of(pointer)) {
        pointer = parent_of(pointer);
    }
    Ok(pointer)
}

fn parent_of(pointer: &str) -> &str {
    pointer.rsplit_once('/').map_or("", |(parent, _)| parent)
}

/// Whether a nested object has keys without a description. Separate controls would hide them.
fn has_free_keys(value: Option<&Node>, field: &describe::Field, described: &[describe::Field]) -> bool {
    let is_known =
        |key: &str| described.iter().any(|inner| inner.key == key && parent_of(&inner.pointer) == field.pointer);
    !parent_of(&field.pointer).is_empty()
        && value.is_some_and(|value| members(value).iter().any(|member| !is_known(&member.key)))
}

fn control(shape: Option<&Shape>, value: Option<&Node>, keys: Vec<&'static str>) -> Control {
    match (shape, value.map(|value| &value.content)) {
        (Some(Shape::Text), None | Some(Content::Text(_))) => Control::Text,
        (Some(Shape::Expression), None | Some(Content::Text(_))) => Control::Expression,
        (Some(Shape::Boolean), None | Some(Content::Boolean(_))) => Control::Choice(vec!["true", "false"]),
        (Some(Shape::Word(words)), None) => Control::Choice(words.clone()),
        (Some(Shape::Word(words)), Some(Content::Text(word))) if words.contains(&word.as_str()) => {
            Control::Choice(words.clone())
        }
        (Some(Shape::Object), _) => Control::Yaml(keys),
        _ => Control::Yaml(Vec::new()),
    }
}
