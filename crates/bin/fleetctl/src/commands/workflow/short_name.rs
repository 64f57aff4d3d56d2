//! Finds a deployed workflow by its name without the namespace.

use std::collections::BTreeSet;
use std::path::Path;

use fleet_core::error::chain;
use fleet_core::{Error, ErrorKind};
use fleet_operations::workflows::{self, List};
use fleet_workflow::dsl::suggest::suggestion;

use crate::error::invalid;
use crate::render;
use crate::session::Session;

/// Whether `given` has the form `NAME` or `NAME:VERSION`. The name of a file usually has a dot.
pub(super) fn is_one(given: &str) -> bool {
    let name = name_in(given);
    !name.is_empty() && name.chars().all(|character| character.is_ascii_alphanumeric() || character == '-')
}

fn name_in(given: &str) -> &str {
    given.split_once(':').map_or(given, |(name, _)| name)
}

/// `given` with its namespace, if only one has a workflow of this name.
pub(super) async fn complete(session: &Session, given: &str) -> Result<String, Error> {
    let missing = |rest: &str| Error::new(ErrorKind::NotFound, format!("there is no file `{given}`{rest}"));
    // The deployed workflow may be older than the file that the person means.
    let files = ["yaml", "yml", "json"].map(|extension| format!("{given}.{extension}"));
    if let Some(file) = files.iter().find(|file| Path::new(file).exists()) {
        return Err(
            missing("").with_next_step(format!("Name the file {file}, or a deployed workflow as NAMESPACE/NAME."))
        );
    }
    let all = session.run(workflows::LIST, None, List::default()).await.map_err(|error| {
        missing(&format!(", and the deployed workflows are unknown: {}", chain(&error)))
            .with_next_step("Check the path, or name a deployed workflow as NAMESPACE/NAME.")
    })?;
    let namespaces_of = |name: &str| {
        let named = all.workflows.iter().filter(|one| one.name == name);
        Vec::from_iter(named.map(|one| one.namespace.as_str()).collect::<BTreeSet<_>>())
    };
    let listed = |namespaces: &[&str], name: &str| {
        namespaces.iter().map(|namespace| format!("`{namespace}/{name}`")).collect::<Vec<_>>().join(" or ")
    };
    match namespaces_of(name_in(given)).as_slice() {
        [namespace] => {
            render::say(&format!("Using the deployed workflow {namespace}/{given}."));
            Ok(format!("{namespace}/{given}"))
        }
        [] => {
            let next_step = match suggestion(name_in(given), all.workflows.iter().map(|one| one.name.as_str())) {
                Some(close) => format!("Did you mean {}?", listed(&namespaces_of(close), close)),
                None => "Check the path, or run `fleetctl workflow list` for the names.".to_owned(),
            };
            Err(missing(", and no deployed workflow of this name").with_next_step(next_step))
        }
        several => Err(invalid(format!("{} namespaces have a workflow `{given}`", several.len()))
            .with_next_step(format!("Name one of them: {}.", listed(several, given)))),
    }
}
