//! Raw HTTP, TCP, TLS and gRPC, without the checks of the real clients.

use std::net::SocketAddr;
use std::time::Duration;

use bytes::Bytes;
use fleet_core::{Error, ErrorKind};
use fleet_protocol::connect::{Connector, Established, NodeStream};
use fleet_protocol::status::error_of;
use fleet_protocol::tls::{ALPN_HTTP, CertificateCell, ClientTls};
use http_body_util::{BodyExt, Full};
use rustls_pki_types::pem::PemObject;
use rustls_pki_types::{CertificateDer, PrivateKeyDer};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;
use tonic::Status;
use tonic::body::Body;
use tonic::client::GrpcService;
use tonic::codegen::http::Request;
use tonic::transport::Channel;

/// Time limit for a node to respond or to close the connection: longer than a handshake may take.
pub(crate) const RESPONSE_BOUND: Duration = Duration::from_secs(15);
/// Most bytes of a response that are read.
const RESPONSE_BYTES_MAX: u64 = 4 << 20;
/// The content type of gRPC requests.
pub(crate) const GRPC: &str = "application/grpc";

/// Sends `sent` to `port` and returns everything received until the node closes the connection; an error if it stays
/// open.
pub(crate) async fn tcp(port: u16, sent: &[u8]) -> Result<Vec<u8>, String> {
    tcp_at(SocketAddr::from(([127, 0, 0, 1], port)), sent).await
}

/// Like [`tcp`], at `address`.
pub(crate) async fn tcp_at(address: SocketAddr, sent: &[u8]) -> Result<Vec<u8>, String> {
    let exchange = async {
        let mut stream = TcpStream::connect(address).await.map_err(|error| error.to_string())?;
        // A node may close the connection before it has read everything; the bytes received until then count.
        let _ = stream.write_all(sent).await;
        let mut response = Vec::new();
        let _ = stream.take(RESPONSE_BYTES_MAX).read_to_end(&mut response).await;
        Ok(response)
    };
    tokio::time::timeout(RESPONSE_BOUND, exchange).await.map_err(|_| "the connection stays open".to_owned())?
}

/// Status and body of `GET path` on the HTTP port.
pub(crate) async fn http_get(port: u16, path: &str) -> Result<(u16, String), String> {
    http_get_at(SocketAddr::from(([127, 0, 0, 1], port)), path).await
}

/// Like [`http_get`], at `address`.
pub(crate) async fn http_get_at(address: SocketAddr, path: &str) -> Result<(u16, String), String> {
    let request = format!("GET {path} HTTP/1.1\r\nHost: node\r\nConnection: close\r\n\r\n");
    http_response(&tcp_at(address, request.as_bytes()).await?)
}

/// An HTTP/1.1 request after which the connection closes. Its host is `node`, unless `headers` has one.
pub(crate) fn http_request(method: &str, path: &str, headers: &[(&str, &str)], body: &[u8]) -> Vec<u8> {
    let host = if has_host(headers) { "" } else { "Host: node\r\n" };
    let mut head = format!("{method} {path} HTTP/1.1\r\n{host}Connection: close\r\n");
    for (name, value) in headers {
        head.push_str(&format!("{name}: {value}\r\n"));
    }
    head.push_str(&format!("Content-Length: {}\r\n\r\n", body.len()));
    [head.as_bytes(), body].concat()
}

/// The same as a program on this machine sends it. Webhooks and the API refuse other hosts.
pub(crate) fn local_request(method: &str, path: &str, headers: &[(&str, &str)], body: &str) -> Vec<u8> {
    let host: &[(&str, &str)] = if has_host(headers) { &[] } else { &[("Host", "127.0.0.1")] };
    http_request(method, path, &[host, headers].concat(), body.as_bytes())
}

fn has_host(headers: &[(&str, &str)]) -> bool {
    headers.iter().any(|(name, _)| *name == "Host")
}

/// Status and body of an HTTP/1.1 response.
pub(crate) fn http_response(response: &[u8]) -> Result<(u16, String), String> {
    let response = String::from_utf8_lossy(response).into_owned();
    let (head, body) = response.split_once("\r\n\r\n").ok_or_else(|| format!("no response: {response}"))?;
    Ok((http_status(head).ok_or_else(|| head.to_owned())?, body.to_owned()))
}

/// Sends an HTTP request to the TLS port at `address` and returns status and body.
pub(crate) async fn http_over_tls(tls: &ClientTls, address: &str, request: &[u8]) -> Result<(u16, String), String> {
    let exchange = async {
        let mut stream = tls_stream(tls, ALPN_HTTP, address).await.map_err(|error| error.to_string())?;
        // A node may respond before it has read everything.
        let _ = stream.write_all(request).await;
        let mut response = Vec::new();
        let _ = stream.take(RESPONSE_BYTES_MAX).read_to_end(&mut response).await;
        http_response(&response)
    };
    tokio::time::timeout(RESPONSE_BOUND, exchange).await.map_err(|_| "the connection stays open".to_owned())?
}

/// The status in the first line of an HTTP/1.1 response.
pub(crate) fn http_status(response: &str) -> Option<u16> {
    response.strip_prefix("HTTP/1.1 ")?.split(' ').next()?.trim().parse().ok()
}

/// The sum of the counter whose line in `/metrics` begins with `name`.
pub(crate) async fn metric(port: u16, name: &str) -> Result<f64, String> {
    metric_at(SocketAddr::from(([127, 0, 0, 1], port)), name).await
}

/// Like [`metric`], at `address`.
pub(crate) async fn metric_at(address: SocketAddr, name: &str) -> Result<f64, String> {
    let (_, text) = http_get_at(address, "/metrics").await?;
    Ok(text
        .lines()
        .filter(|line| line.starts_with(name))
        .filter_map(|line| line.rsplit(' ').next()?.parse().ok())
        .fold(0.0, |sum, value: f64| sum + value))
}

/// A TLS stream to `address` under `tls` with the protocol `alpn`.
pub(crate) async fn tls_stream(tls: &ClientTls, alpn: &[u8], address: &str) -> Result<NodeStream, Error> {
    Connector::new(tls.clone(), alpn, Established::Handshake)?.with_timeout(RESPONSE_BOUND).dial(address).await
}

/// A gRPC channel to `address` under `tls` with the protocol `alpn`.
pub(crate) async fn channel(tls: &ClientTls, alpn: &[u8], address: &str) -> Result<Channel, Error> {
    Connector::new(tls.clone(), alpn, Established::FirstByte)?.channel(address).await
}

/// `message` in a gRPC frame.
pub(crate) fn frame(message: &[u8]) -> Vec<u8> {
    let length = u32::try_from(message.len()).expect("a message fits a frame");
    [&[0], length.to_be_bytes().as_slice(), message].concat()
}

/// Posts `body` to `path` as `content_type` and returns the error of the response, if any.
pub(crate) async fn post(channel: &Channel, path: &str, content_type: &str, body: Vec<u8>) -> Result<(), Error> {
    let exchange = async {
        let mut channel = channel.clone();
        std::future::poll_fn(|context| channel.poll_ready(context)).await.map_err(unreachable)?;
        let request = Request::post(format!("http://node{path}"))
            .header("content-type", content_type)
            .header("te", "trailers")
            .body(Body::new(Full::new(Bytes::from(body))))
            .map_err(|error| Error::new(ErrorKind::InvalidInput, error.to_string()))?;
        let (head, body) = channel.call(request).await.map_err(unreachable)?.into_parts();
        if let Some(status) = Status::from_header_map(&head.headers) {
            return outcome(&status);
        }
        if !head.status.is_success() {
            return Err(Error::new(ErrorKind::InvalidInput, format!("HTTP {}", head.status)));
        }
        let body = body.collect().await.map_err(|status| error_of(&status))?;
        match body.trailers().and_then(Status::from_header_map) {
            Some(status) => outcome(&status),
            None => Err(Error::new(ErrorKind::Internal, "the response has no status")),
        }
    };
    let late = || Error::new(ErrorKind::DeadlineExceeded, "no response in time");
    tokio::time::timeout(RESPONSE_BOUND, exchange).await.map_err(|_| late())?
}

fn outcome(status: &Status) -> Result<(), Error> {
    if status.code() == tonic::Code::Ok { Ok(()) } else { Err(error_of(status)) }
}

fn unreachable(source: impl std::error::Error + Send + Sync + 'static) -> Error {
    Error::new(ErrorKind::Unavailable, "call the node").with_source(source)
}

/// The certificate and key of the node with the data directory `directory`.
pub(crate) fn certificate_of_node(directory: &std::path::Path) -> CertificateCell {
    let text = std::fs::read(directory.join("node.pem")).expect("a node keeps its key");
    let key = PrivateKeyDer::from_pem_slice(&text).expect("it begins with its key");
    let chain = CertificateDer::pem_slice_iter(&text).collect::<Result<_, _>>().expect("certificates follow");
    CertificateCell::new(chain, key).expect("they belong together")
}
