//! Saves the files that the tools of a local run return.

use std::collections::HashSet;
use std::fs;
use std::io::{self, Write};
use std::path::{Path, PathBuf};

use tempfile::NamedTempFile;

use super::say;
use crate::commands::job::files::local_name;

/// Saves a file in `folder` and prints where. The run continues if that fails.
pub(super) fn save(folder: &Path, name: &str, bytes: &[u8]) {
    say(&match write(folder, name, bytes) {
        Ok(path) => format!("Saved {}", path.display()),
        Err(error) => format!("warning: cannot save `{name}` in {}: {error}", folder.display()),
    });
}

/// Writes a new file. If the name is taken, it gets a number.
fn write(folder: &Path, name: &str, bytes: &[u8]) -> io::Result<PathBuf> {
    fs::create_dir_all(folder)?;
    // Only its owner can read a temporary file, and screenshots may show private data.
    let mut file = NamedTempFile::new_in(folder)?;
    file.write_all(bytes)?;
    let mut taken = HashSet::new();
    loop {
        let path = folder.join(local_name(name, &mut taken));
        match file.persist_noclobber(&path) {
            Ok(_) => return Ok(path),
            Err(refused) if refused.error.kind() == io::ErrorKind::AlreadyExists => file = refused.file,
            Err(refused) => return Err(refused.error),
        }
    }
}
