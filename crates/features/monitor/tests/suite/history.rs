//! Minutes, stored hours, and the reports from them.

use std::collections::BTreeMap;

use fleet_core::Timestamp;
use fleet_model::jobs::record::JobState;
use fleet_monitor::history::report::Kind;
use fleet_monitor::history::{DAY_MS, HOUR_MS, Hour, Load, MINUTE_MS, Minutes, Tally, report};
use fleet_protocol::pb::v1;

/// A midnight in UTC.
const START_MS: u64 = 20_000 * DAY_MS;
const LOAD: Load = Load { queued: 4, slots_busy: 2, slots: 8, nodes_online: 3, nodes: 3 };
/// Later releases must read this document.
const STORED_HOUR: &str = r#"{"fromMs":3600000,"firstMs":3660000,"untilMs":3720000,"tally":{"completed":1,"failed":1,"cancelled":0,"durations":{"sumMs":1100,"maxMs":1000,"buckets":{"103":1,"1023":1}},"failures":{"shop/order":1},"minutes":1,"samples":1,"load":{"queued":4,"slotsBusy":2,"slots":8,"nodesOnline":3,"nodes":3},"queuedMax":4,"slotsBusyMax":2},"disks":{"a":7}}"#;

fn report_of(kind: &str, hours: &[Hour], nodes: &[v1::NodeHealth], now_ms: u64) -> v1::SiteReport {
    report::of(Kind::named(kind).expect("it exists"), "plant", hours, nodes, Timestamp(now_ms))
}

#[test]
fn stored_hour_keeps_its_format() {
    let mut minutes = Minutes::default();
    let minute = minutes.at(Timestamp(HOUR_MS + MINUTE_MS));
    minute.count_job(JobState::Completed, "", Some(100));
    minute.count_job(JobState::TimedOut, "shop/order", Some(1_000));
    minute.sample(LOAD);
    let hour = Hour { disks: [("a".to_owned(), 7)].into(), ..minutes.complete(Hour::empty(HOUR_MS)) };
    assert_eq!(serde_json::from_str::<Hour>(STORED_HOUR).expect("it is valid"), hour);
    assert_eq!(serde_json::to_string(&hour).expect("it is plain data"), STORED_HOUR);
}

/// Three nodes see one job per minute for a day. They lead in turns, and for two hours none does.
#[test]
fn each_minute_counts_once_while_leaders_change() {
    let mut nodes = [Minutes::default(), Minutes::default(), Minutes::default()];
    let (mut stored, mut writes) = (BTreeMap::<u64, Hour>::new(), 0);
    for minute in 0..24 * 60 {
        let now = Timestamp(START_MS + minute * MINUTE_MS + 30_000);
        for node in &mut nodes {
            node.forget_old(now);
            node.at(now).count_job(JobState::Completed, "", Some(5));
            node.at(now).sample(LOAD);
        }
        let leader = &nodes[(minute / 7 % 3) as usize];
        for from_ms in leader.hours().into_iter().filter(|_| !(300..420).contains(&minute)) {
            let known = stored.get(&from_ms).cloned().unwrap_or_else(|| Hour::empty(from_ms));
            if let Some(next) = leader.due(&known, now) {
                stored.insert(from_ms, next);
                writes += 1;
            }
        }
    }
    let hours: Vec<Hour> = stored.into_values().map(|hour| nodes[0].complete(hour)).collect();
    let report = report_of("daily", &hours, &[], START_MS + DAY_MS - 1);
    assert!(report.periods.iter().all(|hour| (hour.completed, hour.recorded_minutes) == (60, 60)), "{report:#?}");
    let total = report.total.expect("it has a total");
    assert_eq!((total.completed, total.slots_percent, total.queue_average), (1_440, Some(25.0), 4.0));
    assert!(writes <= 24 * 4, "{writes} writes");
    assert_eq!((report.status.as_str(), report.data_from_ms), ("healthy", START_MS));
}

/// A node has stored the first of two jobs, is off for a night, and recovers both.
#[test]
fn jobs_from_before_a_night_wait_for_a_leader() {
    let mut minutes = Minutes::default();
    minutes.at(Timestamp(START_MS)).count_job(JobState::Completed, "", None);
    let stored = minutes.complete(Hour::empty(START_MS));
    minutes.at(Timestamp(START_MS + MINUTE_MS)).count_job(JobState::Completed, "", None);

    for minute in 0..600 {
        let now = Timestamp(START_MS + 14 * HOUR_MS + minute * MINUTE_MS);
        minutes.forget_old(now);
        minutes.at(now).sample(LOAD);
        let ended = minutes.due(&stored, now).map(|hour| hour.tally.ended());
        assert_eq!(ended, Some(2), "minute {minute}");
    }

    for minute in 0..60 {
        let now = Timestamp(START_MS + DAY_MS + minute * MINUTE_MS);
        minutes.at(now).count_job(JobState::Completed, "", None);
        minutes.forget_old(now);
    }
    assert!(!minutes.hours().contains(&START_MS), "later jobs show that the site has had a leader");
}

#[test]
fn minutes_outside_of_all_reports_are_forgotten() {
    let mut minutes = Minutes::default();
    for at_ms in [START_MS - 91 * DAY_MS, START_MS - 89 * DAY_MS, START_MS + DAY_MS] {
        minutes.at(Timestamp(at_ms)).count_job(JobState::Completed, "", None);
    }
    minutes.forget_old(Timestamp(START_MS));
    assert_eq!(minutes.hours(), [START_MS - 89 * DAY_MS]);
}

#[test]
fn report_says_which_time_has_data() {
    let empty = report_of("", &[], &[], START_MS);
    assert_eq!((empty.data_from_ms, empty.periods.len(), empty.kind.as_str()), (0, 24, "daily"));
    let mut minutes = Minutes::default();
    let times = [START_MS - 40 * DAY_MS, START_MS - 2 * DAY_MS + 5 * MINUTE_MS, START_MS + DAY_MS];
    times.iter().for_each(|at_ms| minutes.at(Timestamp(*at_ms)).sample(LOAD));
    let hours: Vec<Hour> = minutes.hours().into_iter().map(|from_ms| minutes.complete(Hour::empty(from_ms))).collect();
    for (kind, from_ms, recorded) in [("daily", 0, 0), ("weekly", times[1], 1), ("capacity", times[0], 2)] {
        let report = report_of(kind, &hours, &[], START_MS);
        assert_eq!((report.data_from_ms, report.total.map(|total| total.recorded_minutes)), (from_ms, Some(recorded)));
    }
}

#[test]
fn growing_disk_has_days_until_it_is_full() {
    let hour = |number: u64| {
        let disks = [("growing", 1_000 * number), ("shrinking", 90_000 - number)];
        let (from_ms, disks) = (START_MS + (number - 1) * HOUR_MS, disks.map(|(node, used)| (node.to_owned(), used)));
        Hour { until_ms: from_ms + HOUR_MS, disks: disks.into(), ..Hour::empty(from_ms) }
    };
    let node = |name: &str, disk_used_bytes| v1::NodeHealth {
        node: name.to_owned(),
        disk_percent: Some(50.0),
        disk_used_bytes,
        disk_free_bytes: 250_000,
        ..Default::default()
    };
    let (hours, nodes): (Vec<_>, _) =
        ((1..48).map(hour).collect(), [node("growing", 48_000), node("shrinking", 89_952), node("new", 1)]);
    let report = report_of("capacity", &hours, &nodes, START_MS + 2 * DAY_MS);
    let forecasts: Vec<_> = report.disks.iter().map(|disk| (disk.growth_bytes_per_day, disk.days_until_full)).collect();
    assert_eq!(forecasts, [(Some(24_000), Some(10)), (Some(-24), None), (None, None)]);
    let findings: Vec<_> = report.findings.iter().map(|finding| (&*finding.name, &*finding.node)).collect();
    assert_eq!((findings, report.status.as_str()), (vec![("disk growth", "growing")], "degraded"));
}

#[test]
fn frequent_failures_survive_many_rare_ones() {
    let mut tally = Tally::default();
    for number in 0..1_000 {
        tally.count_job(JobState::Failed, "shop/order", None);
        tally.count_job(JobState::Failed, &format!("rare/{number}"), None);
    }
    let failures = tally.failures();
    assert_eq!((failures.len(), failures[0].workflow.as_str(), failures[0].failed), (20, "shop/order", 1_000));
}
