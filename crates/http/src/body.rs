//! Reads the body of a request within the limits of size and time.

use axum::body::{Body, Bytes, to_bytes};
use fleet_core::limits::{GRPC_MESSAGE_BYTES_MAX, HTTP_BODY_TIMEOUT};
use fleet_core::{Error, ErrorKind};

/// Reads the body of a request.
///
/// # Errors
/// `InvalidInput` if it is too large or too slow.
pub async fn read_body(body: Body) -> Result<Bytes, Error> {
    let refused = |message: String| Error::new(ErrorKind::InvalidInput, message);
    match tokio::time::timeout(HTTP_BODY_TIMEOUT, to_bytes(body, GRPC_MESSAGE_BYTES_MAX)).await {
        Ok(Ok(bytes)) => Ok(bytes),
        Ok(Err(_)) => Err(refused(format!("the body has more than {GRPC_MESSAGE_BYTES_MAX} bytes"))),
        Err(_) => Err(refused("timed out while reading the body".to_owned())),
    }
}
