//! Robots that lose their leader during a step that does not run again (`onLost: fail`).

use std::time::Duration;

use fleet_core::JobId;
use fleet_core::limits::OPEN_STEPS_WITHIN;
use fleet_core::timing::Timing;
use fleet_model::command::{Action, COMMAND_VERSION};
use fleet_model::jobs::record::JobState;
use fleet_workflow::machine::INTERPRETER_VERSION;
use tokio::time::{Instant, sleep};

use crate::actors::support::{Fleet, Run, done, id};

const LEASE: Duration = Timing::LAN.robot_lease;

/// Starts node 2 with a robot for the newest interpreter.
async fn start_robot(fleet: &mut Fleet, boot: u64) {
    let newest = format!("interpreter:{INTERPRETER_VERSION}");
    fleet.start_node_with(2, boot, 2, &["http", "interpreter:1", &newest]).await;
    fleet.restore(2);
}

/// An upgraded site whose node 2 runs the first step of `words`, and has just lost its link.
async fn cut_off_in_step(words: &str) -> (Fleet, JobId, Run) {
    let mut fleet = Fleet::start_severable(2, &[]).await;
    fleet.log.commit(Action::Gate { version: COMMAND_VERSION }).await.unwrap().accepted().unwrap();
    fleet.kill(2).await;
    // The job must not be assigned to the session of the killed process.
    sleep(LEASE * 2).await;
    start_robot(&mut fleet, 2).await;

    let job = fleet.submit(1, words).await;
    let run = fleet.effects.next().await;
    assert_eq!(fleet.log.job(job).attempt, 1);
    fleet.sever(2);
    (fleet, job, run)
}

/// Completes the second and last step of `job`, and checks that the first has run once.
async fn finish(fleet: &Fleet, job: JobId) {
    let second = fleet.effects.next().await;
    assert_eq!(second.path, "/do/1");
    second.end.send(done()).unwrap();
    fleet.log.reaches(job, JobState::Completed).await;
    assert_eq!(fleet.effects.begun.lock().unwrap().len(), 2);

    fleet.is_free(2).await;
    assert!(fleet.journals[&id(2)].own_journals().unwrap().is_empty(), "delivered journals are deleted");
}

#[tokio::test(start_paused = true)]
async fn step_finishes_whenever_it_ends_during_the_outage() {
    // Within the lease, and after it.
    for ends_after in [LEASE / 4, LEASE * 5] {
        let (fleet, job, run) = cut_off_in_step("once call").await;
        sleep(ends_after).await;
        run.end.send(done()).expect("the step is still running");
        sleep(LEASE * 5).await;
        assert!(fleet.effects.is_quiet(), "no further step starts without a leader");

        fleet.restore(2);
        finish(&fleet, job).await;
        assert_eq!(fleet.log.job(job).lost, 0, "after {ends_after:?}: {:?}", fleet.log.job(job));
    }
}

#[tokio::test(start_paused = true)]
async fn step_outlasts_the_outage_and_the_limit() {
    let (fleet, job, run) = cut_off_in_step("once once").await;
    sleep(LEASE * 5).await;
    let reason = fleet.node(1).explain(job).await.unwrap();
    assert!(reason.contains("may still run a step that must not run twice"), "{reason}");

    fleet.restore(2);
    sleep(OPEN_STEPS_WITHIN + LEASE).await;
    run.end.send(done()).expect("the step is still running");
    finish(&fleet, job).await;
    assert_eq!(fleet.log.job(job).attempt, 1);
}

#[tokio::test(start_paused = true)]
async fn disconnected_node_stops_and_delivers_after_its_start() {
    let (mut fleet, job, run) = cut_off_in_step("once call").await;
    let began = Instant::now();
    let working = async {
        sleep(LEASE * 5).await;
        run.end.send(done()).expect("the step is still running");
    };
    let (left, ()) = tokio::join!(fleet.node(2).stop(OPEN_STEPS_WITHIN), working);
    assert!(left == 0 && began.elapsed() < LEASE * 6, "it does not wait for a leader");

    start_robot(&mut fleet, 3).await;
    finish(&fleet, job).await;
}

#[tokio::test(start_paused = true)]
async fn step_is_lost_after_the_limit() {
    let (fleet, job, run) = cut_off_in_step("once").await;
    sleep(OPEN_STEPS_WITHIN - LEASE).await;
    assert!(!run.end.is_closed());

    sleep(LEASE * 2).await;
    assert!(run.end.is_closed() && fleet.log.job(job).state == JobState::Running, "the robot gives up first");
    fleet.log.reaches(job, JobState::Queued).await;
    fleet.restore(2);
    fleet.log.reaches(job, JobState::Failed).await;
}

#[tokio::test(start_paused = true)]
async fn step_is_lost_as_soon_as_its_killed_node_is_back() {
    let (mut fleet, job, _run) = cut_off_in_step("once").await;
    fleet.kill(2).await;
    start_robot(&mut fleet, 3).await;
    fleet.log.reaches(job, JobState::Failed).await;
    assert_eq!((fleet.log.job(job).lost, fleet.effects.begun.lock().unwrap().len()), (1, 1));
}

#[tokio::test(start_paused = true)]
async fn step_that_may_run_again_ends_with_the_lease() {
    let (fleet, job, run) = cut_off_in_step("call").await;
    fleet.log.reaches(job, JobState::Queued).await;
    assert!(run.end.is_closed());
}
