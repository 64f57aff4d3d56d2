//! The RPCs of the service for clients: which node responds, and with which function.

use fleet_core::Error;
use fleet_protocol::ApiKey;
use fleet_protocol::pb::v1;
use fleet_protocol::pb::v1::fleet_client::FleetClient;
use fleet_protocol::pb::v1::fleet_server::Fleet;
use fleet_protocol::status::status_of;
use fleet_site_access::forward::answer;
use fleet_trust::caller::{Origin, PeerIdentity};
use tonic::{Request, Response, Status};

use super::bulk::Purpose;
use super::{FleetService, bulk, jobs};
use crate::access::{audit, caller, keys, policies, roles, users};
use crate::{recover, site_removal, tokens};

fn done<T>(result: Result<T, Error>) -> Result<Response<T>, Status> {
    result.map(Response::new).map_err(|error| status_of(&error))
}

#[tonic::async_trait]
impl Fleet for FleetService {
    async fn submit(&self, mut request: Request<v1::SubmitRequest>) -> Result<Response<v1::SubmitResponse>, Status> {
        let here = self.for_sender(&mut request);
        answer(&self.site, request, |r| here.submit_here(r), FleetClient::submit).await
    }

    async fn get_job(&self, request: Request<v1::GetJobRequest>) -> Result<Response<v1::Job>, Status> {
        let here = self.clone();
        answer(&self.site, request, |r| here.get_here(r), FleetClient::get_job).await
    }

    async fn list_jobs(&self, request: Request<v1::ListJobsRequest>) -> Result<Response<v1::ListJobsResponse>, Status> {
        let here = self.clone();
        let local = |request: v1::ListJobsRequest| async move { here.list_here(&request).await };
        answer(&self.site, request, local, FleetClient::list_jobs).await
    }

    async fn watch_job(&self, request: Request<v1::WatchJobRequest>) -> Result<Response<jobs::Changes>, Status> {
        self.watch(request).await
    }

    async fn get_journal(
        &self,
        request: Request<v1::GetJournalRequest>,
    ) -> Result<Response<v1::GetJournalResponse>, Status> {
        let here = self.clone();
        answer(&self.site, request, |r| here.journal_here(r), FleetClient::get_journal).await
    }

    async fn get_logs(&self, request: Request<v1::GetLogsRequest>) -> Result<Response<v1::GetLogsResponse>, Status> {
        let here = self.clone();
        answer(&self.site, request, |r| here.logs_here(r), FleetClient::get_logs).await
    }

    async fn get_live_logs(
        &self,
        request: Request<v1::GetLiveLogsRequest>,
    ) -> Result<Response<v1::GetLiveLogsResponse>, Status> {
        let here = self.clone();
        answer(&self.site, request, |r| here.get_live_logs_here(r), FleetClient::get_live_logs).await
    }

    async fn list_job_files(
        &self,
        request: Request<v1::ListJobFilesRequest>,
    ) -> Result<Response<v1::ListJobFilesResponse>, Status> {
        let here = self.clone();
        answer(&self.site, request, |r| here.files_here(r), FleetClient::list_job_files).await
    }

    async fn get_job_file(
        &self,
        request: Request<v1::GetJobFileRequest>,
    ) -> Result<Response<v1::GetJobFileResponse>, Status> {
        let here = self.clone();
        answer(&self.site, request, |r| here.file_here(r), FleetClient::get_job_file).await
    }

    async fn control_job(&self, mut request: Request<v1::ControlJobRequest>) -> Result<Response<v1::Job>, Status> {
        let here = self.for_sender(&mut request);
        answer(&self.site, request, |r| here.control_here(r), FleetClient::control_job).await
    }

    async fn retry_job(
        &self,
        mut request: Request<v1::RetryJobRequest>,
    ) -> Result<Response<v1::SubmitResponse>, Status> {
        let here = self.for_sender(&mut request);
        answer(&self.site, request, |r| here.retry_here(r), FleetClient::retry_job).await
    }

    async fn list_nodes(&self, _: Request<v1::ListNodesRequest>) -> Result<Response<v1::ListNodesResponse>, Status> {
        done(self.live_nodes().await.map(|nodes| v1::ListNodesResponse { nodes }))
    }

    async fn drain_node(&self, request: Request<v1::DrainNodeRequest>) -> Result<Response<v1::Node>, Status> {
        let here = self.clone();
        answer(&self.site, request, |r| here.drain_here(r), FleetClient::drain_node).await
    }

    async fn remove_node(
        &self,
        request: Request<v1::RemoveNodeRequest>,
    ) -> Result<Response<v1::RemoveNodeResponse>, Status> {
        let here = self.clone();
        answer(&self.site, request, |r| here.remove_here(r), FleetClient::remove_node).await
    }

    async fn list_sites(&self, _: Request<v1::ListSitesRequest>) -> Result<Response<v1::ListSitesResponse>, Status> {
        done(self.sites_here().map(|sites| v1::ListSitesResponse { sites }))
    }

    async fn remove_site(
        &self,
        request: Request<v1::RemoveSiteRequest>,
    ) -> Result<Response<v1::RemoveSiteResponse>, Status> {
        // Not forwarded: the leader must see the operator's own certificate. Other nodes return the leader's address.
        done(site_removal::remove(&self.site, &self.identity, &request.into_inner().site).await)
    }

    async fn recover_site(
        &self,
        request: Request<v1::RecoverSiteRequest>,
    ) -> Result<Response<v1::RecoverSiteResponse>, Status> {
        done(recover::recover(&self.site, &self.membership, &self.restart, request.into_inner()).await)
    }

    async fn create_key(
        &self,
        request: Request<v1::CreateKeyRequest>,
    ) -> Result<Response<v1::CreateKeyResponse>, Status> {
        let here = self.clone();
        let local =
            |request: v1::CreateKeyRequest| async move { keys::create(&here.site, &here.keeper, request).await };
        Ok(audit::about(answer(&self.site, request, local, FleetClient::create_key).await?, keys::described))
    }

    async fn list_keys(&self, request: Request<v1::ListKeysRequest>) -> Result<Response<v1::ListKeysResponse>, Status> {
        let here = self.clone();
        let is_operator = matches!(PeerIdentity::of_request(request.extensions()), PeerIdentity::Admin(_));
        let own = Origin::of_request(request.extensions()).certificate.filter(|_| is_operator);
        let local = |_| async move { keys::list(&here.site, own).await };
        answer(&self.site, request, local, FleetClient::list_keys).await
    }

    async fn revoke_key(
        &self,
        request: Request<v1::RevokeKeyRequest>,
    ) -> Result<Response<v1::RevokeKeyResponse>, Status> {
        let here = self.clone();
        let own = match PeerIdentity::of_request(request.extensions()) {
            PeerIdentity::Key(holder) => Some(holder.key.grant.serial.clone()),
            _ => Origin::of_request(request.extensions()).certificate.map(|(serial, _)| serial),
        };
        let local = |request: v1::RevokeKeyRequest| async move { keys::revoke(&here.site, &request.key_id, own).await };
        answer(&self.site, request, local, FleetClient::revoke_key).await
    }

    async fn rotate_key(
        &self,
        request: Request<v1::RotateKeyRequest>,
    ) -> Result<Response<v1::CreateKeyResponse>, Status> {
        let here = self.clone();
        let local =
            |request: v1::RotateKeyRequest| async move { keys::rotate(&here.site, &here.keeper, request).await };
        answer(&self.site, request, local, FleetClient::rotate_key).await
    }

    async fn put_role(&self, request: Request<v1::PutRoleRequest>) -> Result<Response<v1::Role>, Status> {
        let here = self.clone();
        let local = |request: v1::PutRoleRequest| async move { roles::set(&here.site, request).await };
        answer(&self.site, request, local, FleetClient::put_role).await
    }

    async fn list_roles(
        &self,
        request: Request<v1::ListRolesRequest>,
    ) -> Result<Response<v1::ListRolesResponse>, Status> {
        let here = self.clone();
        let local = |_| async move { roles::list(&here.site).await };
        answer(&self.site, request, local, FleetClient::list_roles).await
    }

    async fn delete_role(
        &self,
        request: Request<v1::DeleteRoleRequest>,
    ) -> Result<Response<v1::DeleteRoleResponse>, Status> {
        let here = self.clone();
        let local = |request: v1::DeleteRoleRequest| async move { roles::delete(&here.site, request.name).await };
        answer(&self.site, request, local, FleetClient::delete_role).await
    }

    async fn put_user(&self, request: Request<v1::PutUserRequest>) -> Result<Response<v1::PutUserResponse>, Status> {
        let here = self.clone();
        let local = |request: v1::PutUserRequest| async move { users::set(&here.site, request).await };
        let change = users::described(request.get_ref());
        Ok(audit::about(answer(&self.site, request, local, FleetClient::put_user).await?, |_| change))
    }

    async fn list_users(
        &self,
        request: Request<v1::ListUsersRequest>,
    ) -> Result<Response<v1::ListUsersResponse>, Status> {
        let here = self.clone();
        let local = |_| async move { users::list(&here.site).await };
        answer(&self.site, request, local, FleetClient::list_users).await
    }

    async fn log_in(&self, request: Request<v1::LogInRequest>) -> Result<Response<v1::LogInResponse>, Status> {
        let response = answer(&self.site, request, |r| self.log_in_here(r), FleetClient::log_in).await?;
        Ok(audit::about(response, |session| {
            session.token.parse::<ApiKey>().map(|key| key.grant.name).unwrap_or_default()
        }))
    }

    async fn log_out(&self, request: Request<v1::LogOutRequest>) -> Result<Response<v1::LogOutResponse>, Status> {
        let name =
            users::signed_in(&PeerIdentity::of_request(request.extensions())).map_err(|error| status_of(&error))?;
        answer(&self.site, request, |_| users::log_out(&self.site, &name), FleetClient::log_out).await
    }

    async fn get_provider(&self, request: Request<v1::GetProviderRequest>) -> Result<Response<v1::Provider>, Status> {
        answer(&self.site, request, |_| self.provider_here(), FleetClient::get_provider).await
    }

    async fn get_caller(&self, request: Request<v1::GetCallerRequest>) -> Result<Response<v1::Caller>, Status> {
        done(caller::describe(request.extensions()))
    }

    async fn put_policy(&self, request: Request<v1::Policy>) -> Result<Response<v1::Policy>, Status> {
        policies::check_supported(&self.site, request.get_ref()).map_err(|error| status_of(&error))?;
        let response = answer(&self.site, request, |r| policies::set(&self.site, r), FleetClient::put_policy).await?;
        Ok(audit::about(response, policies::described))
    }

    async fn list_policies(
        &self,
        request: Request<v1::ListPoliciesRequest>,
    ) -> Result<Response<v1::ListPoliciesResponse>, Status> {
        answer(&self.site, request, |_| policies::list(&self.site), FleetClient::list_policies).await
    }

    async fn delete_policy(&self, request: Request<v1::DeletePolicyRequest>) -> Result<Response<v1::Policy>, Status> {
        let response =
            answer(&self.site, request, |r| policies::delete(&self.site, r), FleetClient::delete_policy).await?;
        Ok(audit::about(response, policies::described))
    }

    async fn list_audit(
        &self,
        request: Request<v1::ListAuditRequest>,
    ) -> Result<Response<v1::ListAuditResponse>, Status> {
        let here = self.clone();
        let local = |request: v1::ListAuditRequest| async move { audit::list(&here.site, request).await };
        answer(&self.site, request, local, FleetClient::list_audit).await
    }

    async fn verify_audit(
        &self,
        request: Request<v1::VerifyAuditRequest>,
    ) -> Result<Response<v1::VerifyAuditResponse>, Status> {
        done(audit::verify(&self.site, &self.identity.name, request.into_inner()).await)
    }

    async fn create_token(
        &self,
        request: Request<v1::CreateTokenRequest>,
    ) -> Result<Response<v1::CreateTokenResponse>, Status> {
        let here = self.clone();
        let local = |request| async move { tokens::create(&here.site, &here.identity, here.root, request).await };
        let response = answer(&self.site, request, local, FleetClient::create_token).await?;
        Ok(audit::about(response, |created| created.token_id.clone()))
    }

    async fn list_tokens(
        &self,
        request: Request<v1::ListTokensRequest>,
    ) -> Result<Response<v1::ListTokensResponse>, Status> {
        let here = self.clone();
        let local = |_| async move { tokens::list(&here.site).await };
        answer(&self.site, request, local, FleetClient::list_tokens).await
    }

    async fn revoke_token(
        &self,
        request: Request<v1::RevokeTokenRequest>,
    ) -> Result<Response<v1::RevokeTokenResponse>, Status> {
        let here = self.clone();
        let local =
            |request: v1::RevokeTokenRequest| async move { tokens::revoke(&here.site, &request.token_id).await };
        answer(&self.site, request, local, FleetClient::revoke_token).await
    }

    async fn get_status(&self, _: Request<v1::GetStatusRequest>) -> Result<Response<v1::Status>, Status> {
        done(self.status_here())
    }

    async fn run_doctor(
        &self,
        request: Request<v1::RunDoctorRequest>,
    ) -> Result<Response<v1::RunDoctorResponse>, Status> {
        let checks = self.checks(request.into_inner().local_only).await;
        Ok(Response::new(v1::RunDoctorResponse { checks }))
    }

    async fn publish_event(
        &self,
        request: Request<v1::PublishEventRequest>,
    ) -> Result<Response<v1::PublishEventResponse>, Status> {
        self.events.one(request).await
    }

    async fn publish_events(
        &self,
        request: Request<v1::PublishEventsRequest>,
    ) -> Result<Response<v1::PublishEventResponse>, Status> {
        self.events.several(request).await
    }

    async fn list_events(
        &self,
        request: Request<v1::ListEventsRequest>,
    ) -> Result<Response<v1::ListEventsResponse>, Status> {
        self.events.list(request).await
    }

    async fn subscribe(
        &self,
        request: Request<v1::SubscribeRequest>,
    ) -> Result<Response<v1::ListSubscriptionsResponse>, Status> {
        self.events.subscribe(request).await
    }

    async fn list_subscriptions(
        &self,
        request: Request<v1::ListSubscriptionsRequest>,
    ) -> Result<Response<v1::ListSubscriptionsResponse>, Status> {
        self.events.subscriptions(request).await
    }

    async fn put_queue(&self, request: Request<v1::PutQueueRequest>) -> Result<Response<v1::Queue>, Status> {
        self.check_queue_supported(request.get_ref()).map_err(|error| status_of(&error))?;
        let here = self.clone();
        answer(&self.site, request, |r| here.put_queue_here(r), FleetClient::put_queue).await
    }

    async fn list_queues(
        &self,
        request: Request<v1::ListQueuesRequest>,
    ) -> Result<Response<v1::ListQueuesResponse>, Status> {
        let here = self.clone();
        answer(&self.site, request, |r| here.list_queues_here(r), FleetClient::list_queues).await
    }

    async fn control_queue(&self, request: Request<v1::ControlQueueRequest>) -> Result<Response<v1::Queue>, Status> {
        let here = self.clone();
        answer(&self.site, request, |r| here.control_queue_here(r), FleetClient::control_queue).await
    }

    async fn add_jobs(
        &self,
        mut request: Request<v1::AddJobsRequest>,
    ) -> Result<Response<v1::AddJobsResponse>, Status> {
        let here = self.for_sender(&mut request);
        answer(&self.site, request, |r| here.add_jobs_here(r), FleetClient::add_jobs).await
    }

    async fn change_jobs(
        &self,
        mut request: Request<v1::ChangeJobsRequest>,
    ) -> Result<Response<v1::ChangeJobsResponse>, Status> {
        let here = self.for_sender(&mut request);
        let order = bulk::described(request.get_ref());
        let response =
            answer(&self.site, request, |r| here.change_jobs_here(r, Purpose::Change), FleetClient::change_jobs)
                .await?;
        Ok(audit::about(response, |result| format!("{} changed: {order}", result.changed)))
    }

    async fn correct_jobs(
        &self,
        mut request: Request<v1::ChangeJobsRequest>,
    ) -> Result<Response<v1::ChangeJobsResponse>, Status> {
        let here = self.for_sender(&mut request);
        let order = bulk::described(request.get_ref());
        let correct = |r| here.change_jobs_here(r, Purpose::Correct);
        let response = answer(&self.site, request, correct, FleetClient::correct_jobs).await?;
        Ok(audit::about(response, |result| format!("{} changed: {order}", result.changed)))
    }

    async fn preview_retries(
        &self,
        mut request: Request<v1::ChangeJobsRequest>,
    ) -> Result<Response<v1::ChangeJobsResponse>, Status> {
        let here = self.for_sender(&mut request);
        answer(&self.site, request, |r| here.change_jobs_here(r, Purpose::Preview), FleetClient::preview_retries).await
    }

    async fn put_schedule(
        &self,
        mut request: Request<v1::PutScheduleRequest>,
    ) -> Result<Response<v1::PutScheduleResponse>, Status> {
        let here = self.for_sender(&mut request);
        answer(&self.site, request, |r| here.put_schedule_here(r), FleetClient::put_schedule).await
    }

    async fn list_schedules(
        &self,
        request: Request<v1::ListSchedulesRequest>,
    ) -> Result<Response<v1::ListSchedulesResponse>, Status> {
        let here = self.clone();
        answer(&self.site, request, |r| here.list_schedules_here(r), FleetClient::list_schedules).await
    }

    async fn control_schedule(
        &self,
        mut request: Request<v1::ControlScheduleRequest>,
    ) -> Result<Response<v1::ControlScheduleResponse>, Status> {
        let here = self.for_sender(&mut request);
        answer(&self.site, request, |r| here.control_schedule_here(r), FleetClient::control_schedule).await
    }

    async fn list_ticks(
        &self,
        request: Request<v1::ListTicksRequest>,
    ) -> Result<Response<v1::ListTicksResponse>, Status> {
        let here = self.clone();
        answer(&self.site, request, |r| here.list_ticks_here(r), FleetClient::list_ticks).await
    }

    async fn put_trigger(&self, mut request: Request<v1::PutTriggerRequest>) -> Result<Response<v1::Trigger>, Status> {
        let here = self.for_sender(&mut request);
        answer(&self.site, request, |r| Box::pin(here.put_trigger_here(r)), FleetClient::put_trigger).await
    }

    async fn list_triggers(
        &self,
        request: Request<v1::ListTriggersRequest>,
    ) -> Result<Response<v1::ListTriggersResponse>, Status> {
        let here = self.clone();
        answer(&self.site, request, |r| here.list_triggers_here(r), FleetClient::list_triggers).await
    }

    async fn control_trigger(
        &self,
        mut request: Request<v1::ControlTriggerRequest>,
    ) -> Result<Response<v1::Trigger>, Status> {
        let here = self.for_sender(&mut request);
        answer(&self.site, request, |r| here.control_trigger_here(r), FleetClient::control_trigger).await
    }

    async fn fire_trigger(
        &self,
        request: Request<v1::FireTriggerRequest>,
    ) -> Result<Response<v1::FireTriggerResponse>, Status> {
        // Only a node that has checked the secret of a webhook waits for its job.
        if !request.get_ref().job_id.is_empty() {
            PeerIdentity::of_request(request.extensions()).require_node().map_err(|error| status_of(&error))?;
        }
        let here = self.clone();
        answer(&self.site, request, |r| here.fire_trigger_here(r), FleetClient::fire_trigger).await
    }

    async fn list_approvals(
        &self,
        request: Request<v1::ListApprovalsRequest>,
    ) -> Result<Response<v1::ListApprovalsResponse>, Status> {
        let here = self.clone();
        answer(&self.site, request, |r| here.list_approvals_here(r), FleetClient::list_approvals).await
    }

    async fn decide_approval(
        &self,
        request: Request<v1::DecideApprovalRequest>,
    ) -> Result<Response<v1::DecideApprovalResponse>, Status> {
        self.decide(request).await
    }

    async fn claim_job(&self, request: Request<v1::ClaimJobRequest>) -> Result<Response<v1::ClaimJobResponse>, Status> {
        answer(&self.site, request, |r| self.clone().claim_here(r), FleetClient::claim_job).await
    }

    async fn control_lease(&self, request: Request<v1::ControlLeaseRequest>) -> Result<Response<v1::Lease>, Status> {
        answer(&self.site, request, |r| self.clone().control_lease_here(r), FleetClient::control_lease).await
    }
}
