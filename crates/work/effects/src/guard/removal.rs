//! Removes what a child leaves besides its processes, such as a container.
//!
//! Normally the guard does this. If the guard is killed first, its starter does it. If the starter is killed too, the
//! next start of the node does it: each pending removal has a file in the guards' directory. Delayed removals also have
//! a file; the node checks these files periodically. A removal that fails becomes a delayed one.

use std::path::{Path, PathBuf};
use std::time::Duration;
use std::{fs, io};

use fleet_core::{Clock, Digest, SystemClock, Timestamp};
use futures_util::future::join_all;
use serde::{Deserialize, Serialize};
use tempfile::TempPath;

use super::protocol::Removal;
use crate::platform;

/// Timeout of a removal.
const REMOVAL_TIMEOUT: Duration = Duration::from_secs(30);
/// A delayed removal that fails is retried for this time.
const RETRIED_FOR: Duration = Duration::from_secs(7 * 24 * 60 * 60);
/// Prefix of the files for pending removals.
const PENDING_PREFIX: &str = "left-";
/// Prefix of the files for delayed removals.
const DELAYED_PREFIX: &str = "later-";

/// A delayed removal.
#[derive(Serialize, Deserialize)]
struct DelayedRemoval {
    due: Timestamp,
    removal: Removal,
}

/// Runs `removal` and returns whether it succeeded. A repeat of the effect on this machine also removes what is left.
pub(crate) async fn remove(removal: &Removal, environment: &[(String, String)]) -> bool {
    let succeeded = platform::run(&removal.program, &removal.arguments, environment, removal.user.as_ref());
    let is_removed = matches!(tokio::time::timeout(REMOVAL_TIMEOUT, succeeded).await, Ok(Ok(true)));
    if !is_removed {
        let Removal { program, arguments, .. } = removal;
        tracing::warn!(program, ?arguments, "cannot remove a container; run this command if it still exists");
    }
    is_removed
}

/// Writes the file for a pending removal. Dropping the result deletes the file.
pub(super) fn record(guard_dir: &Path, removal: &Removal) -> io::Result<TempPath> {
    let content = serde_json::to_vec(removal)?;
    // A repeat of the effect has the same container and overwrites the file.
    let path = guard_dir.join(format!("{PENDING_PREFIX}{}", Digest::of(&content)));
    // A delayed removal from an earlier run would remove the new container.
    let _ = fs::remove_file(guard_dir.join(format!("{DELAYED_PREFIX}{}", Digest::of(&content))));
    fs::write(&path, content)?;
    TempPath::try_from_path(path)
}

/// Runs `removal`. If it fails, the node that owns `guard_dir` tries again, because the container may still be running.
pub(crate) async fn remove_or_delay(guard_dir: Option<&Path>, removal: &Removal, environment: &[(String, String)]) {
    if !remove(removal, environment).await
        && let Some(guard_dir) = guard_dir
        && let Err(error) = record_delayed(guard_dir, removal, SystemClock.now())
    {
        tracing::warn!(%error, "cannot record the removal of a container");
    }
}

/// Writes the file for a removal at the time `due`.
pub(super) fn record_delayed(guard_dir: &Path, removal: &Removal, due: Timestamp) -> io::Result<()> {
    let name = format!("{DELAYED_PREFIX}{}", Digest::of(&serde_json::to_vec(removal)?));
    fs::write(guard_dir.join(name), serde_json::to_vec(&DelayedRemoval { due, removal: removal.clone() })?)
}

/// Runs all delayed removals that are due. Failed ones are retried later, because the container engine may not be
/// running yet.
pub(crate) async fn remove_due(guard_dir: &Path, environment: &[(String, String)], now: Timestamp) {
    let Ok(entries) = fs::read_dir(guard_dir) else { return };
    for entry in entries.flatten().filter(|entry| entry.file_name().to_string_lossy().starts_with(DELAYED_PREFIX)) {
        let Ok(content) = fs::read(entry.path()) else { continue };
        let delayed = serde_json::from_slice::<DelayedRemoval>(&content).ok();
        let Some(delayed) = delayed.filter(|delayed| delayed.due <= now) else { continue };
        let is_done = remove(&delayed.removal, environment).await || now.saturating_since(delayed.due) > RETRIED_FOR;
        // A repeat of the effect may have replaced the file.
        if is_done && fs::read(entry.path()).is_ok_and(|found| found == content) {
            let _ = fs::remove_file(entry.path());
        }
    }
}

/// Turns the recorded removals that have `argument` into pending ones without it.
pub(crate) fn drop_argument(guard_dir: &Path, argument: &str) -> io::Result<()> {
    for entry in fs::read_dir(guard_dir)?.collect::<io::Result<Vec<_>>>()? {
        let name = entry.file_name().to_string_lossy().into_owned();
        let removal: Option<Removal> = match () {
            () if name.starts_with(PENDING_PREFIX) => serde_json::from_slice(&fs::read(entry.path())?).ok(),
            () if name.starts_with(DELAYED_PREFIX) => {
                serde_json::from_slice(&fs::read(entry.path())?).ok().map(|delayed: DelayedRemoval| delayed.removal)
            }
            () => None,
        };
        if let Some(mut removal) = removal.filter(|removal| removal.arguments.iter().any(|word| word == argument)) {
            removal.arguments.retain(|word| word != argument);
            record(guard_dir, &removal)?.keep()?;
            fs::remove_file(entry.path())?;
        }
    }
    Ok(())
}

/// Runs all removals that guards of an earlier run left pending, concurrently. Call it after these guards have exited
/// and before the first effect.
pub(crate) async fn remove_pending(guard_dir: &Path, environment: &[(String, String)]) {
    let Ok(entries) = fs::read_dir(guard_dir) else { return };
    let files = entries.flatten().filter(|entry| entry.file_name().to_string_lossy().starts_with(PENDING_PREFIX));
    let removed = files.map(|entry| async move {
        let path: PathBuf = entry.path();
        // An incomplete file belongs to a container that was never started.
        if let Some(removal) = fs::read(&path).ok().and_then(|content| serde_json::from_slice(&content).ok()) {
            remove_or_delay(Some(guard_dir), &removal, environment).await;
        }
        let _ = fs::remove_file(path);
    });
    join_all(removed).await;
}
