//! Steps of code whose arguments came from an undone step, such as the id of a booking.
//!
//! Their requests are likely to change, and a job that stops for a choice runs no compensations. So the plan asks about them
//! before the first effect. A short or transformed value is not recognized: then the running job stops.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::Value;

use super::Fate;
use super::history::{History, Recorded};
use super::preview::{Question, Subject};
use super::request::RequestKind;
use super::undone::step_name;
use crate::machine::event::{Event, Outcome};

/// The members of a request that contain the workflow's data.
const DATA_MEMBERS: [&str; 5] = ["input", "arguments", "data", "subject", "title"];
/// Shorter words, such as `1` or `EUR`, are too often equal by chance.
const WORD_BYTES_MIN: usize = 4;

/// A step whose request has a value that first appeared in the result of `source`.
#[derive(Debug)]
pub(super) struct PassedOn {
    step: String,
    source: String,
}

/// The numbers and the words of the texts in `values`.
fn words_in(mut values: Vec<&Value>) -> Vec<String> {
    let is_separator = |letter: char| !letter.is_alphanumeric() && !matches!(letter, '-' | '_');

    let mut words = Vec::new();
    while let Some(value) = values.pop() {
        match value {
            Value::Array(items) => values.extend(items),
            Value::Object(members) => values.extend(members.values()),
            Value::Number(number) => words.push(number.to_string()),
            Value::String(text) => words.extend(text.split(is_separator).map(str::to_owned)),
            Value::Null | Value::Bool(_) => {}
        }
    }

    words.retain(|word| word.len() >= WORD_BYTES_MIN);
    words
}

fn result_of(recorded: &Recorded) -> Option<&Value> {
    let Fate::Ended { events, .. } = &recorded.step.fate else { return None };
    match events.last()? {
        Event::EffectEnded { outcome: Outcome::Ok(value), .. }
        | Event::ChildEnded { outcome: Outcome::Ok(value), .. } => Some(value),
        _ => None,
    }
}

/// The results that `steps` have passed on to each other, in the order of the requests.
pub(super) fn trace_results(steps: &[Recorded]) -> Vec<PassedOn> {
    // A word that first appeared in a request has no source, even if a result repeats it.
    let mut source_of: BTreeMap<String, Option<&str>> = BTreeMap::new();
    let mut passed = Vec::new();
    for recorded in steps {
        let Some(result) = result_of(recorded) else { continue };
        if let Some(name) = step_name(recorded) {
            for word in words_in(vec![result]) {
                source_of.entry(word).or_insert(Some(name));
            }
            continue;
        }

        for request in result["requests"].as_array().into_iter().flatten() {
            let Some(step) = request["name"].as_str() else { continue };
            let words = words_in(DATA_MEMBERS.iter().map(|member| &request[*member]).collect());
            let sources: BTreeSet<&str> =
                words.into_iter().filter_map(|word| *source_of.entry(word).or_default()).collect();
            passed.extend(sources.into_iter().map(|name| PassedOn { step: step.to_owned(), source: name.to_owned() }));
        }
    }
    passed
}

impl History {
    /// The questions about the undecided `steps` that depend on an undone step which runs again.
    pub(super) fn ask_about_passed_results(&self, steps: &[Recorded]) -> Vec<Question> {
        if self.passed_on.is_empty() {
            return Vec::new();
        }

        let finished: BTreeSet<&str> = steps.iter().filter(|found| found.is_finished()).filter_map(step_name).collect();
        let repeated = self.machine.state.undos.keys().map(String::as_str).filter(|name| !finished.contains(name));
        let mut cause_of: BTreeMap<&str, &str> = repeated.map(|name| (name, name)).collect();
        for PassedOn { step, source } in &self.passed_on {
            if let Some(undone) = cause_of.get(source.as_str()).copied() {
                cause_of.entry(step.as_str()).or_insert(undone);
            }
        }

        let ask = |recorded: &Recorded| {
            let name = step_name(recorded)?;
            let undone = cause_of.get(name)?;
            let subject = match recorded.step.request.kind {
                RequestKind::Approval => Subject::Approval,
                _ => Subject::of(&recorded.step)?,
            };
            let detail = format!("its arguments seem to depend on step `{undone}`, which was undone and runs again");
            Some(Question { detail, ..Question::new(subject, name, 1) })
        };
        steps.iter().filter(|recorded| recorded.step.is_undecided()).filter_map(ask).collect()
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn short_words_are_not_traced() {
        let booking = json!({ "seats": 1, "currency": "EUR", "link": "/b/a7-c9" });
        assert_eq!(words_in(vec![&booking]), ["a7-c9"]);
    }
}
