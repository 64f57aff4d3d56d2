//! What an operator asks of a retry. Pure.

use std::sync::Arc;

use fleet_core::limits::INPUT_BYTES_MAX;
use fleet_core::{Error, ErrorKind, JobId};
use fleet_model::queues::record::Terms;
use fleet_node::JobRequest;
use fleet_protocol::pb::v1;
use fleet_protocol::retries::{FAILED, JOB_AGAIN};
use fleet_workflow::machine::kept::{Choice, Choices};
use serde_json::{Map, Value};

/// Where the new job starts.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Start {
    /// All tasks run again.
    Beginning,
    /// All finished work is kept.
    Failure,
    /// The task with this name or JSON pointer runs again, and so do all later ones.
    Task(String),
}

impl Start {
    /// The start that the field `from` of a request names.
    pub(crate) fn of(from: &str) -> Self {
        match from {
            "" => Self::Beginning,
            FAILED => Self::Failure,
            task => Self::Task(task.to_owned()),
        }
    }
}

/// The options of a retry.
#[derive(Clone, Debug)]
pub struct RetryOrder {
    pub(super) start: Start,
    /// Another version of the workflow, or `latest`.
    pub(super) version: Option<String>,
    input: Option<Value>,
    input_patch: Option<Value>,
    /// A checked item of a queue. The new job gets its workflow, input and terms.
    pub(super) item: Option<Arc<(JobRequest, Terms)>>,
    pub(super) choices: Choices,
    /// Whether the job may have completed, have been retried before, or have been denied an approval.
    pub(crate) is_again: bool,
    /// Whether to plan the retry without creating a job.
    pub(crate) is_preview: bool,
    /// Whether it names one job. Choices for many jobs need not fit each of them.
    pub(crate) is_for_one_job: bool,
}

pub(super) fn refused(message: impl std::fmt::Display) -> Error {
    Error::new(ErrorKind::InvalidInput, format!("retry a job: {message}"))
}

/// The id that a client has created for the new job.
pub(crate) fn new_job(id: &[u8]) -> Result<JobId, Error> {
    JobId::from_slice(id).ok_or_else(|| refused("the new id is not 16 bytes"))
}

fn json_of(what: &str, json: &[u8]) -> Result<Option<Value>, Error> {
    if json.len() > INPUT_BYTES_MAX {
        return Err(refused(format!("{what} has {} bytes, at most {INPUT_BYTES_MAX} are allowed", json.len())));
    }
    if fleet_core::json::is_too_deep(json) {
        return Err(refused(fleet_core::json::too_deep(what)));
    }
    let read = (!json.is_empty()).then(|| serde_json::from_slice(json));
    read.transpose().map_err(|error| refused(format!("{what} is not JSON: {error}")))
}

impl RetryOrder {
    /// Whether the new job may start a child job anew, without a question about the earlier one.
    pub(super) fn may_drop_steps(&self) -> bool {
        let drops = |(id, choice): (&String, &Choice)| {
            *choice == Choice::Again && (id.ends_with(":index") || id.ends_with(":undone"))
        };
        self.start != Start::Failure || self.choices.iter().any(drops)
    }

    /// Whether the operator has answered the choice `id` with `again`.
    pub(super) fn runs_again(&self, id: &str) -> bool {
        self.choices.get(id) == Some(&Choice::Again)
    }

    /// An order without corrections and choices.
    pub(crate) fn plain(start: Start) -> Self {
        Self {
            start,
            version: None,
            input: None,
            input_patch: None,
            item: None,
            choices: Choices::new(),
            is_again: false,
            is_preview: false,
            is_for_one_job: false,
        }
    }

    /// The order in `options`.
    pub fn of(options: &v1::RetryOptions, is_preview: bool) -> Result<Self, Error> {
        if let Some(both) = options.keep.iter().find(|id| options.again.contains(id)) {
            return Err(refused(format!("`{both}` cannot both be kept and run again")));
        }
        let start = Start::of(&options.from);
        if start == Start::Beginning && !options.keep.is_empty() {
            return Err(refused("a start from the beginning keeps nothing")
                .with_next_step("Continue with the failed task, or remove the choices."));
        }
        let keep = options.keep.iter().map(|id| (id.clone(), Choice::Keep));
        let mut choices: Choices = keep.chain(options.again.iter().map(|id| (id.clone(), Choice::Again))).collect();
        let is_again = choices.remove(JOB_AGAIN) == Some(Choice::Again);
        Ok(Self {
            start,
            version: Some(options.workflow_version.clone()).filter(|version| !version.is_empty()),
            input: json_of("the input", &options.input)?,
            input_patch: json_of("the patch of the input", &options.input_patch)?,
            item: None,
            choices,
            is_again,
            is_preview,
            is_for_one_job: false,
        })
    }

    /// The same order for a corrected item, which the new job runs with these `terms`.
    pub fn with_item(&self, job: JobRequest, terms: Terms) -> Self {
        Self { item: Some(Arc::new((job, terms))), is_again: false, ..self.clone() }
    }

    /// The same order from the beginning.
    pub(super) fn restarted(&self) -> Self {
        Self { start: Start::Beginning, ..self.clone() }
    }

    /// The same order as a preview.
    pub(super) fn previewed(&self) -> Self {
        Self { is_preview: true, ..self.clone() }
    }

    /// Whether the new job continues the latest retry, and its child jobs.
    pub(crate) fn continues(&self) -> bool {
        self.start == Start::Failure
    }

    /// Whether the new job may have another workflow or input.
    pub(super) fn has_correction(&self) -> bool {
        self.version.is_some() || self.input.is_some() || self.input_patch.is_some() || self.item.is_some()
    }

    /// Whether it needs nothing but the specification of the ended job.
    pub(super) fn is_plain(&self) -> bool {
        self.start == Start::Beginning && !self.has_correction() && !self.is_preview
    }

    /// The input of the new job, if that of the ended job is `old`.
    pub(super) fn input(&self, old: &[u8]) -> Result<Vec<u8>, Error> {
        let mut input = match (&self.input, &self.input_patch) {
            (None, None) => return Ok(old.to_vec()),
            (Some(input), _) => input.clone(),
            (None, Some(_)) => json_of("the input of the job", old)?.unwrap_or_default(),
        };
        if let Some(patch) = &self.input_patch {
            merge(&mut input, patch);
        }
        Ok(input.to_string().into_bytes())
    }
}

/// Applies a JSON Merge Patch (RFC 7396).
fn merge(target: &mut Value, patch: &Value) {
    let Value::Object(changes) = patch else { return target.clone_from(patch) };
    let mut members = if let Value::Object(members) = target.take() { members } else { Map::new() };
    for (name, change) in changes {
        match change {
            Value::Null => drop(members.shift_remove(name)),
            change => merge(members.entry(name).or_insert(Value::Null), change),
        }
    }
    *target = Value::Object(members);
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn patch_changes_only_the_members_that_it_names() {
        for (old, patch, new) in [
            (json!({"a": 1, "b": {"c": 2, "d": 3}}), json!({"b": {"c": 4}}), json!({"a": 1, "b": {"c": 4, "d": 3}})),
            (json!({"a": 1, "b": 2}), json!({"a": null, "x": null}), json!({"b": 2})),
            (json!({"a": [1, 2]}), json!({"a": [2]}), json!({"a": [2]})),
            (json!([1]), json!({"a": {"b": null, "c": 1}}), json!({"a": {"c": 1}})),
            (json!({"a": 1}), json!("text"), json!("text")),
        ] {
            let options = v1::RetryOptions { input_patch: patch.to_string().into_bytes(), ..Default::default() };
            let order = RetryOrder::of(&options, false).unwrap();
            assert_eq!(order.input(old.to_string().as_bytes()).unwrap(), new.to_string().into_bytes());
        }
    }

    #[test]
    fn contradicting_or_unreadable_options_are_refused() {
        let (pay, from) = (vec!["pay".to_owned()], FAILED.to_owned());
        for (options, reason) in [
            (v1::RetryOptions { from, keep: pay.clone(), again: pay.clone(), ..Default::default() }, "both"),
            (v1::RetryOptions { keep: pay, ..Default::default() }, "keeps nothing"),
            (v1::RetryOptions { input: b"{".to_vec(), ..Default::default() }, "not JSON"),
        ] {
            let error = RetryOrder::of(&options, false).unwrap_err();
            assert!(error.kind == ErrorKind::InvalidInput && error.message.contains(reason), "{error}");
        }
    }
}
