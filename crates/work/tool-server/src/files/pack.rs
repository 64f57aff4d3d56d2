//! The tool `pack`, which creates zip and tar archives. A linked file is packed with its content.

use std::fs::{self, File};
use std::io::{self, Write};
use std::path::{Path, PathBuf};

use flate2::Compression;
use flate2::write::GzEncoder;
use schemars::JsonSchema;
use serde::Deserialize;
use serde_json::{Value, json};
use zip::write::SimpleFileOptions;

use super::disk::{self, ENTRIES_MAX, Entry, cannot, refuse};
use super::folders::Filter;
use super::reserved::{self, Extent};
use super::unpack::require_distinct_names;
use crate::Failure;

#[derive(Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub(super) struct Pack {
    /// The archive. Its name ends with .zip, .tar, .tar.gz or .tgz.
    path: PathBuf,
    /// The files and folders to add, each under its name.
    from: Vec<PathBuf>,
    /// The folder that names in the archive are relative to. Default: the parent of each path.
    base: Option<PathBuf>,
    /// Takes only the files that match from folders, such as *.pdf.
    pattern: Option<String>,
}

pub(super) fn pack(arguments: Pack) -> Result<Value, Failure> {
    let path = &arguments.path;
    let write: fn(&mut File, &[Entry]) -> io::Result<()> = match disk::extension(path).as_str() {
        "zip" => write_zip,
        "tar" => |file, entries| write_tar(file, entries).map(drop),
        "gz" | "tgz" => {
            |file, entries| write_tar(GzEncoder::new(file, Compression::default()), entries)?.finish().map(drop)
        }
        _ => return Err(refuse("create", path, "its name must end with .zip, .tar, .tar.gz or .tgz")),
    };
    let entries = collect(&arguments)?;
    require_distinct_names("create", path, entries.iter().map(|entry| &entry.relative))?;
    let size = disk::replace(path, |file| {
        write(file, &entries)
            .and_then(|()| file.metadata())
            .map(|metadata| metadata.len())
            .map_err(cannot("create", path))
    })?;
    let count = entries.iter().filter(|entry| entry.metadata.is_file()).count();
    Ok(json!({"path": path, "count": count, "size": size}))
}

/// The entries of the archive, with their names in it as `relative`.
fn collect(Pack { path, from, base, pattern }: &Pack) -> Result<Vec<Entry>, Failure> {
    let (filter, archive) = (Filter::new(pattern.as_deref())?, fs::canonicalize(path).ok());
    let mut entries = Vec::new();
    for source in from {
        reserved::check("read", source, Extent::Tree)?;
        let name = name_in_archive(source, base.as_deref())?;
        let real = fs::canonicalize(source).map_err(cannot("read", source))?;
        if real.is_dir() {
            let found = disk::walk(&real, true)?.into_iter().filter(|entry| filter.accepts(entry));
            let prefix = if name.is_empty() { name } else { format!("{name}/") };
            for entry in found {
                entries.push(Entry { relative: format!("{prefix}{}", entry.relative), ..followed(entry)? });
            }
        } else {
            let metadata = disk::open(source)?.metadata().map_err(cannot("read", source))?;
            entries.push(Entry { path: real, relative: name, metadata });
        }
        if entries.len() > ENTRIES_MAX {
            return Err(refuse("create", path, format!("it would have more than {ENTRIES_MAX} entries")));
        }
    }
    // An earlier run may have left the archive in one of the folders.
    entries.retain(|entry| Some(&entry.path) != archive.as_ref());
    if let Some(pattern) = pattern.as_ref().filter(|_| !entries.iter().any(|entry| entry.metadata.is_file())) {
        return Err(refuse("create", path, format!("no file matches `{pattern}`; check `pattern` and `from`")));
    }

    entries.sort_by(|one, other| one.relative.cmp(&other.relative));
    match entries.windows(2).find(|pair| pair[0].relative == pair[1].relative) {
        Some(pair) => Err(refuse("create", path, format!("two entries are named `{}`; set `base`", pair[0].relative))),
        None => Ok(entries),
    }
}

/// `entry` with the content that it links to. As in `copy`, a linked folder, a device or a pipe is an error.
fn followed(entry: Entry) -> Result<Entry, Failure> {
    if entry.metadata.is_file() || entry.metadata.is_dir() {
        return Ok(entry);
    }
    let metadata = disk::open(&entry.path)?.metadata().map_err(cannot("read", &entry.path))?;
    Ok(Entry { metadata, ..entry })
}

fn name_in_archive(source: &Path, base: Option<&Path>) -> Result<String, Failure> {
    let Some(base) = base else { return Ok(disk::name(source)) };
    let real = |path| fs::canonicalize(path).map_err(cannot("read", path));
    let (whole, base) = (real(source)?, real(base)?);
    let below = whole.strip_prefix(base).map_err(|_| refuse("pack", source, "it is not inside `base`"))?;
    Ok(below.iter().map(|part| part.to_string_lossy()).collect::<Vec<_>>().join("/"))
}

fn write_zip(file: &mut File, entries: &[Entry]) -> io::Result<()> {
    let mut archive = zip::ZipWriter::new(file);
    for Entry { path, relative, metadata } in entries {
        let options = SimpleFileOptions::default()
            .last_modified_time(zip_time(metadata).unwrap_or_default())
            .large_file(metadata.len() >= 1 << 31);
        if metadata.is_dir() {
            archive.add_directory(relative, options)?;
        } else {
            archive.start_file(relative, options)?;
            io::copy(&mut File::open(path)?, &mut archive)?;
        }
    }
    archive.finish()?;
    Ok(())
}

fn zip_time(metadata: &fs::Metadata) -> Option<zip::DateTime> {
    let time = jiff::tz::Offset::UTC.to_datetime(metadata.modified().ok()?.try_into().ok()?);
    let [month, day, hour, minute, second] =
        [time.month(), time.day(), time.hour(), time.minute(), time.second()].map(i8::unsigned_abs);
    zip::DateTime::from_date_and_time(time.year().try_into().ok()?, month, day, hour, minute, second).ok()
}

fn write_tar<W: Write>(output: W, entries: &[Entry]) -> io::Result<W> {
    let mut archive = tar::Builder::new(output);
    archive.sparse(false);
    for entry in entries {
        archive.append_path_with_name(&entry.path, &entry.relative)?;
    }
    archive.into_inner()
}
