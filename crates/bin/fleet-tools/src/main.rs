//! The program `fleet-tools`. The library of this crate implements it.

use std::process::ExitCode;

/// Tables consist of many small values. The allocator of glibc used a fifth of the processor time for them.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

fn main() -> ExitCode {
    fleet_tools::run()
}
