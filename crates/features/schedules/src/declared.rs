//! The schedule that a workflow file declares, in its `schedule` and in `metadata.fleet`.

use fleet_core::{Clock, Error, ErrorKind, SiteName, site_clock};
use fleet_node::decisions::schedules::next_tick;
use fleet_protocol::pb::v1;
use fleet_store::Content;

use crate::plan;
use crate::service::{check_has_tick, no_jobs};

/// The schedule in a workflow file.
#[derive(Clone, Debug)]
pub struct WorkflowSchedule {
    /// The site in `metadata.fleet.site`.
    pub site: Option<SiteName>,
    /// The namespace of the workflow.
    pub namespace: String,
    /// Its `metadata.fleet.start` as JSON; empty if it has none.
    pub start: String,
    /// The name of the trigger that this start declares.
    pub trigger: Option<String>,
    pub(crate) settings: v1::SchedulePlan,
    /// Whether it reads the time for which its job was scheduled.
    pub(crate) reads_time: bool,
}

impl WorkflowSchedule {
    /// Reads the schedule of a valid workflow file, on another thread, because large files take long.
    ///
    /// # Errors
    /// `InvalidInput` if the file or its schedule is invalid.
    pub async fn read(file: &[u8]) -> Result<Self, Error> {
        let file = file.to_vec();
        let read = tokio::task::spawn_blocking(move || fleet_import::parse_without_advice(&file)).await;
        let read = read.map_err(|source| Error::new(ErrorKind::Internal, "read a workflow").with_source(source))?;
        let parsed = read.map_err(|problems| {
            let problem = problems.first().map(ToString::to_string).unwrap_or_default();
            Error::new(ErrorKind::InvalidInput, format!("the workflow is invalid: {problem}"))
        })?;
        let site = parsed.workflow.document.fleet.site.as_deref().map(str::parse::<SiteName>).transpose();
        let site = site.map_err(|problem| Error::new(ErrorKind::InvalidInput, problem))?;
        let document = &parsed.workflow.document;
        let trigger = document.fleet.start.as_ref().filter(|start| start.kind != "queue");
        Ok(Self {
            site,
            trigger: trigger.map(|start| start.name(document)),
            namespace: parsed.workflow.document.namespace.clone(),
            start: fleet_workflow::dsl::start::declaration(&parsed.workflow),
            settings: plan::of_workflow(&parsed.workflow),
            reads_time: plan::reads_time(&parsed.workflow),
        })
    }

    /// Whether the workflow defines when jobs start.
    pub fn has_timing(&self) -> bool {
        plan::has_timing(&self.settings)
    }

    /// Checks the settings before the workflow is deployed.
    ///
    /// # Errors
    /// `InvalidInput` that names the setting and a correct value.
    pub fn check(&self) -> Result<(), Error> {
        if !self.has_timing() {
            return Ok(());
        }
        let plan = plan::stored(&self.settings, no_jobs(), Content::inline("{}"))?;
        let now = site_clock().now();
        check_has_tick(&plan, next_tick(&plan, now, now)?)
    }
}
