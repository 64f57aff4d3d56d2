//! Saves the files that the tools of a local run return.

use std::fs::{self, File};
use std::io::{self, Write};
use std::path::{Path, PathBuf};

use super::say;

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
    let (stem, extension) = name.split_at(name.rfind('.').filter(|dot| *dot > 0).unwrap_or(name.len()));
    let (mut path, mut number) = (folder.join(name), 1);
    loop {
        match File::create_new(&path) {
            Err(error) if error.kind() == io::ErrorKind::AlreadyExists => number += 1,
            file => return file?.write_all(bytes).map(|()| path),
        }
        path = folder.join(format!("{stem}-{number}{extension}"));
    }
}
