//! Delivers results: checks their size, and stores files at a path or with the job.

use std::io::{self, Read, Seek};
use std::path::{Path, PathBuf};

use fleet_tool_server::files::{RESULT_BYTES_MAX, disk, media_type, too_large};
use fleet_tool_server::{FILE_BYTES_MAX, Failure, File, Reply};
use serde_json::json;

pub(super) fn check_size(bytes: usize) -> Result<(), Failure> {
    if bytes > RESULT_BYTES_MAX { Err(too_large("read less, for example with `offset` and `limit`")) } else { Ok(()) }
}

/// Where a file goes.
pub(super) struct Destination {
    pub(super) name: String,
    path: Option<PathBuf>,
}

impl Destination {
    /// `path` is a file or a folder. A site may choose `suggested`, so only its last part counts.
    pub(super) fn new(path: Option<PathBuf>, name: Option<String>, suggested: &str) -> Self {
        let path = path.filter(|path| !path.as_os_str().is_empty());
        let is_folder = |path: &Path| path.is_dir() || path.to_string_lossy().ends_with(std::path::is_separator);
        let in_path = path.as_deref().filter(|path| !is_folder(path)).and_then(Path::file_name);
        let name =
            name.or(in_path.map(|name| name.to_string_lossy().into_owned())).unwrap_or_else(|| suggested.to_owned());
        let last = name.rsplit(['/', '\\', ':']).next().filter(|last| !["", ".", ".."].contains(last));
        let name = last.unwrap_or("file").to_owned();
        Self { path: path.map(|path| if is_folder(&path) { path.join(&name) } else { path }), name }
    }

    pub(super) fn path(&self) -> Option<&Path> {
        self.path.as_deref()
    }

    /// Writes `content` to the path, if there is one, and returns it as a file of the job if `keep` is set.
    pub(super) fn store(self, mut content: impl Read + Seek, keep: bool) -> Result<Reply, Failure> {
        let Self { name, path } = self;
        let unreadable = |error| Failure::io(format!("read `{name}`"), &error);
        let size = content.seek(io::SeekFrom::End(0)).map_err(unreadable)?;
        if keep && size > FILE_BYTES_MAX as u64 {
            let advice = "write it to a `path`, without `keep`";
            return Err(Failure::invalid(format!(
                "`{name}` has {size} bytes, and a job's file at most {FILE_BYTES_MAX}; {advice}"
            )));
        }
        let written = path.map(|path| write(&path, &mut content)).transpose()?;
        let mut reply = Reply::from(json!({"name": name, "size": size, "path": written}));
        if keep {
            let mut bytes = Vec::new();
            content.rewind().and_then(|()| content.read_to_end(&mut bytes)).map_err(unreadable)?;
            reply.files.push(File { media_type: media_type(Path::new(&name)).to_owned(), name, bytes });
        }
        Ok(reply)
    }
}

/// Replaces the file, and returns its path for later steps.
fn write(path: &Path, content: &mut (impl Read + Seek)) -> Result<String, Failure> {
    let failed = disk::cannot("write", path);
    disk::replace(path, |file| content.rewind().and_then(|()| io::copy(content, file)).map_err(failed))?;
    Ok(fleet_tool_server::files::reserved::lasting_path(path).map_err(failed)?.display().to_string())
}
