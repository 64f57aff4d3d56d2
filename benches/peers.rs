//! Fleet beside Restate and Temporal on the same work: one HTTP client, and jobs of one or five durable HTTP calls.
//!
//! Commands and method: `docs/internals/benchmarks.md`.

#[path = "../tests/harness/mod.rs"]
#[allow(dead_code, unused_imports, reason = "the tests use the rest")]
mod harness;
mod support;
#[path = "peers/systems.rs"]
mod systems;

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use futures_util::future::join_all;
use support::http::Connection;
use support::null_server::NullServer;
use support::options::Options;
use support::process::{processor_time_of, written_bytes_of};
use support::report::Report;
use support::{median, millis, runtime};
use systems::{Kind, STEPS, System};

const ROUNDS_DEFAULT: usize = 5;
const SECONDS_DEFAULT: usize = 3;
/// How long a system may take for the jobs that it has accepted.
const BACKLOG_BOUND: Duration = Duration::from_secs(300);

/// The work of one figure.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Case {
    waits: bool,
    clients: usize,
    steps: usize,
}

/// The result of one case in one round.
struct Sample {
    jobs_per_second: f64,
    processor_ms_per_job: f64,
    kilobytes_per_job: f64,
}

/// Clients submit in closed loops for `time`. The run ends when all steps of all accepted jobs have reached `target`.
async fn run(kind: Kind, system: &System, target: &NullServer, case: Case, time: Duration) -> Sample {
    let usage = || (processor_time_of(&system.pids), written_bytes_of(&system.pids));
    let (calls, before, began) = (target.requests(), usage(), Instant::now());
    let client = |_| async move {
        let (mut connection, mut jobs) = (Connection::to(system.port).await.expect("the system listens"), 0);
        while began.elapsed() < time {
            let submitted = kind.submit(&mut connection, case.steps, case.waits).await;
            submitted.unwrap_or_else(|problem| panic!("{kind:?}: {problem}"));
            jobs += 1;
        }
        jobs
    };
    let jobs: usize = join_all((0..case.clients).map(client)).await.into_iter().sum();
    while target.requests() - calls < jobs * case.steps {
        assert!(began.elapsed() < BACKLOG_BOUND, "{kind:?} does not run its jobs");
        tokio::time::sleep(Duration::from_millis(2)).await;
    }
    let (seconds, after, jobs) = (began.elapsed().as_secs_f64(), usage(), jobs as f64);
    Sample {
        jobs_per_second: jobs / seconds,
        processor_ms_per_job: millis(after.0 - before.0) / jobs,
        kilobytes_per_job: (after.1 - before.1) as f64 / 1e3 / jobs,
    }
}

fn print(report: &Report, samples: &BTreeMap<(Case, Kind), Vec<Sample>>) {
    for ((case, kind), rounds) in samples {
        let work = format!("{}, {} steps", if case.waits { "wait" } else { "submit" }, case.steps);
        let figure = |name: &str, value: f64, unit| {
            report.print(&format!("{kind:?}: {work}: {name}"), value, unit, case.clients)
        };
        let rate = |rounds: &[Sample]| median(rounds.iter().map(|sample| sample.jobs_per_second));
        figure("jobs", rate(rounds), "/s");
        figure("processor", median(rounds.iter().map(|sample| sample.processor_ms_per_job)), "ms/job");
        figure("written", median(rounds.iter().map(|sample| sample.kilobytes_per_job)), "kB/job");
        if let Some(of_fleet) = samples.get(&(*case, Kind::Fleet)).filter(|_| *kind != Kind::Fleet) {
            figure("Fleet to it", rate(of_fleet) / rate(rounds), "");
        }
    }
}

async fn measure(options: &Options) {
    let (mut report, target) = (Report::new(options, 1), NullServer::start().await);
    let time = Duration::from_secs(options.seconds.unwrap_or(SECONDS_DEFAULT) as u64);
    let loads =
        [(true, 1), (true, 128), (false, 128)].into_iter().filter(|(_, clients)| options.wants_clients(*clients));
    let cases: Vec<Case> =
        loads.flat_map(|(waits, clients)| STEPS.map(|steps| Case { waits, clients, steps })).collect();
    let mut samples = BTreeMap::<_, Vec<_>>::new();
    for _ in 0..options.rounds.unwrap_or(ROUNDS_DEFAULT) {
        for kind in [Kind::Fleet, Kind::Restate, Kind::Temporal] {
            if !options.wants(&format!("{kind:?}: ")) {
                continue;
            }
            let system = kind.start(&format!("http://{}/", target.address)).await;
            run(kind, &system, &target, Case { waits: true, clients: 16, steps: 1 }, Duration::from_secs(1)).await;
            for case in &cases {
                samples.entry((*case, kind)).or_default().push(run(kind, &system, &target, *case, time).await);
            }
        }
    }
    report.measure_disk_again();
    print(&report, &samples);
}

fn main() {
    runtime().block_on(measure(&Options::of_process()));
}
