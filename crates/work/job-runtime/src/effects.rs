//! Runs the effects of this robot with `fleet-effects`. Stores the complete output of their processes; the journal
//! contains only its end. Stores their files before the journal lists them.

use std::sync::Arc;
use std::time::Duration;

use fleet_core::{Clock, JobId, SystemClock, site_clock};
use fleet_effects::Effects;
use fleet_journal::folder::FolderState;
use fleet_model::jobs::record::ChildJob;
use fleet_node::ports;
use fleet_workflow::machine::effect::{Effect, WorkflowRequest};
use fleet_workflow::machine::event::ErrorObject;
use futures_util::FutureExt;
use futures_util::future::BoxFuture;

use super::job_files::FileKeeper;
use super::job_folders::OpenFolder;
use super::{JobFiles, JobFolders, JobLogs, Workflows};

/// Interval of the check for containers to remove.
const REMOVE_EVERY: Duration = Duration::from_secs(30);

/// Runs effects for the node's executions.
#[derive(Clone)]
pub struct EffectsPort {
    effects: Effects,
    logs: JobLogs,
    keeper: FileKeeper,
    folders: JobFolders,
    workflows: Workflows,
}

impl EffectsPort {
    /// Runs effects with `effects` and stores their output in `logs` and their files with `keeper`. Jobs find other
    /// workflows in `workflows`.
    pub fn new(effects: Effects, logs: JobLogs, keeper: FileKeeper, folders: JobFolders, workflows: Workflows) -> Self {
        Self { effects, logs, keeper, folders, workflows }
    }

    /// The output of this robot's processes.
    pub fn logs(&self) -> &JobLogs {
        &self.logs
    }

    /// The files of jobs on this node.
    pub fn files(&self) -> &JobFiles {
        self.keeper.files()
    }

    /// The folders of jobs on this robot.
    pub fn folders(&self) -> &JobFolders {
        &self.folders
    }

    /// Removes containers after their time to stay, as long as the node runs.
    pub async fn remove_later(self) {
        loop {
            tokio::time::sleep(REMOVE_EVERY).await;
            self.effects.remove_due(SystemClock.now()).await;
        }
    }

    /// Ends all detached processes and waits until they have exited. Call it when the node stops.
    pub async fn end_all(&self) {
        self.effects.end_all().await;
    }

    /// Runs `effect`, in a job's `folder` if it has one, and stores its output and its files.
    async fn run_in(
        self,
        folder: Option<(Arc<OpenFolder>, ports::JournalStanding)>,
        effect: Effect,
        context: ports::EffectContext,
    ) -> ports::EffectReport {
        let (job, path, deadline) = (context.job, context.path.clone(), context.deadline);
        let began = SystemClock.boot_now();
        let report = match folder {
            Some((folder, journal)) => Box::pin(folder.run(&effect, context.clone(), journal)).await,
            None => self.effects.run(context.clone(), &effect).await,
        };
        crate::step_metrics::count(&effect, SystemClock.boot_now().saturating_since(began));

        let mut report = self.keeper.keep(context, report).await;
        let left = deadline.map_or(Duration::MAX, |deadline| deadline.saturating_since(site_clock().now()));
        // The timeout of a task can end its effect first, which then has no record.
        let is_recorded = report.outcome.is_ok() && !left.is_zero();
        let output = [std::mem::take(&mut report.stdout), std::mem::take(&mut report.stderr)];
        self.logs.finish(job, &path.0, output, is_recorded, left).await;
        report
    }
}

/// Runs the effects of one execution in its job's folder.
struct FolderPort {
    port: EffectsPort,
    folder: Arc<OpenFolder>,
}

impl ports::JobFolder for FolderPort {
    fn run(
        &self,
        effect: Effect,
        context: ports::EffectContext,
        journal: ports::JournalStanding,
    ) -> BoxFuture<'static, ports::EffectReport> {
        self.port.clone().run_in(Some((Arc::clone(&self.folder), journal)), effect, context).boxed()
    }

    fn close(&self, leaving: ports::Leaving) -> BoxFuture<'static, ()> {
        Arc::clone(&self.folder).close(leaving).boxed()
    }
}

impl ports::Effects for EffectsPort {
    fn programs_per_job(&self) -> u32 {
        self.effects.programs_per_job()
    }

    fn run(&self, effect: Effect, context: ports::EffectContext) -> BoxFuture<'static, ports::EffectReport> {
        self.clone().run_in(None, effect, context).boxed()
    }

    fn folder(&self, job: JobId, namespace: &str, recorded: Option<FolderState>) -> Option<Arc<dyn ports::JobFolder>> {
        Some(Arc::new(FolderPort { port: self.clone(), folder: Arc::new(self.folders.open(job, namespace, recorded)) }))
    }

    fn find_workflow(&self, job: JobId, request: WorkflowRequest) -> BoxFuture<'static, Result<ChildJob, ErrorObject>> {
        let workflows = self.workflows.clone();
        async move { workflows.find(job, request).await }.boxed()
    }

    fn end_job(&self, job: JobId) -> BoxFuture<'static, ()> {
        let effects = self.effects.clone();
        async move { effects.end_job(job).await }.boxed()
    }

    fn end_tools(&self, job: JobId) -> BoxFuture<'static, ()> {
        let effects = self.effects.clone();
        async move { effects.end_tools(job).await }.boxed()
    }
}
