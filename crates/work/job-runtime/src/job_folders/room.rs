//! Stops a step that fills the node's disk through its job's folder. Without root, the kernel has no quota for a folder.
//!
//! The node accepts no work below its reserve of free space. Steps may still use half of that reserve to finish, and the other half
//! stays for the journals.

use std::time::Duration;

use fleet_workflow::machine::event::ErrorObject;
use tokio::sync::Mutex;

use super::content::{Content, Site};
use super::listing::Listing;

const CHECK_EVERY: Duration = Duration::from_millis(100);
/// A step that has added less is not the cause, and may finish.
const HARMLESS_BYTES: u64 = 4 << 20;

/// Completes with the error for a running step when the disk is nearly full, and the folder at `site` has grown.
pub(super) async fn exhausted(site: &Site, content: &Mutex<Option<Content>>) -> ErrorObject {
    loop {
        tokio::time::sleep(CHECK_EVERY).await;
        if site.robot.files.has_room_to_finish() {
            continue;
        }

        let before =
            content.lock().await.as_ref().and_then(|content| content.state.as_ref()).map_or(0, |state| state.bytes);
        // A folder that cannot be listed may have any size.
        let now = site.in_folder(Listing::of).await.map_or(u64::MAX, |listing| listing.bytes());
        if now > before + HARMLESS_BYTES {
            let detail = "the step was stopped, because the job's folder filled the node's disk below half of `store.reserve-bytes`; \
                          free space, or write such files to a named folder on another disk";
            // It was stopped halfway, as by a timeout.
            return ErrorObject { may_have_effect: true, ..ErrorObject::standard("runtime", 507, "disk full", detail) };
        }
    }
}

/// Deletes the large files that the stopped step has created, so that the node has room again.
pub(super) async fn delete_new_files(site: &Site, content: &Mutex<Option<Content>>) {
    let Some(earlier) = content.lock().await.as_ref().and_then(|content| content.listing.clone()) else { return };
    let delete = move |folder: &std::path::Path| {
        let listing = Listing::of(folder)?;
        let mut large = listing.new_files(&earlier).filter(|(_, size)| *size > HARMLESS_BYTES);
        large.try_for_each(|(path, _)| std::fs::remove_file(folder.join(path)))
    };
    if let Err(error) = site.in_folder(delete).await {
        tracing::warn!(job = %site.job, %error, "the files that filled the disk were not deleted");
    }
}
