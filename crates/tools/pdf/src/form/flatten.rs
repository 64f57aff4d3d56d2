//! Turns the pictures of fields into content of their pages, and removes the fields.

use lopdf::{Dictionary, Document, Object, ObjectId, Stream};

use super::field::{Field, entries};
use crate::layers::Layers;
use crate::node::Node;
use crate::source::Source;
use crate::text::{Matrix, picture};
use crate::widget::is_printed;

/// `document` is the filled copy of `source`.
pub(super) fn flatten(document: &mut Document, source: &Source, fields: &[Field<'_>]) -> lopdf::Result<()> {
    for page in source.pages.values() {
        flatten_page(document, *page)?;
    }
    // The structure for screen readers still refers to them, and would keep hidden values in the file.
    for id in fields.iter().flat_map(|field| field.widgets.iter().map(|widget| widget.id).chain([field.id])) {
        document.objects.insert(id, Dictionary::new().into());
    }
    Ok(())
}

fn flatten_page(document: &mut Document, id: ObjectId) -> lopdf::Result<()> {
    let page = Node::with_id(document, id);
    let is_widget = |item: &Object| page.resolve(item).get("Subtype").name() == b"Widget";
    let (widgets, others): (Vec<_>, Vec<_>) = entries(page.get("Annots")).iter().cloned().partition(is_widget);
    if widgets.is_empty() {
        return Ok(());
    }
    let pictures = pictures(document, &widgets);
    let copy = |node: Node<'_>| node.object.as_dict().cloned().unwrap_or_default();
    let (mut resources, mut forms) =
        (copy(page.inherited("Resources")), copy(page.inherited("Resources").get("XObject")));
    let mut contents: Vec<Object> = match page.get("Contents").object {
        Object::Array(parts) => parts.clone(),
        Object::Null => Vec::new(),
        _ => page.entry("Contents").into_iter().cloned().collect(),
    };
    // The page may leave its coordinates changed, so its content is enclosed in `q` and `Q`.
    let mut drawing = "\nQ\n".to_owned();
    for (picture, Matrix(matrix)) in pictures {
        let picture = document.add_object(picture);
        let (name, matrix) = (format!("FlatField{}", picture.0), matrix.map(|number| format!("{number:.5}")).join(" "));
        drawing += &format!("q {matrix} cm /{name} Do Q\n");
        forms.set(name, picture);
    }
    let mut add =
        |content: String| Object::from(document.add_object(Stream::new(Dictionary::new(), content.into_bytes())));
    contents.insert(0, add("q\n".to_owned()));
    contents.push(add(drawing));
    resources.set("XObject", forms);
    let page = document.get_dictionary_mut(id)?;
    page.set("Resources", resources);
    page.set("Contents", contents);
    page.set("Annots", others);
    Ok(())
}

/// Copies of the printed pictures, each with the transformation that puts it at its place.
fn pictures(document: &Document, widgets: &[Object]) -> Vec<(Stream, Matrix)> {
    let catalog = Node::catalog(document);
    let (layers, defaults) = (Layers::new(catalog), catalog.get("AcroForm").entry("DR"));
    let copy = |widget: Node<'_>| {
        let (picture, fit) = picture(widget, widget.get("Rect").rectangle()?)?;
        let mut stream = picture.object.as_stream().ok()?.clone();
        stream.dict.set("Subtype", "Form");
        if let Some(defaults) = defaults.filter(|_| !picture.get("Resources").exists()) {
            stream.dict.set("Resources", defaults.clone());
        }
        Some((stream, fit))
    };
    let widgets = widgets.iter().map(|widget| Node::new(document, widget));
    widgets.filter(|widget| is_printed(*widget, &layers)).filter_map(copy).collect()
}
