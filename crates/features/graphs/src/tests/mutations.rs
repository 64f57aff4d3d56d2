//! The limits, the id and the effect of mutations.

use fleet_contracts::graph::Code;
use fleet_core::Digest;
use serde_json::{Value, json};

use super::{GRAPH, edge, node, removal};
use crate::mutations::Mutations;

fn parsed(mutations: &[Value]) -> Mutations {
    Mutations::parse(json!(mutations).to_string().as_bytes(), Code::EmptyMutations).unwrap()
}

fn node_with(value: Value) -> Value {
    json!({ "op": "add-node", "nodeId": "a", "properties": { "v": value } })
}

#[test]
fn invalid_mutations_are_refused_with_code_and_reason() {
    let deep = (0..64).fold(json!(1), |inner, _| json!([inner]));
    let text = |bytes: usize| node_with("x".repeat(bytes).into());
    for (mutations, code, part) in [
        (node("a"), Code::InvalidMutation, "must be a JSON array"),
        (json!([node("a"), 7]), Code::InvalidMutation, "mutation 2: it must be an object"),
        (json!([{ "op": "add-node", "nodeID": "a" }]), Code::InvalidMutation, "`nodeID`"),
        (json!([node("")]), Code::InvalidMutation, "an id has 1 to 256 bytes"),
        (json!([node(&"a".repeat(257))]), Code::InvalidMutation, "an id has 1 to 256 bytes"),
        (json!([edge("a", "")]), Code::InvalidMutation, "an id has 1 to 256 bytes"),
        (json!([node_with(deep)]), Code::InvalidMutation, "more than 64 levels"),
        (json!([text(65_536)]), Code::CommitTooLarge, "the limit is 65536"),
        (json!(vec![text(60_000); 18]), Code::CommitTooLarge, "the limit is 1048576"),
        (json!(vec![node("a"); 10_001]), Code::CommitTooLarge, "10001 mutations"),
    ] {
        let error = Mutations::parse(mutations.to_string().as_bytes(), Code::EmptyMutations).expect_err(part);
        assert!(Code::of(&error) == Some(code) && error.message.contains(part), "{part}: {error}");
    }
}

#[test]
fn id_covers_graph_parent_and_sorted_mutations() {
    let sorted = concat!(
        r#"{"op":"add-node","nodeId":"a","labels":[],"properties":[{"key":"v","value":1e300}]}|"#,
        r#"{"op":"remove-node","nodeId":"b"}|"#
    );
    let mutations = parsed(&[removal("b"), node_with(json!(1e300))]);
    let parent = Digest::of(b"parent");

    assert_eq!(mutations.id(GRAPH, None), Digest::of(format!("acme|shop|prod|team||{sorted}").as_bytes()));
    assert_eq!(
        mutations.id(GRAPH, Some(parent)),
        Digest::of(format!("acme|shop|prod|team|{parent}|{sorted}").as_bytes())
    );
}

#[test]
fn order_matters_only_for_mutations_that_meet() {
    for (first, second, has_same_effect) in [
        (node("a"), node("b"), true),
        (node("a"), edge("a", "b"), true),
        (node("a"), removal("a"), false),
        (edge("a", "b"), removal("b"), false),
        (node_with(json!(1)), node_with(json!(2)), false),
    ] {
        let forward = parsed(&[first.clone(), second.clone()]);
        let backward = parsed(&[second.clone(), first.clone()]);
        assert_eq!(forward.has_effect_of(&backward), has_same_effect, "{first} and {second}");
    }
}
