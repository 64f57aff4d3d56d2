//! The pages for queues, schedules, triggers, nodes, sites and access.

use crate::action::Action;
use crate::page::Routes;

pub(crate) fn routes() -> Routes {
    Routes::new()
}

pub(crate) fn actions() -> Vec<Action> {
    Vec::new()
}
