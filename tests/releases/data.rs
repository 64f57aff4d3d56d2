//! Data directories as files of the repository. A database is mostly empty pages, so all files of a node are one compressed
//! file: for each, its path, a NUL, its length (8 bytes, little-endian) and its content.

use std::fs;
use std::io::Write;
use std::os::unix::fs::OpenOptionsExt;
use std::path::{Path, PathBuf};

/// Best compression of DEFLATE.
const LEVEL: u8 = 10;

/// The folder of all releases.
pub(super) fn releases() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/releases")
}

/// The names of the releases, sorted.
pub(super) fn all_releases() -> Vec<String> {
    let entries = fs::read_dir(releases()).expect("the folder exists").flatten();
    let folders = entries.filter(|entry| entry.path().join("facts.json").exists());
    let mut names: Vec<String> = folders.map(|entry| entry.file_name().to_string_lossy().into_owned()).collect();
    names.sort();
    names
}

/// Runs `check` for all `releases` at once, because their nodes mostly wait. A failure names its release as the thread.
pub(super) fn check_each(releases: &[String], check: impl Fn(&str) + Sync) {
    assert!(!releases.is_empty());
    std::thread::scope(|scope| {
        for release in releases {
            let thread = std::thread::Builder::new().name(format!("release {release}"));
            thread.spawn_scoped(scope, || check(release)).expect("a thread can be started");
        }
    });
}

/// Compresses the data directory `from` into the file `to`.
pub(super) fn pack(from: &Path, to: &Path) {
    let mut bytes = Vec::new();
    let mut folders = vec![from.to_owned()];
    while let Some(folder) = folders.pop() {
        for path in
            fs::read_dir(folder).expect("a data directory is readable").map(|entry| entry.expect("readable").path())
        {
            if path.is_dir() {
                folders.push(path);
                continue;
            }
            // The host of services leaves its socket.
            if !path.is_file() {
                continue;
            }
            let content = fs::read(&path).expect("a file of a stopped node is readable");
            let local = from.parent().expect("it is in the folder of a test").as_os_str().as_encoded_bytes();
            assert!(!content.windows(local.len()).any(|part| part == local), "{} has a local path", path.display());
            let name = path.strip_prefix(from).expect("it is below").to_str().expect("paths are UTF-8");
            bytes.extend_from_slice(name.as_bytes());
            bytes.push(0);
            bytes.extend_from_slice(&(content.len() as u64).to_le_bytes());
            bytes.extend_from_slice(&content);
        }
    }
    fs::write(to, miniz_oxide::deflate::compress_to_vec(&bytes, LEVEL)).expect("the repository is writable");
}

/// Writes the files in `from` below `to`.
pub(super) fn unpack(from: &Path, to: &Path) {
    let packed = fs::read(from).unwrap_or_else(|error| panic!("read {}: {error}", from.display()));
    let bytes = miniz_oxide::inflate::decompress_to_vec(&packed).expect("DEFLATE");
    let mut rest = bytes.as_slice();
    while !rest.is_empty() {
        let end = rest.iter().position(|byte| *byte == 0).expect("a path");
        let path = to.join(std::str::from_utf8(&rest[..end]).expect("paths are UTF-8"));
        let (length, content) = rest[end + 1..].split_first_chunk::<8>().expect("a length");
        let (content, next) = content.split_at(usize::try_from(u64::from_le_bytes(*length)).expect("it fits"));
        fs::create_dir_all(path.parent().expect("it is below a folder")).expect("the folder is writable");
        // A node refuses keys that other users can read.
        let file = fs::OpenOptions::new().write(true).create_new(true).mode(0o600).open(&path);
        file.and_then(|mut file| file.write_all(content)).expect("the folder is writable");
        rest = next;
    }
}
