//! The form of a task. Its fields come from the validator ([`describe`]) or the schema of a tool, and its values from the text.

mod arguments;
mod notify;
mod numbers;
pub mod rows;
pub mod secrets;
pub mod start;
pub(crate) mod typed;
mod words;

use fleet_workflow::dsl::describe::{self, Presence, Shape};
use fleet_workflow::source::{Content, Node};

use self::rows::Rows;
use self::typed::Meaning;
use crate::layout::{self, Layout, escape, items, members};
use crate::{Edit, Edited, Error, apply, fragment};

const METHODS: [&str; 6] = ["get", "post", "put", "patch", "delete", "head"];
/// Objects with any names, which are entered as rows.
const PAIRS: [&str; 9] = [
    "/set",
    "/run/shell/environment",
    "/run/script/environment",
    "/run/container/environment",
    "/with/headers",
    "/with/query",
    "/with/body",
    "/run/workflow/input",
    "/emit/event/with/data",
];
/// Fields that hold an expression, or an object with `${ }` in its texts.
const TRANSFORMS: [&str; 3] = ["/input/from", "/output/as", "/export/as"];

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
    /// The task that comes next: one of these names.
    Next(Vec<String>),
    /// A cron expression.
    Cron,
    /// A time zone.
    Zone,
    /// The name of a connection with one of these types.
    Connection(Vec<String>),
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
    /// Its name for people.
    pub label: String,
    /// Whether it is shown although it is optional and empty.
    pub is_usual: bool,
    /// Its value as rows, which people prefer to its text.
    pub rows: Rows,
    /// Where data belongs instead, if it holds a statement or a program. Such a field takes no picked value.
    pub advice_for_data: Option<&'static str>,
    /// How a typed text becomes its value.
    meaning: Meaning,
}

impl Field {
    fn new(pointer: &str, label: String, control: Control, value: String) -> Self {
        Self {
            meaning: if TRANSFORMS.contains(&pointer) { Meaning::Transform } else { Meaning::Yaml },
            pointer: pointer.to_owned(),
            is_required: false,
            is_common: false,
            control,
            value,
            hint: "",
            label,
            is_usual: true,
            rows: Rows::None,
            advice_for_data: None,
        }
    }

    /// A field of the task `node`, with its label and help.
    fn of_task(node: &Node, pointer: &str, control: Control, value: String) -> Self {
        let call = node.get("call").map(Node::to_value).unwrap_or_default();
        let (label, hint, is_usual) = words::of(call.as_str().unwrap_or_default(), pointer);
        let is_method = call == "http" && pointer == "/with/method" && METHODS.contains(&value.as_str());
        let is_pairs = PAIRS.contains(&pointer) && (call.is_null() || call == "http");
        let rows = match pointer {
            "/if" | "/while" | "/catch/when" | "/catch/exceptWhen" => rows::comparisons(&value),
            // The arguments of a function, tool or connector whose schema is not known here.
            "/with" => rows::pairs(node.at(pointer)),
            _ if is_pairs => rows::pairs(node.at(pointer)),
            _ => Rows::None,
        };
        let reads_only =
            pointer == "/with/body" && node.at("/with/method").is_some_and(|method| method.to_value() == "get");
        let control = if is_method { Control::Choice(METHODS.into()) } else { control };
        let advice_for_data = words::advice_for_data(call.as_str().unwrap_or_default(), pointer);
        Self {
            hint,
            is_usual: is_usual && !reads_only,
            rows,
            advice_for_data,
            ..Self::new(pointer, label, control, value)
        }
    }
}

/// The fields of a task, without its inner tasks. An empty `task` means the workflow itself.
pub fn fields(text: &str, task: &str) -> Result<Vec<Field>, Error> {
    let layout = Layout::new(text)?;
    if task.is_empty() {
        return Ok(start::fields(&layout));
    }
    let node = layout.node(task).ok_or_else(|| Error::missing(task))?;
    let described = layout::described(node);
    let common = describe::task(&Node { position: node.position, content: Content::Object(Vec::new()) });
    let mut opened = vec![""];
    let mut fields = Vec::new();
    for field in &described {
        let (parent, value) = (parent_of(&field.pointer), node.at(&field.pointer));
        let inside = |pointer| described.iter().filter(move |inner| parent_of(&inner.pointer) == pointer);
        let is_chosen =
            |other: &describe::Field| other.presence == Presence::Alternative && node.at(&other.pointer).is_some();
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
        let is_new_transform = value.is_none() && TRANSFORMS.contains(&field.pointer.as_str());
        let control = if is_new_transform { Control::Expression } else { control };
        let value = shown(&layout, node.at(parent), field.key, &control);
        let control = if field.pointer == "/then" { next_tasks(&layout, task, &value) } else { control };
        fields.push(Field {
            is_required: field.presence == Presence::Required && node.at(parent).is_some(),
            is_common: common.iter().any(|common| field.pointer.split('/').nth(1) == Some(common.key)),
            ..Field::of_task(node, &field.pointer, control, value)
        });
    }
    if let Some(cases) = case_fields(&layout, task, node) {
        fields.retain(|field| field.pointer != "/switch");
        fields.extend(cases);
    }
    if let Some(arguments) = arguments::of_tool(&layout, node) {
        fields.retain(|field| field.pointer.split('/').nth(1) != Some("with"));
        fields.extend(arguments);
    }
    if let Some(message) = notify::fields(&layout, node) {
        fields.retain(|field| !field.pointer.starts_with(notify::NOTIFY));
        fields.extend(message);
    }
    if node.get("for").is_some() {
        fields.extend(loop_fields(&layout, node));
    }
    if let Some(Content::Text(call)) = node.get("call").map(|call| &call.content) {
        arguments::arrange(&layout, task, call, &mut fields);
    }
    Ok(fields)
}

/// Fleet's own settings of the loop `node`.
fn loop_fields(layout: &Layout<'_>, node: &Node) -> [Field; 2] {
    let settings = node.at("/metadata/fleet");
    [("collect", Control::Choice(vec!["true", "false"])), ("parallel", Control::Yaml(Vec::new()))].map(
        |(key, control)| {
            let value = shown(layout, settings, key, &control);
            Field::of_task(node, &format!("/metadata/fleet/{key}"), control, value)
        },
    )
}

/// The places at which a job can continue after `task`, and the `current` one.
fn next_tasks(layout: &Layout<'_>, task: &str, current: &str) -> Control {
    let list = layout.node(parent_of(parent_of(task))).map(items).unwrap_or_default();
    let names = list.iter().flat_map(members).map(|member| member.key.as_str());
    let mut names: Vec<String> = ["continue", "exit", "end"].into_iter().chain(names).map(str::to_owned).collect();
    if !current.is_empty() && !names.iter().any(|name| name == current) {
        names.push(current.to_owned());
    }
    Control::Next(names)
}

/// A condition and a destination for each case, if `node` is a switch.
fn case_fields(layout: &Layout<'_>, task: &str, node: &Node) -> Option<Vec<Field>> {
    let mut fields = Vec::new();
    for (index, item) in items(node.get("switch")?).iter().enumerate() {
        let [case] = members(item) else { return None };
        let pointer = |key: &str| format!("/switch/{index}/{}/{key}", escape(&case.key));
        let [when, then] = ["when", "then"].map(|key| shown(layout, Some(&case.value), key, &Control::Text));
        let (rows, hint) = (
            rows::comparisons(&when),
            if when.is_empty() { "Without a condition, it applies if no other does." } else { "" },
        );
        fields.push(Field {
            rows,
            hint,
            ..Field::new(&pointer("when"), format!("Case {}", case.key), Control::Expression, when)
        });
        let control = next_tasks(layout, task, &then);
        fields.push(Field {
            is_required: true,
            ..Field::new(&pointer("then"), format!("After case {}", case.key), control, then)
        });
    }
    (!fields.is_empty()).then_some(fields)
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

/// Sets a field to the text of its control. An empty text removes the field, and the optional objects that become empty.
pub fn change(text: &str, task: &str, pointer: &str, entered: &str) -> Result<Edited, Error> {
    secrets::follow(text, set_field(text, task, pointer, entered)?)
}

fn set_field(text: &str, task: &str, pointer: &str, entered: &str) -> Result<Edited, Error> {
    let field = field_at(text, task, pointer)?;
    if field.value == entered || (field.value.is_empty() && entered.trim().is_empty()) {
        return Ok(Edited { text: text.to_owned(), task: None });
    }
    if pointer == notify::VIA {
        return notify::set_channel(text, task, entered);
    }
    if entered.trim().is_empty() && task.is_empty() {
        return start::remove(text, pointer);
    }
    if entered.trim().is_empty() {
        return apply(text, &Edit::Remove(format!("{task}{}", emptied(text, task, pointer)?)));
    }
    apply(text, &Edit::Set { field: format!("{task}{pointer}"), yaml: typed::yaml(&field, entered)? })
}

fn field_at(text: &str, task: &str, pointer: &str) -> Result<Field, Error> {
    let field = fields(text, task)?.into_iter().find(|field| field.pointer == pointer);
    field.ok_or_else(|| Error::missing(&format!("{task}{pointer}")))
}

/// Sets the row of a field that had the name `old`, or a new one. Empty cells remove it. A condition has the cells of all its rows.
pub fn change_row(text: &str, task: &str, pointer: &str, old: Option<&str>, cells: &[String]) -> Result<Edited, Error> {
    secrets::follow(text, set_row(text, task, pointer, old, cells)?)
}

fn set_row(text: &str, task: &str, pointer: &str, old: Option<&str>, cells: &[String]) -> Result<Edited, Error> {
    let (object, is_empty) = (format!("{task}{pointer}"), cells.iter().all(|cell| cell.trim().is_empty()));
    match (field_at(text, task, pointer)?.rows, cells, old) {
        (Rows::Comparisons(_), ..) => change(text, task, pointer, &rows::condition(cells)?),
        (Rows::Inputs(_), [name, ..], None) if name.trim().is_empty() => {
            Ok(Edited { text: text.to_owned(), task: None })
        }
        (Rows::Inputs(_), [name, kind, need], _) => {
            start::set_schema_row(text, &object, old, [name.trim(), kind, need])
        }
        (Rows::Items(_), ..) => change(text, task, pointer, &rows::list(cells)),
        (Rows::Values(_), ..) => change(text, task, pointer, &rows::list_of_values(cells)?),
        (Rows::Pairs(_) | Rows::Record(_), _, None) if is_empty => Ok(Edited { text: text.to_owned(), task: None }),
        (Rows::Pairs(rows) | Rows::Record(rows), ..) if is_empty && rows.len() == 1 && pointer != "/set" => {
            change(text, task, pointer, "")
        }
        (Rows::Pairs(_), _, Some(old)) if is_empty => apply(text, &Edit::Remove(format!("{object}/{}", escape(old)))),
        (Rows::Pairs(_), [key, value], _) => rows::set_pair(text, &object, old, [key.trim(), value]),
        (Rows::Record(_), _, Some(old)) if is_empty => {
            apply(text, &Edit::Remove(format!("{object}/0/{}", escape(old))))
        }
        (Rows::Record(_), [key, value], _) => rows::set_column(text, &object, old, [key.trim(), value]),
        _ => Err(Error::missing(&object)),
    }
}

/// The outermost optional object that contains nothing but this field, or the field.
fn emptied<'a>(text: &str, task: &str, mut pointer: &'a str) -> Result<&'a str, Error> {
    let layout = Layout::new(text)?;
    let node = layout.node(task).ok_or_else(|| Error::missing(task))?;
    let described = layout::described(node);
    let goes_too = |parent: &str| {
        described.iter().any(|field| field.pointer == parent && field.presence == Presence::Optional)
            && node.at(parent).is_some_and(|parent| members(parent).len() == 1)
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
