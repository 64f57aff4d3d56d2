//! Finds the resources that some content uses. Pages often share one list, which has the content of all of them.

use std::collections::BTreeSet;

use lopdf::{Dictionary, Object};

use super::node::Node;
use super::unreadable::Unreadable;

/// The resources that apply without being named.
const IMPLICIT: [&[u8]; 2] = [b"ColorSpace", b"ProcSet"];
/// The resources that content names.
const KINDS: [&str; 6] = ["ExtGState", "Font", "Pattern", "Properties", "Shading", "XObject"];
const DELIMITERS: &[u8] = b"\0\t\n\x0c\r ()<>[]{}%";

/// The streams with the content of a page, a form, a pattern, or a font whose glyphs are drawn like forms.
fn streams(holder: Node<'_>) -> Vec<Node<'_>> {
    if holder.object.as_stream().is_ok() {
        return vec![holder];
    }
    let glyphs = holder.get("CharProcs").object.as_dict().into_iter().flatten().map(|(_, glyph)| holder.resolve(glyph));
    holder.get("Contents").items().chain(glyphs).filter(|stream| stream.exists()).collect()
}

/// Everything in `content` that looks like a name. It may be more than a viewer reads as names.
fn names(content: &[u8]) -> impl Iterator<Item = Vec<u8>> {
    content.split(|byte| *byte == b'/').skip(1).map(|rest| {
        let mut written = &rest[..rest.iter().position(|byte| DELIMITERS.contains(byte)).unwrap_or(rest.len())];
        let mut name = Vec::new();
        while let Some((first, rest)) = written.split_first() {
            let digits = rest.get(..2).filter(|_| *first == b'#').and_then(|digits| std::str::from_utf8(digits).ok());
            let escaped = digits.and_then(|digits| u8::from_str_radix(digits, 16).ok());
            name.push(escaped.unwrap_or(*first));
            written = if escaped.is_some() { &rest[2..] } else { rest };
        }
        name
    })
}

fn names_in(holder: Node<'_>) -> Result<Vec<Vec<u8>>, Unreadable> {
    let mut found = Vec::new();
    for stream in streams(holder) {
        found.extend(names(&stream.data()?));
    }
    Ok(found)
}

/// The part of `resources` that the content of `holder` names.
pub(super) fn used<'a>(holder: Node<'a>, resources: Node<'a>) -> Result<Dictionary, Unreadable> {
    let mut named = BTreeSet::new();
    let pictures = holder.get("Annots").items().map(|annotation| annotation.get("AP").get("N"));
    let mut inner: Vec<Node<'a>> = pictures.collect();
    let mut found = names_in(holder)?;
    loop {
        for name in found {
            let form = Some(resources.get("XObject").get(&name)).filter(|form| form.get("Subtype").name() == b"Form");
            let font = resources.get("Font").get(&name);
            if named.insert(name) {
                inner.extend(form.into_iter().chain([font]));
            }
        }
        let Some(next) = inner.pop() else { break };
        // Viewers look here for a name that its own resources lack.
        let own = next.get("Resources");
        found = names_in(next)?;
        found.retain(|name| KINDS.iter().all(|kind| !own.get(kind).get(name).exists()));
    }

    let mut kept = Dictionary::new();
    for (kind, list) in resources.object.as_dict().into_iter().flatten() {
        let entries = resources.resolve(list).object.as_dict().into_iter().flatten();
        let entries =
            entries.filter(|(name, _)| named.contains(*name)).map(|(name, value)| (name.clone(), value.clone()));
        kept.set(
            kind.clone(),
            if IMPLICIT.contains(&kind.as_slice()) { list.clone() } else { Object::Dictionary(entries.collect()) },
        );
    }
    Ok(kept)
}
