//! Jobs while the nodes of a site are upgraded one after the other: their interpreter version.

use std::time::Duration;

use fleet_model::command::{Action, COMMAND_VERSION};
use fleet_node::decisions::placement::INTERPRETER_CAPABILITY;
use fleet_workflow::machine::INTERPRETER_VERSION;

use crate::actors::support::{Fleet, done, id};

#[tokio::test(start_paused = true)]
async fn jobs_get_a_new_interpreter_after_the_last_upgrade() {
    let mut fleet = Fleet::start(3, &[2]).await;
    fleet.kill(3).await;
    fleet.restore(3);
    let newest = format!("{INTERPRETER_CAPABILITY}{INTERPRETER_VERSION}");
    fleet.start_node_with(3, 2, 2, &["http", "interpreter:1", &newest]).await;
    // Both robots run two jobs.
    let mut runs = Vec::new();
    for _ in 0..4 {
        fleet.submit(1, "call").await;
        runs.push(fleet.effects.next().await);
    }
    assert!(runs.iter().all(|run| run.interpreter == 1), "robot 2 may have to continue them");
    assert_eq!(runs.iter().filter(|run| run.node == id(2)).count(), 2);

    // The leader raises the gate when all members are upgraded. Robot 2 is no member yet.
    fleet.log.commit(Action::Gate { version: COMMAND_VERSION }).await.unwrap().accepted().unwrap();
    let is_known = async {
        while !fleet.node(1).observe().await.scheduler.unwrap().robots.iter().any(|robot| robot.is_draining) {
            tokio::time::sleep(Duration::from_millis(5)).await;
        }
    };
    tokio::time::timeout(Duration::from_secs(60), is_known).await.expect("the leader knows the gate");
    fleet.submit(1, "call").await;
    for run in runs {
        run.end.send(done()).unwrap();
    }
    let run = fleet.effects.next().await;
    assert_eq!(run.interpreter, INTERPRETER_VERSION, "`interpreter_of` names the newest version");
    assert_eq!(run.node, id(3), "an outdated robot gets no jobs");
}
