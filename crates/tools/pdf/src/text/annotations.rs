//! Adds what lies on top of a page: the values of form fields, stamps, and text boxes.
//!
//! A field has a value and a stored picture of it. Programs that fill forms often leave the picture empty or outdated,
//! so the value counts.

use super::UNKNOWN;
use super::content::Canvas;
use super::font::clean;
use super::matrix::Matrix;
use super::state::State;
use super::visibility::{Ink, Shape};
use crate::layout::Glyph;
use crate::node::Node;
use crate::unreadable::Unreadable;
use crate::widget::{Kind, MULTILINE, is_checked, is_push_button, is_shown, kind, options, text_of};

/// The size that a value has in the layout if its field is high enough.
const FONT_SIZE: f64 = 10.0;

pub(super) fn draw(canvas: &mut Canvas<'_>, page: Node<'_>, catalog: Node<'_>) -> Result<(), Unreadable> {
    let form = catalog.get("AcroForm");
    let resources = form.get("DR").or(page.inherited("Resources"));
    let printed = if page.get("Annots").exists() { Printed::new(canvas) } else { Printed::default() };
    for annotation in page.get("Annots").items() {
        let Some(rectangle) = annotation.get("Rect").rectangle() else { continue };
        if !is_shown(annotation, &canvas.layers) {
            continue;
        }
        let value = value(annotation);
        let first_glyph = canvas.glyphs.len();
        let first_shape = canvas.painting.shapes.len();
        // A script formats the value, so only the picture shows what a person sees.
        let is_formatted = annotation.inherited("AA").get("F").exists() && !form.get("NeedAppearances").is_true();
        let is_note = annotation.get("Subtype").name() == b"FreeText";
        let note = is_note.then(|| annotation.get("Contents").text()).flatten();
        let mut text = value.clone().or(note);

        // The picture is always drawn, because its background may hide printed text.
        match draw_picture(canvas, annotation, rectangle, resources).map(|()| text_from(canvas, first_glyph)) {
            Ok(_) | Err(Unreadable::Damaged(_)) if value.is_some() && !is_formatted => {}
            Ok(shown) if shown.trim().is_empty() => {}
            Ok(shown) if printed.has(&shown, rectangle) => text = Some(shown),
            Ok(_) => continue,
            Err(Unreadable::Damaged(_)) => text = text.or_else(|| Some(UNKNOWN.to_owned())),
            Err(other) => return Err(other),
        }
        canvas.discard_from(first_glyph);

        let Some(text) = text else { continue };
        if printed.has(&text, rectangle) {
            canvas.painting.shapes.truncate(first_shape);
        } else {
            place(&text, annotation, rectangle).into_iter().for_each(|glyph| canvas.add_glyph(Ink::Value, glyph));
        }
    }
    Ok(())
}

fn text_from(canvas: &Canvas<'_>, first_glyph: usize) -> String {
    canvas.read_from(first_glyph).iter().map(|glyph| &*glyph.text).collect()
}

/// The glyphs of the page itself, from bottom to top. Some programs print a value there and also keep its field.
#[derive(Default)]
struct Printed(Vec<Glyph>);

impl Printed {
    fn new(canvas: &Canvas<'_>) -> Self {
        let mut glyphs = canvas.read_from(0);
        glyphs.sort_by(|a, b| a.y.total_cmp(&b.y));
        Self(glyphs)
    }

    /// Whether the rectangle holds exactly this text, apart from spaces and a line to write on.
    fn has(&self, text: &str, rectangle: [f64; 4]) -> bool {
        let mut within: Vec<_> = within(&self.0, rectangle).collect();
        within.sort_by(|a, b| b.y.total_cmp(&a.y).then(a.x.total_cmp(&b.x)));
        let counts = |character: &char| !character.is_whitespace() && *character != '_';
        !within.is_empty()
            && within.iter().flat_map(|glyph| glyph.text.chars()).filter(counts).eq(text.chars().filter(counts))
    }
}

/// Those of the sorted `glyphs` that lie in the rectangle.
fn within(glyphs: &[Glyph], [left, bottom, right, top]: [f64; 4]) -> impl Iterator<Item = &Glyph> {
    let above = &glyphs[glyphs.partition_point(|glyph| glyph.y < bottom)..];
    let band = above.iter().take_while(move |glyph| glyph.y < top);
    band.filter(move |glyph| (left..right).contains(&(glyph.x + glyph.width / 2.0)))
}

/// The value of a field as text.
fn value(field: Node<'_>) -> Option<String> {
    let value = field.inherited("V");
    match kind(field) {
        None if is_push_button(field) => Some(String::new()),
        Some(Kind::CheckBox | Kind::Radio) => Some(if is_checked(field) { "[x]" } else { "[ ]" }.to_owned()),
        Some(Kind::Password) => Some(String::new()),
        Some(Kind::Text) => text_of(value),
        Some(Kind::Choice) if value.exists() => {
            let shown = |stored| {
                options(field)
                    .find(|option| option.first() == Some(&stored))
                    .and_then(|mut option| option.pop())
                    .unwrap_or(stored)
            };
            Some(value.items().filter_map(Node::text).map(shown).collect::<Vec<_>>().join(", "))
        }
        _ => None,
    }
}

/// Draws the stored picture of an annotation so that it fills `rectangle`.
fn draw_picture(
    canvas: &mut Canvas<'_>,
    annotation: Node<'_>,
    rectangle: [f64; 4],
    resources: Node<'_>,
) -> Result<(), Unreadable> {
    let is_translucent = annotation.get("Subtype").name() == b"Highlight"
        || annotation.get("CA").number().is_some_and(|opacity| opacity < 1.0);
    let Some((picture, fit)) = picture(annotation, rectangle) else {
        // Viewers draw a filled box themselves.
        if annotation.get("Subtype").name() == b"Square" && annotation.get("IC").items().next().is_some() {
            canvas.painting.add_shape(Shape { place: rectangle, is_opaque: !is_translucent, color: None });
        }
        return Ok(());
    };

    let mut state = State::new(fit);
    state.paint.confine(rectangle, !is_translucent);
    canvas.draw_form(picture, resources, state)
}

/// The stored picture of an annotation, and the transformation with which it fills `rectangle`.
pub(crate) fn picture(annotation: Node<'_>, rectangle: [f64; 4]) -> Option<(Node<'_>, Matrix)> {
    let pictures = annotation.get("AP").get("N");
    let picture =
        if pictures.object.as_stream().is_ok() { pictures } else { pictures.get(annotation.get("AS").name()) };
    let [x1, y1, x2, y2] = picture.get("BBox").rectangle()?;
    let matrix = picture.get("Matrix").numbers().map(Matrix).unwrap_or_default();
    let corners = [(x1, y1), (x1, y2), (x2, y1), (x2, y2)].map(|(x, y)| matrix.point(x, y));
    let extreme = |pick: fn(f64, f64) -> f64| corners.iter().fold(corners[0], |a, b| (pick(a.0, b.0), pick(a.1, b.1)));
    let (low, high, [left, bottom, right, top]) = (extreme(f64::min), extreme(f64::max), rectangle);
    let scale = Matrix::scale((right - left) / (high.0 - low.0), (top - bottom) / (high.1 - low.1));
    let fit = Matrix::translation(-low.0, -low.1).then(scale).then(Matrix::translation(left, bottom));
    Some((picture, fit))
}

/// One glyph for each line of a value. Spaces keep it apart from a label that touches the field.
fn place(text: &str, field: Node<'_>, [left, bottom, right, top]: [f64; 4]) -> Vec<Glyph> {
    let angle = field.get("MK").get("R").number().unwrap_or_default().to_radians();
    let (sine, cosine) = angle.sin_cos();
    let (width, height) = if sine.abs() > 0.5 { (top - bottom, right - left) } else { (right - left, top - bottom) };
    let from_center = Matrix([cosine, sine, -sine, cosine, (left + right) / 2.0, (bottom + top) / 2.0]);
    let lines: Vec<_> = text.split(['\r', '\n']).map(str::trim).filter(|line| !line.is_empty()).collect();
    let size = FONT_SIZE.min(height / lines.len() as f64);
    let starts_at_top = lines.len() > 1 || field.inherited("Ff").has_flag(MULTILINE) && height > 2.5 * size;
    let first_baseline = if starts_at_top { height / 2.0 - size } else { -0.3 * size };
    let glyph = |(index, line): (usize, &str)| {
        let (x, y) = from_center.point(-width / 2.0, first_baseline - index as f64 * size);
        let width = width.min(line.chars().count() as f64 * size / 2.0);
        Glyph { text: clean(&format!(" {line} ")), x, y, angle, width, size, is_letter_spaced: false }
    };
    lines.into_iter().enumerate().map(glyph).collect()
}
