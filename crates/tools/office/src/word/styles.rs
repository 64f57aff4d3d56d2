//! Finds the formats that decide what a document shows. A format is set directly, or by a style or one of its ancestors.

use std::borrow::Cow;
use std::collections::HashMap;

use crate::ooxml::xml::Element;

/// Styles may be based on each other in a circle.
const ANCESTORS_MAX: usize = 32;
/// The formats of text that is hidden or struck out.
const WITHDRAWN: [&str; 3] = ["vanish", "strike", "dstrike"];

pub(super) struct Styles<'a>(HashMap<Cow<'a, str>, &'a Element<'a>>);

/// An attribute that has the prefix of its element.
pub(super) fn attribute<'a>(element: &Element<'a>, name: &str) -> Option<Cow<'a, str>> {
    element.attribute(&[element.prefix(), name].concat())
}

/// The value of the child `name`.
pub(super) fn setting<'a>(parent: &Element<'a>, name: &str) -> Option<Cow<'a, str>> {
    attribute(parent.child(name)?, "val")
}

/// The state of a switch, which is on if it has no value.
pub(super) fn switch(parent: &Element, name: &str) -> Option<bool> {
    parent.child(name).map(|child| !matches!(attribute(child, "val").as_deref(), Some("0" | "false" | "off")))
}

impl<'a> Styles<'a> {
    pub(super) fn new(root: Option<&'a Element<'a>>) -> Self {
        let styles = root.into_iter().flat_map(|root| &root.children);
        Self(styles.filter_map(|style| Some((attribute(style, "styleId")?, style))).collect())
    }

    /// The style that the child `name` of `format` names, and then its ancestors.
    pub(super) fn lineage(&self, format: Option<&Element>, name: &str) -> Vec<&'a Element<'a>> {
        let named = |parent: &Element, name: &str| self.0.get(&*setting(parent, name)?).copied();
        let first = format.and_then(|format| named(format, name));
        std::iter::successors(first, |style| named(style, "basedOn")).take(ANCESTORS_MAX).collect()
    }

    /// Whether text with this `format` in `paragraph` is hidden or struck out.
    pub(super) fn withdraws(&self, paragraph: &Element, format: Option<&Element>) -> bool {
        WITHDRAWN.iter().any(|name| self.is_on(paragraph, format, name))
    }

    /// Whether text with this `format` in `paragraph` has the switch `name`. Two styles that set it cancel each other.
    pub(super) fn is_on(&self, paragraph: &Element, format: Option<&Element>, name: &str) -> bool {
        let inherited = |format: Option<&Element>, kind: &str| {
            self.lineage(format, kind).iter().find_map(|style| switch(style.child("rPr")?, name)) == Some(true)
        };
        let direct = format.and_then(|format| switch(format, name));
        direct.unwrap_or_else(|| inherited(format, "rStyle") != inherited(paragraph.child("pPr"), "pStyle"))
    }
}
