//! Notes the shapes and images that a page paints, and the glyphs that they may hide. [`covers`] has the rules.

use lopdf::Object;

use super::{Canvas, Scope};
use crate::layout::Glyph;
use crate::node::Node;
use crate::text::backdrops::{self, Color};
use crate::text::covers::{self, Cover, Rectangle};
use crate::text::scribbles;
use crate::text::shapes::{Brush, Clips, Shape, ends_path};

/// A thinner shape hides no letter by itself, in points.
const COVER_WIDTH_MIN: f64 = 2.0;
/// A white glyph stays legible on a gap of this width between two shapes, in points.
const SEAM_WIDTH_MAX: f64 = 2.0;
/// Most shapes that are compared with the text. A page with more is a drawing.
const COVERS_MAX: usize = 20_000;
/// The same for thin lines.
const THIN_COVERS_MAX: usize = 200_000;
const TOO_MANY_SHAPES: &str = "it lies among too many shapes to check whether they hide it";

impl Scope<'_> {
    fn is_shown(&self) -> bool {
        !self.spans.iter().any(|span| span.is_in_hidden_layer)
    }

    fn cover(&self, place: Rectangle, shape: Option<Shape>, glyph_count: usize) -> Cover {
        Cover { place, shape, clips: self.state.clips.clone(), glyph_count }
    }

    fn image_corners(&self) -> [(f64, f64); 4] {
        [(0.0, 0.0), (1.0, 0.0), (1.0, 1.0), (0.0, 1.0)].map(|(x, y)| self.state.transformation.point(x, y))
    }
}

impl Canvas<'_> {
    /// Whether an image that is no scan of `page` hides text. It must come before [`Self::take_unseen`].
    pub(in crate::text) fn has_text_below_image(&self, page: Rectangle) -> bool {
        covers::are_patches(&covers::hiding_text(&self.opaque_images, &self.glyphs, &self.transparent), page)
    }

    /// Whether a possible cover lies over text. Transparent text counts only after [`Self::take_unseen`].
    pub(in crate::text) fn may_have_covered_text(&self) -> bool {
        !covers::hiding_text(&self.possible_covers, &self.glyphs, &self.transparent).is_empty()
    }

    /// The doubt about the thin lines so far, if they hide text. It must come before [`Self::take_unseen`].
    pub(in crate::text) fn take_doubt_about_lines(&mut self) -> Option<&'static str> {
        match scribbles::hide_text(&std::mem::take(&mut self.thin_covers), &self.glyphs, &self.transparent) {
            Some(are_hiding) => are_hiding.then_some("thin lines hide some of it from a person"),
            None => Some(TOO_MANY_SHAPES),
        }
    }

    /// The clipped, masked and transparent glyphs so far, except those of a scan, whose image may be drawn before or after them.
    pub(in crate::text) fn take_unseen(&mut self) -> Vec<Glyph> {
        let mut unseen = std::mem::take(&mut self.transparent);
        unseen.retain(|glyph| covers::is_on_paper(glyph, &self.images));
        unseen.append(&mut self.clipped);
        unseen
    }

    /// Notes whether `glyph` is invisible when it is drawn.
    pub(super) fn note_glyph(&mut self, glyph: &Glyph, scope: &Scope<'_>) {
        let paint = scope.state.paint;
        let is_white_on_white = paint.fills_white() && paint.fills_text && self.is_on_bare_paper(glyph);
        if is_white_on_white {
            self.white.push(glyph.clone());
        }

        if paint.clips(glyph, &scope.state.clips) {
            self.clipped.push(glyph.clone());
        } else if paint.has_transparent_text() {
            self.transparent.push(glyph.clone());
        } else if paint.has_mask() {
            self.clipped.push(glyph.clone());
        } else if let Some(color) =
            paint.plain_color(Brush::NonzeroFill).filter(|_| paint.fills_text && !is_white_on_white)
            && self.backdrops.conceal(glyph, color)
        {
            self.concealed.push(glyph.clone());
        }
    }

    /// Whether `glyph` has ink, and nothing is painted behind its middle.
    fn is_on_bare_paper(&self, glyph: &Glyph) -> bool {
        let (x, y) = covers::ink_point(glyph, 0.5);
        let reach = SEAM_WIDTH_MAX / 2.0;
        let points = [(x, y), (x - reach, y - reach), (x + reach, y + reach)];
        let is_behind = |painted: &Cover| {
            covers::contains(covers::widened(painted.place, reach), (x, y))
                && points.into_iter().any(|point| painted.paints(&[point]))
        };
        !glyph.is_space() && !self.painted.iter().rev().any(is_behind)
    }

    /// Notes what an operator paints. It must come before the operator ends the path.
    pub(super) fn follow_paint(&mut self, operator: &str, operands: &[Object], scope: &mut Scope<'_>) {
        scope.state.paint.apply(operator, operands, || self.paths.rectangle().or_else(|| self.outline.rounded_box()));
        if matches!(operator, "W" | "W*") {
            let extent = self.outline.extent(0.0);
            scope.state.paint.confine(extent);
            let is_irregular = extent.is_some() && !self.outline.is_full() && self.paths.rectangle().is_none();
            scope.clipping = is_irregular.then(|| Brush::filling(operator));
        }
        if let ("cs", [.., Object::Name(name)]) = (operator, operands) {
            scope.state.paint.has_gray_space = backdrops::is_gray_space(name, scope.resources);
        }

        let is_filling = matches!(operator, "f" | "F" | "f*" | "B" | "B*" | "b" | "b*");
        let is_image = |name: &[u8]| scope.resources.get("XObject").get(name).get("Subtype").name() == b"Image";
        let image = || covers::around(scope.image_corners());
        let line_width = scope.state.paint.line_width * scope.state.transformation.mean_scale();
        let painted = match (operator, operands) {
            _ if self.painted.len() > COVERS_MAX => None,
            _ if self.painted.len() == COVERS_MAX => Some(covers::EVERYWHERE),
            ("sh", _) => Some(covers::EVERYWHERE),
            ("BI", _) => image(),
            ("Do", [.., Object::Name(name)]) if is_image(name) => image(),
            ("S" | "s", _) if line_width >= COVER_WIDTH_MIN => self.outline.extent(line_width / 2.0),
            _ if is_filling && !scope.state.paint.fills_white() => self.outline.extent(0.0),
            _ => None,
        };
        self.images.extend(painted.filter(|_| matches!(operator, "BI" | "Do")));

        let fill = is_filling.then(|| Brush::filling(operator));
        let is_stroking = matches!(operator, "S" | "s" | "B" | "B*" | "b" | "b*");
        let stroke = is_stroking.then_some(Brush::Stroke { width: line_width });
        if let Some(place) = painted {
            self.note_paint(place, fill.or(stroke), scope);
        }
        for brush in fill.into_iter().chain(stroke) {
            self.note_backdrop(brush, scope);
        }
        if let Some(place) = painted.filter(|_| !ends_path(operator)) {
            self.backdrops.add(scope.cover(scope.state.paint.visible_part(place), None, 0), None);
        }

        let is_painting = ends_path(operator) || operator == "sh";
        if is_painting && self.can_hide_text && !self.glyphs.is_empty() && scope.is_shown() {
            for brush in fill.into_iter().chain(stroke) {
                self.note_shape(brush, scope);
            }
            if is_filling && scope.state.paint.has_mask() {
                self.note_possible_cover(self.outline.extent(0.0), scope);
            }
            if operator == "sh" {
                self.note_possible_cover(scope.state.paint.possibly_hidden_by_gradient(), scope);
            }
        }

        if let Some(brush) = scope.clipping.take_if(|_| ends_path(operator)) {
            scope.state.clips.add(self.outline.shape(brush));
        }
    }

    /// Notes that `place` is no longer bare paper. With a `brush`, that holds only for the current path.
    fn note_paint(&mut self, place: Rectangle, brush: Option<Brush>, scope: &Scope<'_>) {
        let paint = if self.painted.len() < COVERS_MAX {
            scope.cover(scope.state.paint.visible_part(place), brush.and_then(|brush| self.shape(brush)), 0)
        } else {
            Cover { place, shape: None, clips: Clips::default(), glyph_count: 0 }
        };
        self.painted.push(paint);
    }

    /// Notes the current path as something that later text may stand on. The lines of tables are left out, because they are many.
    fn note_backdrop(&mut self, brush: Brush, scope: &Scope<'_>) {
        let stroke_width = brush.stroke_width();
        let Some(extent) = self.outline.extent(stroke_width.unwrap_or(0.0) / 2.0) else { return };
        let color = scope.state.paint.plain_color(brush).filter(|_| scope.is_shown());
        if stroke_width.is_some_and(|width| width < COVER_WIDTH_MIN)
            || is_thin(extent) && color.is_some_and(Color::is_dark)
        {
            return;
        }

        self.backdrops.add(scope.cover(scope.state.paint.visible_part(extent), self.shape(brush), 0), color);
    }

    /// The current path, unless `brush` paints its whole extent.
    fn shape(&self, brush: Brush) -> Option<Shape> {
        let is_box = brush.stroke_width().is_none() && self.paths.rectangle().is_some();
        (!is_box).then(|| self.outline.shape(brush))
    }

    /// The number of glyphs so far, without those that an open span omits. Later glyphs take their indexes.
    fn kept_count(&self, scope: &Scope<'_>) -> usize {
        scope.spans.iter().find(|span| span.omits_glyphs()).map_or(self.glyphs.len(), |span| span.first_glyph)
    }

    /// Notes the current path as a cover.
    fn note_shape(&mut self, brush: Brush, scope: &Scope<'_>) {
        if self.outline.is_full() || self.covers.len() >= COVERS_MAX || self.thin_covers.len() >= THIN_COVERS_MAX {
            self.doubts.insert(TOO_MANY_SHAPES);
            return;
        }

        let stroke_width = brush.stroke_width();
        let Some(extent) = self.outline.extent(stroke_width.unwrap_or(0.0) / 2.0) else { return };
        let hidden = scope.state.paint.hidden_by_brush(brush, extent);
        let Some(place) = hidden.or_else(|| scope.state.paint.possibly_hidden_by_brush(brush, extent)) else { return };

        let glyph_count = self.kept_count(scope);
        if let Some(width) = stroke_width.filter(|width| *width < COVER_WIDTH_MIN) {
            let line = |(extent, line)| scope.cover(covers::intersection(place, extent), Some(line), glyph_count);
            self.thin_covers.extend(self.outline.strokes(width).take(THIN_COVERS_MAX).map(line));
            return;
        }

        let cover = scope.cover(place, self.shape(brush), glyph_count);
        if is_thin(place) {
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
            self.add_possible_cover(scope.cover(place, None, self.kept_count(scope)));
        }
    }

    fn add_possible_cover(&mut self, cover: Cover) {
        if self.possible_covers.len() < COVERS_MAX {
            self.possible_covers.push(cover);
        } else {
            self.doubts.insert(TOO_MANY_SHAPES);
        }
    }

    pub(super) fn note_image(&mut self, image: Node<'_>, scope: &Scope<'_>) {
        let is_shown = scope.is_shown() && !self.layers.hides(image.get("OC"));
        if is_shown {
            self.note_possible_cover(covers::around(scope.image_corners()), scope);
        }
        if is_shown && self.opaque_images.len() < COVERS_MAX && covers::is_opaque(image) {
            let place = covers::rectangle(&scope.image_corners()).and_then(|place| scope.state.paint.hidden_by(place));
            let glyph_count = self.kept_count(scope);
            self.opaque_images.extend(place.map(|place| scope.cover(place, None, glyph_count)));
        }
    }
}

fn is_thin([left, bottom, right, top]: Rectangle) -> bool {
    (right - left).min(top - bottom) < COVER_WIDTH_MIN
}
