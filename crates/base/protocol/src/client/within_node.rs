//! Waits for a leader within a node. Such a caller has no endpoints to choose from, and no connection that could fail.

use std::time::Duration;

use fleet_core::{Error, ErrorKind};
use tokio::time::Instant;

/// The pause between two attempts where the site does not name one.
const RETRY_PAUSE: Duration = Duration::from_millis(100);

/// Repeats `attempt` while the site has no leader, for at most `wait_max`. Only for requests that are safe to repeat.
///
/// # Errors
/// That of the last attempt.
pub async fn until_led<Res, Attempt>(wait_max: Duration, attempt: impl Fn() -> Attempt) -> Result<Res, Error>
where
    Attempt: Future<Output = Result<Res, Error>>,
{
    let until = Instant::now() + wait_max;
    loop {
        let error = match attempt().await {
            Ok(response) => return Ok(response),
            Err(error) => error,
        };
        let pause = error.retry_after.unwrap_or(RETRY_PAUSE);
        let has_no_leader = matches!(error.kind, ErrorKind::Unavailable | ErrorKind::NotLeader);
        if !has_no_leader || Instant::now() + pause >= until {
            return Err(error);
        }
        tokio::time::sleep(pause).await;
    }
}
