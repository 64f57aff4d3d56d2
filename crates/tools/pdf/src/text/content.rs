//! Follows the operators of a page and collects the glyphs and lines that they draw. Images and colors are ignored.
//!
//! Invisible text counts, because text recognition lays it over a scan. Layers that are switched off do not.

use std::collections::BTreeSet;

use lopdf::Object;
use lopdf::content::Content;

use super::covers::{self, Cover, Rectangle};
use super::font::{Fonts, clean};
use super::matrix::Matrix;
use super::paths::Paths;
use super::scribbles;
use super::shapes::{Brush, Outline, Shape, ends_path};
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
/// A thinner shape hides no letter by itself, in points.
const COVER_WIDTH_MIN: f64 = 2.0;
/// Most shapes that are compared with the text. A page with more is a drawing.
const COVERS_MAX: usize = 20_000;
/// The same for thin lines.
const THIN_COVERS_MAX: usize = 200_000;
const TOO_MANY_SHAPES: &str = "it lies among too many shapes to check whether they hide it";
/// Most saved states, and most open spans of marked content.
const STACK_MAX: usize = 100_000;
/// The parser stops silently at a syntax error. It reaches this appended operator only if there is none.
const END: &str = "EndOfContent";
/// Operators without operands that some programs write directly after another operator.
const ATTACHED: [&str; 6] = ["q", "Q", "BT", "ET", "EMC", "T*"];
const MALFORMED: Unreadable = Damaged("its content is malformed");

/// Collects the glyphs of one page.
pub(super) struct Canvas<'a> {
    pub(super) glyphs: Vec<Glyph>,
    /// The reasons for which they may be wrong.
    pub(super) doubts: BTreeSet<&'static str>,
    pub(super) paths: Paths,
    outline: Outline,
    pub(super) covers: Vec<Cover>,
    /// Whether the shapes and images that follow count as covers.
    pub(super) can_hide_text: bool,
    /// The places of the images and of the shapes that are not white.
    painted: Vec<Rectangle>,
    images: Vec<Rectangle>,
    opaque_images: Vec<Cover>,
    /// The images, gradients, and masked, patterned or irregularly clipped shapes that are not faint.
    pub(super) possible_covers: Vec<Cover>,
    thin_covers: Vec<Cover>,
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

impl Scope<'_> {
    fn is_shown(&self) -> bool {
        self.spans.iter().all(|span| span.replacement.is_none())
    }

    fn cover(&self, place: Rectangle, shape: Option<Shape>, glyph_count: usize) -> Cover {
        Cover { place, shape, clips: self.state.clips.clone(), glyph_count }
    }

    fn image_corners(&self) -> [(f64, f64); 4] {
        [(0.0, 0.0), (1.0, 0.0), (1.0, 1.0), (0.0, 1.0)].map(|(x, y)| self.state.transformation.point(x, y))
    }
}

/// Marked content.
struct Span {
    first_glyph: usize,
    /// The text that stands for all of its glyphs.
    replacement: Option<String>,
}

impl<'a> Canvas<'a> {
    pub(super) fn new(fonts: &'a mut Fonts, catalog: Node<'_>) -> Self {
        let layers = Layers::new(catalog);
        Self {
            glyphs: Vec::new(),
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

    /// Whether an image that is no scan of `page` hides text. It must come before [`Self::take_unseen`].
    pub(super) fn has_text_below_image(&self, page: Rectangle) -> bool {
        covers::are_patches(&covers::hiding_text(&self.opaque_images, &self.glyphs, &self.transparent), page)
    }

    /// Whether a possible cover lies over text. Transparent text counts only after [`Self::take_unseen`].
    pub(super) fn may_have_covered_text(&self) -> bool {
        !covers::hiding_text(&self.possible_covers, &self.glyphs, &self.transparent).is_empty()
    }

    /// The doubt about the thin lines so far, if they hide text together. It must come before [`Self::take_unseen`].
    pub(super) fn take_doubt_about_lines(&mut self) -> Option<&'static str> {
        match scribbles::hide_text(&std::mem::take(&mut self.thin_covers), &self.glyphs, &self.transparent) {
            Some(are_hiding) => are_hiding.then_some("many thin lines hide some of it from a person"),
            None => Some(TOO_MANY_SHAPES),
        }
    }

    /// The clipped, masked and transparent glyphs so far, except those of a scan, whose image may be drawn before or after them.
    pub(super) fn take_unseen(&mut self) -> Vec<Glyph> {
        let mut unseen = std::mem::take(&mut self.transparent);
        unseen.retain(|glyph| covers::is_on_paper(glyph, &self.images));
        unseen.append(&mut self.clipped);
        unseen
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

    fn draw(&mut self, mut content: Vec<u8>, resources: Node<'_>, state: State) -> Result<(), Unreadable> {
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
                let replacement = if self.layers.hides(properties) {
                    Some(String::new())
                } else {
                    properties.get("ActualText").text()
                };
                scope.spans.push(Span { first_glyph: self.glyphs.len(), replacement });
            }
            ("EMC", _) => {
                if let Some(Span { first_glyph, replacement: Some(text) }) = scope.spans.pop() {
                    self.replace(first_glyph, &text);
                }
            }
            // An unknown operator that takes text is a damaged operator for text.
            (_, [.., Object::String(..)]) => return Err(MALFORMED),
            _ => {}
        }
        Ok(())
    }

    /// Notes what an operator paints. It must come before the operator ends the path.
    fn follow_paint(&mut self, operator: &str, operands: &[Object], scope: &mut Scope<'_>) {
        scope.state.paint.apply(operator, operands, || self.paths.rectangle().or_else(|| self.outline.rounded_box()));
        if matches!(operator, "W" | "W*") {
            scope.state.paint.confine(self.outline.extent(0.0));
            scope.clipping = self.paths.rectangle().is_none().then(|| Brush::filling(operator));
        }

        let is_filling = matches!(operator, "f" | "F" | "f*" | "B" | "B*" | "b" | "b*");
        let is_image = |name: &[u8]| scope.resources.get("XObject").get(name).get("Subtype").name() == b"Image";
        let image = || covers::around(scope.image_corners());
        let painted = match (operator, operands) {
            _ if self.painted.len() > COVERS_MAX => None,
            _ if self.painted.len() == COVERS_MAX => Some(covers::EVERYWHERE),
            ("sh", _) => Some(covers::EVERYWHERE),
            ("BI", _) => image(),
            ("Do", [.., Object::Name(name)]) if is_image(name) => image(),
            ("S" | "s", _) => self.paths.extent(),
            _ if is_filling && !scope.state.paint.is_white => self.paths.extent(),
            _ => None,
        };
        self.painted.extend(painted);
        self.images.extend(painted.filter(|_| matches!(operator, "BI" | "Do")));

        let is_painting = ends_path(operator) || operator == "sh";
        if is_painting && self.can_hide_text && !self.glyphs.is_empty() && scope.is_shown() {
            if is_filling {
                self.note_shape(Brush::filling(operator), scope);
            }
            if is_filling && scope.state.paint.has_mask() {
                self.note_possible_cover(self.outline.extent(0.0), scope);
            }
            if matches!(operator, "S" | "s" | "B" | "B*" | "b" | "b*") {
                let width = scope.state.paint.line_width * scope.state.transformation.mean_scale();
                self.note_shape(Brush::Stroke { width }, scope);
            }
            if operator == "sh" {
                let place = scope.state.paint.possibly_hidden_by_brush(Brush::NonzeroFill, covers::EVERYWHERE);
                self.note_possible_cover(place, scope);
            }
        }

        if let Some(brush) = scope.clipping.take_if(|_| ends_path(operator)) {
            scope.state.clips.add(self.outline.shape(brush));
        }
    }

    /// Notes the current path as a cover.
    fn note_shape(&mut self, brush: Brush, scope: &Scope<'_>) {
        if self.outline.is_full() || self.covers.len() >= COVERS_MAX || self.thin_covers.len() >= THIN_COVERS_MAX {
            self.doubts.insert(TOO_MANY_SHAPES);
            return;
        }

        let stroke_width = if let Brush::Stroke { width } = brush { Some(width) } else { None };
        let Some(extent) = self.outline.extent(stroke_width.unwrap_or(0.0) / 2.0) else { return };
        let hidden = scope.state.paint.hidden_by_brush(brush, extent);
        let Some(place) = hidden.or_else(|| scope.state.paint.possibly_hidden_by_brush(brush, extent)) else { return };

        let glyph_count = self.glyphs.len();
        if let Some(width) = stroke_width.filter(|width| *width < COVER_WIDTH_MIN) {
            let line = |(extent, line)| scope.cover(covers::intersection(place, extent), Some(line), glyph_count);
            self.thin_covers.extend(self.outline.strokes(width).take(THIN_COVERS_MAX).map(line));
            return;
        }

        let is_box = stroke_width.is_none() && self.paths.rectangle().is_some();
        let cover = scope.cover(place, (!is_box).then(|| self.outline.shape(brush)), glyph_count);
        let [left, bottom, right, top] = place;
        if (right - left).min(top - bottom) < COVER_WIDTH_MIN {
            self.thin_covers.push(cover);
        } else if hidden.is_some() {
            self.covers.push(cover);
        } else {
            self.add_possible_cover(cover);
        }
    }

    fn note_possible_cover(&mut self, extent: Option<Rectangle>, scope: &Scope<'_>) {
        let place = extent.and_then(|extent| scope.state.paint.possibly_hidden_by(extent));
        if let Some(place) = place.filter(|_| self.can_hide_text && !self.glyphs.is_empty()) {
            self.add_possible_cover(scope.cover(place, None, self.glyphs.len()));
        }
    }

    fn add_possible_cover(&mut self, cover: Cover) {
        if self.possible_covers.len() < COVERS_MAX {
            self.possible_covers.push(cover);
        } else {
            self.doubts.insert(TOO_MANY_SHAPES);
        }
    }

    fn note_image(&mut self, image: Node<'_>, scope: &Scope<'_>) {
        let is_shown = scope.is_shown() && !self.layers.hides(image.get("OC"));
        if is_shown {
            self.note_possible_cover(covers::around(scope.image_corners()), scope);
        }
        if is_shown && self.opaque_images.len() < COVERS_MAX && covers::is_opaque(image) {
            let place = covers::rectangle(&scope.image_corners()).and_then(|place| scope.state.paint.hidden_by(place));
            self.opaque_images.extend(place.map(|place| scope.cover(place, None, self.glyphs.len())));
        }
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
                let paint = scope.state.paint;
                if paint.is_white && paint.fills_text && covers::is_on_paper(&glyph, &self.painted) {
                    self.doubts.insert("some of it is white on white");
                }
                if glyph.size > 0.0 && !glyph.text.is_empty() {
                    if paint.clips(&glyph) {
                        self.clipped.push(glyph.clone());
                    } else if paint.has_transparent_text() {
                        self.transparent.push(glyph.clone());
                    } else if paint.has_mask() {
                        self.clipped.push(glyph.clone());
                    }
                    self.glyphs.push(glyph);
                }
                if self.glyphs.len().max(self.clipped.len() + self.transparent.len()) > GLYPHS_MAX {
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
