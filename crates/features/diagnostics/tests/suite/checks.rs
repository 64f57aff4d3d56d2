//! The comparison of nodes, and its check in `doctor`.

use fleet_checks::doctor::operations::equal_settings;
use fleet_diagnostics::comparison::differences;

use crate::parse;

#[test]
fn comparison_finds_differences_in_hidden_values() {
    let node = |name: &str, secret: &str, slots: &str| {
        let text = format!("node: {{name: {name}}}\noidc: {{client-secret: {secret}}}\nrobot: {{slots: {slots}}}");
        (name.to_owned(), parse(&text, &[]).with_defaults().entries())
    };
    let found = differences(&[node("a", "one", "4"), node("b", "two", "'4'"), node("c", "one", "4")]);
    assert_eq!(found.iter().map(|difference| &difference.key).collect::<Vec<_>>(), ["oidc.client-secret"]);
    let variants: Vec<_> =
        found[0].variants.iter().map(|one| format!("{} {}", one.value, one.nodes.join(","))).collect();
    assert_eq!(variants, ["\"(hidden)\" a,c", "\"(hidden)\" b"]);
    assert_eq!(equal_settings(&found).verdict.as_str(), "warn");
    assert_eq!(equal_settings(&differences(&[node("a", "one", "4"), node("b", "one", "5")])).verdict.as_str(), "ok");
}

#[test]
fn key_that_an_old_node_lacks_differs_only_if_it_is_set() {
    for (text, expected) in [("robot: {slots: 4}", 0), ("sites: {hub: false}", 1)] {
        let new = parse(text, &[]).with_defaults().entries();
        let mut old = new.clone();
        old.retain(|entry| entry.key != "sites.hub");
        assert_eq!(old.len() + 1, new.len());
        assert_eq!(differences(&[("new".to_owned(), new), ("old".to_owned(), old)]).len(), expected, "{text}");
    }
}
