//! The deletion of an ended job's data. The leader deletes the journal, and each node then frees its own disk.
//!
//! A node that was down finds the logs and files of such jobs in the state. The regular sweep removes the blobs that it has missed.

use std::collections::BTreeSet;
use std::time::{Duration, Instant};

use fleet_core::{Error, JobId, Timestamp};
use fleet_job_runtime::{JobFiles, JobLogs};
use fleet_model::command::{Action, Outcome};
use fleet_model::fsm::Event;
use fleet_model::jobs::deletions;
use fleet_site_access::{Site, blocking, read_failed};
use fleet_store::StateRead;
use tokio::sync::broadcast::error::RecvError;
use tokio::time::MissedTickBehavior;

/// The pause between two searches for deleted jobs.
const SEARCH_EVERY: Duration = Duration::from_secs(10 * 60);
/// The pause before the first search, and between two attempts to remove blobs.
const RETRY_AFTER: Duration = Duration::from_secs(5);
/// Deleted jobs that are read at once.
const JOBS_PER_READ: usize = 1_000;

/// Deletes the journal of the ended `job`. A repeat completes a call that was interrupted.
pub(crate) async fn delete_journal(site: &Site, job: JobId) -> Result<(), Error> {
    while matches!(site.propose(Action::DeleteJournal { job }).await?, Outcome::Forgotten { more: true, .. }) {}
    Ok(())
}

/// Deletes the blobs, logs and files of deleted jobs from this node's disk, as long as the node runs.
pub async fn free_deleted_jobs(site: Site, files: JobFiles, logs: JobLogs) {
    let mut applied = site.group().applied();
    let mut search = tokio::time::interval_at(tokio::time::Instant::now() + RETRY_AFTER, SEARCH_EVERY);
    search.set_missed_tick_behavior(MissedTickBehavior::Delay);
    let mut retry = tokio::time::interval(RETRY_AFTER);
    retry.set_missed_tick_behavior(MissedTickBehavior::Delay);
    let mut disk = Disk { site, files, logs, freed_jobs: BTreeSet::new() };

    loop {
        let freed = tokio::select! {
            entry = applied.recv() => match entry {
                Ok(entry) => disk.follow(&entry.events).await,
                Err(RecvError::Lagged(_)) => Ok(()),
                Err(RecvError::Closed) => return,
            },
            _ = search.tick() => disk.search().await,
            _ = retry.tick(), if disk.site.store().has_released_blobs() => disk.remove_blobs().await,
        };
        if let Err(error) = freed {
            tracing::debug!(%error, "the data of a deleted job stays until the next search");
        }
    }
}

/// The data of jobs on this node.
struct Disk {
    site: Site,
    files: JobFiles,
    logs: JobLogs,
    /// The deleted jobs of the last search.
    freed_jobs: BTreeSet<JobId>,
}

impl Disk {
    async fn follow(&self, events: &[Event]) -> Result<(), Error> {
        for event in events {
            if let Event::JournalDeleted { job, blobs } = event {
                // A node without a copy does not know which blobs are used.
                if !self.site.reader()?.is_excerpt().map_err(read_failed)? {
                    self.site.store().release_blobs(blobs);
                }
                self.remove_files(vec![*job]).await?;
            }
        }
        Ok(())
    }

    async fn search(&mut self) -> Result<(), Error> {
        let mut deleted = BTreeSet::new();
        loop {
            let after = deleted.last().copied();
            let state = self.site.whole_state()?;
            let page = state.read(|state| deletions::page(state, after, JOBS_PER_READ).map_err(read_failed)).await?;
            deleted.extend(&page);
            if page.len() < JOBS_PER_READ {
                break;
            }
        }

        self.remove_files(deleted.difference(&self.freed_jobs).copied().collect()).await?;
        self.freed_jobs = deleted;
        Ok(())
    }

    async fn remove_blobs(&self) -> Result<(), Error> {
        let group = self.site.reader()?.group();
        self.site.store().remove_released_blobs(group, Instant::now()).await.map_err(read_failed)
    }

    async fn remove_files(&self, jobs: Vec<JobId>) -> Result<(), Error> {
        if jobs.is_empty() {
            return Ok(());
        }
        let files = self.files.clone();
        let logs = self.logs.clone();
        let removal = move || {
            // No other file expires here.
            files.sweep(|_| Timestamp(0), &jobs);
            jobs.iter().for_each(|job| logs.delete(*job));
            Ok(())
        };
        blocking("delete the files of a job", removal).await
    }
}
