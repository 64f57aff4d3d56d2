//! The methods for alerts, and the node that handles each. The modules below convert the messages.

mod alerts;
mod failures;
mod incidents;
mod messages;
mod receivers;

use std::sync::Arc;

use fleet_core::{Error, ErrorKind};
use fleet_gateway::Gateway;
use fleet_gateway::route::{Reply, at_called_node, at_leader, reply, with_request};
use fleet_protocol::methods::Method;
use fleet_protocol::pb::v1;
use fleet_protocol::pb::v1::alerts_rpc;
use fleet_protocol::status::error_of;
use fleet_site_access::forward::answer;
use fleet_trust::access::may_see_settings;
use fleet_trust::caller::PeerIdentity;
use tonic::{Request, Status};

use crate::Alerting;
use crate::limits::NAME_BYTES_MAX;
use crate::text::line;

/// The response of the leader, or `local` if none has responded.
fn or_local<T>(of_leader: Reply<T>, local: impl FnOnce() -> Result<T, Error>) -> Reply<T> {
    use ErrorKind::{DeadlineExceeded, NotLeader, Unavailable, Unsupported};
    match of_leader.as_ref().map_err(|status| error_of(status).kind) {
        Err(Unavailable | NotLeader | DeadlineExceeded | Unsupported) => reply(local()),
        _ => of_leader,
    }
}

/// Serves alerts, announcements, incidents, receivers and the rules for failures.
#[rustfmt::skip]
pub fn install(gateway: &mut Gateway, alerting: Arc<Alerting>) {
    gateway.spawn(Arc::clone(&alerting).run());
    gateway
        .feature(alerting)
        .add(with_request(alerts_rpc::LIST_ALERTS, list_alerts))
        .add(at_called_node(alerts_rpc::LIST_ALERT_RULES, async |alerting: &Alerting, _| Ok(alerts::rules(alerting))))
        .add(at_called_node(alerts_rpc::GET_ALERT_SAMPLES, get_alert_samples))
        .add(at_leader(alerts_rpc::SILENCE_ALERTS, alerts::silence).before(|request| sign(request, |asked| &mut asked.by)))
        .add(at_leader(alerts_rpc::UNSILENCE_ALERTS, alerts::unsilence))
        .add(with_request(alerts_rpc::TEST_ALERT_RECEIVERS, test_alert_receivers))
        .add(at_leader(alerts_rpc::NOTIFY, messages::notify))
        .add(at_leader(alerts_rpc::ANNOUNCE, messages::announce).before(|request| sign(request, |asked| &mut asked.by)))
        .add(at_called_node(alerts_rpc::GET_ANNOUNCEMENT, async |alerting: &Alerting, _| messages::announcement(alerting)))
        .add(at_leader(alerts_rpc::OPEN_INCIDENT, incidents::open).before(|request| sign(request, |asked| &mut asked.by)))
        .add(with_request(alerts_rpc::LIST_INCIDENTS, list_incidents))
        .add(at_leader(alerts_rpc::CHANGE_INCIDENT, incidents::change).before(|request| sign(request, |asked| &mut asked.by)))
        .add(at_leader(alerts_rpc::PUT_RECEIVER, receivers::put))
        .add(at_leader(alerts_rpc::DELETE_RECEIVER, receivers::delete))
        .add(at_leader(alerts_rpc::PUT_FAILURE_RULE, failures::put)
            .before(|request| sign(request, |asked| &mut asked.by))
            .audited(described_rule))
        .add(with_request(alerts_rpc::LIST_FAILURE_RULES, list_failure_rules))
        .add(at_leader(alerts_rpc::DELETE_FAILURE_RULE, failures::delete).audited(described_rule));
}

/// Puts the name of the caller into the field `by` of `request`. A node that forwards a request has set it already.
fn sign<T>(request: &mut Request<T>, by: fn(&mut T) -> &mut String) -> Result<(), Status> {
    let name = match PeerIdentity::of_request(request.extensions()) {
        PeerIdentity::Node(_) if !by(request.get_mut()).is_empty() => by(request.get_mut()).clone(),
        PeerIdentity::Key(holder) => holder.key.grant.name.clone(),
        PeerIdentity::Admin(_) => "admin".to_owned(),
        PeerIdentity::Development => "operator".to_owned(),
        other => other.to_string(),
    };
    *by(request.get_mut()) = line(&name, NAME_BYTES_MAX);
    Ok(())
}

/// The whole rule, for the audit log.
fn described_rule(v1::FailureRule { kind, name, receiver, .. }: &v1::FailureRule) -> String {
    format!("{kind} {name}: receiver {receiver}")
}

async fn get_alert_samples(
    alerting: &Alerting,
    request: v1::GetAlertSamplesRequest,
) -> Result<v1::GetAlertSamplesResponse, Error> {
    Ok(alerting.own_samples(&request.metrics))
}

async fn list_alerts(alerting: &Alerting, request: Request<v1::ListAlertsRequest>) -> Reply<v1::ListAlertsResponse> {
    let local = || alerts::list(alerting);
    let shows_recipients = may_see_settings(Method::AlertsPutReceiver, request.extensions());
    let mut response = if request.get_ref().local_only || alerting.memory().no_leader.is_some() {
        reply(local())?
    } else {
        or_local(answer(&alerting.site, request, |_| async { local() }, alerts_rpc::LIST_ALERTS).await, local)?
    };
    if !shows_recipients {
        response.get_mut().receivers.iter_mut().for_each(|receiver| receiver.to.clear());
    }
    Ok(response)
}

async fn test_alert_receivers(
    alerting: &Alerting,
    request: Request<v1::TestAlertReceiversRequest>,
) -> Reply<v1::TestAlertReceiversResponse> {
    // Only the leader can repeat the attempt that has failed, and end its error. It can also read all stored receivers.
    let needs_leader = alerting.has_stored_errors() || alerting.has_stored_receivers();
    if alerting.site.other_leader().is_some() && alerting.memory().no_leader.is_none() && needs_leader {
        let test = |request| messages::test(alerting, request);
        return answer(&alerting.site, request, test, alerts_rpc::TEST_ALERT_RECEIVERS).await;
    }
    reply(messages::test(alerting, request.into_inner()).await)
}

async fn list_incidents(
    alerting: &Alerting,
    request: Request<v1::ListIncidentsRequest>,
) -> Reply<v1::ListIncidentsResponse> {
    let wanted = request.get_ref().clone();
    let local = || incidents::list(alerting, &wanted);
    or_local(answer(&alerting.site, request, |_| async { local() }, alerts_rpc::LIST_INCIDENTS).await, local)
}

async fn list_failure_rules(
    alerting: &Alerting,
    request: Request<v1::ListFailureRulesRequest>,
) -> Reply<v1::ListFailureRulesResponse> {
    let wanted = request.get_ref().clone();
    let local = || failures::list(alerting, &wanted);
    or_local(answer(&alerting.site, request, |_| async { local() }, alerts_rpc::LIST_FAILURE_RULES).await, local)
}
