//! Marks the fields whose text depends on the filled document, so that Word updates them when it opens the file.
//!
//! Word asks before it does so. Page numbers and links need no update, and therefore get no mark.

use super::styles::attribute;
use crate::ooxml::xml::{Element, Patch};

/// The starts of the codes of these fields.
const DEPENDENT: [&str; 8] = ["TOC", "INDEX", "REF", "PAGEREF", "NOTEREF", "SEQ", "IF", "="];

/// The XML of a part with these marks.
pub(super) fn marked(source: &str) -> Result<String, String> {
    let root = Element::parse(source)?;
    let mut patch = Patch::default();
    // The start of the last field and its code so far. Word splits a code into runs.
    let mut open: Option<(&Element, String)> = None;
    let mut mark = |field: &Element, code: &str| {
        let code = code.trim_start().to_uppercase();
        if DEPENDENT.iter().any(|start| code.starts_with(start)) {
            patch.set_tag(field, &field.tag().with(&[field.prefix(), "dirty"].concat(), "true"));
        }
    };

    for (_, element) in root.descendants() {
        match element.name() {
            "fldSimple" => mark(element, &attribute(element, "instr").unwrap_or_default()),
            "instrText" => {
                if let Some((_, code)) = &mut open {
                    *code += &element.text();
                }
            }
            "fldChar" => {
                if let Some((field, code)) = open.take() {
                    mark(field, &code);
                }
                if attribute(element, "fldCharType").as_deref() == Some("begin") {
                    open = Some((element, String::new()));
                }
            }
            _ => {}
        }
    }
    Ok(patch.apply(source))
}
