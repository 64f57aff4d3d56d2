//! Lists alerts and rules, and changes silences.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::time::Duration;

use fleet_core::{Clock, Error, ErrorKind, Timestamp, site_clock};
use fleet_protocol::pb::v1;
use fleet_site_access::{documents, not_found};

use crate::alert::Alert;
use crate::alerting::{Alerting, all};
use crate::labels::Matcher;
use crate::limits::{ALERTS_MAX, LABELS_MAX, NAME_BYTES_MAX, SILENCES_MAX, TITLE_BYTES_MAX};
use crate::silence::{Silence, Silenced};
use crate::text::{field, invalid, required};

const SILENCE_DEFAULT: Duration = Duration::from_secs(3_600);

/// The alerts as this node knows them. Only the leader knows those that do not fire yet.
pub(super) fn list(alerting: &Alerting) -> Result<v1::ListAlertsResponse, Error> {
    let (state, now, is_current) = (alerting.site.reader()?, site_clock().now(), alerting.leads());
    let (firing, silenced) = (all::<Alert>(&state)?, Silenced::at(&all::<Silence>(&state)?, now));
    let mut silences = documents::list::<Silence>(&state, None, SILENCES_MAX)?;
    silences.retain(|silence| now < silence.until);
    let receivers = super::receivers::list(alerting, &state)?;
    let memory = alerting.memory();
    let pending = memory.evaluator.iter().filter(|_| is_current).flat_map(|(_, evaluator)| evaluator.holding());
    let firing = firing.iter().chain(&memory.no_leader).map(|alert| (alert, "firing"));
    // A stored alert replaces the pending one with its key.
    let by_key: BTreeMap<_, _> =
        pending.map(|alert| (alert, "pending")).chain(firing).map(|found| (found.0.key(), found)).collect();
    let mut alerts: Vec<_> = by_key.into_values().collect();
    alerts.sort_by_key(|&(alert, state)| (state, Reverse(alert.severity()), alert.name(), &alert.labels));
    let view = |(alert, state): (&Alert, &str)| v1::ActiveAlert {
        name: alert.name().to_owned(),
        state: if silenced.covers(&alert.labels) { "silenced" } else { state }.to_owned(),
        severity: alert.severity().as_str().to_owned(),
        summary: alert.summary.clone(),
        description: alert.description.clone(),
        labels: alert.labels.clone().into_iter().collect(),
        since_ms: alert.since.0,
    };
    Ok(v1::ListAlertsResponse {
        alerts: alerts.into_iter().take(ALERTS_MAX).map(view).collect(),
        silences: silences.into_iter().map(|stored| silence_view(stored.name, stored.value)).collect(),
        receivers,
        is_current,
    })
}

pub(super) fn rules(alerting: &Alerting) -> v1::ListAlertRulesResponse {
    let settings = alerting.settings();
    let rules = settings.rules.iter().map(|rule| v1::AlertRule {
        name: rule.name.clone(),
        expr: rule.expr.clone(),
        for_ms: u64::try_from(rule.delay.as_millis()).unwrap_or(u64::MAX),
        severity: rule.severity().as_str().to_owned(),
        source: rule.source.clone(),
    });
    v1::ListAlertRulesResponse { rules: rules.collect() }
}

pub(super) async fn silence(alerting: &Alerting, request: v1::SilenceAlertsRequest) -> Result<v1::AlertSilence, Error> {
    let (id, now) = (required("id", &request.silence_id, NAME_BYTES_MAX)?, site_clock().now());
    if !(1..=LABELS_MAX).contains(&request.matchers.len()) {
        return Err(invalid(format!("a silence needs 1 to {LABELS_MAX} matchers, such as `ServiceDown` or `node=a`")));
    }
    let check = |text: &String| {
        let text = field("matcher", text, NAME_BYTES_MAX)?;
        Matcher::parse(&text).map_err(|error| invalid(error.to_string())).map(|_| text)
    };
    let matchers = request.matchers.iter().map(check).collect::<Result<_, Error>>()?;
    let until = match (request.until_ms, request.duration_ms) {
        (0, 0) => now.saturating_add(SILENCE_DEFAULT),
        (0, duration_ms) => now.saturating_add(Duration::from_millis(duration_ms)),
        (until_ms, 0) => Timestamp(until_ms),
        _ => return Err(invalid("a silence has either a length or an end, not both")),
    };
    super::messages::check_end(until, now)?;
    let silence =
        Silence { matchers, until, comment: field("comment", &request.comment, TITLE_BYTES_MAX)?, by: request.by };
    let mut batch = alerting.batch().await?;
    let mut others = documents::list::<Silence>(&batch.state, None, SILENCES_MAX)?;
    others.retain(|other| other.name != id);
    let (ended, current): (Vec<_>, Vec<_>) = others.into_iter().partition(|other| other.until <= now);
    if current.len() >= SILENCES_MAX {
        return Err(Error::new(ErrorKind::ResourceExhausted, format!("the site has {SILENCES_MAX} silences"))
            .with_next_step("End some with `fleetctl alert unsilence`."));
    }
    ended.iter().for_each(|silence| batch.changes.delete(silence));
    batch.put(&id, &silence)?;
    batch.commit().await?;
    Ok(silence_view(id, silence))
}

pub(super) async fn unsilence(
    alerting: &Alerting,
    request: v1::UnsilenceAlertsRequest,
) -> Result<v1::AlertSilence, Error> {
    let id = required("id", &request.silence_id, NAME_BYTES_MAX)?;
    let mut batch = alerting.batch().await?;
    let missing = || not_found("silence", &id).with_next_step("`fleetctl alert list` shows the silences.");
    let silence = batch.delete::<Silence>(&id)?.ok_or_else(missing)?;
    batch.commit().await?;
    Ok(silence_view(id, silence))
}

fn silence_view(silence_id: String, Silence { matchers, until, comment, by }: Silence) -> v1::AlertSilence {
    v1::AlertSilence { silence_id, matchers, until_ms: until.0, comment, by }
}
