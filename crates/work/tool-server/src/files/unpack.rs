//! The tool `unpack`. It reads an archive twice: it writes nothing until all names, sizes and checksums have passed.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::File;
use std::io::{self, BufReader, Read, Seek};
use std::path::{Path, PathBuf};

use flate2::read::MultiGzDecoder;
use schemars::JsonSchema;
use serde::Deserialize;
use serde_json::{Value, json};

use super::bounded;
use super::disk::{self, ENTRIES_MAX, cannot, refuse};
use super::reserved::{self, Extent};
use crate::Failure;

const MEGABYTES_DEFAULT: u64 = 1024;
/// Room for the header, long name and padding of a tar entry.
const TAR_HEADER_BYTES: u64 = 2048;

#[derive(Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub(super) struct Unpack {
    /// The zip, tar or tar.gz archive.
    path: PathBuf,
    /// The folder for its content. Files with the same names are replaced.
    to: PathBuf,
    /// The limit for the extracted content, in MiB. Default: 1024.
    max_megabytes: Option<u64>,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Kind {
    File,
    Folder,
    /// A link or device, which is never created.
    Other,
}

struct Member<'a> {
    name: String,
    kind: Kind,
    /// As the archive states it.
    size: u64,
    content: &'a mut dyn Read,
}

type Visit<'a> = &'a mut dyn FnMut(Member<'_>) -> Result<(), Failure>;

pub(super) fn unpack(Unpack { path, to, max_megabytes }: Unpack) -> Result<Value, Failure> {
    let megabytes = max_megabytes.unwrap_or(MEGABYTES_DEFAULT);
    let bytes_max = megabytes.min(1 << 30) << 20;
    let mut file = disk::open(&path)?;
    let (mut files, mut skipped, mut count, mut size) = (Vec::new(), Vec::new(), 0, 0);
    let mut folders = Vec::new();
    let zip_entries = visit(&path, &mut file, bytes_max, &mut |member| {
        count += 1;
        if count > ENTRIES_MAX {
            return Err(refuse("unpack", &path, format!("it has more than {ENTRIES_MAX} entries")));
        }
        let target = target(&to, &member.name).map_err(|reason| refuse("unpack", &path, reason))?;
        reserved::check_change("write", &target, Extent::Entry)?;
        let room = bytes_max - size;
        size += match member.size {
            stated if stated > room => room + 1,
            _ => {
                io::copy(&mut member.content.take(room + 1), &mut io::sink()).map_err(|error| damaged(&path, error))?
            }
        };
        if size > bytes_max {
            return Err(refuse("unpack", &path, format!("its content exceeds {megabytes} MiB; raise `maxMegabytes`")));
        }
        match member.kind {
            Kind::File => files.push(target.to_string_lossy().into_owned()),
            Kind::Other => skipped.push(member.name),
            Kind::Folder => folders.push(target.to_string_lossy().into_owned()),
        }
        Ok(())
    })?;
    require_distinct_names("unpack", &path, &files)?;
    if let Some(name) = file_used_as_folder(&files, &folders, cfg!(windows)) {
        return Err(refuse("unpack", &path, format!("`{name}` would be both a file and a folder; rename one")));
    }
    // `tar --append` updates a file by adding it again, so only a zip archive loses something.
    if zip_entries.is_some_and(|listed| listed > count || files.iter().collect::<BTreeSet<_>>().len() < files.len()) {
        return Err(refuse("unpack", &path, "it has several files with the same name; ask its sender to rename them"));
    }
    let result = json!({"path": to, "files": files, "count": files.len(), "size": size, "skipped": skipped});
    let result = bounded(result, "the archive has too many names; split it")?;
    disk::make_folder(&to)?;
    visit(&path, &mut file, bytes_max, &mut |member| {
        let target = target(&to, &member.name).map_err(|reason| refuse("unpack", &path, reason))?;
        let failed = cannot("write", &target);
        match member.kind {
            Kind::File => disk::replace(&target, |file| io::copy(member.content, file).map(drop).map_err(failed)),
            Kind::Folder => disk::make_folder(&target),
            Kind::Other => Ok(()),
        }
    })?;
    Ok(result)
}

/// One of `files` in whose place another entry needs a folder.
fn file_used_as_folder<'a>(files: &'a [String], folders: &[String], ignores_case: bool) -> Option<&'a str> {
    let key = |name: &String| PathBuf::from(if ignores_case { name.to_lowercase() } else { name.clone() });
    let parents = files.iter().filter_map(|name| key(name).parent().map(Path::to_owned));
    let needed: BTreeSet<PathBuf> = parents.chain(folders.iter().map(key)).collect();

    // Paths are ordered by their parts, so those below a path follow it directly.
    let is_needed = |name: &&String| needed.range(key(name)..).next().is_some_and(|next| next.starts_with(key(name)));
    files.iter().find(is_needed).map(String::as_str)
}

/// On Windows, refuses an `archive` in which one file would replace another, because their `names` differ only in case.
pub(super) fn require_distinct_names<'a>(
    verb: &str,
    archive: &Path,
    names: impl IntoIterator<Item = &'a String>,
) -> Result<(), Failure> {
    if !cfg!(windows) {
        return Ok(());
    }
    let mut seen = BTreeMap::new();
    for name in names {
        if let Some(other) = seen.insert(name.to_lowercase(), name).filter(|other| *other != name) {
            let advice = "rename one, or set `platform: linux` in `metadata.fleet`";
            return Err(refuse(
                verb,
                archive,
                format!("`{other}` and `{name}` are the same name on Windows; {advice}"),
            ));
        }
    }
    Ok(())
}

/// The path for the entry `name`, if it stays inside `folder`. Archives from Windows may separate with `\`.
fn target(folder: &Path, name: &str) -> Result<PathBuf, String> {
    let outside = || format!("the entry `{name}` leads out of the target folder");
    if name.starts_with(['/', '\\']) || name.get(1..2) == Some(":") {
        return Err(outside());
    }
    let mut path = folder.to_owned();
    for part in name.split(['/', '\\']).filter(|part| !matches!(*part, "" | ".")) {
        path.push(part);
        if part == ".." || !path.starts_with(folder) || path.is_symlink() {
            return Err(outside());
        }
    }
    Ok(path)
}

/// Calls `each` for all entries. The first bytes determine the format.
///
/// Of the entries of a zip archive that have the same name, only the last is visited. Returns how many entries a zip archive lists.
fn visit(path: &Path, file: &mut File, bytes_max: u64, each: Visit<'_>) -> Result<Option<usize>, Failure> {
    let mut magic = [0; 2];
    let start = file.rewind().and_then(|()| file.read_exact(&mut magic)).and_then(|()| file.rewind());
    start.map_err(|error| damaged(path, error))?;
    // The tar library reads long names into memory before it returns their entry.
    let stream_max = bytes_max + ENTRIES_MAX as u64 * TAR_HEADER_BYTES;
    match &magic {
        b"PK" if disk::extension(path) != "tar" => visit_zip(path, file, each).map(Some),
        [0x1f, 0x8b] => visit_tar(path, &mut MultiGzDecoder::new(file).take(stream_max), each).map(|()| None),
        _ => visit_tar(path, &mut BufReader::new(file).take(stream_max), each).map(|()| None),
    }
}

fn visit_zip(path: &Path, file: &mut File, each: Visit<'_>) -> Result<usize, Failure> {
    let mut archive = zip::ZipArchive::new(BufReader::new(file)).map_err(|error| damaged(path, error))?;
    for index in 0..archive.len() {
        if archive.by_index_raw(index).is_ok_and(|entry| entry.encrypted()) {
            return Err(refuse("unpack", path, "it is encrypted; use an archive without a password"));
        }
        let mut entry = archive.by_index(index).map_err(|error| damaged(path, error))?;
        let kind = match (entry.is_symlink(), entry.is_dir()) {
            (true, _) => Kind::Other,
            (_, true) => Kind::Folder,
            _ => Kind::File,
        };
        // Many programs write UTF-8 without declaring it.
        let name = match str::from_utf8(entry.name_raw()) {
            Ok(name) => name.to_owned(),
            Err(_) => entry.name().map_err(|error| damaged(path, error))?.into_owned(),
        };
        each(Member { name, kind, size: entry.size(), content: &mut entry })?;
    }

    let start = archive.central_directory_start();
    count_zip_entries(archive.into_inner(), start).map_err(|error| damaged(path, error))
}

/// The number of headers in the central directory at `start`. The library counts only different names.
fn count_zip_entries(mut input: BufReader<&mut File>, start: u64) -> io::Result<usize> {
    input.seek(io::SeekFrom::Start(start))?;
    let mut header = [0; 46];
    let mut count = 0;
    loop {
        input.read_exact(&mut header[..4])?;
        if !header.starts_with(b"PK\x01\x02") {
            return Ok(count);
        }
        input.read_exact(&mut header[4..])?;
        // Those of the name, the extra field and the comment.
        let lengths = [28, 30, 32].map(|at| i64::from(u16::from_le_bytes([header[at], header[at + 1]])));
        input.seek_relative(lengths.iter().sum())?;
        count += 1;
    }
}

fn visit_tar(path: &Path, input: &mut dyn Read, each: Visit<'_>) -> Result<(), Failure> {
    // The library's messages quote the bytes of the header.
    let unreadable = |_| damaged(path, "a header is wrong or missing");
    let mut archive = tar::Archive::new(input);
    for entry in archive.entries().map_err(unreadable)? {
        let mut entry = entry.map_err(unreadable)?;
        let kind = match entry.header().entry_type() {
            tar::EntryType::Regular | tar::EntryType::Continuous | tar::EntryType::GNUSparse => Kind::File,
            tar::EntryType::Directory => Kind::Folder,
            tar::EntryType::XGlobalHeader => continue,
            _ => Kind::Other,
        };
        let name = String::from_utf8_lossy(&entry.path_bytes()).into_owned();
        each(Member { name, kind, size: entry.size(), content: &mut entry })?;
    }
    // The checksum of gzip follows the last entry.
    io::copy(archive.into_inner(), &mut io::sink()).map(drop).map_err(|error| damaged(path, error))
}

fn damaged(path: &Path, cause: impl std::fmt::Display) -> Failure {
    refuse("unpack", path, format!("it is damaged, incomplete, or not a zip, tar or tar.gz archive ({cause})"))
}

#[cfg(test)]
mod tests {
    use super::file_used_as_folder;

    #[test]
    fn file_collides_with_a_folder_in_another_case_only_if_case_is_ignored() {
        let files = ["out/Data", "out/data.old/x", "out/data/sub/x"].map(str::to_owned);
        assert_eq!(file_used_as_folder(&files, &[], true), Some("out/Data"));
        assert_eq!(file_used_as_folder(&files, &[], false), None);
        assert_eq!(file_used_as_folder(&files, &["out/Data".to_owned()], false), Some("out/Data"));
    }
}
