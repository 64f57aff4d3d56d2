//! Changes of many jobs.

use fleet_core::{Error, ErrorKind};
use fleet_protocol::changes::Rules;
use fleet_protocol::pb::v1;
use fleet_protocol::pb::v1::fleet_client::FleetClient;
use fleet_protocol::retries;
use schemars::JsonSchema;
use serde::Deserialize;

use super::views::ChangedJobs;
use super::{Corrections, Options};
use crate::calls::Calls;
use crate::declaration::operations;
use crate::jobs::filter::Conditions;

operations! {
    /// Count, cancel, pause, resume, retry, resolve or discard all jobs that match a filter, up to 1000 per request
    CHANGE: Change => ChangedJobs = "job change", FleetChangeJobs, Post "/jobs/changes", change, without_command;
}

/// What to do with the jobs.
#[derive(Clone, Copy, Debug, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
pub enum Action {
    /// Only count them.
    Count,
    /// Cancel them.
    Cancel,
    /// Pause them.
    Pause,
    /// Resume them.
    Resume,
    /// Run ended jobs again, as new jobs.
    Retry,
    /// Mark dead-lettered jobs as resolved.
    Resolve,
    /// Mark dead-lettered jobs as not needed.
    Discard,
}

impl From<Action> for v1::JobsAction {
    fn from(action: Action) -> Self {
        match action {
            Action::Count => Self::Count,
            Action::Cancel => Self::Cancel,
            Action::Pause => Self::Pause,
            Action::Resume => Self::Resume,
            Action::Retry => Self::Retry,
            Action::Resolve => Self::Resolve,
            Action::Discard => Self::Discard,
        }
    }
}

#[derive(Clone, Debug, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Change {
    /// What to do with the jobs. `count` changes nothing.
    pub action: Action,
    /// Conditions for the jobs. At least one is required, except to count. Without `state`, the action applies to the jobs
    /// that it usually changes: `retry`, for example, to failed ones.
    pub filter: Option<Conditions>,
    /// Ids of jobs, instead of conditions.
    #[serde(default)]
    pub jobs: Vec<String>,
    /// The note of `resolve` and `discard`.
    #[serde(default)]
    pub note: String,
    /// For `discard`: free the references of the jobs, so that their items can be added again. A filter without `unresolved`
    /// then also selects the jobs that were discarded earlier and still have their references.
    #[serde(default)]
    pub free_reference: bool,
    /// For `cancel`: stop at once, without the cleanup of their workflows.
    #[serde(default)]
    pub force: bool,
    /// For `retry`: repeat all steps, also completed ones.
    #[serde(default)]
    pub from_beginning: bool,
    #[serde(flatten)]
    pub corrections: Corrections,
    /// Most jobs to change in this request, 1 to 1000. The default is 1000.
    #[serde(default)]
    pub limit: u32,
    /// `next` of the previous response.
    #[serde(default)]
    pub page: String,
    /// For `retry`: these options replace `from_beginning` and `corrections`. They can also name a task.
    #[serde(skip)]
    pub retry: Option<Options>,
}

impl Change {
    /// `action` for the jobs with the conditions of `filter`.
    pub fn new(action: Action, filter: Option<Conditions>) -> Self {
        let (jobs, note, free_reference, from_beginning, corrections, limit, page, retry) = Default::default();
        Self {
            action,
            filter,
            jobs,
            note,
            free_reference,
            force: false,
            from_beginning,
            corrections,
            limit,
            page,
            retry,
        }
    }

    /// The conditions of the jobs that it changes, unless it names them.
    ///
    /// # Errors
    /// `InvalidInput` if the filter names a state of other jobs.
    pub fn selected(&self) -> Result<Option<Conditions>, Error> {
        let Some(filter) = self.filter.clone() else { return Ok(None) };
        let with_discarded = self.free_reference && !filter.unresolved;
        Conditions { with_discarded, ..filter }.narrowed_for_protocol(self.exact_action()?).map(Some)
    }

    fn exact_action(&self) -> Result<v1::JobsAction, Error> {
        let refused = |message: &'static str| Err(Error::new(ErrorKind::InvalidInput, message));
        match (self.action, self.free_reference, self.force) {
            (action, false, false) => Ok(action.into()),
            (Action::Discard, true, false) => Ok(v1::JobsAction::DiscardAndFree),
            (Action::Cancel, false, true) => Ok(v1::JobsAction::ForceCancel),
            (Action::Discard, _, true) | (_, false, true) => refused("force: it needs the action `cancel`"),
            (_, true, _) => refused("freeReference: it needs the action `discard`"),
        }
    }
}

async fn change(calls: Calls, change: Change) -> Result<ChangedJobs, Error> {
    let filter = change.selected()?;
    let action = change.exact_action()?;
    let request = v1::ChangeJobsRequest {
        filter: filter.map(Into::into),
        action: action.into(),
        note: change.note,
        page: change.page,
        limit: change.limit,
        jobs: change.jobs,
        ..v1::ChangeJobsRequest::default()
    };
    let options = change.retry.unwrap_or(Options::continuing(change.from_beginning, change.corrections));
    let request = retries::with_options(request, options.read()?);
    let response = match request.retry.is_some() {
        true => calls.fleet(FleetClient::correct_jobs, request).await?,
        false => calls.fleet(FleetClient::change_jobs, request).await?,
    };

    Ok(ChangedJobs::from(&calls.reworded(response)))
}

impl Conditions {
    /// The conditions of those jobs that `action` can change.
    ///
    /// # Errors
    /// `InvalidInput` if they name a state of other jobs.
    pub fn narrowed(self, action: Action) -> Result<Self, Error> {
        self.narrowed_for_protocol(action.into())
    }

    /// The same for any action of the protocol.
    fn narrowed_for_protocol(self, action: v1::JobsAction) -> Result<Self, Error> {
        let narrowed = Rules::of(action).narrow(self.clone().into())?;
        Ok(Self { state: narrowed.states, unresolved: narrowed.unresolved, ..self })
    }
}
