//! Tests of the program `fleet-tools`, as its clients use it. They form one program, which links faster than many.

mod client;
mod command_line;
