//! Creates the job of one request, on the leader.

use std::time::Duration;

use fleet_core::{Clock, Error, ErrorKind, JobId, site_clock};
use fleet_gateway::ActingClient;
use fleet_model::jobs::chains;
use fleet_model::queues::record::{DEFAULT_QUEUE, QueueRules};
use fleet_node::JobRequest;
use fleet_protocol::pb::v1;
use fleet_protocol::terms::has_terms;
use fleet_site_access::read_failed;

use crate::Submissions;
use crate::enqueuing::{accept, compared, queue};

/// How long a submit waits for its warnings.
const WARNING_WAIT_MAX: Duration = Duration::from_secs(1);

impl Submissions {
    /// Checks and proposes the job of `request`.
    pub async fn submit(
        &self,
        client: &ActingClient,
        mut request: v1::SubmitRequest,
    ) -> Result<v1::SubmitResponse, Error> {
        self.check_reserve()?;
        if !request.deployed.is_empty() {
            request.workflow = Box::pin(self.file_for(&request)).await?;
        }
        self.preferences.check_workflow(&request.workflow)?;

        if has_terms(&request) || self.has_default_rules(&request).await? {
            // Boxed, because its future is large and most jobs do not need it.
            return Box::pin(self.submit_with_terms(client, request)).await;
        }

        let mut request = self.intake.take(request).await?;
        self.admit(client, &mut request).await?;
        let warnings = self.warnings(&request).await?;
        let job = self.node.submit(request).await.map_err(|error| self.site.node_failed(error))?;
        Ok(v1::SubmitResponse { job_id: job.as_bytes().to_vec(), warnings, ..Default::default() })
    }

    /// The reasons to expect that `job` fails.
    async fn warnings(&self, job: &JobRequest) -> Result<Vec<String>, Error> {
        // The job checks its input itself, so a slow check must not delay it.
        let problem = match self.intake.input_problem(&job.definition, &job.input, WARNING_WAIT_MAX).await {
            Err(error) if error.kind == ErrorKind::Unavailable => None,
            checked => checked?,
        };
        let warning = |problem| format!("the job will fail, because its input does not match the schema: {problem}");
        Ok(problem.map(warning).into_iter().collect())
    }

    /// Whether the job of `request` gets the rules of the default queue: an operator has set some, and the job is for this
    /// site.
    async fn has_default_rules(&self, request: &v1::SubmitRequest) -> Result<bool, Error> {
        if queue(&self.site.reader()?, DEFAULT_QUEUE)?.rules == QueueRules::default() {
            return Ok(false);
        }
        let job = self.intake.take(request.clone()).await?;
        Ok(job.site.is_none_or(|site| site.as_str() == self.site.name()))
    }

    /// Accepts a job with terms. For a reference that is in use, returns the job that has it, if that job has the same
    /// workflow and input.
    async fn submit_with_terms(
        &self,
        client: &ActingClient,
        mut request: v1::SubmitRequest,
    ) -> Result<v1::SubmitResponse, Error> {
        let rules = self.rules_of(&request.queue)?;
        let file = std::mem::take(&mut request.workflow);
        let taken = self.intake.take_queued(file, vec![request], rules, site_clock().now()).await?;
        let (mut job, terms) =
            taken.into_iter().next().ok_or_else(|| Error::new(ErrorKind::Internal, "submit a job"))??;
        self.admit(client, &mut job).await?;

        let mut warnings = self.warnings(&job).await?;
        let input = job.input.clone();
        let (job, existing) = accept(&self.node, &self.site, job, terms, None).await?;

        if existing {
            // A job that has continued as new has passed its reference on, and its successor has an input of its own.
            let first = chains::known_as(&self.site.reader()?, job).map_err(read_failed)?;
            if compared(&self.site, first, input.as_slice()).await?.differs {
                return Err(reference_of_other_input(job));
            }
        }
        // The caller of the earlier job has received them.
        warnings.retain(|_| !existing);
        Ok(v1::SubmitResponse { job_id: job.as_bytes().to_vec(), existing, warnings, ..Default::default() })
    }

    /// The rules of a queue. An empty name means the default queue.
    pub fn rules_of(&self, name: &str) -> Result<QueueRules, Error> {
        let reader = self.site.reader()?;
        Ok(queue(&reader, if name.is_empty() { DEFAULT_QUEUE } else { name })?.rules)
    }
}

/// The refusal of a job whose reference the job `earlier` has. A success would let its caller believe that the new input is used.
fn reference_of_other_input(earlier: JobId) -> Error {
    Error::new(ErrorKind::Conflict, format!("job {earlier} has this reference, but another input"))
        .in_operation("submit")
        .with_job(earlier)
        .with_next_step("Use another reference for other work. To correct a failed job, retry it with the new input.")
}
