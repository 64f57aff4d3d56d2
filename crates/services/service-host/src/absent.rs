//! The host on Windows, where there is none. Such a node has neither `shell` nor `container` among its capabilities, so it gets no
//! replicas. It also opens no port of a service.

use std::ffi::OsString;
use std::io;
use std::process::ExitCode;
use std::sync::Once;

use fleet_service_spec::ImageIdentity;
use fleet_service_spec::host::{Orders, Report};

use crate::{Adoptee, Error, Host, Settings};

/// Returns `None`, because this process is never a host.
pub fn main(_: impl IntoIterator<Item = OsString>) -> Option<ExitCode> {
    None
}

#[expect(missing_docs, reason = "the methods for Linux have the comments")]
impl Host {
    pub async fn order(&self, _: &Settings, orders: &Orders) -> io::Result<Report> {
        static WARNING: Once = Once::new();

        if !orders.replicas.is_empty() {
            return Err(io::Error::new(io::ErrorKind::Unsupported, Error::Unsupported));
        }
        if orders.has_work() {
            WARNING.call_once(|| {
                tracing::warn!("this node runs on Windows, so it serves neither the ports nor the names of services");
            });
        }
        Ok(Report::idle(orders.revision))
    }

    /// No report ever follows the first question, which names no real generation.
    pub async fn watch(&self, generation: u64) -> io::Result<Option<(u64, Report)>> {
        if generation == u64::MAX { Ok(None) } else { std::future::pending().await }
    }

    pub async fn stop(&self) -> io::Result<bool> {
        Ok(false)
    }

    pub async fn call_engine(&self, _: Settings) -> Result<String, Error> {
        Err(Error::Unsupported)
    }

    pub async fn image(&self, _: Settings, _name: &str) -> Option<ImageIdentity> {
        None
    }

    pub async fn adopt_volumes(&self, _: Settings, _: &[Adoptee]) -> Result<(), Error> {
        Err(Error::Unsupported)
    }
}
