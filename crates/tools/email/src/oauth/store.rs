//! Keeps the newest tokens of a grant: in this process, or in a folder that the jobs of a robot share.
//!
//! The key of a file comes from the credential in the workflow's secret, so the file is useless without that secret. Some
//! providers revoke a sign-in whose refresh token is used twice, so a lock lets only one process renew it at a time.

use std::collections::BTreeMap;
use std::fs::{self, File, TryLockError};
use std::path::{Path, PathBuf};
use std::time::Duration;

use aws_lc_rs::digest::{self, SHA256};
use data_encoding::HEXLOWER;
use fleet_tool_server::Failure;
use fleet_tool_server::files::disk;
use fleet_tool_server::files::reserved::{self, Extent};
use fleet_tool_support::sealed::TOKENS;
use parking_lot::{Mutex, MutexGuard};
use serde::{Deserialize, Serialize};

const FILE_BYTES_MAX: usize = 1 << 20;
/// Most grants whose tokens stay in this process.
const GRANTS_MAX: usize = 1000;
const LOCK_PAUSE: Duration = Duration::from_millis(20);

#[derive(Clone, Default, Deserialize, Serialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct Kept {
    pub(super) access_token: String,
    /// Seconds since 1970.
    pub(super) expires_at: i64,
    pub(super) refresh_token: Option<String>,
    /// The digest of the settings with which the access token was requested.
    pub(super) settings: String,
}

/// The place of one grant. It holds the lock of its file until it is dropped.
pub(super) struct Store {
    name: String,
    key: String,
    file: Option<(PathBuf, File)>,
}

/// SHA-256 of `parts`, in hexadecimal digits.
pub(super) fn digest(parts: &[&str]) -> String {
    HEXLOWER.encode(digest::digest(&SHA256, parts.join("\0").as_bytes()).as_ref())
}

fn memory() -> MutexGuard<'static, BTreeMap<String, Kept>> {
    static KEPT: Mutex<BTreeMap<String, Kept>> = Mutex::new(BTreeMap::new());
    KEPT.lock()
}

impl Store {
    /// The place of the grant with this `identity`, which includes its credential.
    pub(super) async fn open(identity: &[&str], folder: Option<&Path>) -> Result<Self, Failure> {
        let name = digest(&[&["name"], identity].concat());
        let key = digest(&[&["key"], identity].concat());
        let file = match folder {
            Some(folder) => {
                let path = folder.join(format!("{name}.token"));
                let lock = lock(folder, &path.with_extension("lock")).await?;
                Some((path, lock))
            }
            None => None,
        };
        Ok(Self { name, key, file })
    }

    pub(super) fn read(&self) -> Result<Option<Kept>, Failure> {
        let Some((path, _)) = &self.file else { return Ok(memory().get(&self.name).cloned()) };
        if !path.try_exists().map_err(disk::cannot("read", path))? {
            return Ok(None);
        }
        let plain = TOKENS.open(&disk::read(path, FILE_BYTES_MAX)?, &self.key).ok();
        let kept = plain.and_then(|plain| serde_json::from_slice(&plain).ok());
        kept.map(Some).ok_or_else(|| disk::refuse("read", path, "the tokens are damaged; delete the file"))
    }

    pub(super) fn write(&self, kept: Kept) -> Result<(), Failure> {
        let Some((path, _)) = &self.file else {
            let mut memory = memory();
            if memory.len() == GRANTS_MAX {
                memory.pop_first();
            }
            memory.insert(self.name.clone(), kept);
            return Ok(());
        };
        let sealed = TOKENS.seal(serde_json::json!(kept).to_string().into_bytes(), &self.key);
        disk::write(path, &sealed.map_err(|_| disk::refuse("write", path, "the tokens cannot be encrypted"))?)
    }
}

/// Waits for the lock at `path`, until the time limit of the call ends.
async fn lock(folder: &Path, path: &Path) -> Result<File, Failure> {
    let failed = disk::cannot("lock", path);
    reserved::check_change("lock", path, Extent::Entry)?;
    fs::create_dir_all(folder).map_err(failed)?;

    // Windows does not lock a file that is open only for appending.
    let file = File::options().create(true).read(true).append(true).open(path).map_err(failed)?;
    loop {
        match file.try_lock() {
            Ok(()) => return Ok(file),
            Err(TryLockError::WouldBlock) => tokio::time::sleep(LOCK_PAUSE).await,
            Err(TryLockError::Error(error)) => return Err(failed(error)),
        }
    }
}
