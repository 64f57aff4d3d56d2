//! The planner, with nodes that follow their orders.

mod faults;
mod rollouts;
mod scaling;
mod site;
mod storage;
