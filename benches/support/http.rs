//! HTTP/1.1 with as little work as possible, because the benches run on the measured processors.

use std::io;
use std::net::Ipv4Addr;

use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;

/// One end of a connection, on which requests and responses alternate.
pub(crate) struct Connection {
    stream: TcpStream,
    buffer: Vec<u8>,
}

impl Connection {
    pub(crate) fn of(stream: TcpStream) -> Self {
        stream.set_nodelay(true).expect("a socket supports TCP_NODELAY");
        Self { stream, buffer: Vec::with_capacity(4_096) }
    }

    /// Connects to `port` on loopback.
    pub(crate) async fn to(port: u16) -> io::Result<Self> {
        TcpStream::connect((Ipv4Addr::LOCALHOST, port)).await.map(Self::of)
    }

    pub(crate) async fn write(&mut self, message: &[u8]) -> io::Result<()> {
        self.stream.write_all(message).await
    }

    /// The next message with its head. Chunks keep their frames.
    pub(crate) async fn read(&mut self) -> io::Result<String> {
        self.buffer.clear();
        loop {
            if self.stream.read_buf(&mut self.buffer).await? == 0 {
                return Err(io::ErrorKind::UnexpectedEof.into());
            }
            let text = String::from_utf8_lossy(&self.buffer);
            if is_complete(&text) {
                return Ok(text.into_owned());
            }
        }
    }

    /// The response to a request with a JSON `body`, if its status means success.
    pub(crate) async fn request(&mut self, method: &str, path: &str, body: &str) -> Result<String, String> {
        let head = format!("host: localhost\r\ncontent-type: application/json\r\ncontent-length: {}", body.len());
        let request = format!("{method} {path} HTTP/1.1\r\n{head}\r\n\r\n{body}");
        self.write(request.as_bytes()).await.map_err(|error| error.to_string())?;
        let response = self.read().await.map_err(|error| error.to_string())?;
        if response.starts_with("HTTP/1.1 2") { Ok(response) } else { Err(response) }
    }
}

fn is_complete(message: &str) -> bool {
    let Some((head, body)) = message.split_once("\r\n\r\n") else { return false };
    let field = |wanted: &str| {
        let mut fields = head.lines().filter_map(|line| line.split_once(':'));
        fields.find(|(name, _)| name.eq_ignore_ascii_case(wanted)).map(|(_, value)| value.trim())
    };
    match field("content-length") {
        Some(length) => length.parse().is_ok_and(|length: usize| body.len() >= length),
        None => field("transfer-encoding").is_none() || message.ends_with("\r\n0\r\n\r\n"),
    }
}
