//! Shows an object as the site would store it, without storing it.
//!
//! A preview uses the functions of the real change. So a client can compare a declaration with an existing object, and needs
//! to know no default and no spelling.

use fleet_core::{Digest, Error, ErrorKind};
use fleet_protocol::pb::v1;
use fleet_store::record::JobSpec;

use super::FleetService;
use super::schedules::{WorkflowSchedule, job_request};
use crate::catalog::starting;

impl FleetService {
    /// The preview for callers who may only read. They must not learn whether they have guessed a secret.
    pub(super) async fn preview_without_secret(
        self,
        request: v1::PreviewObjectRequest,
    ) -> Result<v1::ObjectPreview, Error> {
        if request.trigger.as_ref().is_some_and(|settings| settings.secret.is_some()) {
            return Err(Error::new(ErrorKind::InvalidInput, "only `PreviewObjectWithSecret` takes a secret"));
        }
        self.preview_here(request).await
    }

    pub(super) async fn preview_here(self, request: v1::PreviewObjectRequest) -> Result<v1::ObjectPreview, Error> {
        let v1::PreviewObjectRequest { name, workflow, queue, schedule, trigger } = request;
        match (queue, schedule, trigger) {
            (Some(rules), ..) => Self::preview_queue(&name, &rules),
            (_, Some(settings), _) => self.preview_schedule(&name, workflow, settings).await,
            (.., Some(settings)) => self.preview_trigger(&name, workflow, settings).await,
            _ => self.preview_workflow(workflow).await,
        }
    }

    async fn preview_workflow(&self, file: Vec<u8>) -> Result<v1::ObjectPreview, Error> {
        let file = self.intake.standard(fleet_workflow::source::portable(file)).await?;
        let spec = self.intake.take(job_request(file.clone())).await?.spec;
        let schedule = WorkflowSchedule::read(&file).await?;
        let site = schedule.has_timing().then(|| schedule.site.as_ref().unwrap_or(&self.identity.site).to_string());
        let catalog = self.catalogs.catalog();
        let rows = catalog.workflows(Some(&spec.workflow.namespace));
        let history = starting::history(catalog, &rows, &spec.workflow, self.site.name()).await?;

        Ok(v1::ObjectPreview {
            workflow: spec.workflow.to_string(),
            digest: Digest::of(&file).0.to_vec(),
            deployed: self.workflows.deployment(&spec).await?.is_some(),
            schedule_site: site.unwrap_or_default(),
            start: schedule.start,
            history: Some(history),
            children: self.intake.targets(file).await?.children,
            ..v1::ObjectPreview::default()
        })
    }

    /// The jobs and the schedule of a workflow `file` that a schedule or trigger of this site would run.
    pub(super) async fn local_workflow(&self, file: Vec<u8>) -> Result<(JobSpec, WorkflowSchedule), Error> {
        let file = self.intake.standard(file).await?;
        let schedule = WorkflowSchedule::read(&file).await?;
        if let Some(site) = schedule.site.as_ref().filter(|site| **site != self.identity.site) {
            return Err(Error::new(ErrorKind::InvalidInput, format!("its workflow belongs to site {site}")));
        }
        Ok((self.intake.take(job_request(file)).await?.spec, schedule))
    }
}

/// The name of the `setting` if it would run another definition than now, under the same name and version.
pub(super) fn hidden_change(setting: &str, known: Option<&JobSpec>, wanted: &JobSpec) -> Option<String> {
    let differs = known.is_some_and(|known| known.workflow == wanted.workflow && known.definition != wanted.definition);
    differs.then(|| setting.to_owned())
}
