//! Shows an object as the site would store it, without storing it.
//!
//! A preview uses the functions of the real change. So a client can compare a declaration with an existing object, and needs
//! to know no default and no spelling.

use fleet_core::{Digest, Error, ErrorKind};
use fleet_protocol::pb::v1;
use fleet_schedules::WorkflowSchedule;
use fleet_submission::job_request;

use crate::{Deployments, starting};

impl Deployments {
    /// The preview for callers who may only read. They must not learn whether they have guessed a secret.
    pub(super) async fn preview_without_secret(
        &self,
        request: v1::PreviewObjectRequest,
    ) -> Result<v1::ObjectPreview, Error> {
        if request.trigger.as_ref().is_some_and(|settings| settings.secret.is_some()) {
            return Err(Error::new(ErrorKind::InvalidInput, "only `PreviewObjectWithSecret` takes a secret"));
        }
        self.preview(request).await
    }

    pub(super) async fn preview(&self, request: v1::PreviewObjectRequest) -> Result<v1::ObjectPreview, Error> {
        let v1::PreviewObjectRequest { name, workflow, queue, schedule, trigger } = request;
        match (queue, schedule, trigger) {
            (Some(rules), ..) => fleet_queues::preview(&name, &rules),
            (_, Some(settings), _) => self.schedules.preview(&name, workflow, settings).await,
            (.., Some(settings)) => self.triggers.preview(&name, workflow, settings).await,
            _ => self.preview_workflow(workflow).await,
        }
    }

    async fn preview_workflow(&self, file: Vec<u8>) -> Result<v1::ObjectPreview, Error> {
        let file = self.submissions.intake.standard(fleet_workflow::source::portable(file)).await?;
        let spec = self.submissions.intake.take(job_request(file.clone())).await?.spec;
        let schedule = WorkflowSchedule::read(&file).await?;
        let site =
            schedule.has_timing().then(|| schedule.site.as_ref().unwrap_or(&self.submissions.own_site).to_string());
        let catalog = &self.submissions.catalog;
        let rows = catalog.workflows(Some(&spec.workflow.namespace));
        let history = starting::history(catalog, &rows, &spec.workflow, self.site.name()).await?;

        Ok(v1::ObjectPreview {
            workflow: spec.workflow.to_string(),
            digest: Digest::of(&file).0.to_vec(),
            deployed: self.submissions.workflows.deployment(&spec).await?.is_some(),
            schedule_site: site.unwrap_or_default(),
            start: schedule.start,
            history: Some(history),
            children: self.submissions.intake.targets(file).await?.children,
            ..v1::ObjectPreview::default()
        })
    }
}
