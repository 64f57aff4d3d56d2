//! Two teams share a fleet, each with a namespace and keys that are limited to it. Team alpha tries every way in which
//! data enters or leaves a job of team beta.

mod calls;
mod children;
mod connections;
mod events;
mod fixture;
mod folders;
mod grants;
mod lists;
mod queues;
mod references;
mod routes;
mod secrets;
mod services;
mod sites;
mod state;
mod tasks;
mod waiting;
