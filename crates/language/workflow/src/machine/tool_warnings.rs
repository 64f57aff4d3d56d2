//! The warnings in the result of a tool. They fail the task if it asks for that, and otherwise go into its report.
//! Those of a process always go into the report.

use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::event::{ErrorObject, Event, Outcome, ProcessWarning};
use crate::dsl::call::tool::FailOnWarnings;

/// The longest text of warnings in a report or an error. The result has all of them.
const TEXT_BYTES_MAX: usize = 1_000;

/// One warning of a result.
#[derive(Debug, Deserialize)]
pub(super) struct ToolWarning {
    /// `None` for a tool that gives only sentences.
    kind: Option<String>,
    text: String,
    place: Option<String>,
}

/// The warnings of a task in all its runs, so that a later iteration does not hide them.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) struct Warned {
    runs: u64,
    /// Those of the first such run.
    text: String,
}

/// The warnings of `result`.
pub(super) fn read(result: &Value) -> Vec<ToolWarning> {
    let warning = |item: &Value| {
        let sentence =
            || ToolWarning { kind: None, text: item.as_str().map_or(item.to_string(), str::to_owned), place: None };
        ToolWarning::deserialize(item).unwrap_or_else(|_| sentence())
    };
    let items = result["warningDetails"].as_array().or(result["warnings"].as_array());
    items.into_iter().flatten().map(warning).collect()
}

/// The warnings of the effect that `event` ends, as one text. The event does not say whether a tool has run, so plain
/// `warnings`, which any data may have, do not count.
pub fn warnings_of(event: &Event) -> Option<String> {
    let Event::EffectEnded { outcome: Outcome::Ok(result), warnings, .. } = event else { return None };
    let mut all = if result["warningDetails"].is_array() { read(result) } else { Vec::new() };
    all.extend(warnings.iter().copied().map(ToolWarning::from));
    (!all.is_empty()).then(|| summary(&Vec::from_iter(&all)))
}

/// The error for those `warnings` that `setting` does not accept. One without a kind may be of any kind.
pub(super) fn error(warnings: &[ToolWarning], setting: &FailOnWarnings) -> Option<ErrorObject> {
    let fails = |warning: &&ToolWarning| match setting {
        FailOnWarnings::Any => true,
        FailOnWarnings::Kinds(kinds) => {
            kinds.iter().any(|listed| warning.kind.as_deref().is_none_or(|kind| kind == *listed))
        }
    };
    let failing: Vec<&ToolWarning> = warnings.iter().filter(fails).collect();
    (!failing.is_empty()).then(|| ErrorObject::standard("validation", 400, "Tool Warning", summary(&failing)))
}

fn summary(warnings: &[&ToolWarning]) -> String {
    let sentence = |warning: &&ToolWarning| {
        let labels: Vec<&str> = [&warning.kind, &warning.place].into_iter().flatten().map(String::as_str).collect();
        if labels.is_empty() { warning.text.clone() } else { format!("{} ({})", warning.text, labels.join(", ")) }
    };
    let whole = warnings.iter().map(sentence).collect::<Vec<_>>().join("; ");
    match fleet_core::text::cut(&whole, TEXT_BYTES_MAX) {
        part if part.len() < whole.len() => format!("{part}… ({} in all)", warnings.len()),
        _ => whole,
    }
}

impl From<ProcessWarning> for ToolWarning {
    fn from(warning: ProcessWarning) -> Self {
        let (kind, text) = match warning {
            ProcessWarning::GuessedEncoding => (
                "ambiguous",
                "the output fits several encodings, so characters may be wrong; make the program write UTF-8",
            ),
            ProcessWarning::KilledDescendants => (
                "incomplete",
                "a background program was killed when the task ended; wait for it, or give it a task of its own \
                 with `await: false`, without `start`",
            ),
            ProcessWarning::ShownSecret => (
                "incomplete",
                "masking seems to have missed a wrapped, shortened or garbled secret; stop printing it, and change it",
            ),
            ProcessWarning::UncheckedOutput => (
                "unconfirmed",
                "the output is not UTF-8, so masking may miss a secret outside ASCII; make the program write UTF-8",
            ),
            ProcessWarning::MaskedResult => (
                "incomplete",
                "the result has *** in place of a secret; if that was ordinary text, choose a secret that is no word",
            ),
            ProcessWarning::PythonEncoding => (
                "ambiguous",
                "Python may have misread letters outside ASCII; set `PYTHONUTF8: '1'` in the task's `environment`",
            ),
            ProcessWarning::RoundedInteger => (
                "incomplete",
                "an integer in the response has more than 64 bits and was rounded; ask the service for it as text",
            ),
            ProcessWarning::UnsentUpload => (
                "incomplete",
                "the receiver got only a reference to an uploaded file, which expires; send the content with `sendFile` or from `files.read`, or omit the reference",
            ),
            ProcessWarning::UncheckedDownload => (
                "unconfirmed",
                "the download is malformed or too large for the connector's `error`, so it may be an error message; \
                 check it with `confirm`, and add `accept: [200]` to the request",
            ),
        };
        Self { kind: Some(kind.to_owned()), text: text.to_owned(), place: None }
    }
}

impl Warned {
    /// Adds a run with these `warnings` to the `earlier` ones.
    pub(super) fn add(earlier: &mut Option<Self>, warnings: &[ToolWarning]) {
        let first = || Self { runs: 0, text: summary(&Vec::from_iter(warnings)) };
        earlier.get_or_insert_with(first).runs += 1;
    }

    /// The text for a task that has ended `runs` times.
    pub(super) fn describe(&self, runs: u64) -> String {
        match runs {
            0 | 1 => self.text.clone(),
            _ => format!("the tool has warned in {} of {runs} runs, first: {}", self.runs, self.text),
        }
    }
}
