//! The uploads of the designer's test runs. A test run repeats a delivery of a form, whose files belong to another job.
//!
//! A job does not carry the rights of its caller. So the node that knows the caller copies the files for the test run, and only
//! if the caller could also download them.

use fleet_core::names::TEST_SUFFIX;
use fleet_core::upload::Upload;
use fleet_core::{Error, ErrorKind, JobId};
use fleet_model::jobs;
use fleet_protocol::methods::Method;
use fleet_protocol::pb::v1;
use fleet_site_access::read_failed;
use fleet_store::StateReader;
use fleet_trust::access;
use fleet_trust::access::Protocol;
use fleet_trust::caller::PeerIdentity;
use serde_json::Value;

use crate::JobService;
use crate::files::uploads::named_in;

/// Whether `request` may be a test run. Every submit passes here, so this parses nothing.
pub(super) fn may_be_test_run(request: &v1::SubmitRequest) -> bool {
    request.deployed.is_empty() && str::from_utf8(&request.workflow).is_ok_and(|file| file.contains(TEST_SUFFIX))
}

/// The namespace and name of the workflow, if `file` is a test run. The designer sends JSON.
fn tested_workflow(file: &[u8]) -> Option<(String, String)> {
    let file: Value = serde_json::from_slice(file).ok()?;
    let field = |name: &str| file["document"][name].as_str();
    let workflow = (field("namespace")?.to_owned(), field("name")?.to_owned());
    field("version")?.ends_with(TEST_SUFFIX).then_some(workflow)
}

impl JobService {
    /// Copies the uploads in the input of a test run that belong to jobs of the same workflow. A task that needs any other
    /// upload fails, and says why.
    pub(super) async fn copy_uploads_for_test(
        &self,
        request: &v1::SubmitRequest,
        caller: &PeerIdentity,
    ) -> Result<(), Error> {
        // A node that forwards the request has made the copies.
        let is_forwarded = matches!(caller, PeerIdentity::Node(_));
        let Some(tested) = tested_workflow(&request.workflow).filter(|_| !is_forwarded) else { return Ok(()) };
        let uploads = named_in(&request.input);
        if uploads.is_empty() {
            return Ok(());
        }
        access::check(Protocol::Client, Method::FleetGetJobFile.path(), caller)?;
        let Some(test) = self.id_of_new_job(request, &tested.0).await? else { return Ok(()) };

        for upload in uploads {
            let owner = upload.job;
            let copied = async {
                if self.visible_workflow(owner, caller).await? == tested && self.is_offered_by_its_job(&upload).await? {
                    self.files.copy_upload(upload, owner, test).await?;
                }
                Ok::<_, Error>(())
            };
            match copied.await {
                Err(error) if error.kind == ErrorKind::NotFound => {}
                result => result?,
            }
        }
        Ok(())
    }

    /// The id that the job of `request` will have. `None` if that job exists, because it may belong to others.
    async fn id_of_new_job(&self, request: &v1::SubmitRequest, namespace: &str) -> Result<Option<JobId>, Error> {
        let site = self.submissions.intake.targets(request.workflow.clone()).await?.site;
        let id = self.submissions.intake.job_id(request, namespace, site.as_deref())?;
        let existing = self.site.whole_state()?.read(|state| jobs::spec(state, id).map_err(read_failed)).await?;
        Ok(existing.is_none().then_some(id))
    }

    /// Whether the job that `upload` names lists it among its files. The digest alone would also find a file of its parent.
    async fn is_offered_by_its_job(&self, upload: &Upload) -> Result<bool, Error> {
        let owner = upload.job;
        let read = |reader: StateReader| async move { self.files.own_uploads(&reader, owner).await };
        let offered = self.site.whole_state()?.read_async(read).await?;
        Ok(offered.contains(upload))
    }

    /// The namespace and name of the workflow of the job `id`, which must be in the scope of `caller`.
    async fn visible_workflow(&self, id: JobId, caller: &PeerIdentity) -> Result<(String, String), Error> {
        let read = |reader: StateReader| async move {
            let rows = self.jobs.rows(&reader, id)?;
            Ok((self.jobs.brief(&reader, &rows).await?, rows.spec.workflow))
        };
        let (job, workflow) = self.site.whole_state()?.read_async(read).await?;
        super::waiting::check_scope(&job, id, caller)?;
        Ok((workflow.namespace, workflow.name))
    }
}
