//! Recognizes the format of data by its first lines.

use fleet_core::Error;
use fleet_workflow::json_text::JsonText;
use fleet_workflow::source::{self, Content};

use crate::options::unreadable;
use crate::rows::SEPARATORS;
use crate::{Format, Options};

/// The reader that data needs.
pub(crate) enum Shape {
    /// One JSON value per line.
    Lines {
        warning: Option<String>,
    },
    /// One JSON value in any number of lines.
    Json,
    Yaml,
    Table,
}

impl Shape {
    /// The shape of the data that begins with `text`.
    pub(crate) fn of(text: &str, options: &Options) -> Result<Self, Error> {
        if text.trim().is_empty() {
            return Err(unreadable("it has no items"));
        }
        let mut lines = text.split(['\n', '\r']).map(str::trim).filter(|line| has_content(line));
        let (first, second) = (lines.next().unwrap_or_default(), lines.next());
        let is_line_of_json = is_json(first) && !first.starts_with('[');
        Ok(match options.format {
            Some(Format::Table) => Self::Table,
            _ if is_line_of_json && first.starts_with('{') => Self::Lines { warning: None },
            Some(Format::Json) if is_line_of_json => Self::Lines { warning: None },
            _ if follows_damaged_line(text, first, options) => Self::Lines { warning: None },
            Some(Format::Json) if is_yaml(text, first) => Self::Yaml,
            Some(Format::Json) => Self::Json,
            // A header such as `#id` looks like a comment.
            None if is_line_of_json && text.trim_start().starts_with(first) => {
                Self::of_scalars(text, first, second, options)?
            }
            None if first.starts_with('[') && second.is_some() && is_bracketed_name(first) => Self::Table,
            None if first.starts_with(['{', '[']) || first.starts_with("/*") => Self::Json,
            None if is_yaml(text, first) => Self::of_yaml(text, first, options)?,
            None => Self::Table,
        })
    }

    /// The text looks like YAML, but so does a table with a header such as `Subject: text,id`.
    fn of_yaml(text: &str, first: &str, options: &Options) -> Result<Self, Error> {
        let is_in_all = |separator| text.lines().all(|line| line.trim().is_empty() || line.contains(separator));
        let has_columns = SEPARATORS.chars().any(is_in_all);
        let is_named_yaml = options.likely_format == Some(Format::Json);
        let is_bracketed = first.starts_with("- {") || first.starts_with("- [") || first.starts_with("- \"");
        if options.first_row.is_some() || options.separator.is_some() {
            Ok(Self::Table)
        } else if is_bracketed || !has_columns && (is_named_yaml || begins_list(first)) {
            Ok(Self::Yaml)
        } else if has_columns && !is_named_yaml && !(begins_list(first) && source::parse(text.as_bytes()).is_ok()) {
            Ok(Self::Table)
        } else {
            Err(unreadable("it may be YAML or a table")
                .with_next_step(format!("Set `{}` to `json` for YAML, or to `table`.", options.spelling.format)))
        }
    }

    /// The first line is a JSON string or number. It may also be a title, or the header of a single column.
    fn of_scalars(text: &str, first: &str, second: Option<&str>, options: &Options) -> Result<Self, Error> {
        let (is_quoted, continues_as_json) = (first.starts_with('"'), second.is_none_or(is_json));
        let format = options.spelling.format;
        match options.preferred_format() {
            _ if !is_quoted && continues_as_json && options.first_row.is_none() => Ok(Self::Lines { warning: None }),
            Some(Format::Json) => Ok(Self::Lines { warning: None }),
            Some(Format::Table) => Ok(Self::Table),
            // Spreadsheet programs end lines with a carriage return, and programs such as jq do not.
            None if continues_as_json && (second.is_none() || !text.contains('\r')) => {
                let doubt =
                    format!("each line is read as a JSON string; if the first is a header, set `{format}` to `table`");
                Ok(Self::Lines { warning: second.map(|_| doubt) })
            }
            None => Err(unreadable("its first line may be a JSON value or belong to a table")
                .with_next_step(format!("Set `{format}` to `json` or `table`."))),
        }
    }
}

/// Whether `line` is neither blank, nor a comment, nor a fence of Markdown.
pub(crate) fn has_content(line: &str) -> bool {
    let line = line.trim();
    !line.is_empty() && !["#", "//", "```"].iter().any(|start| line.starts_with(start))
}

fn is_json(line: &str) -> bool {
    JsonText::new(line).is_ok()
}

/// Whether `line` begins with the name of a column as databases write it, such as `[Order ID]`.
fn is_bracketed_name(line: &str) -> bool {
    let name = line.strip_prefix('[').and_then(|rest| rest.split_once(']')).map_or("", |(name, _)| name);
    let first_word = name.split([',', ' ']).next().unwrap_or_default();
    name.starts_with(|first: char| first.is_alphabetic() || first == '_') && !is_json(first_word)
}

/// Whether `text` is JSON Lines whose `first` line is damaged, and not one object in several lines.
fn follows_damaged_line(text: &str, first: &str, options: &Options) -> bool {
    // Programs print messages into their output. In other data, such a line is the header of a table.
    let is_message = options.preferred_format() == Some(Format::Json)
        && first.starts_with(char::is_alphabetic)
        && !first.contains(['{', '[']);
    if !(first.starts_with('{') || is_message) || opens_block(first) {
        return false;
    }
    let later = text.split(['\n', '\r']).filter(|line| has_content(line)).skip(1);
    let is_outermost = |line: &&str| line.starts_with('{') || !line.starts_with([' ', '\t']) && !opens_block(line);
    let lines: Vec<_> = later.take_while(is_outermost).collect();
    let joined = format!("{}\n{}", without_comment(first), lines.join("\n"));
    lines.iter().any(|line| line.starts_with('{') && is_json(line))
        && !lines.iter().any(|line| line.starts_with(['}', ']']))
        && JsonText::new(&joined).is_err_and(|error| !error.is_eof())
        && source::read_json(text.as_bytes()).is_err()
}

fn opens_block(line: &str) -> bool {
    without_comment(line).ends_with(['{', '['])
}

fn without_comment(line: &str) -> &str {
    line.split(" //").next().unwrap_or_default().trim_end()
}

/// Whether `line` begins a list or a document of YAML.
fn begins_list(line: &str) -> bool {
    line.starts_with("- ") || ["-", "---"].contains(&line)
}

/// Whether `text` may be a list or an object in YAML.
fn is_yaml(text: &str, first: &str) -> bool {
    let is_object = || source::parse(text.as_bytes()).is_ok_and(|tree| matches!(tree.root.content, Content::Object(_)));
    let has_key = first.contains(": ") || first.ends_with(':');
    begins_list(first) || has_key && !first.starts_with(['{', '[', '/']) && is_object()
}
