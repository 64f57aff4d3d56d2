//! Decides which glyphs a page shows. Pure.
//!
//! A glyph is hidden if:
//!
//! 1. It is outside the clipping path.
//! 2. It is invisible and not on an image. Text recognition lays invisible text over a scan.
//! 3. A later opaque rectangle or image contains it.
//! 4. It has the color of its plain background.
//!
//! Other shapes, such as curves, gradients and stamps, hide nothing.

use lopdf::ObjectId;

use super::rectangle::{self, EVERYWHERE, Point, Rectangle};
use crate::layout::Glyph;

/// The height of a small letter, as a share of the size of its font.
const LETTER_HEIGHT_EM: f64 = 0.6;
/// Colors whose red, green and blue differ less look the same.
const COLOR_DIFFERENCE_MIN: f64 = 0.04;
/// Most shapes that are compared with the text. A page with more is a drawing.
const SHAPES_MAX: usize = 20_000;

/// Red, green and blue, from 0 to 1.
#[derive(Clone, Copy)]
pub(super) struct Color([f64; 3]);

impl Color {
    pub(super) const BLACK: Self = Self([0.0; 3]);
    const PAPER: Self = Self([1.0; 3]);

    /// The color with one part for gray, three for RGB or four for CMYK.
    pub(super) fn of_parts(parts: impl Iterator<Item = Option<f64>>) -> Option<Self> {
        match parts.collect::<Option<Vec<f64>>>()?[..] {
            [gray] => Some(Self([gray; 3])),
            [red, green, blue] => Some(Self([red, green, blue])),
            [cyan, magenta, yellow, black] => {
                Some(Self([cyan, magenta, yellow].map(|ink| 1.0 - (ink + black).min(1.0))))
            }
            _ => None,
        }
    }

    fn looks_like(self, other: Self) -> bool {
        self.0.into_iter().zip(other.0).all(|(one, other)| (one - other).abs() < COLOR_DIFFERENCE_MIN)
    }
}

/// How a glyph was drawn.
#[derive(Clone, Copy)]
pub(super) enum Ink {
    Clipped,
    Invisible,
    /// With its color, if that is plain and known.
    Painted(Option<Color>),
    /// The value of a field or a note, whose place is only estimated.
    Value,
}

impl Ink {
    /// Whether most of the width of `glyph`, or all of its height, lies outside `clip`.
    pub(super) fn is_outside(glyph: &Glyph, clip: Rectangle) -> bool {
        !rectangle::touch(clip, rectangle::around([point_in(glyph, 0.5, 0.1), point_in(glyph, 0.5, 0.9)]))
    }
}

/// Something that is painted on the page, other than text.
#[derive(Clone, Copy)]
pub(super) struct Shape {
    pub(super) place: Rectangle,
    /// Whether it fills all of `place`, and nothing shows through.
    pub(super) is_opaque: bool,
    /// The color of all of `place`, if it has one.
    pub(super) color: Option<Color>,
}

impl Shape {
    /// One that paints unknown parts of `place`.
    pub(super) fn irregular(place: Rectangle) -> Self {
        Self { place, is_opaque: false, color: None }
    }
}

/// An image on the page.
#[derive(Clone, Copy)]
pub(super) struct Image {
    pub(super) place: Rectangle,
    /// Its stream, unless it is a part of the page's content.
    pub(super) id: Option<ObjectId>,
}

/// What a page has painted, in order.
#[derive(Default)]
pub(super) struct Painting {
    /// One for each glyph.
    pub(super) inks: Vec<Ink>,
    /// Each with the number of glyphs before it.
    pub(super) shapes: Vec<(usize, Shape)>,
    pub(super) images: Vec<Image>,
}

impl Painting {
    pub(super) fn add_shape(&mut self, shape: Shape) {
        if self.shapes.len() < SHAPES_MAX {
            self.shapes.push((self.inks.len(), shape));
        } else if self.shapes.len() == SHAPES_MAX {
            self.shapes.push((self.inks.len(), Shape::irregular(EVERYWHERE)));
        }
    }

    pub(super) fn add_image(&mut self, image: Image, is_opaque: bool) {
        self.add_shape(Shape { place: image.place, is_opaque, color: None });
        self.images.extend((self.images.len() < SHAPES_MAX).then_some(image));
    }

    /// Forgets the glyphs from this index on.
    pub(super) fn discard_from(&mut self, first_glyph: usize) {
        self.inks.truncate(first_glyph);
        let later = self.shapes.iter_mut().rev().take_while(|(count, _)| *count > first_glyph);
        later.for_each(|(count, _)| *count = first_glyph);
    }

    /// Whether the page shows `glyph`, which has this `index`.
    pub(super) fn shows(&self, index: usize, glyph: &Glyph) -> bool {
        // The ink of a glyph does not reach its sides.
        let core = rectangle::around([point_in(glyph, 0.25, 0.1), point_in(glyph, 0.75, 0.9)]);
        let color = match self.inks[index] {
            Ink::Clipped => return false,
            Ink::Invisible => return self.images.iter().any(|image| rectangle::touch(image.place, core)),
            Ink::Value => return true,
            Ink::Painted(color) => color,
        };

        let (below, above) = self.shapes.split_at(self.shapes.partition_point(|(count, _)| *count <= index));
        if above.iter().any(|(_, shape)| shape.is_opaque && rectangle::contains(shape.place, core)) {
            return false;
        }

        let background = match below.iter().rfind(|(_, shape)| rectangle::touch(shape.place, core)) {
            Some((_, shape)) => shape.color.filter(|_| rectangle::contains(shape.place, core)),
            None => Some(Color::PAPER),
        };
        !color.zip(background).is_some_and(|(color, background)| color.looks_like(background))
    }
}

/// The point of `glyph` at these shares of its width and of the height of a small letter.
fn point_in(glyph: &Glyph, along: f64, up: f64) -> Point {
    let (sine, cosine) = glyph.angle.sin_cos();
    let length = along * glyph.width;
    let height = up * LETTER_HEIGHT_EM * glyph.size;
    (glyph.x + length * cosine - height * sine, glyph.y + length * sine + height * cosine)
}
