//! Leaders killed at the time of a tick: every tick of every schedule starts exactly one job. `.ci/full` kills 5 leaders,
//! the size `long` 20.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use fleet_core::{Clock, SystemClock};
use fleet_protocol::FleetConnection;
use fleet_protocol::pb::v1;

use crate::harness::cluster::Cluster;
use crate::harness::jobs::{JOB_BOUND, create_schedule};
use crate::harness::seed::sized;
use crate::harness::wait::until;

/// Schedules with the same ticks, so that a leader can be killed between two of them.
const SCHEDULES: usize = 10;
/// A schedule remembers its last 20 ticks, so this test must read it once a minute. Each round does.
const INTERVAL_MS: u64 = 3_000;

/// The results of a schedule that the leaders have reported so far.
struct Seen {
    first_tick: u64,
    /// The job of each tick.
    jobs: BTreeMap<u64, Vec<u8>>,
}

impl Seen {
    fn note(&mut self, schedule: &v1::Schedule) {
        for one in &schedule.recent {
            assert_eq!(one.result, "started", "{}: {one:?}", schedule.name);
            let known = self.jobs.insert(one.tick_ms, one.job_id.clone());
            assert!(known.is_none_or(|known| known == one.job_id), "{}: another job: {one:?}", schedule.name);
        }
    }
}

/// Creates the schedule `name` with ticks at `anchor_ms` and each [`INTERVAL_MS`] after it.
async fn create(client: &FleetConnection, name: &str, anchor_ms: u64) -> Seen {
    let plan = v1::SchedulePlan {
        every_ms: Some(INTERVAL_MS),
        starts_ms: Some(anchor_ms),
        // After an election, the next tick may be due before the last job has ended.
        overlap: Some("allow".to_owned()),
        ..v1::SchedulePlan::default()
    };
    Seen { first_tick: create_schedule(client, name, plan).await.next_ms, jobs: BTreeMap::new() }
}

/// Waits until a leader has processed the tick at `tick_ms` for all schedules, and returns them.
async fn until_processed(client: &FleetConnection, tick_ms: u64) -> Vec<v1::Schedule> {
    until("all schedules to pass the tick", JOB_BOUND, || async {
        let listed = client.list_schedules(v1::ListSchedulesRequest::default()).await;
        let schedules = listed.map_err(|error| error.to_string())?.schedules;
        let late = schedules.iter().filter(|schedule| schedule.next_ms <= tick_ms).count();
        if late == 0 { Ok(schedules) } else { Err(format!("{late} of {} are late", schedules.len())) }
    })
    .await
}

/// Pauses the schedule `name` and returns it.
async fn pause(client: &FleetConnection, name: &str) -> v1::Schedule {
    let action = v1::ScheduleAction::Pause.into();
    let request = v1::ControlScheduleRequest { name: name.to_owned(), action, ..v1::ControlScheduleRequest::default() };
    client.control_schedule(request).await.expect("a schedule can be paused").schedule.expect("it still exists")
}

/// Waits until all jobs of the schedule `name` have completed, and returns their ids.
async fn until_completed(client: &FleetConnection, name: &str) -> Vec<Vec<u8>> {
    until("all jobs to complete", JOB_BOUND, || async {
        let filter = v1::JobFilter { schedule: name.to_owned(), ..v1::JobFilter::default() };
        let request = v1::ListJobsRequest { filter: Some(filter), limit: 1_000, ..v1::ListJobsRequest::default() };
        let jobs = client.list_jobs(request).await.map_err(|error| error.to_string())?.jobs;
        let open = jobs.iter().filter(|job| job.state != "completed").count();
        if open > 0 {
            return Err(format!("{open} of {} jobs have not completed", jobs.len()));
        }
        Ok(jobs.into_iter().map(|job| job.job_id).collect())
    })
    .await
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn each_tick_starts_one_job_while_leaders_are_killed() {
    let mut cluster = Cluster::start("ticks", 3, 4).await;
    let client = cluster.client();
    let anchor_ms = SystemClock.now().0;
    let mut all = BTreeMap::new();
    for number in 0..SCHEDULES {
        let name = format!("schedule-{number}");
        all.insert(name.clone(), create(&client, &name, anchor_ms).await);
    }
    for round in 0..sized(2, 5, 20) {
        let leader = cluster.leader(&[0, 1, 2]).await;
        let now_ms = SystemClock.now().0;
        let tick_ms = anchor_ms + ((now_ms - anchor_ms) / INTERVAL_MS + 1) * INTERVAL_MS;
        // The condition is the time itself. Each round kills the leader a little later in its work for the tick.
        tokio::time::sleep(Duration::from_millis(tick_ms + round % 5 * 4 - now_ms)).await;
        cluster.nodes[leader].kill();
        for schedule in until_processed(&client, tick_ms).await {
            all.get_mut(&schedule.name).expect("the test created it").note(&schedule);
        }
        cluster.start_node(leader);
        cluster.wait_until_serving(leader).await;
    }
    for (name, mut seen) in all {
        let schedule = pause(&client, &name).await;
        seen.note(&schedule);
        let (last_tick, _) = seen.jobs.last_key_value().expect("it has started jobs");
        let expected = (seen.first_tick..=*last_tick).step_by(INTERVAL_MS as usize);
        assert!(seen.jobs.keys().copied().eq(expected), "{name} has left out a tick: {:?}", seen.jobs.keys());
        let counts = (schedule.started, schedule.skipped, schedule.missed);
        assert_eq!(counts, (seen.jobs.len() as u64, 0, 0), "{name}");
        let jobs = until_completed(&client, &name).await;
        assert_eq!(jobs.len(), seen.jobs.len(), "{name} has started a second job for a tick");
        let (listed, reported): (BTreeSet<_>, BTreeSet<_>) = (jobs.iter().collect(), seen.jobs.values().collect());
        assert_eq!(listed, reported, "{name}");
    }
}
