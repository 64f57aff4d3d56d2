//! The gRPC service. It finds the node that responds; its modules convert the messages.

mod alerts;
mod failures;
mod incidents;
mod messages;
mod receivers;

use std::sync::Arc;

use fleet_core::limits::GRPC_MESSAGE_BYTES_MAX;
use fleet_core::{Error, ErrorKind};
use fleet_protocol::methods::Method;
use fleet_protocol::pb::v1;
use fleet_protocol::pb::v1::alerts_client::AlertsClient;
use fleet_protocol::pb::v1::alerts_server::{Alerts, AlertsServer};
use fleet_protocol::status::{error_of, status_of};
use fleet_site_access::forward::answer;
use fleet_trust::access::may_see_settings;
use fleet_trust::audit::about;
use fleet_trust::caller::PeerIdentity;
use tonic::{Request, Response, Status};

use crate::Alerting;
use crate::limits::NAME_BYTES_MAX;
use crate::text::line;

type Reply<T> = Result<Response<T>, Status>;

/// The service for the alerts of a node.
pub fn service(alerting: Arc<Alerting>) -> AlertsServer {
    AlertsServer::from_arc(alerting).messages_up_to(GRPC_MESSAGE_BYTES_MAX)
}

fn reply<T>(result: Result<T, Error>) -> Reply<T> {
    result.map(Response::new).map_err(|error| status_of(&error))
}

/// The response of the leader, or `local` if none has responded.
fn or_local<T>(of_leader: Reply<T>, local: impl FnOnce() -> Result<T, Error>) -> Reply<T> {
    use ErrorKind::{DeadlineExceeded, NotLeader, Unavailable, Unsupported};
    match of_leader.as_ref().map_err(|status| error_of(status).kind) {
        Err(Unavailable | NotLeader | DeadlineExceeded | Unsupported) => reply(local()),
        _ => of_leader,
    }
}

/// `request` with the name of its caller in the field `by`. A node that forwards a request has set it already.
fn signed<T>(mut request: Request<T>, by: fn(&mut T) -> &mut String) -> Request<T> {
    let name = match PeerIdentity::of_request(request.extensions()) {
        PeerIdentity::Node(_) if !by(request.get_mut()).is_empty() => by(request.get_mut()).clone(),
        PeerIdentity::Key(holder) => holder.key.grant.name.clone(),
        PeerIdentity::Admin(_) => "admin".to_owned(),
        PeerIdentity::Development => "operator".to_owned(),
        other => other.to_string(),
    };
    *by(request.get_mut()) = line(&name, NAME_BYTES_MAX);
    request
}

/// `response` with its whole rule as the object in the audit log.
fn audited(response: Response<v1::FailureRule>) -> Response<v1::FailureRule> {
    about(response, |v1::FailureRule { kind, name, receiver, .. }| format!("{kind} {name}: receiver {receiver}"))
}

#[tonic::async_trait]
impl Alerts for Alerting {
    async fn list_alerts(&self, request: Request<v1::ListAlertsRequest>) -> Reply<v1::ListAlertsResponse> {
        let local = || alerts::list(self);
        let shows_recipients = may_see_settings(Method::AlertsPutReceiver, request.extensions());
        let mut response = if request.get_ref().local_only || self.memory().no_leader.is_some() {
            reply(local())?
        } else {
            or_local(answer(&self.site, request, |_| async { local() }, AlertsClient::list_alerts).await, local)?
        };
        if !shows_recipients {
            response.get_mut().receivers.iter_mut().for_each(|receiver| receiver.to.clear());
        }
        Ok(response)
    }

    async fn list_alert_rules(&self, _: Request<v1::ListAlertRulesRequest>) -> Reply<v1::ListAlertRulesResponse> {
        Ok(Response::new(alerts::rules(self)))
    }

    async fn get_alert_samples(
        &self,
        request: Request<v1::GetAlertSamplesRequest>,
    ) -> Reply<v1::GetAlertSamplesResponse> {
        Ok(Response::new(self.own_samples(&request.get_ref().metrics)))
    }

    async fn silence_alerts(&self, request: Request<v1::SilenceAlertsRequest>) -> Reply<v1::AlertSilence> {
        let request = signed(request, |request| &mut request.by);
        answer(&self.site, request, |request| alerts::silence(self, request), AlertsClient::silence_alerts).await
    }

    async fn unsilence_alerts(&self, request: Request<v1::UnsilenceAlertsRequest>) -> Reply<v1::AlertSilence> {
        answer(&self.site, request, |request| alerts::unsilence(self, request), AlertsClient::unsilence_alerts).await
    }

    async fn test_alert_receivers(
        &self,
        request: Request<v1::TestAlertReceiversRequest>,
    ) -> Reply<v1::TestAlertReceiversResponse> {
        // Only the leader can repeat the attempt that has failed, and end its error. It can also read all stored receivers.
        let needs_leader = self.has_stored_errors() || self.has_stored_receivers();
        if self.site.other_leader().is_some() && self.memory().no_leader.is_none() && needs_leader {
            let test = |request| messages::test(self, request);
            return answer(&self.site, request, test, AlertsClient::test_alert_receivers).await;
        }
        reply(messages::test(self, request.into_inner()).await)
    }

    async fn notify(&self, request: Request<v1::NotifyRequest>) -> Reply<v1::NotifyResponse> {
        answer(&self.site, request, |request| messages::notify(self, request), AlertsClient::notify).await
    }

    async fn announce(&self, request: Request<v1::AnnounceRequest>) -> Reply<v1::Announcement> {
        let request = signed(request, |request| &mut request.by);
        answer(&self.site, request, |request| messages::announce(self, request), AlertsClient::announce).await
    }

    async fn get_announcement(&self, _: Request<v1::GetAnnouncementRequest>) -> Reply<v1::Announcement> {
        reply(messages::announcement(self))
    }

    async fn open_incident(&self, request: Request<v1::OpenIncidentRequest>) -> Reply<v1::Incident> {
        let request = signed(request, |request| &mut request.by);
        answer(&self.site, request, |request| incidents::open(self, request), AlertsClient::open_incident).await
    }

    async fn list_incidents(&self, request: Request<v1::ListIncidentsRequest>) -> Reply<v1::ListIncidentsResponse> {
        let wanted = request.get_ref().clone();
        let local = || incidents::list(self, &wanted);
        or_local(answer(&self.site, request, |_| async { local() }, AlertsClient::list_incidents).await, local)
    }

    async fn change_incident(&self, request: Request<v1::ChangeIncidentRequest>) -> Reply<v1::Incident> {
        let request = signed(request, |request| &mut request.by);
        answer(&self.site, request, |request| incidents::change(self, request), AlertsClient::change_incident).await
    }

    async fn put_receiver(&self, request: Request<v1::PutReceiverRequest>) -> Reply<v1::AlertReceiver> {
        answer(&self.site, request, |request| receivers::put(self, request), AlertsClient::put_receiver).await
    }

    async fn delete_receiver(&self, request: Request<v1::DeleteReceiverRequest>) -> Reply<v1::AlertReceiver> {
        answer(&self.site, request, |request| receivers::delete(self, request), AlertsClient::delete_receiver).await
    }

    async fn put_failure_rule(&self, request: Request<v1::FailureRule>) -> Reply<v1::FailureRule> {
        let (request, put) = (signed(request, |request| &mut request.by), |request| failures::put(self, request));
        answer(&self.site, request, put, AlertsClient::put_failure_rule).await.map(audited)
    }

    async fn list_failure_rules(
        &self,
        request: Request<v1::ListFailureRulesRequest>,
    ) -> Reply<v1::ListFailureRulesResponse> {
        let wanted = request.get_ref().clone();
        let local = || failures::list(self, &wanted);
        or_local(answer(&self.site, request, |_| async { local() }, AlertsClient::list_failure_rules).await, local)
    }

    async fn delete_failure_rule(&self, request: Request<v1::FailureRule>) -> Reply<v1::FailureRule> {
        let delete = |request| failures::delete(self, request);
        answer(&self.site, request, delete, AlertsClient::delete_failure_rule).await.map(audited)
    }
}
