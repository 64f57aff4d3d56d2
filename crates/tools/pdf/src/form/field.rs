//! Lists the fields of a form with their values.
//!
//! Fields form a tree whose leaves are widgets, the boxes on the pages. Some programs list a widget only on its page,
//! and others only in the tree, so both are searched.

use std::collections::{BTreeMap, BTreeSet};

use encoding_rs::WINDOWS_1252;
use fleet_tool_server::Failure;
use lopdf::{Object, ObjectId};
use serde_json::{Value, json};

use crate::layers::Layers;
use crate::node::{DEPTH_MAX, Node};
use crate::source::Source;
use crate::widget::{Kind, MULTIPLE, OFF, READ_ONLY, REQUIRED, is_checked, is_printed, kind, options, text_of};

pub(super) struct Field<'a> {
    /// With the names of its ancestors, joined by dots.
    pub(super) name: String,
    pub(super) kind: Kind,
    pub(super) id: ObjectId,
    pub(super) node: Node<'a>,
    pub(super) widgets: Vec<Widget<'a>>,
}

#[derive(Clone, Copy)]
pub(super) struct Widget<'a> {
    pub(super) id: ObjectId,
    pub(super) node: Node<'a>,
    page: Option<u32>,
}

/// An option of a choice or of a group of radio buttons.
pub(super) struct Choice {
    pub(super) value: String,
    pub(super) label: String,
}

/// The fields in the order of the pages, without push buttons. It fails if there are none.
pub(super) fn list(source: &Source) -> Result<Vec<Field<'_>>, Failure> {
    source.refuse_dynamic_form()?;
    let (mut fields, mut places) = (Vec::<Field<'_>>::new(), BTreeMap::new());
    for widget in widgets(source)? {
        let parent = |(_, node): &(ObjectId, Node<'_>)| {
            let id = node.entry("Parent")?.as_reference().ok()?;
            Some((id, Node::with_id(&source.document, id)))
        };
        let ancestors = std::iter::successors(Some((widget.id, widget.node)), parent).take(DEPTH_MAX);
        let named: Vec<_> = ancestors.filter_map(|(id, node)| Some((id, node.get("T").text()?))).collect();
        let (Some(&(id, _)), Some(kind)) = (named.first(), kind(widget.node)) else { continue };
        let place = *places.entry(id).or_insert(fields.len());
        if place == fields.len() {
            let name = named.iter().rev().map(|(_, name)| name.as_str()).collect::<Vec<_>>().join(".");
            fields.push(Field { name, kind, id, node: Node::with_id(&source.document, id), widgets: Vec::new() });
        }
        fields[place].widgets.push(widget);
    }
    // Check boxes with one name and different states exclude each other.
    for field in fields.iter_mut().filter(|field| field.kind == Kind::CheckBox) {
        if field.widgets.iter().any(|widget| widget.on_state() != field.widgets[0].on_state()) {
            field.kind = Kind::Radio;
        }
    }
    match (fields.is_empty(), Node::catalog(&source.document).get("AcroForm").get("XFA").exists()) {
        (false, _) => Ok(fields),
        (true, true) => Err(source.refuse("it is an XFA form, which only Adobe Reader can fill")),
        (true, false) => Err(source.refuse("it has no form fields; read its text with `pdf.text`")),
    }
}

fn widgets(source: &Source) -> Result<Vec<Widget<'_>>, Failure> {
    let (document, mut pending) = (&source.document, Vec::new());
    for (number, page) in &source.pages {
        pending.extend(entries(Node::with_id(document, *page).get("Annots")).iter().map(|item| (item, Some(*number))));
    }
    pending.extend(entries(Node::catalog(document).get("AcroForm").get("Fields")).iter().map(|item| (item, None)));
    pending.reverse();
    let (mut widgets, mut seen) = (Vec::new(), BTreeSet::new());
    while let Some((item, page)) = pending.pop() {
        let node = Node::new(document, item);
        match item.as_reference() {
            Ok(id) if !seen.insert(id) => {}
            _ if !entries(node.get("Kids")).is_empty() => {
                pending.extend(entries(node.get("Kids")).iter().rev().map(|kid| (kid, page)));
            }
            Ok(id) => widgets.push(Widget { id, node, page }),
            Err(_) if kind(node).is_none() => {}
            Err(_) => {
                return Err(source.refuse("a field is not an object of its own; save the file with a viewer first"));
            }
        }
    }
    Ok(widgets)
}

/// The items of an array, with their references.
pub(super) fn entries(array: Node<'_>) -> &[Object] {
    array.object.as_array().map(Vec::as_slice).unwrap_or_default()
}

impl Widget<'_> {
    /// The name of the picture of a chosen button.
    pub(super) fn on_state(&self) -> &[u8] {
        let pictures = self.node.get("AP").get("N").object.as_dict().ok();
        let names = pictures.into_iter().flat_map(|pictures| pictures.iter().map(|(name, _)| name.as_slice()));
        names.chain([self.node.get("AS").name()]).find(|name| *name != OFF && !name.is_empty()).unwrap_or(b"Yes")
    }
}

impl Field<'_> {
    /// An entry that the field has, or inherits. Some programs put it into the widget.
    pub(super) fn get(&self, key: &str) -> Node<'_> {
        self.widgets[0].node.inherited(key)
    }

    pub(super) fn has_flag(&self, bit: u32) -> bool {
        self.get("Ff").has_flag(bit)
    }

    /// Whether a script of the form sets its value.
    pub(super) fn is_calculated(&self) -> bool {
        self.node.inherited("AA").get("C").or(self.get("AA").get("C")).exists()
    }

    /// Whether a printed page shows one of its widgets.
    pub(super) fn is_printed(&self, layers: &Layers) -> bool {
        self.widgets.iter().any(|widget| {
            widget.page.is_some() && widget.node.get("Rect").rectangle().is_some() && is_printed(widget.node, layers)
        })
    }

    /// Whether the pictures of its text are missing or outdated. `form` has the settings for all fields.
    pub(super) fn needs_picture(&self, form: Node<'_>) -> bool {
        form.get("NeedAppearances").is_true()
            || self.widgets.iter().any(|widget| widget.node.get("AP").get("N").object.as_stream().is_err())
    }

    pub(super) fn max_length(&self) -> Option<usize> {
        self.get("MaxLen").number().map(|length| length as usize).filter(|length| *length > 0)
    }

    /// For radio buttons, there is one for each widget.
    pub(super) fn choices(&self) -> Vec<Choice> {
        let listed = options(self.widgets[0].node).map(|texts| Choice {
            value: texts.first().cloned().unwrap_or_default(),
            label: texts.last().cloned().unwrap_or_default(),
        });
        let listed: Vec<_> = listed.collect();
        let of_button = |widget: &Widget<'_>| {
            let state = widget.on_state();
            let state = String::from_utf8(state.to_vec()).unwrap_or_else(|_| WINDOWS_1252.decode(state).0.into_owned());
            let index = self.node.get("Kids").items().position(|kid| kid.address() == widget.node.address());
            let value = index.and_then(|index| listed.get(index)).map_or(state, |choice| choice.value.clone());
            Choice { label: value.clone(), value }
        };
        if self.kind == Kind::Radio { self.widgets.iter().map(of_button).collect() } else { listed }
    }

    /// The texts that a text field or a choice stores.
    pub(super) fn texts(&self) -> Vec<String> {
        let texts =
            self.node.inherited("V").or(self.get("V")).items().filter_map(text_of).filter(|text| !text.is_empty());
        texts.map(|text| text.replace("\r\n", "\n").replace('\r', "\n")).collect()
    }

    /// The index of the button that is on.
    pub(super) fn chosen(&self) -> Option<usize> {
        self.widgets.iter().position(|widget| is_checked(widget.node))
    }

    pub(super) fn value(&self) -> Value {
        match self.kind {
            Kind::Text => self.texts().concat().into(),
            Kind::Password => Value::Null,
            Kind::CheckBox => self.chosen().is_some().into(),
            Kind::Radio => self.chosen().map(|index| self.choices().swap_remove(index).value).into(),
            Kind::Choice if self.has_flag(MULTIPLE) => self.texts().into(),
            Kind::Choice => self.texts().into_iter().next().into(),
            Kind::Signature => self.get("V").exists().into(),
        }
    }

    pub(super) fn describe(&self) -> Value {
        let mut field = json!({
            "name": self.name, "type": self.kind, "value": self.value(), "label": self.get("TU").text(),
            "page": self.widgets[0].page, "required": self.has_flag(REQUIRED), "readOnly": self.has_flag(READ_ONLY),
            "calculated": self.is_calculated(),
        });
        if matches!(self.kind, Kind::Radio | Kind::Choice) {
            let describe = |Choice { value, label }| json!({"value": value, "label": label});
            field["options"] = self.choices().into_iter().map(describe).collect();
        }
        if let Some(length) = self.max_length() {
            field["maxLength"] = length.into();
        }
        field
    }
}
