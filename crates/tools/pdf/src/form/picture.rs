//! Draws the picture of a widget: its background and border, and a text or the mark of a chosen button.

use data_encoding::HEXUPPER;
use lopdf::content::Content;
use lopdf::{Dictionary, Document, Object, Stream, dictionary};
use unicode_normalization::UnicodeNormalization;

use super::typeface::Typefaces;
use super::typeset::{Flow, SIZE_MIN, Space};
use crate::node::{Node, number};

/// The longest value. No box on a page holds more.
const CHARACTERS_MAX: usize = 100_000;

/// A picture whose text runs from left to right, also if its widget is rotated.
pub(super) struct Picture<'a> {
    widget: Node<'a>,
    width: f64,
    height: f64,
    matrix: [i64; 6],
}

impl<'a> Picture<'a> {
    /// Returns `None` for a widget without an extent, which holds only data.
    pub(super) fn of(widget: Node<'a>) -> Option<Self> {
        let [left, bottom, right, top] = widget.get("Rect").rectangle()?;
        let (across, down) = (right - left, top - bottom);
        let (width, height, matrix) = match (widget.get("MK").get("R").number().unwrap_or(0.0) as i64).rem_euclid(360) {
            90 => (down, across, [0, 1, -1, 0, 0, 0]),
            180 => (across, down, [-1, 0, 0, -1, 0, 0]),
            270 => (down, across, [0, -1, 1, 0, 0, 0]),
            _ => (across, down, [1, 0, 0, 1, 0, 0]),
        };
        Some(Self { widget, width, height, matrix })
    }

    /// `form` has the settings for all fields of the file.
    pub(super) fn text(
        &self,
        text: &str,
        flow: Flow,
        form: Node<'_>,
        typefaces: &mut Typefaces,
        document: &mut Document,
    ) -> Result<Stream, String> {
        let text: String = text.replace('\t', " ").nfc().collect();
        let style = Style::parse(self.widget.inherited("DA").or(form.get("DA")));
        let font = self.widget.inherited("DR").or(form.get("DR")).get("Font").get(&style.font);
        let mut typeface = typefaces.choose(&text, &String::from_utf8_lossy(font.get("BaseFont").name()))?;
        let alignment = self.widget.inherited("Q").or(form.get("Q")).number().unwrap_or(0.0).clamp(0.0, 2.0) / 2.0;
        let space = Space { width: self.width, height: self.height, size: style.size, alignment, flow };
        let placed = match text.chars().count() {
            0 => return Ok(self.finish("/Tx BMC EMC", Dictionary::new())),
            1..=CHARACTERS_MAX => space.fit(&text, &|text| typeface.measure(text)),
            _ => None,
        };
        let reason = if self.height < SIZE_MIN {
            "is too low for legible text; omit it, or enlarge it in the form"
        } else {
            "is too small for its value, even in a small font; shorten the value"
        };
        let (size, runs) = placed.ok_or(reason)?;
        let mut content = format!("/Tx BMC q BT {} /Value {size:.2} Tf\n", style.color);
        for (text, x, y) in runs {
            let codes = HEXUPPER.encode(&typeface.encode(&text));
            content += &format!("1 0 0 1 {x:.2} {y:.2} Tm <{codes}> Tj\n");
        }
        let resources = dictionary! {"Font" => dictionary! {"Value" => typeface.resource(document)}};
        Ok(self.finish(&(content + "ET Q EMC"), resources))
    }

    /// A button with or without a tick.
    pub(super) fn button(&self, is_on: bool) -> Stream {
        let (side, x, y) = (self.width.min(self.height), self.width / 2.0, self.height / 2.0);
        let tick = format!("{side:.2} 0 0 {side:.2} {x:.2} {y:.2} cm 0 G 0.12 w -0.3 0 m -0.1 -0.25 l 0.3 0.28 l S");
        self.finish(if is_on { &tick } else { "" }, Dictionary::new())
    }

    fn finish(&self, content: &str, resources: Dictionary) -> Stream {
        let Self { widget, width, height, matrix } = *self;
        let paint = |key: &str| color(&widget.get("MK").get(key).items().filter_map(Node::number).collect::<Vec<_>>());
        let background = paint("BG").map(|color| format!("{color} 0 0 {width:.2} {height:.2} re f"));
        let thickness = widget.get("BS").get("W").number().unwrap_or(1.0);
        let border = paint("BC").filter(|_| thickness > 0.0).map(|color| {
            let (inset, across, down) = (thickness / 2.0, width - thickness, height - thickness);
            let path = match widget.get("BS").get("S").name() {
                b"U" => format!("0 {inset:.2} m {width:.2} {inset:.2} l"),
                _ => format!("{inset:.2} {inset:.2} {across:.2} {down:.2} re"),
            };
            format!("{} {thickness:.2} w {path} S", color.to_uppercase())
        });
        let content = format!("q {} {} Q\n{content}", background.unwrap_or_default(), border.unwrap_or_default());
        let entries = dictionary! {
            "Type" => "XObject", "Subtype" => "Form", "Resources" => resources,
            "BBox" => [0.0, 0.0, width as f32, height as f32].map(Object::from).to_vec(),
            "Matrix" => matrix.map(Object::from).to_vec(),
        };
        Stream::new(entries, content.into_bytes())
    }
}

/// The font, size and color that a field asks for.
struct Style {
    font: Vec<u8>,
    size: f64,
    color: String,
}

impl Style {
    fn parse(operators: Node<'_>) -> Self {
        let mut style = Self { font: Vec::new(), size: 0.0, color: "0 g".to_owned() };
        for operation in Content::decode_iter(operators.object.as_str().unwrap_or_default()).map_while(Result::ok) {
            match (&*operation.operator, &operation.operands[..]) {
                ("Tf", [Object::Name(font), size]) => {
                    (style.font, style.size) = (font.clone(), number(size).unwrap_or(0.0))
                }
                ("g" | "rg" | "k", parts) => {
                    style.color = color(&parts.iter().filter_map(number).collect::<Vec<_>>()).unwrap_or(style.color);
                }
                _ => {}
            }
        }
        style
    }
}

/// The operator that fills with a gray, RGB or CMYK color. In capitals, it strokes with it.
fn color(parts: &[f64]) -> Option<String> {
    let operator = match parts.len() {
        1 => "g",
        3 => "rg",
        4 => "k",
        _ => return None,
    };
    Some(parts.iter().map(|part| format!("{part:.3} ")).chain([operator.to_owned()]).collect())
}
