//! Failed jobs in groups with one workflow and one cause.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use fleet_operations::jobs::filter::Conditions;
use fleet_operations::jobs::views::{Job, Jobs};
use maud::Html;
use serde::Serialize;
use serde_json::json;

use super::jobs;
use crate::address::Address;
use crate::parts::table::{Column, Table};
use crate::parts::text;
use crate::visit::Visit;

/// The latest failed jobs that are read and counted.
pub(crate) const READ_MAX: u32 = 1_000;

/// Jobs that failed for the same reason.
#[derive(Serialize)]
pub(crate) struct Group<'a> {
    cause: &'a str,
    count: u64,
    pub(crate) latest: &'a Job,
}

/// The latest jobs in one of the `states` about which nobody has decided yet, without test runs.
pub(crate) async fn open(visit: &Visit, states: &[&str]) -> Option<Jobs> {
    let mut found = jobs::latest(visit, Conditions { unresolved: true, ..jobs::in_states(states) }, READ_MAX).await?;
    found.jobs.retain(|job| !job.is_test());
    Some(found)
}

/// `201`, or `1,000+` if `found` lacks older jobs.
pub(crate) fn at_least(count: usize, found: &Jobs) -> String {
    format!("{}{}", text::number(count as u64), if found.next.is_some() { "+" } else { "" })
}

/// The parts of `reason` between the words that may differ from job to job: those with a digit, except for a status. The most
/// telling part is last: that with the status, or else the longest.
fn stable_parts(reason: &str) -> Vec<&str> {
    let (mut parts, mut start, mut end, mut previous, mut has_status) = (Vec::new(), 0, 0, "", false);
    for word in reason.split_inclusive(' ') {
        let bare = word.trim_matches([' ', ':', ',', '(', ')']);
        let is_status = matches!(previous, "returned" | "status" | "HTTP") && matches!(bare.parse(), Ok(300..600_u16));
        if !is_status && word.contains(|character: char| character.is_ascii_digit() || character == '…') {
            parts.push((has_status, reason[start..end].trim()));
            (start, has_status) = (end + word.len(), false);
        }
        (end, previous, has_status) = (end + word.len(), bare, has_status || is_status);
    }
    parts.push((has_status, reason[start..].trim()));
    parts.sort_by_key(|(has_status, part)| (*has_status, part.len()));
    parts.into_iter().map(|(_, part)| part).collect()
}

/// The groups of `jobs`, the largest first.
pub(crate) fn groups(jobs: &[Job]) -> Vec<Group<'_>> {
    let mut groups = BTreeMap::new();
    for job in jobs {
        let parts = stable_parts(job.reason.as_deref().unwrap_or_default());
        let cause = parts.last().copied().unwrap_or_default();
        let group = groups.entry((job.workflow_name(), parts)).or_insert(Group { cause, count: 0, latest: job });
        group.count += 1;
        if job.ended_at > group.latest.ended_at {
            group.latest = job;
        }
    }
    let mut groups: Vec<_> = groups.into_values().collect();
    groups.sort_by_key(|group| Reverse((group.count, &group.latest.ended_at)));
    groups
}

/// A table of `groups`. A row leads to its only job, or else to its jobs in the `list`.
pub(crate) fn table(visit: &Visit, title: &str, groups: &[Group<'_>], list: &Address) -> Html {
    let name = |group: &Group<'_>| match group.count {
        1 => jobs::name(group.latest),
        _ => text::name(group.latest.workflow_name()),
    };
    let why = |group: &Group<'_>| jobs::cause(group.latest);
    let columns = vec![
        Column::new(title, "workflow", |group: &Group<'_>| json!(group.latest.workflow_name())).cell(name),
        Column::new("Cause", "cause", |group: &Group<'_>| json!(group.cause)).cell(why),
        Column::number("Jobs", "count", |group: &Group<'_>| json!(group.count)),
        Column::time("Latest", "endedAt", visit, |group: &Group<'_>| json!(group.latest.ended_at)).wide(),
    ];
    let link = |group: &Group<'_>| match group.count {
        1 => jobs::address(visit, group.latest),
        _ => list.clone().with("workflow", group.latest.workflow_name()).with("error", group.cause),
    };
    Table::new(visit, "causes", columns).link(link).brief().render(groups)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn numbers_of_items_form_no_groups_but_statuses_do() {
        let reasons = [
            "POST http://erp/pay/17 returned 503 Service Unavailable",
            "POST http://erp/pay/18 returned 503 Service Unavailable",
            "POST http://erp/pay/19 returned 422 Unprocessable Entity",
            "Too large: 450 is above the limit",
            "Too large: 520 is above the limit",
            "Too large: 7 is above the limit",
        ];
        let jobs = reasons.map(|reason| Job { reason: Some(reason.to_owned()), ..Job::default() });
        let found: Vec<_> = groups(&jobs).into_iter().map(|group| (group.count, group.cause)).collect();
        let expected = [
            (3, "is above the limit"),
            (2, "returned 503 Service Unavailable"),
            (1, "returned 422 Unprocessable Entity"),
        ];
        assert_eq!(found, expected);
    }
}
