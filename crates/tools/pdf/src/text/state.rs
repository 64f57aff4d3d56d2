//! The part of the graphics state that places text, and the operators that change it.

use std::rc::Rc;

use lopdf::Object;

use super::font::{Character, Font};
use super::matrix::Matrix;
use super::paint::Paint;
use crate::layout::Glyph;
use crate::node::number;

#[derive(Clone)]
pub(super) struct State {
    /// From the coordinates of the content to those of the page.
    pub(super) transformation: Matrix,
    pub(super) font: Option<Rc<Font>>,
    pub(super) font_size: f64,
    pub(super) paint: Paint,
    /// The position of the next glyph, and the start of its line.
    cursor: Matrix,
    line: Matrix,
    character_spacing: f64,
    word_spacing: f64,
    horizontal_scale: f64,
    leading: f64,
    rise: f64,
}

impl State {
    pub(super) fn new(transformation: Matrix) -> Self {
        Self {
            transformation,
            font: None,
            font_size: 0.0,
            paint: Paint::INITIAL,
            cursor: Matrix::default(),
            line: Matrix::default(),
            character_spacing: 0.0,
            word_spacing: 0.0,
            horizontal_scale: 1.0,
            leading: 0.0,
            rise: 0.0,
        }
    }

    /// Applies an operator, and ignores those that do not move text. Returns `None` if its operands are wrong.
    pub(super) fn apply(&mut self, operator: &str, operands: &[Object]) -> Option<()> {
        match operator {
            "cm" => self.transformation = Matrix(numbers(operands)?).then(self.transformation),
            "BT" => self.start_line(Matrix::default()),
            "Tm" => self.start_line(Matrix(numbers(operands)?)),
            "Td" | "TD" => {
                let [x, y] = numbers(operands)?;
                self.start_line(Matrix::translation(x, y).then(self.line));
                if operator == "TD" {
                    self.leading = -y;
                }
            }
            "T*" | "'" => self.start_line(Matrix::translation(0.0, -self.leading).then(self.line)),
            "\"" => {
                [self.word_spacing, self.character_spacing] = numbers(operands.split_last()?.1)?;
                self.apply("T*", &[])?;
            }
            "Tc" => [self.character_spacing] = numbers(operands)?,
            "Tw" => [self.word_spacing] = numbers(operands)?,
            "TL" => [self.leading] = numbers(operands)?,
            "Ts" => [self.rise] = numbers(operands)?,
            "Tz" => self.horizontal_scale = numbers::<1>(operands)?[0] / 100.0,
            _ => {}
        }
        Some(())
    }

    fn start_line(&mut self, line: Matrix) {
        (self.line, self.cursor) = (line, line);
    }

    /// Moves the cursor back by thousandths of the font size.
    pub(super) fn kern(&mut self, font: &Font, thousandths: f64) {
        self.advance(font, -thousandths / 1000.0 * self.font_size);
    }

    fn advance(&mut self, font: &Font, distance: f64) {
        let (x, y) = if font.is_vertical() { (0.0, distance) } else { (distance * self.horizontal_scale, 0.0) };
        self.cursor = Matrix::translation(x, y).then(self.cursor);
    }

    /// Places a character at the cursor, and moves the cursor past it.
    pub(super) fn place(&mut self, font: &Font, character: &Character) -> Glyph {
        let to_page = self.cursor.then(self.transformation);
        let (x, y) = to_page.point(0.0, self.rise);
        let across = to_page.vector(self.font_size * self.horizontal_scale, 0.0);
        let down = to_page.vector(0.0, -self.font_size);
        let (along, height) = if font.is_vertical() { (down, across) } else { (across, down) };
        let length = along.0.hypot(along.1);
        // The height is measured at a right angle to the baseline, because italics may be slanted by the matrix.
        let size = (along.0 * height.1 - along.1 * height.0).abs() / length * font.em();

        let spacing = self.character_spacing + if character.is_word_separator { self.word_spacing } else { 0.0 };
        let width = character.width * self.font_size;
        self.advance(font, spacing + if font.is_vertical() { -width } else { width });
        Glyph {
            text: character.text.clone(),
            x,
            y,
            angle: along.1.atan2(along.0),
            width: character.width * length,
            size,
            is_letter_spaced: self.character_spacing / self.font_size > 0.02,
        }
    }
}

/// The last operands, if they are numbers.
pub(super) fn numbers<const COUNT: usize>(operands: &[Object]) -> Option<[f64; COUNT]> {
    let mut numbers = [0.0; COUNT];
    for (slot, operand) in numbers.iter_mut().zip(operands.last_chunk::<COUNT>()?) {
        *slot = number(operand)?;
    }
    Some(numbers)
}
