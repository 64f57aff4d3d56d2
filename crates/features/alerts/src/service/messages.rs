//! Announcements, messages and tests of receivers.

use std::time::Duration;

use fleet_core::{Clock, Error, ErrorKind, Timestamp, site_clock};
use fleet_protocol::pb::v1;
use fleet_site_access::{documents, not_found};
use futures_util::future::join_all;

use crate::Alerting;
use crate::announcement::{Announcement, CURRENT};
use crate::delivery::{Failure, TIMED_OUT};
use crate::limits::{NAME_BYTES_MAX, TEXT_BYTES_MAX, TITLE_BYTES_MAX};
use crate::notice::{Kind, Notice, Severity, Status};
use crate::settings::{AlertSettings, Receiver, Target};
use crate::text::{field, invalid, line, required};

const ANNOUNCEMENT_DEFAULT: Duration = Duration::from_secs(86_400);
/// Longest silence or announcement.
const DURATION_MAX: Duration = Duration::from_secs(366 * 86_400);
/// The time for a test. It must end before the client gives up.
const TEST_TIMEOUT: Duration = Duration::from_secs(4);

pub(super) fn check_end(until: Timestamp, now: Timestamp) -> Result<(), Error> {
    match until.saturating_since(now) {
        Duration::ZERO => Err(invalid(format!("the end {until} is in the past"))),
        left if left > DURATION_MAX => Err(invalid("the end is more than a year away")),
        _ => Ok(()),
    }
}

/// A notification whose title is the beginning of `text`.
fn notice(id: String, kind: Kind, severity: Severity, text: &str) -> Notice {
    let title = line(text.lines().next().unwrap_or_default(), TITLE_BYTES_MAX);
    let text = text.strip_prefix(&title).unwrap_or(text).trim().to_owned();
    Notice { text, ..Notice::new(id, kind, severity, title, site_clock().now()) }
}

pub(super) async fn notify(alerting: &Alerting, request: v1::NotifyRequest) -> Result<v1::NotifyResponse, Error> {
    let (id, text) =
        (required("id", &request.request_id, NAME_BYTES_MAX)?, required("text", &request.text, TEXT_BYTES_MAX)?);
    let severity = if request.severity.is_empty() { Some(Severity::Info) } else { Severity::parse(&request.severity) };
    let severity = severity.ok_or_else(|| invalid("the severity must be info, warning or critical"))?;
    let mut batch = alerting.batch().await?;
    batch.notices.push(notice(id, Kind::Message, severity, &text));
    Ok(v1::NotifyResponse { receivers: batch.commit().await? })
}

pub(super) async fn announce(alerting: &Alerting, request: v1::AnnounceRequest) -> Result<v1::Announcement, Error> {
    let (request_id, now) = (required("id", &request.request_id, NAME_BYTES_MAX)?, site_clock().now());
    let text = field("text", &request.text, TEXT_BYTES_MAX)?;
    let until =
        if request.until_ms == 0 { now.saturating_add(ANNOUNCEMENT_DEFAULT) } else { Timestamp(request.until_ms) };
    check_end(until, now)?;
    let mut batch = alerting.batch().await?;
    if text.is_empty() {
        batch.delete::<Announcement>(CURRENT)?;
    } else if documents::get::<Announcement>(&batch.state, CURRENT)?.is_none_or(|known| known.request_id != request_id)
    {
        batch.notices.push(notice(request_id.clone(), Kind::Announcement, Severity::Info, &text));
        batch.put(CURRENT, &Announcement { request_id, text, until, by: request.by })?;
    }
    batch.commit().await?;
    announcement(alerting)
}

pub(super) fn announcement(alerting: &Alerting) -> Result<v1::Announcement, Error> {
    let stored = documents::get::<Announcement>(&alerting.site.reader()?, CURRENT)?;
    let current = stored.map(|stored| stored.value).filter(|current| site_clock().now() < current.until);
    let view = |Announcement { text, until, by, .. }| v1::Announcement { text, until_ms: until.0, by };
    Ok(current.map(view).unwrap_or_default())
}

pub(super) async fn test(
    alerting: &Alerting,
    request: v1::TestAlertReceiversRequest,
) -> Result<v1::TestAlertReceiversResponse, Error> {
    alerting.refresh()?;
    let settings = alerting.settings();
    if settings.receivers.is_empty() {
        return Err(Error::new(ErrorKind::FailedPrecondition, "cannot send a test: this node has no receivers")
            .with_next_step("Add one with `fleetctl alert receiver create`."));
    }
    let chosen = settings.receivers.iter().filter(|one| request.receiver.is_empty() || one.name == request.receiver);
    let tests: Vec<_> = chosen.map(|receiver| test_one(alerting, &settings, receiver)).collect();
    if tests.is_empty() {
        let error = not_found("receiver", &line(&request.receiver, NAME_BYTES_MAX));
        return Err(error.with_next_step("`fleetctl alert list` shows the receivers."));
    }
    let receivers = join_all(tests).await;
    for accepting in receivers.iter().filter(|receiver| receiver.error.is_empty()) {
        alerting.note_accepted_test(&accepting.name);
    }
    Ok(v1::TestAlertReceiversResponse { receivers })
}

async fn test_one(alerting: &Alerting, settings: &AlertSettings, receiver: &Receiver) -> v1::AlertReceiver {
    let id = format!("test-{}", site_clock().now().0);
    let test = notice(id, Kind::Message, Severity::Info, "Test of the receiver\nNobody has to act.");
    let sending = async {
        alerting.send(receiver, settings, &test).await?;
        // PagerDuty would keep it open.
        if matches!(receiver.target, Target::PagerDuty { .. }) {
            alerting.send(receiver, settings, &Notice { status: Status::Resolved, ..test.clone() }).await?;
        }
        Ok(())
    };
    let sent = tokio::time::timeout(TEST_TIMEOUT, Box::pin(sending)).await;
    let failure = sent.unwrap_or_else(|_| Err(Failure::new(TIMED_OUT))).err();
    let error = failure.map(|failure| failure.reason).unwrap_or_default();
    v1::AlertReceiver { error, ..super::receivers::view(alerting, receiver) }
}
