//! Checks the certificate of a PostgreSQL server.
//!
//! A certificate that is itself in `caFile` identifies the server, so only its dates matter. Invariant: at every level of
//! [`Check`], the server proves that it has the key of its certificate, on which channel binding relies.

use std::sync::Arc;

use fleet_tool_server::Failure;
use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::client::{verify_server_cert_signed_by_trust_anchor, verify_server_name};
use rustls::crypto::{WebPkiSupportedAlgorithms, verify_tls12_signature, verify_tls13_signature};
use rustls::server::ParsedCertificate;
use rustls::{CertificateError, DigitallySignedStruct, Error, RootCertStore, SignatureScheme};
use rustls_pki_types::{CertificateDer, ServerName, UnixTime};
use tokio_postgres_rustls::MakeRustlsConnect;

use super::server::{Check, Server};

#[derive(Debug)]
struct Verifier {
    check: Check,
    roots: RootCertStore,
    ca_file: Vec<CertificateDer<'static>>,
    algorithms: WebPkiSupportedAlgorithms,
}

pub(super) fn connector(Server { endpoint, check, .. }: &Server) -> Result<MakeRustlsConnect, Failure> {
    let mut config = endpoint.tls_config()?;
    let algorithms = config.crypto_provider().signature_verification_algorithms;
    let verifier = Verifier { check: *check, roots: endpoint.roots(), ca_file: endpoint.ca_file.clone(), algorithms };
    config.dangerous().set_certificate_verifier(Arc::new(verifier));
    Ok(MakeRustlsConnect::new(config))
}

impl ServerCertVerifier for Verifier {
    fn verify_server_cert(
        &self,
        end_entity: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        name: &ServerName<'_>,
        _: &[u8],
        now: UnixTime,
    ) -> Result<ServerCertVerified, Error> {
        let certificate = ParsedCertificate::try_from(end_entity)?;
        let chain = || {
            verify_server_cert_signed_by_trust_anchor(
                &certificate,
                &self.roots,
                intermediates,
                now,
                self.algorithms.all,
            )
        };
        match self.check {
            Check::Nothing => {}
            // rustls checks the dates before anything else. The other errors concern the missing authority.
            _ if self.ca_file.iter().any(|known| known.as_ref() == end_entity.as_ref()) => {
                let none = RootCertStore::empty();
                verify_server_cert_signed_by_trust_anchor(&certificate, &none, &[], now, self.algorithms.all)
                    .or_else(|error| if is_about_dates(&error) { Err(error) } else { Ok(()) })?;
            }
            Check::Authority => chain()?,
            Check::AuthorityAndName => chain().and_then(|()| verify_server_name(&certificate, name))?,
        }
        Ok(ServerCertVerified::assertion())
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        verify_tls12_signature(message, certificate, signature, &self.algorithms)
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        verify_tls13_signature(message, certificate, signature, &self.algorithms)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.algorithms.supported_schemes()
    }
}

fn is_about_dates(error: &Error) -> bool {
    matches!(
        error,
        Error::InvalidCertificate(
            CertificateError::Expired
                | CertificateError::ExpiredContext { .. }
                | CertificateError::NotValidYet
                | CertificateError::NotValidYetContext { .. }
        )
    )
}
