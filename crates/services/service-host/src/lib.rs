//! The host: a second process of `fleetd` that runs the replicas and the balancer of its node.
//!
//! The node starts it with its first service, sends it [orders](fleet_service_spec::host::Orders) over a Unix socket, and reads
//! its reports. It has its own session and follows its last orders, so services keep running, restarting and balancing while
//! the node restarts or has no leader. It exits when it has nothing to run, when its directory is deleted, and on `SIGTERM`.
//!
//! Each replica has a [guard](fleet_effects::guard). So no replica outlives the host, and an exclusive one ends with its lease
//! even if the host is frozen.

mod checks;
mod client;
mod context;
mod earlier;
mod folder;
mod images;
mod launch;
pub mod logs;
mod platform;
mod protocol;
mod replica;
mod sampling;
mod serving;
mod storage;
mod vitals;
mod volumes;

use std::ffi::OsString;
use std::path::PathBuf;
use std::process::ExitCode;

pub use client::Host;
pub use protocol::Settings;

/// First argument of a host.
const HOST_WORD: &str = "__fleet-services";

/// Runs this process as a host if `arguments` (with the program's name first) request it, and returns its exit code.
pub fn main(arguments: impl IntoIterator<Item = OsString>) -> Option<ExitCode> {
    let mut arguments = arguments.into_iter().skip(1);
    arguments.next().filter(|word| word == HOST_WORD)?;
    let directory = PathBuf::from(arguments.next()?);
    let served = platform::detach().and_then(|()| {
        let runtime = tokio::runtime::Builder::new_multi_thread().enable_all().thread_name("fleet-services").build()?;
        let served = runtime.block_on(serving::serve(directory));
        runtime.shutdown_background();
        served
    });
    Some(served.map_or_else(|error| complain(&error), |()| ExitCode::SUCCESS))
}

/// Writes `error` to standard error, which the node has connected to a file.
fn complain(error: &std::io::Error) -> ExitCode {
    use std::io::Write;
    let _ = writeln!(std::io::stderr(), "{error}");
    ExitCode::FAILURE
}

fn lock<T>(mutex: &std::sync::Mutex<T>) -> std::sync::MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(std::sync::PoisonError::into_inner)
}
