//! Stores, lists, fetches and deletes the archives in a folder.
//!
//! Invariant: an archive has its name only when it is complete.

use std::fs::{self, File};
use std::io;
use std::path::{Path, PathBuf};
use std::time::Duration;

use fleet_core::{Clock, Error, ErrorKind, SystemClock};
use reqwest::Client;

use crate::s3::Folder;
use crate::{ArchiveName, Place};

/// Creates the HTTP client. It is called only for S3.
type NewClient<'a> = &'a (dyn Fn() -> Result<Client, Error> + Send + Sync);

/// The value of an environment variable.
pub(crate) type Variables<'a> = &'a dyn Fn(&str) -> Option<String>;

/// An open folder.
pub struct Storage {
    place: Place,
    backend: Backend,
}

enum Backend {
    Directory(PathBuf),
    S3(Box<Folder>),
}

impl Storage {
    /// The folder at `place`. The `AWS_*` variables of this process describe an S3 server.
    ///
    /// # Errors
    /// `FailedPrecondition` if these variables are missing or wrong.
    pub fn open(place: &Place, client: NewClient<'_>) -> Result<Self, Error> {
        Self::open_with(place, client, &|name| std::env::var(name).ok())
    }

    /// Like [`Self::open`], with these `variables` in place of those of the process.
    ///
    /// # Errors
    /// `FailedPrecondition` if they are missing or wrong.
    pub fn open_with(place: &Place, client: NewClient<'_>, variables: Variables<'_>) -> Result<Self, Error> {
        Ok(match place {
            Place::Local(path) => {
                let path = std::path::absolute(Path::new(".").join(path)).map_err(failed("find", place))?;
                Self { place: Place::Local(path.clone()), backend: Backend::Directory(path) }
            }
            Place::S3 { bucket, path } => {
                let folder = Folder::new(bucket, path, client()?, variables)?;
                Self { place: place.clone(), backend: Backend::S3(Box::new(folder)) }
            }
        })
    }

    /// The folder and name of the archive at `place`. In a folder, that is the newest one that `is_wanted`.
    ///
    /// # Errors
    /// `NotFound` if there is none; `InvalidInput` if the wanted archives are of several sites.
    pub async fn find(
        place: &Place,
        client: NewClient<'_>,
        is_wanted: impl Fn(&ArchiveName) -> bool,
    ) -> Result<(Self, String), Error> {
        Self::find_with(place, |folder| Self::open(folder, client), is_wanted).await
    }

    /// Like [`Self::find`], with a function that opens the folder.
    ///
    /// # Errors
    /// The same, and those of `open`.
    pub async fn find_with(
        place: &Place,
        open: impl Fn(&Place) -> Result<Self, Error>,
        is_wanted: impl Fn(&ArchiveName) -> bool,
    ) -> Result<(Self, String), Error> {
        if let Some((folder, name)) = place.as_archive() {
            return Ok((open(&folder)?, name));
        }
        let storage = open(place)?;
        let mut archives = storage.list().await?;
        archives.retain(|(name, _)| is_wanted(name));
        let Some((newest, _)) = archives.first() else {
            return Err(Error::new(ErrorKind::NotFound, format!("{place} has no backup of the site"))
                .with_next_step(format!("`fleetctl backup list {place}` shows the archives there.")));
        };
        if archives.iter().any(|(name, _)| !name.is_of_same_site(newest)) {
            return Err(Error::new(ErrorKind::InvalidInput, format!("{place} has backups of several sites or fleets"))
                .with_next_step(format!("Use `--site`, or name an archive from `fleetctl backup list {place}`.")));
        }
        let tomorrow = SystemClock.now().saturating_add(Duration::from_secs(86_400));
        if newest.is_after(tomorrow) && archives.iter().any(|(name, _)| !name.is_after(tomorrow)) {
            let message = format!("the newest backup in {place} is unknown: {newest} has a time in the future");
            return Err(Error::new(ErrorKind::InvalidInput, message)
                .with_next_step(format!("Check the clock, or name an archive from `fleetctl backup list {place}`.")));
        }
        Ok((storage, newest.to_string()))
    }

    /// The address of the archive `name`.
    pub fn place_of(&self, name: &str) -> Place {
        self.place.join(name)
    }

    /// The archives with their sizes, newest first. Other files are ignored.
    ///
    /// # Errors
    /// If the folder cannot be read.
    pub async fn list(&self) -> Result<Vec<(ArchiveName, u64)>, Error> {
        let files = match &self.backend {
            Backend::Directory(path) => {
                let path = path.clone();
                on_disk(move || list(&path)).await.map_err(failed("list", &self.place))?
            }
            Backend::S3(folder) => folder.list().await.map_err(refused("list", &self.place))?,
        };
        let parse = |(name, bytes): (String, u64)| Some((ArchiveName::parse(&name)?, bytes));
        let mut archives: Vec<_> = files.into_iter().filter_map(parse).collect();
        archives.sort_by(|one, other| other.cmp(one));
        Ok(archives)
    }

    /// Checks that a directory can be written, or that a bucket can be listed. A missing directory is created.
    ///
    /// # Errors
    /// If it cannot.
    pub async fn check(&self) -> Result<(), Error> {
        let Backend::Directory(path) = &self.backend else { return self.list().await.map(drop) };
        let path = path.clone();
        let write = move || fs::create_dir_all(&path).and_then(|()| tempfile::tempfile_in(&path)).map(drop);
        on_disk(write).await.map_err(failed("write to", &self.place))
    }

    /// Stores a copy of `file` as `name`. Only its owner can read it in a directory.
    ///
    /// # Errors
    /// If it cannot be written.
    pub async fn store(&self, name: &str, file: &Path) -> Result<(), Error> {
        match &self.backend {
            Backend::Directory(path) => {
                let (file, path, name) = (file.to_owned(), path.clone(), name.to_owned());
                on_disk(move || copy(&file, &path, &name)).await.map_err(failed("write to", &self.place))
            }
            Backend::S3(folder) => folder.upload(name, file).await.map_err(refused("write to", &self.place)),
        }
    }

    /// A local file with the archive `name`. A download is stored in the directory `scratch`.
    ///
    /// # Errors
    /// `NotFound` if it does not exist.
    pub async fn fetch(&self, name: &str, scratch: &Path) -> Result<PathBuf, Error> {
        let place = self.place_of(name);
        match &self.backend {
            Backend::Directory(path) => {
                tokio::fs::File::open(path.join(name)).await.map_err(failed("read", &place))?;
                Ok(path.join(name))
            }
            Backend::S3(folder) => {
                let private = tempfile::Builder::new().make_in(scratch, fleet_os::private::create_new);
                let file = private.and_then(|file| Ok(file.keep()?.1)).map_err(failed("read", &place))?;
                folder.download(name, &file).await.map_err(refused("read", &place))?;
                Ok(file)
            }
        }
    }

    /// Deletes an archive.
    ///
    /// # Errors
    /// If it cannot be deleted.
    pub async fn delete(&self, name: &ArchiveName) -> Result<(), Error> {
        let name = name.to_string();
        let place = self.place_of(&name);
        match &self.backend {
            Backend::Directory(path) => tokio::fs::remove_file(path.join(name)).await.map_err(failed("delete", &place)),
            Backend::S3(folder) => folder.delete(&name).await.map_err(refused("delete", &place)),
        }
    }
}

fn failed(verb: &'static str, place: &Place) -> impl FnOnce(io::Error) -> Error {
    move |source| {
        let is_missing = source.kind() == io::ErrorKind::NotFound;
        let kind = if is_missing { ErrorKind::NotFound } else { ErrorKind::FailedPrecondition };
        Error::new(kind, format!("{verb} {place}"))
            .with_next_step("Check the path, its permissions and the free space.")
            .with_source(source)
    }
}

fn refused(verb: &'static str, place: &Place) -> impl FnOnce(Error) -> Error {
    move |source| {
        let next_step = match source.kind {
            ErrorKind::Unavailable => "Check AWS_ENDPOINT_URL, the network and the server, and try again.",
            _ => "Check the bucket, AWS_ENDPOINT_URL, AWS_REGION and the access key.",
        };
        Error::new(source.kind, format!("{verb} {place}")).with_next_step(next_step).with_source(source)
    }
}

async fn on_disk<T: Send + 'static>(work: impl FnOnce() -> io::Result<T> + Send + 'static) -> io::Result<T> {
    tokio::task::spawn_blocking(work).await?
}

fn list(directory: &Path) -> io::Result<Vec<(String, u64)>> {
    let mut files = Vec::new();
    for entry in fs::read_dir(directory)? {
        let entry = entry?;
        let name = entry.file_name();
        let Some(name) = name.to_str().filter(|name| ArchiveName::parse(name).is_some()) else { continue };
        match fs::metadata(entry.path()) {
            Ok(facts) => files.push((name.to_owned(), facts.len())),
            // Another program has deleted it in the meantime.
            Err(_) if entry.path().symlink_metadata().is_err_and(|gone| gone.kind() == io::ErrorKind::NotFound) => {}
            // Without it, an older archive would count as the newest one.
            Err(error) => return Err(io::Error::new(error.kind(), format!("{name}: {error}"))),
        }
    }
    Ok(files)
}

fn copy(file: &Path, directory: &Path, name: &str) -> io::Result<()> {
    fs::create_dir_all(directory)?;
    let mut partial = tempfile::Builder::new().suffix(".partial").make_in(directory, fleet_os::private::create_new)?;
    io::copy(&mut File::open(file)?, partial.as_file_mut())?;
    partial.as_file().sync_all()?;
    partial.persist(directory.join(name))?;
    // Some network file systems cannot sync a directory.
    let _unsupported = fleet_os::disk::sync_dir(directory);
    Ok(())
}
