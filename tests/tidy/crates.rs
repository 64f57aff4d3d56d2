//! The rules for crates: their edges, layers, manifests and locked versions.

use std::collections::{BTreeMap, BTreeSet};

use crate::edges::{EDGES, FEATURE_EDGES, TECHNOLOGIES};
use crate::{LAYERS, crates, folder, read, report, root};

/// Names under `[section]` of a manifest.
fn dependencies(manifest: &str, section: &str) -> BTreeSet<String> {
    let mut inside = false;
    let mut names = BTreeSet::new();
    for line in manifest.lines() {
        if line.starts_with('[') {
            inside = line.trim() == format!("[{section}]");
        } else if inside && let Some((name, _)) = line.split_once(['.', '=', ' ']) {
            names.insert(name.trim().to_owned());
        }
    }
    names
}

#[test]
fn crates_use_only_whom_they_may() {
    let mut problems = Vec::new();
    for (name, allowed) in EDGES {
        let used = dependencies(&read(&folder(name).join("Cargo.toml")), "dependencies");
        let features = FEATURE_EDGES.iter().find(|(feature, _)| feature == name).map_or(&[][..], |(_, used)| used);
        for ours in used.iter().filter_map(|used| used.strip_prefix("fleet-")) {
            if ours != "os" && !allowed.contains(&ours) && !features.contains(&ours) {
                problems.push(format!("fleet-{ours} may not be used by {name}"));
            }
        }
    }
    let listed: BTreeSet<&str> = EDGES.iter().map(|(name, _)| *name).collect();
    for folder in crates() {
        let name = folder.file_name().expect("it has a name").to_string_lossy().into_owned();
        if !listed.contains(name.as_str()) {
            problems.push(format!("crate {name} has no row in EDGES"));
        }
    }
    report("an edge between crates that the architecture does not have", problems);
}

#[test]
fn model_uses_no_runtime() {
    let used = dependencies(&read(&folder("model").join("Cargo.toml")), "dependencies");
    assert!(used.contains("fleet-store") && !used.contains("tokio"), "{used:?}");
}

/// Log filters match the beginning of a name, so the lines of such a crate would be treated as those of a special log.
#[test]
fn no_crate_is_named_like_a_special_log() {
    let is_taken = |name: &&str| ["access", "audit"].iter().any(|log| name.starts_with(log));
    let problems = EDGES.iter().map(|(name, _)| *name).filter(is_taken).map(str::to_owned).collect();
    report("`fleet_access` and `fleet_audit` are the targets of logs", problems);
}

/// The position of a crate's layer in [`LAYERS`].
fn layer(name: &str) -> usize {
    let folder = folder(name);
    LAYERS.iter().position(|layer| folder.starts_with(root().join("crates").join(layer))).expect("it is in a layer")
}

#[test]
fn no_crate_may_use_a_higher_layer() {
    let mut problems = Vec::new();
    for (name, allowed) in EDGES {
        for higher in allowed.iter().filter(|used| layer(used) > layer(name)) {
            problems.push(format!(
                "{name} in `{}` may use {higher} in `{}`",
                LAYERS[layer(name)],
                LAYERS[layer(higher)]
            ));
        }
    }
    report("EDGES contradicts the order of the layers; move a crate, or invert the dependency", problems);
}

#[test]
fn technologies_have_owners() {
    let mut problems = Vec::new();
    for (name, _) in EDGES.iter().filter(|(name, _)| *name != "features") {
        let used = dependencies(&read(&folder(name).join("Cargo.toml")), "dependencies");
        for (technology, owners) in TECHNOLOGIES {
            if used.contains(*technology) && !owners.contains(name) {
                problems.push(format!("{name} names {technology}, which belongs to {}", owners.join(", ")));
            }
        }
    }
    report("a crate names a technology it does not own", problems);
}

#[test]
fn versions_stand_in_the_workspace_only() {
    let mut problems = Vec::new();
    for (name, _) in EDGES {
        let manifest = read(&folder(name).join("Cargo.toml"));
        for (number, line) in manifest.lines().enumerate() {
            let is_package_field =
                ["version.workspace", "rust-version.workspace"].iter().any(|field| line.starts_with(field));
            if line.contains("version = \"")
                || (line.contains("= \"")
                    && line.trim_start().starts_with(|c: char| c.is_ascii_lowercase())
                    && line.contains('.')
                    && !is_package_field
                    && !["build =", "name =", "path ="].iter().any(|field| line.contains(field)))
            {
                problems.push(format!("{name}/Cargo.toml:{}: {line}", number + 1));
            }
        }
    }
    report("versions belong into [workspace.dependencies]", problems);
}

#[test]
fn only_the_crate_for_windows_may_be_unsafe() {
    let has_own_lints = |name: &&str| !read(&folder(name).join("Cargo.toml")).contains("[lints]\nworkspace = true");
    let exempt: Vec<&str> = EDGES.iter().map(|(name, _)| *name).filter(has_own_lints).collect();
    assert_eq!(exempt, ["windows", "features"]);
    assert!(read(&folder("features").join("src/lib.rs")).contains("#![forbid(unsafe_code)]"));
    assert!(read(&root().join("Cargo.toml")).contains("unsafe_code = \"forbid\""));
}

/// See the crate `features`.
#[test]
fn one_crate_is_tested_with_the_features_of_all() {
    let (common, mut problems) = (read(&folder("features").join("Cargo.toml")), Vec::new());
    for folder in crates().into_iter().chain([root().to_owned()]).filter(|folder| !folder.ends_with("features")) {
        let (manifest, place) = (read(&folder.join("Cargo.toml")), folder.display());
        if !dependencies(&manifest, "dev-dependencies").contains("fleet-features") {
            problems.push(format!("{place} needs `fleet-features` in [dev-dependencies]"));
        }
        let sections = [("dependencies", ""), ("dev-dependencies", ""), ("build-dependencies", "build-")];
        for (section, kind) in sections {
            let listed = dependencies(&common, &format!("{kind}dependencies"));
            for name in dependencies(&manifest, section)
                .iter()
                .filter(|name| !name.starts_with(['#']) && !name.starts_with("fleet-"))
            {
                let line = manifest
                    .lines()
                    .rfind(|line| line.starts_with(&format!("{name} = {{ workspace")))
                    .unwrap_or_default();
                if line.contains("features") {
                    problems.push(format!("{place}: the features of {name} belong into [workspace.dependencies]"));
                } else if !listed.contains(name) && !line.contains("optional") {
                    problems.push(format!("{place} uses {name}, which the crate `features` does not list"));
                }
            }
        }
    }
    report("`cargo test -p` would compile dependencies again", problems);
}

#[test]
fn one_tls_provider_one_prost_one_tonic() {
    let lock = read(&root().join("Cargo.lock"));
    let mut versions: BTreeMap<&str, usize> = BTreeMap::new();
    for line in lock.lines() {
        if let Some(name) = line.strip_prefix("name = ") {
            *versions.entry(name.trim_matches('"')).or_default() += 1;
        }
    }
    let mut problems = Vec::new();
    for single in ["prost", "tonic", "rustls", "tokio", "hyper"] {
        if versions.get(single).copied() != Some(1) {
            problems.push(format!("{single} is in the lock file {:?} times", versions.get(single)));
        }
    }
    if versions.contains_key("openssl") {
        problems.push("openssl is in the lock file".to_owned());
    }
    report("the lock file has what it must not have", problems);
}
