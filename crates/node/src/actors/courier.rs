//! The courier runs on every node and is active on the site's leader. It moves jobs, results, recalls and cancels
//! between this site and the others, however long that takes.
//!
//! Everything it sends is read from the applied state, and everything it receives becomes a proposal, so it may stop at
//! any moment. A batch contains the pending rows of one kind for one site, up to a limit, so that a thousand jobs need
//! few round trips. If more is pending, two batches are in flight. The courier does not poll: it wakes up when the
//! outbox or the reports change, when a link opens, and when a retry delay ends. Decisions are in [`peer_schedule`] and
//! [`lane_schedule`] (when to send), [`scan_position`] and [`batch`] (what to send), [`queue_scan`] (which queued jobs
//! move) and [`incoming_blobs`] (parts of blobs).

pub(crate) mod actor;
mod admission;
mod batch;
mod incoming_blobs;
mod lane_schedule;
mod peer_schedule;
mod queue_scan;
mod receiver;
mod scan_position;
mod sender;
mod server;
mod wire;

pub use batch::ComposedBatch;
pub use lane_schedule::{BatchResult, JITTER_MAX};
pub use peer_schedule::PeerSchedule;
pub use queue_scan::{QueueScan, QueueScanResult, find_moves};
pub use scan_position::ScanPosition;
pub use sender::BatchSender;
pub use server::CourierServer;
