//! Links to other sites, and the data that sites exchange: the directory of sites (`notes`), the certificates of their
//! authorities, and signed revocations. A node without a link uses the link of another node of its site. This crate
//! implements [`fleet_node::ports::Sites`].
//!
//! It makes no decisions: `fleet_node::site_link` interprets frames and decides who dials.

mod age;
pub mod authorities;
pub mod deployments;
mod dialling;
mod home;
mod hub;
mod known;
mod metrics;
pub mod notes;
mod relay;
mod service;
mod standing;
mod stream;
pub mod vouching;

#[cfg(test)]
mod tests;

pub use dialling::run;
pub use home::{Home, SiteContact};
pub use hub::SiteLinks;
pub use relay::{Told, Within};
pub use service::SitesService;
pub use standing::{Dials, FailedDial, LinkStanding, SiteStanding};
pub use stream::{OutgoingFrames, accept};

use relay::{known_of, message_of, topic_of};
