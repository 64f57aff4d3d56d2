//! The functions of this crate on Windows.

use std::collections::BTreeSet;
use std::fs::{File, Metadata, OpenOptions};
use std::io;
use std::os::windows::io::OwnedHandle;
use std::path::{Path, PathBuf};
use std::sync::LazyLock;
use std::time::Duration;

use fleet_windows::access::{self, own_account};
use fleet_windows::{clock, files, machine, power, sandbox};

use crate::disk::{FileId, Space, folder_of};

/// The system, the administrators, and two placeholders for the owner of a file.
const TRUSTED: [&str; 4] = ["S-1-5-18", "S-1-5-32-544", "S-1-3-0", "S-1-3-4"];
/// The beginning of the accounts of services, which only an administrator can install.
const SERVICES: &str = "S-1-5-80-";
/// The beginning of the accounts that a machine or a domain has created.
const USERS: &str = "S-1-5-21-";
/// The service that `fleetd install` registers.
const NODE_SERVICE: &str = "Fleet";
/// The variables that name folders of all users and programs.
const COMMON_FOLDERS: [&str; 7] = ["ProgramData", "ProgramFiles", "PUBLIC", "SystemRoot", "TEMP", "TMP", "USERPROFILE"];

/// The account that an administrator has chosen for that service. The lookup may have to ask the domain.
static NODE_ACCOUNT: LazyLock<io::Result<Option<String>>> = LazyLock::new(node_account);

pub(crate) fn host_name() -> String {
    machine::name().unwrap_or_default()
}

pub(crate) fn description() -> String {
    format!("Windows {} {}", machine::version(), std::env::consts::ARCH)
}

/// A job can also run without it, and recovers from a sleep as from any loss of its robot.
pub(crate) fn stay_awake(reason: &str) -> Option<OwnedHandle> {
    power::require_system(reason).ok()
}

pub(crate) fn boot_time() -> Duration {
    clock::since_boot()
}

/// Windows adjusts only its wall clock.
pub(crate) fn raw_time() -> Duration {
    clock::since_boot()
}

pub(crate) fn space(path: &Path) -> io::Result<Space> {
    let folder = if path.metadata()?.is_dir() { path } else { folder_of(path) };
    let (total, free) = files::total_and_free(folder)?;
    Ok(Space { used: total.saturating_sub(free), free })
}

pub(crate) fn file_id(path: &Path) -> io::Result<FileId> {
    files::volume_and_index(path).map(|(device, index)| FileId { device, index })
}

pub(crate) fn copy_access_list(from: &Path, to: &Path) -> io::Result<()> {
    access::copy_list(from, to)
}

pub(crate) fn sync_dir(path: &Path) -> io::Result<()> {
    files::sync_folder(path)
}

/// A rename over an open file has the same error as a missing right.
pub(crate) fn is_in_use(paths: &[&Path], error: &io::Error) -> bool {
    files::is_sharing_violation(error)
        || error.kind() == io::ErrorKind::PermissionDenied && paths.iter().any(|path| files::is_open_elsewhere(path))
}

/// Follows no writers, because [`crate::disk::has_writer`] can ask Windows at any time.
#[derive(Debug, Default)]
pub struct Writers {}

impl Writers {
    /// Does nothing.
    ///
    /// # Errors
    ///
    /// Only on Linux.
    pub fn watch(&mut self, _: &[PathBuf]) -> io::Result<()> {
        Ok(())
    }

    /// Returns no files.
    pub fn open_files(&mut self) -> BTreeSet<PathBuf> {
        BTreeSet::new()
    }

    /// Returns no files.
    pub fn early_files(&self) -> Vec<(PathBuf, Metadata)> {
        Vec::new()
    }

    /// Returns no folders.
    pub fn remote_folders(&self) -> BTreeSet<PathBuf> {
        BTreeSet::new()
    }
}

pub(crate) fn has_writer(path: &Path) -> bool {
    files::has_writer(path)
}

pub(crate) fn create_private_dir(path: &Path) -> io::Result<()> {
    if path.as_os_str().is_empty() || path.is_dir() {
        return Ok(());
    }
    path.parent().map_or(Ok(()), create_private_dir)?;

    let created = match may_inherit(path) {
        true => std::fs::create_dir(path).and_then(|()| restrict_file(path)),
        false => access::create_folder(path, &own_account()?),
    };
    match created {
        // Another thread was faster.
        Err(error) if error.kind() == io::ErrorKind::AlreadyExists && path.is_dir() => Ok(()),
        created => created,
    }
}

pub(crate) fn open_private(path: &Path, options: &mut OpenOptions) -> io::Result<File> {
    match options.open(path) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => {}
        opened => return opened,
    }
    match create_private(path) {
        Err(error) if error.kind() != io::ErrorKind::AlreadyExists => Err(error),
        _ => options.open(path),
    }
}

pub(crate) fn create_private(path: &Path) -> io::Result<File> {
    if !may_inherit(path) {
        return access::create_file(path, &own_account()?);
    }
    let file = File::options().write(true).create_new(true).open(path)?;
    restrict_file(path).map(|()| file)
}

/// Whether the folder of `path` is private. What an administrator creates there must stay open to the service that uses it.
fn may_inherit(path: &Path) -> bool {
    is_shared(folder_of(path)).is_ok_and(|is_shared| !is_shared)
}

pub(crate) fn restrict_file(path: &Path) -> io::Result<()> {
    if is_shared(path)? { access::restrict(path, &own_account()?) } else { Ok(()) }
}

pub(crate) fn restrict_dir(path: &Path) -> io::Result<()> {
    let refuse = |reason: &str| Err(io::Error::new(io::ErrorKind::PermissionDenied, reason));
    let real = path.canonicalize()?;
    let mut common = COMMON_FOLDERS.into_iter().filter_map(std::env::var_os);
    if real.parent().is_none()
        || common.any(|folder| Path::new(&folder).canonicalize().is_ok_and(|folder| folder == real))
    {
        return refuse("other programs of this machine share the directory");
    }

    let own = own_account()?;
    let rights = access::of(path)?;
    let has_other_user = rights.allowed.iter().any(|account| account.starts_with(USERS) && *account != own);
    if has_other_user && NODE_ACCOUNT.is_err() {
        return refuse(
            "the service `Fleet` may use the directory, and its account cannot be looked up; use that account",
        );
    }

    // Every user can create a folder in `ProgramData`, and its owner can take the rights back.
    if !is_trusted(&rights.owner, &own) {
        return refuse("the directory belongs to another account, or its file system has no access lists");
    }
    // A change visits every file in the directory.
    if is_shared(path)? { access::restrict(path, &own) } else { Ok(()) }
}

pub(crate) fn is_shared(path: &Path) -> io::Result<bool> {
    let own = own_account()?;
    Ok(access::of(path)?.allowed.iter().any(|account| !is_trusted(account, &own)))
}

fn is_trusted(account: &str, own: &str) -> bool {
    // `S-1-5-80-0` is the group of all services.
    let is_one_service = account.strip_prefix(SERVICES).is_some_and(|rest| rest != "0");
    let is_node = || matches!(&*NODE_ACCOUNT, Ok(Some(node)) if node == account);
    account == own || TRUSTED.contains(&account) || is_one_service || sandbox::is_identity(account) || is_node()
}

fn node_account() -> io::Result<Option<String>> {
    let name = match access::account_name_of_service(NODE_SERVICE) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
        name => name?.to_ascii_lowercase(),
    };

    let name = name.trim_start_matches(r".\");
    let is_always_trusted = name == "localsystem" || name.starts_with(r"nt service\");
    if is_always_trusted { Ok(None) } else { access::account_named(name).map(Some) }
}

pub(crate) fn changed_at(metadata: &std::fs::Metadata) -> io::Result<std::time::SystemTime> {
    metadata.modified()
}
