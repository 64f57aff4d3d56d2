//! A folder in S3-compatible storage. Only environment variables name the server and the credentials.
//!
//! Invariant: no error contains the address of a request, because it has the signature.

use std::io;
use std::path::Path;
use std::time::Duration;

use fleet_core::{Error, ErrorKind};
use reqwest::{Client, Method, Response, StatusCode, Url};
use rusty_s3::actions::{CreateMultipartUpload, ListObjectsV2};
use rusty_s3::{Bucket, Credentials, S3Action, UrlStyle};
use tokio::fs::File;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::time::timeout;

/// The smallest part that S3 accepts. Larger files are uploaded in parts.
const PART_BYTES_MIN: u64 = 5 * 1024 * 1024;
/// Most parts that S3 accepts.
const PARTS_MAX: u64 = 10_000;
/// Validity of a signature.
const SIGNED_FOR: Duration = Duration::from_secs(3_600);
/// Time limit for a request, and for the next bytes of a download.
const PATIENCE: Duration = Duration::from_secs(300);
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
    pub(crate) fn new(bucket: &str, path: &[String], client: Client) -> Result<Self, Error> {
        let variable = |names: &[&str]| {
            let value = |name: &&str| Some(std::env::var(name).ok()?.trim().to_owned());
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
            if let Some(token) = next {
                action.with_continuation_token(token);
            }
            let text = text(self.send(Method::GET, action.sign(SIGNED_FOR), &[]).await?).await?;
            let page = ListObjectsV2::parse_response(&text).map_err(|_| not_s3())?;
            let name = |key: &str| key.rsplit('/').next().unwrap_or_default().to_owned();
            objects.extend(page.contents.iter().map(|object| (name(&object.key), object.size.unwrap_or_default())));
            next = page.next_continuation_token;
            if next.is_none() {
                return Ok(objects);
            }
        }
    }

    pub(crate) async fn upload(&self, name: &str, file: &Path) -> Result<(), Error> {
        let (key, credentials) = (self.key(name), Some(&self.credentials));
        let mut file = File::open(file).await.map_err(local)?;
        let bytes = file.metadata().await.map_err(local)?.len();
        if bytes <= PART_BYTES_MIN {
            let url = self.bucket.put_object(credentials, &key).sign(SIGNED_FOR);
            return self.send(Method::PUT, url, &read(&mut file, bytes).await?).await.map(drop);
        }
        let url = self.bucket.create_multipart_upload(credentials, &key).sign(SIGNED_FOR);
        let text = text(self.send(Method::POST, url, &[]).await?).await?;
        let upload = CreateMultipartUpload::parse_response(&text).map_err(|_| not_s3())?;
        let uploaded = self.upload_parts(&key, upload.upload_id(), &mut file, bytes).await;
        if uploaded.is_err() {
            let url = self.bucket.abort_multipart_upload(credentials, &key, upload.upload_id()).sign(SIGNED_FOR);
            // The first error names the cause.
            let _aborted = self.send(Method::DELETE, url, &[]).await;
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
            let url = self.bucket.upload_part(credentials, key, number, upload).sign(SIGNED_FOR);
            let response = self.send(Method::PUT, url, &part).await?;
            let tag = response.headers().get("etag").and_then(|tag| tag.to_str().ok());
            tags.push(tag.ok_or_else(not_s3)?.to_owned());
        }
        let (url, body) = {
            let action =
                self.bucket.complete_multipart_upload(credentials, key, upload, tags.iter().map(String::as_str));
            (action.sign(SIGNED_FOR), action.body())
        };
        // This request can fail with the status 200.
        let text = text(self.send(Method::POST, url, body.as_bytes()).await?).await?;
        if text.contains("<CompleteMultipartUploadResult") { Ok(()) } else { Err(refusal(StatusCode::OK, &text)) }
    }

    pub(crate) async fn download(&self, name: &str, file: &Path) -> Result<(), Error> {
        let url = self.bucket.get_object(Some(&self.credentials), &self.key(name)).sign(SIGNED_FOR);
        let mut response = self.send(Method::GET, url, &[]).await?;
        let mut file = File::create(file).await.map_err(local)?;
        while let Some(bytes) = patiently(response.chunk()).await? {
            file.write_all(&bytes).await.map_err(local)?;
        }
        file.flush().await.map_err(local)
    }

    pub(crate) async fn delete(&self, name: &str) -> Result<(), Error> {
        let url = self.bucket.delete_object(Some(&self.credentials), &self.key(name)).sign(SIGNED_FOR);
        self.send(Method::DELETE, url, &[]).await.map(drop)
    }

    fn key(&self, name: &str) -> String {
        format!("{}{name}", self.prefix)
    }

    /// Sends a request, and repeats it while the server is unavailable.
    async fn send(&self, method: Method, url: Url, body: &[u8]) -> Result<Response, Error> {
        let mut delays = RETRY_DELAYS.into_iter();
        loop {
            let request = self.client.request(method.clone(), url.clone());
            let request = request.header("content-length", body.len()).body(body.to_vec());
            let error = match patiently(request.send()).await {
                Ok(response) if response.status().is_success() => return Ok(response),
                Ok(response) => refusal(response.status(), &text(response).await.unwrap_or_default()),
                Err(error) => error,
            };
            match delays.next() {
                Some(delay) if error.kind == ErrorKind::Unavailable => tokio::time::sleep(delay).await,
                _ => return Err(error),
            }
        }
    }
}

async fn patiently<T>(request: impl Future<Output = reqwest::Result<T>>) -> Result<T, Error> {
    let failed = || Error::new(ErrorKind::Unavailable, "the server does not respond");
    timeout(PATIENCE, request).await.map_err(|_| failed())?.map_err(|source| failed().with_source(source.without_url()))
}

async fn text(response: Response) -> Result<String, Error> {
    patiently(response.text()).await
}

/// The next `bytes` of `file`, or the rest.
async fn read(file: &mut File, bytes: u64) -> Result<Vec<u8>, Error> {
    let mut content = Vec::new();
    file.take(bytes).read_to_end(&mut content).await.map_err(local)?;
    Ok(content)
}

/// The error of a response. Its other elements may repeat the request, so only the code is used.
fn refusal(status: StatusCode, body: &str) -> Error {
    let code = body.split_once("<Code>").map(|(_, rest)| rest).unwrap_or_default();
    let code: String = code.chars().take_while(char::is_ascii_alphanumeric).take(64).collect();
    let kind = match status.as_u16() {
        404 => ErrorKind::NotFound,
        200 | 408 | 429 | 500.. => ErrorKind::Unavailable,
        _ => ErrorKind::FailedPrecondition,
    };
    Error::new(kind, format!("the server responded with {} {code}", status.as_u16()).trim_end())
}

fn not_s3() -> Error {
    Error::new(ErrorKind::FailedPrecondition, "the server's response is not that of S3")
}

fn local(source: io::Error) -> Error {
    Error::new(ErrorKind::Internal, "use the local copy of the archive").with_source(source)
}
