//! A signed request to an S3 server, and one attempt to send it.

use std::time::Duration;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use fleet_core::{Error, ErrorKind};
use md5::{Digest, Md5};
use reqwest::{Client, Method, Response, Url};
use rusty_s3::S3Action;
use tokio::time::timeout;

use super::response::refusal;

/// Validity of a signature.
const SIGNED_FOR: Duration = Duration::from_secs(3_600);
/// Time limit for a request, and for the next bytes of a download.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(300);
const CHECKSUM_HEADER: &str = "content-md5";

/// It has no `Debug`, because its address contains the signature.
pub(super) struct Request {
    method: Method,
    url: Url,
    body: Vec<u8>,
    checksum: Option<String>,
}

impl Request {
    pub(super) fn new<'a>(method: Method, action: impl S3Action<'a>) -> Self {
        Self { method, url: action.sign(SIGNED_FOR), body: Vec::new(), checksum: None }
    }

    /// Stores an object or a part. A bucket with Object Lock requires a checksum, and MD5 is the one that all servers know.
    pub(super) fn put<'a>(mut action: impl S3Action<'a>, body: Vec<u8>) -> Self {
        let checksum = STANDARD.encode(Md5::digest(&body));
        action.headers_mut().insert(CHECKSUM_HEADER, checksum.clone());
        Self { body, checksum: Some(checksum), ..Self::new(Method::PUT, action) }
    }

    pub(super) fn with_body(self, body: Vec<u8>) -> Self {
        Self { body, ..self }
    }

    /// The response, if its status is a success.
    pub(super) async fn send(&self, client: &Client) -> Result<Response, Error> {
        let mut request = client.request(self.method.clone(), self.url.clone());
        if let Some(checksum) = &self.checksum {
            request = request.header(CHECKSUM_HEADER, checksum);
        }
        let request = request.header("content-length", self.body.len()).body(self.body.clone());
        let response = with_timeout(request.send()).await?;
        if response.status().is_success() {
            return Ok(response);
        }
        Err(refusal(response.status(), &with_timeout(response.text()).await.unwrap_or_default()))
    }
}

/// One step of an exchange, within its time limit.
pub(super) async fn with_timeout<T>(step: impl Future<Output = reqwest::Result<T>>) -> Result<T, Error> {
    let result = timeout(REQUEST_TIMEOUT, step).await.map_err(|_| unresponsive())?;
    result.map_err(|source| unresponsive().with_source(source.without_url()))
}

pub(super) fn unresponsive() -> Error {
    Error::new(ErrorKind::Unavailable, "the server does not respond")
}
