//! The program `fleet-tools`.

fn main() {}
