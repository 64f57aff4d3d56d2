//! Kills or stops a process that runs effects. The processes that it started must end.

use std::process::{Child, Command, ExitCode, Stdio};
use std::time::{Duration, Instant};

use fleet_core::{Clock, JobId, SystemClock};
use fleet_effects::{EffectContext, Effects, Lease, Options, guard};
use fleet_workflow::machine::command::EffectPath;
use fleet_workflow::machine::effect::{Effect, ProcessReturn};
use rustix::process::{Pid, Signal, kill_process};
use tokio::sync::watch;

use crate::fixture::{BOUND, Case, alive, block_on, eventually, shell};

/// First argument of a starter.
pub(crate) const WORD: &str = "starter";
/// The command of the starter: a loop, and a second one in another session that ignores signals.
const COMMAND: &str =
    "(setsid sh -c 'trap \"\" TERM HUP INT; while :; do sleep 0.05; done' &); while :; do sleep 0.05; done";

pub(crate) const CASES: &[Case] = &[
    ("work_ends_when_its_starter_is_killed", || block_on(work_ends_when_its_starter_is_killed())),
    ("work_of_a_stopped_starter_ends_with_the_lease", || block_on(work_of_a_stopped_starter_ends_with_the_lease())),
];

/// Runs [`COMMAND`] for job `arguments[0]` in directory `arguments[1]`. The lease has `arguments[2]` ms and is renewed
/// twenty times in this period.
pub(crate) fn run(mut arguments: impl Iterator<Item = String>) -> ExitCode {
    let job_id: JobId = arguments.next().unwrap().parse().unwrap();
    let directory = arguments.next().unwrap();
    let length = Duration::from_millis(arguments.next().unwrap().parse().unwrap());
    block_on(async move {
        let allowed = ["shell".to_owned()].into();
        let options = Options { allowed, guard_dir: Some(directory.into()), ..Options::default() };
        let effects = Effects::new(options).unwrap();
        let (keeper, lease) = Lease::until(SystemClock.boot_now().saturating_add(length));
        let (_cancel, cancelled) = watch::channel(false);
        let path = EffectPath("p".to_owned());
        let context = EffectContext {
            job: job_id,
            node_name: "n".into(),
            interpreter: 5,
            path,
            earlier_runs: 0,
            inherited: None,
            grace: fleet_effects::Grace::NEVER,
            cancelled,
            deadline: None,
            lease,
            workplace: None,
        };
        let effect = Effect::Process(shell(COMMAND, ProcessReturn::None));
        let renew = async {
            loop {
                tokio::time::sleep(length / 20).await;
                keeper.renew(SystemClock.boot_now().saturating_add(length));
            }
        };
        tokio::select! {
            report = effects.run(context, &effect) => panic!("{report:?}"),
            () = renew => {}
        }
    });
    ExitCode::SUCCESS
}

/// A starter in a separate process, killed when dropped.
struct Starter {
    process: Child,
    key: String,
    directory: tempfile::TempDir,
}

impl Starter {
    fn start(lease_ms: u32) -> Self {
        let directory = tempfile::tempdir().unwrap();
        let job_id = JobId::generate().to_string();
        let process = Command::new(std::env::current_exe().unwrap())
            .args([WORD, &job_id, directory.path().to_str().unwrap(), &lease_ms.to_string()])
            .stdout(Stdio::null())
            .spawn()
            .unwrap();
        Self { process, key: format!("{job_id}/p"), directory }
    }

    fn signal(&self, signal: Signal) {
        kill_process(Pid::from_child(&self.process), signal).unwrap();
    }

    async fn until_working(&self) {
        eventually(|| alive(&self.key).len() >= 3, "the work has begun").await;
    }
}

impl Drop for Starter {
    fn drop(&mut self) {
        let _ = self.process.kill();
        let _ = self.process.wait();
    }
}

async fn work_ends_when_its_starter_is_killed() {
    let starter = Starter::start(600_000);
    starter.until_working().await;
    let killed = Instant::now();
    starter.signal(Signal::KILL);
    guard::wait_until_gone(starter.directory.path(), BOUND).await.unwrap();
    assert!(alive(&starter.key).is_empty(), "guards release the lock after all processes have exited");
    assert!(killed.elapsed() < Duration::from_secs(60), "the closed pipe ends the work long before the lease");
}

async fn work_of_a_stopped_starter_ends_with_the_lease() {
    const LEASE_MS: u32 = 3_000;
    let starter = Starter::start(LEASE_MS);
    starter.until_working().await;

    // The work outlives the first lease, because the starter renews it.
    let begun = Instant::now();
    eventually(|| begun.elapsed() > Duration::from_millis(u64::from(LEASE_MS + 400)), "the first lease is over").await;
    // Only the two shells last. Each `sleep` may end between the listing of the processes and the reading of its variables.
    assert!(alive(&starter.key).len() >= 2, "both loops still run");

    // The pipe of a stopped starter stays open, so only the lease can end the work.
    starter.signal(Signal::STOP);
    guard_gone(&starter).await;
}

/// Waits until all processes of the work have exited. The guard itself still tries to send its report to the stopped
/// starter.
async fn guard_gone(starter: &Starter) {
    eventually(|| alive(&starter.key).is_empty(), "the work is gone").await;
}
