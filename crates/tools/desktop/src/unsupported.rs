//! The session of a build without X11. Its tools are declared, but have an obstacle.

use fleet_tool_server::{Failure, FailureKind, Reply};

use super::request::Request;
use crate::platform::seat_obstacle;

#[derive(Default)]
pub(super) struct Session {}

impl Session {
    pub(super) fn has_display(&self) -> bool {
        false
    }

    pub(super) fn between_jobs<T>(_: Option<f64>, read: fn() -> Result<T, Failure>) -> Result<T, Failure> {
        read()
    }

    pub(super) fn perform(&mut self, _: Request) -> Result<Reply, Failure> {
        Err(Failure::new(FailureKind::Failed, seat_obstacle().unwrap_or_default()))
    }
}
