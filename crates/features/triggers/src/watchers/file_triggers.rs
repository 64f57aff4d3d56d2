//! Watches directories for file triggers, and reports new files to the leader. One task, which ends with the daemon.
//!
//! A file that cannot be reported now is reported later, because the directory itself is the queue.

mod listing;
mod memory;
mod pattern;
mod reading;

use std::collections::BTreeMap;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use fleet_contracts::cloud::{Attributes, FileData};
use fleet_core::error::chain;
use fleet_core::{BootInstant, Clock, Digest, Error, NodeId, SystemClock, Timestamp};
use fleet_effects::Reach;
use fleet_job_runtime::JobFolders;
use fleet_membership::Membership;
use fleet_model::triggers;
use fleet_model::triggers::record::{FileWatch, SeenFile, Trigger, TriggerSource};
use fleet_os::disk::Writers;
use fleet_protocol::pb::v1;
use fleet_replication::Remembered;
use fleet_site_access::{Site, next_beat, read_failed};
use fleet_workflow::platform::Platform;
use futures_util::future::join_all;
use listing::Listing;
use memory::{FileMemory, NewFile};
use reading::{Order, Readings, StoredCopy};
use serde_json::json;
use tokio::task::JoinHandle;

use crate::watchers::WatchingNode;
use crate::{CopyReceiver, Hooks, WARNING_MARK, report_about, shown_warning};

/// The pause between two checks of the directories.
const LOOK_EVERY: Duration = Duration::from_secs(1);
/// The longest time that a slow directory delays the others.
const LISTING_WAIT_MAX: Duration = Duration::from_secs(1);
/// Most files that are reported at once.
const REPORTS_AT_ONCE: usize = 32;
/// Most removed files in a report.
const REMOVED_PER_REPORT: usize = 1_000;

/// Watches the directories of all file triggers that select a robot with these `tags`. It looks only within `reach`, and
/// copies files into the job `folders`.
pub async fn run(node: WatchingNode, tags: Vec<String>, reach: Reach, folders: JobFolders) {
    let mut watcher = Watcher {
        hooks: node.hooks,
        node: node.id,
        node_name: node.name,
        site: node.site,
        membership: node.membership,
        tags,
        reach,
        folders,
        triggers: Remembered::default(),
        directories: BTreeMap::new(),
    };
    loop {
        // A slow listing must not shorten the pause after it.
        let pause = if watcher.directories.is_empty() { next_beat(LOOK_EVERY) } else { tokio::time::sleep(LOOK_EVERY) };
        pause.await;
        if let Err(error) = watcher.look().await {
            tracing::warn!(error = %chain(&error), "cannot read the file triggers");
        }
    }
}

struct Watcher {
    hooks: Hooks,
    site: Site,
    membership: Membership,
    node: NodeId,
    node_name: String,
    tags: Vec<String>,
    reach: Reach,
    folders: JobFolders,
    triggers: Remembered<Arc<Vec<(String, Trigger)>>>,
    /// The directory of each trigger, by the trigger's id.
    directories: BTreeMap<u128, Directory>,
}

/// The state of a watched directory.
#[derive(Default)]
struct Directory {
    memory: FileMemory,
    readings: Readings,
    reported: Remembered<Arc<BTreeMap<Digest, SeenFile>>>,
    /// A listing that has not ended. A thread that hangs on a network directory must not be started again.
    listing: Option<JoinHandle<(Result<Listing, String>, Writers)>>,
    /// A listing takes them, and returns them at its end.
    writers: Writers,
    /// The last error that was recorded.
    error: Option<String>,
}

impl Watcher {
    async fn look(&mut self) -> Result<(), Error> {
        let (site, applied) = (&self.site, self.site.group().applied_index());
        let triggers = self.triggers.get(applied, || -> Result<_, Error> {
            let mut all = triggers::all(&site.reader()?).map_err(read_failed)?;
            all.retain(|(_, trigger)| matches!(trigger.source, TriggerSource::Files(_)));
            Ok(Arc::new(all))
        })?;
        self.directories.retain(|id, _| triggers.iter().any(|(_, trigger)| trigger.id == *id));
        for (name, trigger) in triggers.iter() {
            if let TriggerSource::Files(watch) = &trigger.source
                && !trigger.is_disabled
            {
                let mut directory = self.directories.remove(&trigger.id).unwrap_or_default();
                let looked = self.look_into(&mut directory, name, trigger, watch).await;
                self.directories.insert(trigger.id, directory);
                looked?;
            } else if let Some(directory) = self.directories.get_mut(&trigger.id) {
                // Without listings, the handles of files would never be closed.
                directory.writers = Writers::default();
            }
        }
        Ok(())
    }

    /// Reports the changes in a directory. Records a new error, and clears it when the directory works again.
    async fn look_into(
        &self,
        directory: &mut Directory,
        name: &str,
        trigger: &Trigger,
        watch: &FileWatch,
    ) -> Result<(), Error> {
        let is_meant = watch.tags.iter().all(|tag| self.tags.contains(tag));
        if !is_meant {
            directory.writers = Writers::default();
        }
        if watch.is_shared && !is_meant {
            return Ok(());
        }
        let node = if watch.is_shared { NodeId::default() } else { self.node };
        let (site, applied) = (&self.site, self.site.group().applied_index());
        let reported = directory.reported.get(applied, || -> Result<_, Error> {
            Ok(Arc::new(triggers::seen_files(&site.reader()?, name, node).map_err(read_failed)?))
        })?;
        if !is_meant && reported.is_empty() {
            return Ok(());
        }
        // After a change of the tags, this robot forgets its files.
        let listed = if is_meant { directory.list(watch, &self.reach).await } else { Ok(Listing::default()) };
        let prefix = format!("{}: ", self.node_name);
        let has_warning = shown_warning(trigger).is_some();
        let error = match listed {
            // An empty listing instead would report the files of a shared directory as removed.
            Err(_) if self.is_left_to_others(watch)? => None,
            Ok(listing) => {
                let now = (SystemClock.now(), SystemClock.boot_now());
                let (mut new, removed) = directory.memory.compare(watch, &listing, &reported, now);
                let still_open = if Platform::OWN == Platform::Windows {
                    directory.memory.keep_closed(&mut new, &listing, now.1)
                } else {
                    directory.memory.delay_open(&mut new, &listing, now.1);
                    None
                };
                // This doubt must not replace the error of another robot.
                let is_free = trigger.stats.error.is_empty() || trigger.stats.error.starts_with(&prefix);
                let unsettled = directory.memory.unsettled(watch, now.1).filter(|_| is_free || has_warning);
                let warning = Self::warning(&directory.memory, watch, now.1).filter(|_| is_free);
                let about = v1::FireTriggerRequest { node_id: id_of(node), ..report_about(name, trigger) };
                self.report(&about, (trigger, watch), &new, &removed, &mut directory.readings)
                    .await
                    .err()
                    .or(listing.problem)
                    .or(still_open)
                    .or(unsettled)
                    .or(warning)
            }
            Err(error) => Some(error),
        };
        let is_warning = error.as_ref().is_some_and(|text| text.starts_with(WARNING_MARK));
        let error = error.map(|error| format!("{prefix}{error}"));
        let is_recorded = match &error {
            // Each event clears the error, also if another file still has its problem. A warning may then take its place.
            Some(_) => directory.error == error && !trigger.stats.error.is_empty() && is_warning == has_warning,
            None => !trigger.stats.error.starts_with(&prefix),
        };
        if !is_recorded {
            let text = error.clone().unwrap_or_default();
            let report = v1::FireTriggerRequest { error: Some(text), ..report_about(name, trigger) };
            if let Err(error) = self.hooks.report(&report).await {
                tracing::debug!(trigger = name, error = %chain(&error), "the error of a file trigger was not recorded");
                return Ok(());
            }
        }
        // The next event or a restart can clear the trigger's status, but the log keeps the problem.
        if let Some(problem) = error.as_ref().filter(|_| directory.error != error) {
            tracing::warn!(trigger = name, problem, "a file trigger has a problem");
        }
        directory.error = error;
        Ok(())
    }

    /// The warning about remote writers.
    fn warning(memory: &FileMemory, watch: &FileWatch, now: BootInstant) -> Option<String> {
        memory.remote_risk(watch, now).map(|risk| format!("{WARNING_MARK}{risk}"))
    }

    /// Whether the directory belongs to the other operating system, and a responding node of that system watches it.
    fn is_left_to_others(&self, watch: &FileWatch) -> Result<bool, Error> {
        if Path::new(&watch.directory).is_absolute() {
            return Ok(false);
        }
        let nodes = self.site.nodes()?;
        let view = self.membership.current_view();
        let mut profiles = nodes.iter().filter(|node| view.is_active(node.id)).map(|node| &node.profile);
        Ok(profiles.any(|profile| watches_on_other_system(&watch.tags, &profile.tags, &profile.capabilities)))
    }

    /// Reports new and removed files. Returns only errors that another attempt would repeat.
    async fn report(
        &self,
        about: &v1::FireTriggerRequest,
        (trigger, watch): (&Trigger, &FileWatch),
        new: &[NewFile],
        removed: &[Digest],
        readings: &mut Readings,
    ) -> Result<(), String> {
        let lasting = |error: Error| if error.kind.is_retryable() { Ok(()) } else { Err(chain(&error)) };
        for some in removed.chunks(REMOVED_PER_REPORT) {
            let removed = some.iter().map(|path| path.0.to_vec()).collect();
            if let Err(error) = self.hooks.report(&v1::FireTriggerRequest { removed, ..about.clone() }).await {
                return lasting(error);
            }
        }
        // The cooldown allows one event at a time.
        let new = if trigger.cooldown_ms > 0 { &new[..new.len().min(1)] } else { new };
        readings.keep_only(new);
        if new.is_empty() {
            return Ok(());
        }

        let receiver = match CopyReceiver::of(&self.site, &about.name, trigger).await {
            Ok(receiver) => receiver,
            Err(error) => return lasting(error),
        };
        let read = |file: &NewFile| {
            let order = Order {
                // The robots of a shared directory have one list of files anyway.
                needs_fingerprint: !watch.is_shared,
                job: receiver.as_ref().and_then(|receiver| receiver.job(&self.event_id(file))),
                namespace: receiver.as_ref().map(|receiver| receiver.namespace.clone()).unwrap_or_default(),
                directory: watch.directory.clone().into(),
                folders: self.folders.clone(),
            };
            order.carry_out(file.clone())
        };

        for some in new.chunks(REPORTS_AT_ONCE) {
            let ready = readings.of(some, read).await;
            let has_slow_file = ready.len() < some.len();
            let reports = ready.into_iter().map(|(file, reading)| async move {
                let request = v1::FireTriggerRequest {
                    event: self.event(&about.name, trigger, file, reading.copy.as_ref()),
                    file: Some(v1::TriggerFile {
                        path: Digest::of(file.path.as_bytes()).0.to_vec(),
                        size_bytes: file.file.bytes,
                        modified_ms: file.file.modified_ms,
                        fingerprint: reading.fingerprint.map(|digest| digest.0.to_vec()).unwrap_or_default(),
                    }),
                    ..about.clone()
                };
                self.hooks.report(&request).await
            });
            if let Some(error) = join_all(reports).await.into_iter().find_map(Result::err) {
                return lasting(error);
            }
            if has_slow_file {
                break;
            }
        }
        readings.slow_path().map_or(Ok(()), |path| Err(format!("{path} responds slowly")))
    }

    fn event_id(&self, new: &NewFile) -> String {
        format!("{}-{}-{}", self.node, new.found_at.0, Digest::of(new.path.as_bytes()))
    }

    /// The event for a new file, JSON.
    fn event(&self, trigger_name: &str, trigger: &Trigger, new: &NewFile, copy: Option<&StoredCopy>) -> Vec<u8> {
        let attributes = Attributes {
            id: self.event_id(new),
            source: format!("/triggers/{trigger_name}"),
            type_name: trigger.event_type.clone(),
            time: new.found_at.to_string(),
            subject: None,
        };
        let data = FileData {
            node: &self.node_name,
            path: &new.path,
            name: new.name(),
            bytes: new.file.bytes,
            modified_at: Timestamp(new.file.modified_ms).to_string(),
            copy_path: copy.map_or(&new.path, |copy| &copy.path),
            copy_id: copy.map(|copy| copy.id.as_str()),
        };
        json!(attributes.with(data)).to_string().into_bytes()
    }
}

impl Directory {
    async fn list(&mut self, watch: &FileWatch, reach: &Reach) -> Result<Listing, String> {
        let listing = self.listing.get_or_insert_with(|| {
            let (watch, reach) = (watch.clone(), reach.clone());
            let stable = self.memory.stable.clone();
            let mut writers = std::mem::take(&mut self.writers);
            tokio::task::spawn_blocking(move || {
                (listing::list_with_writers(&watch, &reach, stable, &mut writers), writers)
            })
        });
        let Ok(listed) = tokio::time::timeout(LISTING_WAIT_MAX, listing).await else {
            return Err(format!("{} responds slowly", watch.directory));
        };
        self.listing = None;

        let (listed, writers) = listed.map_err(|error| format!("cannot read {}: {error}", watch.directory))?;
        self.writers = writers;
        listed
    }
}

/// The id of `node`; empty if the robots share the directory.
fn id_of(node: NodeId) -> Vec<u8> {
    if node == NodeId::default() { Vec::new() } else { node.as_bytes().to_vec() }
}

/// Whether a node has the `wanted` tags, and another operating system than this node.
fn watches_on_other_system(wanted: &[String], tags: &[String], capabilities: &[String]) -> bool {
    let is_windows = capabilities.iter().any(|word| word == Platform::Windows.word());
    let platform = if is_windows { Platform::Windows } else { Platform::Linux };
    platform != Platform::OWN && wanted.iter().all(|tag| tags.contains(tag))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn windows_folder_needs_a_windows_node_with_the_tags() {
        let tags = ["office".to_owned()];
        let windows = [Platform::Windows.word().to_owned()];
        assert!(watches_on_other_system(&tags, &tags, &windows));
        assert!(!watches_on_other_system(&tags, &[], &windows));
        assert!(!watches_on_other_system(&tags, &tags, &[]));
    }
}
