//! Facts about this machine that determine defaults. They are read once, so the settings are a pure function of values.

use std::net::{IpAddr, Ipv4Addr, UdpSocket};
use std::path::PathBuf;

use crate::platform;

/// Host facts for defaults.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct HostFacts {
    /// Host name.
    pub name: String,
    /// Logical processors.
    pub cores: u32,
    /// Whether this process is root.
    pub is_root: bool,
    /// The user's home directory.
    pub home: Option<PathBuf>,
    /// Address of the default route, loopback if there is none.
    pub route: IpAddr,
}

impl HostFacts {
    /// Reads the facts.
    pub fn read() -> Self {
        let name = platform::host_name();
        Self {
            name: if name.is_empty() { "node".to_owned() } else { name },
            cores: Self::cores(),
            is_root: platform::is_root(),
            home: std::env::var_os("HOME").map(PathBuf::from),
            route: default_route_address().unwrap_or(IpAddr::V4(Ipv4Addr::LOCALHOST)),
        }
    }

    /// The number of logical processors.
    pub(crate) fn cores() -> u32 {
        std::thread::available_parallelism().map_or(1, |cores| u32::try_from(cores.get()).unwrap_or(u32::MAX))
    }
}

/// The source address that the kernel would use towards a documentation address (RFC 5737); nothing is sent.
fn default_route_address() -> Option<IpAddr> {
    let socket = UdpSocket::bind((Ipv4Addr::UNSPECIFIED, 0)).ok()?;
    socket.connect((Ipv4Addr::new(192, 0, 2, 1), 9)).ok()?;
    socket.local_addr().ok().map(|address| address.ip()).filter(|address| !address.is_unspecified())
}
