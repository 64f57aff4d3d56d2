//! Connections to gRPC services.

use std::time::Duration;

use fleet_core::error::chain;
use fleet_workflow::machine::event::ErrorObject;
use reqwest::Url;
use tonic::transport::{Channel, Endpoint};

use crate::http::tls::TlsClient;

/// Timeout for opening a connection.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(10);

/// Connects to `url`. `name` is the name of the call in messages.
pub(super) async fn open(tls: &TlsClient, url: &Url, name: &str) -> Result<Channel, ErrorObject> {
    let failed = |error: tonic::transport::Error| {
        // The address has no port if it is 443.
        let may_lack_tls = url.scheme() == "https" && url.port().is_some();
        let advice = if may_lack_tls { "; for a service without TLS, set `metadata.fleet.tls: false`" } else { "" };
        let detail = format!("{name}: {}{advice}", chain(&error));
        ErrorObject::standard("communication", 500, "connection failed", detail)
    };
    let mut endpoint = Endpoint::from_shared(url.to_string())
        .and_then(|endpoint| endpoint.user_agent(concat!("fleet/", env!("CARGO_PKG_VERSION"))))
        .map_err(failed)?
        .connect_timeout(CONNECT_TIMEOUT);
    if url.scheme() == "https" {
        endpoint = tls.secure(endpoint).map_err(failed)?;
    }
    endpoint.connect().await.map_err(failed)
}
