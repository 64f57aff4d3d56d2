//! TLS settings of all clients of effects.

use std::sync::Arc;

use rustls::ClientConfig;
use tonic::transport::{ClientTlsConfig, Endpoint};

use super::certificates::{Certificates, TlsFiles};
use crate::error::Error;

/// The settings for connections of the node itself that do not speak HTTP.
///
/// # Errors
/// If the certificates cannot be read.
pub fn node_tls_settings(files: TlsFiles) -> Result<ClientConfig, Error> {
    Ok(TlsClient::with_files(&[], files)?.config(&[]))
}

/// The settings for connections to servers outside of the fleet. All clients of effects use them. Cheap to clone.
#[derive(Clone, Debug)]
pub(crate) struct TlsClient {
    certificates: Arc<Certificates>,
    config: Arc<ClientConfig>,
}

impl TlsClient {
    /// As [`Self::with_files`] without files.
    #[cfg(test)]
    pub(crate) fn new(extra_authorities_pem: &[u8]) -> Result<Self, Error> {
        Self::with_files(extra_authorities_pem, TlsFiles::default())
    }

    /// Trusts the public authorities, those of the system, those in `extra_authorities_pem`, and those in `files`.
    pub(crate) fn with_files(extra_authorities_pem: &[u8], files: TlsFiles) -> Result<Self, Error> {
        let certificates = Arc::new(Certificates::new(extra_authorities_pem, files)?);
        let config = ClientConfig::builder_with_provider(certificates.provider())
            .with_safe_default_protocol_versions()
            .map_err(Error::Tls)?
            .dangerous()
            .with_custom_certificate_verifier(certificates.clone())
            .with_client_cert_resolver(certificates.clone());
        Ok(Self { certificates, config: Arc::new(config) })
    }

    /// The settings for a connection with one of the protocols in `alpn`. Empty offers none.
    pub(crate) fn config(&self, alpn: &[&str]) -> ClientConfig {
        let mut config = ClientConfig::clone(&self.config);
        config.alpn_protocols = alpn.iter().map(|protocol| protocol.as_bytes().to_vec()).collect();
        config
    }

    /// The endpoint of a gRPC service with these settings.
    pub(crate) fn secure(&self, endpoint: Endpoint) -> Result<Endpoint, tonic::transport::Error> {
        let settings = ClientTlsConfig::new();
        let settings = match self.certificates.identity() {
            Some(identity) => settings.identity(identity),
            None => settings,
        };
        endpoint.tls_config_with_verifier(settings, self.certificates.clone())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn invalid_extra_authority_is_an_error() {
        let pem = b"-----BEGIN CERTIFICATE-----\nAAAA\n-----END CERTIFICATE-----\n";
        assert!(matches!(TlsClient::new(pem), Err(Error::Authority { position: 0, .. })));
        assert!(TlsClient::new(b"").is_ok());
    }
}
