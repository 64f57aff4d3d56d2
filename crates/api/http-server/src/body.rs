//! Reads the body of a request within the limits of size and time.

use axum::body::{Body, Bytes};
use axum::http::StatusCode;
use fleet_core::limits::{GRPC_MESSAGE_BYTES_MAX, HTTP_BODY_TIMEOUT};
use fleet_core::{Error, ErrorKind};
use futures_util::StreamExt;

use crate::cloud_events::Refusal;

/// The source of an error whose response has the status 413.
#[derive(Debug)]
pub(crate) struct TooLarge;

impl std::fmt::Display for TooLarge {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("content too large")
    }
}

impl std::error::Error for TooLarge {}

/// Reads the body of a request.
///
/// # Errors
/// `InvalidInput` if it is too large, too slow or incomplete. The response to the first has the status 413.
pub async fn read_body(body: Body) -> Result<Bytes, Error> {
    read_at_most(body, GRPC_MESSAGE_BYTES_MAX).await.map_err(|Refusal { status, message }| {
        let error = Error::new(ErrorKind::InvalidInput, message);
        if status == StatusCode::PAYLOAD_TOO_LARGE { error.with_source(TooLarge) } else { error }
    })
}

/// The bytes of `body`, at most `bytes_max`.
pub(crate) async fn read_at_most(body: Body, bytes_max: usize) -> Result<Bytes, Refusal> {
    let refused = |status, message: String| Refusal { status, message };
    let reading = async {
        let (mut parts, mut bytes) = (body.into_data_stream(), Vec::new());
        while let Some(part) = parts.next().await {
            let part = part.map_err(|error| refused(StatusCode::BAD_REQUEST, format!("read the body: {error}")))?;
            if bytes.len() + part.len() > bytes_max {
                return Err(refused(
                    StatusCode::PAYLOAD_TOO_LARGE,
                    format!("the body has more than {bytes_max} bytes"),
                ));
            }
            bytes.extend_from_slice(&part);
        }
        Ok(bytes.into())
    };
    let read = tokio::time::timeout(HTTP_BODY_TIMEOUT, reading).await;
    read.unwrap_or_else(|_| Err(refused(StatusCode::REQUEST_TIMEOUT, "timed out while reading the body".to_owned())))
}
