//! Summaries of durations, and steps by task.

use fleet_core::JobId;
use fleet_monitor::durations::Durations;
use fleet_monitor::performance::{Timings, task_of};

#[test]
fn percentile_is_at_most_an_eighth_too_high() {
    assert_eq!(Durations::default().summary(), None);
    for unit in [1, 7, 1_000, 86_400_000] {
        let (mut odd, mut even) = (Durations::default(), Durations::default());
        for number in 1..=99 {
            if number % 2 == 0 { &mut even } else { &mut odd }.record(number * unit);
        }
        odd.record(1_050 * unit);
        odd.add(&even);
        let summary = odd.summary().expect("there are durations");
        assert_eq!((summary.count, summary.average_ms, summary.max_ms), (100, 60 * unit, 1_050 * unit));
        assert!((95 * unit..=95 * unit * 9 / 8).contains(&summary.p95_ms), "{summary:?}");
    }
}

#[test]
fn iterations_and_attempts_belong_to_their_task() {
    for (path, task) in [
        ("/do/2/fetch~3", "fetch"),
        ("/do/0/each/17/do/0/guard/try~3/0/get%20pet", "each/guard/get pet"),
        ("/do/0/guard/catch/do/0/do", "guard/do"),
        ("/do/1/both/fork/branches/0/7/resource", "both/7"),
        ("/input/schema", "/input/schema"),
    ] {
        assert_eq!(task_of(path), task, "{path}");
    }
}

#[test]
fn lists_have_the_slowest_steps_and_tasks_first() {
    let mut timings = Timings::new(1_000, 2);
    for (task, ms) in [("a", 999), ("b", 1_000), ("c", 3_000), ("b", 2_500), ("a", 1)] {
        timings.add_step(JobId::from_bytes([1; 16]), "shop/order", &format!("/do/0/{task}"), 0, ms);
    }
    let report = timings.report();
    assert_eq!(report.slow_steps.iter().map(|step| step.duration_ms).collect::<Vec<_>>(), [3_000, 2_500]);
    assert_eq!(report.tasks.iter().map(|row| row.task.as_str()).collect::<Vec<_>>(), ["b", "c"]);
}
