//! The repository's own rules as tests: what stands at the top, crate edges, which crate names which technology,
//! sizes, module docs, bounded queues. `docs/internals/architecture.md` says why the rules are as they are.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::{Path, PathBuf};

/// For each crate: which crates of ours it may use outside of tests.
const EDGES: &[(&str, &[&str])] = &[
    ("core", &[]),
    ("journal", &["core"]),
    ("contracts", &["core", "journal"]),
    ("workflow", &["core", "journal", "contracts"]),
    ("effect-api", &["core", "journal"]),
    ("tables", &[]),
    ("smtp", &[]),
    ("tool-api", &[]),
    ("tool-server", &["tables", "tool-api"]),
    ("fleet-tools", &["smtp", "tables", "tool-server"]),
    ("import", &["core", "workflow", "schedule"]),
    ("batch", &["core", "tables", "workflow", "import"]),
    ("code", &["core", "workflow"]),
    ("effects", &["core", "workflow", "code", "effect-api", "tool-api"]),
    ("store", &["core", "journal", "contracts"]),
    ("membership", &["core"]),
    ("replication", &["core", "store"]),
    ("protocol", &["core"]),
    ("schedule", &["core"]),
    ("node", &["core", "journal", "workflow", "effect-api", "store", "membership", "replication", "schedule"]),
    ("trust", &["core", "protocol", "store"]),
    ("http-server", &["core", "protocol", "operations", "journal"]),
    ("listener", &["core", "protocol", "trust", "http-server"]),
    ("operations", &["core", "contracts", "protocol", "schedule"]),
    ("rest", &["core", "contracts", "protocol", "operations", "http-server", "tool-api", "schedule"]),
    ("diagram", &["core", "workflow"]),
    ("editor", &["core", "workflow"]),
    (
        "ui",
        &[
            "contracts",
            "core",
            "protocol",
            "operations",
            "http-server",
            "rest",
            "workflow",
            "schedule",
            "diagram",
            "editor",
            "import",
            "batch",
        ],
    ),
    ("job-runtime", &["core", "protocol", "workflow", "effects", "store", "node", "import"]),
    ("site-access", &["core", "protocol", "store", "membership", "replication", "node", "trust"]),
    ("sites", &["core", "protocol", "store", "replication", "node", "trust", "site-access"]),
    ("service-spec", &["core"]),
    ("compose", &["core", "service-spec", "workflow"]),
    ("planner", &["core", "service-spec"]),
    ("balancer", &["core", "service-spec"]),
    ("service-host", &["core", "service-spec", "balancer", "effects"]),
    ("grpc-server", SERVICES_USE),
    ("alerts", OPERATIONS_USE),
    ("archives", &["core"]),
    ("backup", BACKUP_USES),
    ("checks", &["core", "protocol", "store", "membership", "node", "trust", "site-access", "sites"]),
    ("diagnostics", OPERATIONS_USE),
    ("graphs", OPERATIONS_USE),
    ("schemas", OPERATIONS_USE),
    ("logs", OPERATIONS_USE),
    ("maintenance", OPERATIONS_USE),
    ("monitor", OPERATIONS_USE),
    ("secrets", OPERATIONS_USE),
    (
        "services",
        &[
            "core",
            "protocol",
            "store",
            "replication",
            "node",
            "trust",
            "site-access",
            "effects",
            "service-spec",
            "compose",
            "planner",
            "service-host",
        ],
    ),
    ("fleetd", FLEETD_USES),
    (
        "fleetctl",
        &[
            "contracts",
            "core",
            "protocol",
            "archives",
            "workflow",
            "effects",
            "schedule",
            "operations",
            "rest",
            "diagram",
            "editor",
            "import",
            "compose",
            "batch",
            "tool-server",
        ],
    ),
    ("features", &[]),
    ("sim", &["core"]),
    ("fixtures", &["core", "protocol", "trust"]),
];

const SERVICES_USE: &[&str] = &[
    "contracts",
    "import",
    "core",
    "schedule",
    "protocol",
    "workflow",
    "store",
    "membership",
    "replication",
    "node",
    "trust",
    "http-server",
    "operations",
    "job-runtime",
    "site-access",
    "sites",
];

/// The areas of operations know the site and the checks, but neither each other nor the services for jobs.
const OPERATIONS_USE: &[&str] = &[
    "contracts",
    "core",
    "journal",
    "protocol",
    "workflow",
    "schedule",
    "effects",
    "store",
    "replication",
    "node",
    "trust",
    "http-server",
    "site-access",
    "checks",
    "smtp",
];

/// A backup also has the files of jobs, and its verification runs a workflow.
const BACKUP_USES: &[&str] = &[
    "core",
    "protocol",
    "archives",
    "workflow",
    "schedule",
    "store",
    "replication",
    "node",
    "trust",
    "job-runtime",
    "site-access",
];

/// The daemon wires all others together.
const FLEETD_USES: &[&str] = &[
    "contracts",
    "graphs",
    "schemas",
    "compose",
    "service-host",
    "services",
    "core",
    "protocol",
    "workflow",
    "effects",
    "store",
    "membership",
    "replication",
    "node",
    "trust",
    "http-server",
    "listener",
    "operations",
    "rest",
    "job-runtime",
    "site-access",
    "sites",
    "grpc-server",
    "ui",
    "alerts",
    "archives",
    "backup",
    "checks",
    "diagnostics",
    "logs",
    "maintenance",
    "monitor",
    "secrets",
    "tool-server",
];

const GRPC_USERS: &[&str] = &[
    "graphs",
    "schemas",
    "services",
    "protocol",
    "effects",
    "trust",
    "listener",
    "site-access",
    "sites",
    "operations",
    "rest",
    "grpc-server",
    "fleetd",
    "fleetctl",
    "alerts",
    "backup",
    "checks",
    "diagnostics",
    "logs",
    "maintenance",
    "monitor",
    "secrets",
];

/// For each technology: the only crates that may depend on it outside of tests.
const TECHNOLOGIES: &[(&str, &[&str])] = &[
    ("jaq-core", &["workflow"]),
    ("jaq-json", &["workflow"]),
    ("jaq-std", &["workflow"]),
    ("saphyr-parser", &["workflow"]),
    ("jsonc-parser", &["workflow"]),
    ("jsonschema", &["workflow", "batch", "operations", "schemas"]),
    ("redb", &["store"]),
    ("foca", &["membership"]),
    ("openraft", &["replication"]),
    ("miniz_oxide", &["node"]),
    ("flate2", &["fleetctl", "operations", "grpc-server", "tool-server", "logs", "backup", "fleet-tools"]),
    ("reqwest", &["effects", "archives", "logs", "alerts", "secrets", "backup", "fleetd", "fleet-tools"]),
    ("rumqttc", &["effects"]),
    ("tokio-tungstenite", &["effects", "rest", "fleet-tools"]),
    ("prost", &["protocol", "grpc-server"]),
    ("prost-reflect", &["effects"]),
    ("tonic", GRPC_USERS),
    ("ractor", &["node"]),
    ("ractor_cluster", &["node"]),
    ("axum", &["http-server", "listener", "rest", "ui", "grpc-server", "fleetd", "fleet-tools"]),
    ("maud", &["ui"]),
    ("metrics-exporter-prometheus", &["http-server", "fleetd"]),
    ("tracing-subscriber", &["logs", "fleetd", "fleetctl"]),
    ("rcgen", &["trust"]),
    ("clap", &["fleetd", "fleetctl", "fleet-tools"]),
    ("comfy-table", &["fleetd", "fleetctl"]),
];

/// What may show at the top of the repository.
const TOP_LEVEL: &[&str] = &[
    "Cargo.lock",
    "Cargo.toml",
    "LICENSE",
    "README.md",
    "benches",
    "config",
    "crates",
    "deploy",
    "docs",
    "proto",
    "target",
    "tests",
];

const FILE_LINES_MAX: usize = 800;
const FILE_LINES_P90_MAX: usize = 400;
const FILE_LINES_MEDIAN_MAX: usize = 200;
const FUNCTION_LINES_MAX: usize = 70;
const CORE_LINES_MAX: usize = 1_500;

fn root() -> &'static Path {
    Path::new(env!("CARGO_MANIFEST_DIR"))
}

/// The folders in `crates`, from the lowest layer to the highest. Each holds crates, except `node`, which is one.
const LAYERS: [&str; 11] =
    ["base", "language", "cluster", "node", "site", "work", "services", "api", "ops", "bin", "testing"];

/// The folders of all crates.
fn crates() -> Vec<PathBuf> {
    let is_crate = |folder: &PathBuf| folder.join("Cargo.toml").exists();
    let layers = LAYERS.iter().map(|layer| root().join("crates").join(layer));
    let inside =
        |layer: PathBuf| fs::read_dir(&layer).into_iter().flatten().flatten().map(|entry| entry.path()).chain([layer]);
    layers.flat_map(inside).filter(is_crate).collect()
}

fn folder(name: &str) -> PathBuf {
    crates().into_iter().find(|folder| folder.ends_with(name)).unwrap_or_else(|| panic!("crate {name} does not exist"))
}

fn read(path: &Path) -> String {
    fs::read_to_string(path).unwrap_or_else(|error| panic!("read {}: {error}", path.display()))
}

fn rust_files(under: &Path) -> Vec<PathBuf> {
    files(under, "rs")
}

fn files(under: &Path, extension: &str) -> Vec<PathBuf> {
    let mut found = Vec::new();
    let mut folders = vec![under.to_path_buf()];
    while let Some(folder) = folders.pop() {
        let Ok(entries) = fs::read_dir(&folder) else { continue };
        for path in entries.flatten().map(|entry| entry.path()) {
            if path.is_dir() && path.file_name().is_some_and(|name| name != "target") {
                folders.push(path);
            } else if path.extension().is_some_and(|own| own == extension) {
                found.push(path);
            }
        }
    }
    found.sort();
    found
}

fn production_files() -> Vec<PathBuf> {
    EDGES
        .iter()
        .flat_map(|(name, _)| rust_files(&folder(name).join("src")))
        .filter(|path| !is_test_file(path))
        .collect()
}

/// Whether `path` is a test module that outgrew its file: `tests.rs`, `x_tests.rs`, or anything under a folder `tests`; or
/// belongs to the crate `fixtures`, which only tests use.
fn is_test_file(path: &Path) -> bool {
    let stem = path.file_stem().unwrap_or_default().to_string_lossy();
    stem == "tests" || stem.ends_with("_tests") || path.iter().any(|part| part == "tests" || part == "fixtures")
}

/// The lines of production code in a file, each with its number. Blank lines, comments and items for tests are left out, so
/// that no limit discourages them.
fn production_lines(text: &str) -> Vec<(usize, &str)> {
    let mut numbered = (1..).zip(text.lines());
    let mut lines = Vec::new();
    while let Some((number, line)) = numbered.next() {
        if line.trim() == "#[cfg(test)]" {
            let indent = &line[..line.len() - line.trim_start().len()];
            skip_item(&mut numbered, indent);
        } else if !line.trim().is_empty() && !line.trim_start().starts_with("//") {
            lines.push((number, line));
        }
    }
    lines
}

/// Passes by the item that comes next, whose first line has this `indent`: to its semicolon or its closing brace.
fn skip_item<'a>(numbered: &mut impl Iterator<Item = (usize, &'a str)>, indent: &str) {
    let head = numbered.find(|(_, line)| !line.trim().starts_with("#[") && line.ends_with([';', '{', '}']));
    if head.is_some_and(|(_, line)| line.ends_with('{')) {
        let closing = [format!("{indent}}}"), format!("{indent}}};")];
        numbered.find(|(_, line)| closing.iter().any(|closing| closing == line));
    }
}

#[test]
fn what_stands_after_a_test_module_is_seen() {
    let text = "mod a;\n#[cfg(test)]\nmod a_tests;\nmod b;\n\n#[cfg(test)]\n#[path = \"c.rs\"]\nmod c {\n    fn d() {}\n}\n\
                fn e() {\n    f();\n}\nimpl G {\n    #[cfg(test)]\n    fn h() {\n        i();\n    }\n}";
    let expected =
        [(1, "mod a;"), (4, "mod b;"), (11, "fn e() {"), (12, "    f();"), (13, "}"), (14, "impl G {"), (19, "}")];
    assert_eq!(production_lines(text), expected);
    assert_eq!(functions(text), [(11, "e".to_owned(), 3)]);
}

#[test]
fn blank_lines_and_comments_are_not_counted() {
    let text = "//! A module.\n\n/// A function.\nfn a() {\n    b(); // Why.\n    \n    // Why.\n    c();\n}";
    assert_eq!(production_lines(text), [(4, "fn a() {"), (5, "    b(); // Why."), (8, "    c();"), (9, "}")]);
    assert_eq!(functions(text), [(4, "a".to_owned(), 4)]);
}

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

fn report(rule: &str, problems: Vec<String>) {
    assert!(problems.is_empty(), "{rule}:\n  {}\n", problems.join("\n  "));
}

#[test]
fn nothing_else_stands_at_the_top() {
    let problems = fs::read_dir(root())
        .expect("the root is readable")
        .flatten()
        .map(|entry| entry.file_name().to_string_lossy().into_owned())
        .filter(|name| !name.starts_with('.') && !TOP_LEVEL.contains(&name.as_str()))
        .collect();
    report("only the mandated entries may stand at the top of the repository", problems);
}

#[test]
fn crates_use_only_whom_they_may() {
    let mut problems = Vec::new();
    for (name, allowed) in EDGES {
        let used = dependencies(&read(&folder(name).join("Cargo.toml")), "dependencies");
        for ours in used.iter().filter_map(|used| used.strip_prefix("fleet-")) {
            if !allowed.contains(&ours) {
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
fn files_stay_readable() {
    let mut lengths: Vec<(usize, PathBuf)> =
        production_files().into_iter().map(|path| (production_lines(&read(&path)).len(), path)).collect();
    lengths.sort();
    let mut problems: Vec<String> = lengths
        .iter()
        .filter(|(lines, _)| *lines > FILE_LINES_MAX)
        .map(|(lines, path)| format!("{} has {lines} lines, the bound is {FILE_LINES_MAX}", path.display()))
        .collect();
    let at = |share: usize| lengths[(lengths.len() - 1) * share / 100].0;
    if at(50) > FILE_LINES_MEDIAN_MAX {
        problems.push(format!("the median file has {} lines, the bound is {FILE_LINES_MEDIAN_MAX}", at(50)));
    }
    if at(90) > FILE_LINES_P90_MAX {
        problems.push(format!("nine in ten files have up to {} lines, the bound is {FILE_LINES_P90_MAX}", at(90)));
    }
    let core: usize =
        rust_files(&root().join("crates/base/core/src")).iter().map(|path| production_lines(&read(path)).len()).sum();
    if core > CORE_LINES_MAX {
        problems.push(format!(
            "fleet-core has {core} lines, the bound is {CORE_LINES_MAX}: it is a foundation, not a drawer"
        ));
    }
    report("a file is longer than a reader should have to hold", problems);
}

/// Every function of `text` as (line, name, lines): from its `fn` to the closing brace of the same indentation.
fn functions(text: &str) -> Vec<(usize, String, usize)> {
    let lines = production_lines(text);
    let mut found = Vec::new();
    for (position, (number, line)) in lines.iter().enumerate() {
        let code = line.trim_start();
        let Some(after) = code.find("fn ").filter(|at| code[..*at].split_whitespace().all(is_function_qualifier))
        else {
            continue;
        };
        let name: String = code[after + 3..].chars().take_while(|c| c.is_alphanumeric() || *c == '_').collect();
        let indent = line.len() - code.len();
        let closing = format!("{}}}", " ".repeat(indent));
        let mut rest = lines[position..].iter().map(|(_, line)| *line);
        let signature_end = rest.clone().map(str::trim_end).find(|line| line.ends_with(['{', '}', ';']));
        if signature_end.is_none_or(|line| !line.ends_with('{')) {
            continue;
        }
        if let Some(length) = rest.position(|line| line == closing) {
            found.push((*number, name, length + 1));
        }
    }
    found
}

fn is_function_qualifier(word: &str) -> bool {
    ["pub", "pub(crate)", "pub(super)", "const", "async", "default"].contains(&word)
}

#[test]
fn functions_stay_readable() {
    let mut problems = Vec::new();
    for path in production_files() {
        for (line, name, length) in functions(&read(&path)) {
            if length > FUNCTION_LINES_MAX {
                problems.push(format!(
                    "{}:{line}: `{name}` has {length} lines, the bound is {FUNCTION_LINES_MAX}",
                    path.display()
                ));
            }
        }
    }
    report("a function is longer than a screen", problems);
}

#[test]
fn modules_say_what_they_are() {
    let problems = production_files()
        .into_iter()
        .filter(|path| !read(path).starts_with("//!"))
        .map(|path| format!("{} does not start with //!", path.display()))
        .collect();
    report("every module starts with what it is", problems);
}

/// Text that production code must not have, with what to write instead.
const BANNED: &[(&str, &str)] = &[
    ("unbounded_channel", "tokio::sync::mpsc::channel with a bound from limits.rs"),
    ("mpsc::unbounded", "a bounded channel"),
    ("mpsc::channel()", "std::sync::mpsc::sync_channel with a bound"),
    (".unwrap()", "an error that names the operation and its object"),
    (".expect(", "an error that names the operation and its object"),
    ("println!(", "a write whose failure is ignored: `println!` panics where the output is closed or full"),
    ("eprintln!(", "a write whose failure is ignored: `eprintln!` panics where the output is closed or full"),
    ("todo!(", "the work"),
    ("unimplemented!(", "the work"),
    ("::*;", "the names that are used"),
];

#[test]
fn banned_text_is_absent() {
    let mut problems = Vec::new();
    for path in production_files() {
        let text = read(&path);
        for (number, line) in production_lines(&text) {
            let code = line.split("//").next().unwrap_or_default();
            for (banned, instead) in BANNED {
                if code.contains(banned) {
                    problems.push(format!("{}:{number}: `{banned}`: use {instead}", path.display()));
                }
            }
        }
    }
    report("production code has text that is banned here", problems);
}

/// What only one operating system has. It stands in one module per crate, so that another system can follow.
const PLATFORM: &[&str] = &["os::unix", "os::linux", "signal::unix", "net::unix", "rustix::", "libc::"];

#[test]
fn systems_differ_in_one_module_per_crate() {
    let mut problems = Vec::new();
    for path in production_files() {
        if path.components().any(|part| part.as_os_str() == "platform" || part.as_os_str() == "platform.rs") {
            continue;
        }
        let text = read(&path);
        for (number, line) in production_lines(&text) {
            let code = line.split("//").next().unwrap_or_default();
            for word in PLATFORM.iter().filter(|word| code.contains(*word)) {
                problems.push(format!("{}:{number}: `{word}` belongs into the crate's platform", path.display()));
            }
        }
    }
    report("what only one operating system has stands outside of `platform`", problems);
}

#[test]
fn every_field_of_the_protocol_is_commented() {
    let mut problems = Vec::new();
    for path in files(&root().join("proto"), "proto") {
        let text = read(&path);
        let mut previous = "";
        for (number, line) in text.lines().enumerate() {
            let code = line.trim();
            let declares = code.ends_with(';') && code.contains(" = ") && !code.starts_with("syntax")
                || ["message ", "service ", "rpc ", "enum "].iter().any(|word| code.starts_with(word));
            if declares && !previous.trim().starts_with("//") {
                problems.push(format!("{}:{}: {code}", path.display(), number + 1));
            }
            previous = line;
        }
    }
    report("a declaration of the protocol has no comment", problems);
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

/// Why `line`, which follows `previous`, would let a test pass or be left out without a visible reason.
fn dishonest(previous: &str, line: &str) -> Option<&'static str> {
    let code = line.trim();
    let is_attribute = code.starts_with("#[ignore") || code.starts_with("#[cfg_attr(") && code.contains("ignore");
    if is_attribute && !["ignore = \"needs ", "ignore = \"slow: "].iter().any(|reason| code.contains(reason)) {
        return Some("the reason must start with `needs ` or `slow: `");
    }
    let prints =
        |line: &str| !line.trim().starts_with("//") && line.contains("println!(") || line.contains("stderr(),");
    let is_printed = prints(code) || prints(previous) && previous.ends_with('(');
    let text = code.split_once('"').map(|(_, text)| text.to_lowercase()).unwrap_or_default();
    if is_printed && ["skip", "not checked", "not installed"].iter().any(|words| text.contains(words)) {
        return Some("a test fails without its tool, and has `#[ignore = \"needs …\"]`");
    }
    let is_first = previous.starts_with("fn ") || previous.starts_with("async fn ");
    let returns = code.ends_with("else { return };") && code.contains("env::var");
    (is_first && returns).then_some("a test fails without its variable, and has `#[ignore = \"needs …\"]`")
}

#[test]
fn skips_and_unexplained_ignores_are_recognized() {
    for (previous, line, is_refused) in [
        ("#[test]", "#[ignore]", true),
        ("#[test]", "#[ignore = \"flaky\"]", true),
        ("#[test]", "#[cfg_attr(windows, ignore)]", true),
        ("", "return eprintln!(\"Skipped: no python3\");", true),
        ("println!(", "\"the kit is not checked\"", true),
        ("fn reads() {", "let Ok(kit) = std::env::var(KIT) else { return };", true),
        ("#[test]", "#[ignore = \"needs python3\"]", false),
        ("#[test]", "#[ignore = \"slow: a minute\"]", false),
        ("", "assert_eq!(shown[\"skipped\"], 1);", false),
    ] {
        assert_eq!(dishonest(previous, line).is_some(), is_refused, "{line}");
    }
}

#[test]
fn no_test_skips_or_is_ignored_without_a_reason() {
    let mut problems = Vec::new();
    let paths = ["crates", "tests"].into_iter().flat_map(|folder| rust_files(&root().join(folder)));
    for path in paths.filter(|path| !path.ends_with(file!())) {
        let text = read(&path);
        for ((number, line), previous) in (1..).zip(text.lines()).zip(std::iter::once("").chain(text.lines())) {
            problems.extend(dishonest(previous, line).map(|rule| format!("{}:{number}: {rule}", path.display())));
        }
    }
    report("a test can pass without checking anything, or the scripts in `.ci` cannot tell when to run it", problems);
}

/// The name of the anchor that a Markdown viewer gives to `heading`.
fn anchor(heading: &str) -> String {
    let is_kept = |character: &char| character.is_alphanumeric() || " -_".contains(*character);
    heading.trim_start_matches('#').trim().to_lowercase().chars().filter(is_kept).collect::<String>().replace(' ', "-")
}

/// The text of a page outside its blocks of code.
fn prose(page: &Path) -> String {
    read(page).split("```").step_by(2).collect()
}

#[test]
fn links_of_the_manual_lead_somewhere() {
    let pages =
        [files(&root().join("docs"), "md"), files(&root().join(".github"), "md"), vec![root().join("README.md")]];
    let (pages, mut problems, mut reached) = (pages.concat(), Vec::new(), BTreeSet::new());
    for page in &pages {
        let text = prose(page);
        let links = text.split("](").skip(1).filter_map(|rest| rest.split(')').next());
        for link in links.filter(|link| !link.contains(':')) {
            let (file, part) = link.split_once('#').unwrap_or((link, ""));
            let target = if file.is_empty() { page.clone() } else { page.with_file_name(file) };
            let has_part = || prose(&target).lines().any(|line| line.starts_with('#') && anchor(line) == part);
            match target.canonicalize() {
                Ok(real) if part.is_empty() || has_part() => reached.extend(Some(real).filter(|_| !file.is_empty())),
                _ => problems.push(format!("{}: {link}", page.display())),
            }
        }
    }
    let is_lost = |page: &&PathBuf| {
        page.starts_with(root().join("docs")) && !reached.contains(&page.canonicalize().expect("it exists"))
    };
    problems.extend(pages.iter().filter(is_lost).map(|page| format!("no page links to {}", page.display())));
    report("each link needs its file and heading, and each page a link", problems);
}

/// Whether `code` names a file or module that does not exist, from the root or in the short form of `architecture.md`.
fn is_dead_path(code: &str, crates: &[PathBuf]) -> bool {
    let is_path =
        code.bytes().all(|byte| byte.is_ascii_lowercase() || byte.is_ascii_digit() || b"/_-.".contains(&byte));
    let Some((first, rest)) = code.split_once('/').filter(|(first, _)| is_path && !first.is_empty()) else {
        return false;
    };
    let path = match crates.iter().find(|folder| folder.ends_with(first)) {
        Some(folder) => folder.join("src").join(rest),
        None if ["crates", "tests", "proto", "benches"].contains(&first) => root().join(code),
        None => return false,
    };
    !path.exists() && !path.with_extension("rs").exists()
}

#[test]
fn paths_in_the_pages_about_the_code_exist() {
    let crates = crates();
    assert!(is_dead_path("store/nothing", &crates) && !is_dead_path("store/state", &crates));
    let mut problems = Vec::new();
    for page in
        [files(&root().join("docs/internals"), "md"), vec![root().join("docs/reference/compatibility.md")]].concat()
    {
        let text = prose(&page);
        let dead = text.split('`').skip(1).step_by(2).filter(|code| is_dead_path(code, &crates));
        problems.extend(dead.map(|code| format!("{}: {code}", page.display())));
    }
    report("a page names code that has moved", problems);
}
