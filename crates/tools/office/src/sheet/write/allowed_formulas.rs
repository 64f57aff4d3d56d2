//! Data, such as the body of a webhook, can have the shape of a formula. So a call lists the places of its own formulas. Pure.

use std::collections::BTreeSet;

use fleet_tool_server::files::table::Record;
use serde_json::{Map, Value, json};

use super::Write;
use super::content::tagged;

/// The most places that a message lists.
const LISTED_MAX: usize = 20;

/// Refuses a formula that `formulas` does not list.
pub(super) fn check(arguments: &Write) -> Result<(), String> {
    let places = places(arguments);
    let Some(place) = places.iter().find(|place| !arguments.formulas.contains(place)) else { return Ok(()) };

    // With a part of the list, the next call would be refused.
    let remedy = match places.len() {
        ..=LISTED_MAX => format!("set `formulas: {}`", json!(places)),
        count => format!("list all {count} such columns and cells in `formulas`"),
    };
    let (kind, naming) = if arguments.cells.contains_key(place) {
        ("cell", "")
    } else {
        ("column", " (for `rows`, letters and addresses name no column)")
    };
    Err(format!(
        "the value for {kind} `{place}` is a formula; if you intend that, {remedy}{naming}; otherwise use `tostring`"
    ))
}

/// The addresses and columns that get a formula. A column without a name has its number in the row, from 1.
fn places(arguments: &Write) -> BTreeSet<String> {
    let columns = arguments.columns.as_deref().unwrap_or_default();
    let name = |index: usize| columns.get(index).cloned().unwrap_or_else(|| (index + 1).to_string());

    let mut places: BTreeSet<String> = keys_of_formulas(&arguments.cells).collect();
    for record in arguments.rows.iter().flatten() {
        match record {
            Record::Object(members) => places.extend(keys_of_formulas(members)),
            Record::Array(values) => {
                places.extend(
                    values.iter().enumerate().filter(|(_, value)| is_formula(value)).map(|(index, _)| name(index)),
                );
            }
        }
    }
    places
}

fn keys_of_formulas(members: &Map<String, Value>) -> impl Iterator<Item = String> {
    members.iter().filter(|(_, value)| is_formula(value)).map(|(key, _)| key.clone())
}

fn is_formula(value: &Value) -> bool {
    tagged(value, "formula").is_some()
}
