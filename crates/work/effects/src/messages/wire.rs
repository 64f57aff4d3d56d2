//! TCP connections to servers, with TLS if the address requires it.
//!
//! A [`Link`] sends its keep-alive by a timer. Brokers close connections that are silent, and between two effects of a
//! job nothing else is sent.

use std::sync::Arc;
use std::time::Duration;

use bytes::BytesMut;
use rustls::pki_types::ServerName;
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt, ReadHalf, WriteHalf, split};
use tokio::net::TcpStream;
use tokio::sync::Mutex;
use tokio::task::AbortHandle;
use tokio_rustls::TlsConnector;

use super::{Failure, Server};

/// Timeout for opening a connection.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(10);
/// Largest single read, bytes.
pub(super) const READ_BYTES: usize = 16 * 1024;
/// A connection has failed if nothing arrives during this number of keep-alive intervals.
const SILENT_INTERVALS_MAX: u32 = 4;

/// A connection with or without TLS.
pub(super) trait Wire: AsyncRead + AsyncWrite + Send + Sync + Unpin {}

impl<T: AsyncRead + AsyncWrite + Send + Sync + Unpin> Wire for T {}

impl Server {
    fn host(&self) -> &str {
        let host = self.url.host_str().unwrap_or_default();
        host.trim_start_matches('[').trim_end_matches(']')
    }

    /// Connects without TLS. `port` is the default port of the protocol.
    pub(super) async fn connect_plain(&self, port: u16) -> Result<TcpStream, Failure> {
        let place = (self.host(), self.url.port_or_known_default().unwrap_or(port));
        let late = |_| Failure::Broken("connecting timed out".to_owned());
        let stream = tokio::time::timeout(CONNECT_TIMEOUT, TcpStream::connect(place)).await.map_err(late)??;
        stream.set_nodelay(true)?;
        Ok(stream)
    }

    /// Continues a connection with TLS.
    pub(super) async fn secure(&self, stream: TcpStream) -> Result<Box<dyn Wire>, Failure> {
        let name = ServerName::try_from(self.host().to_owned());
        let name = name.map_err(|error| Failure::Broken(error.to_string()))?;
        let stream = TlsConnector::from(Arc::clone(&self.tls)).connect(name, stream).await?;
        Ok(Box::new(stream))
    }

    /// Connects. If the scheme is `secure_scheme`, the connection uses TLS from the first byte.
    pub(super) async fn connect(&self, secure_scheme: &str, ports: (u16, u16)) -> Result<Box<dyn Wire>, Failure> {
        let is_secure = self.url.scheme() == secure_scheme;
        let stream = self.connect_plain(if is_secure { ports.1 } else { ports.0 }).await?;
        if is_secure { self.secure(stream).await } else { Ok(Box::new(stream)) }
    }
}

/// Reads more of `wire` into `input`. Dropping the future loses nothing.
pub(super) async fn read_more(wire: &mut (impl AsyncRead + Unpin), input: &mut BytesMut) -> Result<(), Failure> {
    input.reserve(READ_BYTES);
    match wire.read_buf(input).await? {
        0 => Err(Failure::Broken("the server closed the connection".to_owned())),
        _ => Ok(()),
    }
}

/// A connection with a keep-alive.
pub(super) struct Link {
    reader: ReadHalf<Box<dyn Wire>>,
    /// Received data that is not processed yet.
    pub(super) input: BytesMut,
    writer: Arc<Mutex<Writer>>,
    /// The tokio task that sends the keep-alive.
    beating: Option<AbortHandle>,
    /// The connection has failed if nothing arrives for this time.
    silence_max: Duration,
}

struct Writer {
    wire: WriteHalf<Box<dyn Wire>>,
    /// The frame that keeps the connection alive.
    beat: &'static [u8],
    /// Number of these frames sent.
    beats: u64,
}

impl Drop for Link {
    fn drop(&mut self) {
        if let Some(beating) = &self.beating {
            beating.abort();
        }
    }
}

impl Writer {
    async fn write(&mut self, bytes: &[u8]) -> Result<(), Failure> {
        self.wire.write_all(bytes).await?;
        self.wire.flush().await?;
        Ok(())
    }

    async fn beat(&mut self) -> Result<u64, Failure> {
        self.write(self.beat).await?;
        self.beats += 1;
        Ok(self.beats)
    }
}

impl Link {
    /// A connection that is kept alive with the frame `beat`, after [`Self::keep_alive`].
    pub(super) fn new(wire: Box<dyn Wire>, beat: &'static [u8]) -> Self {
        let (reader, wire) = split(wire);
        let writer = Arc::new(Mutex::new(Writer { wire, beat, beats: 0 }));
        Self { reader, input: BytesMut::new(), writer, beating: None, silence_max: Duration::MAX }
    }

    /// Sends the keep-alive in this interval until the connection is dropped.
    pub(super) fn keep_alive(&mut self, interval: Duration) {
        let writer = Arc::clone(&self.writer);
        let beating = tokio::spawn(async move {
            loop {
                tokio::time::sleep(interval).await;
                // The reader reports a broken connection.
                if writer.lock().await.beat().await.is_err() {
                    return;
                }
            }
        });
        self.beating = Some(beating.abort_handle());
        self.silence_max = interval * SILENT_INTERVALS_MAX;
    }

    pub(super) async fn write(&self, bytes: &[u8]) -> Result<(), Failure> {
        self.writer.lock().await.write(bytes).await
    }

    /// Sends the keep-alive now. Returns how many were sent so far, so that the caller can find the response to this
    /// one.
    pub(super) async fn beat(&self) -> Result<u64, Failure> {
        self.writer.lock().await.beat().await
    }

    /// Reads more into `input`. Dropping the future loses nothing.
    pub(super) async fn read_more(&mut self) -> Result<(), Failure> {
        let silent = |_| Failure::Broken("the server stopped responding".to_owned());
        let reading = read_more(&mut self.reader, &mut self.input);
        tokio::time::timeout(self.silence_max, reading).await.map_err(silent)?
    }
}

#[cfg(test)]
pub(super) mod tests {
    use tokio::net::TcpListener;

    use super::super::Login;
    use super::*;
    use crate::http::tls::TlsClient;

    /// A server that sends `output` to the first client, and then only reads.
    pub(in super::super) async fn server_with_output(scheme: &str, output: Vec<u8>) -> Server {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let url = format!("{scheme}://{}", listener.local_addr().unwrap()).parse().unwrap();
        tokio::spawn(async move {
            let (mut stream, _) = listener.accept().await.unwrap();
            stream.write_all(&output).await.unwrap();
            let _ignored = tokio::io::copy(&mut stream, &mut tokio::io::sink()).await;
        });
        let tls = Arc::new(TlsClient::new(b"").unwrap().config(&[]));
        Server { url, tls, login: Login::Anonymous, headers: Default::default() }
    }

    #[tokio::test]
    async fn connection_is_kept_alive_while_nobody_uses_it() {
        let (client, mut server) = tokio::io::duplex(64);
        let mut link = Link::new(Box::new(client), b"PING");
        link.keep_alive(Duration::from_millis(10));
        let mut beats = [0; 12];
        let reading = server.read_exact(&mut beats);
        tokio::time::timeout(Duration::from_secs(10), reading).await.expect("it is sent").unwrap();
        assert_eq!(&beats, b"PINGPINGPING");
        // Nothing arrives from the server, so the connection has failed.
        assert!(matches!(link.read_more().await, Err(Failure::Broken(why)) if why.contains("stopped responding")));
        drop(link);
        let mut rest = Vec::new();
        let ending = server.read_to_end(&mut rest);
        tokio::time::timeout(Duration::from_secs(10), ending).await.expect("the timer ends").unwrap();
    }
}
