//! Refuses a node below [`FLOOR`] before a client sends it any request. Such a node would ignore the fields that it does not know,
//! and so do something else than the user asked.

use fleet_core::floors::{FLOOR, FLOOR_RELEASE};
use fleet_core::{Error, ErrorKind};
use tonic::Request;
use tonic::metadata::AsciiMetadataValue;
use tonic::transport::Channel;

use crate::pb::v1;
use crate::pb::v1::fleet_client::FleetClient;
use crate::pb::v1::maintenance_client::MaintenanceClient;
use crate::rpc::Stub;
use crate::status::error_of;

// Release 0.5.0 does not state its version, but it is the first with `GetSiteTiming`.
const _: () = assert!(FLOOR == 19, "delete the call of `GetSiteTiming` from `reaches_floor`");

/// Whether the node behind `channel` has at least the version [`FLOOR`].
///
/// # Errors
/// If the node does not tell, for example because it refuses the `api_key`.
pub(super) async fn reaches_floor(channel: &Channel, api_key: Option<&AsciiMetadataValue>) -> Result<bool, Error> {
    let asked = FleetClient::over(channel.clone()).get_caller(with_key(v1::GetCallerRequest {}, api_key)).await;
    match asked.map(|caller| caller.into_inner().node_commands).map_err(|status| error_of(&status)) {
        Ok(0) => {}
        Ok(stated) => return Ok(stated >= FLOOR),
        Err(error) if error.kind == ErrorKind::Unsupported => return Ok(false),
        Err(error) => return Err(error),
    }

    let request = with_key(v1::GetSiteTimingRequest {}, api_key);
    let timing = MaintenanceClient::over(channel.clone()).get_site_timing(request).await;
    Ok(!timing.is_err_and(|status| is_unknown_method(&error_of(&status))))
}

/// Whether `error` refuses a method that the node does not know. An API key is then denied. A node that knows the method
/// denies it with a next step about roles.
fn is_unknown_method(error: &Error) -> bool {
    error.kind == ErrorKind::Unsupported || error.kind == ErrorKind::PermissionDenied && error.next_step.is_none()
}

fn with_key<Message>(message: Message, api_key: Option<&AsciiMetadataValue>) -> Request<Message> {
    let mut request = Request::new(message);
    if let Some(key) = api_key {
        request.metadata_mut().insert("authorization", key.clone());
    }
    request
}

/// The error for the node at `address`.
pub(super) fn refusal(address: &str) -> Error {
    let message = format!("the node at {address} runs a release before {FLOOR_RELEASE}");
    Error::new(ErrorKind::FailedPrecondition, message)
        .with_next_step(
        "If its site has upgraded nodes, call one of them with `--endpoint`, and upgrade this one. Otherwise use the `fleetctl` of its \
         release until you have upgraded the site.")
        .with_next_step_without_flags(
        "If its site has upgraded nodes, call one of them, and upgrade this one. Otherwise use the `fleetctl` of its \
         release until you have upgraded the site.")
}
