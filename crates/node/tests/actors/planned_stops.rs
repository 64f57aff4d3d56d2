//! Nodes that stop or are drained: running steps finish, and their jobs move between two steps.

use std::time::Duration;

use fleet_model::jobs::record::JobState;
use tokio::time::{Instant, sleep};

use crate::actors::support::{Fleet, Run, done};

const GRACE: Duration = Duration::from_secs(300);

fn number_of(run: &Run) -> u8 {
    run.node.as_bytes()[0]
}

#[tokio::test(start_paused = true)]
async fn running_step_finishes_and_the_next_runs_elsewhere() {
    for (words, is_drained) in [("once once", false), ("call call", false), ("once once", true), ("call call", true)] {
        let fleet = Fleet::start(3, &[2, 3]).await;
        let job = fleet.submit(1, words).await;
        let first = fleet.effects.next().await;
        let (holder, began) = (first.node, Instant::now());

        let node = fleet.node(number_of(&first));
        let leaving = async {
            match is_drained {
                true => fleet.node(1).drain(holder, None).await.unwrap(),
                false => assert_eq!(node.stop(GRACE).await, 0),
            }
        };
        let working = async {
            sleep(GRACE / 10).await;
            first.end.send(done()).expect("the step is still running");
        };
        tokio::join!(leaving, working);

        let second = fleet.effects.next().await;
        assert!(second.node != holder && second.path == "/do/1", "{words}: {}", second.path);
        assert!(began.elapsed() < GRACE / 5, "the node waits only for the step");
        second.end.send(done()).unwrap();
        fleet.log.reaches(job, JobState::Completed).await;
        assert_eq!((fleet.log.job(job).lost, fleet.effects.begun.lock().unwrap().len()), (0, 2));
    }
}

#[tokio::test(start_paused = true)]
async fn job_that_only_waits_does_not_delay_a_stop() {
    let fleet = Fleet::start(2, &[2]).await;
    let endless = vec!["wait:400"; 1_000].join(" ");
    let job = fleet.submit(1, &endless).await;
    fleet.log.reaches(job, JobState::Running).await;

    let began = Instant::now();
    assert_eq!(fleet.node(2).stop(GRACE).await, 0);
    assert!(began.elapsed() < Duration::from_secs(1), "{:?}", began.elapsed());
    assert_eq!(fleet.log.job(job).state, JobState::Queued);
}

#[tokio::test(start_paused = true)]
async fn hurried_stop_interrupts_the_step_which_is_then_lost() {
    let fleet = Fleet::start(3, &[2, 3]).await;
    let job = fleet.submit(1, "once").await;
    let run = fleet.effects.next().await;

    let began = Instant::now();
    assert_eq!(fleet.node(number_of(&run)).stop_unless_hurried(GRACE, sleep(GRACE / 100)).await, 0);
    assert!(run.end.is_closed() && began.elapsed() < GRACE / 50);
    fleet.log.reaches(job, JobState::Failed).await;
    assert_eq!(fleet.effects.begun.lock().unwrap().len(), 1);
}
