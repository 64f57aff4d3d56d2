//! A private certificate authority, as factories have it, with its files.

use std::path::{Path, PathBuf};

use rcgen::{BasicConstraints, Certificate, CertificateParams, DnType, IsCa, Issuer, KeyPair};
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use tempfile::TempDir;

/// An authority. Its files are deleted with it.
pub(crate) struct Authority {
    certificate: Certificate,
    issuer: Issuer<'static, KeyPair>,
    directory: TempDir,
}

/// A certificate and its key as PEM files.
pub(crate) struct Issued {
    pub(crate) certificate: PathBuf,
    pub(crate) key: PathBuf,
}

impl Authority {
    pub(crate) fn new() -> Self {
        let key = KeyPair::generate().expect("a key");
        let mut parameters = CertificateParams::new(Vec::new()).expect("parameters");
        parameters.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
        parameters.distinguished_name.push(DnType::CommonName, "Plant authority");
        let certificate = parameters.self_signed(&key).expect("a certificate");
        let directory = tempfile::tempdir().expect("a directory");
        std::fs::write(directory.path().join("ca.pem"), certificate.pem()).expect("written");
        Self { certificate, issuer: Issuer::new(parameters, key), directory }
    }

    pub(crate) fn directory(&self) -> &Path {
        self.directory.path()
    }

    /// Its certificate as PEM.
    pub(crate) fn file(&self) -> PathBuf {
        self.directory.path().join("ca.pem")
    }

    /// Its certificate as DER.
    pub(crate) fn der_file(&self) -> PathBuf {
        let file = self.directory.path().join("ca.cer");
        std::fs::write(&file, self.certificate.der()).expect("written");
        file
    }

    /// A certificate for a server or a client with this host name.
    pub(crate) fn issue(&self, name: &str) -> Issued {
        let key = KeyPair::generate().expect("a key");
        let parameters = CertificateParams::new([name.to_owned()]).expect("a name");
        let certificate = parameters.signed_by(&key, &self.issuer).expect("a certificate");
        Issued::write(self.directory.path(), name, &certificate, &key)
    }
}

impl Issued {
    /// A self-signed certificate that is also an authority, as `openssl req -x509` makes it.
    pub(crate) fn by_itself(directory: &Path, name: &str) -> Self {
        let key = KeyPair::generate().expect("a key");
        let mut parameters = CertificateParams::new([name.to_owned()]).expect("a name");
        parameters.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
        Self::write(directory, name, &parameters.self_signed(&key).expect("a certificate"), &key)
    }

    fn write(directory: &Path, name: &str, certificate: &Certificate, key: &KeyPair) -> Self {
        let file = |end: &str| directory.join(format!("{name}.{end}"));
        std::fs::write(file("pem"), certificate.pem()).expect("written");
        std::fs::write(file("key"), key.serialize_pem()).expect("written");
        Self { certificate: file("pem"), key: file("key") }
    }

    /// Its content for rustls.
    pub(crate) fn read(&self) -> (Vec<CertificateDer<'static>>, PrivateKeyDer<'static>) {
        let certificate = CertificateDer::from_pem_file(&self.certificate).expect("a certificate");
        (vec![certificate], PrivateKeyDer::from_pem_file(&self.key).expect("a key"))
    }
}
