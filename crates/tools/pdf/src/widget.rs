//! The flags and entries of form fields and their widgets, for both the text of a page and the tools for forms.

use serde::Serialize;

use super::layers::Layers;
use super::node::Node;

/// Flags of annotations.
const HIDDEN: u32 = 2;
const PRINTED: u32 = 3;
const NOT_ON_SCREEN: u32 = 6;
/// Flags of fields.
pub(super) const READ_ONLY: u32 = 1;
pub(super) const REQUIRED: u32 = 2;
pub(super) const MULTILINE: u32 = 13;
const PASSWORD: u32 = 14;
const RADIO: u32 = 16;
const PUSH_BUTTON: u32 = 17;
pub(super) const DROP_DOWN: u32 = 18;
pub(super) const EDITABLE: u32 = 19;
pub(super) const MULTIPLE: u32 = 22;
pub(super) const COMB: u32 = 25;
pub(super) const OFF: &[u8] = b"Off";

#[derive(Clone, Copy, PartialEq, Serialize)]
#[serde(rename_all = "camelCase")]
pub(super) enum Kind {
    Text,
    Password,
    CheckBox,
    Radio,
    Choice,
    Signature,
}

/// `None` for a push button, and for an annotation that is no field.
pub(super) fn kind(widget: Node<'_>) -> Option<Kind> {
    let flags = widget.inherited("Ff");
    match widget.inherited("FT").name() {
        b"Tx" if flags.has_flag(PASSWORD) => Some(Kind::Password),
        b"Tx" => Some(Kind::Text),
        b"Btn" if is_push_button(widget) => None,
        b"Btn" if flags.has_flag(RADIO) => Some(Kind::Radio),
        b"Btn" => Some(Kind::CheckBox),
        b"Ch" => Some(Kind::Choice),
        b"Sig" => Some(Kind::Signature),
        _ => None,
    }
}

pub(super) fn is_push_button(widget: Node<'_>) -> bool {
    widget.inherited("FT").name() == b"Btn" && widget.inherited("Ff").has_flag(PUSH_BUTTON)
}

pub(super) fn is_shown(annotation: Node<'_>, layers: &Layers) -> bool {
    let flags = annotation.get("F");
    !(flags.has_flag(HIDDEN) || flags.has_flag(NOT_ON_SCREEN) || layers.hides(annotation.get("OC")))
}

pub(super) fn is_printed(annotation: Node<'_>, layers: &Layers) -> bool {
    is_shown(annotation, layers) && annotation.get("F").has_flag(PRINTED)
}

/// The buttons of a group share one value, which is the name of a picture of the chosen button.
pub(super) fn is_checked(button: Node<'_>) -> bool {
    let is_on = |state: &[u8]| !matches!(state, b"" | OFF);
    let (value, pictures) = (button.inherited("V"), button.get("AP").get("N"));
    let value = value.object.as_str().unwrap_or(value.name());
    is_on(button.get("AS").name())
        || is_on(value) && (pictures.get(value).exists() || !button.get("AS").exists() && !pictures.exists())
}

/// The texts of each option: one text, or the stored and the shown one.
pub(super) fn options(widget: Node<'_>) -> impl Iterator<Item = Vec<String>> {
    widget.inherited("Opt").items().map(|option| option.items().filter_map(Node::text).collect())
}

/// A stored text or number as text.
pub(super) fn text_of(value: Node<'_>) -> Option<String> {
    value.text().or_else(|| Some(value.number()?.to_string()))
}
