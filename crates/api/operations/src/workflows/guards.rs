//! The changes of a trigger that no file may make, whether it is deployed or applied with a folder.

use fleet_core::{Error, ErrorKind};
use serde_json::Value;

use super::preview;
use super::start::{NEEDS_REPLACEMENT, Start, if_present};
use crate::calls::Calls;
use crate::submission::Source;
use crate::workflow_names::without_version;

/// What the callers of a webhook must present.
#[derive(Clone, Copy)]
pub(crate) struct Protection {
    needs_key: bool,
    needs_secret: bool,
}

impl Protection {
    /// That of a webhook with these settings. Without `auth`, its sender sets one.
    pub(crate) fn of(auth: Option<&str>, is_public: bool) -> Self {
        Self { needs_key: !is_public, needs_secret: auth != Some("none") }
    }

    /// Refuses to remove the secret of the webhook `name`, or its need for an API key. An operator may have added them by hand.
    pub(crate) fn check_kept_by(self, wanted: Self, name: &str) -> Result<(), Error> {
        let lost = if self.needs_key && !wanted.needs_key {
            "an API key"
        } else if self.needs_secret && !wanted.needs_secret {
            "a secret"
        } else {
            return Ok(());
        };

        let message = format!("webhook `{name}` requires {lost}, and a deployment does not remove that protection");
        let next_step = "Correct its settings in the file, or first change or delete the trigger.";
        Err(Error::new(ErrorKind::FailedPrecondition, message).with_next_step(next_step))
    }
}

/// The refusal of a change after which the trigger `name` would be another one.
pub(crate) fn needs_replacement(name: &str) -> Error {
    Error::new(ErrorKind::FailedPrecondition, format!("trigger `{name}` {NEEDS_REPLACEMENT}"))
        .with_next_step(format!("Run `fleetctl trigger delete {name}`; a new trigger remembers no items."))
}

/// Whether a trigger that runs the source `polled` may remember the keys of another list than that of `wanted`, the source in
/// the start of `workflow`.
pub(crate) async fn has_other_source(
    calls: &Calls,
    workflow: &str,
    polled: &str,
    wanted: &Value,
) -> Result<bool, Error> {
    let part = |key: &str| wanted["document"][key].as_str().unwrap_or_default();
    // A source has the version of the file that declared it, whichever version the trigger's jobs run by now.
    let Some(version) = polled.strip_prefix(&format!("{}/{}:", part("namespace"), part("name"))) else {
        return Ok(true);
    };
    if version == part("version") {
        return Ok(false);
    }

    let declaring = Source::deployed(format!("{}:{version}", without_version(workflow)));
    let Some(file) = if_present(declaring.required(calls).await)? else { return Ok(true) };
    let known = Start::read(&preview(calls, file).await?.start)?.and_then(|start| start.source);
    Ok(known.is_none_or(|known| listing(&known) != listing(wanted)))
}

/// The parts of a `source` workflow that choose its list: the task, the function that it calls, and the selection.
fn listing(source: &Value) -> [&Value; 3] {
    let task = &source["do"][0]["source"];
    [task, &source["use"]["functions"][task["call"].as_str().unwrap_or_default()], &source["output"]]
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn called_function_is_part_of_a_source() {
        let source = |rows: u8, other: u8| json!({ "do": [{ "source": { "call": "rows" } }], "use": { "functions": { "rows": rows, "other": other } } });
        assert_eq!(listing(&source(1, 1)), listing(&source(1, 2)));
        assert_ne!(listing(&source(1, 1)), listing(&source(2, 1)));
    }
}
