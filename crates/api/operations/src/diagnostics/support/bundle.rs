//! The support bundle.
//!
//! Invariant: it has no secrets and no inputs or outputs of jobs. Add only operations that return neither.

use std::io;

use flate2::Compression;
use flate2::write::GzEncoder;
use fleet_core::{Clock, Error, ErrorKind, SystemClock};
use futures_util::future::{join, join_all};
use serde_json::{Value, json};

use super::{ASKED_AT_ONCE_MAX, Diagnosed, diagnose_nodes, read};
use crate::calls::Calls;
use crate::diagnostics::views::{BundleFile, Config, MissingPart, SupportBundle};
use crate::input::Text;
use crate::logs::{Conditions, LOGS};
use crate::members::{nodes, sites, status};
use crate::output::document;
use crate::{Declaration, alerts, checks, diagnostics};

/// The directory in the archive.
const ROOT: &str = "fleet-support";
/// The latest lines of each log that a bundle has.
const LOG_LINES: u32 = 2_000;
/// The module that logs failed jobs and approvals.
const TARGET_OF_JOB_LINES: &str = "fleet_monitor::runs";
/// The operations about the whole site, each with its file.
const PARTS: &[(&str, Declaration)] = &[
    ("status.json", status::STATUS.declaration),
    ("doctor.json", checks::DOCTOR.declaration),
    ("nodes.json", nodes::LIST.declaration),
    ("sites.json", sites::LIST.declaration),
    ("config-diff.json", diagnostics::DIFF.declaration),
    ("alerts.json", alerts::LIST.declaration),
];

/// Collects the bundle of the site of `calls`.
///
/// # Errors
/// If the nodes cannot be listed. All later errors are part of the bundle.
pub async fn support_bundle(calls: Calls) -> Result<SupportBundle, Error> {
    let calls = &calls;
    let parts: Vec<_> = PARTS.iter().map(|(_, operation)| read(calls, operation.name, json!({}))).collect();
    let (nodes, parts) = join(diagnose_nodes(calls), join_all(parts)).await;
    let (nodes, mut bundle) = (nodes?, SupportBundle::default());
    for ((name, _), part) in PARTS.iter().zip(parts) {
        add(&mut bundle, name, part.map(|value| indented(&without_recipients(value))));
    }
    for some in nodes.chunks(ASKED_AT_ONCE_MAX) {
        let logs: Vec<_> = some.iter().map(|node| log_of(calls, node)).collect();
        for (node, log) in some.iter().zip(join_all(logs).await) {
            let directory = directory(node, &nodes);
            add_node(&mut bundle, &directory, node);
            log.into_iter().for_each(|log| add(&mut bundle, &format!("{directory}/log.jsonl"), log));
        }
    }
    let versions: Value = nodes.iter().map(|(node, _)| (node.name.clone(), node.version.clone())).collect();
    let manifest = json!({
        "createdAt": SystemClock.now().to_string(),
        "createdByVersion": env!("CARGO_PKG_VERSION"),
        "versions": versions,
        "missing": bundle.missing,
    });
    bundle.files.insert(0, BundleFile { name: "manifest.json".to_owned(), content: indented(&manifest) });
    Ok(bundle)
}

/// `part` without the email addresses that an admin sees among the receivers.
fn without_recipients(mut part: Value) -> Value {
    for receiver in part.get_mut("receivers").and_then(Value::as_array_mut).into_iter().flatten() {
        receiver["to"] = Value::Null;
    }
    part
}

/// `bundle` as a tar archive with gzip.
///
/// # Errors
/// `Internal` if a file has no valid name.
pub fn bundle_archive(bundle: &SupportBundle) -> Result<Vec<u8>, Error> {
    let write = || -> io::Result<Vec<u8>> {
        let mut archive = tar::Builder::new(GzEncoder::new(Vec::new(), Compression::fast()));
        for file in &bundle.files {
            let mut header = tar::Header::new_gnu();
            header.set_size(file.content.len() as u64);
            header.set_mode(0o600);
            header.set_mtime(SystemClock.now().0 / 1_000);
            archive.append_data(&mut header, format!("{ROOT}/{}", file.name), file.content.as_bytes())?;
        }
        archive.into_inner()?.finish()
    };
    write().map_err(|source| Error::new(ErrorKind::Internal, "write the support bundle").with_source(source))
}

/// The latest lines of a node's log, one JSON object each. `None` if the node does not respond.
async fn log_of(calls: &Calls, (node, diagnostics): &Diagnosed) -> Option<Result<String, Error>> {
    diagnostics.as_ref().ok()?;
    let reading = async {
        // Checked first, so that the audit log has no refusal for a part that the caller did not name.
        LOGS.check(calls)?;
        let conditions = Conditions { node: Text(node.name.clone()), limit: LOG_LINES, ..Conditions::default() };
        let mut found = LOGS.call(calls.clone().at_site(&node.site)?, conditions).await?;
        if found.lines.is_empty() {
            let problem = found.sources.first().and_then(|source| source.problem.as_deref());
            return Err(Error::new(ErrorKind::NotFound, problem.unwrap_or("the log files are empty or turned off")));
        }
        // The errors of jobs and the titles of approvals may quote the data of jobs.
        for line in found.lines.iter_mut().filter(|line| line.target.starts_with(TARGET_OF_JOB_LINES)) {
            let data = [" error=", " title="].iter().filter_map(|field| line.message.find(field)).min();
            line.message.truncate(data.unwrap_or(usize::MAX));
        }
        Ok(found.lines.iter().map(|line| format!("{}\n", json!(line))).collect())
    };
    Some(reading.await)
}

fn add(bundle: &mut SupportBundle, name: &str, content: Result<String, Error>) {
    match content {
        Ok(content) => bundle.files.push(BundleFile { name: name.to_owned(), content }),
        Err(error) => bundle.missing.push(MissingPart { name: name.to_owned(), reason: error.message }),
    }
}

fn add_node(bundle: &mut SupportBundle, directory: &str, (_, diagnostics): &Diagnosed) {
    let found = match diagnostics {
        Ok(found) => found,
        Err(error) => return add(bundle, directory, Err(Error::new(error.kind, &error.message))),
    };
    let system = json!({
        "version": found.version,
        "system": found.system,
        "cores": found.cores,
        "memoryBytes": found.memory_bytes,
        "diskFreeBytes": found.disk_free_bytes,
    });
    let files = [
        ("system.json", indented(&system)),
        ("health.json", indented(&document(&found.health))),
        ("config.json", indented(&json!(found.config.as_ref().map(Config::from)))),
        ("metrics.txt", found.metrics.clone()),
    ];
    for (name, content) in files {
        add(bundle, &format!("{directory}/{name}"), Ok(content));
    }
}

/// The directory of a node. A name that is unsafe in a path, or that two nodes have, gets the node's position.
fn directory((node, _): &Diagnosed, all: &[Diagnosed]) -> String {
    let is_safe = |letter: char| letter.is_ascii_alphanumeric() || "-_.".contains(letter);
    let safe = node.name.replace(|letter| !is_safe(letter), "_").trim_start_matches('.').to_owned();
    if safe == node.name && all.iter().filter(|(other, _)| other.name == node.name).count() == 1 {
        return format!("nodes/{safe}");
    }
    format!("nodes/{safe}~{}", all.iter().take_while(|(other, _)| other.node_id != node.node_id).count())
}

fn indented(value: &Value) -> String {
    format!("{value:#}\n")
}
