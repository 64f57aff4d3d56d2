//! The client's side of OAuth 2.0 (RFC 6749), for workflows, connections, mailboxes and the sign-in of people. Pure.
//!
//! All of them build their requests and read the responses here, so a provider that works with one works with all. Each keeps
//! its own transport and its own storage for tokens.

mod browser;
mod request;
mod response;

pub use browser::{answer_browser, challenge};
pub use request::Exchange;
pub use response::{Denial, Issued};
