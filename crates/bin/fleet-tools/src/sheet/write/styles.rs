//! The formats of cells. A cell names its style by position, so new styles go to the end, and no style ever changes.

use std::collections::HashMap;

use fleet_tables::book::damaged;

use super::xml::{Element, Patch};

/// Lower numbers are reserved for built-in number formats.
const FIRST_CUSTOM_FORMAT: u32 = 164;

pub(super) struct Styles<'a> {
    root: Element<'a>,
    /// The codes of the custom number formats.
    codes: HashMap<u32, String>,
    added_formats: Vec<u32>,
    added_styles: Vec<String>,
    /// The results of `with_format`.
    variants: HashMap<(usize, &'static str), usize>,
}

impl<'a> Styles<'a> {
    pub(super) fn parse(source: &'a str) -> Result<Self, String> {
        let root = Element::parse(source)?;
        let code = |format: &Element| Some((format.number("numFmtId")?, format.attribute("formatCode")?.into_owned()));
        let codes = root.items("numFmts").iter().filter_map(code).collect();
        Ok(Self { root, codes, added_formats: Vec::new(), added_styles: Vec::new(), variants: HashMap::new() })
    }

    pub(super) fn shows_date(&self, style: usize) -> bool {
        let format: u32 = self.root.items("cellXfs").get(style).and_then(|style| style.number("numFmtId")).unwrap_or(0);
        let is_built_in_date = matches!(format, 14..=17 | 22 | 27..=31 | 36 | 50..=58);
        self.codes.get(&format).map_or(is_built_in_date, |code| is_date_format(code))
    }

    /// A style that differs from `style` only in its number format.
    pub(super) fn with_format(&mut self, style: usize, code: &'static str) -> Result<usize, String> {
        if let Some(variant) = self.variants.get(&(style, code)) {
            return Ok(*variant);
        }
        let (format, styles) = (self.format(code), self.root.items("cellXfs"));
        let base = styles.get(style).ok_or_else(|| damaged(format!("the style {style} is missing")))?;
        let xml = base.tag().with("numFmtId", format).with("applyNumberFormat", 1).around(base.inner_xml());
        let mut all = styles.iter().map(Element::xml).chain(self.added_styles.iter().map(String::as_str));
        let (found, count) = (all.position(|other| other == xml), styles.len() + self.added_styles.len());
        self.added_styles.extend(found.is_none().then_some(xml));
        Ok(*self.variants.entry((style, code)).or_insert(found.unwrap_or(count)))
    }

    /// The number of the format `code`.
    fn format(&mut self, code: &str) -> u32 {
        let known = self.codes.iter().filter(|(_, other)| *other == code).map(|(format, _)| *format).min();
        known.unwrap_or_else(|| {
            // Conditional formats define number formats outside the list.
            let elements = self.root.descendants();
            let used = elements.iter().filter_map(|(_, element)| element.number::<u16>("numFmtId")).map(u32::from);
            let format = used.chain(self.added_formats.clone()).fold(FIRST_CUSTOM_FORMAT, |next, it| next.max(it + 1));
            self.codes.insert(format, code.to_owned());
            self.added_formats.push(format);
            format
        })
    }

    pub(super) fn into_patch(self) -> Patch {
        let mut patch = Patch::default();
        let format = |format: &u32| {
            self.root.new_tag("numFmt").with("numFmtId", format).with("formatCode", &self.codes[format]).around("")
        };
        let formats: Vec<_> = self.added_formats.iter().map(format).collect();
        for (name, added) in [("numFmts", &formats), ("cellXfs", &self.added_styles)] {
            match (self.root.child(name), self.root.children.first()) {
                _ if added.is_empty() => {}
                (Some(list), _) => {
                    patch.set_tag(list, &list.tag().with("count", list.children.len() + added.len()));
                    patch.append(list, added.concat());
                }
                (None, Some(first)) => {
                    let list = self.root.new_tag(name).with("count", added.len());
                    patch.insert(first.span.start, list.around(&added.concat()));
                }
                (None, None) => {}
            }
        }
        patch
    }
}

/// Whether a number format such as `dd.mm.yyyy` shows a date.
fn is_date_format(code: &str) -> bool {
    let mut outside_literals = code.split(['"', '[', ']']).step_by(2);
    outside_literals.any(|part| ["yy", "dd", "mmm", "d-m", "m/d"].iter().any(|mark| part.to_lowercase().contains(mark)))
}
