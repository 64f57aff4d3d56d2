//! Tests of jobs on a full disk, and of a job that crashes its robot.

use std::time::Duration;

use fleet_core::JobId;
use fleet_model::command::{Action, interpreter_of};
use fleet_model::jobs::record::JobState;
use fleet_model::since;
use fleet_node::JobAction;
use fleet_node::decisions::journal_space::DiskSpace;
use fleet_workflow::machine::event::Event;

use crate::actors::support::{Fleet, done};

/// Virtual time in which all that can happen has happened.
const SETTLED: Duration = Duration::from_secs(10);

#[tokio::test(start_paused = true)]
async fn jobs_wait_for_disk_space_and_can_be_cancelled() {
    let fleet = Fleet::start(2, &[2]).await;
    let patient = fleet.submit(1, "call call").await;
    let first = fleet.effects.next().await;
    let cancelled = fleet.submit(1, "call call").await;
    let second = fleet.effects.next().await;

    *fleet.log.disk.lock().unwrap() = Some(DiskSpace { free_bytes: 400, reserve_bytes: 1_000 });
    first.end.send(done()).unwrap();
    second.end.send(done()).unwrap();
    tokio::time::sleep(SETTLED).await;
    assert!(fleet.effects.is_quiet(), "a step has started without space for its result");
    let reason = fleet.node(1).explain(patient).await.unwrap();
    assert!(reason.contains("`store.reserve-bytes`"), "{reason}");

    fleet.node(1).control(cancelled, JobAction::Cancel).await.unwrap();
    fleet.log.reaches(cancelled, JobState::Cancelled).await;

    *fleet.log.disk.lock().unwrap() = None;
    let next = fleet.effects.next().await;
    assert_eq!(next.path, "/do/1");
    next.end.send(done()).unwrap();
    fleet.log.reaches(patient, JobState::Completed).await;
    assert_eq!(fleet.log.job(patient).attempt, 1);
}

#[tokio::test(start_paused = true)]
async fn job_that_waits_for_disk_space_does_not_delay_a_stop() {
    let fleet = Fleet::start(2, &[2]).await;
    let job = fleet.submit(1, "call call").await;
    let first = fleet.effects.next().await;
    *fleet.log.disk.lock().unwrap() = Some(DiskSpace { free_bytes: 400, reserve_bytes: 1_000 });
    first.end.send(done()).unwrap();
    tokio::time::sleep(SETTLED).await;

    assert_eq!(fleet.node(2).stop(SETTLED).await, 0);
    assert_eq!((fleet.log.job(job).state, fleet.log.job(job).lost), (JobState::Queued, 0));
    assert!(fleet.log.journal(job).iter().any(|event| matches!(event, Event::EffectEnded { .. })));
}

/// Kills node 2, and starts its next `boot` with four slots.
async fn restart_robot(fleet: &mut Fleet, boot: &mut u64) {
    fleet.kill(2).await;
    fleet.restore(2);
    *boot += 1;
    let pinned = format!("interpreter:{}", interpreter_of(since::PATIENCE));
    fleet.start_node_with(2, *boot, 4, &["http", "interpreter:1", &pinned]).await;
}

#[tokio::test(start_paused = true)]
async fn only_the_job_that_crashes_its_robot_is_blamed() {
    let mut fleet = Fleet::start(2, &[]).await;
    fleet.log.commit(Action::Gate { version: since::PATIENCE }).await.unwrap();
    let mut jobs = Vec::new();
    for _ in 0..4 {
        jobs.push(fleet.submit(1, "call").await);
    }
    let guilty = jobs.remove(1);

    let is_held = |fleet: &Fleet, job: JobId| fleet.log.job(job).state.has_holder();
    let mut boot = 1;
    restart_robot(&mut fleet, &mut boot).await;
    for _ in 0..100 {
        tokio::time::sleep(SETTLED).await;
        let mut runs = Vec::new();
        while !fleet.effects.is_quiet() {
            runs.push(fleet.effects.next().await);
        }

        if is_held(&fleet, guilty) {
            if fleet.log.job(guilty).lost == 5 {
                assert!(!jobs.iter().any(|job| is_held(&fleet, *job)), "its last attempt is not alone");
            }
            restart_robot(&mut fleet, &mut boot).await;
        } else {
            runs.into_iter().for_each(|run| drop(run.end.send(done())));
        }
    }

    assert_eq!(fleet.log.job(guilty).state, JobState::DeadLettered);
    for job in jobs {
        let row = fleet.log.job(job);
        assert!(row.state == JobState::Completed && row.lost <= 3, "{row:?}");
    }
}
