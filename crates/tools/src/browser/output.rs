//! Delivers results: checks their size, and stores files at a path or with the job.

use std::io::{self, Read, Seek};
use std::path::{Path, PathBuf};

use fleet_toolkit::{FILE_BYTES_MAX, Failure, File, Reply};
use serde_json::json;

const RESULT_BYTES_MAX: usize = 1_000_000;

const MEDIA_TYPES: [(&str, &str); 10] = [
    ("csv", "text/csv"),
    ("jpeg", "image/jpeg"),
    ("jpg", "image/jpeg"),
    ("json", "application/json"),
    ("pdf", "application/pdf"),
    ("png", "image/png"),
    ("txt", "text/plain"),
    ("xlsx", "application/vnd.openxmlformats-officedocument.spreadsheetml.sheet"),
    ("xml", "application/xml"),
    ("zip", "application/zip"),
];

pub(super) fn check_size(bytes: usize) -> Result<(), Failure> {
    if bytes > RESULT_BYTES_MAX {
        let advice = "read less, for example with `offset` and `limit`";
        return Err(Failure::invalid(format!("the result exceeds {RESULT_BYTES_MAX} bytes; {advice}")));
    }
    Ok(())
}

pub(super) fn media_type(name: &str) -> &'static str {
    let ending = Path::new(name).extension().unwrap_or_default();
    let known = MEDIA_TYPES.iter().find(|(own, _)| ending.eq_ignore_ascii_case(own));
    known.map_or("application/octet-stream", |(_, media_type)| media_type)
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

    pub(super) fn has_path(&self) -> bool {
        self.path.is_some()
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
        let written = path.map(|path| {
            write(&path, &mut content).map_err(|error| Failure::io(format!("write `{}`", path.display()), &error))
        });
        let mut reply = Reply::from(json!({"name": name, "size": size, "path": written.transpose()?}));
        if keep {
            let mut bytes = Vec::new();
            content.rewind().and_then(|()| content.read_to_end(&mut bytes)).map_err(unreadable)?;
            reply.files.push(File { media_type: media_type(&name).to_owned(), name, bytes });
        }
        Ok(reply)
    }
}

/// Replaces the file in one step, so that a watcher of the folder never sees a part. Returns its absolute path.
fn write(path: &Path, content: &mut (impl Read + Seek)) -> io::Result<String> {
    let path = std::path::absolute(path)?;
    let folder = path.parent().unwrap_or(&path);
    std::fs::create_dir_all(folder)?;
    // Unlike a default temporary file, this one has the usual permissions.
    let mut file = tempfile::Builder::new().make_in(folder, |path| std::fs::File::create_new(path))?;
    content.rewind()?;
    io::copy(content, &mut file)?;
    file.as_file().sync_all()?;
    file.persist(&path)?;
    Ok(path.display().to_string())
}
