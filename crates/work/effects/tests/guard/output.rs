//! Processes that write more than the limit.

use fleet_workflow::machine::effect::ProcessReturn;
use serde_json::json;

use crate::fixture::{Case, Fixture, block_on, error, ok, shell};

pub(crate) const CASES: &[Case] = &[
    ("verbose_process_runs_to_its_end", || block_on(verbose_process_runs_to_its_end())),
    ("only_a_long_result_fails_the_task", || block_on(only_a_long_result_fails_the_task())),
];

const VERBOSE: &str = "head -c 5000000 /dev/zero | tr '\\0' x >&2; printf 'the end' >&2; echo done";

async fn verbose_process_runs_to_its_end() {
    let fixture = Fixture::new();
    for (returns, expected) in
        [(ProcessReturn::Stdout, json!("done\n")), (ProcessReturn::Code, json!(0)), (ProcessReturn::None, json!(null))]
    {
        let report = fixture.run(shell(VERBOSE, returns)).await;
        let (tail, all) = (report.stderr_tail.clone(), String::from_utf8(report.stderr.clone()).unwrap());
        for kept in [tail, all] {
            let note = kept.lines().next().unwrap();
            assert!(note.starts_with("[the first ") && kept.ends_with("xthe end"), "{returns:?}: {note}");
        }
        assert_eq!(ok(report), expected);
    }
}

async fn only_a_long_result_fails_the_task() {
    let fixture = Fixture::new();
    for returns in [ProcessReturn::Stderr, ProcessReturn::All] {
        let failure = error(fixture.run(shell(VERBOSE, returns)).await);
        assert_eq!(failure.title.as_deref(), Some("output limit exceeded"));
        let detail = failure.detail.unwrap();
        assert!(detail.starts_with("the process wrote more than 1048576 bytes to standard error"), "{detail}");
    }
    assert!(fixture.alive().is_empty());
}
