//! The context of a command while it is applied: the state, the site's row, time and position, and the resulting
//! events.

use fleet_core::{Fence, JobId, Timestamp};
use fleet_store::tables::{BLOB_USES, blob_uses};
use fleet_store::{BlobUse, Content, Error, StateKey, StateTable, StateTransaction};

use super::{EntryPosition, Event};
use crate::command::{Command, Refusal};
use crate::events::fsm::lifecycle::Wanted;
use crate::events::record::Milestone;
use crate::jobs;
use crate::jobs::queue;
use crate::jobs::record::run::RunStep;
use crate::jobs::record::{CommandId, Ending};
use crate::jobs::tables::JOB_ENDINGS;
use crate::site::record::Site;
use crate::time::record::{Gap, Timeline};

/// Why a command was not carried out.
#[derive(Debug)]
pub(crate) enum Halt {
    /// It was refused. Nothing was changed.
    Refused(Refusal),
    /// The store failed. The transaction must be dropped.
    Store(Error),
}

impl From<Refusal> for Halt {
    fn from(refusal: Refusal) -> Self {
        Self::Refused(refusal)
    }
}

impl From<Error> for Halt {
    fn from(error: Error) -> Self {
        Self::Store(error)
    }
}

/// The context of a command.
///
/// The site's row stays in memory during an entry, and `apply` writes it once. A command must make all checks before
/// its first change, including changes of the site's row.
pub(crate) struct Scope<'a, 'txn> {
    pub(crate) transaction: &'a mut StateTransaction<'txn>,
    pub(crate) entry: EntryPosition,
    pub(crate) site: Site,
    /// The site's record of time. Like the site's row, it is written once per entry.
    pub(crate) timeline: Option<Timeline>,
    /// The command's id.
    pub(crate) id: CommandId,
    /// The command's time. With a timeline, it is never before that of the previous command.
    pub(crate) now: Timestamp,
    /// The fence that this command would create.
    pub(crate) fence: Fence,
    /// The lifecycle changes of jobs by this command.
    pub(crate) milestones: Vec<(JobId, Milestone)>,
    /// Its steps of jobs and approvals, which get their positions when it has been applied.
    pub(crate) marks: Vec<(JobId, RunStep)>,
    /// Who wants lifecycle events; `None` if that must be read again.
    pub(crate) wanted: Option<Wanted>,
    events: Vec<Event>,
}

impl<'a, 'txn> Scope<'a, 'txn> {
    pub(crate) fn new(
        transaction: &'a mut StateTransaction<'txn>,
        entry: EntryPosition,
        site: Site,
        timeline: Option<Timeline>,
    ) -> Self {
        Self {
            transaction,
            entry,
            site,
            timeline,
            id: CommandId::default(),
            now: Timestamp::default(),
            fence: Fence::default(),
            milestones: Vec::new(),
            marks: Vec::new(),
            wanted: None,
            events: Vec::new(),
        }
    }

    /// Starts the next command of the entry.
    pub(crate) fn begin(&mut self, command: &Command, fence: Fence) {
        self.id = command.id;
        self.now = command.at;
        self.fence = fence;
        self.milestones.clear();
        self.marks.clear();

        if let Some(timeline) = &mut self.timeline {
            self.now = self.now.max(self.site.latest);
            if let Some(gap) = Gap::between(self.site.latest, command.at) {
                timeline.gap = Some(Gap { from: timeline.gap.unwrap_or(gap).from, to: gap.to });
            }
        }
        self.site.latest = self.site.latest.max(command.at);
    }

    /// The gap that is on probation, if any.
    pub(crate) fn gap(&self) -> Option<Gap> {
        self.timeline?.gap
    }

    /// The time up to which timers, ticks and deadlines are due. It stands still during a probation.
    pub(crate) fn due_until(&self) -> Timestamp {
        self.gap().map_or(self.now, |gap| gap.from)
    }

    pub(crate) fn emit(&mut self, event: Event) {
        self.events.push(event);
    }

    pub(crate) fn take_events(&mut self) -> Vec<Event> {
        std::mem::take(&mut self.events)
    }

    /// The jobs or approvals that are due in a table that is ordered by time, earliest first: at most `max`, and whether
    /// there are more.
    pub(crate) fn due(
        &self,
        table: &StateTable<(Timestamp, JobId), ()>,
        max: usize,
    ) -> Result<(Vec<JobId>, bool), Error> {
        let mut due = queue::due(self.transaction, table, self.due_until(), max + 1)?;
        let has_more = due.len() > max;
        due.truncate(max);
        Ok((due.into_iter().map(|(_, id)| id).collect(), has_more))
    }

    /// Moves the row of `key` in a table that is ordered by time. `None`: it has no row.
    pub(crate) fn change_due<K: StateKey + Clone>(
        &mut self,
        table: &StateTable<(Timestamp, K), ()>,
        key: &K,
        before: Option<Timestamp>,
        after: Option<Timestamp>,
    ) -> Result<(), Error> {
        if before == after {
            return Ok(());
        }
        if let Some(before) = before {
            self.transaction.remove(table, &(before, key.clone()))?;
        }
        match after {
            Some(after) => self.transaction.put(table, &(after, key.clone()), &()),
            None => Ok(()),
        }
    }

    /// The namespace of a stored job; empty if the job was deleted.
    pub(crate) fn namespace_of(&self, job: JobId) -> Result<String, Error> {
        Ok(jobs::spec(self.transaction, job)?.map(|spec| spec.workflow.namespace).unwrap_or_default())
    }

    /// Writes the result of a job or approval.
    pub(crate) fn put_ending(&mut self, id: JobId, ending: &Ending) -> Result<(), Error> {
        let (Ending::Output(content) | Ending::Error(content)) = ending;
        self.count_blob(content)?;
        self.transaction.put(&JOB_ENDINGS, &id, ending)
    }

    /// Deletes the result of a job or approval, if it has one.
    pub(crate) fn remove_ending(&mut self, id: JobId) -> Result<(), Error> {
        match self.transaction.take(&JOB_ENDINGS, &id)? {
            Some(Ending::Output(content) | Ending::Error(content)) => self.release_blob(&content),
            None => Ok(()),
        }
    }

    /// Counts a reference to the blob of `content`, if it is a blob.
    pub(crate) fn count_blob(&mut self, content: &Content) -> Result<(), Error> {
        if let Some(digest) = content.blob() {
            let uses = blob_uses(self.transaction, digest)?;
            self.transaction.put(&BLOB_USES, &digest, &BlobUse { rows: uses + 1 })?;
        }
        Ok(())
    }

    /// Removes a reference to the blob of `content`, if it is a blob. Unused blobs are removed later.
    pub(crate) fn release_blob(&mut self, content: &Content) -> Result<(), Error> {
        if let Some(digest) = content.blob() {
            match blob_uses(self.transaction, digest)?.saturating_sub(1) {
                0 => drop(self.transaction.remove(&BLOB_USES, &digest)?),
                rows => self.transaction.put(&BLOB_USES, &digest, &BlobUse { rows })?,
            }
        }
        Ok(())
    }
}
