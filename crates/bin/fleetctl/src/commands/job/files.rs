//! `job files`: lists the files of a job, or downloads them.

use std::collections::HashSet;
use std::fs::{self, File};
use std::io::{self, Write};
use std::path::{Path, PathBuf};

use clap::Args;
use fleet_core::text::{cut, is_direction_mark};
use fleet_core::{Error, ErrorKind};
use fleet_operations::jobs;
use fleet_operations::jobs::states::FileState;
use fleet_operations::jobs::views::files::{JobFile, JobFiles};
use fleet_protocol::FleetConnection;
use fleet_protocol::download::Download;
use serde::Serialize;

use super::Which;
use crate::error::{Failure, internal, report};
use crate::render::{self, Format};
use crate::session::Session;
use crate::table::Column;

/// Longest stem of a local name, bytes. Most file systems allow 255 for the whole name.
const STEM_BYTES_MAX: usize = 200;
/// Longest extension of a local name, bytes.
const EXTENSION_BYTES_MAX: usize = 16;

const COLUMNS: [Column; 7] = [
    Column::whole("ID"),
    Column::name("NAME"),
    Column::whole("SIZE"),
    Column::whole("STATE"),
    Column::text("TASK").hidden(1),
    Column::whole("TIME").hidden(2),
    Column::name("NODE").hidden(3),
];

/// Arguments of `job files`.
#[derive(Args, Debug)]
pub(crate) struct Flags {
    /// The job
    #[command(flatten)]
    pub(super) job: Which,
    /// Download the file with this id, or all files with this name
    #[arg(long, value_name = "FILE", group = "selection")]
    download: Option<String>,
    /// Download all files
    #[arg(long, group = "selection")]
    all: bool,
    /// Folder for the downloads; existing files are never replaced [default: the current folder]
    #[arg(long, value_name = "FOLDER", requires = "selection")]
    to: Option<PathBuf>,
}

/// The output of a download.
#[derive(Serialize)]
struct Downloads {
    files: Vec<Downloaded>,
}

#[derive(Serialize)]
struct Downloaded {
    #[serde(flatten)]
    file: JobFile,
    path: String,
}

pub(super) async fn run(session: &Session, flags: Flags) -> Result<(), Failure> {
    let mut files = flags.job.run(session, jobs::FILES).await?.files;
    let (client, job) = (flags.job.client(session)?, flags.job.job);
    if let Some(wanted) = &flags.download {
        let is_id = files.iter().any(|file| file.id == *wanted);
        files.retain(|file| wanted == if is_id { &file.id } else { &file.name });
        if files.is_empty() {
            let error =
                Error::new(ErrorKind::NotFound, format!("job {job} has no file `{}`", render::one_line(wanted)));
            return Err(error.with_next_step(format!("Run `fleetctl job files {job}` for its files.")).into());
        }
    }
    if files.is_empty() && session.format == Format::Table {
        render::say("This job has no files.");
        return Ok(());
    }
    if flags.all || flags.download.is_some() {
        return download_all(session, &client, &job, &files, &flags.to.unwrap_or_default()).await;
    }
    let listed = JobFiles { files };
    Ok(render::data(session.format, &listed, || render::columns(&COLUMNS, listed.files.iter().map(row)))?)
}

fn row(file: &JobFile) -> Vec<String> {
    let node =
        file.node.as_deref().into_iter().chain(file.replicated.then_some("replicated")).collect::<Vec<_>>().join(", ");
    let (size, time) = (fleet_protocol::text::size(file.size), render::minute(file.at.as_deref()));
    vec![file.id.clone(), file.name.clone(), size, file.state.to_string(), file.task.clone(), time, node]
}

/// Downloads `files` into `folder`. A file that fails does not stop the others.
async fn download_all(
    session: &Session,
    client: &FleetConnection,
    job: &str,
    files: &[JobFile],
    folder: &Path,
) -> Result<(), Failure> {
    let mut taken = HashSet::new();
    let paths: Vec<PathBuf> = files.iter().map(|file| folder.join(local_name(&file.name, &mut taken))).collect();
    if let Some(path) = paths.iter().find(|path| path.symlink_metadata().is_ok()) {
        let error = Error::new(ErrorKind::Conflict, format!("cannot download to {}: it exists", path.display()));
        return Err(error.with_next_step("Delete it, or choose another folder with `--to`.").into());
    }
    fs::create_dir_all(folder).map_err(|source| internal(&format!("create {}", folder.display()), source))?;
    let (mut done, mut failed) = (Vec::new(), None);
    for (file, path) in files.iter().zip(paths) {
        let content = session.call(content(client, job, file)).await;
        let save = |content: Vec<u8>| {
            write_new(&path, &content).map_err(|source| internal(&format!("write {}", path.display()), source))
        };
        match content.and_then(save) {
            Ok(()) => done.push(Downloaded { file: file.clone(), path: path.display().to_string() }),
            Err(error) => {
                failed = Some(Failure::Printed(error.kind));
                _ = report(&error.into());
            }
        }
    }
    let lines: String = done.iter().map(|downloaded| format!("{}\n", downloaded.path)).collect();
    render::data(session.format, &Downloads { files: done }, || lines)?;
    failed.map_or(Ok(()), Err)
}

/// The verified content of `file`.
async fn content(client: &FleetConnection, job: &str, file: &JobFile) -> Result<Vec<u8>, Error> {
    // Each request for such a file would be repeated until its deadline.
    if file.state == FileState::Unreachable && !file.replicated {
        let node = file.node.as_deref().unwrap_or_default();
        let message = format!("download `{}`: it is on node {node}, which does not respond", file.name);
        return Err(Error::new(ErrorKind::Unavailable, render::one_line(&message)).with_next_step(
            "Start that node. With `metadata.fleet.files.replicate: true`, the files of later jobs survive their robot.",
        ));
    }
    let (mut download, mut content) = (Download::new(job.to_owned(), file.id.clone()), Vec::new());
    while let Some(request) = download.request() {
        content.extend(download.accept(client.get_job_file(request).await?)?.1);
    }
    Ok(content)
}

/// Writes a file that must not exist, and deletes it if it is incomplete.
pub(crate) fn write_new(path: &Path, content: &[u8]) -> io::Result<()> {
    File::create_new(path)?.write_all(content).inspect_err(|_| drop(fs::remove_file(path)))
}

/// A name that stays in its folder, is not hidden, and is not in `taken`. Web pages choose the names of downloads. `taken` is
/// in lower case, because some file systems ignore the case.
pub(crate) fn local_name(name: &str, taken: &mut HashSet<String>) -> String {
    let name = name.replace(is_direction_mark, "_");
    let name = name.replace(|character: char| character.is_control() || r#"/\:*?"<>|"#.contains(character), "_");
    let name = Some(name.trim_start_matches(['.', '-', ' '])).filter(|name| !name.is_empty()).unwrap_or("file");
    let dot = name.rfind('.').filter(|dot| name.len() - dot <= EXTENSION_BYTES_MAX);
    let (stem, extension) = name.split_at(dot.unwrap_or(name.len()));
    let stem = cut(stem, STEM_BYTES_MAX);
    let (mut local, mut number) = (format!("{stem}{extension}"), 1);
    while !taken.insert(local.to_lowercase()) {
        number += 1;
        local = format!("{stem}-{number}{extension}");
    }
    local
}
