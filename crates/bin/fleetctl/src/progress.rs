//! A progress line on standard error while an operation takes long. Only terminals that can remove it at the end get it.

use std::convert::Infallible;
use std::future::{Future, pending, poll_fn};
use std::io::{self, IsTerminal, Write};
use std::pin::{Pin, pin};
use std::task::Poll;
use std::time::Duration;

use tokio::time::{Instant, MissedTickBehavior, interval_at, timeout};

/// Time until the line appears, and between its updates.
const UPDATE_EVERY: Duration = Duration::from_secs(1);

/// Completes with `work`. Until then it shows `label` and the elapsed seconds.
pub(crate) async fn during<T>(label: &str, work: impl Future<Output = T>) -> T {
    during_since(label, Instant::now(), work).await
}

/// The same with the seconds since `start`.
pub(crate) async fn during_since<T>(label: &str, start: Instant, work: impl Future<Output = T>) -> T {
    let (mut work, mut line) = (pin!(work), line(label, start));
    // The line never completes. Dropping it removes its text.
    poll_fn(|context| match work.as_mut().poll(context) {
        Poll::Pending => line.as_mut().poll(context).map(|never| match never {}),
        ready => ready,
    })
    .await
}

/// Completes with `work`. Calls `explain` if that takes longer than `slow_after`.
pub(crate) async fn when_slow<T>(
    slow_after: Duration,
    mut work: impl Future<Output = T> + Unpin,
    explain: impl FnOnce(),
) -> T {
    if let Ok(result) = timeout(slow_after, &mut work).await {
        return result;
    }
    explain();
    work.await
}

/// Updates the progress line until it is dropped.
fn line(label: &str, start: Instant) -> Pin<Box<dyn Future<Output = Infallible> + Send + '_>> {
    Box::pin(async move {
        if !is_visible() {
            return pending().await;
        }
        let mut tick = interval_at(Instant::now() + UPDATE_EVERY, UPDATE_EVERY);
        tick.set_missed_tick_behavior(MissedTickBehavior::Delay);
        tick.tick().await;
        let _shown = Shown;
        loop {
            show(&format!("{label} … {} s", start.elapsed().as_secs()));
            tick.tick().await;
        }
    })
}

/// Removes the progress line when it is dropped.
struct Shown;

impl Drop for Shown {
    fn drop(&mut self) {
        show("");
    }
}

/// Replaces the progress line with `text`. An empty text removes the line.
pub(crate) fn show(text: &str) {
    if is_visible() {
        let (mut stderr, text) = (io::stderr().lock(), crate::render::one_line(text));
        // A progress line is optional, so a failure is ignored.
        let _ = stderr.write_all(format!("\r\x1b[K{text}").as_bytes()).and_then(|()| stderr.flush());
    }
}

/// Whether standard error is a terminal that can remove the line.
fn is_visible() -> bool {
    io::stderr().is_terminal() && !is_dumb_terminal()
}

/// Whether the terminal does not understand control sequences.
pub(crate) fn is_dumb_terminal() -> bool {
    std::env::var_os("TERM").is_some_and(|term| term == "dumb")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn only_slow_work_is_explained_and_it_goes_on() {
        let (sender, receiver) = tokio::sync::oneshot::channel();
        assert_eq!(when_slow(Duration::ZERO, receiver, || sender.send(7).unwrap()).await, Ok(7));
        assert_eq!(when_slow(Duration::ZERO, std::future::ready(7), || panic!("the work is ready")).await, 7);
    }
}
