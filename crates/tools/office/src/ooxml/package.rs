//! The zip archive of a document: its parts, their content types and their relationships.
//!
//! Only a changed part is compressed again. All others are copied as they are, in their order.

use std::collections::{BTreeMap, BTreeSet};
use std::io::{Cursor, Read, Write};
use std::rc::Rc;

use fleet_tables::book::damaged;
use percent_encoding::percent_decode_str;
use zip::write::SimpleFileOptions;
use zip::{CompressionMethod, ZipArchive, ZipWriter};

use super::xml::{Element, Patch};

const EXPANDED_BYTES_MAX: usize = 512 << 20;
pub(crate) const DECLARATION: &str = "<?xml version=\"1.0\" encoding=\"UTF-8\" standalone=\"yes\"?>\n";
pub(crate) const TYPES_PART: &str = "[Content_Types].xml";

#[derive(Default)]
pub(crate) struct Package<'a> {
    archive: Option<ZipArchive<Cursor<&'a [u8]>>>,
    /// By [`key`].
    parts: BTreeMap<String, Part>,
}

struct Part {
    name: String,
    /// The position in the archive, unless the part is new.
    index: Option<usize>,
    changed: Option<Rc<String>>,
}

/// A link from one part to another.
pub(crate) struct Relationship {
    pub(crate) id: String,
    /// The type up to its last slash. It differs in strict workbooks.
    pub(crate) namespace: String,
    /// The rest of the type, such as `worksheet`.
    pub(crate) kind: String,
    pub(crate) part: String,
}

impl<'a> Package<'a> {
    /// `format` is for messages, such as `xlsx`.
    pub(crate) fn open(bytes: &'a [u8], format: &str) -> Result<Self, String> {
        if !bytes.starts_with(b"PK") {
            return Err(format!(
                "it is encrypted or not in the {format} format; save it as {format} without a password"
            ));
        }
        let mut archive = ZipArchive::new(Cursor::new(bytes)).map_err(damaged)?;
        let (mut parts, mut size) = (BTreeMap::new(), 0_u64);
        for index in 0..archive.len() {
            let entry = archive.by_index_raw(index).map_err(damaged)?;
            size = size.saturating_add(entry.size());
            let name = entry.name().map_err(damaged)?;
            if parts.insert(key(&name), Part { name: name.to_string(), index: Some(index), changed: None }).is_some() {
                return Err(damaged(format!("it has two parts `{name}`")));
            }
        }
        if size > EXPANDED_BYTES_MAX as u64 {
            return Err(format!("it expands to {size} bytes; the limit is {EXPANDED_BYTES_MAX}"));
        }
        Ok(Self { archive: Some(archive), parts })
    }

    pub(crate) fn has(&self, name: &str) -> bool {
        self.parts.contains_key(&key(name))
    }

    /// The names of all parts.
    pub(crate) fn names(&self) -> impl Iterator<Item = &str> {
        self.parts.values().map(|part| part.name.as_str())
    }

    /// The current text of a part.
    pub(crate) fn read(&self, name: &str) -> Result<Rc<String>, String> {
        let (index, mut archive) = match (self.parts.get(&key(name)), &self.archive) {
            (Some(Part { changed: Some(text), .. }), _) => return Ok(Rc::clone(text)),
            (Some(Part { index: Some(index), .. }), Some(archive)) => (*index, archive.clone()),
            _ => return Err(damaged(format!("the part `{name}` is missing"))),
        };
        let entry = archive.by_index(index).map_err(damaged)?;
        let (size, mut bytes) = (entry.size(), Vec::with_capacity(entry.size() as usize));
        // The checksum is only compared after an attempt to read past the end.
        if entry.take(size + 1).read_to_end(&mut bytes).map_err(damaged)? as u64 != size {
            return Err(damaged(format!("the part `{name}` has a wrong size")));
        }
        let foreign =
            |_| format!("its part `{name}` is not UTF-8; save the file with Microsoft Office or LibreOffice first");
        String::from_utf8(bytes).map(Rc::new).map_err(foreign)
    }

    pub(crate) fn put(&mut self, name: &str, text: String) {
        let new = Part { name: name.to_owned(), index: None, changed: None };
        self.parts.entry(key(name)).or_insert(new).changed = Some(Rc::new(text));
    }

    /// Changes a part whose current text is `source`.
    pub(crate) fn apply(&mut self, name: &str, source: &str, patch: Patch) {
        if !patch.is_empty() {
            self.put(name, patch.apply(source));
        }
    }

    /// Changes a part that is small enough for a tree of all its elements.
    pub(crate) fn edit(
        &mut self,
        name: &str,
        change: impl FnOnce(&Element, &mut Patch) -> Result<(), String>,
    ) -> Result<(), String> {
        let (source, mut patch) = (self.read(name)?, Patch::default());
        change(&Element::parse(&source)?, &mut patch)?;
        self.apply(name, &source, patch);
        Ok(())
    }

    /// The links from the part `owner` to other parts. The owner `""` is the package.
    pub(crate) fn relationships(&self, owner: &str) -> Result<Vec<Relationship>, String> {
        if !self.has(&relationships_part(owner)) {
            return Ok(Vec::new());
        }
        let source = self.read(&relationships_part(owner))?;
        let link = |link: &Element| {
            let full_type = link.attribute("Type")?;
            let (namespace, kind) = full_type.rsplit_once('/')?;
            let (id, part) = (link.attribute("Id")?.into_owned(), resolve(owner, &link.attribute("Target")?));
            Some(Relationship { id, namespace: namespace.to_owned(), kind: kind.to_owned(), part })
        };
        Ok(Element::parse(&source)?.children.iter().filter_map(link).collect())
    }

    /// The parts whose content type has one of these `endings`.
    pub(crate) fn parts_of_type(&self, endings: &[&str]) -> Result<Vec<String>, String> {
        let source = self.read(TYPES_PART)?;
        let name = |entry: &Element| {
            entry.attribute("ContentType").filter(|it| endings.iter().any(|ending| it.ends_with(ending)))?;
            entry.attribute("PartName").filter(|name| self.has(name)).map(String::from)
        };
        Ok(Element::parse(&source)?.children.iter().filter_map(name).collect())
    }

    /// Adds a part of a workbook at `target`, which is relative to its `owner`.
    pub(crate) fn add(
        &mut self,
        owner: &Relationship,
        target: &str,
        kind: &str,
        text: String,
    ) -> Result<Relationship, String> {
        let (part, used) = (resolve(&owner.part, target), self.relationships(&owner.part)?);
        let mut ids = (used.len() + 1..).map(|number| format!("rId{number}"));
        let id = ids.find(|id| used.iter().all(|link| link.id != *id)).unwrap_or_default();
        self.edit(&relationships_part(&owner.part), |root, patch| {
            let tag = root.new_tag("Relationship").with("Id", &id).with("Type", format!("{}/{kind}", owner.namespace));
            patch.append(root, tag.with("Target", target).around(""));
            Ok(())
        })?;
        self.edit(TYPES_PART, |root, patch| {
            // Some programs declare parts that they do not write.
            declarations(root, &part).for_each(|entry| patch.replace(entry, String::new()));
            let content_type = format!("application/vnd.openxmlformats-officedocument.spreadsheetml.{kind}+xml");
            let tag = root.new_tag("Override").with("PartName", format!("/{part}")).with("ContentType", content_type);
            patch.append(root, tag.around(""));
            Ok(())
        })?;
        self.put(&part, text);
        Ok(Relationship { id, namespace: owner.namespace.clone(), kind: kind.to_owned(), part })
    }

    /// Removes the part at the end of a `link` from `owner`.
    pub(crate) fn remove(&mut self, owner: &str, link: &Relationship) -> Result<(), String> {
        self.parts.remove(&key(&link.part));
        self.unlink(owner, &BTreeSet::from([link.id.clone()]))?;
        self.edit(TYPES_PART, |root, patch| {
            declarations(root, &link.part).for_each(|entry| patch.replace(entry, String::new()));
            Ok(())
        })
    }

    /// Removes the links with these `ids` from `owner`.
    pub(crate) fn unlink(&mut self, owner: &str, ids: &BTreeSet<String>) -> Result<(), String> {
        if ids.is_empty() {
            return Ok(());
        }
        self.edit(&relationships_part(owner), |root, patch| {
            let entries = root.children.iter().filter(|it| it.attribute("Id").is_some_and(|id| ids.contains(&*id)));
            entries.for_each(|entry| patch.replace(entry, String::new()));
            Ok(())
        })
    }

    /// The bytes of the file.
    pub(crate) fn finish(mut self) -> Result<Vec<u8>, String> {
        let mut parts: Vec<_> = self.parts.into_values().collect();
        parts.sort_by_key(|part| part.index.unwrap_or(usize::MAX));
        let mut writer = ZipWriter::new(Cursor::new(Vec::new()));
        for Part { name, index, changed } in parts {
            if let Some(text) = changed {
                let options = SimpleFileOptions::default().compression_method(CompressionMethod::Deflated);
                // With a fixed time, the same content gives the same file.
                let options = options.last_modified_time(zip::DateTime::default());
                writer.start_file(name, options).map_err(damaged)?;
                writer.write_all(text.as_bytes()).map_err(damaged)?;
            } else if let (Some(index), Some(archive)) = (index, &mut self.archive) {
                writer.raw_copy_file(archive.by_index_raw(index).map_err(damaged)?).map_err(damaged)?;
            }
        }
        Ok(writer.finish().map_err(damaged)?.into_inner())
    }
}

/// The entries of the content types for `part`.
fn declarations<'e, 'a>(types: &'e Element<'a>, part: &str) -> impl Iterator<Item = &'e Element<'a>> {
    let wanted = key(part);
    types.children.iter().filter(move |entry| entry.attribute("PartName").is_some_and(|name| key(&name) == wanted))
}

/// The same text for all spellings of the name of a part.
fn key(name: &str) -> String {
    percent_decode_str(name).decode_utf8_lossy().replace('\\', "/").trim_start_matches('/').to_ascii_lowercase()
}

pub(crate) fn relationships_part(owner: &str) -> String {
    let (folder, name) = owner.split_at(owner.rfind('/').map_or(0, |slash| slash + 1));
    format!("{folder}_rels/{name}.rels")
}

/// The name of the part that `owner` calls `target`.
pub(crate) fn resolve(owner: &str, target: &str) -> String {
    let mut path: Vec<_> = if target.starts_with('/') { Vec::new() } else { owner.split('/').collect() };
    path.pop();
    for segment in target.split(['/', '\\']) {
        match segment {
            "" | "." => {}
            ".." => path.truncate(path.len().saturating_sub(1)),
            _ => path.push(segment),
        }
    }
    path.join("/")
}
