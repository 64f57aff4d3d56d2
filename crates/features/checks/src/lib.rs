//! The checks of nodes and sites. Each is a function that returns a [`fleet_protocol::check::Check`].
//!
//! A module has the checks of one command; `risks` serves both `doctor` and `security`. To add a check, write its function
//! in that module and add it to the module's list: for `doctor`, in `doctor/own.rs` and `Doctor::own_checks`.
//!
//! Two kinds are in lower crates. `/health` must respond while the node is down: see `health.rs` of `http-server`. The
//! checklists run with the permissions of their caller: see `support/items.rs` of `operations`.

pub mod credentials;
pub mod doctor;
pub mod report;
pub mod risks;
pub mod security;
pub mod verify;

/// The first `count_max` of `names` with commas, and the number of the others.
fn listed(names: &[impl AsRef<str>], count_max: usize) -> String {
    let shown = names.iter().take(count_max).map(AsRef::as_ref).collect::<Vec<&str>>().join(", ");
    if names.len() > count_max { format!("{shown} and {} more", names.len() - count_max) } else { shown }
}
