//! The breaks that the changelog announces. Only they excuse a name of the latest release that is gone or has changed.
//!
//! An entry is a text in backticks in the section `## Unreleased`. It excuses a line of `names.txt` if it occurs there as whole
//! words, and in no current name. So `GetLogs` announces the removal of that call, whereas an entry that merely mentions
//! `fleetctl queue add` excuses none of its flags.

use std::path::Path;

use super::contract::Names;

/// The entry that announces for all tools at once that their arguments refuse `null`.
const NULL_ARGUMENTS: &str = "ARGUMENT: null";

/// The lines of `recorded` that are neither among the `current` names nor announced.
pub(super) fn unannounced<'a>(recorded: &'a str, current: &Names) -> Vec<&'a str> {
    let mut missing: Vec<&str> = recorded.lines().filter(|name| !current.contains(*name)).collect();
    if !missing.is_empty() {
        let file = Path::new(env!("CARGO_MANIFEST_DIR")).join("docs/CHANGELOG.md");
        let changelog = std::fs::read_to_string(file).unwrap_or_else(|error| panic!("{error}; missing: {missing:#?}"));
        let breaks = announced(&changelog, current);
        missing.retain(|name| !is_excused(name, &breaks));
        if breaks.iter().any(|entry| entry == NULL_ARGUMENTS) {
            missing.retain(|name| !(name.starts_with("tool ") && name.trim_end_matches('"').ends_with("null")));
        }
    }
    missing
}

/// The entries of `changelog` that name nothing `current`.
fn announced(changelog: &str, current: &Names) -> Vec<String> {
    let section = changelog.lines().skip_while(|line| *line != "## Unreleased").skip(1);
    let section: Vec<&str> = section.take_while(|line| !line.starts_with("## ")).collect();

    // An entry may be wrapped.
    let text = section.join(" ").split_whitespace().collect::<Vec<_>>().join(" ");
    let entries = text.split('`').skip(1).step_by(2).filter(|entry| !entry.is_empty());
    // The messages of a call go with it.
    let entries = entries.flat_map(|entry| ["", "Request", "Response"].map(|suffix| format!("{entry}{suffix}")));
    entries.filter(|entry| !current.iter().any(|name| has_words(name, entry))).collect()
}

fn is_excused(name: &str, breaks: &[String]) -> bool {
    breaks.iter().any(|entry| has_words(name, entry))
}

fn has_words(name: &str, words: &str) -> bool {
    let is_in_word = |letter: char| letter.is_alphanumeric() || ['-', '_', '/'].contains(&letter);
    name.match_indices(words)
        .any(|(start, _)| !name[..start].ends_with(is_in_word) && !name[start + words.len()..].starts_with(is_in_word))
}

#[test]
fn only_an_unreleased_entry_of_a_lost_name_excuses_it() {
    let changelog = "# Changelog\n\n## Unreleased\n\n### Steps\n\n- `Peek` and `fleetctl queue add\n  --sheet` are gone.\n\
                     - `fleetctl queue add` is faster, also with `--data`.\n\n## 0.5.0\n\n- `Poke` is new.\n";
    let current = ["command fleetctl queue add", "flag fleetctl state set --data", "field v1.PeekRequest.id = 1 bytes"];
    let breaks = announced(changelog, &current.map(str::to_owned).into());

    for (name, expected) in [
        ("call v1.Fleet.Peek(v1.PeekRequest) v1.Job", true),
        ("field v1.PeekResponse.job = 1 v1.Job", true),
        ("flag fleetctl queue add --sheet", true),
        ("flag fleetctl queue add --sheet-name", false),
        ("flag fleetctl queue add --data", false),
        ("field v1.PeekRequest.site = 2 string", false),
        ("call v1.Fleet.Poke(v1.PokeRequest) v1.Job", false),
    ] {
        assert_eq!(is_excused(name, &breaks), expected, "{name}");
    }
}
