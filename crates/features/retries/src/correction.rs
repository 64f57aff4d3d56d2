//! The job that retries an ended one. A corrected workflow or input is checked like a submitted one.

use fleet_core::{Clock, Error, ErrorKind, JobId, WorkflowName, site_clock};
use fleet_gateway::ActingClient;
use fleet_jobs::{Rows, terms_again};
use fleet_model::command::interpreter_of;
use fleet_model::jobs::command::Submission;
use fleet_model::jobs::record::JobSpec;
use fleet_model::queues::record::Terms;
use fleet_model::{jobs as state, queues};
use fleet_node::JobRequest;
use fleet_protocol::pb::v1;
use fleet_site_access::{not_found, read_failed};
use fleet_submission::enqueuing::queue;
use fleet_submission::principals::take_over;
use fleet_workflow::dsl::run::LATEST;

use crate::Retries;
use crate::order::RetryOrder;

/// A job that retries an ended one.
pub(super) struct NewJob {
    pub(super) submission: Submission,
    pub(super) terms: Option<Terms>,
    /// Its definition and input, if one of them is corrected.
    pub(super) corrected: Option<Program>,
}

/// What the interpreter of a job needs.
#[derive(Clone)]
pub(super) struct Program {
    /// JSON.
    pub(super) definition: Vec<u8>,
    /// JSON.
    pub(super) input: Vec<u8>,
    pub(super) rules: fleet_core::JobRules,
}

impl Retries {
    /// The job `new_job`, which retries the job with `rows` as `order` says. A preview stores nothing, so its submission has
    /// the old input.
    pub(super) async fn new_job(
        &self,
        client: &ActingClient,
        rows: &Rows,
        new_job: JobId,
        order: &RetryOrder,
    ) -> Result<NewJob, Error> {
        let reader = self.site.reader()?;
        let mut submission = rows.again(&reader, new_job)?;
        let terms = queues::terms(&reader, rows.id).map_err(read_failed)?;
        let mut terms = terms.map(|terms| terms_again(terms, site_clock().now()));
        drop(reader);
        if let Some((job, terms)) = order.item.as_deref() {
            return self.job_of_item(rows, submission, (job, terms), order.is_preview).await;
        }
        if !order.is_preview {
            take_over(client, &mut submission.spec)?;
        }
        if !order.has_correction() {
            return Ok(NewJob { submission, terms, corrected: None });
        }
        let old = self.program_of(rows).await?;
        let mut job = self.corrected(rows, &old, terms.as_mut(), order).await?;
        if job.spec.definition != rows.spec.definition {
            match order.is_preview {
                true => self.submissions.name_author(client, &mut job.spec).await?,
                false => self.submissions.admit(client, &mut job).await?,
            }
            submission.spec = JobSpec { retry_of: Some(rows.id), interpreter: self.newest(&job.spec)?, ..job.spec };
        } else if job.input.as_slice() != old.input {
            self.submissions.admit_input(client, &rows.spec).await?;
        }
        if !order.is_preview {
            submission.input = self.site.store_content(job.input.clone()).await?;
            submission.definition = Some(self.site.store_content(job.definition.clone()).await?)
                .filter(|_| submission.spec.definition != rows.spec.definition);
        }
        let (definition, input) = (job.definition.as_slice().to_vec(), job.input.as_slice().to_vec());
        let corrected = Some(Program { definition, input, rules: submission.spec.rules() });
        Ok(NewJob { submission, terms, corrected })
    }

    /// Gives `submission` the content of an item, which its queue has admitted like a new one.
    async fn job_of_item(
        &self,
        rows: &Rows,
        mut submission: Submission,
        (job, terms): (&JobRequest, &Terms),
        is_preview: bool,
    ) -> Result<NewJob, Error> {
        self.check_site_of(rows.id, job)?;
        let is_same = job.spec.definition == rows.spec.definition;
        let interpreter = if is_same { rows.spec.interpreter } else { self.newest(&job.spec)? };
        submission.spec = JobSpec { retry_of: Some(rows.id), interpreter, ..job.spec.clone() };
        submission.priority = job.priority;
        if !is_preview {
            submission.input = self.site.store_content(job.input.clone()).await?;
            if !is_same {
                submission.definition = Some(self.site.store_content(job.definition.clone()).await?);
            }
        }

        let (definition, input) = (job.definition.as_slice().to_vec(), job.input.as_slice().to_vec());
        let rules = submission.spec.rules();
        Ok(NewJob { submission, terms: Some(terms.clone()), corrected: Some(Program { definition, input, rules }) })
    }

    /// Refuses a `job` for another site as the retry of `ended`.
    fn check_site_of(&self, ended: JobId, job: &JobRequest) -> Result<(), Error> {
        let Some(site) = job.site.as_ref().filter(|site| **site != self.submissions.own_site) else { return Ok(()) };
        let message = format!("cannot retry job {ended} here: {} runs at site {site}", job.spec.workflow);
        Err(Error::new(ErrorKind::InvalidInput, message).with_next_step("Submit it as a new job."))
    }

    /// The job with the workflow and input of `order`. Its `terms` get the key of the new input.
    async fn corrected(
        &self,
        rows: &Rows,
        old: &Program,
        terms: Option<&mut Terms>,
        order: &RetryOrder,
    ) -> Result<JobRequest, Error> {
        let request = v1::SubmitRequest { job_id: rows.id.as_bytes().to_vec(), ..v1::SubmitRequest::default() };
        let alone = self
            .submissions
            .intake
            .take(v1::SubmitRequest { workflow: old.definition.clone(), ..request.clone() })
            .await?;
        // The submitter has added the tags that the old definition does not have.
        let tags = rows.spec.tags.iter().filter(|tag| !alone.spec.tags.contains(tag)).cloned().collect();
        let request = v1::SubmitRequest { input: order.input(&old.input)?, tags, ..request };
        let file = match &order.version {
            Some(version) => self.version_of(&rows.spec.workflow, version).await?,
            None => old.definition.clone(),
        };
        let mut job = match terms {
            None => self.submissions.intake.take(v1::SubmitRequest { workflow: file, ..request }).await?,
            Some(terms) => {
                let rules = queue(&self.site.reader()?, &terms.queue)?.rules;
                let taken =
                    self.submissions.intake.take_queued(file, vec![request], rules, site_clock().now()).await?.pop();
                let (job, own) = taken.ok_or_else(|| Error::new(ErrorKind::Internal, "check a corrected job"))??;
                terms.key = own.key;
                job
            }
        };
        if order.version.is_none() {
            (job.spec.definition, job.definition) = (rows.spec.definition, old.definition.clone().into());
        } else {
            self.check_site_of(rows.id, &job)?;
        }
        Ok(job)
    }

    /// The file of a deployed `version` of `workflow`, or of the latest one.
    pub(super) async fn version_of(&self, workflow: &WorkflowName, version: &str) -> Result<Vec<u8>, Error> {
        let WorkflowName { namespace, name, .. } = workflow;
        match version {
            LATEST => self.submissions.deployed_file(&format!("{namespace}/{name}")).await,
            version => self.submissions.deployed_file(&format!("{namespace}/{name}:{version}")).await,
        }
    }

    /// The interpreter version to which the site would pin a new job with `spec`.
    pub(super) fn newest(&self, spec: &JobSpec) -> Result<u32, Error> {
        Ok(spec.interpreter.max(interpreter_of(state::site(&self.site.reader()?).map_err(read_failed)?.gate)))
    }

    /// The definition and input of the local job with `rows`.
    pub(super) async fn program_of(&self, rows: &Rows) -> Result<Program, Error> {
        let reader = self.site.reader()?;
        let definition = state::definition(&reader, rows.spec.definition).map_err(read_failed)?;
        let stored = definition.zip(state::input(&reader, rows.id).map_err(read_failed)?);
        let (definition, input) = stored.ok_or_else(|| not_found("job", &rows.id.to_string()))?;
        let definition = self.site.read(definition).await?;
        let input = self.site.read(input).await?;
        Ok(Program { definition, input, rules: rows.spec.rules() })
    }
}
