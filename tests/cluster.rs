//! Fleets of real nodes: they join, run jobs, and are killed, frozen, wiped and restarted. One judge checks the results
//! of clients and the requests of jobs against the guarantees.

mod access;
mod across_sites;
mod approvals;
mod catalog;
mod children;
mod clocks;
mod copies;
mod cut_off;
mod events;
mod frozen;
mod hubs;
mod job_files;
mod job_search;
mod jobs;
mod joining;
mod kills;
mod large_data;
mod late_listeners;
mod links;
mod links_between_sites;
mod live_logs;
mod new_addresses;
mod patience;
mod queues;
mod recovery;
mod removal;
mod rolling;
mod scheduled_times;
mod schedules;
mod site_removal;
mod sites;
mod ticks;
pub(crate) mod transfers;
mod triggers;
mod watching;
mod wiping;
