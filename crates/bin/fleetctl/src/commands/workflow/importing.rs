//! Imported workflows whose name and version the fleet has with another file. Versions never change, so one of them needs
//! another version or name. Pure.

use fleet_core::{Digest, Error, ErrorKind};
use fleet_operations::workflows::next_version;
use fleet_operations::workflows::views::Workflow;
use fleet_workflow::source::portable;
use serde_json::Value;

use crate::error::invalid;

/// The action for an imported workflow if the fleet has another one with its name and version.
#[derive(Clone, Copy, Debug, PartialEq, Eq, clap::ValueEnum)]
pub(crate) enum Conflict {
    /// Deploy the imported one as the next version
    Replace,
    /// Keep the deployed one
    Skip,
    /// Deploy the imported one under another name
    Rename,
}

/// The files to deploy.
#[derive(Debug)]
pub(super) struct Resolved {
    pub(super) files: Vec<Vec<u8>>,
    /// A sentence for each change.
    pub(super) notes: Vec<String>,
}

/// Resolves the conflicts between valid `files` and `deployed` workflows.
pub(super) fn resolve(files: Vec<Vec<u8>>, deployed: &[Workflow], action: Conflict) -> Result<Resolved, Error> {
    let mut resolved = Resolved { files: Vec::with_capacity(files.len()), notes: Vec::new() };
    // Names and versions that are in use: deployed, or imported before.
    let mut used: Vec<(String, String, String)> =
        deployed.iter().map(|one| (one.namespace.clone(), one.name.clone(), one.version.clone())).collect();
    for file in files {
        let parsed =
            fleet_workflow::parse_without_advice(&file).map_err(|_| invalid("an imported workflow is invalid"))?;
        let document = &parsed.workflow.document;
        let (namespace, name, version) = (&document.namespace, &document.name, &document.version);
        let digest = Some(Digest::of(&portable(file.clone())).to_string());
        let has_conflict = deployed
            .iter()
            .any(|one| (&one.namespace, &one.name, &one.version) == (namespace, name, version) && one.digest != digest);
        if !has_conflict {
            used.push((namespace.clone(), name.clone(), version.clone()));
            resolved.files.push(file);
            continue;
        }
        let old = parsed.workflow.qualified_name();
        let is_used = |name: &str| used.iter().any(|one| (&one.0, one.1.as_str()) == (namespace, name));
        let versions = used.iter().filter(|one| (&one.0, &one.1) == (namespace, name)).map(|one| one.2.as_str());
        let (new_name, new_version) = match action {
            Conflict::Skip => {
                resolved.notes.push(format!("Skipped {old}: another file is deployed with this version."));
                continue;
            }
            Conflict::Replace => (name.clone(), next_version(versions)),
            Conflict::Rename => (free_name(name, is_used), version.clone()),
        };
        resolved.notes.push(format!("Imported {old} as {namespace}/{new_name}:{new_version}, as JSON."));
        resolved.files.push(renamed(parsed.workflow.source, &new_name, &new_version)?);
        used.push((namespace.clone(), new_name, new_version));
    }
    Ok(resolved)
}

/// `name` with the first number that makes it free.
fn free_name(name: &str, is_used: impl Fn(&str) -> bool) -> String {
    // A name has at most 63 bytes.
    let stem: String = name.chars().take(50).collect();
    let mut names = (2_u64..).map(|number| format!("{stem}-{number}"));
    names.find(|name| !is_used(name)).unwrap_or(stem)
}

/// The workflow with another name and version, as JSON.
fn renamed(mut definition: Value, name: &str, version: &str) -> Result<Vec<u8>, Error> {
    definition["document"]["name"] = Value::from(name);
    definition["document"]["version"] = Value::from(version);
    serde_json::to_vec_pretty(&definition)
        .map_err(|source| Error::new(ErrorKind::Internal, "write a workflow as JSON").with_source(source))
}

#[cfg(test)]
mod tests {
    use fleet_protocol::pb::v1;

    use super::*;

    fn file(name: &str, version: &str, value: u32) -> Vec<u8> {
        let document = format!("document: {{dsl: 1.0.3, namespace: a, name: {name}, version: {version}}}");
        format!("{document}\ndo: [{{s: {{set: {{x: {value}}}}}}}]\n").into_bytes()
    }

    fn deployed(name: &str, version: &str, file: &[u8]) -> Workflow {
        let (namespace, name, version) = ("a".to_owned(), name.to_owned(), version.to_owned());
        Workflow::from(&v1::Workflow {
            namespace,
            name,
            version,
            digest: Digest::of(file).0.to_vec(),
            ..v1::Workflow::default()
        })
    }

    #[test]
    fn only_conflicting_workflows_are_changed() {
        let fleet = [
            deployed("w", "1.0.0", &file("w", "1.0.0", 1)),
            deployed("w", "1.4.0-rc.1", &file("w", "1.4.0-rc.1", 1)),
            deployed("w-2", "1.0.0", &file("w-2", "1.0.0", 1)),
            deployed("same", "1.0.0", &file("same", "1.0.0", 1)),
        ];
        let archive = vec![file("w", "1.0.0", 2), file("same", "1.0.0", 1), file("new", "1.0.0", 1)];
        for (action, expected) in [
            (Conflict::Replace, &["a/w:1.4.1", "a/same:1.0.0", "a/new:1.0.0"] as &[&str]),
            (Conflict::Skip, &["a/same:1.0.0", "a/new:1.0.0"]),
            (Conflict::Rename, &["a/w-3:1.0.0", "a/same:1.0.0", "a/new:1.0.0"]),
        ] {
            let resolved = resolve(archive.clone(), &fleet, action).unwrap();
            let names =
                resolved.files.iter().map(|file| fleet_workflow::parse(file).unwrap().workflow.qualified_name());
            assert_eq!(names.collect::<Vec<_>>(), expected);
            assert_eq!(resolved.notes.len(), 1, "{:?}", resolved.notes);
        }
    }
}
