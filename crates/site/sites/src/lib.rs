//! Links to other sites, and the data that sites exchange: the directory of sites (`notes`), the certificates of their
//! authorities, and signed revocations. A node without a link uses the link of another node of its site, and a site
//! without one a `tunnel` through a `hub`. This crate
//! implements [`fleet_node::ports::Sites`].
//!
//! It makes no decisions: `fleet_node::site_link` interprets frames and decides who dials.

mod age;
pub mod authorities;
mod calls;
pub mod deployments;
mod dialling;
mod home;
mod hub;
mod known;
mod links;
mod metrics;
pub mod notes;
mod reading;
mod relay;
mod service;
mod standing;
mod stream;
mod table;
mod tunnel;
pub mod vouching;

#[cfg(test)]
mod tests;

pub use dialling::run;
pub use home::{Home, LinkSettings, SiteContact};
pub use links::SiteLinks;
pub use relay::{Told, Within};
pub use service::SitesService;
pub use standing::{Dials, FailedDial, LinkStanding, SiteStanding};
pub use stream::{OutgoingFrames, accept};

use relay::{known_of, message_of, topic_of};
