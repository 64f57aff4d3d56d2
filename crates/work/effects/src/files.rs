//! The files that the node itself reads and writes for a job, and those that a workflow refers to at a `file`, `http` or `https` URI.
//!
//! Over HTTP they come only from allowed hosts. A local file is used on a thread with the rights and the sandbox of the job's
//! programs. So a program that swaps a link after the check of a path gains nothing.

use std::fs;
use std::io::{self, Read};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use fleet_effect_api::Workplace;
use fleet_tool_api::reserved::{Extent, Reach};
use fleet_tool_api::walls::{Access, Walls};
use fleet_tool_api::{Failure, spelling};
use fleet_workflow::machine::effect::{Authentication, Redacted, Uri};
use fleet_workflow::machine::event::ErrorObject;

use crate::effects::Options;
use crate::http::HttpClient;
use crate::platform::{self, Account};
use crate::sandbox::Sandbox;
use crate::secrets::Mask;

/// Title of the error for a missing file.
const NOT_FOUND: &str = "file not found";

/// The files of this machine, as a job sees them.
#[derive(Clone, Debug)]
pub(crate) struct LocalFiles {
    pub(crate) reach: Arc<Reach>,
    sandbox: Option<Arc<Sandbox>>,
    user: Option<Account>,
    /// The folder where relative paths begin.
    work_dir: PathBuf,
    /// The folder for the copies of uploads.
    pub(crate) uploads: PathBuf,
    /// The folder where the node records what its next start must clean up.
    pub(crate) guard_dir: Option<PathBuf>,
}

fn not_allowed(name: &str, reason: &io::Error) -> ErrorObject {
    ErrorObject::standard("authorization", 403, "file not allowed", format!("{name}: {reason}"))
}

/// Runs `work` as `user`, and within `walls` if the kernel is to enforce any.
pub(crate) fn with_rights<T: Send>(
    user: Option<&Account>,
    walls: Option<&Walls>,
    work: impl FnOnce() -> io::Result<T> + Send,
) -> io::Result<T> {
    let Some(walls) = walls else { return platform::as_user(user, work) };
    // The new thread inherits the user, and its sandbox ends with it.
    let on_confined_thread = || {
        std::thread::scope(|scope| {
            let confined = || platform::confine_thread(walls).and_then(|()| work());
            let thread = std::thread::Builder::new().spawn_scoped(scope, confined)?;
            thread.join().map_err(|_| io::Error::other("the thread for the files of a job has panicked"))?
        })
    };
    platform::as_user(user, on_confined_thread)
}

/// Deletes a folder with its content if it exists, even if a program has made parts of it read-only.
///
/// # Errors
/// If something in it belongs to another user, or is in use on Windows.
pub fn remove_tree(path: &Path) -> io::Result<()> {
    match fs::remove_dir_all(path) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(()),
        Err(error) if error.kind() == io::ErrorKind::PermissionDenied => {}
        removed => return removed,
    }

    let mut folders = vec![path.to_owned()];
    while let Some(folder) = folders.pop() {
        fleet_os::private::restrict_dir(&folder)?;
        for entry in fs::read_dir(&folder)? {
            let entry = entry?;
            folders.extend(entry.file_type()?.is_dir().then(|| entry.path()));
        }
    }
    fs::remove_dir_all(path)
}

impl LocalFiles {
    /// The files for work that has no [`Workplace`].
    pub(crate) fn new(options: &Options) -> Self {
        Self {
            reach: Arc::new(Reach::Outside(options.reserved.clone())),
            sandbox: options.sandbox.clone(),
            user: options.user.clone(),
            work_dir: options.work_dir.clone().unwrap_or_default(),
            uploads: std::env::temp_dir(),
            guard_dir: options.guard_dir.clone(),
        }
    }

    /// The files for a job that has this `workplace`.
    pub(crate) fn at(&self, workplace: Option<&Workplace>) -> Self {
        let Some(workplace) = workplace else { return self.clone() };
        let walls = self.sandbox.as_ref().map(|sandbox| sandbox.walls(workplace));
        let reach = match (walls, &*self.reach) {
            (Some(walls), _) => Reach::Within(walls),
            (None, Reach::Outside(reserved)) => {
                Reach::Beside(reserved.clone(), [workplace.folder.clone(), workplace.uploads()])
            }
            (None, reach) => reach.clone(),
        };
        Self {
            reach: Arc::new(reach),
            work_dir: workplace.folder.clone(),
            uploads: workplace.uploads(),
            ..self.clone()
        }
    }

    /// Refuses a `path` that the job may not use. `name` stands for it in the message.
    async fn check(&self, path: PathBuf, extent: Extent, access: Access, name: &str) -> Result<(), ErrorObject> {
        let reach = Arc::clone(&self.reach);
        let user = self.user.clone();
        // Only the user of jobs can see the links in a job's folder.
        let check = move || platform::as_user(user.as_ref(), || reach.check(&path, extent, access));
        let checked = tokio::task::spawn_blocking(check).await;
        checked.map_err(io::Error::other).flatten().map_err(|reason| not_allowed(name, &reason))
    }

    /// The file that a job means by `path`, if the job may use it in this way.
    pub(crate) async fn allowed(&self, path: &str, access: Access) -> Result<PathBuf, ErrorObject> {
        // Joining would hide a missing or misplaced drive from the check.
        spelling::check(Path::new(path), &self.work_dir)
            .map_err(|reason| ErrorObject::standard("validation", 400, "invalid path", format!("{path}: {reason}")))?;
        let whole = self.work_dir.join(path);
        self.check(whole.clone(), Extent::Entry, access, path).await.map(|()| whole)
    }

    /// The source for the engine of a volume that a task writes as `source: target`.
    ///
    /// A source that is no path names a folder of the robot. Only for a job without walls is it a volume of the engine, which
    /// all namespaces share.
    pub(crate) async fn volume(&self, source: &str, target: &str) -> Result<String, ErrorObject> {
        let name = format!("the volume `{source}`");
        let is_path = source.starts_with('.') || source.contains('/');
        let mut files = self.clone();
        let path = match (&*self.reach, &self.sandbox) {
            (Reach::Within(walls), Some(sandbox)) => {
                files.reach = Arc::new(Reach::Within(walls.for_containers()));
                let named = sandbox.folders().iter().find(|folder| folder.name == source);
                let unnamed =
                    || io::Error::other("write a path such as `./data`, or a name in `robot.folders` of the node");
                match named {
                    _ if is_path => self.work_dir.join(source),
                    Some(folder) => folder.path.clone(),
                    None => return Err(not_allowed(&name, &unnamed())),
                }
            }
            _ if is_path => self.work_dir.join(source),
            _ => return Ok(source.to_owned()),
        };

        let is_read_only =
            target.split_once(':').is_some_and(|(_, options)| options.split(',').any(|word| word == "ro"));
        let access = if is_read_only { Access::Read } else { Access::Write };
        files.check(path.clone(), Extent::Tree, access, &name).await?;

        // The engine would create a missing folder for root, and the job could then neither change nor delete its files.
        let (files, missing) = (self.clone(), path.clone());
        let create = move || files.with_user(|| fs::create_dir_all(missing));
        if !is_read_only && path.starts_with(&self.work_dir) {
            // The path may be a file, and the engine reports any other problem.
            let _ = tokio::task::spawn_blocking(create).await;
        }
        Ok(path.display().to_string())
    }

    /// Runs `work` with the rights of the job's programs.
    pub(crate) fn as_user<T: Send>(&self, work: impl FnOnce() -> Result<T, Failure> + Send) -> Result<T, Failure> {
        let done = self.with_user(|| Ok(work()));
        done.map_err(|error| Failure::io("change to the user of jobs", &error))?
    }

    /// The same for work with plain I/O errors.
    pub(crate) fn with_user<T: Send>(&self, work: impl FnOnce() -> io::Result<T> + Send) -> io::Result<T> {
        let is_enforced = self.sandbox.as_ref().is_some_and(|sandbox| sandbox.is_enforced());
        let walls = match &*self.reach {
            Reach::Within(walls) if is_enforced => Some(walls),
            _ => None,
        };
        with_rights(self.user.as_ref(), walls, work)
    }

    /// Creates the folder for the copies of uploads. The sandbox allows only what exists.
    pub(crate) fn create_uploads(&self) -> io::Result<()> {
        platform::as_user(self.user.as_ref(), || fleet_os::private::create_dir(&self.uploads))
    }

    /// The first `bytes_max` bytes of a regular file.
    pub(crate) fn read(&self, path: &Path, bytes_max: usize) -> io::Result<Vec<u8>> {
        // Opening a named pipe would block until another process writes to it.
        let open = || match fs::metadata(path)?.is_file() {
            true => fs::File::open(path),
            false => Err(io::Error::other("not a regular file")),
        };
        let mut bytes = Vec::new();
        self.with_user(open)?.take(bytes_max as u64).read_to_end(&mut bytes)?;
        Ok(bytes)
    }
}

/// A file to read.
#[derive(Clone, Copy, Debug)]
pub(crate) struct File<'a> {
    /// Its address.
    pub(crate) uri: &'a Redacted<Uri>,
    /// Authentication for the address.
    pub(crate) authentication: Option<&'a Authentication>,
    /// Largest size, bytes.
    pub(crate) bytes_max: usize,
}

impl File<'_> {
    /// Reads the file for the effect with this `key`.
    ///
    /// # Errors
    /// If the file is missing, too large, not a regular file, or must not be read.
    pub(crate) async fn read(
        &self,
        http: &HttpClient,
        local: &LocalFiles,
        key: &str,
        mask: &Mask,
    ) -> Result<Vec<u8>, ErrorObject> {
        let bytes = match path(self.uri.expose()) {
            Some(path) => self.read_here(local, path).await?,
            None => http.fetch(key, self.uri, self.authentication, mask).await?.into(),
        };
        if bytes.len() > self.bytes_max {
            return Err(self.unreadable(format!("the file is larger than {} bytes", self.bytes_max)));
        }
        Ok(bytes)
    }

    /// The file. Of one that is too large, one byte more than the limit.
    async fn read_here(&self, local: &LocalFiles, path: PathBuf) -> Result<Vec<u8>, ErrorObject> {
        let failed = |error: io::Error| match error.kind() {
            io::ErrorKind::NotFound => self.error(NOT_FOUND, error.to_string()),
            _ => self.unreadable(error.to_string()),
        };
        local.check(path.clone(), Extent::Entry, Access::Read, self.uri.public()).await?;
        let (local, bytes_max) = (local.clone(), self.bytes_max + 1);
        let read = tokio::task::spawn_blocking(move || local.read(&path, bytes_max)).await;
        read.map_err(io::Error::other).flatten().map_err(failed)
    }

    /// The error of a file that exists but cannot be used.
    pub(crate) fn unreadable(&self, why: String) -> ErrorObject {
        self.error("file not readable", why)
    }

    fn error(&self, title: &str, why: String) -> ErrorObject {
        ErrorObject::standard("runtime", 500, title, format!("{}: {why}", self.uri.public().as_str()))
    }
}

/// Whether `error` reports a missing file.
pub(crate) fn is_missing(error: &ErrorObject) -> bool {
    error.status == 404 || error.title.as_deref() == Some(NOT_FOUND)
}

/// The path of a `file` URI.
pub(crate) fn path(uri: &str) -> Option<PathBuf> {
    let url = reqwest::Url::parse(uri).ok().filter(|url| url.scheme() == "file")?;
    url.to_file_path().ok()
}
