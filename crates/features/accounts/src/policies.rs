//! Policies: set, list and delete. The scheduler and the state machine enforce them.

use std::ops::RangeInclusive;

use fleet_core::limits::{OBJECT_NAME_BYTES_MAX, PRIORITY_MAX};
use fleet_core::names::is_name;
use fleet_core::{Clock, Error, ErrorKind, site_clock};
use fleet_model::accounts::access;
use fleet_model::accounts::command::AccessCommand;
use fleet_model::accounts::record::policy::ANY;
use fleet_model::accounts::record::{PolicyKey, Share};
use fleet_model::queues::record::Rate;
use fleet_protocol::pb::v1;
use fleet_schedule::Calendar;
use fleet_site_access::{Site, not_found, read_failed};

use super::change;

/// The capabilities that name no host, secret or tool.
const CAPABILITIES: [&str; 11] =
    [ANY, "container", "file", "http", "kafka", "script", "script:js", "script:python", "secret", "shell", "tool"];
/// From a second to 366 days.
const PERIOD_MS: RangeInclusive<u64> = 1_000..=366 * 86_400_000;
/// Every start of a job reads the policies.
const CALENDAR_BYTES_MAX: usize = 4 * 1024;

/// Creates or replaces a policy.
pub async fn set(site: &Site, policy: v1::Policy) -> Result<v1::Policy, Error> {
    check(&policy).map_err(|reason| Error::new(ErrorKind::InvalidInput, format!("set a policy: {reason}")))?;
    let quota = policy.quota.map(|count| Rate { count, per_ms: policy.period_ms });
    let calendar = Some(policy.calendar).filter(|calendar| !calendar.is_empty());
    let key = (policy.namespace, policy.capability);
    let priority_max = policy.priority_max.and_then(|priority| u8::try_from(priority).ok());
    let share = Share { slots_max: policy.slots_max, priority_max };
    let command = match share == Share::default() {
        true => AccessCommand::PutPolicy { key: key.clone(), quota, calendar },
        false => AccessCommand::PutPolicyWithShare { key: key.clone(), quota, calendar, share },
    };
    change(site, command).await?;
    find(site, &key).await
}

fn check(policy: &v1::Policy) -> Result<(), String> {
    let v1::Policy { namespace, capability, quota, period_ms, calendar, .. } = policy;
    if namespace != ANY && !is_name(&namespace.to_ascii_lowercase()) {
        return Err("the namespace must be the name of one, or `*` for each".to_owned());
    }
    let named =
        ["http:", "secret:", "tool:"].into_iter().find_map(|word| capability.strip_prefix(word)).unwrap_or_default();
    let is_plain = named.bytes().all(|byte| byte.is_ascii_graphic() && !b"*/".contains(&byte));
    let has_name = is_plain && (1..=OBJECT_NAME_BYTES_MAX).contains(&named.len());
    if !has_name && !CAPABILITIES.contains(&capability.as_str()) {
        return Err(format!(
            "the capability must be one of {}, http:HOST, secret:NAME and tool:NAME",
            CAPABILITIES.join(", ")
        ));
    }
    let has_port = named.contains(':') && !named.ends_with(']');
    if capability.starts_with("http:") && (has_port || named.contains(char::is_uppercase)) {
        return Err("write the host in lower case and without a port".to_owned());
    }
    if quota.is_some() && !PERIOD_MS.contains(period_ms) {
        return Err("the period of a quota must be from a second to 366 days".to_owned());
    }
    if policy.slots_max == Some(0) {
        return Err("allow at least one slot, or deny the jobs with a quota of 0".to_owned());
    }
    if policy.priority_max.is_some_and(|priority| priority > PRIORITY_MAX.into()) {
        return Err(format!("the highest priority must be 0 to {PRIORITY_MAX}"));
    }
    if calendar.len() > CALENDAR_BYTES_MAX {
        return Err(format!("its calendar has at most {CALENDAR_BYTES_MAX} bytes"));
    }
    if calendar.is_empty() {
        Ok(())
    } else {
        Calendar::from_json(calendar).map(drop).map_err(|error| error.to_string())
    }
}

/// All policies with their counts.
pub async fn list(site: &Site) -> Result<v1::ListPoliciesResponse, Error> {
    let rows = access::policies_with_shares(&site.current_reader().await?).map_err(read_failed)?;
    let now = site_clock().now();
    let policies = rows.into_iter().map(|((namespace, capability), policy, share)| v1::Policy {
        namespace,
        capability,
        quota: policy.quota.map(|quota| quota.count),
        period_ms: policy.quota.map_or(0, |quota| quota.per_ms),
        started: policy.started_at(now).cloned().into_iter().flatten().collect(),
        calendar: policy.calendar.unwrap_or_default(),
        slots_max: share.slots_max,
        priority_max: share.priority_max.map(u32::from),
    });
    Ok(v1::ListPoliciesResponse { policies: policies.collect() })
}

/// Deletes a policy and returns it.
pub async fn delete(site: &Site, request: v1::DeletePolicyRequest) -> Result<v1::Policy, Error> {
    let key = (request.namespace, request.capability);
    let policy = find(site, &key).await?;
    change(site, AccessCommand::DeletePolicy(key)).await.map(|()| policy)
}

async fn find(site: &Site, (namespace, capability): &PolicyKey) -> Result<v1::Policy, Error> {
    let mut policies = list(site).await?.policies.into_iter();
    policies.find(|policy| policy.namespace == *namespace && policy.capability == *capability).ok_or_else(|| {
        not_found("policy", &format!("{namespace} {capability}")).with_next_step("Run `fleetctl policy list` for all.")
    })
}

/// A policy in one line, for the audit log.
pub fn described(policy: &v1::Policy) -> String {
    let quota =
        policy.quota.map_or_else(|| "no quota".to_owned(), |count| format!("{count} per {} ms", policy.period_ms));
    let slots = policy.slots_max.map(|max| format!(", {max} slots")).unwrap_or_default();
    let priority = policy.priority_max.map(|max| format!(", priority up to {max}")).unwrap_or_default();
    format!("{} {}: {quota}{slots}{priority} {}", policy.namespace, policy.capability, policy.calendar)
        .trim_end()
        .to_owned()
}
