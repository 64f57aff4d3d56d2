//! The part of the graphics state that decides how text and shapes look: color, opacity and clipping.

use lopdf::Object;

use super::rectangle::{self, EVERYWHERE, Rectangle};
use super::visibility::{Color, Ink};
use crate::layout::Glyph;
use crate::node::{Node, number};

/// The modes of drawing text. From the last one on, the glyphs also clip what follows.
const FILLED_TEXT: i64 = 0;
const INVISIBLE_TEXT: i64 = 3;
const CLIPPING_TEXT: i64 = 4;

#[derive(Clone, Copy)]
pub(super) struct Paint {
    /// Nothing is drawn outside it.
    pub(super) clip: Rectangle,
    /// Whether everything inside `clip` is drawn. A curve or a translucent group leaves gaps.
    is_solid: bool,
    opacity: f64,
    is_blended: bool,
    is_masked: bool,
    pub(super) line_width: f64,
    filling: Filling,
    text_mode: i64,
}

#[derive(Clone, Copy)]
enum Filling {
    /// Gray, RGB or CMYK.
    Plain(Option<Color>),
    /// A color that only a function or a palette tells.
    Indirect,
    Pattern,
}

impl Paint {
    pub(super) const INITIAL: Self = Self {
        clip: EVERYWHERE,
        is_solid: true,
        opacity: 1.0,
        is_blended: false,
        is_masked: false,
        line_width: 1.0,
        filling: Filling::Plain(Some(Color::BLACK)),
        text_mode: FILLED_TEXT,
    };

    pub(super) fn apply(&mut self, operator: &str, operands: &[Object], resources: Node<'_>) {
        match (operator, operands, self.filling) {
            ("g" | "rg" | "k", ..) | ("sc" | "scn", _, Filling::Plain(_)) => {
                self.filling = Filling::Plain(Color::of_parts(operands.iter().map(number)));
            }
            ("cs", [.., Object::Name(name)], _) => {
                let family = resources.get("ColorSpace").get(name).items().next().map_or(name.as_slice(), Node::name);
                self.filling = match family {
                    b"DeviceGray" | b"DeviceRGB" | b"DeviceCMYK" | b"CalGray" | b"CalRGB" | b"ICCBased" => {
                        Filling::Plain(Some(Color::BLACK))
                    }
                    b"Pattern" => Filling::Pattern,
                    _ => Filling::Indirect,
                };
            }
            ("gs", [.., Object::Name(name)], _) => self.apply_settings(resources.get("ExtGState").get(name)),
            ("w", [.., width], _) => self.line_width = number(width).unwrap_or(self.line_width),
            ("Tr", [.., mode], _) => {
                self.text_mode = mode.as_i64().unwrap_or(FILLED_TEXT);
                self.is_solid &= self.text_mode < CLIPPING_TEXT;
            }
            _ => {}
        }
    }

    fn apply_settings(&mut self, settings: Node<'_>) {
        self.opacity = settings.get("ca").number().unwrap_or(self.opacity);
        self.line_width = settings.get("LW").number().unwrap_or(self.line_width);
        if settings.get("BM").exists() {
            self.is_blended = !matches!(settings.get("BM").name(), b"Normal" | b"Compatible");
        }
        if settings.get("SMask").exists() {
            self.is_masked = settings.get("SMask").name() != b"None";
        }
    }

    /// Clips to a path with this `extent`.
    pub(super) fn confine(&mut self, extent: Rectangle, is_rectangle: bool) {
        self.clip = rectangle::intersection(self.clip, extent);
        self.is_solid &= is_rectangle;
    }

    /// Enters a form that is drawn as a whole, so its own settings cannot make it opaque.
    pub(super) fn enter_group(&mut self) {
        self.is_solid = self.is_opaque();
    }

    /// Whether nothing shows through an image or a color.
    pub(super) fn is_opaque(&self) -> bool {
        self.is_solid && self.opacity >= 1.0 && !self.is_blended && !self.is_masked
    }

    pub(super) fn fills_opaquely(&self) -> bool {
        self.is_opaque() && !matches!(self.filling, Filling::Pattern)
    }

    /// The color of a fill, if it is known and opaque.
    pub(super) fn color(&self) -> Option<Color> {
        match self.filling {
            Filling::Plain(color) if self.is_opaque() => color,
            _ => None,
        }
    }

    pub(super) fn ink(&self, glyph: &Glyph) -> Ink {
        match self.text_mode {
            _ if Ink::is_outside(glyph, self.clip) => Ink::Clipped,
            INVISIBLE_TEXT => Ink::Invisible,
            FILLED_TEXT if self.opacity <= 0.0 => Ink::Invisible,
            FILLED_TEXT => Ink::Painted(self.color()),
            _ => Ink::Painted(None),
        }
    }
}
