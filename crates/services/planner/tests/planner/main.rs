//! The planner, with nodes that follow their orders.

mod rollouts;
mod scaling;
mod site;
