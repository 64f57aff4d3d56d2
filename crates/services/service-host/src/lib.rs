//! The host: a second process of `fleetd` that runs the replicas and the balancer of its node.
//!
//! The node starts it with its first service, sends it [orders](fleet_service_spec::host::Orders) over a Unix socket, and reads
//! its reports. It has its own session and follows its last orders, so services keep running, restarting and balancing while
//! the node restarts or has no leader. It exits when it has nothing to run, when its directory is deleted, and on `SIGTERM`.
//!
//! Each replica has a [guard](fleet_effects::guard). So no replica outlives the host, and an exclusive one ends with its lease
//! even if the host is frozen.
//!
//! Windows has no host. There, the module `absent` has what the node calls.

#![cfg_attr(windows, allow(dead_code, reason = "only the host writes logs and speaks the protocol"))]

#[cfg(windows)]
mod absent;
#[cfg(unix)]
mod checks;
#[cfg(unix)]
mod client;
#[cfg(unix)]
mod context;
#[cfg(unix)]
mod earlier;
#[cfg(unix)]
mod entrances;
mod error;
#[cfg(unix)]
mod folder;
#[cfg(unix)]
mod images;
#[cfg(unix)]
mod launch;
#[cfg(unix)]
mod locations;
pub mod logs;
#[cfg(unix)]
mod peers;
#[cfg(unix)]
mod platform;
#[cfg(unix)]
mod ports;
#[cfg(unix)]
mod program;
mod protocol;
#[cfg(unix)]
mod replica;
#[cfg(unix)]
mod sampling;
#[cfg(unix)]
mod serving;
#[cfg(unix)]
mod storage;
#[cfg(unix)]
mod udp;
#[cfg(unix)]
mod unit;
#[cfg(unix)]
mod vitals;
#[cfg(unix)]
mod volumes;

use std::path::{Path, PathBuf};

use fleet_service_spec::{ReplicaId, ServiceName};

#[cfg(windows)]
pub use absent::main;
pub use error::{Error, ProgramError, StorageError};
#[cfg(unix)]
pub use program::main;
pub use protocol::Settings;

/// A replica of a host of release 0.4 that may have a container of `service`.
#[derive(Clone, Debug)]
pub struct Adoptee {
    /// The replica.
    pub replica: ReplicaId,
    /// Its service.
    pub service: ServiceName,
    /// See [`Order::service_key`](fleet_service_spec::host::Order::service_key).
    pub service_key: String,
    /// Whether its anonymous volumes end with it.
    pub is_temporary: bool,
    /// Whether its host has started it, and it has not ended.
    pub is_running: bool,
}

/// The host with one directory, whether it runs or not.
#[derive(Clone, Debug)]
pub struct Host {
    directory: PathBuf,
}

impl Host {
    /// The host of the node with this data directory.
    pub fn of(data_dir: &Path) -> Self {
        let directory = data_dir.join("services");
        Self { directory: std::path::absolute(&directory).unwrap_or(directory) }
    }

    /// Its directory.
    pub fn directory(&self) -> &Path {
        &self.directory
    }

    /// The processors and the memory that this node may use.
    pub fn capacity() -> fleet_service_spec::Resources {
        let cores = std::thread::available_parallelism().map_or(1, |cores| cores.get() as u64);
        let memory_bytes = fleet_effects::kernel::Usage::now().memory_limit.unwrap_or_default();
        fleet_service_spec::Resources { millicores: cores * 1_000, memory_bytes }
    }
}
