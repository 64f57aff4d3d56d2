//! Random input for everything that reads data from users: files, expressions, and jobs whose external services reply
//! arbitrarily. Nothing may panic, and the same input must always give the same result.
//!
//! Inputs with new results are stored in `tests/corpus`. Every run replays them first and then searches for more: for
//! seconds in plain `cargo test`, for one minute in total with `FLEET_TEST_SIZE=ci`, and for ten minutes each with
//! `long`.

mod corpus;
mod expressions;
mod files;
mod jobs;
