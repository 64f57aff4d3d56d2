//! Notices text that a person does not see, as when someone has corrected or blacked out a value.
//!
//! The plain cases are an opaque shape or image, drawn later, that contains the whole glyph, white text on bare paper,
//! transparent text that touches no image, and text outside a clipping path. Other images, masks, patterns and gradients may
//! hide text, depending on colors that are not read. [`super::scribbles`] looks for thin lines that hide text.

use std::collections::{HashMap, HashSet};
use std::ops::Range;

use lopdf::Object;

use super::backdrops::Color;
use super::shapes::{Brush, Clips, Point, Shape};
use super::{markup, meaning};
use crate::layout::{Glyph, TextSummary};
use crate::node::{Node, number};

/// The height of a small letter, as a share of the size of its font.
const LETTER_HEIGHT_EM: f64 = 0.6;

/// The heights at which a dash and a period lie, as shares of that height.
const DASH_LEVEL: f64 = 0.47;
const PERIOD_LEVEL: f64 = 0.1;

/// Images over text that take this share of a page may be its scan. Some programs put the recognized text below it.
const SCAN_SHARE_MIN: f64 = 0.5;

/// Text stays legible below paint with less opacity, such as a watermark.
const HIDING_OPACITY_MIN: f64 = 0.8;

/// Left, bottom, right and top, in the coordinates of the page.
pub(super) type Rectangle = [f64; 4];

pub(super) const EVERYWHERE: Rectangle = [f64::MIN, f64::MIN, f64::MAX, f64::MAX];

/// The part of the graphics state that decides whether a fill hides what is below it.
#[derive(Clone, Copy)]
pub(super) struct Paint {
    /// The place outside of which nothing is drawn. `None` if that is no rectangle.
    clip: Option<Rectangle>,
    /// A rectangle around that place, whatever its form.
    clip_extent: Rectangle,
    opacity: f64,
    stroke_opacity: f64,
    pub(super) line_width: f64,
    /// The lowest opacity with which an enclosing group is drawn.
    group_opacity: f64,
    is_in_masked_group: bool,
    is_in_blended_group: bool,
    /// Whether only the glyphs of some text are painted, as for a title with a gradient.
    is_clipped_by_text: bool,
    is_blended: bool,
    is_masked: bool,
    is_pattern: bool,
    /// The color of fills, if it is known.
    color: Option<Color>,
    stroke_color: Option<Color>,
    pub(super) has_gray_space: bool,
    /// Whether glyphs are only filled, without an outline.
    pub(super) fills_text: bool,
    /// Whether glyphs are neither filled nor outlined.
    omits_text: bool,
}

/// A shape or an image, and the number of glyphs that were drawn before it.
pub(super) struct Cover {
    pub(super) place: Rectangle,
    /// `None` if it takes the whole place.
    pub(super) shape: Option<Shape>,
    pub(super) clips: Clips,
    pub(super) glyph_count: usize,
}

impl Cover {
    /// Whether it paints all of the `points`.
    pub(super) fn paints(&self, points: &[Point]) -> bool {
        points.iter().all(|point| contains(self.place, *point))
            && self.shape.as_ref().is_none_or(|shape| points.iter().all(|point| shape.paints(*point)))
            && points.iter().all(|point| self.clips.allow(*point))
    }
}

impl Paint {
    pub(super) const OPAQUE: Self = Self {
        clip: Some(EVERYWHERE),
        clip_extent: EVERYWHERE,
        opacity: 1.0,
        stroke_opacity: 1.0,
        line_width: 1.0,
        group_opacity: 1.0,
        is_in_masked_group: false,
        is_in_blended_group: false,
        is_clipped_by_text: false,
        is_blended: false,
        is_masked: false,
        is_pattern: false,
        color: Some(Color::BLACK),
        stroke_color: Some(Color::BLACK),
        has_gray_space: true,
        fills_text: true,
        omits_text: false,
    };

    /// Applies an operator. `path` is the current path, if that is one rectangle, which may have rounded corners.
    pub(super) fn apply(&mut self, operator: &str, operands: &[Object], path: impl FnOnce() -> Option<Rectangle>) {
        match operator {
            "W" | "W*" => self.clip = self.clip.zip(path()).map(|(clip, path)| intersection(clip, path)),
            "g" | "rg" | "k" | "sc" | "scn" => {
                self.is_pattern = matches!(operands.last(), Some(Object::Name(_)));
                self.has_gray_space |= operator == "g";
                self.color = Color::selected_by(operands, self.has_gray_space);
            }
            "G" | "RG" | "K" | "SC" | "SCN" | "CS" => self.stroke_color = Color::selected_by(operands, operator == "G"),
            "w" => self.line_width = operands.last().and_then(number).unwrap_or(self.line_width),
            "cs" => self.color = None,
            "Tr" => {
                let mode = operands.first().and_then(number);
                self.fills_text = mode == Some(0.0);
                self.omits_text = mode == Some(3.0);
                self.is_clipped_by_text |= mode >= Some(4.0);
            }
            _ => {}
        }
    }

    /// Applies a dictionary of `ExtGState`.
    pub(super) fn apply_settings(&mut self, settings: Node<'_>) {
        if let Some(opacity) = settings.get("ca").number() {
            self.opacity = opacity;
        }
        self.stroke_opacity = settings.get("CA").number().unwrap_or(self.stroke_opacity);
        self.line_width = settings.get("LW").number().unwrap_or(self.line_width);
        if settings.get("BM").exists() {
            self.is_blended = !matches!(settings.get("BM").name(), b"Normal" | b"Compatible");
        }
        if settings.get("SMask").exists() {
            self.is_masked = settings.get("SMask").name() != b"None";
        }
    }

    /// Enters a form with this box. If the form as a whole lets something through, nothing in it hides text.
    pub(super) fn enter_form(&mut self, bounds: Option<Rectangle>) {
        self.clip = bounds.and_then(|bounds| self.hidden_by(bounds));
        self.confine(bounds);
    }

    /// Notes that nothing is drawn outside `extent`.
    pub(super) fn confine(&mut self, extent: Option<Rectangle>) {
        self.clip_extent = intersection(self.clip_extent, extent.unwrap_or(EVERYWHERE));
    }

    /// The part of `extent` in which `brush` hides what it paints over.
    pub(super) fn hidden_by_brush(&self, brush: Brush, extent: Rectangle) -> Option<Rectangle> {
        let (_, opacity) = self.color_and_opacity(brush);
        let has_gaps = self.is_pattern && brush.stroke_width().is_none();
        let is_dense = opacity >= HIDING_OPACITY_MIN && !has_gaps;
        self.clip.filter(|_| is_dense && !self.is_blended && !self.is_masked).map(|clip| intersection(clip, extent))
    }

    /// The part of `extent` in which `brush` may hide what it paints over, also with a pattern or within any clipping path.
    pub(super) fn possibly_hidden_by_brush(&self, brush: Brush, extent: Rectangle) -> Option<Rectangle> {
        let (color, opacity) = self.color_and_opacity(brush);
        let is_dense = opacity >= HIDING_OPACITY_MIN;
        let is_light_marker = (self.is_blended || self.is_in_blended_group) && !color.is_some_and(Color::is_dark);
        let shows_through = is_light_marker || self.is_clipped_by_text;
        (is_dense && !shows_through).then(|| self.visible_part(extent))
    }

    /// The place that a gradient may hide. It does not have the color of fills.
    pub(super) fn possibly_hidden_by_gradient(&self) -> Option<Rectangle> {
        Self { color: None, ..*self }.possibly_hidden_by_brush(Brush::NonzeroFill, EVERYWHERE)
    }

    /// Enters a form that is drawn as a whole, so its own settings cannot undo the current opacity and mask.
    pub(super) fn enter_group(&mut self) {
        self.group_opacity = self.group_opacity.min(self.opacity);
        self.is_in_masked_group = self.has_mask();
        self.is_in_blended_group |= self.is_blended;
    }

    pub(super) fn fills_white(&self) -> bool {
        self.color == Some(Color::WHITE)
    }

    pub(super) fn has_mask(&self) -> bool {
        self.is_masked || self.is_in_masked_group
    }

    /// The largest place that painting within `extent` may hide.
    pub(super) fn possibly_hidden_by(&self, extent: Rectangle) -> Option<Rectangle> {
        let can_hide = self.opacity.min(self.group_opacity) >= HIDING_OPACITY_MIN;
        can_hide.then(|| self.visible_part(extent))
    }

    /// The color that `brush` gives its whole place.
    pub(super) fn plain_color(&self, brush: Brush) -> Option<Color> {
        let is_mixed = self.is_blended || self.is_in_blended_group || self.has_mask() || self.is_clipped_by_text;
        let (color, opacity) = self.color_and_opacity(brush);
        color.filter(|_| !is_mixed && opacity >= 1.0)
    }

    fn color_and_opacity(&self, brush: Brush) -> (Option<Color>, f64) {
        match brush {
            Brush::Stroke { .. } => (self.stroke_color, self.stroke_opacity.min(self.group_opacity)),
            Brush::NonzeroFill | Brush::EvenOddFill => (self.color, self.opacity.min(self.group_opacity)),
        }
    }

    /// The part of `extent` in which something is drawn.
    pub(super) fn visible_part(&self, extent: Rectangle) -> Rectangle {
        intersection(self.clip_extent, extent)
    }

    pub(super) fn has_transparent_text(&self) -> bool {
        self.omits_text || self.fills_text && self.opacity <= 0.0
    }

    /// Whether `glyph` is far outside the clipping rectangle, or wholly outside the other `clips`. A digit or a sign only needs
    /// to be mostly outside the rectangle: it changes an amount, while cells often cut a little off their text.
    pub(super) fn clips(&self, glyph: &Glyph, clips: &Clips) -> bool {
        if glyph.is_space() {
            return false;
        }

        let can_change_amount = glyph.text.contains(|sign: char| !sign.is_alphabetic() && !" )".contains(sign));
        can_change_amount && !contains(self.clip_extent, point_in(glyph, 0.5, 0.5))
            || is_on_paper(glyph, &[self.clip_extent])
            || !diagonal(glyph).into_iter().any(|point| clips.allow(point))
    }

    /// The place that filling `rectangle` hides.
    pub(super) fn hidden_by(&self, rectangle: Rectangle) -> Option<Rectangle> {
        let is_opaque = !(self.opacity < 1.0 || self.is_blended || self.is_masked || self.is_pattern);
        self.clip.filter(|_| is_opaque).map(|clip| intersection(clip, rectangle))
    }
}

/// The rectangle with these `corners`, if its sides are parallel to those of the page.
pub(super) fn rectangle(corners: &[(f64, f64)]) -> Option<Rectangle> {
    let ([first, second, third, fourth] | [first, second, third, fourth, _]) = *corners else { return None };
    let is_straight = |(from, to): ((f64, f64), (f64, f64))| (from.0 - to.0).abs().min((from.1 - to.1).abs()) < 0.01;
    let sides = [(first, second), (second, third), (third, fourth), (fourth, first)];
    let edges = [first.0.min(third.0), first.1.min(third.1), first.0.max(third.0), first.1.max(third.1)];
    sides.into_iter().all(is_straight).then_some(edges)
}

/// The smallest rectangle that has all `points`.
pub(super) fn around(points: impl IntoIterator<Item = (f64, f64)>) -> Option<Rectangle> {
    let join = |one: Rectangle, other: Rectangle| {
        [one[0].min(other[0]), one[1].min(other[1]), one[2].max(other[2]), one[3].max(other[3])]
    };
    points.into_iter().map(|(x, y)| [x, y, x, y]).reduce(join)
}

/// Whether `glyph` has ink, and touches none of the `painted` places.
pub(super) fn is_on_paper(glyph: &Glyph, painted: &[Rectangle]) -> bool {
    let near = [glyph.x - glyph.size, glyph.y - glyph.size, glyph.x + glyph.size, glyph.y + glyph.size];
    let touches = |place: &Rectangle| {
        let [left, bottom, right, top] = intersection(*place, near);
        left <= right && bottom <= top
    };
    !glyph.is_space() && !painted.iter().rev().any(touches)
}

pub(super) fn contains([left, bottom, right, top]: Rectangle, (x, y): Point) -> bool {
    (left..=right).contains(&x) && (bottom..=top).contains(&y)
}

pub(super) fn widened([left, bottom, right, top]: Rectangle, margin: f64) -> Rectangle {
    [left - margin, bottom - margin, right + margin, top + margin]
}

pub(super) fn intersection(one: Rectangle, other: Rectangle) -> Rectangle {
    [one[0].max(other[0]), one[1].max(other[1]), one[2].min(other[2]), one[3].min(other[3])]
}

/// Whether the picture of `annotation` counts as a cover.
pub(super) fn can_hide_text(annotation: Node<'_>) -> bool {
    let is_dense = annotation.get("CA").number().is_none_or(|opacity| opacity >= HIDING_OPACITY_MIN);
    is_dense && !markup::is_light_highlight(annotation)
}

/// Whether nothing shows through `image`.
pub(super) fn is_opaque(image: Node<'_>) -> bool {
    let is_stencil = image.get("ImageMask").or(image.get("IM")).is_true();
    let has_alpha = image.get("SMaskInData").number().is_some_and(|mode| mode > 0.0);
    !(is_stencil || has_alpha || image.get("SMask").or(image.get("Mask")).exists())
}

/// Whether there are `images`, and they are too small to be a scan of `page`.
pub(super) fn are_patches(images: &[Rectangle], page: Rectangle) -> bool {
    let area = |[left, bottom, right, top]: Rectangle| (right - left) * (top - bottom);
    !images.is_empty() && images.iter().copied().map(area).sum::<f64>() < SCAN_SHARE_MIN * area(page)
}

/// The places of those `covers` that hide a meaningful glyph that is neither `ignored` nor drawn again in the same place.
pub(super) fn hiding_text(covers: &[Cover], glyphs: &[Glyph], ignored: &[Glyph]) -> Vec<Rectangle> {
    if covers.is_empty() {
        return Vec::new();
    }

    let exposed = last_drawn(glyphs, ignored);
    let hiding = covers.iter().filter(|cover| {
        let mut level = between(&exposed, cover.place[1], cover.place[3]).map(|position| exposed[position]);
        level.any(|(index, glyph)| index < cover.glyph_count && cover.paints(&ink(glyph)))
    });
    hiding.map(|cover| cover.place).collect()
}

/// The meaningful glyphs that are neither `ignored` nor drawn again in the same place, from bottom to top, with their indexes.
pub(super) fn last_drawn<'a>(glyphs: &'a [Glyph], ignored: &[Glyph]) -> Vec<(usize, &'a Glyph)> {
    let mut skipped: HashSet<_> = ignored.iter().map(identity).collect();
    let mut last_drawn = meaning::meaningful(glyphs);
    last_drawn.reverse();
    last_drawn.retain(|(_, glyph)| skipped.insert(identity(glyph)));
    last_drawn.sort_by(|(_, one), (_, other)| ink_level(one).total_cmp(&ink_level(other)));
    last_drawn
}

/// The positions of the glyphs from `bottom` to `top` in a result of [`last_drawn`].
pub(super) fn between(glyphs: &[(usize, &Glyph)], bottom: f64, top: f64) -> Range<usize> {
    let start = glyphs.partition_point(|(_, glyph)| ink_level(glyph) < bottom);
    start..glyphs.partition_point(|(_, glyph)| ink_level(glyph) <= top)
}

/// Points that a cover must paint to make `glyph` illegible. Its ink does not reach its sides.
pub(super) fn ink(glyph: &Glyph) -> [Point; 3] {
    [0.25, 0.5, 0.75].map(|share| ink_point(glyph, share))
}

/// The height of the middle one of those points on the page.
fn ink_level(glyph: &Glyph) -> f64 {
    ink_point(glyph, 0.5).1
}

/// The point at this `share` of the diagonal of `glyph`, or of its width if it is flat.
pub(super) fn ink_point(glyph: &Glyph, share: f64) -> Point {
    point_in(glyph, share, flat_level(glyph).unwrap_or(share))
}

/// The height at which the ink of `glyph` lies, if it is a flat sign.
pub(super) fn flat_level(glyph: &Glyph) -> Option<f64> {
    match glyph.text.parse::<char>() {
        Ok('-' | '−' | '\u{2010}'..='\u{2015}') => Some(DASH_LEVEL),
        Ok('.' | ',') => Some(PERIOD_LEVEL),
        _ => None,
    }
}

/// Whether all `hidden` glyphs are fillers among the `glyphs`.
pub(super) fn are_fillers(hidden: &[Glyph], glyphs: &[Glyph]) -> bool {
    if hidden.is_empty() {
        return true;
    }

    let fillers: HashSet<_> = meaning::fillers(glyphs).into_iter().map(|(_, glyph)| identity(glyph)).collect();
    hidden.iter().all(|glyph| fillers.contains(&identity(glyph)))
}

/// Whether the meaningful `glyphs` include one of the `unseen` ones that is not also drawn visibly in the same place.
pub(super) fn include_unseen(glyphs: &[Glyph], unseen: &[Glyph]) -> bool {
    if unseen.is_empty() {
        return false;
    }

    let drawn = counts(meaning::meaningful(glyphs).into_iter().map(|(_, glyph)| glyph));
    counts(unseen).iter().any(|(glyph, unseen_count)| drawn.get(glyph).is_some_and(|count| count <= unseen_count))
}

fn counts<'a>(glyphs: impl IntoIterator<Item = &'a Glyph>) -> HashMap<Identity<'a>, usize> {
    let mut counts = HashMap::new();
    for glyph in glyphs {
        *counts.entry(identity(glyph)).or_insert(0) += 1;
    }
    counts
}

/// What stays the same if a glyph is drawn again in its place: its text, its replacement, and its position.
type Identity<'a> = (&'a str, Option<TextSummary>, i64, i64);

fn identity(glyph: &Glyph) -> Identity<'_> {
    (&*glyph.text, glyph.replacement, glyph.x.round() as i64, glyph.y.round() as i64)
}

fn diagonal(glyph: &Glyph) -> [Point; 3] {
    [0.0, 0.5, 1.0].map(|share| point_in(glyph, share, share))
}

/// The point of `glyph` at these shares of its width and of the height of a small letter.
pub(super) fn point_in(glyph: &Glyph, along: f64, up: f64) -> Point {
    let (sine, cosine) = glyph.angle.sin_cos();
    let length = along * glyph.width;
    let height = up * LETTER_HEIGHT_EM * glyph.size;
    (glyph.x + length * cosine - height * sine, glyph.y + length * sine + height * cosine)
}
