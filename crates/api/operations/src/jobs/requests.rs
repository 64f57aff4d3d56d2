//! Requests to running jobs.

use std::time::Duration;

use fleet_core::{Error, ErrorKind};
use fleet_protocol::methods::Method;
use fleet_protocol::pb::v1;
use fleet_protocol::pb::v1::fleet_client::FleetClient;
use schemars::JsonSchema;
use serde::Deserialize;
use serde_json::Value;
use tokio::time::Instant;

use super::views::JobReply;
use crate::calls::Calls;
use crate::declaration::operations;
use crate::input::Text;
use crate::jobs::states::RequestState;
use crate::jobs::wait_ms;

operations! {
    /// Send a request to a running job in Python or TypeScript; `state` tells whether it has responded
    SEND: Sending => JobReply = "job send", FleetSendToJob, Post "/jobs/{job}/requests", send;
}

#[derive(Clone, Debug, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Sending {
    /// Id of the job, or a unique prefix.
    pub job: String,
    /// The type that the workflow passes to `job.receive`.
    #[serde(rename = "type")]
    pub type_name: String,
    /// The data of the request.
    #[serde(default)]
    pub data: Value,
    /// Send only once: a repeated request with the same key gets the same response. Also the header `Idempotency-Key`.
    #[serde(default)]
    pub idempotency_key: Text,
    /// Wait for the response. After `timeoutMs`, `state` is `pending`.
    #[serde(default)]
    pub wait: bool,
    /// Longest wait, milliseconds, at most a minute. The default is a minute.
    pub timeout_ms: Option<u64>,
}

async fn send(calls: Calls, sending: Sending) -> Result<JobReply, Error> {
    if sending.timeout_ms.is_some() && !sending.wait {
        return Err(Error::new(ErrorKind::InvalidInput, "timeoutMs: it requires `wait`"));
    }

    let given_key = Some(sending.idempotency_key.0).filter(|key| !key.is_empty());
    let mut request = v1::SendToJobRequest {
        job: sending.job,
        r#type: sending.type_name,
        data: sending.data.to_string().into_bytes(),
        idempotency_key: given_key.unwrap_or_else(|| calls.change_id().to_string()),
        wait_ms: if sending.wait { wait_ms(sending.timeout_ms) } else { 0 },
    };
    let until = Instant::now() + Duration::from_millis(u64::from(request.wait_ms));
    loop {
        let reply = calls.fleet(FleetClient::send_to_job, request.clone()).await?;
        request.wait_ms =
            u32::try_from(until.saturating_duration_since(Instant::now()).as_millis()).unwrap_or(u32::MAX);
        if reply.state != RequestState::Pending.as_str() || request.wait_ms == 0 {
            return Ok(JobReply::new(&reply, request.idempotency_key));
        }
        calls.check(Method::FleetSendToJob)?;
    }
}
