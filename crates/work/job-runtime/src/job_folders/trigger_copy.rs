//! Takes the copy of a file that a trigger has found. It becomes the first layer of a job that does not exist yet.

use std::fs::File;
use std::io;
use std::path::PathBuf;

use fleet_core::{Digest, Error, ErrorKind, JobId};
use fleet_effects::real_path;
use fleet_model::triggers::record::SeenFile;

use super::content::FolderError;
use super::storing::Storing;
use super::{JobFolders, REPLICATED_BYTES_MAX, layer};
use crate::job_files::on_disk;

/// A file that a trigger has found.
#[derive(Clone, Debug)]
pub struct FoundFile {
    /// The namespace of the trigger's workflow.
    pub namespace: String,
    /// The trigger's directory. A link that leads out of it is not followed.
    pub directory: PathBuf,
    /// Its absolute path.
    pub path: PathBuf,
    /// Its size and time.
    pub seen: SeenFile,
    /// The path of the copy in the job's folder.
    pub copy: String,
}

impl JobFolders {
    /// Stores `found` on a majority of the voters as the first content of the folder of `job`. Returns the name of that layer.
    ///
    /// # Errors
    /// If the file is too large, cannot be read or has changed, or the voters cannot store it. Waiting files must not take the
    /// room that running jobs need, so they get only half of it.
    pub async fn copy_found_file(&self, job: JobId, found: FoundFile) -> Result<Digest, Error> {
        let refused = |reason: &str| Error::new(ErrorKind::ResourceExhausted, reason);
        if found.seen.bytes > REPLICATED_BYTES_MAX {
            return Err(refused("it is too large"));
        }
        if !self.0.files.has_room_for_waiting_files() {
            return Err(refused("copies of folders take half of `files.node-bytes`"));
        }

        let effects = self.0.effects.clone();
        let pack = |full_parts| async move {
            let read = move || {
                effects.check_named(&found.namespace, &found.path)?;
                let directory = real_path(&found.directory)?;
                let file = effects.as_job(Some(&directory), || found.open_below(&directory))?;
                let last_bytes = layer::pack_file(&file, &found.copy, found.seen.bytes, full_parts)?;
                found.check_unchanged(&file).map(|()| last_bytes)
            };
            tokio::task::spawn_blocking(read).await.map_err(io::Error::other)?
        };

        let mut storing = Storing::new(&self.0, job);
        let error = match storing.store(pack, None).await {
            Ok(head) if storing.is_replicated => return Ok(head),
            Ok(_) => Error::new(ErrorKind::Unavailable, "no majority of the voters has stored it"),
            Err(FolderError::Store(error)) => error,
            Err(source) => Error::new(ErrorKind::Internal, "read it").with_source(source),
        };

        let files = self.0.files.clone();
        let useless = storing.parts;
        on_disk(move || {
            files.delete_layers(job, Some(&useless));
            Err(error)
        })
        .await
    }
}

impl FoundFile {
    fn open_below(&self, directory: &std::path::Path) -> io::Result<File> {
        let path = real_path(&self.path)?;
        if !path.starts_with(directory) || !path.is_file() {
            return Err(io::Error::other("it is no file in the trigger's directory"));
        }
        File::open(path)
    }

    fn check_unchanged(&self, file: &File) -> io::Result<()> {
        let is_same = SeenFile::from(&file.metadata()?) == self.seen;
        if is_same { Ok(()) } else { Err(io::Error::other("it has changed")) }
    }
}
