//! The way from a call to its handler. The gateway knows no feature: each feature registers its methods here.
//!
//! A call comes from the TLS port, from the HTTP API in this process, from a job, or over the link from another site. After
//! the check of its caller's role, it passes three steps:
//!
//! 1. **Scope** ([`scope`]). If the caller is limited to namespaces, queues or sites, the check of the method refuses the
//!    call, or narrows its request and its response.
//! 2. **Site** ([`remote_site`]). A call for another site goes over the link to that site.
//! 3. **Handler** ([`route`]). Most handlers run on the leader, and other nodes forward the call to it once.
//!
//! The `install` of a feature lists its methods. Each row has the handler and everything else that the method needs:
//!
//! ```text
//! gateway
//!     .feature(Arc::new(queues))
//!     .add(at_leader(fleet_rpc::PUT_QUEUE, Queues::put).scope(scope::put_queue))
//!     .add(at_leader(fleet_rpc::LIST_QUEUES, Queues::list).scope(scope::list_queues));
//! ```
//!
//! Invariant: a node starts only if each method has exactly one handler, and each method for teams has a check of the scope.

mod acting_client;
pub mod functions;
mod handler;
mod local_calls;
mod registry;
pub mod remote_site;
pub mod route;
mod router;
pub mod scope;
mod services;

pub use acting_client::ActingClient;
pub use handler::{Handler, HandlerWith};
pub use registry::{FeatureRoutes, Gateway};
pub use services::{Access, Services};
