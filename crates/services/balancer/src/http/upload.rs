//! The body of a request. A client that sends `Expect: 100-continue` is told to continue when its body is first read. So that
//! read waits until the replica has asked for the body (RFC 9110, section 10.1.1).

use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, ready};
use std::time::Duration;

use bytes::Bytes;
use hyper::body::{Body, Frame, Incoming, SizeHint};
use hyper::header::EXPECT;
use hyper::{Request, StatusCode};
use tokio::sync::Notify;

/// The wait for a replica that ignores the expectation.
const CONTINUE_WITHIN: Duration = Duration::from_secs(1);

/// A body on its way to a replica.
pub(crate) struct Upload {
    body: Incoming,
    /// Completes when the body may be read.
    permission: Option<Pin<Box<dyn Future<Output = ()> + Send + Sync>>>,
}

impl Upload {
    /// `request` with such a body.
    pub(super) fn of(request: Request<Incoming>) -> Request<Self> {
        let mut request = request.map(|body| Self { body, permission: None });
        if !request.headers().get(EXPECT).is_some_and(|value| value.as_bytes().eq_ignore_ascii_case(b"100-continue")) {
            return request;
        }

        let asked = Arc::new(Notify::new());
        let awaited = Arc::clone(&asked);
        hyper::ext::on_informational(&mut request, move |response| {
            if response.status() == StatusCode::CONTINUE {
                asked.notify_one();
            }
        });
        let permission =
            async move { tokio::time::timeout(CONTINUE_WITHIN, awaited.notified()).await.unwrap_or_default() };
        request.body_mut().permission = Some(Box::pin(permission));
        request
    }
}

impl Body for Upload {
    type Data = Bytes;
    type Error = hyper::Error;

    fn poll_frame(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Option<hyper::Result<Frame<Bytes>>>> {
        if let Some(permission) = &mut self.permission {
            ready!(permission.as_mut().poll(context));
            self.permission = None;
        }
        Pin::new(&mut self.body).poll_frame(context)
    }

    fn is_end_stream(&self) -> bool {
        self.body.is_end_stream()
    }

    fn size_hint(&self) -> SizeHint {
        self.body.size_hint()
    }
}
