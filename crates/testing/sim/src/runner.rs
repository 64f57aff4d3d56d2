//! Runs a check with many seeds. `FLEET_TEST_SIZE` sets their number; `FLEET_SEED` runs a single one.

use std::env;
use std::io::Write;
use std::panic::{AssertUnwindSafe, catch_unwind, resume_unwind};

/// Size of a test run.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum TestSize {
    /// Plain `cargo test`.
    Plain,
    /// `FLEET_TEST_SIZE=ci`.
    Ci,
    /// `FLEET_TEST_SIZE=long`: for published measurements.
    Long,
}

impl TestSize {
    /// The size set in the environment.
    pub fn from_env() -> Self {
        match env::var("FLEET_TEST_SIZE").as_deref() {
            Ok("ci") => Self::Ci,
            Ok("long") => Self::Long,
            _ => Self::Plain,
        }
    }

    /// Selects the value for this size.
    pub fn choose<T>(self, plain: T, ci: T, long: T) -> T {
        match self {
            Self::Plain => plain,
            Self::Ci => ci,
            Self::Long => long,
        }
    }
}

/// Runs `check` with seeds from 0 to `count`, or only with `FLEET_SEED`. A failure prints its seed.
pub fn for_each_seed(count: u64, check: impl Fn(u64)) {
    let only = env::var("FLEET_SEED").ok().and_then(|text| text.parse::<u64>().ok());
    let seeds = only.map_or(0..count, |seed| seed..seed + 1);
    for seed in seeds {
        if let Err(panic) = catch_unwind(AssertUnwindSafe(|| check(seed))) {
            let _written = writeln!(std::io::stderr(), "failed with seed {seed}: repeat with FLEET_SEED={seed}");
            resume_unwind(panic);
        }
    }
}
