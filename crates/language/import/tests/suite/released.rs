//! An unchanged CasareRPA file converts to the same text as in the last release.
//!
//! The catalog stores that text and refuses another for the same version, so a change makes `workflow deploy` fail.
//! Each line of `released.jsonl` has nodes, connections, and the checksum of the release's `fleetctl workflow convert`.
//! Change a checksum only for a corrected result, and name the files that it affects on the upgrade page.

use serde_json::Value;

use crate::casare::graph;

/// FNV-1a with 32 bits.
fn checksum(text: &str) -> u32 {
    text.bytes().fold(0x811c_9dc5, |hash, byte| (hash ^ u32::from(byte)).wrapping_mul(0x0100_0193))
}

/// Release 0.6.0 has added these settings to every file.
fn remove_new_settings(document: &mut Value) {
    let settings = document["metadata"]["fleet"].as_object_mut().expect("an object");
    let rules = ["onLost", "repeat", "catchLost", "strict"].map(|name| settings.shift_remove(name));
    assert_eq!(rules, [Some("retry".into()), Some("all".into()), Some(true.into()), Some(false.into())]);
    if settings.is_empty() {
        document.as_object_mut().expect("an object").shift_remove("metadata");
    }
}

#[test]
fn unchanged_file_converts_to_the_text_of_the_release() {
    let cases = std::fs::read_to_string(concat!(env!("CARGO_MANIFEST_DIR"), "/tests/suite/released.jsonl"));
    let mut changed = Vec::new();
    for line in cases.expect("the cases").lines() {
        let (nodes, edges, expected): (Value, String, u32) = serde_json::from_str(line).expect("a case");
        let converted = fleet_import::convert(graph(nodes, &edges).to_string().as_bytes()).expect("a known format");
        let mut converted = converted.expect("a valid file");
        remove_new_settings(&mut converted.workflow["document"]);
        let yaml = converted.yaml().replace(" | raw", "");
        if checksum(&yaml) != expected {
            changed.push(format!("{line} now has {}", checksum(&yaml)));
        }
    }
    assert!(changed.is_empty(), "\n{}", changed.join("\n"));
}
