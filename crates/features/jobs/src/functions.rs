//! The built-in function that reads an upload of a form.

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use fleet_core::upload::Upload;
use fleet_core::{Error, ErrorKind};
use fleet_gateway::functions::{ARRIVES_WITHIN, FunctionCall};
use fleet_protocol::client::until_led;
use serde_json::Value;

use crate::JobService;

/// The content of the upload whose reference is the argument, in Base64.
pub(crate) async fn read_upload(service: &JobService, call: FunctionCall) -> Result<Value, Error> {
    let upload = call.arguments.as_str().and_then(Upload::parse);
    let upload = upload.ok_or_else(|| Error::new(ErrorKind::InvalidInput, "the reference is not valid"))?;

    until_led(ARRIVES_WITHIN, || call.rows()).await?;
    let content = until_led(ARRIVES_WITHIN, || service.files.read_upload(&upload, call.job)).await?;
    Ok(STANDARD.encode(content).into())
}

pub(crate) fn wording(_: &str, error: &Error) -> (String, String) {
    ("upload not readable".to_owned(), error.to_string())
}
