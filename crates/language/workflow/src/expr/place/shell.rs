//! Values in a command for `sh`. Each is passed in a variable, and the command gets a reference that suits the quotes around it.
//!
//! A shell does not parse the result of a reference again. So even where the [`scanner`] misjudged the quotes, a value would not run.

mod scanner;

use self::scanner::{Position, positions};
use super::{Format, Segment, Unfit, check_earlier, is_inert};
use crate::expr::ValueRules;
use crate::expr::template::Part;

/// The beginning of the names of the variables.
const VARIABLE: &str = "FLEET_VALUE_";

/// What to do about a value at a position that Fleet cannot tell.
pub(crate) const UNKNOWN_POSITION: &str = "stands where Fleet cannot keep it apart from the command: in backticks, `${…}`, \
    `$'…'` or `[[ ]]`, or after `$` or a backslash; pass it in `arguments` or `environment`, and write `\"$1\"` or `\"$NAME\"`";

/// A command with the variables that it reads.
#[derive(Debug, Default)]
pub(crate) struct Command {
    pub(crate) text: String,
    pub(crate) variables: Vec<(String, String)>,
}

/// The first expression of a command that is no `raw` text, and whose position is unknown.
pub(crate) fn unplaced<'a>(parts: &[Part<'a>]) -> Option<&'a str> {
    let literals = parts.iter().map(|part| if let Part::Literal(text) = part { Some(*text) } else { None });
    let bodies = parts.iter().filter_map(|part| if let Part::Expression(body) = part { Some(*body) } else { None });
    let is_unplaced = |(body, position): &(&str, Position)| {
        *position == Position::Unknown && super::shape_of(body).format != Format::Raw
    };
    bodies.zip(positions(literals)).find(is_unplaced).map(|(body, _)| body)
}

pub(super) fn assemble(segments: &[Segment<'_>], rules: ValueRules) -> Result<Command, String> {
    let literals: Vec<Option<String>> =
        segments.iter().map(|segment| (segment.format == Format::Raw).then(|| segment.text())).collect();
    let mut positions = positions(literals.iter().map(Option::as_deref)).into_iter();

    let mut command = Command::default();
    for (index, segment) in segments.iter().enumerate() {
        if let Some(literal) = &literals[index] {
            command.text.push_str(literal);
            continue;
        }
        let position = positions.next().unwrap_or(Position::Unknown);
        let next = literals.get(index + 1).and_then(Option::as_deref).unwrap_or_default();
        command.add(segment, &position, next, rules).map_err(|why| segment.refusal(&why))?;
    }
    Ok(command)
}

impl Command {
    /// Adds the value of `segment`, which stands at `position` before the literal `next`.
    fn add(&mut self, segment: &Segment<'_>, position: &Position, next: &str, rules: ValueRules) -> Result<(), Unfit> {
        let text = segment.text();
        let is_secret = segment.format == Format::Secret;
        let (before, after, was_code) = match position {
            // Its author may rely on how the shell reads it, and only the robot sees its characters.
            _ if is_secret && rules == ValueRules::Checked => return self.paste(&text, Ok(())),
            Position::Word if segment.format == Format::Sh => return self.paste(&text, Ok(())),
            Position::Word => ("\"", "\"", text.is_empty() || !text.split(['=', '%']).all(is_inert)),
            Position::Comment => ("\"", "\"", text.contains('\n')),
            Position::DoubleQuotes => ("", "", text.contains(['$', '`', '"', '\\'])),
            Position::SingleQuotes => ("'\"", "\"'", text.contains('\'')),
            Position::Document => ("", "", text.contains(['$', '`', '\\'])),
            _ if is_secret => return self.paste(&text, Ok(())),
            Position::QuotedDocument(end) => return self.paste(&text, self.check_lines(&text, next, end)),
            Position::Arithmetic => {
                // The shell would read a number with a leading zero as octal.
                let is_integer = text.parse::<i64>().is_ok_and(|number| number.to_string() == text);
                return self.paste(&text, is_integer.ok_or("stands in `$(( ))`, but is no integer"));
            }
            Position::Unknown => return self.paste(&text, is_inert(&text).ok_or(UNKNOWN_POSITION)),
        };
        check_earlier(rules, was_code)?;

        let name = format!("{VARIABLE}{}", self.variables.len() + 1);
        self.text.push_str(&format!("{before}${{{name}}}{after}"));
        self.variables.push((name, text));
        Ok(())
    }

    fn paste(&mut self, text: &str, check: Result<(), &str>) -> Result<(), Unfit> {
        check?;
        self.text.push_str(text);
        Ok(())
    }

    /// Refuses a `text` that would form the line `end` of a quoted here-document, alone or with its neighbors.
    fn check_lines(&self, text: &str, next: &str, end: &str) -> Result<(), &'static str> {
        let before = self.text.rsplit('\n').next().unwrap_or_default();
        let after = next.split('\n').next().unwrap_or_default();
        let ends = format!("{before}{text}{after}").split('\n').any(|line| line.trim_start_matches('\t') == end);
        (!ends).ok_or("has a line that would end its here-document; pass it in `stdin`")
    }
}
