//! Connects an execution with the folder of its job: opens it for the first effect that may use files, and journals its changes.
//!
//! A job that only makes calls never gets here, so it costs no access to the disk.

use std::sync::Arc;

use fleet_journal::folder::FolderState;
use fleet_semantics::Semantics;
use fleet_workflow::machine::effect::Effect;
use fleet_workflow::machine::event::Event;
use futures_util::future::BoxFuture;

use super::{Execution, ExitReason, failed};
use crate::decisions::session::EndKind;
use crate::ports::{EffectContext, EffectReport, JobFolder, JournalStanding, Leaving};

/// The folder of a running execution.
pub(super) struct OpenFolder {
    folder: Arc<dyn JobFolder>,
    /// The number of its latest state in the journal, or 0.
    number: u64,
    /// The length of the journal with the record of that state.
    journal_len: u32,
}

impl Execution<'_> {
    /// Runs `effect`, in the job's folder if it may use files.
    pub(super) fn run_effect(&mut self, effect: Effect, context: EffectContext) -> BoxFuture<'static, EffectReport> {
        if !Semantics::of(self.interpreter).walls || !effect.may_use_files() {
            return self.deps.effects.run(effect, context);
        }
        if self.folder.is_none() {
            self.folder = self.open_folder();
        }
        let Some(open) = &self.folder else { return self.deps.effects.run(effect, context) };

        let is_committed = open.journal_len <= self.state.committed_len();
        let committed_number = if is_committed { open.number } else { 0 };
        let journal = JournalStanding { committed_number, is_disconnected: self.state.is_disconnected() };
        open.folder.run(effect, context, journal)
    }

    fn open_folder(&self) -> Option<OpenFolder> {
        // Without its machine, a job starts nothing any more. Should it do so, it belongs to no namespace.
        let namespace = self.machine.as_deref().map_or("", |machine| machine.namespace());
        let recorded = self.machine.as_deref().and_then(|machine| machine.folder());

        let folder = self.deps.effects.folder(self.held_job.job, namespace, recorded.cloned())?;
        Some(OpenFolder { folder, number: recorded.map_or(0, |state| state.number), journal_len: 0 })
    }

    /// Journals the state `folder`, unless a parallel step has already reported that one or a later one.
    pub(super) fn record_folder(&mut self, folder: Box<FolderState>, at_ms: u64) -> Result<(), ExitReason> {
        let Some(open) = self.folder.as_mut().filter(|open| open.number < folder.number) else { return Ok(()) };

        open.number = folder.number;
        self.state.append_own(Event::FolderChanged { at_ms, folder }).map_err(failed)?;
        open.journal_len = self.state.written_len();
        Ok(())
    }

    /// Closes the folder of an execution that has ended in this way.
    pub(super) async fn close_folder(&mut self, how: EndKind) {
        let Some(open) = self.folder.take() else { return };
        let leaving = if how == EndKind::Finished { self.state.leaving() } else { Leaving::Stopped };
        open.folder.close(leaving).await;
    }
}
