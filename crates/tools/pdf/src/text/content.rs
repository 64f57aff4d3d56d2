//! Follows the operators of a page and collects the glyphs, lines and shapes that they draw.
//!
//! Layers that are switched off draw nothing.

use std::sync::Arc;

use lopdf::content::Content;
use lopdf::{Object, ObjectId};

use super::font::{Fonts, clean};
use super::matrix::Matrix;
use super::paths::Paths;
use super::rectangle;
use super::replacements::Replacements;
use super::state::State;
use super::visibility::{Image, Ink, Painting, Shape};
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
/// A thinner line is no background for text, in points.
const BAND_WIDTH_MIN: f64 = 3.0;
const MALFORMED: Unreadable = Damaged("its content is malformed");

/// Collects the glyphs of one page.
pub(super) struct Canvas<'a> {
    /// As they are drawn.
    pub(super) glyphs: Vec<Glyph>,
    replacements: Replacements,
    pub(super) paths: Paths,
    pub(super) painting: Painting,
    fonts: &'a mut Fonts,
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
}

impl Scope<'_> {
    fn is_shown(&self) -> bool {
        !self.spans.iter().any(|span| span.is_in_hidden_layer)
    }
}

/// Marked content.
struct Span {
    first_glyph: usize,
    /// The text that stands for all of its glyphs.
    replacement: Option<Arc<str>>,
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
            paths: Paths::default(),
            painting: Painting::default(),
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
        if self.layers.hides(form.get("OC")) {
            return Ok(());
        }
        if self.depth == DEPTH_MAX {
            return Err(Damaged("a part of it contains itself"));
        }
        state.transformation = form.get("Matrix").numbers().map(Matrix).unwrap_or_default().then(state.transformation);
        if let Some(bounds) = form.get("BBox").rectangle() {
            let corners = rectangle::corners(bounds, state.transformation);
            state.paint.confine(rectangle::around(corners), rectangle::with_corners(&corners).is_some());
        }
        if form.get("Group").exists() {
            state.paint.enter_group();
        }

        let content = form.data()?;
        self.depth += 1;
        let result = self.draw(content, form.get("Resources").or(resources), state);
        self.depth -= 1;
        result
    }

    fn draw(&mut self, mut content: Vec<u8>, resources: Node<'_>, state: State) -> Result<(), Unreadable> {
        let mut scope = Scope { resources, state, saved: Vec::new(), spans: Vec::new(), is_within_text: false };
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
        scope.state.paint.apply(operator, operands, resources);
        self.follow_path(operator, scope);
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
                    let id = resources.get("XObject").entry(name).and_then(|entry| entry.as_reference().ok());
                    self.draw_image(object, id, scope);
                }
            }
            ("BI", [image @ Object::Stream(_)]) => self.draw_image(resources.resolve(image), None, scope),
            ("BMC" | "BDC", _) => {
                let properties = match operands.get(1).unwrap_or(&Object::Null) {
                    Object::Name(name) => resource("Properties", name),
                    properties => resources.resolve(properties),
                };
                let replacement = self.read_replacement(properties.get("ActualText"))?;
                scope.spans.push(Span {
                    first_glyph: self.glyphs.len(),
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

    /// Clips to the current path, or notes how it is painted. It must come before the operator ends the path.
    fn follow_path(&mut self, operator: &str, scope: &mut Scope<'_>) {
        let paint = scope.state.paint;
        let shape = match (operator, self.paths.extent) {
            ("W" | "W*", Some(extent)) => return scope.state.paint.confine(extent, self.paths.is_rectangle()),
            ("f" | "F" | "f*" | "B" | "B*" | "b" | "b*", Some(place)) if self.paths.is_rectangle() => {
                Shape { place, is_opaque: paint.fills_opaquely(), color: paint.color() }
            }
            ("f" | "F" | "f*" | "B" | "B*" | "b" | "b*", Some(extent)) => Shape::irregular(extent),
            ("S" | "s", Some(extent)) => {
                let width = paint.line_width * scope.state.transformation.mean_scale();
                if width < BAND_WIDTH_MIN {
                    return;
                }
                Shape::irregular(rectangle::widened(extent, width / 2.0))
            }
            ("sh", _) => Shape::irregular(paint.clip),
            _ => return,
        };
        if scope.is_shown() {
            self.painting.add_shape(Shape { place: rectangle::intersection(shape.place, paint.clip), ..shape });
        }
    }

    fn draw_image(&mut self, image: Node<'_>, id: Option<ObjectId>, scope: &Scope<'_>) {
        if !scope.is_shown() || self.layers.hides(image.get("OC")) {
            return;
        }

        let is_stencil = image.get("ImageMask").or(image.get("IM")).is_true();
        let has_alpha = image.get("SMaskInData").number().is_some_and(|mode| mode > 0.0);
        let has_gaps = is_stencil || has_alpha || image.get("SMask").or(image.get("Mask")).exists();
        let corners = rectangle::corners([0.0, 0.0, 1.0, 1.0], scope.state.transformation);
        let is_opaque = scope.state.paint.is_opaque() && !has_gaps && rectangle::with_corners(&corners).is_some();
        let place = rectangle::intersection(rectangle::around(corners), scope.state.paint.clip);
        self.painting.add_image(Image { place, id }, is_opaque);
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
                    self.add_glyph(scope.state.paint.ink(&glyph), glyph);
                }
                if self.glyphs.len() > GLYPHS_MAX {
                    return Err(Unreadable::TooComplex);
                }
            }
        }
        Ok(())
    }

    /// Its bytes count as operations, because any number of spans can name the same long text.
    fn read_replacement(&mut self, stated: Node<'_>) -> Result<Option<Arc<str>>, Unreadable> {
        self.operation_count += match stated.object {
            Object::String(bytes, _) => bytes.len(),
            Object::Stream(_) => stated.data()?.len(),
            _ => return Ok(None),
        };
        // Layout programs state a control character for a tab or an indent.
        Ok(stated.text().map(|text| clean(&text.replace(char::is_control, " "))))
    }

    /// Whether `next` is another text than the one that was just cut off. A label in two colors is drawn twice instead.
    fn follows_cut_text(&self, next: &Glyph) -> bool {
        let count = self.painting.inks.iter().rev().take_while(|ink| matches!(ink, Ink::Clipped)).count();
        let first_cut = self.glyphs.get(self.glyphs.len() - count);
        first_cut.is_some_and(|cut| cut.text != next.text || (cut.x - next.x).hypot(cut.y - next.y) > cut.width / 4.0)
    }

    pub(super) fn add_glyph(&mut self, ink: Ink, glyph: Glyph) {
        // A cell of a spreadsheet cuts its text off where that of the next cell begins.
        if matches!(ink, Ink::Painted(_)) && self.follows_cut_text(&glyph) {
            self.painting.inks.push(ink);
            self.glyphs.push(Glyph { text: " ".into(), width: 0.0, ..glyph });
        }
        self.painting.inks.push(ink);
        self.glyphs.push(glyph);
    }

    fn end_span(&mut self, span: Span) {
        if span.omits_glyphs() {
            self.discard_from(span.first_glyph);
        } else if let Some(text) = span.replacement {
            self.replacements.add(span.first_glyph..self.glyphs.len(), text);
        }
    }

    /// Removes the glyphs from this index on.
    pub(super) fn discard_from(&mut self, first_glyph: usize) {
        self.glyphs.truncate(first_glyph);
        self.painting.discard_from(first_glyph);
        self.replacements.forget_from(first_glyph);
    }

    /// The glyphs from this index on that the page shows, as they are to be read.
    pub(super) fn read_from(&self, first_glyph: usize) -> Vec<Glyph> {
        self.replacements.apply(&self.glyphs, first_glyph, |index| self.painting.shows(index, &self.glyphs[index]))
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
