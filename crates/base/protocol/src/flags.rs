//! Rewrites an error for callers without a command line. Pure.
//!
//! A node names a parameter by its flag, because `fleetctl` of every release prints a message as it arrives. REST, MCP and the
//! web UI get the name of the parameter instead. Advice that is a whole command stays as it is.

use fleet_core::Error;

/// The flags that nodes name, and their parameters.
#[rustfmt::skip]
pub const PARAMETERS: &[(&str, &str)] = &[
    ("site", "site"), ("force", "force"), ("note", "note"), ("override", "override"), ("cron", "cron"),
    // Queues
    ("key", "key"), ("namespaces", "namespaces"), ("retries", "retries"), ("workflow", "workflow"),
    ("per-key", "perKey"), ("hold-key", "holdKey"), ("replace-failed", "replaceFailed"),
    // Schedules
    ("follow-latest", "followLatest"), ("discard", "discard"),
    // Retries
    ("again", "again"), ("keep", "keep"), ("input", "input"), ("from-beginning", "fromBeginning"),
    ("from", "from"), ("workflow-version", "workflowVersion"),
    // Services
    ("take-over", "takeOver"), ("forget-volumes", "forgetVolumes"),
    // Connections
    ("replace", "replace"),
    // Grants
    ("to", "to"), ("to-site", "toSite"),
    // Folders
    ("prune", "prune"), ("prune-all", "pruneAll"),
    // Graphs
    ("parent-ref", "parent"),
    // Triggers
    ("audience", "audience"), ("auth", "auth"), ("delivery-header", "deliveryHeader"), ("files", "directory"),
    ("header", "header"), ("max-body", "maxBodyBytes"), ("method", "methods"), ("pattern", "patterns"),
    ("recursive", "recursive"), ("secret", "secret"), ("shared", "shared"), ("stable", "stableMs"), ("tag", "tags"),
    ("wait", "wait"), ("public", "public"), ("sender", "sender"), ("custom-response", "customResponse"),
    ("keep-header", "keepHeaders"), ("mail", "mail"), ("folder", "folder"), ("check-every", "checkEveryMs"),
    ("look-back", "lookBackMs"), ("poll", "poll"), ("item-key", "itemKey"), ("remember", "rememberMs"),
    ("include-existing", "includeExisting"), ("cooldown", "cooldownMs"), ("partial", "partial"), ("per-hour", "perHour"),
];

/// Phrases about flags without a parameter, and their replacements. They serve errors without
/// [`Error::next_step_without_flags`], such as those from a node of release 0.5.0.
const PHRASES: &[(&str, &str)] = &[
    (", given with `--endpoint`", ""),
    (", with `--endpoint`", ""),
    (" with `--endpoint`", ""),
    ("Use `--passphrase-file FILE`, or set", "Set"),
    ("`--passphrase-file FILE` or ", ""),
    (" `--no-encrypt` creates a backup without keys.", ""),
];

/// `error` with the names of parameters in place of flags.
pub fn without_flags(mut error: Error) -> Error {
    error.message = rewritten(&error.message);
    let next_step = error.next_step.as_deref().map(|own| error.next_step_without_flags().unwrap_or(own));
    error.next_step = next_step.map(rewritten);
    error
}

/// `text` with the names of parameters in place of flags.
pub fn rewritten(text: &str) -> String {
    let text = PHRASES.iter().fold(text.to_owned(), |text, (phrase, replacement)| text.replace(phrase, replacement));
    let parts: Vec<String> = text.split('`').map(|part| parameter(part).unwrap_or_else(|| part.to_owned())).collect();
    parts.join("`")
}

/// The parameter for `code` such as `--site plant`, with its value unless that is a placeholder.
fn parameter(code: &str) -> Option<String> {
    let code = code.strip_prefix("--")?;
    let (flag, value) = code.split_once(' ').unwrap_or((code, ""));
    let (_, name) = PARAMETERS.iter().find(|(known, _)| *known == flag)?;
    let is_placeholder = value.bytes().all(|byte| byte.is_ascii_uppercase());
    Some(if is_placeholder { (*name).to_owned() } else { format!("{name}: {value}") })
}

#[cfg(test)]
mod tests {
    use std::fs;
    use std::path::{Path, PathBuf};

    use fleet_core::ErrorKind;

    use super::*;

    /// The crates whose errors reach the callers of a node.
    const SERVERS: [&str; 9] = [
        "api/gateway",
        "api/listener",
        "api/operations",
        "cluster",
        "language/workflow/src/machine",
        "node",
        "features",
        "site",
        "work/job-runtime",
    ];
    /// The flags of `fleetd` that its messages name.
    const OF_FLEETD: [&str; 6] = ["config", "data-dir", "dev", "name", "site", "token"];

    #[test]
    fn flags_become_parameters_and_commands_stay() {
        for (text, expected) in [
            ("`--max-body` is a setting of webhooks", "`maxBodyBytes` is a setting of webhooks"),
            ("use `--from failed-task`, or name the loop", "use `from: failed-task`, or name the loop"),
            ("Add `--site plant`.", "Add `site: plant`."),
            ("Run `fleetctl node list`; add `--site SITE`.", "Run `fleetctl node list`; add `site`."),
            ("Call a node there, with `--endpoint`: a:7000.", "Call a node there: a:7000."),
            ("Run `fleetctl job cancel --queue q --site s`.", "Run `fleetctl job cancel --queue q --site s`."),
            ("queue `--odd` does not exist", "queue `--odd` does not exist"),
        ] {
            let error = without_flags(Error::new(ErrorKind::InvalidInput, text).with_next_step(text));
            assert_eq!((error.message.as_str(), error.next_step.as_deref()), (expected, Some(expected)));
        }
    }

    /// The source files below `path`, without tests. `archives` also runs in `fleetctl`, and reads its flags.
    fn sources(path: PathBuf) -> Vec<PathBuf> {
        let name = path.file_stem().expect("it has a name").to_string_lossy().into_owned();
        if name.ends_with("tests") || name == "archives" {
            return Vec::new();
        }
        if !path.is_dir() {
            return Vec::from_iter(path.extension().is_some_and(|extension| extension == "rs").then_some(path));
        }
        let entries = fs::read_dir(path).expect("it is readable");
        entries.flat_map(|entry| sources(entry.expect("it is readable").path())).collect()
    }

    /// The flags that the texts in `source` still name after the rewriting, outside whole commands.
    fn flags_left(source: &str) -> Vec<String> {
        let lines = source.lines().map(str::trim_start).take_while(|line| *line != "mod tests {");
        let code = lines.filter(|line| !line.starts_with("//")).collect::<Vec<_>>().join("\n").replace("\\\n", "");
        let code = rewritten(&code);
        let parts = code.split('`').filter(|part| !part.starts_with("fleetctl ") && !part.starts_with("fleetd "));
        let flags = parts.flat_map(|part| part.split(' ')).filter_map(|word| word.strip_prefix("--"));
        let names = flags.filter_map(|flag| flag.split(['.', ',', '"', ')', '\n']).next());
        names.filter(|name| !name.is_empty() && !OF_FLEETD.contains(name)).map(str::to_owned).collect()
    }

    #[test]
    fn every_flag_that_a_node_names_is_rewritten() {
        assert_eq!(flags_left("\"Add `--new`, `--{flag}` or --bare.\""), ["new", "{flag}", "bare"]);
        let crates = Path::new(env!("CARGO_MANIFEST_DIR")).join("../..");
        for folder in SERVERS {
            let files = sources(crates.join(folder));
            assert!(!files.is_empty(), "{folder}");
            for file in files {
                let left = flags_left(&fs::read_to_string(&file).unwrap());
                assert!(left.is_empty(), "{}: add {left:?} to `PARAMETERS`, or name a whole command", file.display());
            }
        }
    }
}
