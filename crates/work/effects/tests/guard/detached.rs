//! Processes that their task does not await.

use std::time::Duration;

use fleet_core::{Clock, JobId, SystemClock};
use fleet_effects::Lease;
use fleet_workflow::machine::effect::{ProcessRequest, ProcessReturn};
use serde_json::json;

use crate::fixture::{Case, Fixture, block_on, error, eventually, ok, shell};

pub(crate) const CASES: &[Case] = &[
    ("detached_process_ends_with_its_job", || block_on(detached_process_ends_with_its_job())),
    ("detached_process_ends_with_its_lease", || block_on(detached_process_ends_with_its_lease())),
];

fn detached(command: &str) -> ProcessRequest {
    ProcessRequest { awaits: false, ..shell(command, ProcessReturn::Stdout) }
}

async fn detached_process_ends_with_its_job() {
    let fixture = Fixture::new();
    assert_eq!(ok(fixture.run(detached("yes & echo > begun; sleep 1000")).await), json!(null));
    fixture.written("begun").await;
    fixture.effects.end_job(JobId::default()).await;
    assert!(!fixture.alive().is_empty(), "the end of another job has no effect");
    fixture.effects.end_job(fixture.context.job).await;
    assert!(fixture.alive().is_empty());
    ok(fixture.run(detached("exit 3")).await);
    fixture.effects.end_all().await;
    let bad = ProcessRequest { environment: vec![(String::new(), String::new())].into(), ..detached("true") };
    assert_eq!(error(fixture.run(bad).await).title.as_deref(), Some("invalid environment"));
}

async fn detached_process_ends_with_its_lease() {
    let end = SystemClock.boot_now().saturating_add(Duration::from_millis(800));
    let (_keeper, lease) = Lease::until(end);
    let fixture = Fixture::with_lease(lease);
    ok(fixture.run(detached("echo > begun; sleep 1000")).await);
    fixture.written("begun").await;
    eventually(|| fixture.alive().is_empty(), "the process has exited").await;
    assert!(SystemClock.boot_now() >= end);
}
