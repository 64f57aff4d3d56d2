//! Values that look random. They depend on the job, the node, the time in the journal and a counter.
//!
//! So a replay gives the same values. Anyone who can read the job can compute them, so they are no secrets.

use super::{collection, select};
use crate::casare::node::Node;
use crate::casare::step::{NodeType, Outcome, Step};
use crate::jq;

pub(super) const TYPES: &[NodeType] = &[
    ("RandomNumberNode", number),
    ("RandomChoiceNode", choice),
    ("RandomStringNode", string),
    ("RandomUUIDNode", uuid),
    ("UUIDGeneratorNode", uuids),
    ("ShuffleListNode", shuffle),
];

/// The variable that counts the draws. Several iterations of a loop can have the same time in the journal.
const COUNTER: &str = "_random_draws";

/// The options of `RandomStringNode`, with their defaults and characters.
const ALPHABETS: [(&str, bool, &str); 4] = [
    ("include_uppercase", true, "ABCDEFGHIJKLMNOPQRSTUVWXYZ"),
    ("include_lowercase", true, "abcdefghijklmnopqrstuvwxyz"),
    ("include_digits", true, "0123456789"),
    ("include_special", false, r##"!"#$%&'()*+,-./:;<=>?@[\]^_`{|}~"##),
];

/// A step whose filter receives the seed and returns an object with these ports.
fn drawn(node: &Node<'_>, ports: &str, filter: &str) -> Outcome {
    let seed = format!("[$workflow.id, {}, now, {} + 1]", jq::string(node.id()), node.variable(COUNTER));
    let step = Step::object(format!("{seed} | {{draws: .[-1]}} + ({filter})")).members(ports).members("draws");
    Ok(step.store(Some(COUNTER.to_owned()), "draws"))
}

fn number(node: &Node<'_>) -> Outcome {
    let (low, high) = (node.number("min_value min", 0), node.number("max_value max", 100));
    match node.is_set("integer_only", false)? {
        true => drawn(node, "result", &format!("{{result: random_integer({}; {})}}", low.integer(), high.integer())),
        false => drawn(node, "result", &format!("{{result: random_between({low}; {high})}}")),
    }
}

fn choice(node: &Node<'_>) -> Outcome {
    let several = match node.is_set("allow_duplicates", false)? {
        true => "random_items($items; $count)",
        false => "random_order($items)[:$count]",
    };
    let (items, count) = (collection(node, "items list").list(), node.integer("count", 1));
    let filter = format!(
        r#"[{items}, {count}] as [$items, $count] | if $items == [] then error("the list is empty")
  elif $count == 1 then random_integer(0; $items | length - 1) | {{result: $items[.], index: .}}
  else {{result: {several}, index: -1}} end"#
    );
    drawn(node, "result index", &filter)
}

fn string(node: &Node<'_>) -> Outcome {
    let mut alphabet = String::new();
    for (name, default, characters) in ALPHABETS {
        alphabet.extend(node.is_set(name, default)?.then_some(characters));
    }
    if alphabet.is_empty() {
        alphabet.extend(ALPHABETS.iter().filter(|(_, default, _)| *default).map(|(.., characters)| *characters));
    }
    node.warn("anyone who can read the job can compute this text; do not use it as a password");
    let alphabet = node.given("custom_chars").unwrap_or_else(|| alphabet.into()).text();
    drawn(
        node,
        "result",
        &format!(r#"{{result: (random_items({alphabet} / ""; {}) | join(""))}}"#, node.integer("length", 8)),
    )
}

fn uuid(node: &Node<'_>) -> Outcome {
    let formats = [("standard", "."), ("hex", r#"split("-") | add"#), ("urn", r#""urn:uuid:" + ."#)];
    Ok(drawn(node, "result", &format!("{{result: (random_uuid | {})}}", select(node, "format", &formats)?))?
        .alias("uuid", "result"))
}

fn uuids(node: &Node<'_>) -> Outcome {
    let count = node.integer("count", 1).pipe("[1, ., 100] | sort[1]");
    drawn(
        node,
        "uuid uuids success",
        &format!("[range({count}) as $at | [$at, .] | random_uuid] | {{uuid: .[0], uuids: ., success: true}}"),
    )
}

fn shuffle(node: &Node<'_>) -> Outcome {
    drawn(node, "result", &format!("{{result: random_order({})}}", collection(node, "items list").list()))
}
