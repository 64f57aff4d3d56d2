//! Builds a PDF file from pages of others. It copies only objects that these pages use: no other page, and none of its
//! content, comments or fields.
//!
//! The settings of layers and fields belong to the whole file. They are carried over, because they decide what a
//! page shows. The new file is encrypted like its source.

use std::collections::{BTreeMap, BTreeSet};

use fleet_tool_server::Failure;
use lopdf::{Dictionary, Document, EncryptionState, Object, ObjectId, Stream, dictionary};

use super::layers::Layers;
use super::node::Node;
use super::resources;
use super::source::Source;
use super::unreadable::Unreadable;

/// The entries that a page takes from the nodes above it.
const INHERITED: [&str; 4] = ["Resources", "MediaBox", "CropBox", "Rotate"];
/// The settings of layers that are lists, which can be joined.
const LAYER_LISTS: [&str; 4] = ["Order", "AS", "RBGroups", "Locked"];

pub(super) struct Assembly {
    document: Document,
    root: ObjectId,
    pages: Vec<Object>,
    layers: JoinedLayers,
    /// The settings with which a viewer draws the values of fields anew, if a source asks for that.
    form: Option<Dictionary>,
    /// Whether a source has fields that a viewer must not draw anew.
    has_valid_pictures: bool,
    protection: Option<Protection>,
}

/// The encryption of a source.
struct Protection {
    state: EncryptionState,
    /// The identifier of the file, on which the key depends.
    id: Object,
    has_password: bool,
}

/// The layers of all sources.
#[derive(Default)]
struct JoinedLayers {
    layers: Vec<Object>,
    settings: BTreeMap<&'static str, Vec<Object>>,
}

/// Copies objects of one source.
struct Copier<'a> {
    from: &'a Document,
    source: &'a Source,
    to: &'a mut Document,
    /// The new identifiers by the old ones.
    known: BTreeMap<ObjectId, ObjectId>,
    /// Objects that have a new identifier but no copy yet.
    pending: Vec<(ObjectId, &'a Object)>,
    /// Whether the stored pictures of fields may show earlier values.
    has_outdated_pictures: bool,
    /// The numbers of the copied pages, if any page is omitted.
    kept: Option<BTreeSet<u32>>,
    /// Why the resources that some content uses are unknown.
    problem: Option<Unreadable>,
}

impl Assembly {
    pub(super) fn new() -> Self {
        let mut document = Document::with_version("1.7");
        Self {
            root: document.new_object_id(),
            document,
            pages: Vec::new(),
            layers: JoinedLayers::default(),
            form: None,
            has_valid_pictures: false,
            protection: None,
        }
    }

    pub(super) fn without_encryption(self) -> Self {
        Self { protection: None, ..self }
    }

    /// Takes the encryption of the first source with a password, or else of the first one that has any.
    fn protect_like(&mut self, source: &Source) {
        let Some(state) = source.document.encryption_state.clone() else { return };
        if self.protection.as_ref().is_none_or(|earlier| source.has_password && !earlier.has_password) {
            let id = Node::new(&source.document, source.document.trailer.get(b"ID").unwrap_or(&Object::Null));
            self.protection = Some(Protection { state, id: id.object.clone(), has_password: source.has_password });
        }
    }

    /// Adds the pages with these numbers.
    pub(super) fn add(&mut self, source: &Source, numbers: &[u32]) -> Result<(), Failure> {
        self.protect_like(source);
        let old = numbers.iter().filter_map(|number| source.pages.get(number));
        let pages: Vec<_> = old.map(|old| (*old, self.document.new_object_id())).collect();
        let known = pages.iter().copied().collect();
        let catalog = Node::catalog(&source.document);
        let form = catalog.get("AcroForm");
        let has_outdated_pictures = form.get("NeedAppearances").is_true();
        let mut copier = Copier {
            from: &source.document,
            to: &mut self.document,
            known,
            pending: Vec::new(),
            has_outdated_pictures,
            source,
            kept: Some(numbers.iter().copied().collect::<BTreeSet<u32>>())
                .filter(|kept| kept.len() < source.pages.len()),
            problem: None,
        };
        for (old, new) in pages {
            let mut page = source.document.get_dictionary(old).cloned().unwrap_or_default();
            for key in INHERITED {
                if let Some(value) = Node::with_id(&source.document, old).holder_of(key).entry(key) {
                    page.set(key, value.clone());
                }
            }
            let original = Node::with_id(&source.document, old);
            copier.narrow(&mut page, original, original.inherited("Resources"));
            copier.translate_entries(&mut page);
            page.set("Parent", self.root);
            copier.to.objects.insert(new, page.into());
            self.pages.push(new.into());
        }
        self.layers.add(catalog, &mut copier);
        if has_outdated_pictures && self.form.is_none() {
            let defaults = ["DA", "DR", "Q"].into_iter().filter_map(|key| Some((key, form.entry(key)?.clone())));
            copier.translate_entries(self.form.insert(defaults.collect()));
        }
        let has_fields =
            |page: &ObjectId| Node::with_id(&source.document, *page).get("Annots").items().any(shows_value);
        self.has_valid_pictures |=
            !has_outdated_pictures && numbers.iter().filter_map(|number| source.pages.get(number)).any(has_fields);
        while let Some((new, object)) = copier.pending.pop() {
            let object = copier.copy(object);
            copier.to.objects.insert(new, object);
        }
        let refusal = |problem| format!("a page {problem}, so it cannot be separated from the omitted pages");
        copier.problem.map_or(Ok(()), |problem| Err(source.refuse(&refusal(problem))))
    }

    /// The file and the number of its pages.
    pub(super) fn finish(self) -> Result<(Vec<u8>, usize), Failure> {
        let Self { mut document, root, pages, layers, form, has_valid_pictures, protection } = self;
        let (count, mut bytes) = (pages.len(), Vec::new());
        document.objects.insert(root, dictionary! {"Type" => "Pages", "Count" => count as i64, "Kids" => pages}.into());
        let mut catalog = dictionary! {"Type" => "Catalog", "Pages" => root};
        if let Some(properties) = layers.properties() {
            catalog.set("OCProperties", properties);
        }
        if let Some(mut form) = form {
            // Fields of the same name from different sources would share one value if they were listed.
            form.set("Fields", Object::Array(Vec::new()));
            form.set("NeedAppearances", !has_valid_pictures);
            catalog.set("AcroForm", form);
        }
        let catalog = document.add_object(catalog);
        document.trailer.set("Root", catalog);
        if let Some(Protection { state, id, .. }) = protection {
            document.trailer.set("ID", id);
            document
                .encrypt(&state)
                .map_err(|error| Failure::invalid(format!("cannot encrypt the PDF file: {error}")))?;
        }
        document.save_to(&mut bytes).map_err(|error| Failure::io("write the PDF file", &error))?;
        Ok((bytes, count))
    }
}

impl JoinedLayers {
    fn add(&mut self, catalog: Node<'_>, copier: &mut Copier<'_>) {
        let (properties, states) = (catalog.get("OCProperties"), Layers::new(catalog));
        for layer in list(properties.get("OCGs")) {
            self.layers.push(copier.copy(layer));
            if states.hides(catalog.resolve(layer)) {
                self.settings.entry("OFF").or_default().push(copier.copy(layer));
            }
        }
        for key in LAYER_LISTS {
            for item in list(properties.get("D").get(key)) {
                self.settings.entry(key).or_default().push(copier.copy(item));
            }
        }
    }

    fn properties(self) -> Option<Dictionary> {
        let Self { layers, settings } = self;
        let settings: Dictionary = settings.into_iter().map(|(key, items)| (key, Object::Array(items))).collect();
        (!layers.is_empty()).then(|| dictionary! {"OCGs" => layers, "D" => settings})
    }
}

/// The items of an array, with their references.
fn list(array: Node<'_>) -> &[Object] {
    array.object.as_array().map(Vec::as_slice).unwrap_or_default()
}

/// Whether an annotation is a field whose picture a viewer can draw from its value.
fn shows_value(annotation: Node<'_>) -> bool {
    annotation.get("Rect").exists()
        && matches!(annotation.inherited("FT").name(), b"Tx" | b"Ch")
        && annotation.inherited("V").exists()
}

impl Copier<'_> {
    fn copy(&mut self, object: &Object) -> Object {
        let mut copy = object.clone();
        self.translate(&mut copy);
        copy
    }

    /// Removes what may belong to omitted pages from the `entries` of `holder`, whose content uses `resources`.
    fn narrow(&mut self, entries: &mut Dictionary, holder: Node<'_>, resources: Node<'_>) {
        if self.kept.is_none() {
            return;
        }
        // An editor may keep the whole document there.
        entries.remove(b"PieceInfo");
        match resources::used(holder, resources) {
            Ok(used) => entries.set("Resources", used),
            Err(problem) => self.problem = Some(problem),
        }
    }

    /// Replaces the references in `object` with references to copies.
    fn translate(&mut self, object: &mut Object) {
        let is_outdated = self.has_outdated_pictures && shows_value(Node::new(self.from, object));
        if is_outdated && let Object::Dictionary(field) = object {
            field.remove(b"AP");
        }
        if Node::new(self.from, object).entry("Resources").is_some() {
            let original = object.clone();
            let holder = Node::new(self.from, &original);
            if let Object::Dictionary(entries) | Object::Stream(Stream { dict: entries, .. }) = object {
                self.narrow(entries, holder, holder.get("Resources"));
            }
        }
        match object {
            Object::Reference(old) => *object = self.copy_of(*old).map_or(Object::Null, Object::Reference),
            Object::Array(items) => items.iter_mut().for_each(|item| self.translate(item)),
            Object::Dictionary(entries) => self.translate_entries(entries),
            Object::Stream(stream) => self.translate_entries(&mut stream.dict),
            _ => {}
        }
    }

    fn translate_entries(&mut self, entries: &mut Dictionary) {
        // The target of a link in the structure for screen readers leads to the texts of all pages.
        entries.remove(b"SD");
        // Fields need only the fonts of their default resources, which may be those of all pages.
        if let Ok(defaults) = entries.get_mut(b"DR") {
            let all = Node::new(self.from, defaults);
            let fonts: Dictionary =
                ["Font", "Encoding"].into_iter().filter_map(|key| Some((key, all.entry(key)?.clone()))).collect();
            *defaults = fonts.into();
        }

        entries.iter_mut().for_each(|(_, value)| self.translate(value));
        // A field keeps only its widgets on the copied pages.
        if let Ok(Object::Array(widgets)) = entries.get_mut(b"Kids") {
            widgets.retain(|widget| *widget != Object::Null);
        }
    }

    /// Whether `object` is a comment or a field that only omitted pages have.
    fn belongs_to_omitted_pages(&self, object: ObjectId) -> bool {
        let Some(kept) = &self.kept else { return false };
        self.source.pages_of_annotation(object).is_some_and(|pages| pages.is_disjoint(kept))
    }

    fn copy_of(&mut self, old: ObjectId) -> Option<ObjectId> {
        if let Some(new) = self.known.get(&old) {
            return Some(*new);
        }
        let object = self.from.objects.get(&old).filter(|_| !self.belongs_to_omitted_pages(old))?;
        // A link to another page would otherwise bring that page, and through its parent the whole file.
        if matches!(object.type_name(), Ok(b"Page" | b"Pages" | b"Catalog" | b"StructElem" | b"StructTreeRoot")) {
            return None;
        }
        let new = self.to.new_object_id();
        self.known.insert(old, new);
        self.pending.push((new, object));
        Some(new)
    }
}
