//! A folder in S3-compatible storage. Only environment variables name the server and the credentials.
//!
//! Invariant: no error contains the address of a request, because it has the signature.

mod request;
mod response;

use std::io;
use std::path::Path;
use std::time::Duration;

use fleet_core::{Error, ErrorKind};
use reqwest::{Client, Method, Url};
use rusty_s3::{Bucket, Credentials, UrlStyle};
use tokio::fs::File;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::time::{sleep, timeout};

use self::request::{Request, unresponsive, with_timeout};
use crate::storage::Variables;

/// The smallest part that S3 accepts. Larger files are uploaded in parts.
const PART_BYTES_MIN: u64 = 5 * 1024 * 1024;
/// Most parts that S3 accepts.
const PARTS_MAX: u64 = 10_000;
/// Time between two checks whether the server still responds, while a request is open.
const PROBE_EVERY: Duration = Duration::from_secs(10);
/// Time limit for such a check.
const PROBE_TIME: Duration = Duration::from_secs(30);
/// Time limit for discarding the parts of a failed upload.
const ABORT_TIME: Duration = Duration::from_secs(10);
/// The delays before a request is repeated.
const RETRY_DELAYS: [Duration; 3] = [Duration::from_millis(200), Duration::from_secs(1), Duration::from_secs(4)];

/// The objects below a prefix.
pub(crate) struct Folder {
    bucket: Bucket,
    /// Empty, or with a final slash.
    prefix: String,
    credentials: Credentials,
    client: Client,
}

impl Folder {
    pub(crate) fn new(bucket: &str, path: &[String], client: Client, variables: Variables<'_>) -> Result<Self, Error> {
        let variable = |names: &[&str]| {
            let value = |name: &&str| Some(variables(name)?.trim().to_owned());
            names.iter().filter_map(value).find(|value| !value.is_empty())
        };
        let wrong = |problem: &str| {
            Error::new(ErrorKind::FailedPrecondition, format!("use bucket {bucket}: {problem}"))
                .with_next_step("Set the AWS_* variables for the program that uses the place: fleetctl or fleetd.")
        };
        let credentials =
            match ["AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY", "AWS_SESSION_TOKEN"].map(|name| variable(&[name])) {
                [Some(key), Some(secret), Some(token)] => Credentials::new_with_token(key, secret, token),
                [Some(key), Some(secret), None] => Credentials::new(key, secret),
                _ => return Err(wrong("AWS_ACCESS_KEY_ID or AWS_SECRET_ACCESS_KEY is not set")),
            };
        let region = variable(&["AWS_REGION", "AWS_DEFAULT_REGION"]).unwrap_or_else(|| "us-east-1".to_owned());
        let endpoint = variable(&["AWS_ENDPOINT_URL_S3", "AWS_ENDPOINT_URL"]);
        // The certificates of AWS do not cover host names of buckets with dots.
        let style = if endpoint.is_some() || bucket.contains('.') { UrlStyle::Path } else { UrlStyle::VirtualHost };
        let endpoint = endpoint.unwrap_or_else(|| format!("https://s3.{region}.amazonaws.com"));
        let opened = Url::parse(&endpoint).ok().and_then(|url| Bucket::new(url, style, bucket.to_owned(), region).ok());
        let bucket = opened.ok_or_else(|| wrong("AWS_ENDPOINT_URL is not an address such as https://HOST:PORT"))?;
        Ok(Self { bucket, prefix: path.iter().map(|segment| format!("{segment}/")).collect(), credentials, client })
    }

    /// The names and sizes of its objects.
    pub(crate) async fn list(&self) -> Result<Vec<(String, u64)>, Error> {
        let (mut objects, mut next) = (Vec::new(), None::<String>);
        loop {
            let mut action = self.bucket.list_objects_v2(Some(&self.credentials));
            action.with_prefix(self.prefix.as_str());
            action.with_delimiter("/");
            if let Some(token) = next.clone() {
                action.with_continuation_token(token);
            }
            let page = self.exchange(&Request::new(Method::GET, action), response::page).await?;
            objects.extend(page.objects);
            match page.next {
                None => return Ok(objects),
                token if token == next => return Err(response::endless_listing()),
                token => next = token,
            }
        }
    }

    pub(crate) async fn upload(&self, name: &str, file: &Path) -> Result<(), Error> {
        let (key, credentials) = (self.key(name), Some(&self.credentials));
        let mut file = File::open(file).await.map_err(local)?;
        let bytes = file.metadata().await.map_err(local)?.len();
        if bytes <= PART_BYTES_MIN {
            let content = read(&mut file, bytes).await?;
            let request = Request::put(self.bucket.put_object(credentials, &key), content);
            return self.persistently(|| request.send(&self.client)).await.map(drop);
        }
        let request = Request::new(Method::POST, self.bucket.create_multipart_upload(credentials, &key));
        let upload = self.exchange(&request, response::upload_id).await?;
        let uploaded = self.upload_parts(&key, &upload, &mut file, bytes).await;
        if uploaded.is_err() {
            let request = Request::new(Method::DELETE, self.bucket.abort_multipart_upload(credentials, &key, &upload));
            // The first error names the cause.
            let _aborted = timeout(ABORT_TIME, self.persistently(|| request.send(&self.client))).await;
        }
        uploaded
    }

    async fn upload_parts(&self, key: &str, upload: &str, file: &mut File, bytes: u64) -> Result<(), Error> {
        let (credentials, mut tags) = (Some(&self.credentials), Vec::new());
        for number in 1..=u16::MAX {
            let part = read(file, PART_BYTES_MIN.max(bytes.div_ceil(PARTS_MAX))).await?;
            if part.is_empty() {
                break;
            }
            let request = Request::put(self.bucket.upload_part(credentials, key, number, upload), part);
            let stored = self.persistently(|| request.send(&self.client)).await?;
            let tag = stored.headers().get("etag").and_then(|tag| tag.to_str().ok());
            tags.push(tag.ok_or_else(response::not_s3)?.to_owned());
        }
        let request = {
            let action =
                self.bucket.complete_multipart_upload(credentials, key, upload, tags.iter().map(String::as_str));
            let body = action.clone().body().map_err(|_| response::not_s3())?;
            Request::new(Method::POST, action).with_body(body.into_bytes())
        };
        self.exchange(&request, response::completion).await
    }

    pub(crate) async fn download(&self, name: &str, file: &Path) -> Result<(), Error> {
        let key = self.key(name);
        let request = Request::new(Method::GET, self.bucket.get_object(Some(&self.credentials), &key));
        self.persistently(|| async {
            let mut response = request.send(&self.client).await?;
            let mut file = File::create(file).await.map_err(local)?;
            while let Some(bytes) = with_timeout(response.chunk()).await? {
                file.write_all(&bytes).await.map_err(local)?;
            }
            file.flush().await.map_err(local)
        })
        .await
    }

    pub(crate) async fn delete(&self, name: &str) -> Result<(), Error> {
        let key = self.key(name);
        let request = Request::new(Method::DELETE, self.bucket.delete_object(Some(&self.credentials), &key));
        match self.persistently(|| request.send(&self.client)).await {
            // Unlike AWS, Google reports a missing object. An attempt whose response was lost may have deleted it.
            Err(error) if error.kind == ErrorKind::NotFound => Ok(()),
            result => result.map(drop),
        }
    }

    fn key(&self, name: &str) -> String {
        format!("{}{name}", self.prefix)
    }

    /// Sends a request whose response is a document.
    async fn exchange<T>(&self, request: &Request, parse: fn(&str) -> Result<T, Error>) -> Result<T, Error> {
        self.persistently(|| async { parse(&with_timeout(request.send(&self.client).await?.text()).await?) }).await
    }

    /// Repeats `attempt` after failures that may pass, unless the server is silent.
    async fn persistently<T, F>(&self, attempt: impl Fn() -> F) -> Result<T, Error>
    where
        F: Future<Output = Result<T, Error>>,
    {
        let attempts = async {
            for delay in RETRY_DELAYS {
                match attempt().await {
                    Err(error) if error.kind == ErrorKind::Unavailable => sleep(delay).await,
                    result => return result,
                }
            }
            attempt().await
        };
        tokio::select! {
            result = Box::pin(attempts) => result,
            error = Box::pin(self.silence()) => Err(error),
        }
    }

    /// Ends when the server is silent. A slow transfer may take minutes, so only a second request can tell it from an outage.
    async fn silence(&self) -> Error {
        loop {
            sleep(PROBE_EVERY).await;
            let probe = async |delay: Duration| {
                sleep(delay).await;
                let request = Request::new(Method::HEAD, self.bucket.head_bucket(Some(&self.credentials)));
                // A refusal is a response too.
                drop(request.send(&self.client).await);
            };
            // One stalled connection is no outage, so a second request follows on another.
            tokio::select! {
                () = probe(Duration::ZERO) => {}
                () = probe(PROBE_TIME / 2) => {}
                () = sleep(PROBE_TIME) => return unresponsive(),
            }
        }
    }
}

/// The next `bytes` of `file`, or the rest.
async fn read(file: &mut File, bytes: u64) -> Result<Vec<u8>, Error> {
    let mut content = Vec::new();
    file.take(bytes).read_to_end(&mut content).await.map_err(local)?;
    Ok(content)
}

fn local(source: io::Error) -> Error {
    Error::new(ErrorKind::Internal, "use the local copy of the archive").with_source(source)
}
