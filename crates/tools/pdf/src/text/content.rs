//! Follows the operators of a page and collects the glyphs and lines that they draw. [`hiding`] notes what may hide the glyphs.
//!
//! Invisible text counts, because text recognition lays it over a scan. Layers that are switched off do not.

mod hiding;

use std::collections::BTreeSet;
use std::rc::Rc;

use lopdf::Object;
use lopdf::content::Content;

use super::backdrops::Backdrops;
use super::covers::{self, Cover, Rectangle};
use super::font::{Fonts, clean};
use super::matrix::Matrix;
use super::paths::Paths;
use super::replacements::{Label, Replacements};
use super::shapes::{Brush, Outline};
use super::state::State;
use crate::layers::Layers;
use crate::layout::Glyph;
use crate::node::{DEPTH_MAX, Node, number};
use crate::stream::STREAM_BYTES_MAX;
use crate::unreadable::Unreadable::{self, Damaged};

/// Most glyphs on a page.
const GLYPHS_MAX: usize = 1_000_000;
/// Most operators on a page, including those of each use of a form.
const OPERATIONS_MAX: usize = 20_000_000;
/// Most saved states, and most open spans of marked content.
const STACK_MAX: usize = 100_000;
/// The parser stops silently at a syntax error. It reaches this appended operator only if there is none.
const END: &str = "EndOfContent";
/// Operators without operands that some programs write directly after another operator.
const ATTACHED: [&str; 6] = ["q", "Q", "BT", "ET", "EMC", "T*"];
const MALFORMED: Unreadable = Damaged("its content is malformed");

/// Collects the glyphs of one page.
pub(super) struct Canvas<'a> {
    /// As they are drawn.
    pub(super) glyphs: Vec<Glyph>,
    replacements: Replacements,
    /// The reasons for which the text may be wrong.
    pub(super) doubts: BTreeSet<&'static str>,
    pub(super) paths: Paths,
    outline: Outline,
    pub(super) covers: Vec<Cover>,
    /// Whether the shapes and images that follow count as covers.
    pub(super) can_hide_text: bool,
    /// The images, and the shapes that are not white.
    painted: Vec<Cover>,
    images: Vec<Rectangle>,
    opaque_images: Vec<Cover>,
    /// The images, gradients, and masked, patterned or irregularly clipped shapes that are not faint.
    pub(super) possible_covers: Vec<Cover>,
    thin_covers: Vec<Cover>,
    backdrops: Backdrops,
    /// The glyphs that have the color of their background.
    pub(super) concealed: Vec<Glyph>,
    /// The glyphs that are white on bare paper.
    pub(super) white: Vec<Glyph>,
    transparent: Vec<Glyph>,
    clipped: Vec<Glyph>,
    pub(super) fonts: &'a mut Fonts,
    pub(super) layers: Layers,
    operation_count: usize,
    depth: usize,
}

/// The state of one content stream.
struct Scope<'a> {
    resources: Node<'a>,
    state: State,
    saved: Vec<State>,
    spans: Vec<Span>,
    is_within_text: bool,
    /// How the current path clips once it has ended.
    clipping: Option<Brush>,
}

/// Marked content.
struct Span {
    first_glyph: usize,
    /// The lengths of [`Canvas::noted`] at its start.
    noted_counts: [usize; 4],
    /// The text that stands for all of its glyphs.
    replacement: Option<Rc<str>>,
    is_in_hidden_layer: bool,
}

impl Span {
    fn omits_glyphs(&self) -> bool {
        self.is_in_hidden_layer || self.replacement.as_deref() == Some("")
    }
}

impl<'a> Canvas<'a> {
    pub(super) fn new(fonts: &'a mut Fonts, catalog: Node<'_>) -> Self {
        let layers = Layers::new(catalog);
        Self {
            glyphs: Vec::new(),
            replacements: Replacements::default(),
            doubts: BTreeSet::new(),
            paths: Paths::default(),
            outline: Outline::default(),
            covers: Vec::new(),
            can_hide_text: true,
            painted: Vec::new(),
            images: Vec::new(),
            opaque_images: Vec::new(),
            possible_covers: Vec::new(),
            thin_covers: Vec::new(),
            backdrops: Backdrops::default(),
            concealed: Vec::new(),
            white: Vec::new(),
            transparent: Vec::new(),
            clipped: Vec::new(),
            fonts,
            layers,
            operation_count: 0,
            depth: 0,
        }
    }

    pub(super) fn draw_page(&mut self, page: Node<'_>) -> Result<(), Unreadable> {
        let is_lost = |part: &Object| matches!(part, Object::Reference(_)) && !page.resolve(part).exists();
        let has_lost_part = page.get("Contents").object.as_array().is_ok_and(|parts| parts.iter().any(is_lost));
        if has_lost_part || page.entry("Contents").is_some_and(is_lost) {
            return Err(Damaged("its content is missing"));
        }
        let mut content = Vec::new();
        for part in page.get("Contents").items().filter(|part| part.exists()) {
            content.extend(self.content(part)?);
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
        if self.layers.hides(form.get("OC")) {
            return Ok(());
        }
        if self.depth == DEPTH_MAX {
            return Err(Damaged("a part of it contains itself"));
        }
        state.transformation = form.get("Matrix").numbers().map(Matrix).unwrap_or_default().then(state.transformation);
        let corners = |[left, bottom, right, top]: [f64; 4]| {
            [(left, bottom), (right, bottom), (right, top), (left, top)].map(|(x, y)| state.transformation.point(x, y))
        };
        let bounds = form.get("BBox").rectangle().and_then(|bounds| covers::rectangle(&corners(bounds)));
        state.paint.enter_form(bounds);
        if form.get("Group").exists() {
            state.paint.enter_group();
        }

        let content = self.content(form)?;
        self.depth += 1;
        let result = self.draw(content, form.get("Resources").or(resources), state);
        self.depth -= 1;
        result
    }

    fn content(&mut self, stream: Node<'_>) -> Result<Vec<u8>, Unreadable> {
        let data = stream.unverified_data()?;
        self.doubts.extend(data.has_wrong_checksum.then_some("its data has a wrong checksum"));
        Ok(data.bytes)
    }

    pub(super) fn draw(&mut self, mut content: Vec<u8>, resources: Node<'_>, state: State) -> Result<(), Unreadable> {
        let mut scope =
            Scope { resources, state, saved: Vec::new(), spans: Vec::new(), is_within_text: false, clipping: None };
        content.extend(format!("\n{END}").bytes());
        for operation in Content::decode_iter(&content) {
            let operation = operation.map_err(|_| MALFORMED)?;
            if operation.operator == END {
                // Operands without their operator show that text is cut off, unless they are stray numbers after it.
                let is_stray = |operand: &Object| !scope.is_within_text && number(operand).is_some();
                return if operation.operands.iter().all(is_stray) { Ok(()) } else { Err(MALFORMED) };
            }
            let (operator, attached) = detach(&operation.operator);
            self.execute(operator, &operation.operands, &mut scope)?;
            attached.into_iter().try_for_each(|operator| self.execute(operator, &[], &mut scope))?;
        }
        Err(MALFORMED)
    }

    fn execute(&mut self, operator: &str, operands: &[Object], scope: &mut Scope<'_>) -> Result<(), Unreadable> {
        self.operation_count += 1;
        if self.operation_count > OPERATIONS_MAX || scope.saved.len().max(scope.spans.len()) > STACK_MAX {
            return Err(Unreadable::TooComplex);
        }
        let resources = scope.resources;
        let resource = |kind: &str, name: &[u8]| resources.get(kind).get(name);
        scope.state.apply(operator, operands).ok_or(MALFORMED)?;
        self.follow_paint(operator, operands, scope);
        self.outline.apply(operator, operands, scope.state.transformation);
        self.paths.apply(operator, operands, scope.state.transformation);
        match (operator, operands) {
            ("q", _) => scope.saved.push(scope.state.clone()),
            ("Q", _) => scope.state = scope.saved.pop().unwrap_or_else(|| scope.state.clone()),
            ("BT" | "ET", _) => scope.is_within_text = operator == "BT",
            ("Tf", _) => {
                let [.., Object::Name(name), size] = operands else { return Err(MALFORMED) };
                self.select_font(resource("Font", name), number(size), scope)?;
            }
            ("gs", [.., Object::Name(name)]) => {
                scope.state.paint.apply_settings(resource("ExtGState", name));
                if let [font, size] = resource("ExtGState", name).get("Font").items().collect::<Vec<_>>()[..] {
                    self.select_font(font, size.number(), scope)?;
                }
            }
            ("Tj" | "TJ" | "'" | "\"", _) => match operands.last() {
                Some(text @ Object::String(..)) => self.show(std::slice::from_ref(text), scope)?,
                Some(Object::Array(items)) => self.show(items, scope)?,
                _ => return Err(MALFORMED),
            },
            ("Do", _) => {
                let [.., Object::Name(name)] = operands else { return Err(MALFORMED) };
                let object = resource("XObject", name);
                if !object.exists() {
                    return Err(Damaged("a part of it is missing"));
                }
                if object.get("Subtype").name() == b"Form" {
                    self.draw_form(object, resources, scope.state.clone())?;
                } else {
                    self.note_image(object, scope);
                }
            }
            ("BI", [image @ Object::Stream(_)]) => self.note_image(resources.resolve(image), scope),
            ("BMC" | "BDC", _) => {
                let properties = match operands.get(1).unwrap_or(&Object::Null) {
                    Object::Name(name) => resource("Properties", name),
                    properties => resources.resolve(properties),
                };
                let replacement = self.read_replacement(properties.get("ActualText"))?;
                scope.spans.push(Span {
                    first_glyph: self.glyphs.len(),
                    noted_counts: self.noted().map(|glyphs| glyphs.len()),
                    replacement,
                    is_in_hidden_layer: self.layers.hides(properties),
                });
            }
            ("EMC", _) => {
                if let Some(span) = scope.spans.pop() {
                    self.end_span(span);
                }
            }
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
                self.doubts.extend(character.doubt);
                let glyph = scope.state.place(&font, &character);
                if glyph.size > 0.0 && !glyph.text.is_empty() {
                    self.note_glyph(&glyph, scope);
                    self.glyphs.push(glyph);
                }
                let noted_count: usize = self.noted().iter().map(|glyphs| glyphs.len()).sum();
                if self.glyphs.len().max(noted_count) > GLYPHS_MAX {
                    return Err(Unreadable::TooComplex);
                }
            }
        }
        Ok(())
    }

    /// Its bytes count as operations, because any number of spans can name the same long text.
    fn read_replacement(&mut self, stated: Node<'_>) -> Result<Option<Rc<str>>, Unreadable> {
        self.operation_count += match stated.object {
            Object::String(bytes, _) => bytes.len(),
            Object::Stream(_) => stated.data()?.len(),
            _ => return Ok(None),
        };
        Ok(stated.text().map(|text| clean(&text)))
    }

    /// The copies of the glyphs that were invisible when they were drawn.
    fn noted(&mut self) -> [&mut Vec<Glyph>; 4] {
        [&mut self.clipped, &mut self.transparent, &mut self.concealed, &mut self.white]
    }

    fn end_span(&mut self, span: Span) {
        if span.omits_glyphs() {
            self.discard_from(span.first_glyph);
        } else if let Some(text) = span.replacement {
            let mut visit_count = self.glyphs.len() - span.first_glyph;
            if let Some(label) = Label::new(&self.glyphs[span.first_glyph..], &text) {
                label.put_on(&mut self.glyphs[span.first_glyph..]);
                for (glyphs, count) in self.noted().into_iter().zip(span.noted_counts) {
                    visit_count += glyphs.len() - count;
                    label.put_on(&mut glyphs[count..]);
                }
            }
            // Nested spans visit the same glyphs again.
            self.operation_count += visit_count;
            self.replacements.add(span.first_glyph..self.glyphs.len(), text);
        }
    }

    /// Removes the glyphs from this index on.
    pub(super) fn discard_from(&mut self, first_glyph: usize) {
        self.glyphs.truncate(first_glyph);
        self.replacements.forget_from(first_glyph);
    }

    /// The glyphs from this index on, as they are to be read.
    pub(super) fn read_from(&self, first_glyph: usize) -> Vec<Glyph> {
        self.replacements.apply(&self.glyphs, first_glyph)
    }
}

/// Divides a word such as `TjETQ` into its first operator and those that follow.
fn detach(mut word: &str) -> (&str, Vec<&'static str>) {
    let mut attached = Vec::new();
    while attached.len() < STACK_MAX
        && let Some(last) = ATTACHED.into_iter().find(|last| word.len() > last.len() && word.ends_with(*last))
    {
        word = &word[..word.len() - last.len()];
        attached.push(last);
    }
    attached.reverse();
    (word, attached)
}
