//! Encoding by place: a value in a text stays one value, whatever it contains.
//!
//! A [`Composition`] keeps the author's text apart from the values. Each kind of place reads that text to learn where a value
//! stands, and encodes it for that position. A value that its position cannot hold fails the task before it acts.
//!
//! The literals of an expression are the author's text too. An expression that ends with `raw` is inserted as it is. One that ends with the place's own format, such as `@uri`, is not encoded
//! twice. A secret is inserted as it is, except in a command.

mod address;
mod joins;
mod markup;
mod path;
pub(crate) mod shell;
mod text;

use fleet_core::media::essence;
use fleet_core::text::cut;

pub(crate) use self::joins::shape_of;
use super::error::{EvaluationError, ExpressionError};
use super::template::{Part, give_for, split, to_text};
use super::{Demand, Names, Program, Scope, Val, ValueRules, meter};

/// Bytes of an expression in a message.
const NAME_BYTES_MAX: usize = 80;

/// What a text is.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Place {
    /// An address. Its first value may be the base of any length.
    Address,
    /// The path of a file. Its first value may be a whole path.
    Path,
    /// JSON.
    Json,
    /// The fields of a form, as in a query.
    Form,
    /// XML or HTML.
    Markup,
    /// Text that nothing interprets.
    Plain,
    /// A language that Fleet cannot read.
    Code,
}

impl Place {
    /// The place of a text body with this `content_type`.
    pub(crate) fn of_body(content_type: Option<&str>) -> Self {
        match content_type.map(essence).as_deref() {
            None | Some("text/plain" | "text/markdown") => Self::Plain,
            Some("application/x-www-form-urlencoded") => Self::Form,
            Some(media_type) if media_type.ends_with("json") => Self::Json,
            Some(media_type) if media_type.ends_with("xml") || media_type == "text/html" => Self::Markup,
            Some(_) => Self::Code,
        }
    }
}

/// How an expression has prepared its value.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum Format {
    #[default]
    None,
    /// The text is the author's own: a literal, or the result of `raw`.
    Raw,
    Secret,
    Number,
    Sh,
    Uri,
    Json,
    Html,
    /// It has encoded some of its values for an address, but not all.
    PartlyUri,
    /// It has tags or escapes of its own, and also data that is not escaped.
    PartlyHtml,
    /// A line of CSV or TSV.
    Row,
}

/// A compiled text with values.
#[derive(Debug)]
pub struct Composition {
    pieces: Vec<Piece>,
    rules: ValueRules,
}

#[derive(Debug)]
enum Piece {
    Literal(String),
    Value(Program, Format),
    /// An expression that joins texts and values. The program gives them one by one.
    Joined(Program),
}

/// A literal or a value of one evaluation.
#[derive(Debug)]
pub(crate) struct Segment<'a> {
    value: Val,
    format: Format,
    /// The expression that gave it.
    expression: &'a str,
}

/// Why a value cannot stand at its position: the rest of a sentence about its expression.
type Unfit = String;

impl Segment<'_> {
    fn text(&self) -> String {
        to_text(&self.value)
    }

    /// Whether it is inserted as it is, also where values are encoded with `format`.
    fn is_ready_for(&self, format: Format) -> bool {
        matches!(self.format, Format::Raw | Format::Secret) || self.format == format && format != Format::None
    }

    /// Its name in messages.
    fn name(&self) -> String {
        format!("a value of `{}`", cut(self.expression, NAME_BYTES_MAX))
    }

    fn refusal(&self, why: &str) -> String {
        format!("{} {why}", self.name())
    }
}

/// Under [`ValueRules::Checked`], refuses a value that `was_code` in earlier releases: its author may rely on that.
fn check_earlier(rules: ValueRules, was_code: bool) -> Result<(), Unfit> {
    if rules == ValueRules::Checked && was_code {
        return Err(
            "has characters with a meaning there, and this workflow is from a release that inserted them as they \
                    are; deploy it as a new version, which encodes each value unless its expression ends with `| raw`"
                .to_owned(),
        );
    }
    Ok(())
}

/// Refuses an expression that has encoded only some of its values with `format`: Fleet cannot tell which. The text of an earlier
/// release stays as it was.
fn check_partly_encoded(rules: ValueRules, format: &str) -> Result<(), Unfit> {
    (rules == ValueRules::Checked).ok_or_else(|| {
        format!(
            "mixes encoded text with data that is not; write each value as in `(.name | {format})`, or end with `| raw`"
        )
    })
}

/// Whether `text` has no character with a meaning in a usual language.
fn is_inert(text: &str) -> bool {
    text.chars().all(|letter| letter.is_alphanumeric() || "_-+.,:/@".contains(letter))
}

impl Composition {
    /// That of a `text` with `${ }`. `None` if it has no value to encode.
    pub(crate) fn of_text(text: &str, names: Names<'_>, place: Place) -> Result<Option<Self>, ExpressionError> {
        let parts = match super::expression_body(text) {
            Some(body) => vec![Part::Expression(body)],
            None => split(text, &|_| true)?,
        };
        Self::of_parts(&parts, names, Some(place))
    }

    /// That of these `parts`. Without a `place`, it is a command.
    pub(crate) fn of_parts(
        parts: &[Part<'_>],
        names: Names<'_>,
        place: Option<Place>,
    ) -> Result<Option<Self>, ExpressionError> {
        if names.rules == ValueRules::Pasted {
            return Ok(None);
        }

        let mut pieces = Vec::with_capacity(parts.len());
        for part in parts {
            // Elsewhere, a sum without a literal may be a number.
            let is_text =
                place == Some(Place::Address) && pieces.is_empty() || place == Some(Place::Path) && parts.len() == 1;
            pieces.push(match *part {
                Part::Literal(text) => Piece::Literal(text.to_owned()),
                Part::Expression(body) => Piece::compile(body, names, is_text)?,
            });
        }
        let is_one_value = matches!(pieces.as_slice(), [Piece::Value(..)]);
        let has_values = pieces.iter().any(|piece| !matches!(piece, Piece::Literal(_)));
        Ok((has_values && !is_one_value).then_some(Self { pieces, rules: names.rules }))
    }

    pub(super) fn programs(&self) -> impl Iterator<Item = &Program> {
        self.pieces.iter().filter_map(|piece| match piece {
            Piece::Value(program, _) | Piece::Joined(program) => Some(program),
            Piece::Literal(_) => None,
        })
    }

    /// The text for `input`, with each value encoded for `place`.
    pub(crate) fn evaluate_at(&self, place: Place, input: &Val, scope: &Scope<'_>) -> Result<Val, EvaluationError> {
        let segments = self.segments(input, scope)?;
        let assembled = match (segments.as_slice(), place) {
            // A branch of an expression has given a whole value.
            ([whole], _) => return Ok(whole.value.clone()),
            (_, Place::Address) => address::assemble(&segments, self.rules),
            (_, Place::Path) => path::assemble(&segments, self.rules),
            (_, Place::Json) => text::json(&segments, self.rules),
            (_, Place::Form) => text::form(&segments, self.rules),
            (_, Place::Markup) => markup::assemble(&segments, self.rules),
            (_, Place::Plain) => Ok(segments.iter().map(Segment::text).collect()),
            (_, Place::Code) => text::code(&segments, self.rules),
        };
        let text = assembled.map_err(EvaluationError::Misplaced)?;
        meter::add_assembled(text.len() as u64);
        Ok(Val::text(text))
    }

    /// The command for `input`.
    pub(crate) fn evaluate_command(&self, input: &Val, scope: &Scope<'_>) -> Result<shell::Command, EvaluationError> {
        shell::assemble(&self.segments(input, scope)?, self.rules).map_err(EvaluationError::Misplaced)
    }

    fn segments(&self, input: &Val, scope: &Scope<'_>) -> Result<Vec<Segment<'_>>, EvaluationError> {
        let mut segments = Vec::with_capacity(self.pieces.len());
        for piece in &self.pieces {
            match piece {
                Piece::Literal(text) => {
                    segments.push(Segment { value: Val::text(text.as_str()), format: Format::Raw, expression: "" });
                }
                Piece::Value(program, format) => {
                    let value = give_for(Demand::Text, program, input, scope)?;
                    segments.push(Segment { value, format: *format, expression: program.text() });
                }
                Piece::Joined(program) => {
                    let parts = give_for(Demand::Any, program, input, scope)?;
                    let expression = program.text();
                    segments.extend(joins::read(&parts).map(|(format, value)| Segment { value, format, expression }));
                }
            }
        }

        let bytes = segments.iter().map(|segment| segment.value.bytes()).fold(0, u64::saturating_add);
        if bytes > super::LARGE_VALUE_BYTES_MAX {
            let message = format!("the result is larger than {} bytes", super::LARGE_VALUE_BYTES_MAX);
            return Err(EvaluationError::Limit(message));
        }
        Ok(segments)
    }
}

impl Piece {
    /// The piece of an expression. If it `is_text` for certain, each `+` joins texts.
    fn compile(body: &str, names: Names<'_>, is_text: bool) -> Result<Self, ExpressionError> {
        let shape = shape_of(body);
        if shape.has_literals || is_text && shape.is_sum {
            let reshape = if is_text { joins::in_parts_of_text } else { joins::in_parts };
            return Program::compile_reshaped(body, names, reshape).map(Self::Joined);
        }

        let program = Program::compile(body, names)?;
        let format = if program.secret().is_some() { Format::Secret } else { shape.format };
        Ok(Self::Value(program, format))
    }
}
