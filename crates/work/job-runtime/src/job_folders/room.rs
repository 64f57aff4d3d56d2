//! Stops a step that fills the node's disk through its job's folder or its `TMPDIR`. Without root, the kernel has no quota for a folder.
//!
//! The node accepts no work below its reserve of free space. Steps may still use half of that reserve to finish, and the other half
//! stays for the journals.

use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use fleet_effects::scratch_folders;
use fleet_workflow::machine::event::ErrorObject;
use tokio::sync::Mutex;

use super::content::{Content, Site};
use super::listing::Listing;

const CHECK_EVERY: Duration = Duration::from_millis(100);
/// A step that has added less is not the cause, and may finish.
const HARMLESS_BYTES: u64 = 4 << 20;
/// The temporary files that a browser or an installer ordinarily has.
const ORDINARY_SCRATCH_BYTES: u64 = 64 << 20;

/// Completes with the error for a running step when the disk is nearly full, and the folder at `site` has grown. So it does if
/// the temporary files of the programs with this `work_dir` grow.
pub(super) async fn exhausted(site: &Site, content: &Mutex<Option<Content>>, work_dir: &Path) -> ErrorObject {
    let mut least_scratch = ORDINARY_SCRATCH_BYTES;
    loop {
        tokio::time::sleep(CHECK_EVERY).await;
        if site.robot.files.has_room_to_finish() {
            continue;
        }

        let before =
            content.lock().await.as_ref().and_then(|content| content.state.as_ref()).map_or(0, |state| state.bytes);
        // A folder that cannot be listed may have any size.
        let now = site.in_folder(Listing::of).await.map_or(u64::MAX, |listing| listing.bytes());
        let scratch = scratch_bytes(site, work_dir).await;
        least_scratch = least_scratch.min(scratch);
        if now > before + HARMLESS_BYTES || scratch > least_scratch + HARMLESS_BYTES {
            let detail = "the step was stopped, because its files filled the node's disk below half of `store.reserve-bytes`; \
                          free space, or write such files to a named folder on another disk";
            // It was stopped halfway, as by a timeout.
            return ErrorObject { may_have_effect: true, ..ErrorObject::standard("runtime", 507, "disk full", detail) };
        }
    }
}

/// The size of the temporary files of the programs with this `work_dir`, as far as they are on the node's disk.
async fn scratch_bytes(site: &Site, work_dir: &Path) -> u64 {
    let work_dir = work_dir.to_owned();
    let robot = Arc::clone(&site.robot);
    let measure = move || {
        let folders = scratch_folders(&work_dir).into_iter().filter(|folder| robot.files.shares_disk_with(folder));
        let listings = folders.map(|folder| robot.effects.as_job(None, || Listing::of(&folder)));
        listings.flatten().map(|listing| listing.bytes()).sum()
    };
    tokio::task::spawn_blocking(measure).await.unwrap_or_default()
}

/// Deletes the large files that the stopped step has created, so that the node has room again.
pub(super) async fn delete_new_files(site: &Site, content: &Mutex<Option<Content>>) {
    let Some(earlier) = content.lock().await.as_ref().and_then(|content| content.listing.clone()) else { return };
    let delete = move |folder: &Path| {
        let listing = Listing::of(folder)?;
        let mut large = listing.new_files(&earlier).filter(|(_, size)| *size > HARMLESS_BYTES);
        large.try_for_each(|(path, _)| std::fs::remove_file(folder.join(path)))
    };
    if let Err(error) = site.in_folder(delete).await {
        tracing::warn!(job = %site.job, %error, "the files that filled the disk were not deleted");
    }
}
