//! A TLS server and an HTTP proxy on loopback. Both stop with the test's runtime.

use std::convert::Infallible;
use std::net::SocketAddr;
use std::sync::{Arc, Mutex};

use hyper::server::conn::http1;
use hyper::service::service_fn;
use hyper::{Request, Response, header};
use hyper_util::rt::TokioIo;
use rustls::pki_types::CertificateDer;
use rustls::server::WebPkiClientVerifier;
use rustls::{RootCertStore, ServerConfig};
use serde_json::json;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::mpsc;
use tokio_rustls::TlsAcceptor;

use super::authority::{Authority, Issued};

/// An HTTPS server that responds with an object to every request.
pub(crate) struct TlsServer {
    pub(crate) address: SocketAddr,
    /// The certificate of the client of each connection.
    pub(crate) clients: mpsc::Receiver<Option<CertificateDer<'static>>>,
}

impl TlsServer {
    /// With `required`, clients need a certificate of this authority.
    pub(crate) async fn start(issued: &Issued, required: Option<&Authority>) -> Self {
        let provider = Arc::new(rustls::crypto::aws_lc_rs::default_provider());
        let builder = ServerConfig::builder_with_provider(provider.clone());
        let builder = builder.with_safe_default_protocol_versions().expect("protocol versions");
        let builder = match required {
            None => builder.with_no_client_auth(),
            Some(authority) => {
                let mut roots = RootCertStore::empty();
                roots.add(std::fs::read(authority.der_file()).expect("a file").into()).expect("an authority");
                let verifier = WebPkiClientVerifier::builder_with_provider(Arc::new(roots), provider).build();
                builder.with_client_cert_verifier(verifier.expect("a verifier"))
            }
        };
        let (chain, key) = issued.read();
        let mut config = builder.with_single_cert(chain, key).expect("a certificate with its key");
        config.alpn_protocols = vec![b"http/1.1".to_vec(), b"h2".to_vec()];
        let acceptor = TlsAcceptor::from(Arc::new(config));
        let listener = TcpListener::bind("127.0.0.1:0").await.expect("a port");
        let address = listener.local_addr().expect("an address");
        let (seen, clients) = mpsc::channel(64);
        tokio::spawn(async move {
            while let Ok((stream, _)) = listener.accept().await {
                let Ok(stream) = acceptor.accept(stream).await else { continue };
                let certificate = stream.get_ref().1.peer_certificates().map(|chain| chain[0].clone().into_owned());
                let _test_ended = seen.try_send(certificate);
                let body = json!({"access_token": "t0k3n"}).to_string();
                let service = service_fn(move |_: Request<_>| {
                    let response = Response::builder().header(header::CONTENT_TYPE, "application/json");
                    std::future::ready(Ok::<_, Infallible>(response.body(body.clone()).expect("a response")))
                });
                tokio::spawn(http1::Builder::new().serve_connection(TokioIo::new(stream), service));
            }
        });
        Self { address, clients }
    }

    pub(crate) fn uri(&self, scheme: &str) -> String {
        format!("{scheme}://localhost:{}/", self.address.port())
    }
}

/// A proxy with the user `ada` and the password `hunter/3`. It is also the server for all `http` addresses.
pub(crate) struct HttpProxy {
    pub(crate) address: SocketAddr,
    /// The request lines of the accepted requests.
    log: Arc<Mutex<Vec<String>>>,
}

impl HttpProxy {
    /// `tls_server` is the server behind all `https` addresses. `/redirect` leads to `redirect`.
    pub(crate) async fn start(tls_server: SocketAddr, redirect: String) -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").await.expect("a port");
        let address = listener.local_addr().expect("an address");
        let log = Arc::new(Mutex::new(Vec::new()));
        let seen = log.clone();
        tokio::spawn(async move {
            while let Ok((stream, _)) = listener.accept().await {
                tokio::spawn(relay(stream, tls_server, redirect.clone(), seen.clone()));
            }
        });
        Self { address, log }
    }

    pub(crate) fn uri(&self, password: &str) -> String {
        format!("http://ada:{password}@localhost:{}", self.address.port())
    }

    /// The requests since the last call.
    pub(crate) fn requests(&self) -> Vec<String> {
        std::mem::take(&mut *self.log.lock().expect("no panic"))
    }
}

async fn relay(mut client: TcpStream, server: SocketAddr, redirect: String, log: Arc<Mutex<Vec<String>>>) {
    let mut head = Vec::new();
    while !head.ends_with(b"\r\n\r\n") {
        let Ok(byte) = client.read_u8().await else { return };
        head.push(byte);
    }
    let head = String::from_utf8(head).expect("a request");
    let request = head.lines().next().expect("a request line").to_owned();
    // `ada:hunter/3`
    let is_allowed = head.to_ascii_lowercase().contains("proxy-authorization: basic ywrhomh1bnrlci8z\r\n");
    let response = if !is_allowed {
        "HTTP/1.1 407 Proxy Authentication Required\r\nconnection: close\r\ncontent-length: 0\r\n\r\n".to_owned()
    } else {
        log.lock().expect("no panic").push(request.clone());
        if request.starts_with("CONNECT ") {
            let mut server = TcpStream::connect(server).await.expect("the server");
            client.write_all(b"HTTP/1.1 200 OK\r\n\r\n").await.expect("sent");
            let _ended = tokio::io::copy_bidirectional(&mut client, &mut server).await;
            return;
        }
        if request.contains("/redirect ") {
            format!("HTTP/1.1 302 Found\r\nlocation: {redirect}\r\nconnection: close\r\ncontent-length: 0\r\n\r\n")
        } else {
            "HTTP/1.1 200 OK\r\ncontent-type: application/json\r\nconnection: close\r\ncontent-length: 2\r\n\r\n{}"
                .to_owned()
        }
    };
    let _gone = client.write_all(response.as_bytes()).await;
}
