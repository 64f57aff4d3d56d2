//! The content of a job's file.
//!
//! Invariant: no stored file runs in the origin of the web UI. Only PNG and JPEG images keep their media type. Browsers save
//! all other files, and may not guess their type.

use axum::body::Body;
use axum::http::{HeaderValue, header};
use axum::response::Response;
use fleet_core::Error;
use fleet_protocol::download::Download;
use fleet_protocol::methods::Method;
use fleet_protocol::pb::v1;
use fleet_protocol::pb::v1::fleet_client::FleetClient;
use futures_util::{StreamExt, stream};
use schemars::JsonSchema;
use serde::Deserialize;

use fleet_operations::Calls;
use fleet_operations::input::Text;

/// The path below the prefix.
pub(crate) const PATH: &str = "/jobs/{job}/files/{file}";
/// The media type of all files that are not images.
pub(crate) const BYTES: &str = "application/octet-stream";
/// The media types that browsers may show. They cannot contain scripts.
pub const IMAGE_TYPES: [&str; 2] = ["image/png", "image/jpeg"];

/// The parameters.
#[derive(Debug, Deserialize, JsonSchema)]
pub(crate) struct Which {
    /// Id of the job, or a unique prefix.
    job: String,
    /// Id of the file.
    file: String,
    /// Site that has the job. The default is the site of the called node.
    #[serde(default)]
    site: Text,
}

/// The file. The next part is read only after the client has received the last one. A failure after the first part breaks
/// the connection, so that the client does not take the file for complete.
pub(crate) async fn content(calls: Calls, which: Which) -> Result<Response, Error> {
    calls.admit(Method::FleetGetJobFile)?;
    let calls = if which.site.0.is_empty() { calls } else { calls.at_site(&which.site.0)? };
    let mut download = Download::new(which.job, which.file);
    let (file, first) = next_part(&calls, &mut download).await?.unwrap_or_default();
    let rest = stream::try_unfold((calls, download), |(calls, mut download)| async move {
        let part = next_part(&calls, &mut download).await?;
        Ok::<_, Error>(part.map(|(_, content)| (content, (calls, download))))
    });
    let mut response = Response::new(Body::from_stream(stream::iter([Ok(first)]).chain(rest)));
    let image_type = IMAGE_TYPES.into_iter().find(|image_type| *image_type == file.media_type);
    let disposition = disposition(if image_type.is_some() { "inline" } else { "attachment" }, &file.name);
    response.headers_mut().extend([
        (header::CONTENT_TYPE, HeaderValue::from_static(image_type.unwrap_or(BYTES))),
        (header::CONTENT_LENGTH, file.size.into()),
        (header::CONTENT_DISPOSITION, disposition),
        (header::X_CONTENT_TYPE_OPTIONS, HeaderValue::from_static("nosniff")),
        (header::CONTENT_SECURITY_POLICY, HeaderValue::from_static("sandbox; default-src 'none'")),
        (header::CACHE_CONTROL, HeaderValue::from_static("no-store")),
    ]);
    Ok(response)
}

async fn next_part(calls: &Calls, download: &mut Download) -> Result<Option<(v1::JobFile, Vec<u8>)>, Error> {
    let Some(request) = download.request() else { return Ok(None) };
    calls.check(Method::FleetGetJobFile)?;
    download.accept(calls.fleet(FleetClient::get_job_file, request).await?).map(Some)
}

/// The header with the file's name (RFC 6266). Some programs read only the name in ASCII.
fn disposition(kind: &'static str, name: &str) -> HeaderValue {
    let is_plain = |byte: u8| byte.is_ascii_alphanumeric() || b"-_.".contains(&byte);
    let plain: String = name.bytes().map(|byte| if is_plain(byte) { char::from(byte) } else { '_' }).collect();
    let encode = |byte: u8| if is_plain(byte) { char::from(byte).to_string() } else { format!("%{byte:02X}") };
    let encoded: String = name.bytes().map(encode).collect();
    HeaderValue::try_from(format!("{kind}; filename=\"{plain}\"; filename*=UTF-8''{encoded}"))
        .unwrap_or_else(|_| HeaderValue::from_static(kind))
}
