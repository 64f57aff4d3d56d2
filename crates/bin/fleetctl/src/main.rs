//! The program `fleetctl`. The library of this crate implements it.

use std::process::ExitCode;

fn main() -> ExitCode {
    if let Some(code) = fleet_effects::guard::main(std::env::args_os()) {
        return code;
    }
    if let Some(code) = fleet_tool_server::files::main(std::env::args_os()) {
        return code;
    }
    fleetctl::run()
}
