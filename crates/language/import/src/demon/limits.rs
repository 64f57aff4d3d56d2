//! Refuses a ritual that is too large, before any of it is converted.

use fleet_workflow::Problem;

use super::place::Place;
use crate::finding;

/// Maximum number of states, actions, conditions and handlers together.
const PARTS_MAX: usize = 5_000;
/// The keys of a state that list such parts.
const PART_KEYS: [&str; 7] = ["action", "actions", "dataConditions", "eventConditions", "on", "onEvents", "onErrors"];

/// Maximum length of a value that the workflow repeats. The name of a task has 255 bytes with its prefix and number.
const VALUE_BYTES_MAX: usize = 240;
/// The lists with such values, each with the key of the value.
const REPEATED: [(&str, &str); 3] = [("states", "name"), ("events", "type"), ("errors", "code")];

/// Returns the first limit that the ritual exceeds.
pub(super) fn check(root: &Place<'_>) -> Result<(), Problem> {
    let refuse = |place: &Place<'_>, message: String| Err(finding::error(&place.pointer, place.node.position, message));
    let mut count = 0;
    for state in root.all(&["states"]) {
        count += 1 + state.all(&PART_KEYS).iter().map(|part| 1 + part.all(&["action", "actions"]).len()).sum::<usize>();
        if count > PARTS_MAX {
            let message = format!("the ritual has more than {PARTS_MAX} states, actions, conditions and handlers");
            return refuse(&state, format!("{message}; split it"));
        }
    }
    for (list, key) in REPEATED {
        let mut values = root.all(&[list]).into_iter().filter_map(|item| item.get(key));
        if let Some(value) = values.find(|value| length(value) > VALUE_BYTES_MAX) {
            return refuse(&value, format!("`{key}` has more than {VALUE_BYTES_MAX} bytes; shorten it"));
        }
    }
    Ok(())
}

fn length(value: &Place<'_>) -> usize {
    value.as_text().map_or_else(|| value.node.to_value().to_string().len(), str::len)
}
