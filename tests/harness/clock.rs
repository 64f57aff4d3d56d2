//! A wall clock that a test can set while its processes run, with libfaketime (Debian package `faketime`). Monotonic clocks
//! keep their real speed and value. Tests that use it are `#[ignore = "needs libfaketime"]`.

use std::path::{Path, PathBuf};

use fleet_core::{Clock, SystemClock};

use super::cluster::Cluster;
use super::node::Machine;

/// Seconds of a day.
pub(crate) const DAY: i64 = 86_400;

/// The wall clock of one machine. Any number of nodes and operators can share it.
#[derive(Clone, Debug)]
pub(crate) struct WallClock {
    /// The file with the offset, which libfaketime reads for each reading of the clock.
    file: PathBuf,
}

impl WallClock {
    /// A clock that shows the real time. `name` distinguishes the clocks of `cluster`.
    pub(crate) fn new(cluster: &Cluster, name: &str) -> Self {
        let clock = Self { file: cluster.root().join(format!("{name}.clock")) };
        clock.shift(0);
        clock
    }

    /// From now on, the clock is `seconds` ahead of the real time, or behind it if they are negative.
    pub(crate) fn shift(&self, seconds: i64) {
        // A process must never read half a file.
        let next = self.file.with_extension("next");
        std::fs::write(&next, format!("{seconds:+}\n")).expect("the directory is writable");
        std::fs::rename(next, &self.file).expect("the directory is writable");
    }

    /// Sets the clock to the first minute of 1970, as on a machine without a battery. It keeps running.
    pub(crate) fn reset_to_1970(&self) {
        let real_seconds = i64::try_from(SystemClock.now().0 / 1_000).expect("it fits");
        self.shift(10 - real_seconds);
    }

    /// The variables that give a process this clock. Its child processes inherit them.
    pub(crate) fn environment(&self) -> Vec<(String, String)> {
        let variables = [
            ("LD_PRELOAD", library().display().to_string()),
            ("FAKETIME_TIMESTAMP_FILE", self.file.display().to_string()),
            ("FAKETIME_NO_CACHE", "1".to_owned()),
            ("FAKETIME_DONT_FAKE_MONOTONIC", "1".to_owned()),
            ("NO_FAKE_STAT", "1".to_owned()),
        ];
        variables.into_iter().map(|(name, value)| (name.to_owned(), value)).collect()
    }

    /// Loopback with this clock, for [`Cluster::add_node_at`] or the `machine` of a node. For `fleetctl`, see
    /// [`super::tool::Operator::with_clock`]. The clients of [`Cluster`] keep the real time, and accept certificates that
    /// a clock in the future has issued.
    pub(crate) fn machine(&self) -> Machine {
        let variables = self.environment().into_iter().map(|(name, value)| format!("{name}={value}"));
        Machine { launcher: std::iter::once("env".to_owned()).chain(variables).collect(), ..Machine::LOOPBACK }
    }
}

/// The variant of libfaketime for programs with threads.
fn library() -> PathBuf {
    let debian = format!("/usr/lib/{}-linux-gnu", std::env::consts::ARCH);
    let folders = [debian.as_str(), "/usr/lib64", "/usr/lib", "/usr/local/lib"];
    let mut files = folders.into_iter().map(|folder| Path::new(folder).join("faketime/libfaketimeMT.so.1"));
    files.find(|file| file.exists()).expect("libfaketime is needed: install the package `faketime`")
}
