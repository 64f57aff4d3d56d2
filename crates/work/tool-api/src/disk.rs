//! Reads and replaces files. Only regular files are opened, because opening a pipe or device can block forever.
//!
//! All functions refuse the paths that the job may not use; see [`reserved`].

use std::fs::{self, File, Metadata};
use std::io::{self, Read, Write};
use std::path::{Path, PathBuf};

pub use fleet_os::disk::{rename, when_free};
pub use fleet_os::private;

use crate::Failure;
use crate::reserved::{self, Extent};

/// Most files and folders in one listing, copy or archive.
pub const ENTRIES_MAX: usize = 100_000;

/// Begins the name of a file while it is written.
pub const PARTIAL_PREFIX: &str = ".fleet-";

/// A file, folder or link below a folder.
pub struct Entry {
    /// Its whole path.
    pub path: PathBuf,
    /// The path below the folder, with `/` between its parts.
    pub relative: String,
    /// Of a link itself, not of its target.
    pub metadata: Metadata,
}

/// Converts the error of `verb` on `path`, for `map_err`.
pub fn cannot<'a>(verb: &'a str, path: &'a Path) -> impl Fn(io::Error) -> Failure + Copy + 'a {
    move |error| Failure::io(format_args!("{verb} `{}`", path.display()), &error)
}

/// The failure of `verb` on `path` because of wrong arguments or content.
pub fn refuse(verb: &str, path: &Path, reason: impl std::fmt::Display) -> Failure {
    Failure::invalid(format!("cannot {verb} `{}`: {reason}", path.display()))
}

/// Opens a regular file.
///
/// # Errors
/// If `path` is anything else, or cannot be opened.
pub fn open(path: &Path) -> Result<File, Failure> {
    reserved::check("read", path, Extent::Entry)?;
    require_regular("read", path, &fs::metadata(path).map_err(cannot("read", path))?)?;
    when_free(&[path], || File::open(path)).map_err(cannot("read", path))
}

/// The content of a regular file.
///
/// # Errors
/// If it cannot be read or has more than `bytes_max` bytes.
pub fn read(path: &Path, bytes_max: usize) -> Result<Vec<u8>, Failure> {
    let (file, mut bytes) = (open(path)?, Vec::new());
    let size = file.metadata().map_err(cannot("read", path))?.len();
    if size <= bytes_max as u64 {
        file.take(bytes_max as u64 + 1).read_to_end(&mut bytes).map_err(cannot("read", path))?;
    }
    match size.max(bytes.len() as u64) {
        size if size > bytes_max as u64 => {
            Err(refuse("read", path, format!("it has {size} bytes; the limit is {bytes_max}")))
        }
        _ => Ok(bytes),
    }
}

/// Creates or replaces a file with `bytes`; see [`replace`].
///
/// # Errors
/// If the file cannot be written.
pub fn write(path: &Path, bytes: &[u8]) -> Result<(), Failure> {
    replace(path, |file| file.write_all(bytes).map_err(cannot("write", path)))
}

/// Creates or replaces a file and creates its folders. Readers see either the old or the complete new content, also after
/// a crash. An existing file keeps its permissions, and a link keeps pointing to it.
///
/// # Errors
/// If `fill` fails or the file cannot be written. The file is then unchanged.
pub fn replace<T>(path: &Path, fill: impl FnOnce(&mut File) -> Result<T, Failure>) -> Result<T, Failure> {
    let mut replacement = Replacement::begin(path)?;
    let result = fill(replacement.file())?;
    replacement.finish().map(|()| result)
}

/// The new content of a file, beside it under a temporary name; see [`replace`]. Dropping it leaves the file unchanged.
#[derive(Debug)]
pub struct Replacement {
    temporary: tempfile::NamedTempFile,
    path: PathBuf,
    /// The file to which `path` leads.
    target: PathBuf,
}

impl Replacement {
    /// Empty content for `path`.
    ///
    /// # Errors
    /// If the file cannot be written.
    pub fn begin(path: &Path) -> Result<Self, Failure> {
        let failed = cannot("write", path);
        let existing = writable(path)?;
        let target = if existing.is_some() { fs::canonicalize(path).map_err(failed)? } else { path.to_owned() };
        // `make_in` instead of `tempfile_in`, whose files only their owner can read.
        let temporary =
            tempfile::Builder::new().prefix(PARTIAL_PREFIX).make_in(make_parent(&target)?, |at| File::create_new(at));
        let temporary = temporary.map_err(failed)?;
        if let Some(existing) = existing {
            temporary.as_file().set_permissions(existing.permissions()).map_err(failed)?;
            when_free(&[target.as_path()], || fleet_os::disk::copy_access_list(&target, temporary.path()))
                .map_err(cannot("keep the access list of", path))?;
        }
        Ok(Self { temporary, path: path.to_owned(), target })
    }

    /// The new content.
    pub fn file(&mut self) -> &mut File {
        self.temporary.as_file_mut()
    }

    /// Replaces the file.
    ///
    /// # Errors
    /// If it cannot be written. It is then unchanged.
    pub fn finish(self) -> Result<(), Failure> {
        let failed = cannot("write", &self.path);
        self.temporary.as_file().sync_all().map_err(failed)?;

        let mut temporary = self.temporary.into_temp_path();
        rename(&temporary, &self.target).map_err(failed)?;
        temporary.disable_cleanup(true);
        Ok(())
    }
}

/// The metadata of `path` if it exists. Fails unless it is a regular file that may be changed.
pub fn writable(path: &Path) -> Result<Option<Metadata>, Failure> {
    reserved::check_change("write", path, Extent::Entry)?;
    let Ok(metadata) = fs::metadata(path) else { return Ok(None) };
    require_regular("write", path, &metadata)?;
    if metadata.permissions().readonly() {
        return Err(cannot("write", path)(io::Error::new(io::ErrorKind::PermissionDenied, "it is read-only")));
    }
    Ok(Some(metadata))
}

/// Creates the folder that contains `path`, and returns it.
pub fn make_parent(path: &Path) -> Result<&Path, Failure> {
    let parent = fleet_os::disk::folder_of(path);
    make_folder(parent)?;
    Ok(parent)
}

/// Creates a folder and those above it.
pub fn make_folder(path: &Path) -> Result<(), Failure> {
    // With `..` in the path, a missing folder on the way may be somewhere else than the last one.
    let missing = path.ancestors().skip(1).take_while(|folder| !folder.exists());
    for folder in std::iter::once(path).chain(missing) {
        reserved::check_change("create the folder", folder, Extent::Entry)?;
    }
    fs::create_dir_all(path).map_err(cannot("create the folder", path))
}

/// Whether both paths lead to one file or folder, for example in different letter case.
pub fn is_same(one: &Path, other: &Path) -> bool {
    fleet_os::disk::id(one).is_ok_and(|one| fleet_os::disk::id(other).is_ok_and(|other| one == other))
}

/// The last part of `path`.
pub fn name(path: &Path) -> String {
    path.file_name().unwrap_or_default().to_string_lossy().into_owned()
}

/// The extension of `path` in lower case, without the dot.
pub fn extension(path: &Path) -> String {
    path.extension().unwrap_or_default().to_string_lossy().to_lowercase()
}

/// The content of `folder`, sorted so that a folder precedes its content. Links are not followed.
pub fn walk(folder: &Path, recursive: bool) -> Result<Vec<Entry>, Failure> {
    reserved::check("list", folder, if recursive { Extent::Tree } else { Extent::Entry })?;
    let (mut entries, mut pending) = (Vec::new(), vec![(folder.to_owned(), String::new())]);
    while let Some((current, prefix)) = pending.pop() {
        for entry in fs::read_dir(&current).map_err(cannot("list", &current))? {
            let path = entry.map_err(cannot("list", &current))?.path();
            let metadata = match fs::symlink_metadata(&path) {
                // Another program has removed it in the meantime.
                Err(error) if error.kind() == io::ErrorKind::NotFound => continue,
                other => other.map_err(cannot("read", &path))?,
            };
            let relative = format!("{prefix}{}", name(&path));
            if recursive && metadata.is_dir() {
                pending.push((path.clone(), format!("{relative}/")));
            }
            entries.push(Entry { path, relative, metadata });
            if entries.len() > ENTRIES_MAX {
                return Err(refuse("list", folder, format!("it has more than {ENTRIES_MAX} entries; use a subfolder")));
            }
        }
    }
    entries.sort_by(|one, other| one.relative.cmp(&other.relative));
    Ok(entries)
}

fn require_regular(verb: &str, path: &Path, metadata: &Metadata) -> Result<(), Failure> {
    match (metadata.is_file(), metadata.is_dir()) {
        (true, _) => Ok(()),
        (_, true) => Err(refuse(verb, path, "it is a folder; give the path of a file")),
        _ => Err(refuse(verb, path, "it is a device, pipe or socket; give the path of a file")),
    }
}
