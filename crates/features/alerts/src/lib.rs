//! Alerts, notifications, announcements and incidents.
//!
//! The public modules are pure decisions, except [`delivery`], which talks to receivers.
//! [`Alerting`] drives them on a node, and [`service`] serves them to clients.
//!
//! Invariant: an alert, its event and its notifications change in one command of the log. So an alert fires once, whichever
//! nodes lead.

pub mod alert;
mod alerting;
mod announcement;
pub mod delivery;
pub mod evaluator;
pub mod failures;
pub mod incident;
pub mod labels;
mod limits;
pub mod local;
pub mod notice;
pub mod outbox;
pub mod query;
pub mod rule;
pub mod series;
mod service;
pub mod settings;
pub mod silence;
mod stored_receiver;
mod template;
mod text;
mod unstarted;

pub use alerting::{Alerting, Host};
pub use incident::Finding;
pub use service::install;
