//! `export`: writes a folder for `apply`.

use std::collections::BTreeMap;
use std::fs;
use std::io::{self, Write};
use std::path::{Path, PathBuf};

use clap::Args;
use fleet_core::{Error, ErrorKind};
use fleet_operations::workflows::folders::{self, Fields, Selection};
use fleet_workflow::source;
use serde_json::{Value, json};

use super::apply::files::MAIN_FILE;
use super::workflow::not_written;
use crate::error::{Failure, invalid};
use crate::render;
use crate::session::Session;

/// A section with more JSON than this continues in another file.
const PART_BYTES: usize = source::MAX_BYTES / 8;

/// Flags of `export`.
#[derive(Args, Debug)]
pub(crate) struct Flags {
    /// New or empty folder to write
    folder: PathBuf,
    /// Name in its fleet.yaml [default: the name of the site with a random suffix]
    #[arg(long)]
    name: Option<String>,
    /// Site to export [default: the site of the endpoint]
    #[arg(long)]
    site: Option<String>,
}

pub(crate) async fn run(session: &Session, flags: Flags) -> Result<(), Failure> {
    let root = &flags.folder;
    let mut entries = fs::read_dir(root).into_iter().flatten().flatten();
    if entries.any(|entry| !entry.file_name().to_string_lossy().starts_with('.')) {
        return Err(invalid(format!("{} is not empty", root.display())).with_next_step("Name a new folder.").into());
    }
    let exported = session.run(folders::EXPORT, flags.site.as_deref(), Selection { name: flags.name }).await?;
    let folder = &exported.folder;

    let mut files = Vec::from_iter(folder.workflows.clone());
    for (section, objects) in [
        ("queues", &folder.queues),
        ("schedules", &folder.schedules),
        ("triggers", &folder.triggers),
        ("variables", &folder.variables),
    ] {
        files.extend(section_files(section, objects)?);
    }
    let mut main = json!({ "name": folder.name });
    if !folder.skip.is_empty() {
        main["skip"] = json!(folder.skip);
    }
    // It comes last, so that `apply` refuses the folder of an interrupted export.
    files.push(yaml_file(MAIN_FILE.to_owned(), &main)?);
    for (path, text) in &files {
        write_new(root, path, text).map_err(|source| not_written(&root.join(path), source))?;
    }

    render::data(session.format, &exported, || {
        files.iter().map(|(path, _)| path.as_str()).collect::<Vec<_>>().join("\n")
    })?;
    if !exported.forbidden.is_empty() {
        render::say(&format!("Omitted because of your role or scope: {}.", exported.forbidden.join(", ")));
    }
    if exported.omitted.is_empty() {
        return Ok(());
    }
    exported.omitted.iter().for_each(|omitted| render::say(&render::one_line(&format!("Omitted {omitted}"))));
    Err(Error::new(ErrorKind::FailedPrecondition, "the folder is written, but lacks the objects above").into())
}

fn section_files(section: &str, objects: &BTreeMap<String, Fields>) -> Result<Vec<(String, String)>, Error> {
    let mut files = Vec::new();
    let mut part = BTreeMap::new();
    let mut bytes = 0;
    for (position, (name, fields)) in (1..).zip(objects) {
        bytes += name.len() + json!(fields).to_string().len();
        part.insert(name, fields);

        if bytes > PART_BYTES || position == objects.len() {
            let number = if files.is_empty() { String::new() } else { format!("-{}", files.len() + 1) };
            files.push(yaml_file(format!("{section}{number}.yaml"), &json!({ section: part }))?);
            part.clear();
            bytes = 0;
        }
    }
    Ok(files)
}

/// A file from which `apply` reads exactly `value`. JSON is YAML too.
fn yaml_file(path: String, value: &Value) -> Result<(String, String), Error> {
    let is_exact = |text: &String| {
        source::parse(text.as_bytes())
            .is_ok_and(|tree| tree.errors.is_empty() && tree.spellings.is_empty() && tree.root.to_value() == *value)
    };
    match serde_saphyr::to_string(value).into_iter().chain([format!("{value:#}\n")]).find(is_exact) {
        Some(text) => Ok((path, text)),
        None => Err(invalid(format!("{path} would be too large or too deeply nested for `fleetctl apply`"))),
    }
}

/// Never replaces a file, also not one whose name differs only in case.
fn write_new(root: &Path, path: &str, text: &str) -> io::Result<()> {
    if path.split(['/', '\\']).any(|part| part == "..") {
        return Err(io::Error::other("the name leaves the folder"));
    }
    let file = root.join(path);
    fs::create_dir_all(file.parent().unwrap_or(root))?;
    fs::File::create_new(file)?.write_all(text.as_bytes())
}
