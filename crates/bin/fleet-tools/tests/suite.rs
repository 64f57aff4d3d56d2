//! Tests of the program `fleet-tools`, as its clients use it. They form one program, which links faster than many.

mod browser;
mod client;
mod command_line;
mod desktop;
mod http;
mod office;
#[path = "../../../../tests/harness/ports.rs"]
mod ports;
mod recorder;
mod reserved;
