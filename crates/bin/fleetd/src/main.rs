//! The binary of a node.

use std::process::ExitCode;

/// Jobs allocate on one thread and free on another. The allocator of glibc used an eighth of a busy node's processor time.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

fn main() -> ExitCode {
    if let Some(code) = fleet_effects::guard::main(std::env::args_os()) {
        return code;
    }
    if let Some(code) = fleet_tool_server::files::main(std::env::args_os()) {
        return code;
    }
    fleet_service_host::main(std::env::args_os()).unwrap_or_else(fleetd::command::run)
}
