//! The folder of a job during one execution: prepares it for the first step, stores it after each, and cleans up at the end.

use std::sync::{Arc, OnceLock};

use fleet_core::ErrorKind;
use fleet_core::error::chain;
use fleet_effects::Workplace;
use fleet_journal::folder::FolderState;
use fleet_node::ports::{EffectContext, EffectReport, Interruption, JournalStanding, Leaving};
use fleet_workflow::machine::effect::Effect;
use fleet_workflow::machine::event::{ErrorObject, Outcome};
use tokio::sync::Mutex;

use super::content::{Content, FolderError, Site};
use super::room;

/// The folder of a running job.
pub(crate) struct OpenFolder {
    site: Site,
    namespace: String,
    /// Its state when the execution began.
    recorded: Option<FolderState>,
    /// Held while the folder is rebuilt or stored, so parallel steps take turns in that.
    content: Arc<Mutex<Option<Content>>>,
    /// Set when the folder has the recorded content.
    workplace: OnceLock<Arc<Workplace>>,
}

impl OpenFolder {
    pub(super) fn new(
        site: Site,
        namespace: String,
        recorded: Option<FolderState>,
        content: Arc<Mutex<Option<Content>>>,
    ) -> Self {
        Self { site, namespace, recorded, content, workplace: OnceLock::new() }
    }

    /// Runs `effect` in the folder, and stores what it has changed.
    pub(crate) async fn run(
        self: Arc<Self>,
        effect: &Effect,
        mut context: EffectContext,
        journal: JournalStanding,
    ) -> EffectReport {
        context.workplace = self.workplace.get().cloned();
        if context.workplace.is_none() {
            // A task of its own keeps the lock until the disk is at rest, even if this step is cancelled.
            let preparation = tokio::spawn(Arc::clone(&self).prepare());
            let prepared = tokio::select! {
                prepared = preparation => prepared,
                why = interruption(&context) => return EffectReport::interrupted(why),
            };
            match prepared.unwrap_or_else(|error| Err(not_prepared(500, error.to_string()))) {
                Ok(workplace) => context.workplace = Some(workplace),
                Err(error) => return EffectReport::of(Outcome::Err(error)),
            }
        }

        let code_in = context.workplace.as_ref().filter(|_| matches!(effect.without_secrets(), Effect::Code(_)));
        let work_dir = code_in.map_or_else(|| self.site.path.clone(), |workplace| workplace.cache());
        let ended = tokio::select! {
            biased;
            report = self.site.robot.effects.run(context.clone(), effect) => Ok(report),
            error = room::exhausted(&self.site, &self.content, &work_dir) => Err(error),
        };
        if ended.is_err() {
            room::delete_new_files(&self.site, &self.content).await;
        }
        let mut report = ended.unwrap_or_else(|error| EffectReport::of(Outcome::Err(error)));

        // The workflow function of code may not use files.
        let is_turn = matches!(effect.without_secrets(), Effect::Code(request) if request.step.is_none());
        if report.outcome.is_ok()
            && !is_turn
            && let Some(content) = &mut *self.content.lock().await
        {
            Box::pin(content.store_changes(&self.site, &context, journal)).await;
            report.folder = content.state.clone().map(Box::new);
        }
        report
    }

    async fn prepare(self: Arc<Self>) -> Result<Arc<Workplace>, ErrorObject> {
        let mut content = self.content.lock().await;
        if let Some(workplace) = self.workplace.get() {
            return Ok(Arc::clone(workplace));
        }

        let Site { robot, job, path, .. } = &self.site;
        let workplace = robot.effects.workplace(*job, &self.namespace, path.clone()).await;
        let workplace = workplace.map_err(|error| not_prepared(503, chain(&error)))?;

        // A job that has only waited finds its folder as it has left it. The files of an ended job must become its own first.
        let is_own = self.recorded.as_ref().is_none_or(|state| state.job == *job);
        if !content.as_ref().is_some_and(|content| is_own && content.state == self.recorded) {
            *content = None;
            *content = Some(self.rebuild().await.map_err(|error| self.not_rebuilt(&error))?);
        }
        Ok(Arc::clone(self.workplace.get_or_init(|| Arc::new(workplace))))
    }

    async fn rebuild(&self) -> Result<Content, FolderError> {
        let is_of_trigger = self.recorded.as_ref().is_some_and(FolderState::is_of_trigger);
        match Content::rebuild(&self.site, self.recorded.as_ref()).await {
            // The input may have been passed on from another site or an old job. Only a step that reads the copy must fail.
            Err(FolderError::Store(error)) if is_of_trigger && error.kind == ErrorKind::NotFound => {
                Content::rebuild(&self.site, None).await
            }
            rebuilt => rebuilt,
        }
    }

    fn not_rebuilt(&self, error: &FolderError) -> ErrorObject {
        let reason = chain(error);
        let detail = match (&self.recorded, error) {
            (Some(FolderState { node_name, .. }), FolderError::NoCopy) => format!(
                "only node {node_name} has had the job's folder: {reason}; retry the job while no other node can take it, or with \
                 `--from-beginning`. Keep files of that size in a named folder"
            ),
            (Some(_), FolderError::Store(error)) if error.kind == ErrorKind::NotFound => {
                format!("cannot get the job's folder: {reason}; retry the job with `--from-beginning`")
            }
            (Some(state), FolderError::Store(_)) if state.is_of_trigger() => {
                format!(
                    "cannot get the copy of the trigger's file: {reason}; start the site's voters, and retry the job"
                )
            }
            (Some(FolderState { node_name, .. }), FolderError::Store(_)) => format!(
                "cannot get the job's folder, which was last on node {node_name}: {reason}; start that node and retry the job, or \
                 retry it with `--from-beginning`"
            ),
            _ => format!("cannot prepare the job's folder {}: {reason}", self.site.path.display()),
        };
        not_prepared(500, detail)
    }

    /// Deletes the folder from this robot's disk, unless the job or its retry may still need it here.
    pub(crate) async fn close(self: Arc<Self>, leaving: Leaving) {
        let Site { robot, job, name, .. } = &self.site;
        robot.effects.end_tools(*job).await;

        // It is locked while a cancelled step still rebuilds it. The next sweep looks at it again.
        let Ok(mut content) = self.content.try_lock() else { return };
        let is_reopened = Arc::strong_count(&self.content) > 2;
        if is_reopened {
            return;
        }

        let is_unused = content.as_ref().is_some_and(|content| content.state.is_none());
        let has_copy = content.as_ref().is_some_and(Content::has_copy);
        let is_needless = match leaving {
            Leaving::Completed => true,
            Leaving::Parked => is_unused,
            Leaving::Stopped => has_copy,
        };
        if is_needless && !robot.effects.has_detached(*job) {
            let site = self.site.clone();
            let removed = tokio::task::spawn_blocking(move || site.robot.remove(&site.path)).await;
            if let Err(error) = removed.map_err(std::io::Error::other).flatten() {
                tracing::warn!(%job, %error, "the job's folder was not deleted");
            }
        } else if leaving == Leaving::Parked {
            return;
        }
        *content = None;
        robot.forget(*name, 2);
    }
}

/// Completes when the effect of `context` is cancelled, or its lease ends.
pub(super) async fn interruption(context: &EffectContext) -> Interruption {
    let mut cancelled = context.cancelled.clone();
    let mut lease = context.lease.clone();
    tokio::select! {
        true = async { cancelled.wait_for(|is_cancelled| *is_cancelled).await.is_ok() } => Interruption::Cancelled,
        () = lease.ended() => Interruption::LeaseEnded,
    }
}

/// The error of a step that has not begun.
fn not_prepared(status: u16, detail: String) -> ErrorObject {
    ErrorObject::standard("runtime", status, "folder not available", detail)
}
