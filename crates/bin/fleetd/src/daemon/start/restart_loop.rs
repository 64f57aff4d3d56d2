//! Keeps a node running. HTTP starts first and stops last; the node is restarted when its store or group failed.
//!
//! A failure of the first start is returned to the user. Later, a full disk is waited for without a limit, and `/health`
//! reports the state until space returns. Any other failure that restarts do not repair ends the process with an error, so
//! that its service manager can act.

use std::io;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use fleet_core::error::chain;
use fleet_core::{Error, ErrorKind};
use fleet_http_server::{Bounds, EventDoor, Security, Server, ServerFiles, ServerParts, events, hooks};
use fleet_site_access::next_beat;
use tokio::net::TcpListener;
use tokio::runtime::Handle;
use tokio::sync::watch;
use tokio::time::Instant;

use crate::config::Settings;
use crate::daemon::health::probes::Probes;
use crate::daemon::health::process_status::ProcessStatus;
use crate::daemon::identity::removal::expelled;
use crate::daemon::start::restarts::{Next, PAUSE_MIN, Reason, Restarts};
use crate::daemon::{Beginning, End, Process, run};

/// Free bytes that must be gained before space counts as returned. A disk with fewer is full, whatever error it caused.
const RETURNED_BYTES_MIN: u64 = 1024 * 1024;
/// A node that has run for this long had space to write.
const WORKING_RUN_MIN: Duration = Duration::from_secs(10);
/// The reason for a restart without a failure.
const REQUESTED: &str = "a restart was requested, or the node has a new address or its site was recovered";
/// Interval of histogram maintenance.
const METRICS_UPKEEP_EVERY: Duration = Duration::from_secs(5);

/// Runs a node until `stop` turns true, and restarts it after failures of its store. Client requests run on the
/// caller's runtime, traffic between nodes on `peer`.
///
/// # Errors
/// Any failure of the first start; later only failures that restarts do not repair.
pub async fn keep(
    process: Process,
    beginning: Beginning,
    peer: Handle,
    stop: watch::Receiver<bool>,
) -> Result<(), Error> {
    let (settings, metrics) = (process.settings.borrow().clone(), process.metrics.clone());
    let standing = ProcessStatus::starting();
    let listener = bind_http(&settings).await?;
    let probes = Probes::start(&process, &standing).await?;
    let facts = Arc::new(standing.clone());
    let door = settings.http_events.then(|| Arc::new(standing.clone()) as Arc<dyn EventDoor>);
    let api = {
        let standing = standing.clone();
        fleet_rest::plain_routes(move || standing.api())
    };
    let routes = vec![events::plain_routes(door), hooks::plain_routes(Arc::new(standing.clone())), api];
    let (metrics_handle, bounds) = (metrics.clone(), Bounds::default());
    let files = settings.http_tls.clone().map(|(certificate, key)| ServerFiles::new(certificate, key));
    let security =
        Security { files, proxies: settings.http_plain_from.clone(), public_url: settings.public_url.clone() };
    let secure = standing.secure();
    let http =
        Server::start(ServerParts { listener, facts, metrics: metrics_handle, routes, bounds, security, secure });
    let upkeep = tokio::spawn(async move {
        loop {
            next_beat(METRICS_UPKEEP_EVERY).await;
            metrics.run_upkeep();
        }
    });
    let free_bytes = || fleet_os::disk::space(&settings.data_dir).ok().map(|space| space.free);
    let has_run = AtomicBool::new(false);
    let kept = keep_running(stop.clone(), &standing, (free_bytes, settings.reserve_bytes), || {
        let is_restart = has_run.swap(true, Ordering::Relaxed);
        Box::pin(run(process.clone(), beginning.clone(), peer.clone(), standing.clone(), stop.clone(), is_restart))
    })
    .await;
    upkeep.abort();
    tokio::join!(http.stop(), probes.stop());
    kept
}

/// Restarts `run` as needed. `free_bytes` reads the free disk space; below `reserve_bytes` the disk counts as full.
async fn keep_running<Run, Running>(
    mut stop: watch::Receiver<bool>,
    standing: &ProcessStatus,
    (free_bytes, reserve_bytes): (impl Fn() -> Option<u64>, u64),
    run: Run,
) -> Result<(), Error>
where
    Run: Fn() -> Running,
    Running: Future<Output = Result<End, Error>>,
{
    let mut was_up = false;
    let mut restarts = Restarts::default();
    loop {
        let began = Instant::now();
        let free_before = free_bytes();
        let ended = run().await;
        let free_after = free_bytes();

        let has_started = ended.is_ok();
        let failure = match ended {
            Ok(End::Stopped) => return Ok(()),
            Ok(End::GaveUp) => return Err(gave_up()),
            Ok(End::Expelled) => return Err(expelled()),
            Err(error) if !was_up => return Err(error),
            Ok(End::Restart) => None,
            Ok(End::Failed(error)) | Err(error) => Some(error),
        };
        was_up = true;

        let is_full = free_after.is_some_and(|free| free < RETURNED_BYTES_MIN);
        let lifetime = if has_started { began.elapsed() } else { Duration::ZERO };
        // Space that is lacking although the disk reports it, as with a quota, counts only after a run of some length.
        let is_above_reserve = |free: Option<u64>| free.is_none_or(|free| free >= reserve_bytes);
        let was_used_up = !is_above_reserve(free_before.min(free_after)) || lifetime >= WORKING_RUN_MIN;
        let had_space = has_started && is_above_reserve(free_before.max(free_after)) && was_used_up;
        let reason = match &failure {
            None => Reason::Request,
            Some(_) if is_full => Reason::NoSpace,
            Some(error) if is_lack_of_space(error) => Reason::FullDisk { had_space },
            Some(_) => Reason::Failure,
        };
        let why = failure.as_ref().map_or_else(|| REQUESTED.to_owned(), |error| chain(error));
        let pause = match restarts.after(reason, lifetime) {
            Next::RestartAfter(pause) => pause,
            Next::Exit { failures } => return Err(not_repaired(failures, &why)),
        };
        tracing::warn!(why, ?pause, "restarting the node in this process");
        standing.down(why);

        // Space may have returned while the start was failing. On a disk with enough space, changes of free space are
        // unrelated to the failure.
        let least_free = free_before.into_iter().chain(free_after).min();
        let least_free = least_free.filter(|free| is_full || *free < reserve_bytes);
        tokio::select! {
            () = tokio::time::sleep(pause) => {}
            () = space_returned(&free_bytes, least_free) => {}
            _ = stop.wait_for(|stop| *stop) => return Ok(()),
        }
    }
}

/// Resolves when free space has clearly grown above `least_free`: a node that failed because of a full disk can then
/// restart at once. Never resolves without that value.
async fn space_returned(free_bytes: impl Fn() -> Option<u64>, least_free: Option<u64>) {
    let Some(mut least) = least_free else { return std::future::pending().await };
    loop {
        tokio::time::sleep(PAUSE_MIN).await;
        if let Some(free) = free_bytes() {
            least = least.min(free);
            if free - least >= RETURNED_BYTES_MIN {
                return;
            }
        }
    }
}

/// Whether a full disk or an exhausted quota is among the causes of `error`.
fn is_lack_of_space(error: &Error) -> bool {
    let causes = std::iter::successors(std::error::Error::source(error), |&cause| cause.source());
    causes
        .filter_map(|cause| match cause.downcast_ref::<fleet_store::Error>() {
            Some(of_store) => of_store.io_cause(),
            None => cause.downcast_ref::<io::Error>(),
        })
        .any(|cause| matches!(cause.kind(), io::ErrorKind::StorageFull | io::ErrorKind::QuotaExceeded))
}

/// Its kind is never that of the cause, because the unit for systemd does not restart after the exit code for "denied".
fn not_repaired(failures: u32, why: &str) -> Error {
    Error::new(
        ErrorKind::Internal,
        format!("the node failed {failures} times in a row, and restarts did not help: {why}"),
    )
    .with_next_step("Check the disk of the data directory, then restart fleetd (systemd does this automatically).")
}

fn gave_up() -> Error {
    Error::new(ErrorKind::Internal, "run the node's actors: one failed repeatedly")
        .with_next_step("Restart fleetd (systemd does this automatically). The log above has the cause.")
}

async fn bind_http(settings: &Settings) -> Result<TcpListener, Error> {
    TcpListener::bind(settings.http).await.map_err(|source| {
        Error::new(ErrorKind::Conflict, format!("listen for HTTP on {}", settings.http))
            .with_next_step("Choose another address with --http.")
            .with_source(source)
    })
}

#[cfg(test)]
mod tests {
    use std::sync::Mutex;

    use fleet_http_server::FactsSource;

    use super::*;
    use crate::daemon::start::restarts::FAILURES_MAX;

    const RESERVE_BYTES: u64 = 64 * 1024 * 1024;

    fn failed() -> Result<End, Error> {
        Err(Error::new(ErrorKind::Internal, "open the store")
            .with_source(io::Error::new(io::ErrorKind::StorageFull, "no space left")))
    }

    fn denied() -> Result<End, Error> {
        Err(Error::new(ErrorKind::PermissionDenied, "listen on port 7000"))
    }

    #[tokio::test(start_paused = true)]
    async fn process_exits_if_restarts_do_not_help() {
        let mut ends: Vec<_> = (0..FAILURES_MAX).map(|_| denied()).collect();
        ends.push(Ok(End::Restart));

        let error = kept(ends).await.0.expect_err("the node gave up");
        assert!(error.message.ends_with("restarts did not help: listen on port 7000"), "{error}");
        assert_eq!(error.kind.exit_code(), 1, "systemd restarts after this code");
    }

    /// Runs a node whose runs end as listed in `ends`, last first. Returns the result and the number of runs.
    async fn kept(ends: Vec<Result<End, Error>>) -> (Result<(), Error>, usize) {
        let (_stop, stopped) = watch::channel(false);
        let (ends, runs) = (Mutex::new(ends), Mutex::new(0));
        let result = keep_running(stopped, &ProcessStatus::starting(), (|| None, RESERVE_BYTES), || {
            *runs.lock().expect("not poisoned") += 1;
            let end = ends.lock().expect("not poisoned").pop();
            async move { end.expect("no run follows the last one") }
        })
        .await;
        let runs = *runs.lock().expect("not poisoned");
        (result, runs)
    }

    #[tokio::test(start_paused = true)]
    async fn full_disk_is_retried_until_the_store_opens() {
        let mut ends = vec![Ok(End::Stopped)];
        ends.extend((0..20).map(|_| failed()));
        ends.push(Ok(End::Restart));
        let (result, runs) = kept(ends).await;
        assert_eq!((result.map_err(|error| error.message), runs), (Ok(()), 22));
    }

    #[tokio::test(start_paused = true)]
    async fn failed_first_start_and_failed_actors_are_reported() {
        assert_eq!(kept(vec![failed()]).await.1, 1);
        let (result, runs) = kept(vec![Ok(End::GaveUp), Ok(End::Restart)]).await;
        assert!(result.is_err() && runs == 2);
    }

    #[tokio::test(start_paused = true)]
    async fn health_reports_the_failure_and_stop_works_during_retries() {
        let (stop, stopped) = watch::channel(false);
        let standing = ProcessStatus::starting();
        let runs = Mutex::new(0);
        let keeping = keep_running(stopped, &standing, (|| Some(0), RESERVE_BYTES), || {
            let mut runs = runs.lock().expect("not poisoned");
            *runs += 1;
            let end = if *runs == 1 { Ok(End::Restart) } else { failed() };
            async move { end }
        });
        let looking = async {
            tokio::time::sleep(Duration::from_secs(60)).await;
            let document = standing.facts().document();
            stop.send_replace(true);
            serde_json::to_value(document).expect("it is plain data")
        };
        let (kept, document) = tokio::join!(keeping, looking);
        assert!(kept.is_ok(), "a stop request ends it");
        assert_eq!((&document["status"], &document["database"]), (&"unhealthy".into(), &"disconnected".into()));
        assert_eq!(document["checks"]["store"]["detail"], "open the store: no space left");
    }

    #[tokio::test(start_paused = true)]
    async fn node_restarts_when_disk_space_returns() {
        let began = Instant::now();
        let freed_at = began + Duration::from_secs(100);
        let free_bytes = || Some(if Instant::now() < freed_at { 4_096 } else { 4_096 + RETURNED_BYTES_MIN });
        let (_stop, stopped) = watch::channel(false);
        let was_up = Mutex::new(false);
        let run = || {
            let is_first = !std::mem::replace(&mut *was_up.lock().expect("not poisoned"), true);
            let end = if is_first { Ok(End::Restart) } else { failed() };
            async move { if Instant::now() < freed_at { end } else { Ok(End::Stopped) } }
        };
        keep_running(stopped, &ProcessStatus::starting(), (free_bytes, RESERVE_BYTES), run)
            .await
            .expect("a stop was requested");
        let late = began.elapsed() - Duration::from_secs(100);
        assert!(late <= PAUSE_MIN, "the restart came {late:?} after the space");
    }

    #[tokio::test(start_paused = true)]
    async fn node_does_not_run_again_while_its_disk_stays_full() {
        let freed_at = Instant::now() + Duration::from_secs(300);
        let free_bytes = || Some(if Instant::now() < freed_at { 4_096 } else { RESERVE_BYTES });
        let (_stop, stopped) = watch::channel(false);
        let runs = Mutex::new(0);
        let run = || {
            *runs.lock().expect("not poisoned") += 1;
            async move { Ok(if Instant::now() < freed_at { End::Failed(failed().unwrap_err()) } else { End::Stopped }) }
        };

        keep_running(stopped, &ProcessStatus::starting(), (free_bytes, RESERVE_BYTES), run).await.unwrap();
        assert_eq!(*runs.lock().expect("not poisoned"), 2, "each run would send the open calls again");
        assert!(freed_at.elapsed() <= PAUSE_MIN, "the time is simulated");
    }

    #[tokio::test(start_paused = true)]
    async fn freed_space_shortens_no_pause_unless_disk_was_full() {
        let began = Instant::now();
        let free_bytes = || {
            let is_even = (began.elapsed().as_millis() / PAUSE_MIN.as_millis()).is_multiple_of(2);
            Some(if is_even { RESERVE_BYTES } else { 2 * RESERVE_BYTES })
        };
        let (_stop, stopped) = watch::channel(false);
        let runs = Mutex::new(0);
        let run = || {
            let mut runs = runs.lock().expect("not poisoned");
            *runs += 1;
            let end = if *runs <= 5 { Ok(End::Restart) } else { Ok(End::Stopped) };
            async move { end }
        };
        keep_running(stopped, &ProcessStatus::starting(), (free_bytes, RESERVE_BYTES), run)
            .await
            .expect("a stop was requested");
        assert!(began.elapsed() >= PAUSE_MIN * (1 + 2 + 4 + 8 + 16), "{:?}", began.elapsed());
    }
}
