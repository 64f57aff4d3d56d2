//! Checks a value against its field. It is pure. A reason continues the words "the field NAME".

use serde_json::Value;

use super::field::{Choice, Field};
use crate::widget::{EDITABLE, Kind, MULTILINE, MULTIPLE, READ_ONLY};

/// A value that fits its field.
pub(super) enum Entry {
    /// The text of a text field or the values of a choice. It is empty for an empty field.
    Texts(Vec<String>),
    /// The index of the button that is on.
    Button(Option<usize>),
}

impl Entry {
    pub(super) fn check(field: &Field<'_>, value: &Value) -> Result<Self, String> {
        if field.has_flag(READ_ONLY) && !field.is_calculated() {
            return Err("is read-only; omit it".into());
        }
        match (field.kind, value) {
            (Kind::Signature, _) => Err("is for a signature, which cannot be created; omit it".into()),
            (Kind::Password, _) => Err("is for a password, which a file must not store; omit it".into()),
            (Kind::CheckBox | Kind::Radio, Value::Null) => Ok(Self::Button(None)),
            (Kind::Text | Kind::Choice, Value::Null) => Ok(Self::Texts(Vec::new())),
            (Kind::CheckBox, Value::Bool(is_on)) => Ok(Self::Button(is_on.then_some(0))),
            (Kind::CheckBox, _) => Err("is a check box; give true or false".into()),
            (Kind::Radio, _) => choose_button(field, &text(value)?).map(|index| Self::Button(Some(index))),
            (Kind::Text, _) => check_text(field, &text(value)?).map(|text| Self::Texts(vec![text])),
            (Kind::Choice, Value::Array(items)) if field.has_flag(MULTIPLE) => {
                items.iter().map(|item| choose(field, item)).collect::<Result<_, _>>().map(Self::Texts)
            }
            (Kind::Choice, _) => choose(field, value).map(|value| Self::Texts(vec![value])),
        }
    }
}

fn text(value: &Value) -> Result<String, String> {
    match value {
        Value::String(text) => Ok(text.clone()),
        Value::Number(number) => Ok(number.to_string()),
        _ => Err("takes one text or number".into()),
    }
}

fn check_text(field: &Field<'_>, text: &str) -> Result<String, String> {
    let text = text.replace("\r\n", "\n").replace('\r', "\n");
    let length = text.chars().count();
    if let Some(limit) = field.max_length().filter(|limit| length > *limit) {
        return Err(format!("takes at most {limit} characters, but the value has {length}"));
    }
    if text.contains('\n') && !field.has_flag(MULTILINE) {
        return Err("has only one line, but the value has a line break".into());
    }
    Ok(text)
}

fn choose(field: &Field<'_>, value: &Value) -> Result<String, String> {
    let (mut choices, text) = (field.choices(), text(value)?);
    match find(&choices, &text) {
        Ok(index) => Ok(choices.swap_remove(index).value),
        Err(_) if field.has_flag(EDITABLE) => check_text(field, &text),
        Err(reason) => Err(reason),
    }
}

/// Buttons with one state are on together, which is intended only if they have the same value and a picture for it.
fn choose_button(field: &Field<'_>, text: &str) -> Result<usize, String> {
    let choices = field.choices();
    let chosen = find(&choices, text)?;
    let widget = &field.widgets[chosen];
    let has_picture = widget.node.get("AP").get("N").get(widget.on_state()).exists();
    let is_confused = |other: usize| {
        field.widgets[other].on_state() == widget.on_state()
            && (!has_picture || choices[other].value != choices[chosen].value)
    };
    if (0..choices.len()).any(|other| other != chosen && is_confused(other)) {
        return Err("has buttons that cannot be told apart; omit it, or repair the form".into());
    }
    Ok(chosen)
}

/// The option with this value, or else the only one with this label.
fn find(choices: &[Choice], text: &str) -> Result<usize, String> {
    let mut labeled = (0..choices.len()).filter(|index| choices[*index].label == text);
    let by_label = labeled.next().filter(|_| labeled.next().is_none());
    choices.iter().position(|choice| choice.value == text).or(by_label).ok_or_else(|| {
        let values: Vec<_> = choices.iter().map(|choice| format!("`{}`", choice.value)).collect();
        format!("has no such option; give one of {:.500}", values.join(", "))
    })
}
