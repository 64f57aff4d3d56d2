//! Calls about queues, schedules, triggers and approvals.

use fleet_core::Error;

use super::{Fleet, FleetClient};
use crate::pb::v1;

impl FleetClient {
    /// Creates a queue or changes its rules.
    pub async fn put_queue(&self, request: v1::PutQueueRequest) -> Result<v1::Queue, Error> {
        self.call(Fleet::put_queue, request).await
    }

    /// Returns the queues of the site.
    pub async fn list_queues(&self, request: v1::ListQueuesRequest) -> Result<v1::ListQueuesResponse, Error> {
        self.call(Fleet::list_queues, request).await
    }

    /// Pauses, resumes or deletes a queue.
    pub async fn control_queue(&self, request: v1::ControlQueueRequest) -> Result<v1::Queue, Error> {
        self.call(Fleet::control_queue, request).await
    }

    /// Adds jobs to a queue. Safe to repeat: each job has an id.
    pub async fn add_jobs(&self, request: v1::AddJobsRequest) -> Result<v1::AddJobsResponse, Error> {
        self.call(Fleet::add_jobs, request).await
    }

    /// Changes jobs that match a filter. Safe to repeat: ids of new jobs are derived from the old ones.
    pub async fn change_jobs(&self, request: v1::ChangeJobsRequest) -> Result<v1::ChangeJobsResponse, Error> {
        match request.retry.is_some() {
            true => self.call(Fleet::correct_jobs, request).await,
            false => self.call(Fleet::change_jobs, request).await,
        }
    }

    /// Plans the retries of the jobs that `request` selects.
    pub async fn preview_retries(&self, request: v1::ChangeJobsRequest) -> Result<v1::ChangeJobsResponse, Error> {
        self.call(Fleet::preview_retries, request).await
    }

    /// Creates a schedule or changes its settings.
    pub async fn put_schedule(&self, request: v1::PutScheduleRequest) -> Result<v1::PutScheduleResponse, Error> {
        self.call(Fleet::put_schedule, request).await
    }

    /// Returns schedules in pages, by name.
    pub async fn list_schedules(&self, request: v1::ListSchedulesRequest) -> Result<v1::ListSchedulesResponse, Error> {
        self.call(Fleet::list_schedules, request).await
    }

    /// Pauses, resumes, triggers or deletes a schedule. Safe to repeat: a triggered job has an id.
    pub async fn control_schedule(
        &self,
        request: v1::ControlScheduleRequest,
    ) -> Result<v1::ControlScheduleResponse, Error> {
        self.call(Fleet::control_schedule, request).await
    }

    /// Returns the next ticks of a schedule.
    pub async fn list_ticks(&self, request: v1::ListTicksRequest) -> Result<v1::ListTicksResponse, Error> {
        self.call(Fleet::list_ticks, request).await
    }

    /// Creates a trigger or changes its settings.
    pub async fn put_trigger(&self, request: v1::PutTriggerRequest) -> Result<v1::Trigger, Error> {
        self.call(Fleet::put_trigger, request).await
    }

    /// Returns the triggers of the site.
    pub async fn list_triggers(&self, request: v1::ListTriggersRequest) -> Result<v1::ListTriggersResponse, Error> {
        self.call(Fleet::list_triggers, request).await
    }

    /// Enables, disables or deletes a trigger.
    pub async fn control_trigger(&self, request: v1::ControlTriggerRequest) -> Result<v1::Trigger, Error> {
        self.call(Fleet::control_trigger, request).await
    }

    /// Returns approvals in pages, oldest first.
    pub async fn list_approvals(&self, request: v1::ListApprovalsRequest) -> Result<v1::ListApprovalsResponse, Error> {
        self.call(Fleet::list_approvals, request).await
    }

    /// Decides an approval. The same decision again changes nothing. The leader verifies the caller itself.
    pub async fn decide_approval(
        &self,
        request: v1::DecideApprovalRequest,
    ) -> Result<v1::DecideApprovalResponse, Error> {
        self.call(Fleet::decide_approval, request).await
    }
}
