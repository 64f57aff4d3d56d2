//! Tests of a node's actors in virtual time with in-memory ports: failing robots, leader changes and operator commands.

#![expect(clippy::unwrap_used, reason = "a test fails by panicking")]

mod cut_off;
mod holds;
mod journal;
mod limits;
mod links;
mod moves;
mod open_steps;
mod planned_stops;
mod poison;
mod queues;
mod robot_link;
mod schedules;
mod spans;
mod support;
mod throughput;
mod upgrade;
mod words;

use std::time::Duration;

use fleet_model::command::Action;
use fleet_model::jobs::record::{CommandId, JobState};
use fleet_model::since;
use fleet_model::time::command::TimeCommand;
use fleet_node::{JobAction, JobRequest};
use fleet_workflow::machine::event::Event;
use support::{ENDED_JOB_RETENTION, Fleet, done, id};

#[tokio::test(start_paused = true)]
async fn every_result_is_journaled_before_the_next_effect_starts() {
    let fleet = Fleet::start(1, &[1]).await;
    let job = fleet.submit(1, "call call call").await;
    for results in 0..3 {
        let run = fleet.effects.next().await;
        assert_eq!(run.path, format!("/do/{results}"));
        // The record of the start needs no separate commit before the first effect.
        let needed = if results == 0 { 0 } else { results + 1 };
        assert!(run.journaled >= needed, "{} records before effect {results}", run.journaled);
        run.end.send(done()).unwrap();
    }
    fleet.log.reaches(job, JobState::Completed).await;
    assert_eq!(fleet.log.journal(job).len(), 4);
    assert_eq!(fleet.effects.begun.lock().unwrap().len(), 3);
    assert!(fleet.effects.given_up.lock().unwrap().is_empty(), "processes may continue after their task");
}

#[tokio::test(start_paused = true)]
async fn killed_robot_loses_no_finished_effect() {
    let mut fleet = Fleet::start(3, &[2, 3]).await;
    let job = fleet.submit(1, "call call").await;
    let first = fleet.effects.next().await;
    first.end.send(done()).unwrap();
    let second = fleet.effects.next().await;
    let holder = second.node;
    let killed_at = tokio::time::Instant::now();
    fleet.kill(holder.as_bytes()[0]).await;
    let again = fleet.effects.next().await;
    assert_ne!(again.node, holder);
    assert_eq!(again.path, "/do/1", "the finished effect does not run again");
    let elapsed = killed_at.elapsed();
    assert!(elapsed > Duration::from_millis(1_500) && elapsed < Duration::from_millis(2_600), "{elapsed:?}");
    // While the effect runs, before it has anything to journal.
    fleet.log.reaches(job, JobState::Running).await;
    again.end.send(done()).unwrap();
    fleet.log.reaches(job, JobState::Completed).await;
    assert_eq!(fleet.log.job(job).lost, 1);
}

#[tokio::test(start_paused = true)]
async fn leader_change_does_not_interrupt_jobs() {
    let fleet = Fleet::start(3, &[3]).await;
    let job = fleet.submit(1, "call call").await;
    let run = fleet.effects.next().await;
    for leader in [2, 1, 2] {
        fleet.log.elect(id(leader));
        tokio::time::sleep(Duration::from_secs(5)).await;
    }
    assert!(fleet.effects.is_quiet(), "nothing was restarted");
    run.end.send(done()).unwrap();
    fleet.effects.next().await.end.send(done()).unwrap();
    fleet.log.reaches(job, JobState::Completed).await;
    assert_eq!(fleet.log.job(job).attempt, 1);
}

#[tokio::test(start_paused = true)]
async fn records_are_resent_after_a_leader_change() {
    let fleet = Fleet::start(3, &[3]).await;
    let job = fleet.submit(1, "call call").await;
    let run = fleet.effects.next().await;
    run.end.send(done()).unwrap();
    fleet.log.elect(id(2));
    fleet.effects.next().await.end.send(done()).unwrap();
    fleet.log.reaches(job, JobState::Completed).await;
    assert_eq!(fleet.log.journal(job).len(), 3, "nothing is journaled twice");
}

#[tokio::test(start_paused = true)]
async fn robot_keeps_its_job_if_the_new_leader_accepts_links_slowly() {
    let fleet = Fleet::start(3, &[3]).await;
    let job = fleet.submit(1, "call").await;
    let run = fleet.effects.next().await;

    fleet.delay_links(Duration::from_millis(700));
    fleet.log.elect(id(2));
    tokio::time::sleep(Duration::from_secs(10)).await;

    assert!(!run.end.is_closed(), "the robot has lost its lease");
    run.end.send(done()).unwrap();
    fleet.log.reaches(job, JobState::Completed).await;
    assert_eq!(fleet.log.job(job).attempt, 1);
}

#[tokio::test(start_paused = true)]
async fn robot_dials_a_new_leader_again_before_its_next_heartbeat() {
    let fleet = Fleet::start_severable(3, &[3]).await;
    fleet.submit(1, "call").await;
    let _run = fleet.effects.next().await;

    fleet.sever(3);
    fleet.log.elect(id(2));
    tokio::time::sleep(Duration::from_millis(20)).await;
    let before = fleet.links_opened();
    fleet.restore(3);
    tokio::time::sleep(Duration::from_millis(200)).await;

    assert_eq!(fleet.links_opened(), before + 1);
}

#[tokio::test(start_paused = true)]
async fn duplicate_messages_change_nothing() {
    let mut fleet = Fleet::start(1, &[]).await;
    fleet.repeat_messages();
    fleet.log.found(&[id(1), id(2)]).await;
    fleet.start_node(2, 1, 2).await;
    fleet.log.elect(id(1));
    let job = fleet.submit(1, "call once call").await;
    for _ in 0..3 {
        tokio::time::sleep(Duration::from_secs(3)).await;
        fleet.effects.next().await.end.send(done()).unwrap();
    }
    fleet.log.reaches(job, JobState::Completed).await;
    assert_eq!(fleet.effects.begun.lock().unwrap().len(), 3);
    assert_eq!(fleet.log.journal(job).len(), 5);
    assert_eq!(fleet.log.job(job).attempt, 1);
}

#[tokio::test(start_paused = true)]
async fn cancel_interrupts_running_effects() {
    let fleet = Fleet::start(2, &[2]).await;
    let job = fleet.submit(1, "call call").await;
    let run = fleet.effects.next().await;
    let state = fleet.node(1).control(job, JobAction::Cancel).await.unwrap();
    assert_eq!(state, JobState::Stopping);
    fleet.log.reaches(job, JobState::Cancelled).await;
    assert!(run.end.is_closed(), "the effect ends before the job");
    let given_up = fleet.effects.given_up.lock().unwrap().clone();
    assert_eq!(given_up, [(run.node, JobState::Stopping)], "processes that continued after their task have ended too");
    assert!(fleet.effects.is_quiet());
}

#[tokio::test(start_paused = true)]
async fn pause_finishes_the_effect_and_resume_continues() {
    let fleet = Fleet::start(2, &[2]).await;
    let job = fleet.submit(1, "call call").await;
    let run = fleet.effects.next().await;
    fleet.node(1).control(job, JobAction::Pause).await.unwrap();
    tokio::time::sleep(Duration::from_secs(10)).await;
    assert_eq!(fleet.log.job(job).state, JobState::Stopping, "the effect is still running");
    run.end.send(done()).unwrap();
    fleet.log.reaches(job, JobState::Suspended).await;
    tokio::time::sleep(Duration::from_secs(10)).await;
    assert!(fleet.effects.is_quiet(), "a suspended job starts no effects");
    let resume = CommandId(7);
    let state = fleet.node(1).control_as(resume, job, JobAction::Resume).await.unwrap();
    let second = fleet.effects.next().await;
    assert_eq!(second.path, "/do/1");
    let again = fleet.node(1).control_as(resume, job, JobAction::Resume).await;
    assert_eq!(state, JobState::Queued);
    assert!(again.is_ok_and(JobState::has_holder), "a repeated command changes nothing");
    fleet.node(1).control(job, JobAction::Resume).await.expect_err("a new resume is rejected");
    second.end.send(done()).unwrap();
    fleet.log.reaches(job, JobState::Completed).await;
}

#[tokio::test(start_paused = true)]
async fn only_a_long_wait_releases_the_slot() {
    let fleet = Fleet::start(1, &[1]).await;
    let job = fleet.submit(1, "wait:60000 call").await;
    fleet.log.reaches(job, JobState::Waiting).await;
    // A parked job occupies no slot.
    fleet.is_free(1).await;
    let run = fleet.effects.next().await;
    run.end.send(done()).unwrap();
    fleet.log.reaches(job, JobState::Completed).await;
    let fired = fleet.log.journal(job).iter().filter(|event| matches!(event, Event::TimerFired { .. })).count();
    assert_eq!((fired, fleet.log.job(job).attempt), (1, 2));

    let short = fleet.submit(1, "wait:100 call").await;
    fleet.effects.next().await.end.send(done()).unwrap();
    fleet.log.reaches(short, JobState::Completed).await;
    assert_eq!(fleet.log.job(short).attempt, 1);
}

#[tokio::test(start_paused = true)]
async fn on_lost_fail_effect_fails_with_its_robot() {
    let mut fleet = Fleet::start(3, &[2, 3]).await;
    let job = fleet.submit(1, "once").await;
    let run = fleet.effects.next().await;
    assert!(run.journaled >= 2, "its start is journaled first");
    fleet.kill(run.node.as_bytes()[0]).await;
    fleet.log.reaches(job, JobState::Failed).await;
    assert_eq!(fleet.effects.begun.lock().unwrap().len(), 1);
}

#[tokio::test(start_paused = true)]
async fn drained_node_loses_its_jobs_at_the_deadline() {
    let fleet = Fleet::start(3, &[2, 3]).await;
    let job = fleet.submit(1, "call").await;
    let run = fleet.effects.next().await;
    let deadline = fleet_core::Clock::now(&*fleet.clock).saturating_add(Duration::from_secs(5));
    fleet.node(1).drain(run.node, Some(deadline)).await.unwrap();
    tokio::time::sleep(Duration::from_secs(4)).await;
    assert!(!run.end.is_closed(), "it may continue until the deadline");
    let again = fleet.effects.next().await;
    assert_ne!(again.node, run.node);
    again.end.send(done()).unwrap();
    fleet.log.reaches(job, JobState::Completed).await;
    assert_eq!(fleet.log.job(job).lost, 0);
}

#[tokio::test(start_paused = true)]
async fn stopping_node_hands_back_unfinished_jobs() {
    let fleet = Fleet::start(3, &[2, 3]).await;
    let job = fleet.submit(1, "call").await;
    let run = fleet.effects.next().await;
    let number = run.node.as_bytes()[0];
    let left = fleet.node(number).stop(Duration::from_secs(4)).await;
    assert_eq!(left, 0);
    assert_eq!(
        *fleet.effects.given_up.lock().unwrap(),
        [(run.node, JobState::Running)],
        "nothing of it continues here"
    );
    let again = fleet.effects.next().await;
    assert_ne!(again.node, run.node);
    again.end.send(done()).unwrap();
    fleet.log.reaches(job, JobState::Completed).await;
    assert_eq!(fleet.log.job(job).lost, 0, "handing back does not count as a loss");
}

#[tokio::test(start_paused = true)]
async fn free_robot_gets_the_job_in_the_submit_commit() {
    let fleet = Fleet::start(1, &[1]).await;
    let request = Fleet::request("call");
    let first = fleet.node(1).submit(request.clone()).await.unwrap();
    fleet.effects.next().await.end.send(done()).unwrap();
    fleet.log.reaches(first, JobState::Completed).await;
    let second = fleet.submit(1, "call").await;
    assert_eq!(fleet.log.job(second).attempt, 1, "it is assigned when submit returns");
    fleet.effects.next().await.end.send(done()).unwrap();
    fleet.log.reaches(second, JobState::Completed).await;

    for _ in 0..4 {
        let same = fleet.node(1).submit(request.clone()).await.unwrap();
        assert_eq!(same, first, "a repeated submit returns the same job");
        let other = JobRequest { priority: 20, ..request.clone() };
        let error = fleet.node(1).submit(other).await.unwrap_err();
        assert_eq!(error.kind(), fleet_core::ErrorKind::Conflict);
    }
    let jobs = [fleet.submit(1, "call").await, fleet.submit(1, "call").await, fleet.submit(1, "call").await];
    assert_eq!(
        jobs.map(|job| fleet.log.job(job).attempt),
        [1, 1, 0],
        "two jobs get the free slots, and the third waits"
    );
    for _ in jobs {
        fleet.effects.next().await.end.send(done()).unwrap();
    }
    for job in jobs {
        fleet.log.reaches(job, JobState::Completed).await;
    }
}

#[tokio::test(start_paused = true)]
async fn ended_job_is_deleted_after_its_retention() {
    let fleet = Fleet::start(1, &[1]).await;
    let old = fleet.submit(1, "").await;
    fleet.log.reaches(old, JobState::Completed).await;
    let live = fleet.submit(1, "call").await;
    fleet.log.commit(Action::Gate { version: since::TIME }).await.unwrap();
    tokio::time::sleep(Duration::from_secs(1)).await;
    let count = |from_ms, added_ms| fleet.log.commit(Action::Time(TimeCommand::Count { from_ms, added_ms }));
    let retention_ms = u64::try_from(ENDED_JOB_RETENTION.as_millis()).unwrap();

    count(0, 0).await.unwrap();
    count(0, retention_ms - 1).await.unwrap();
    tokio::time::sleep(ENDED_JOB_RETENTION + Duration::from_secs(120)).await;
    assert_eq!(fleet.log.job(old).state, JobState::Completed, "only counted time ages a job");

    count(retention_ms - 1, 1).await.unwrap();
    tokio::time::sleep(Duration::from_secs(120)).await;
    assert!(!fleet.log.has(old), "it ended longer ago than the retention");
    fleet.effects.next().await.end.send(done()).unwrap();
    fleet.log.reaches(live, JobState::Completed).await;
}

#[tokio::test(start_paused = true)]
async fn surplus_jobs_wait_with_a_reason_and_complete() {
    let fleet = Fleet::start(1, &[1]).await;
    let mut jobs = Vec::new();
    for _ in 0..5 {
        jobs.push(fleet.submit(1, "call").await);
    }
    let runs = [fleet.effects.next().await, fleet.effects.next().await];
    tokio::time::sleep(Duration::from_secs(1)).await;
    assert!(fleet.effects.is_quiet(), "two slots run two effects");
    let reason = fleet.node(1).explain(jobs[4]).await;
    assert_eq!(reason.as_deref(), Some("every suitable robot is full"));
    for run in runs {
        run.end.send(done()).unwrap();
    }
    for _ in 0..3 {
        fleet.effects.next().await.end.send(done()).unwrap();
    }
    for job in jobs {
        fleet.log.reaches(job, JobState::Completed).await;
    }
}

#[tokio::test(start_paused = true)]
async fn follower_rejects_changes_and_names_the_leader() {
    let fleet = Fleet::start(2, &[1]).await;
    let job = fleet.submit(1, "call").await;
    let error = fleet.node(2).control(job, JobAction::Cancel).await.unwrap_err();
    assert_eq!(error.kind(), fleet_core::ErrorKind::NotLeader);
    assert!(matches!(error, fleet_node::Error::NotLeader { leader: Some(leader), .. } if leader == id(1)));
}

#[tokio::test(start_paused = true)]
async fn job_needs_a_robot_with_its_interpreter_version() {
    let mut fleet = Fleet::start(3, &[2]).await;
    let job = fleet.submit_for_interpreter(1, "call", 2).await;
    tokio::time::sleep(Duration::from_secs(3)).await;
    assert!(fleet.effects.is_quiet(), "a robot without a version supports the first");
    let reason = fleet.node(1).explain(job).await.unwrap();
    assert!(reason.starts_with("the site cannot use version 2 of the interpreter"), "{reason}");
    fleet.log.found(&[id(1), id(4)]).await;
    fleet.start_node_with(4, 1, 2, &["http", "interpreter:1", "interpreter:2"]).await;
    fleet.log.elect(id(1));
    let run = fleet.effects.next().await;
    assert_eq!(run.node, id(4));
    run.end.send(done()).unwrap();
    fleet.log.reaches(job, JobState::Completed).await;
}

#[tokio::test(start_paused = true)]
async fn pause_does_not_lose_an_on_lost_fail_effect() {
    let fleet = Fleet::start(2, &[2]).await;
    *fleet.log.held_back.lock().unwrap() = Some("effectStarted".to_owned());
    let job = fleet.submit(1, "once call").await;
    let is_journaled = |event: &Event| matches!(event, Event::EffectStarted { .. });
    while !fleet.log.journal(job).iter().any(is_journaled) {
        tokio::time::sleep(Duration::from_millis(5)).await;
    }
    fleet.node(1).control(job, JobAction::Pause).await.unwrap();
    tokio::time::sleep(Duration::from_secs(1)).await;
    assert!(fleet.effects.is_quiet(), "the commit of its start is unknown");
    *fleet.log.held_back.lock().unwrap() = None;
    fleet.effects.next().await.end.send(done()).unwrap();
    fleet.log.reaches(job, JobState::Suspended).await;
    fleet.node(1).control(job, JobAction::Resume).await.unwrap();
    fleet.effects.next().await.end.send(done()).unwrap();
    fleet.log.reaches(job, JobState::Completed).await;
}

#[tokio::test(start_paused = true)]
async fn overdue_drain_proposes_one_stop_while_stalled() {
    let fleet = Fleet::start(2, &[2]).await;
    let job = fleet.submit(1, "call").await;
    let run = fleet.effects.next().await;
    let deadline = fleet_core::Clock::now(&*fleet.clock).saturating_add(Duration::from_millis(200));
    fleet.node(1).drain(run.node, Some(deadline)).await.unwrap();
    fleet.log.stalls.store(true, std::sync::atomic::Ordering::Relaxed);
    tokio::time::sleep(Duration::from_millis(1_000)).await;
    assert_eq!(fleet.log.stops_proposed.load(std::sync::atomic::Ordering::Relaxed), 1);
    fleet.log.stalls.store(false, std::sync::atomic::Ordering::Relaxed);
    fleet.log.reaches(job, JobState::Queued).await;
}

#[tokio::test(start_paused = true)]
async fn stopping_node_hands_back_incomplete_assignments() {
    let mut fleet = Fleet::start(1, &[]).await;
    fleet.lose_definitions();
    fleet.log.found(&[id(1), id(2), id(3)]).await;
    fleet.start_node(2, 1, 2).await;
    fleet.log.elect(id(1));
    let job = fleet.submit(1, "call").await;
    while fleet.node(2).observe().await.robot.is_none_or(|robot| robot.jobs == 0) {
        tokio::time::sleep(Duration::from_millis(5)).await;
    }
    assert!(fleet.effects.is_quiet(), "its definition never arrives");
    assert_eq!(fleet.node(2).stop(Duration::from_secs(2)).await, 0, "no job is left");
    fleet.find_definitions();
    fleet.start_node(3, 1, 2).await;
    fleet.log.elect(id(1));
    fleet.effects.next().await.end.send(done()).unwrap();
    fleet.log.reaches(job, JobState::Completed).await;
    assert_eq!(fleet.log.job(job).lost, 0, "handing back does not count as a loss");
}
