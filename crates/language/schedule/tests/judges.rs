//! Other programs compute the times of seeded expressions: cronsim, which imitates the cron of Debian, and `APScheduler` 3.

use std::collections::BTreeMap;
use std::process::Command;

use fleet_core::Timestamp;
use fleet_schedule::{Recurrence, Translation, from_apscheduler};
use serde::Deserialize;

/// An expression and its first times after `after`, in seconds since 1970.
#[derive(Debug, Deserialize)]
struct Case {
    expression: String,
    zone: String,
    after: u64,
    times: Vec<u64>,
    /// A documented difference that may affect this expression, and the times that follow from it.
    difference: Option<(String, Vec<u64>)>,
}

impl Case {
    /// As many times of `recurrence` as the judge has computed.
    fn times_of(&self, recurrence: &Recurrence) -> Vec<u64> {
        assert!(!self.times.is_empty(), "{self:?}");
        let next = |tick: &Timestamp| recurrence.next_after(*tick);
        let ticks = std::iter::successors(next(&Timestamp(self.after * 1_000)), next);
        ticks.take(self.times.len()).map(|tick| tick.0 / 1_000).collect()
    }
}

fn cases(judge: &str, count: usize) -> Vec<Case> {
    let libraries = std::env::var_os("FLEET_CRON_DIR").expect("FLEET_CRON_DIR is set; run .ci/install");
    let seed = std::env::var("FLEET_SEED").unwrap_or_else(|_| "1".to_owned());
    println!("FLEET_SEED={seed}");
    let mut python = Command::new("python3");
    python.args([concat!(env!("CARGO_MANIFEST_DIR"), "/tests/judge.py"), judge, &seed, &count.to_string()]);
    // Without a search path, Python takes the zones from the pinned package, and not from this machine.
    let output = python.env("PYTHONPATH", libraries).env("PYTHONTZPATH", "").output().expect("Python starts");
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    let cases: Vec<Case> = serde_json::from_slice(&output.stdout).expect("JSON");
    assert_eq!(cases.len(), count);
    cases
}

#[test]
#[ignore = "slow: needs Python and FLEET_CRON_DIR"]
fn cronsim_agrees_apart_from_documented_differences() {
    let (mut results, mut wrong) = (BTreeMap::<String, usize>::new(), Vec::new());
    for case in cases("cronsim", 10_000) {
        let times = case.times_of(&Recurrence::cron(&case.expression, &case.zone).expect(&case.expression));
        match &case.difference {
            None if times == case.times => *results.entry("same".to_owned()).or_default() += 1,
            Some((name, documented)) if times == *documented => *results.entry(name.clone()).or_default() += 1,
            _ => wrong.push(format!("{case:?}, but Fleet has {times:?}")),
        }
    }
    println!("{results:?}");
    assert!(wrong.is_empty(), "{} differ, such as {:#?}", wrong.len(), &wrong[..wrong.len().min(5)]);
    assert!(results["same"] >= 9_000, "differences are the exception: {results:?}");
}

#[test]
#[ignore = "needs Python and FLEET_CRON_DIR"]
fn translations_have_the_times_of_apscheduler() {
    for case in cases("apscheduler", 1_000) {
        let unchanged = || Translation { cron: case.expression.clone(), calendar: None };
        let Translation { cron, calendar } = from_apscheduler(&case.expression).unwrap_or_else(unchanged);
        let recurrence = Recurrence::cron(&cron, &case.zone).expect(&cron);
        let recurrence = recurrence.with_calendar(calendar.as_deref().unwrap_or("{}")).unwrap();
        assert_eq!(case.times_of(&recurrence), case.times, "{case:?} as `{cron}` with {calendar:?}");
    }
}
