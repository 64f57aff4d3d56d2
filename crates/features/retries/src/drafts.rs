//! Writes the journal of a continuing job into the log, in parts that fit into entries.

use fleet_core::limits::ENTRY_BYTES_MAX;
use fleet_core::{Digest, Error, JobId, NodeId};
use fleet_model::command::Action;
use fleet_model::jobs as state;
use fleet_model::jobs::record::{JournalMark, JournalRecord};
use fleet_model::retries::command::DraftCommand;
use fleet_model::retries::record::DraftPlan;
use fleet_site_access::read_failed;
use fleet_store::Content;
use fleet_workflow::machine::event::Event;
use uuid::Uuid;

use crate::Retries;

/// Most bytes of the records in one part.
const PART_BYTES_MAX: usize = ENTRY_BYTES_MAX * 3 / 4;
/// Bytes of a record in an entry besides its inline content.
const RECORD_FRAME_BYTES: usize = 96;

/// The journal with which a job begins.
pub(super) struct NewJournal {
    pub(super) job: JobId,
    pub(super) plan: DraftPlan,
    /// Each event with the node that wrote it.
    pub(super) events: Vec<(Option<NodeId>, Event)>,
}

/// The plan of a new draft for a job that continues `ended`, in the request that creates `root`.
pub(super) fn draft_plan(root: JobId, ended: JobId, definition: Digest, interpreter: u32) -> DraftPlan {
    DraftPlan { token: Uuid::new_v4().as_u128(), root, ended, definition, interpreter }
}

impl Retries {
    /// Stores `journal` as the draft of its job. Returns its token and its length.
    pub(super) async fn write_draft(&self, journal: NewJournal) -> Result<(u128, u32), Error> {
        let NewJournal { job, plan, events } = journal;
        self.discard_draft(job).await?;
        let (mut from, mut records, mut bytes) = (0, Vec::new(), 0);
        for (node, event) in events {
            let mut event = JournalRecord::of_event(node, &event).map_err(read_failed)?.event;
            if let Content::Inline(json) = event {
                event = self.site.store_content(json).await?;
            }
            let size = RECORD_FRAME_BYTES + if let Content::Inline(json) = &event { json.0.len() } else { 0 };
            if bytes + size > PART_BYTES_MAX {
                from = self.append_draft(job, plan, from, std::mem::take(&mut records)).await?;
                bytes = 0;
            }
            bytes += size;
            records.push(JournalRecord { node, mark: JournalMark::Plain, event });
        }
        Ok((plan.token, self.append_draft(job, plan, from, records).await?))
    }

    /// Returns the new length of the draft.
    async fn append_draft(
        &self,
        job: JobId,
        plan: DraftPlan,
        from: u32,
        records: Vec<JournalRecord>,
    ) -> Result<u32, Error> {
        let length = from.saturating_add(u32::try_from(records.len()).unwrap_or(u32::MAX));
        self.site.propose(Action::Draft(Box::new(DraftCommand::Append { job, plan, from, records }))).await?;
        Ok(length)
    }

    /// Deletes the draft that an interrupted retry has left for `job`, if any.
    pub(super) async fn discard_draft(&self, job: JobId) -> Result<(), Error> {
        loop {
            let Some(draft) = state::draft(&self.site.reader()?, job).map_err(read_failed)? else { return Ok(()) };
            self.site.propose(Action::Draft(Box::new(DraftCommand::Discard { job, token: draft.plan.token }))).await?;
        }
    }
}
