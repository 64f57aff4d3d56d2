//! Exchanges commands and replies with a server, with or without TLS.

use std::io;
use std::sync::Arc;

use lettre::transport::smtp::commands::Quit;
use lettre::transport::smtp::response::Response;
use rustls::pki_types::ServerName;
use tokio::io::{AsyncBufReadExt, AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt, BufStream};
use tokio::net::TcpStream;
use tokio_rustls::TlsConnector;

use crate::{Error, Reply, Step, TlsSettings};

/// Longest reply with all its lines, bytes.
const REPLY_BYTES_MAX: u64 = 64 << 10;

trait Stream: AsyncRead + AsyncWrite + Unpin + Send {}

impl<T: AsyncRead + AsyncWrite + Unpin + Send> Stream for T {}

pub(crate) struct Connection(BufStream<Box<dyn Stream>>);

impl Connection {
    pub(crate) fn new(stream: TcpStream) -> Self {
        Self(BufStream::new(Box::new(stream)))
    }

    /// Starts TLS. It discards unread input, which must not pass for an encrypted reply.
    pub(crate) async fn encrypt(self, host: &str, settings: &Arc<TlsSettings>) -> Result<Self, Error> {
        let name = ServerName::try_from(host.to_owned()).map_err(io::Error::other)?;
        let handshake = TlsConnector::from(Arc::clone(settings)).connect(name, self.0.into_inner());
        Ok(Self(BufStream::new(Box::new(Box::pin(handshake).await?))))
    }

    /// Sends `command`, which ends with a line break, and returns the positive reply.
    pub(crate) async fn command(&mut self, step: Step, command: &str) -> Result<Response, Error> {
        self.0.write_all(command.as_bytes()).await?;
        self.0.flush().await?;
        self.reply(step).await
    }

    /// Sends the content of a message. A line that begins with a dot gets a second one, because a single dot is the end.
    pub(crate) async fn content(&mut self, content: &[u8]) -> Result<Response, Error> {
        for line in content.split_inclusive(|byte| *byte == b'\n') {
            if line.starts_with(b".") {
                self.0.write_all(b".").await?;
            }
            self.0.write_all(line).await?;
        }
        self.command(Step::Content, "\r\n.\r\n").await
    }

    /// Reads a reply. A negative one is an error, and ends the connection unless it is about one recipient.
    pub(crate) async fn reply(&mut self, step: Step) -> Result<Response, Error> {
        let (mut input, mut bytes) = ((&mut self.0).take(REPLY_BYTES_MAX), Vec::new());
        loop {
            let start = bytes.len();
            if input.read_until(b'\n', &mut bytes).await? == 0 && input.limit() > 0 {
                return Err(io::Error::new(io::ErrorKind::UnexpectedEof, "the server has closed the connection").into());
            }
            // Each line but the last has a hyphen after its code.
            if bytes.get(start + 3) != Some(&b'-') {
                break;
            }
        }
        let response: Response = String::from_utf8_lossy(&bytes).parse().map_err(|_| Error::NotSmtp)?;
        if response.is_positive() {
            return Ok(response);
        }
        if step != Step::Recipient {
            self.quit().await;
        }
        let text = response.message().collect::<Vec<_>>().join(" ");
        Err(Error::Refused(step, Reply { code: response.code().into(), text }))
    }

    /// Says goodbye. The result of the submission is known, so a slow or missing reply must not change it.
    pub(crate) async fn quit(&mut self) {
        if self.0.write_all(Quit.to_string().as_bytes()).await.is_ok() {
            drop(self.0.shutdown().await);
        }
    }
}
