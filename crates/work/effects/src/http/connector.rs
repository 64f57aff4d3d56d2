//! The requests and files of connectors. A connector sees the response also after an error status.

use std::path::Path;
use std::sync::Arc;

use base64::Engine;
use base64::engine::general_purpose::{STANDARD, STANDARD_NO_PAD};
use fleet_tool_api::{Failure, disk, media_type};
use fleet_workflow::connector::{Body, Reply, Upload};
use fleet_workflow::machine::effect::HttpRequest;
use fleet_workflow::machine::event::{ErrorObject, ProcessWarning};
use reqwest::header::{CONTENT_LENGTH, CONTENT_TYPE, HeaderValue};
use reqwest::{Method, Url};
use serde_json::{Value, json};

use super::memory::CallMemory;
use super::request::{self, Form, Prepared};
use super::transfer::{Download, blocking};
use super::{HttpClient, Purpose, response};
use crate::secrets::Mask;

/// The largest file whose content a connector reads into memory.
const CONTENT_BYTES_MAX: usize = 25 * 1024 * 1024;
/// The titles of the client's errors after which the server may have acted.
const SENT_TITLES: [&str; 5] =
    ["no response", "response broke off", "response too large", "invalid response", "result too large"];

/// The limits of a response.
pub(crate) struct Room<'a> {
    pub(crate) bytes_max: usize,
    /// The memory of the node that it waits for, if any.
    pub(crate) memory: Option<&'a Arc<CallMemory>>,
}

/// The response to a request of a connector.
pub(crate) struct Received {
    pub(crate) reply: Reply,
    /// The target of a redirect.
    pub(crate) target: Option<Url>,
    /// The body for `saveTo`, which has not yet replaced the file.
    pub(crate) download: Option<Box<Download>>,
    pub(crate) warning: Option<ProcessWarning>,
}

impl HttpClient {
    /// The response to `request` with this `body`.
    pub(crate) async fn send_for_connector(
        &self,
        key: &str,
        request: &HttpRequest,
        body: &Body,
        Room { bytes_max, memory }: Room<'_>,
        mask: &Mask,
        credential: &Mask,
    ) -> Result<Received, ErrorObject> {
        let public = request::prepare(key, request, Form::Public)?;
        let exposed = request::prepare(key, request, Form::Exposed).map_err(|_| public.unfit())?;
        let mut prepared = exposed.named_as(&public).receiving(bytes_max);
        prepared.memory = memory.cloned();
        match body {
            Body::Upload(upload) => wrap_in_form(&mut prepared, upload)?,
            // Google and S3 refuse such a request without a length.
            Body::Empty if matches!(prepared.method, Method::POST | Method::PUT | Method::PATCH) => {
                prepared.headers.insert(CONTENT_LENGTH, 0.into());
            }
            _ => {}
        }

        let marking_doubt = |error| marking_doubt(error, request);
        let (response, download) =
            self.send_without_saving(&prepared, None, Purpose::Call).await.map_err(marking_doubt)?;
        // Neither an expression nor a redirect may pass on a credential that the service repeats.
        let response = response.masked(credential);
        let status_error = response::check_status(&public, &response, false, mask).err();
        let mut value =
            json!({ "status": response.status.as_u16(), "headers": response::header_object(&response.headers) });
        let is_result = status_error.is_none() && download.is_none();
        value["content"] = match response::content(&public, &response) {
            Err(_) if !is_result => Value::Null,
            content => content.map_err(marking_doubt)?,
        };
        if let Some(download) = &download {
            value["size"] = download.size().into();
        }

        let target = prepared.redirected(&response).map(|next| next.url);
        let warning = response.warning().filter(|_| is_result);
        Ok(Received { reply: Reply { value, status_error }, target, download, warning })
    }

    /// The name, size and media type of the file at `path`, and its content if `has_content`.
    pub(crate) async fn describe_file(&self, path: &str, has_content: bool) -> Result<Value, ErrorObject> {
        let path = self.local.allowed(path, fleet_tool_api::walls::Access::Read).await?;
        let local = self.local.clone();
        let describe = move || {
            let size = disk::open(&path)?.metadata().map_err(disk::cannot("read", &path))?.len();
            let mut file = json!({ "name": disk::name(&path), "size": size, "mediaType": media_type(&path) });
            if has_content {
                file["base64"] = STANDARD.encode(disk::read(&path, CONTENT_BYTES_MAX)?).into();
            }
            Ok(file)
        };
        blocking(move || local.as_user(describe)).await
    }

    /// Stores the bytes of `base64`, which has either alphabet, and describes the file.
    pub(crate) async fn write_file(&self, path: &str, base64: String) -> Result<Value, ErrorObject> {
        let download = Download::begin(&self.local, path).await?;
        let decode = move || {
            let standard = base64.replace('-', "+").replace('_', "/").replace(['=', '\r', '\n'], "");
            STANDARD_NO_PAD
                .decode(standard)
                .map_err(|error| Failure::invalid(format!("the content is not base64: {error}")))
        };
        download.end_with(blocking(decode).await?).await?.keep().await
    }
}

/// Gives the type `lost` to an error that leaves the outcome unknown.
fn marking_doubt(mut error: ErrorObject, request: &HttpRequest) -> ErrorObject {
    let title = error.title.as_deref().unwrap_or_default();
    let is_unsaved = title == "file not transferred" && request.files.save.is_some() && request.method != "GET";
    if is_unsaved || SENT_TITLES.contains(&title) {
        error.type_uri = format!("{}lost", ErrorObject::TYPE_BASE);
    }
    error
}

/// Makes the file of `prepared` the last part of a multipart form.
fn wrap_in_form(prepared: &mut Prepared, upload: &Upload) -> Result<(), ErrorObject> {
    let boundary = uuid::Uuid::new_v4().simple().to_string();
    // As browsers do it.
    let quoted = |name: &str| name.replace('"', "%22").replace('\\', "%5C").replace('\r', "%0D").replace('\n', "%0A");
    let start = |name: &str| format!("--{boundary}\r\nContent-Disposition: form-data; name=\"{}\"", quoted(name));

    let path = Path::new(&upload.path);
    let name = quoted(&upload.name.clone().unwrap_or_else(|| disk::name(path)));
    let fields = upload.fields.iter().map(|(name, value)| format!("{}\r\n\r\n{value}\r\n", start(name)));
    let file = format!("{}; filename=\"{name}\"\r\nContent-Type: {}\r\n\r\n", start(&upload.field), media_type(path));
    prepared.around_file = [fields.chain([file]).collect::<String>().into(), format!("\r\n--{boundary}--\r\n").into()];

    let content_type = HeaderValue::try_from(format!("multipart/form-data; boundary={boundary}"));
    let content_type = content_type.map_err(|_| prepared.unfit())?;
    prepared.headers.insert(CONTENT_TYPE, content_type);
    Ok(())
}
