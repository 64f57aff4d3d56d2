//! The RPCs of the service for clients: which node responds, and with which function.

use fleet_accounts::grants;
use fleet_accounts::{audit, caller, keys, policies, roles, users};
use fleet_core::Error;
use fleet_protocol::ApiKey;
use fleet_protocol::pb::v1;
use fleet_protocol::pb::v1::fleet_client::FleetClient;
use fleet_protocol::pb::v1::fleet_server::Fleet;
use fleet_protocol::status::status_of;
use fleet_site_access::forward::{answer, answer_from_copy};
use fleet_store::record::DEFAULT_QUEUE;
use fleet_trust::audit::about;
use fleet_trust::caller::{Origin, PeerIdentity};
use futures_util::future::BoxFuture;
use tonic::{Request, Response, Status};

use super::bulk::Purpose;
use super::{FleetService, bulk, jobs};
use crate::{recover, site_removal, tokens};

fn done<T>(result: Result<T, Error>) -> Result<Response<T>, Status> {
    result.map(Response::new).map_err(|error| status_of(&error))
}

/// The queue that a request names, for the audit log.
fn audited_queue(name: &str) -> String {
    format!("queue {}", if name.is_empty() { DEFAULT_QUEUE } else { name })
}

/// Implements RPCs that the leader handles and other nodes forward. A row names the RPC, its messages and its handler, which
/// gets the service that `$service` returns for the request. The signature is the one that `async_trait` generates.
macro_rules! at_leader {
    ($service:path: $($name:ident($input:ident) -> $output:ident = |$here:ident, $message:pat_param| $handler:expr;)+) => {$(
        fn $name<'service, 'call>(
            &'service self,
            mut request: Request<v1::$input>,
        ) -> BoxFuture<'call, Result<Response<v1::$output>, Status>>
        where
            'service: 'call,
            Self: 'call,
        {
            Box::pin(async move {
                let $here = $service(self, &mut request);
                let local = |$message: v1::$input| async move { $handler.await };
                answer(&self.site, request, local, FleetClient::$name).await
            })
        }
    )+};
}

/// The service for a request whose handler does not need to know the sender.
fn for_anyone<T>(service: &FleetService, _: &mut Request<T>) -> FleetService {
    service.clone()
}

#[tonic::async_trait]
impl Fleet for FleetService {
    at_leader! { for_anyone:
        get_journal(GetJournalRequest) -> GetJournalResponse = |here, r| here.journal_here(r);
        get_live_logs(GetLiveLogsRequest) -> GetLiveLogsResponse = |here, r| here.get_live_logs_here(r);
        list_job_files(ListJobFilesRequest) -> ListJobFilesResponse = |here, r| here.files_here(r);
        get_job_file(GetJobFileRequest) -> GetJobFileResponse = |here, r| here.file_here(r);
        drain_node(DrainNodeRequest) -> Node = |here, r| here.drain_here(r);
        remove_node(RemoveNodeRequest) -> RemoveNodeResponse = |here, r| here.remove_here(r);
        rotate_key(RotateKeyRequest) -> CreateKeyResponse = |here, r| keys::rotate(&here.site, &here.keeper, r);
        put_role(PutRoleRequest) -> Role = |here, r| roles::set(&here.site, r);
        list_roles(ListRolesRequest) -> ListRolesResponse = |here, _| roles::list(&here.site);
        delete_role(DeleteRoleRequest) -> DeleteRoleResponse = |here, r| roles::delete(&here.site, r.name);
        list_users(ListUsersRequest) -> ListUsersResponse = |here, _| users::list(&here.site);
        change_password(ChangePasswordRequest) -> ChangePasswordResponse = |here, r| here.log_ins.change_password(&here.site, r);
        get_provider(GetProviderRequest) -> Provider = |here, _| here.provider_here();
        list_policies(ListPoliciesRequest) -> ListPoliciesResponse = |here, _| policies::list(&here.site);
        list_grants(ListGrantsRequest) -> ListGrantsResponse = |here, _| grants::list(&here.site);
        list_audit(ListAuditRequest) -> ListAuditResponse = |here, r| audit::list(&here.site, r);
        list_tokens(ListTokensRequest) -> ListTokensResponse = |here, _| tokens::list(&here.site);
        revoke_token(RevokeTokenRequest) -> RevokeTokenResponse = |here, r| tokens::revoke(&here.site, &r.token_id);
        list_queues(ListQueuesRequest) -> ListQueuesResponse = |here, r| here.list_queues_here(r);
        get_item_schema(GetItemSchemaRequest) -> ItemSchema = |here, r| here.item_schema_here(r);
        list_batches(ListBatchesRequest) -> ListBatchesResponse = |here, r| here.list_batches_here(r);
        list_rows(ListRowsRequest) -> ListRowsResponse = |here, r| here.list_rows_here(r);
        control_queue(ControlQueueRequest) -> Queue = |here, r| here.control_queue_here(r);
        list_schedules(ListSchedulesRequest) -> ListSchedulesResponse = |here, r| here.list_schedules_here(r);
        list_ticks(ListTicksRequest) -> ListTicksResponse = |here, r| here.list_ticks_here(r);
        list_triggers(ListTriggersRequest) -> ListTriggersResponse = |here, r| here.list_triggers_here(r);
        preview_object(PreviewObjectRequest) -> ObjectPreview = |here, r| Box::pin(here.preview_without_secret(r));
        preview_object_with_secret(PreviewObjectRequest) -> ObjectPreview = |here, r| Box::pin(here.preview_here(r));
        list_ownerships(ListOwnershipsRequest) -> ListOwnershipsResponse = |here, r| here.list_ownerships_here(r);
        list_approvals(ListApprovalsRequest) -> ListApprovalsResponse = |here, r| here.list_approvals_here(r);
        claim_job(ClaimJobRequest) -> ClaimJobResponse = |here, r| here.claim_here(r);
        control_lease(ControlLeaseRequest) -> Lease = |here, r| here.control_lease_here(r);
    }

    at_leader! { FleetService::for_sender:
        control_job(ControlJobRequest) -> Job = |here, r| here.control_here(r);
        delete_job(DeleteJobRequest) -> Job = |here, r| here.delete_here(r);
        send_to_job(SendToJobRequest) -> JobReply = |here, r| Box::pin(here.send_here(r));
        retry_job(RetryJobRequest) -> SubmitResponse = |here, r| here.retry_here(r);
        preview_retries(ChangeJobsRequest) -> ChangeJobsResponse = |here, r| here.change_jobs_here(r, Purpose::Preview);
        put_schedule(PutScheduleRequest) -> PutScheduleResponse = |here, r| here.put_schedule_of_client(r);
        control_schedule(ControlScheduleRequest) -> ControlScheduleResponse = |here, r| here.control_schedule_here(r);
        put_trigger(PutTriggerRequest) -> Trigger = |here, r| Box::pin(here.put_trigger_here(r));
        put_ownership(Ownership) -> Ownership = |here, r| here.put_ownership_here(r);
        control_trigger(ControlTriggerRequest) -> Trigger = |here, r| here.control_trigger_here(r);
    }

    async fn submit(&self, request: Request<v1::SubmitRequest>) -> Result<Response<v1::SubmitResponse>, Status> {
        let v1::SubmitRequest { queue, deployed, .. } = request.get_ref();
        let queue = audited_queue(queue);
        let object = if deployed.is_empty() { queue } else { format!("{queue}, workflow {deployed}") };
        Ok(about(self.submit_and_wait(request).await?, |_| object))
    }

    async fn add_jobs(
        &self,
        mut request: Request<v1::AddJobsRequest>,
    ) -> Result<Response<v1::AddJobsResponse>, Status> {
        let caller = PeerIdentity::of_request(request.extensions());
        Box::pin(self.accept_items(request.get_ref(), &caller)).await.map_err(|error| status_of(&error))?;
        let here = self.for_sender(&mut request);
        let queue = audited_queue(&request.get_ref().queue);
        let added = answer(&self.site, request, |request| here.add_jobs_here(request), FleetClient::add_jobs).await?;
        let is_new = |job: &&v1::AddedJob| job.error.is_empty() && !job.existing;
        Ok(about(added, |added| format!("{queue}, items: {}", added.jobs.iter().filter(is_new).count())))
    }

    async fn correct_rows(
        &self,
        mut request: Request<v1::AddJobsRequest>,
    ) -> Result<Response<v1::AddJobsResponse>, Status> {
        let v1::AddJobsRequest { queue, items, .. } = request.get_ref();
        let object = format!("{}, rows: {}", audited_queue(queue), items.len());
        let caller = PeerIdentity::of_request(request.extensions());
        Box::pin(self.accept_items(request.get_ref(), &caller)).await.map_err(|error| status_of(&error))?;

        let here = self.for_sender(&mut request);
        let local = |request| Box::pin(here.correct_rows_here(request));
        Ok(about(answer(&self.site, request, local, FleetClient::correct_rows).await?, |_| object))
    }

    async fn list_jobs(&self, request: Request<v1::ListJobsRequest>) -> Result<Response<v1::ListJobsResponse>, Status> {
        let local = |asked: v1::ListJobsRequest| async move { self.list_here(&asked).await };
        answer(&self.site, request, local, FleetClient::list_jobs).await
    }

    async fn get_job(&self, request: Request<v1::GetJobRequest>) -> Result<Response<v1::Job>, Status> {
        self.wait_and_get(request).await
    }

    async fn watch_job(&self, request: Request<v1::WatchJobRequest>) -> Result<Response<jobs::Changes>, Status> {
        self.watch(request).await
    }

    async fn list_nodes(
        &self,
        request: Request<v1::ListNodesRequest>,
    ) -> Result<Response<v1::ListNodesResponse>, Status> {
        let may_ask_leader = !fleet_site_access::nodes::is_for_this_node(&request);
        done(self.live_nodes(may_ask_leader).await.map(|nodes| v1::ListNodesResponse { nodes }))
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

    async fn put_user(&self, request: Request<v1::PutUserRequest>) -> Result<Response<v1::PutUserResponse>, Status> {
        let here = self.clone();
        let local =
            |request: v1::PutUserRequest| async move { users::set(&here.site, request, here.provider.is_some()).await };
        let change = users::described(request.get_ref());
        Ok(audit::about(answer(&self.site, request, local, FleetClient::put_user).await?, |_| change))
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

    async fn get_caller(&self, request: Request<v1::GetCallerRequest>) -> Result<Response<v1::Caller>, Status> {
        done(caller::describe(request.extensions()))
    }

    async fn put_policy(&self, request: Request<v1::Policy>) -> Result<Response<v1::Policy>, Status> {
        let response = answer(&self.site, request, |r| policies::set(&self.site, r), FleetClient::put_policy).await?;
        Ok(audit::about(response, policies::described))
    }

    async fn delete_policy(&self, request: Request<v1::DeletePolicyRequest>) -> Result<Response<v1::Policy>, Status> {
        let response =
            answer(&self.site, request, |r| policies::delete(&self.site, r), FleetClient::delete_policy).await?;
        Ok(audit::about(response, policies::described))
    }

    async fn put_grant(&self, request: Request<v1::Grant>) -> Result<Response<v1::Grant>, Status> {
        let response = answer(&self.site, request, |r| grants::add(&self.site, r), FleetClient::put_grant).await?;
        Ok(audit::about(response, grants::described))
    }

    async fn delete_grant(&self, request: Request<v1::Grant>) -> Result<Response<v1::Grant>, Status> {
        let response =
            answer(&self.site, request, |r| grants::delete(&self.site, r), FleetClient::delete_grant).await?;
        Ok(audit::about(response, grants::described))
    }

    async fn verify_audit(
        &self,
        request: Request<v1::VerifyAuditRequest>,
    ) -> Result<Response<v1::VerifyAuditResponse>, Status> {
        let local = |asked| audit::verify(&self.site, &self.identity.name, asked);
        if request.get_ref().local_only {
            return done(local(request.into_inner()).await);
        }
        answer_from_copy(&self.site, request, local, FleetClient::verify_audit).await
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

    async fn get_status(&self, request: Request<v1::GetStatusRequest>) -> Result<Response<v1::Status>, Status> {
        if request.metadata().contains_key(fleet_site_access::nodes::ONLY_CLOCK) {
            return Ok(Response::new(super::status::clock_and_version()));
        }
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
        self.events.subscribe(request, &self.others).await
    }

    async fn list_subscriptions(
        &self,
        request: Request<v1::ListSubscriptionsRequest>,
    ) -> Result<Response<v1::ListSubscriptionsResponse>, Status> {
        self.events.subscriptions(request).await
    }

    async fn put_queue(&self, request: Request<v1::PutQueueRequest>) -> Result<Response<v1::Queue>, Status> {
        let here = self.clone();
        answer(&self.site, request, |r| here.put_queue_here(r), FleetClient::put_queue).await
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

    async fn fire_trigger(
        &self,
        request: Request<v1::FireTriggerRequest>,
    ) -> Result<Response<v1::FireTriggerResponse>, Status> {
        // Only a node that has checked the secret of a webhook waits for its job, and knows its deliveries. Only a node reads mail.
        let report = request.get_ref();
        if !report.job_id.is_empty() || !report.deliveries.is_empty() || report.cursor.is_some() {
            PeerIdentity::of_request(request.extensions()).require_node().map_err(|error| status_of(&error))?;
        }
        let here = self.clone();
        answer(&self.site, request, |r| here.fire_trigger_here(r), FleetClient::fire_trigger).await
    }

    async fn decide_approval(
        &self,
        request: Request<v1::DecideApprovalRequest>,
    ) -> Result<Response<v1::DecideApprovalResponse>, Status> {
        self.decide(request).await
    }
}
