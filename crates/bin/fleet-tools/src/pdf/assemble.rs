//! Builds a PDF file from pages of others. It copies only objects that these pages refer to, and never another page.

use std::collections::BTreeMap;

use fleet_tool_server::Failure;
use lopdf::{Dictionary, Document, Object, ObjectId, dictionary};

use super::node::Node;
use super::source::Source;

/// The entries that a page takes from the nodes above it.
const INHERITED: [&str; 4] = ["Resources", "MediaBox", "CropBox", "Rotate"];

pub(super) struct Assembly {
    document: Document,
    root: ObjectId,
    pages: Vec<Object>,
}

/// Copies objects of one source.
struct Copier<'a> {
    from: &'a Document,
    to: &'a mut Document,
    /// The new identifiers by the old ones.
    known: BTreeMap<ObjectId, ObjectId>,
    /// Objects that have a new identifier but no copy yet.
    pending: Vec<(ObjectId, &'a Object)>,
}

impl Assembly {
    pub(super) fn new() -> Self {
        let mut document = Document::with_version("1.7");
        Self { root: document.new_object_id(), document, pages: Vec::new() }
    }

    /// Adds the pages with these numbers.
    pub(super) fn add(&mut self, source: &Source, numbers: &[u32]) {
        let old = numbers.iter().filter_map(|number| source.pages.get(number));
        let pages: Vec<_> = old.map(|old| (*old, self.document.new_object_id())).collect();
        let known = pages.iter().copied().collect();
        let mut copier = Copier { from: &source.document, to: &mut self.document, known, pending: Vec::new() };
        for (old, new) in pages {
            let mut page = source.document.get_dictionary(old).cloned().unwrap_or_default();
            for key in INHERITED {
                if let Some(value) = Node::with_id(&source.document, old).holder_of(key).entry(key) {
                    page.set(key, value.clone());
                }
            }
            copier.translate_entries(&mut page);
            page.set("Parent", self.root);
            copier.to.objects.insert(new, page.into());
            self.pages.push(new.into());
        }
        while let Some((new, object)) = copier.pending.pop() {
            let mut object = object.clone();
            copier.translate(&mut object);
            copier.to.objects.insert(new, object);
        }
    }

    /// The file and the number of its pages.
    pub(super) fn finish(self) -> Result<(Vec<u8>, usize), Failure> {
        let Self { mut document, root, pages } = self;
        let (count, mut bytes) = (pages.len(), Vec::new());
        document.objects.insert(root, dictionary! {"Type" => "Pages", "Count" => count as i64, "Kids" => pages}.into());
        let catalog = document.add_object(dictionary! {"Type" => "Catalog", "Pages" => root});
        document.trailer.set("Root", catalog);
        document.save_to(&mut bytes).map_err(|error| Failure::io("write the PDF file", &error))?;
        Ok((bytes, count))
    }
}

impl Copier<'_> {
    /// Replaces the references in `object` with references to copies.
    fn translate(&mut self, object: &mut Object) {
        match object {
            Object::Reference(old) => *object = self.copy_of(*old).map_or(Object::Null, Object::Reference),
            Object::Array(items) => items.iter_mut().for_each(|item| self.translate(item)),
            Object::Dictionary(entries) => self.translate_entries(entries),
            Object::Stream(stream) => self.translate_entries(&mut stream.dict),
            _ => {}
        }
    }

    fn translate_entries(&mut self, entries: &mut Dictionary) {
        entries.iter_mut().for_each(|(_, value)| self.translate(value));
    }

    fn copy_of(&mut self, old: ObjectId) -> Option<ObjectId> {
        if let Some(new) = self.known.get(&old) {
            return Some(*new);
        }
        let object = self.from.objects.get(&old)?;
        // A link to another page would otherwise bring that page, and through its parent the whole file.
        if matches!(object.type_name(), Ok(b"Page" | b"Pages" | b"Catalog")) {
            return None;
        }
        let new = self.to.new_object_id();
        self.known.insert(old, new);
        self.pending.push((new, object));
        Some(new)
    }
}
