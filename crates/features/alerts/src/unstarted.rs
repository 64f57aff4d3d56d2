//! Messages about times of a schedule that should have started a job, and have not. Pure.
//!
//! A rule remembers how many times of its schedule it has seen. That needs no clock, and survives a change of the leader. A time
//! that is skipped because of `--overlap` is as its author wanted, and causes no message.

use fleet_core::Timestamp;
use fleet_core::text::cut;
use fleet_model::schedules::record::{OccurrenceResult, Schedule};

use crate::failures::FailureRule;
use crate::limits::TITLE_BYTES_MAX;
use crate::notice::{Kind, Notice, Severity};
use crate::text::line;

/// The number of times that `schedule` has processed.
pub(crate) fn times_of(schedule: &Schedule) -> u64 {
    schedule.counts.started + schedule.counts.skipped + schedule.counts.missed
}

/// The message that `rule` owes about `schedule`, and the rule after it.
pub(crate) fn notice(rule: &FailureRule, schedule: &Schedule, now: Timestamp) -> Option<(Notice, FailureRule)> {
    let times = times_of(schedule);
    // A schedule with fewer times has replaced the one that the rule knew.
    let mut unseen = times.checked_sub(rule.times_seen).unwrap_or(times);
    let mut count = 0;
    let mut causes = Vec::new();
    for occurrence in schedule.recent.iter().rev() {
        let (number, cause) = match occurrence.result {
            OccurrenceResult::Pending => continue,
            OccurrenceResult::Missed { count } => {
                (count, Some("the site was down or had no leader, or its time jumped ahead"))
            }
            OccurrenceResult::LimitReached => (1, Some("too many jobs had not ended")),
            OccurrenceResult::Refused => (1, Some("the site has refused the job")),
            OccurrenceResult::Started(_) | OccurrenceResult::Overlapped | OccurrenceResult::FiredEarly => (1, None),
        };
        let number = number.min(unseen);
        unseen -= number;
        if let Some(cause) = cause.filter(|_| number > 0) {
            count += number;
            causes.push(cause);
        }
    }
    if count == 0 {
        return None;
    }

    causes.sort_unstable();
    causes.dedup();
    let name = line(&rule.name, TITLE_BYTES_MAX);
    let which = if count == 1 { "one of its times".to_owned() } else { format!("{count} of its times") };
    let title = line(&format!("Schedule {name} has started no job for {which}"), TITLE_BYTES_MAX);
    let id = format!("unstarted-{}-{times}", cut(&rule.key(), 16));
    let notice = Notice {
        text: format!("Cause: {}\nDetails: fleetctl schedule get {name}", causes.join("; ")),
        labels: [("schedule".to_owned(), name)].into(),
        page: "/schedules".to_owned(),
        ..Notice::new(id, Kind::Message, Severity::Warning, title, now)
    };
    Some((notice, FailureRule { times_seen: times, ..rule.paused(now, now) }))
}
