//! The formats of cells. A cell names its style by position, so new styles go to the end, and no style ever changes.

use std::collections::HashMap;

use fleet_tables::book::damaged;

use crate::ooxml::xml::{Element, Patch};

/// The number format of a cell that has none.
const GENERAL: u32 = 0;
/// The number format of a cell that keeps digits as text.
const TEXT: u32 = 49;
/// Lower numbers are reserved for built-in number formats.
const FIRST_CUSTOM_FORMAT: u32 = 164;

/// The place of a number format that a cell can adopt.
#[derive(Clone, Copy)]
pub(super) enum FormatSource {
    /// The style of another cell.
    Cell(usize),
    /// The differential style of a column of a table.
    Column(usize),
}

pub(super) struct Styles<'a> {
    root: Element<'a>,
    /// The codes of the custom number formats.
    codes: HashMap<u32, String>,
    added_formats: Vec<u32>,
    /// The number format and the XML of each.
    added_styles: Vec<(u32, String)>,
    /// The results of `variant`.
    variants: HashMap<(usize, u32), usize>,
}

impl<'a> Styles<'a> {
    pub(super) fn parse(source: &'a str) -> Result<Self, String> {
        let root = Element::parse(source)?;
        let code = |format: &Element| Some((format.number("numFmtId")?, format.attribute("formatCode")?.into_owned()));
        let codes = root.items("numFmts").iter().filter_map(code).collect();
        Ok(Self { root, codes, added_formats: Vec::new(), added_styles: Vec::new(), variants: HashMap::new() })
    }

    pub(super) fn shows_date(&self, style: usize) -> bool {
        let format = self.format_of(style);
        let is_date = |code: &String| {
            let symbols = symbols(code);
            symbols.contains(['d', 'y']) || symbols.contains("mmm")
        };
        self.codes.get(&format).map_or(matches!(format, 14..=17 | 22 | 27..=31 | 36 | 50..=58), is_date)
    }

    /// Whether a style shows a time of day or a duration, without a date.
    pub(super) fn shows_time(&self, style: usize) -> bool {
        let format = self.format_of(style);
        let is_time = |code: &String| symbols(code).contains(":m") || symbols(code).contains(":s");
        self.codes.get(&format).map_or(matches!(format, 18..=21 | 32..=35 | 45..=47), is_time)
            && !self.shows_date(style)
    }

    /// Whether a style has a format for amounts, such as `0.00`.
    pub(super) fn shows_number(&self, style: usize) -> bool {
        let format = self.format_of(style);
        let has_digits = |code: &String| symbols(code).contains(['0', '#']);
        self.codes.get(&format).map_or(matches!(format, 1..=13 | 37..=44 | 48), has_digits)
            && !self.shows_date(style)
            && !self.shows_time(style)
    }

    pub(super) fn shows_text(&self, style: usize) -> bool {
        let format = self.format_of(style);
        self.codes.get(&format).map_or(format == TEXT, |code| code == "@")
    }

    /// A style that differs from `style` only in its number format.
    pub(super) fn with_format(&mut self, style: usize, code: &str) -> Result<usize, String> {
        let format = self.format(code);
        self.variant(style, format)
    }

    /// `style` if it has a number format, or else its variant with the format of `source`.
    pub(super) fn with_fallback(&mut self, style: usize, source: FormatSource) -> Result<usize, String> {
        if self.format_of(style) != GENERAL {
            return Ok(style);
        }
        match source {
            FormatSource::Cell(other) if self.format_of(other) == GENERAL => Ok(style),
            FormatSource::Cell(other) => self.variant(style, self.format_of(other)),
            // The numbers of these formats do not match those of the list.
            FormatSource::Column(index) => {
                let code =
                    self.root.items("dxfs").get(index).and_then(|it| it.child("numFmt")?.attribute("formatCode"));
                code.filter(|code| code != "General").map_or(Ok(style), |code| self.with_format(style, &code))
            }
        }
    }

    fn format_of(&self, style: usize) -> u32 {
        let saved = self.root.items("cellXfs");
        let format = match saved.get(style) {
            Some(style) => style.number("numFmtId"),
            None => self.added_styles.get(style - saved.len()).map(|(format, _)| *format),
        };
        format.unwrap_or(GENERAL)
    }

    fn variant(&mut self, style: usize, format: u32) -> Result<usize, String> {
        if let Some(variant) = self.variants.get(&(style, format)) {
            return Ok(*variant);
        }
        let added = self.added_styles.iter().map(|(_, xml)| xml.as_str());
        let all: Vec<_> = self.root.items("cellXfs").iter().map(Element::xml).chain(added).collect();
        let base = Element::parse(all.get(style).ok_or_else(|| damaged(format!("the style {style} is missing")))?)?;
        let xml = base.tag().with("numFmtId", format).with("applyNumberFormat", 1).around(base.inner_xml());
        let (found, count) = (all.iter().position(|other| *other == xml), all.len());
        self.added_styles.extend(found.is_none().then_some((format, xml)));
        Ok(*self.variants.entry((style, format)).or_insert(found.unwrap_or(count)))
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
        let styles: Vec<_> = self.added_styles.iter().map(|(_, xml)| xml.clone()).collect();
        for (name, added) in [("numFmts", formats), ("cellXfs", styles)] {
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

/// The code of a number format in lower case, without its literal text and its brackets.
fn symbols(code: &str) -> String {
    let (mut symbols, mut characters) = (String::new(), code.chars());
    while let Some(one) = characters.next() {
        match one {
            '\\' | '_' | '*' => _ = characters.next(),
            '"' => _ = characters.find(|other| *other == '"'),
            '[' => _ = characters.find(|other| *other == ']'),
            _ => symbols.push(one.to_ascii_lowercase()),
        }
    }
    symbols
}
