//! Tests over real TLS on loopback: which clients are admitted, and to which service.

mod bounds;
mod client;
mod joining;
mod lifecycle;
mod refusal;
mod routing;
mod sites;
pub(crate) mod support;
