//! The part of the handle for jobs with terms, and for those of schedules.

use fleet_core::{ErrorKind, JobId};
use fleet_model::command::{Action, Outcome};
use fleet_model::queues::command::QueueCommand;
use fleet_model::queues::record::Terms;
use fleet_model::queues::record::batch::RowPlace;
use fleet_store::Content;

use super::{JobRequest, Node, unexpected};
use crate::Error;
use crate::actors::scheduler::schedules::event_reader;

/// Name of the operation in errors.
const OPERATION: &str = "submit a job";

impl Node {
    /// Submits a job with terms to this site. Returns when a majority has stored it.
    pub async fn enqueue_with_terms(&self, request: JobRequest, terms: Terms) -> Result<JobId, Error> {
        self.enqueue_item(request, terms, None).await
    }

    /// Lets the schedule `name` read all events that the site has stored, so that its deletion or a change of its conditions loses none.
    pub async fn read_events_for(&self, name: &str) -> Result<(), fleet_core::Error> {
        event_reader::catch_up(&*self.shared.ports.group, name).await
    }

    /// As [`Self::enqueue_with_terms`], for a job that may run a `row` of a batch, whose cells may differ from the input.
    pub async fn enqueue_item(
        &self,
        request: JobRequest,
        terms: Terms,
        row: Option<(RowPlace, Option<Content>)>,
    ) -> Result<JobId, Error> {
        self.check_leading(OPERATION)?;
        // Without a requested site, the job stays here.
        if request.site.is_some()
            && let Some(route) = self.route(&request)?
        {
            let site = route.to.site;
            let message = format!("{OPERATION}: a job in a queue cannot move to site {site}");
            let next_step = format!("Submit it to a node of site {site}.");
            return Err(fleet_core::Error::new(ErrorKind::InvalidInput, message).with_next_step(next_step).into());
        }
        let submission = self.store_contents(request).await?;
        let command = match row {
            Some((place, cells)) => QueueCommand::SubmitRow { submission, terms, place, cells },
            None => QueueCommand::Submit { submission, terms, kept_records: None },
        };
        match self.propose(OPERATION, Action::Queue(Box::new(command))).await? {
            Outcome::Submitted { job, .. } => Ok(job),
            outcome => Err(unexpected(OPERATION, &outcome)),
        }
    }
}
