//! A log line, and its two forms in files. Pure.
//!
//! Text: `TIME LEVEL TARGET: MESSAGE NAME=VALUE [POSITION]`. JSON: an object with `timestamp`, `level`, `target`, `message`,
//! `fields` and `position`. Positions increase with each line of a node, also across rotations and restarts.
//!
//! Invariants: both forms of a line are read as the same [`Entry`]. A line that was written only in part is not read.

use fleet_core::text::is_direction_mark;
use fleet_core::{JobId, Timestamp};
use serde_json::{Map, Value, json};

/// The field with the id of a job.
pub(crate) const JOB: &str = "job";
/// Memory of a line or a field besides its texts.
const OVERHEAD_BYTES: usize = 128;

/// The severity of a line, from low to high.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub enum Level {
    /// Every detail.
    #[default]
    Trace,
    /// For finding a fault.
    Debug,
    /// Normal operation.
    Info,
    /// Needs attention.
    Warn,
    /// A failure.
    Error,
}

impl Level {
    /// The level called `word`, in upper or lower case. The names of other programs work too.
    pub fn from_word(word: &str) -> Option<Self> {
        match word.trim().to_ascii_lowercase().as_str() {
            "trace" => Some(Self::Trace),
            "debug" => Some(Self::Debug),
            "info" => Some(Self::Info),
            "warn" | "warning" => Some(Self::Warn),
            "error" | "err" | "critical" | "fatal" => Some(Self::Error),
            _ => None,
        }
    }

    /// Its name in files.
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Trace => "TRACE",
            Self::Debug => "DEBUG",
            Self::Info => "INFO",
            Self::Warn => "WARN",
            Self::Error => "ERROR",
        }
    }
}

/// A line for the outputs.
#[derive(Clone, Debug, Default)]
pub struct Line {
    /// When it was logged.
    pub at: Timestamp,
    /// Its severity.
    pub level: Level,
    /// The module that logged it.
    pub target: String,
    /// Its message.
    pub message: String,
    /// Its fields and those of its spans.
    pub fields: Map<String, Value>,
}

impl Line {
    /// The job that it is about.
    pub fn job(&self) -> Option<JobId> {
        self.fields.get(JOB)?.as_str()?.parse().ok()
    }

    /// The line for a file, without a line feed.
    pub fn encode(&self, position: u64, is_json: bool) -> String {
        if is_json {
            let mut object = self.to_json();
            object["position"] = position.into();
            return object.to_string();
        }
        format!("{} {:>5} {}: {} [{position}]", self.at, self.level.as_str(), self.target, self.text())
    }

    pub(crate) fn to_json(&self) -> Value {
        let Self { at, level, target, message, fields } = self;
        json!({ "timestamp": at.to_string(), "level": level.as_str(), "target": target, "message": message, "fields": fields })
    }

    /// An estimate of its memory.
    pub(crate) fn bytes(&self) -> usize {
        let field = |(name, value): (&String, &Value)| OVERHEAD_BYTES + name.len() + value.as_str().map_or(0, str::len);
        OVERHEAD_BYTES + self.target.len() + self.message.len() + self.fields.iter().map(field).sum::<usize>()
    }

    /// Message and fields on one line.
    fn text(&self) -> String {
        let is_word = |text: &str| !text.is_empty() && !text.contains([' ', '"', '=']);
        let mut text = self.message.clone();
        for (name, value) in &self.fields {
            let value = value.as_str().filter(|text| is_word(text)).map_or_else(|| value.to_string(), str::to_owned);
            text.extend([" ", name, "=", &value]);
        }
        without_controls(&text)
    }
}

/// A line that was read from a file.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Entry {
    /// Its position in the logs of its node.
    pub position: u64,
    /// When it was logged.
    pub at: Timestamp,
    /// Its severity.
    pub level: Level,
    /// The module that logged it.
    pub target: String,
    /// Its message with its fields.
    pub text: String,
}

impl Entry {
    /// Reads either form. `None` for any other text.
    pub fn parse(line: &str) -> Option<Self> {
        let line = line.trim_start_matches('\u{feff}').trim_end();
        if line.starts_with('{') { Self::parse_json(line) } else { Self::parse_text(line) }
    }

    /// The job that it is about.
    pub fn job(&self) -> Option<JobId> {
        self.text.rsplit(' ').find_map(|word| word.strip_prefix(JOB)?.strip_prefix('=')?.parse().ok())
    }

    fn parse_text(line: &str) -> Option<Self> {
        let (line, position) = line.strip_suffix(']')?.rsplit_once(" [")?;
        let (at, line) = line.split_once(' ')?;
        let (level, line) = line.trim_start().split_once(' ')?;
        let (target, text) = line.split_once(": ")?;
        let (position, at, level) = (position.parse().ok()?, parse_time(at)?, Level::from_word(level)?);
        Some(Self { position, at, level, target: without_controls(target), text: without_controls(text) })
    }

    fn parse_json(line: &str) -> Option<Self> {
        let mut object: Map<String, Value> = serde_json::from_str(line).ok()?;
        let Value::Object(fields) = object.remove("fields")? else { return None };
        let text = |name: &str| object.get(name)?.as_str();
        let (at, level) = (parse_time(text("timestamp")?)?, Level::from_word(text("level")?)?);
        let line = Line { message: text("message")?.to_owned(), fields, ..Line::default() };
        let (position, target) = (object.get("position")?.as_u64()?, without_controls(text("target")?));
        Some(Self { position, at, level, target, text: line.text() })
    }
}

fn parse_time(text: &str) -> Option<Timestamp> {
    text.parse::<jiff::Timestamp>().ok()?.as_millisecond().try_into().ok().map(Timestamp)
}

/// `text` with escaped control characters and direction marks. So a value can neither forge a line nor change a terminal.
fn without_controls(text: &str) -> String {
    // Nearly all lines are printable ASCII, and that check is much faster than the loop.
    if text.bytes().all(|byte| matches!(byte, b' '..=b'~')) {
        return text.to_owned();
    }

    let mut plain = String::with_capacity(text.len());
    for character in text.chars() {
        if character.is_control() || is_direction_mark(character) {
            plain.extend(character.escape_debug());
        } else {
            plain.push(character);
        }
    }
    plain
}
