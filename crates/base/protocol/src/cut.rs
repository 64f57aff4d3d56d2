//! A byte stream that a future can close, for example after a revocation or at shutdown.
//!
//! Invariant: after that, no more bytes are read or written.

use std::future::Future;
use std::io;
use std::pin::Pin;
use std::task::{Context, Poll};

use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tonic::transport::server::Connected;

/// A stream and the future that closes it. The future returns the error message for later reads and writes.
pub struct CutStream<S, Peer = ()> {
    stream: S,
    /// What a server knows about the other end.
    peer: Peer,
    end: Option<Pin<Box<dyn Future<Output = &'static str> + Send>>>,
    reason: &'static str,
}

impl<S, Peer> CutStream<S, Peer> {
    /// The `stream` to `peer`, which closes when `end` completes.
    pub fn new(stream: S, peer: Peer, end: impl Future<Output = &'static str> + Send + 'static) -> Self {
        Self { stream, peer, end: Some(Box::pin(end)), reason: "" }
    }

    /// The wrapped stream.
    pub fn get_ref(&self) -> &S {
        &self.stream
    }

    fn check(&mut self, context: &mut Context<'_>) -> io::Result<()> {
        if let Some(end) = &mut self.end
            && let Poll::Ready(reason) = end.as_mut().poll(context)
        {
            self.reason = reason;
            self.end = None;
        }
        if self.end.is_none() { Err(io::Error::new(io::ErrorKind::ConnectionAborted, self.reason)) } else { Ok(()) }
    }
}

impl<S, Peer: Connected> Connected for CutStream<S, Peer> {
    type ConnectInfo = Peer::ConnectInfo;

    fn connect_info(&self) -> Peer::ConnectInfo {
        self.peer.connect_info()
    }
}

impl<S: AsyncRead + Unpin, Peer: Unpin> AsyncRead for CutStream<S, Peer> {
    fn poll_read(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        self.check(context)?;
        Pin::new(&mut self.stream).poll_read(context, buffer)
    }
}

impl<S: AsyncWrite + Unpin, Peer: Unpin> AsyncWrite for CutStream<S, Peer> {
    fn poll_write(mut self: Pin<&mut Self>, context: &mut Context<'_>, bytes: &[u8]) -> Poll<io::Result<usize>> {
        if self.end.is_none() {
            return Poll::Ready(Err(io::Error::new(io::ErrorKind::ConnectionAborted, self.reason)));
        }
        Pin::new(&mut self.stream).poll_write(context, bytes)
    }

    fn poll_flush(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_flush(context)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_shutdown(context)
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        slices: &[io::IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        if self.end.is_none() {
            return Poll::Ready(Err(io::Error::new(io::ErrorKind::ConnectionAborted, self.reason)));
        }
        Pin::new(&mut self.stream).poll_write_vectored(context, slices)
    }

    fn is_write_vectored(&self) -> bool {
        self.stream.is_write_vectored()
    }
}

impl<S: std::fmt::Debug, Peer> std::fmt::Debug for CutStream<S, Peer> {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("CutStream").field("stream", &self.stream).field("cut", &self.end.is_none()).finish()
    }
}

#[cfg(test)]
mod tests {
    use tokio::io::{AsyncReadExt, AsyncWriteExt};
    use tokio::sync::oneshot;

    use super::*;

    #[tokio::test]
    async fn closing_the_stream_ends_a_pending_read() {
        let (near, mut far) = tokio::io::duplex(64);
        let (cut, end) = oneshot::channel::<()>();
        let mut stream = CutStream::new(near, (), async move {
            let _ = end.await;
            "the peer was removed"
        });
        far.write_all(b"a").await.unwrap();
        assert_eq!(stream.read_u8().await.unwrap(), b'a');
        let reading = tokio::spawn(async move {
            let refusal = stream.read_u8().await.unwrap_err();
            (refusal, stream.write_all(b"x").await.unwrap_err())
        });
        cut.send(()).unwrap();
        let (read, written) = reading.await.unwrap();
        assert_eq!(read.kind(), io::ErrorKind::ConnectionAborted);
        assert_eq!(written.to_string(), "the peer was removed");
    }
}
