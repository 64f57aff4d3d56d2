//! The files of the writing node that a backup includes on request: rules for alerts, and logs.
//!
//! Invariant: an archive gives a file only a name. It is unpacked into a folder that this program chooses.

use std::collections::BTreeSet;
use std::fs::{self, File};
use std::io::{self, Read, Write};
use std::path::{Path, PathBuf};

use fleet_core::Error;
use fleet_os::private;
use serde::{Deserialize, Serialize};

use crate::archive::{Entry, damaged};

/// The folder of the unpacked files, in the data directory.
pub const RESTORED: &str = "restored";
/// Bytes of a file in one entry.
const PART_BYTES: u64 = 1024 * 1024;

/// A kind of files. Add new variants at the end, with a new version in the header.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Folder {
    /// The files of `alerts.rules`.
    Rules,
    /// The logs of the node, without those of single jobs.
    Logs,
}

impl Folder {
    /// All kinds.
    pub const ALL: [Self; 2] = [Self::Rules, Self::Logs];

    /// Its name in the settings, and that of its folder.
    pub const fn name(self) -> &'static str {
        match self {
            Self::Rules => "rules",
            Self::Logs => "logs",
        }
    }
}

/// Passes the files at `paths` to `add` in parts. Returns a warning for each file that is missing or incomplete.
pub(crate) fn collect(
    folder: Folder,
    paths: Vec<PathBuf>,
    mut add: impl FnMut(&Entry) -> Result<(), Error>,
) -> Result<Vec<String>, Error> {
    // All are opened first, because a rotation renames logs.
    let open = |path: &Path| File::open(path).and_then(|file| Ok((file.metadata()?.len(), file)));
    let opened: Vec<_> = paths.into_iter().map(|path| (open(&path), path)).collect();
    let (mut names, mut warnings) = (BTreeSet::new(), Vec::new());
    for (file, path) in opened {
        let mut name = path.file_name().unwrap_or_default().to_string_lossy().replace(['\\', ':'], "_");
        while !names.insert(name.clone()) {
            name.insert_str(0, "other-");
        }
        let mut lacks = |error: io::Error| warnings.push(format!("the archive lacks {}: {error}", path.display()));
        let Ok(mut file) = file.map(|(length, file)| file.take(length)).map_err(&mut lacks) else { continue };
        loop {
            let mut part = Vec::new();
            let Ok(length) = file.by_ref().take(PART_BYTES).read_to_end(&mut part).map_err(&mut lacks) else { break };
            add(&Entry::NodeFile { folder, name: name.clone(), part: part.into() })?;
            if (length as u64) < PART_BYTES {
                break;
            }
        }
    }
    Ok(warnings)
}

/// Appends `part` to the file `name`, below the data directory `directory`.
pub(crate) fn unpack(directory: &Path, folder: Folder, name: &str, part: &[u8]) -> Result<io::Result<()>, Error> {
    if Path::new(name).file_name().is_none_or(|last| last != name) || name.contains(['\\', ':']) {
        return Err(damaged("the name of a file has a path"));
    }
    let restored = directory.join(RESTORED);
    let append = || {
        fs::create_dir_all(restored.join(folder.name()))?;
        private::restrict_dir(&restored)?;
        File::options().create(true).append(true).open(restored.join(folder.name()).join(name))?.write_all(part)
    };
    Ok(append())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn files_come_back_whole_and_stay_in_their_folder() {
        let root = tempfile::tempdir().unwrap();
        let large: Vec<u8> = (0..2 * PART_BYTES + 7).map(|number| (number % 251) as u8).collect();
        let paths = ["a/rules.yml", "b/rules.yml", "a/empty", "missing"].map(|name| root.path().join(name));
        for (path, content) in paths.iter().zip([large.as_slice(), b"second", b""]) {
            fs::create_dir_all(path.parent().unwrap()).unwrap();
            fs::write(path, content).unwrap();
        }
        let add = |entry: &Entry| {
            let Entry::NodeFile { folder, name, part } = entry else { panic!("{entry:?}") };
            unpack(root.path(), *folder, name, part.as_slice()).map(|written| written.unwrap())
        };
        let warnings = collect(Folder::Rules, paths.into(), add).unwrap();
        assert!(warnings.len() == 1 && warnings[0].contains("missing"), "{warnings:?}");
        let read = |name: &str| fs::read(root.path().join("restored/rules").join(name)).unwrap();
        assert!(read("rules.yml") == large && read("other-rules.yml") == b"second" && read("empty").is_empty());
        for name in ["../x", "/x", "..", "", "a/b", "a\\b"] {
            assert!(unpack(root.path(), Folder::Logs, name, b"").is_err(), "{name}");
        }
    }
}
