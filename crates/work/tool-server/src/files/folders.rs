//! The tools that list, copy, move and delete. A task may run again after a crash, so each succeeds if its work is done.

use std::fs::{self, Metadata};
use std::io::{self, BufRead, BufReader, ErrorKind};
use std::iter::once;
use std::path::{Component, Path, PathBuf};

use globset::{GlobBuilder, GlobMatcher};
use schemars::JsonSchema;
use serde::Deserialize;
use serde_json::{Value, json};

use super::bounded;
use super::disk::{self, Entry, cannot, refuse};
use super::reserved::{self, Extent};
use crate::Failure;

#[derive(Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub(super) struct OnePath {
    /// The file or folder.
    path: PathBuf,
}

#[derive(Clone, Copy, Default, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
enum Only {
    #[default]
    All,
    Files,
    Folders,
}

#[derive(Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub(super) struct List {
    /// The folder.
    path: PathBuf,
    /// A pattern such as *.pdf, in any case. With a slash, it applies to the path below the folder.
    pattern: Option<String>,
    /// Whether to include the content of subfolders.
    #[serde(default)]
    recursive: bool,
    /// Which entries to return. Default: all.
    #[serde(default)]
    only: Only,
    /// How many entries to skip.
    #[serde(default)]
    offset: usize,
    /// The most entries to return. Default: all.
    limit: Option<usize>,
}

#[derive(Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub(super) struct Transfer {
    /// The file or folder.
    from: PathBuf,
    /// Its new path. A path that ends with a slash, or an existing folder for a file, receives it under its name.
    to: PathBuf,
    /// Whether to replace files that have other content.
    #[serde(default)]
    overwrite: bool,
}

#[derive(Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub(super) struct Delete {
    /// The file or folder. A link is deleted, not its target.
    path: PathBuf,
    /// Whether to delete a folder that is not empty.
    #[serde(default)]
    recursive: bool,
}

/// The matcher of the argument `pattern` for paths below a folder. A pattern without `/` matches names at any depth.
///
/// # Errors
/// If the pattern is wrong.
pub fn matcher(pattern: &str) -> Result<GlobMatcher, Failure> {
    if cfg!(windows) && pattern.contains('\\') {
        let problem = "a backslash in a pattern has different meanings on Windows and Linux";
        return Err(Failure::invalid(format!("{problem}; write `/` between folders")));
    }
    if cfg!(windows) && pattern.rsplit('/').next() == Some("*.*") {
        let advice = "write `*` for all names, or `*.?*` for those with an extension";
        return Err(Failure::invalid(format!("`*.*` has different meanings on Windows and Linux; {advice}")));
    }

    let anywhere = if pattern.contains('/') { pattern.to_owned() } else { format!("**/{pattern}") };
    let glob = GlobBuilder::new(&anywhere).case_insensitive(true).literal_separator(true).build();
    let glob = glob.map_err(|error| Failure::invalid(format!("wrong pattern `{pattern}`: {}", error.kind())))?;
    Ok(glob.compile_matcher())
}

/// Selects entries by a pattern.
pub(super) struct Filter(Option<GlobMatcher>);

impl Filter {
    pub(super) fn new(pattern: Option<&str>) -> Result<Self, Failure> {
        pattern.map(matcher).transpose().map(Self)
    }

    pub(super) fn accepts(&self, entry: &Entry) -> bool {
        self.0.as_ref().is_none_or(|matcher| matcher.is_match(&entry.relative))
    }
}

pub(super) fn info(OnePath { path }: OnePath) -> Result<Value, Failure> {
    reserved::check("read", &path, Extent::Entry)?;
    let mut result = match fs::metadata(&path) {
        Err(error) if matches!(error.kind(), ErrorKind::NotFound | ErrorKind::NotADirectory) => {
            require_drive(&path)?;
            return Ok(json!({"path": path, "exists": false}));
        }
        metadata => describe(&path, &metadata.map_err(cannot("read", &path))?),
    };
    result["exists"] = true.into();
    Ok(result)
}

pub(super) fn list(List { path, pattern, recursive, only, offset, limit }: List) -> Result<Value, Failure> {
    let filter = Filter::new(pattern.as_deref())?;
    let mut found = disk::walk(&path, recursive || pattern.is_some_and(|pattern| pattern.contains('/')))?;
    found.retain(|entry| {
        filter.accepts(entry)
            && match only {
                Only::All => true,
                Only::Files => entry.path.is_file(),
                Only::Folders => entry.path.is_dir(),
            }
    });
    let page = found.iter().skip(offset).take(limit.unwrap_or(usize::MAX));
    let entries: Vec<_> = page
        .map(|entry| describe(&entry.path, fs::metadata(&entry.path).as_ref().unwrap_or(&entry.metadata)))
        .collect();
    let result = json!({"entries": entries, "count": entries.len(), "total": found.len()});
    bounded(result, "list the folder in parts with `offset` and `limit`")
}

pub(super) fn copy(transfer: Transfer) -> Result<Value, Failure> {
    let to = transfer.target();
    // Each system's own commands do the same.
    let copying = Copying { overwrites: transfer.overwrite, keeps_time: cfg!(windows) };
    let size = copy_all(&transfer.from, &to, copying)?;
    Ok(json!({"path": to, "size": size}))
}

pub(super) fn relocate(transfer: Transfer) -> Result<Value, Failure> {
    let (from, to) = (transfer.from.as_path(), transfer.target());
    reserved::check_change("move", from, Extent::Tree)?;
    reserved::check_change("write", &to, Extent::Tree)?;
    if reserved::is_in_job_folder(&to) && !reserved::is_in_job_folder(from) {
        let reason = "its new path is in the job's folder, which is deleted when the job completes; move it to an absolute path in \
                      a named folder, or use `files.copy`, and `files.delete` if the original is no longer needed";
        return Err(refuse("move", from, reason));
    }

    let failed = cannot("move", from);
    let metadata = match fs::symlink_metadata(from) {
        // An existing folder is no sign of an earlier run, so `target` has put the source's name into it.
        Err(error) if error.kind() == ErrorKind::NotFound && to.exists() => {
            require_drive(from)?;
            return Ok(json!({"path": to, "moved": false}));
        }
        other => other.map_err(failed)?,
    };
    if metadata.is_symlink() && to.exists() {
        // The link may point to `to`, which the move would then destroy.
        return Err(refuse("move", from, "it is a link, and its new path exists"));
    }
    if !transfer.overwrite && metadata.is_file() {
        require_no_conflict(from, &to)?;
    }
    disk::make_parent(&to)?;
    // Windows refuses to rename a folder to an existing one, whether that is empty or not.
    let is_merged = cfg!(windows) && metadata.is_dir() && to.is_dir() && !disk::is_same(from, &to);
    let renamed = if is_merged { Err(ErrorKind::DirectoryNotEmpty.into()) } else { disk::rename(from, &to) };

    let copying = Copying { overwrites: transfer.overwrite, keeps_time: true };
    match renamed {
        Err(error) if matches!(error.kind(), ErrorKind::CrossesDevices | ErrorKind::DirectoryNotEmpty) => {
            copy_all(from, &to, copying)?;
            remove(from, true).map_err(failed)?;
        }
        other => other.map_err(failed)?,
    }
    Ok(json!({"path": to, "moved": true}))
}

pub(super) fn delete(Delete { path, recursive }: Delete) -> Result<Value, Failure> {
    // An empty variable in "${folder}/${name}" gives such a path. `Path` would ignore its end.
    if matches!(path.to_string_lossy().rsplit(std::path::is_separator).next(), Some("" | "." | "..")) {
        return Err(refuse("delete", &path, "the path must end with the name of a file or folder, without a slash"));
    }

    reserved::check_change("delete", &path, Extent::Tree)?;
    match remove(&path, recursive) {
        Ok(()) => Ok(json!({"path": path, "deleted": true})),
        Err(error) if error.kind() == ErrorKind::NotFound => {
            require_drive(&path).map(|()| json!({"path": path, "deleted": false}))
        }
        Err(error) if error.kind() == ErrorKind::DirectoryNotEmpty => {
            Err(refuse("delete", &path, "the folder is not empty; set `recursive: true`"))
        }
        Err(error) => Err(cannot("delete", &path)(error)),
    }
}

/// Fails if the drive or share of `path` is missing. Windows reports that like a missing file, although the file may exist.
fn require_drive(path: &Path) -> Result<(), Failure> {
    let Some(Component::Prefix(_)) = path.components().next() else { return Ok(()) };
    let root = path.ancestors().last().unwrap_or(path);
    fs::metadata(root).map(drop).map_err(cannot("reach the drive or share", root))
}

/// Removes a file, a link or a folder.
fn remove(path: &Path, recursive: bool) -> io::Result<()> {
    let metadata = fs::symlink_metadata(path)?;
    // On Windows, a link to a folder is a folder itself.
    let is_folder_link = cfg!(windows) && metadata.is_symlink() && path.is_dir();
    disk::when_free(&[path], || match (metadata.is_dir(), recursive) {
        (true, true) => fs::remove_dir_all(path),
        (true, false) => fs::remove_dir(path),
        (false, _) if is_folder_link => fs::remove_dir(path),
        (false, _) => fs::remove_file(path),
    })
}

pub(super) fn make(OnePath { path }: OnePath) -> Result<Value, Failure> {
    let created = !path.is_dir();
    disk::make_folder(&path)?;
    Ok(json!({"path": path, "created": created}))
}

impl Transfer {
    fn target(&self) -> PathBuf {
        let names_folder = self.to.to_string_lossy().ends_with(std::path::is_separator);
        let is_into = names_folder || self.to.is_dir() && !self.from.is_dir();
        if is_into { self.to.join(disk::name(&self.from)) } else { self.to.clone() }
    }
}

fn describe(path: &Path, metadata: &Metadata) -> Value {
    let (kind, size) = match (metadata.is_file(), metadata.is_dir()) {
        (true, _) => ("file", metadata.len()),
        (_, true) => ("folder", 0),
        _ => ("other", 0),
    };
    let modified = metadata.modified().ok().and_then(|time| jiff::Timestamp::try_from(time).ok());
    let modified = modified.map(|time| format!("{time:.0}"));
    json!({"path": path.to_string_lossy(), "name": disk::name(path), "type": kind, "size": size, "modified": modified})
}

#[derive(Clone, Copy)]
struct Copying {
    overwrites: bool,
    /// Whether a new file gets the modification time of its source.
    keeps_time: bool,
}

/// Copies a file, or merges a folder into `to`. Returns the number of bytes.
fn copy_all(from: &Path, to: &Path, copying: Copying) -> Result<u64, Failure> {
    if !from.is_dir() {
        return copy_file(from, to, copying);
    }
    let source = fs::canonicalize(from).map_err(cannot("copy", from))?;
    let (entries, mut size) = (disk::walk(from, true)?, 0);
    let target = |entry: &Entry| to.join(entry.path.strip_prefix(from).unwrap_or(Path::new(&entry.relative)));
    // A move would delete such a target together with the source.
    if let Some(inner) = once(to.to_owned()).chain(entries.iter().map(target)).find(|path| is_inside(path, &source)) {
        return Err(refuse("copy", from, format!("the target `{}` is inside this folder", inner.display())));
    }
    disk::make_folder(to)?;
    for entry in entries {
        let target = target(&entry);
        if entry.metadata.is_dir() {
            disk::make_folder(&target)?;
        } else {
            size += copy_file(&entry.path, &target, copying)?;
        }
    }
    Ok(size)
}

/// Whether `path`, which may not exist yet, leads into the canonical `folder`.
fn is_inside(path: &Path, folder: &Path) -> bool {
    let existing = path.ancestors().find_map(|ancestor| fs::canonicalize(Path::new(".").join(ancestor)).ok());
    existing.is_some_and(|existing| existing.starts_with(folder))
}

fn copy_file(from: &Path, to: &Path, copying: Copying) -> Result<u64, Failure> {
    let (mut source, failed) = (disk::open(from)?, cannot("copy", from));
    let metadata = source.metadata().map_err(failed)?;
    if cfg!(windows) && is_same_in_other_case(from, to) {
        return Err(refuse(
            "copy",
            from,
            "the target is the same file, because Windows ignores case; use another name",
        ));
    }
    if !copying.overwrites && to.exists() {
        return require_no_conflict(from, to).map(|()| metadata.len());
    }
    disk::replace(to, |target| {
        target.set_permissions(metadata.permissions()).map_err(failed)?;
        let size = io::copy(&mut source, target).map_err(failed)?;
        // The source may be the target, and Windows does not replace an open file.
        drop(source);
        if copying.keeps_time {
            // Some shares refuse this, and the content is right without it.
            let _ = metadata.modified().and_then(|time| target.set_modified(time));
        }
        Ok(size)
    })
}

fn is_same_in_other_case(from: &Path, to: &Path) -> bool {
    let [old, new] = [from, to].map(disk::name);
    old != new && old.to_lowercase() == new.to_lowercase() && disk::is_same(from, to)
}

/// Fails if `to` exists and differs from the file `from`.
fn require_no_conflict(from: &Path, to: &Path) -> Result<(), Failure> {
    if !to.exists() {
        return Ok(());
    }
    let (mut one, mut other) = (BufReader::new(disk::open(from)?), BufReader::new(disk::open(to)?));
    loop {
        let left = one.fill_buf().map_err(cannot("read", from))?;
        let right = other.fill_buf().map_err(cannot("read", to))?;
        let length = left.len().min(right.len());
        if left.is_empty() && right.is_empty() {
            return Ok(());
        }
        if length == 0 || left[..length] != right[..length] {
            return Err(refuse("write", to, "it exists with other content; set `overwrite: true` to replace it"));
        }
        one.consume(length);
        other.consume(length);
    }
}
