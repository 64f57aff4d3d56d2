//! Follows the operators of a page and collects the glyphs that they draw. Paths, images and colors are ignored.
//!
//! Invisible text counts, because text recognition lays it over a scan. Layers that are switched off do not.

use std::collections::BTreeSet;

use lopdf::Object;
use lopdf::content::{Content, Operation};

use super::Unreadable::{self, Damaged};
use super::font::{Fonts, clean};
use super::matrix::Matrix;
use super::state::State;
use crate::pdf::layout::Glyph;
use crate::pdf::node::{DEPTH_MAX, Node, STREAM_BYTES_MAX, number};

/// Most glyphs on a page.
const GLYPHS_MAX: usize = 1_000_000;
/// Most operators on a page, including those of each use of a form.
const OPERATIONS_MAX: usize = 20_000_000;
/// Most saved states, and most open spans of marked content.
const STACK_MAX: usize = 100_000;
/// The parser stops silently at a syntax error. It reaches this appended operator only if there is none.
const END: &str = "EndOfContent";
const MALFORMED: Unreadable = Damaged("its content is malformed");

/// Collects the glyphs of one page.
pub(super) struct Canvas<'a> {
    pub(super) glyphs: Vec<Glyph>,
    fonts: &'a mut Fonts,
    /// The addresses of the layers that are switched off.
    hidden_layers: BTreeSet<usize>,
    operation_count: usize,
    depth: usize,
}

/// The state of one content stream.
struct Scope<'a> {
    resources: Node<'a>,
    state: State,
    saved: Vec<State>,
    spans: Vec<Span>,
}

/// Marked content.
struct Span {
    first_glyph: usize,
    /// The text that stands for all of its glyphs.
    replacement: Option<String>,
}

impl<'a> Canvas<'a> {
    pub(super) fn new(fonts: &'a mut Fonts, catalog: Node<'_>) -> Self {
        let hidden_layers = catalog.get("OCProperties").get("D").get("OFF").items().filter(|layer| layer.exists());
        let hidden_layers = hidden_layers.map(Node::address).collect();
        Self { glyphs: Vec::new(), fonts, hidden_layers, operation_count: 0, depth: 0 }
    }

    pub(super) fn draw_page(&mut self, page: Node<'_>) -> Result<(), Unreadable> {
        if matches!(page.entry("Contents"), Some(Object::Reference(_))) && !page.get("Contents").exists() {
            return Err(Damaged("its content is missing"));
        }
        let mut content = Vec::new();
        for part in page.get("Contents").items() {
            content.extend(part.data()?);
            content.push(b'\n');
            if content.len() > STREAM_BYTES_MAX {
                return Err(Unreadable::TooComplex);
            }
        }
        self.draw(content, page.inherited("Resources"), State::new(Matrix::default()))
    }

    /// Draws a form, which is reusable content. It uses `resources` if it has none of its own.
    pub(super) fn draw_form(
        &mut self,
        form: Node<'_>,
        resources: Node<'_>,
        mut state: State,
    ) -> Result<(), Unreadable> {
        if self.is_hidden(form.get("OC")) {
            return Ok(());
        }
        if self.depth == DEPTH_MAX {
            return Err(Damaged("a part of it contains itself"));
        }
        state.transformation = form.get("Matrix").numbers().map(Matrix).unwrap_or_default().then(state.transformation);
        let content = form.data()?;
        self.depth += 1;
        let result = self.draw(content, form.get("Resources").or(resources), state);
        self.depth -= 1;
        result
    }

    pub(super) fn is_hidden(&self, layer: Node<'_>) -> bool {
        self.hidden_layers.contains(&layer.address())
    }

    fn draw(&mut self, mut content: Vec<u8>, resources: Node<'_>, state: State) -> Result<(), Unreadable> {
        let mut scope = Scope { resources, state, saved: Vec::new(), spans: Vec::new() };
        content.extend(format!("\n{END}").bytes());
        for operation in Content::decode_iter(&content) {
            let operation = operation.map_err(|_| MALFORMED)?;
            if operation.operator == END {
                // Operands without their operator show that the content is cut off.
                return if operation.operands.is_empty() { Ok(()) } else { Err(MALFORMED) };
            }
            self.operation_count += 1;
            if self.operation_count > OPERATIONS_MAX || scope.saved.len().max(scope.spans.len()) > STACK_MAX {
                return Err(Unreadable::TooComplex);
            }
            self.execute(&operation, &mut scope)?;
        }
        Err(MALFORMED)
    }

    fn execute(
        &mut self,
        Operation { operator, operands }: &Operation,
        scope: &mut Scope<'_>,
    ) -> Result<(), Unreadable> {
        let resources = scope.resources;
        let resource = |kind: &str, name: &[u8]| resources.get(kind).get(name);
        scope.state.apply(operator, operands).ok_or(MALFORMED)?;
        match (operator.as_str(), operands.as_slice()) {
            ("q", _) => scope.saved.push(scope.state.clone()),
            ("Q", _) => scope.state = scope.saved.pop().unwrap_or_else(|| scope.state.clone()),
            ("Tf", [.., Object::Name(name), size]) => self.select_font(resource("Font", name), number(size), scope)?,
            ("gs", [.., Object::Name(name)]) => {
                if let [font, size] = resource("ExtGState", name).get("Font").items().collect::<Vec<_>>()[..] {
                    self.select_font(font, size.number(), scope)?;
                }
            }
            ("Tj" | "'" | "\"", [.., text @ Object::String(..)]) => self.show(std::slice::from_ref(text), scope)?,
            ("TJ", [.., Object::Array(items)]) => self.show(items, scope)?,
            ("Do", [.., Object::Name(name)]) => match resource("XObject", name) {
                object if !object.exists() => return Err(Damaged("a part of it is missing")),
                form if form.get("Subtype").name() == b"Form" => {
                    self.draw_form(form, resources, scope.state.clone())?
                }
                _ => {}
            },
            ("BMC" | "BDC", _) => {
                let properties = match operands.get(1).unwrap_or(&Object::Null) {
                    Object::Name(name) => resource("Properties", name),
                    properties => resources.resolve(properties),
                };
                let replacement =
                    if self.is_hidden(properties) { Some(String::new()) } else { properties.get("ActualText").text() };
                scope.spans.push(Span { first_glyph: self.glyphs.len(), replacement });
            }
            ("EMC", _) => {
                if let Some(Span { first_glyph, replacement: Some(text) }) = scope.spans.pop() {
                    self.replace(first_glyph, &text);
                }
            }
            ("Tf" | "Tj" | "'" | "\"" | "TJ" | "Do", _) => return Err(MALFORMED),
            // An unknown operator that takes text is a damaged operator for text.
            (_, [.., Object::String(..)]) => return Err(MALFORMED),
            _ => {}
        }
        Ok(())
    }

    fn select_font(&mut self, font: Node<'_>, size: Option<f64>, scope: &mut Scope<'_>) -> Result<(), Unreadable> {
        scope.state.font = self.fonts.get(font);
        scope.state.font_size = size.ok_or(MALFORMED)?;
        Ok(())
    }

    /// Shows strings, between which numbers move the cursor.
    fn show(&mut self, items: &[Object], scope: &mut Scope<'_>) -> Result<(), Unreadable> {
        let Some(font) = scope.state.font.clone() else {
            let is_blank = items.iter().filter_map(|item| item.as_str().ok()).all(|text| text.trim_ascii().is_empty());
            return if is_blank { Ok(()) } else { Err(Damaged("a font is missing")) };
        };
        for item in items {
            let Object::String(codes, _) = item else {
                scope.state.kern(&font, number(item).ok_or(MALFORMED)?);
                continue;
            };
            for character in font.characters(codes) {
                let glyph = scope.state.place(&font, &character);
                if glyph.size > 0.0 && !glyph.text.is_empty() {
                    self.glyphs.push(glyph);
                }
                if self.glyphs.len() > GLYPHS_MAX {
                    return Err(Unreadable::TooComplex);
                }
            }
        }
        Ok(())
    }

    /// Replaces the latest glyphs with one that covers the first line of them.
    fn replace(&mut self, first_glyph: usize, text: &str) {
        let glyphs = self.glyphs.split_off(first_glyph);
        let (Some(first), text) = (glyphs.first(), clean(text)) else { return };
        let (sine, cosine) = first.angle.sin_cos();
        let (mut start, mut end) = (0.0, 0.0);
        for glyph in &glyphs {
            let (x, y) = (glyph.x - first.x, glyph.y - first.y);
            if (y * cosine - x * sine).abs() < first.size {
                let along = x * cosine + y * sine;
                (start, end) = (along.min(start), (along + glyph.width).max(end));
            }
        }
        // The first glyph may be an accent above the baseline.
        let base = glyphs.iter().find(|glyph| glyph.width > 0.0).unwrap_or(first);
        let shift = start - (base.x - first.x) * cosine - (base.y - first.y) * sine;
        let (x, y) = (base.x + shift * cosine, base.y + shift * sine);
        self.glyphs.extend((!text.is_empty()).then_some(Glyph { text, x, y, width: end - start, ..*base }));
    }
}
