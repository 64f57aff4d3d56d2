//! Tells the user how to continue if Ctrl-C or SIGTERM ends a command that has done a part of its work.
//!
//! A task of its own waits for the signal, because the command may be blocked while it reads standard input.

use fleet_core::{Error, ErrorKind};
use parking_lot::{Mutex, MutexGuard};

use crate::error::{internal, report};
use crate::{platform, progress};

/// The next step after a signal. `None` until signals are watched.
static NEXT_STEP: Mutex<Option<String>> = Mutex::new(None);

/// Sets the next step that is printed if a signal ends the command. Call it before each request that changes something.
pub(crate) fn advise(next_step: String) -> Result<(), Error> {
    if lock().replace(next_step).is_some() {
        return Ok(());
    }
    let signal = platform::stop_signal().map_err(|source| internal("watch for signals", source))?;
    // It ends with the process.
    tokio::spawn(async move {
        let stop = signal.await;
        // The lock is never released, so the command sends no further request.
        let next_step = lock();
        let message = format!("interrupted by {}; the last request may still take effect", stop.name);
        let mut error = Error::new(ErrorKind::FailedPrecondition, message);
        error.next_step.clone_from(&next_step);
        progress::show("");
        _ = report(&error.into());
        stop.end_process()
    });
    Ok(())
}

fn lock() -> MutexGuard<'static, Option<String>> {
    NEXT_STEP.lock()
}
