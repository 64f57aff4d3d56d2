//! Reads what a job needs from the site's state before it starts.
//!
//! The assignment can arrive before this node's copy has the job, and a node without a copy must ask the leader. So the robot
//! tries for a while. If that fails, this robot has run nothing, and the job goes back to the leader.

use std::sync::Arc;
use std::time::Duration;

use fleet_core::{Error, JobId};
use fleet_model::jobs::record::JobSpec;
use tokio::sync::mpsc;
use tokio::time::Instant;

use super::runner::Control;
use super::site_events::SiteEvents;
use crate::decisions::session::EndKind;

/// The pause before the state is read again.
const READ_AGAIN_AFTER: Duration = Duration::from_millis(100);
/// After this time, the job goes back to the leader, who may choose another robot or stop it.
const UNREADABLE_MAX: Duration = Duration::from_secs(10);

/// Repeats `read` until it succeeds. `what` names the data in the warning.
///
/// # Errors
/// How the job leaves this robot instead.
pub(super) async fn until_read<T, Reading>(
    what: &str,
    is_aborted: impl Fn() -> bool,
    read: impl Fn() -> Reading,
) -> Result<T, EndKind>
where
    Reading: Future<Output = Result<T, Error>>,
{
    let began = Instant::now();
    while !is_aborted() {
        let error = match read().await {
            Ok(value) => return Ok(value),
            Err(error) => error,
        };
        if began.elapsed() >= UNREADABLE_MAX {
            tracing::warn!(error = %fleet_core::error::chain(&error), "cannot read {what}; handing the job back");
            return Err(EndKind::HandedBack);
        }
        tokio::time::sleep(READ_AGAIN_AFTER).await;
    }
    Err(EndKind::Stopped)
}

/// Holds the specification of a job that may use secrets while its robot is disconnected. The guard of secrets needs the
/// specification, and the connection can break during the first effect.
///
/// # Errors
/// How the job leaves this robot instead: as a job whose assignment is incomplete.
pub(super) async fn hold_spec(
    site_events: &SiteEvents,
    job: JobId,
    control: &mut mpsc::Receiver<Control>,
) -> Result<Option<Arc<JobSpec>>, EndKind> {
    tokio::select! {
        biased;
        spec = until_read("the specification of a job", || false, || site_events.hold_spec(job)) => spec,
        how = interruption(control) => Err(how),
    }
}

/// Waits for a message that ends a job which has not started.
async fn interruption(control: &mut mpsc::Receiver<Control>) -> EndKind {
    loop {
        match control.recv().await {
            None | Some(Control::Abort | Control::Stop(_)) => return EndKind::Stopped,
            Some(Control::Disconnected | Control::Leave(_)) => return EndKind::HandedBack,
            Some(Control::Reconnected | Control::Committed { .. }) => {}
        }
    }
}
