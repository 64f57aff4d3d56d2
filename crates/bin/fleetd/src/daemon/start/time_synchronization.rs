//! Asks the system whether a time server has confirmed its clock.
//!
//! `systemd-timedated` knows that for every NTP program, also in a unit that may not read the kernel's clock state. Its reply has
//! its own reading of the clock, so it confirms that time, whatever this process reads.

use std::pin::Pin;
use std::process::Stdio;
use std::time::Duration;

use fleet_core::site_clock::Reading;
use fleet_core::{Clock, SystemClock, Timestamp};
use tokio::process::Command;

/// The time limit for the reply.
const TIMEOUT: Duration = Duration::from_secs(2);
const SERVICE: &str = "org.freedesktop.timedate1";

/// The system's time, if it is synchronized. `None` also where systemd does not run, as in a container.
pub(super) fn read() -> Pin<Box<dyn Future<Output = Option<Reading>> + Send>> {
    Box::pin(async {
        let mut command = Command::new("busctl");
        command.args(["get-property", SERVICE, "/org/freedesktop/timedate1", SERVICE, "NTPSynchronized", "TimeUSec"]);
        command.stdin(Stdio::null()).kill_on_drop(true);

        let asked_at = SystemClock.boot_now();
        let output = tokio::time::timeout(TIMEOUT, command.output()).await.ok()?.ok()?;
        let at = SystemClock.boot_now();
        let time = synchronized_time(&String::from_utf8_lossy(&output.stdout))?;
        // A frozen process does not notice that its time limit has passed.
        (at.saturating_since(asked_at) <= TIMEOUT).then_some(Reading { time, at })
    })
}

/// The time in a reply that says that the clock is synchronized.
fn synchronized_time(reply: &str) -> Option<Timestamp> {
    let microseconds: u64 = reply.strip_prefix("b true\nt ")?.trim_end().parse().ok()?;
    Some(Timestamp(microseconds / 1_000))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_synchronized_clock_gives_a_time() {
        assert_eq!(synchronized_time("b true\nt 1798571586123456\n"), Some(Timestamp(1_798_571_586_123)));
        for reply in ["b false\nt 1798571586123456\n", "b true\n", ""] {
            assert_eq!(synchronized_time(reply), None, "{reply}");
        }
    }
}
