//! `call` of a function: resolves the name to a function of the workflow, a catalog or a file. Pure.

use serde_json::{Map, Value};

use crate::dsl::document::is_semantic_version;
use crate::dsl::feature::Feature;
use crate::dsl::reader::{Component, Place, Reader};
use crate::dsl::run::LATEST;
use crate::dsl::task::NAME_BYTES_MAX;

/// A call of a function.
#[derive(Clone, Debug, PartialEq)]
pub struct FunctionCall {
    /// A name in `use.functions`, `name:version@catalog`, or a URL.
    pub function: String,
    /// Its arguments; if absent, the function receives the task's input.
    pub arguments: Option<Map<String, Value>>,
}

/// The location of a function.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Whereabouts<'a> {
    /// In `use.functions`, under this name.
    Own(&'a str),
    /// In the fleet's catalog, as a workflow.
    Fleet {
        /// Its name.
        name: &'a str,
        /// Its version, or `latest`.
        version: &'a str,
    },
    /// In a catalog of `use.catalogs`.
    Catalog {
        /// The catalog's name there.
        catalog: &'a str,
        /// The function's name.
        name: &'a str,
        /// Its version.
        version: &'a str,
    },
    /// In the file at this URL.
    File(&'a str),
}

/// The name of the fleet's own catalog.
const FLEET_CATALOG: &str = "default";

impl FunctionCall {
    /// The location of the function.
    pub fn whereabouts(&self) -> Whereabouts<'_> {
        whereabouts(&self.function)
    }
}

fn whereabouts(function: &str) -> Whereabouts<'_> {
    if function.contains("://") {
        return Whereabouts::File(function);
    }
    let Some((function, catalog)) = function.rsplit_once('@') else { return Whereabouts::Own(function) };
    let (name, version) = function.split_once(':').unwrap_or((function, ""));
    match catalog {
        FLEET_CATALOG => Whereabouts::Fleet { name, version },
        _ => Whereabouts::Catalog { catalog, name, version },
    }
}

/// Checks the name of a function and records what the call requires.
pub(super) fn check(place: &Place<'_>, function: &str, reader: &mut Reader) {
    let version = match whereabouts(function) {
        Whereabouts::Own(name) => return reader.reference(Component::Function, place, name),
        Whereabouts::File(_) => None,
        Whereabouts::Fleet { version, .. } => Some(version).filter(|version| *version != LATEST),
        Whereabouts::Catalog { catalog, version, .. } => {
            reader.reference(Component::Catalog, place, catalog);
            Some(version)
        }
    };
    reader.requires_interpreter(Feature::ExternalFunctions);
    if function.len() > NAME_BYTES_MAX {
        reader.problem(place, format!("a function name or URL must not exceed {NAME_BYTES_MAX} bytes"));
    }
    if version.is_some_and(|version| !is_semantic_version(version)) {
        let message = format!("`{function}` has no valid version; write it like `name:1.0.0@catalog`");
        reader.problem(place, message);
    }
}

/// The URL of a function's file in the catalog at `endpoint`.
pub fn in_catalog(endpoint: &str, name: &str, version: &str) -> String {
    let root = endpoint.trim_end_matches('/');
    raw(&format!("{root}/functions/{name}/{version}/function.yaml"))
}

/// Converts the URL of a GitHub or GitLab page that shows a file to the URL of the file itself.
pub fn raw(address: &str) -> String {
    if let Some(path) = address.strip_prefix("https://github.com/") {
        let mut parts = path.splitn(4, '/');
        if let (Some(owner), Some(repository), Some("tree" | "blob"), Some(rest)) =
            (parts.next(), parts.next(), parts.next(), parts.next())
        {
            return format!("https://raw.githubusercontent.com/{owner}/{repository}/{rest}");
        }
    }
    // GitLab runs on hosts of any name, but only its URLs contain `/-/`.
    for page in ["/-/tree/", "/-/blob/"] {
        if let Some((project, rest)) = address.split_once(page) {
            return format!("{project}/-/raw/{rest}");
        }
    }
    address.to_owned()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn function_names_resolve_to_their_location() {
        for (function, expected) in [
            ("log", Whereabouts::Own("log")),
            ("log:1.0.0@default", Whereabouts::Fleet { name: "log", version: "1.0.0" }),
            ("log:1.0.0@ours", Whereabouts::Catalog { catalog: "ours", name: "log", version: "1.0.0" }),
            ("https://a@h/f.yaml", Whereabouts::File("https://a@h/f.yaml")),
        ] {
            assert_eq!(whereabouts(function), expected);
        }
    }

    #[test]
    fn github_and_gitlab_pages_resolve_to_raw_files() {
        for (endpoint, expected) in [
            ("https://h/c/", "https://h/c/functions/log/1.0.0/function.yaml"),
            ("file:///srv/c", "file:///srv/c/functions/log/1.0.0/function.yaml"),
            (
                "https://github.com/o/r/tree/main/sub",
                "https://raw.githubusercontent.com/o/r/main/sub/functions/log/1.0.0/function.yaml",
            ),
            (
                "https://github.com/o/r/tree/main",
                "https://raw.githubusercontent.com/o/r/main/functions/log/1.0.0/function.yaml",
            ),
            ("https://git.h/g/p/-/tree/v1", "https://git.h/g/p/-/raw/v1/functions/log/1.0.0/function.yaml"),
        ] {
            assert_eq!(in_catalog(endpoint, "log", "1.0.0"), expected);
        }
        assert_eq!(raw("https://github.com/o/r/blob/v1/f.yaml"), "https://raw.githubusercontent.com/o/r/v1/f.yaml");
        assert_eq!(raw("https://github.com/o/r"), "https://github.com/o/r");
    }
}
