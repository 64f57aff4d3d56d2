//! Circuit breakers for services, and for the hosts that workflows call.

use fleet_core::Error;
use fleet_protocol::pb::v1;
use fleet_protocol::pb::v1::services_client::ServicesClient;
use schemars::JsonSchema;
use serde::Deserialize;

use super::views::{Breaker, Breakers};
use crate::Nothing;
use crate::calls::Calls;
use crate::declaration::operations;

operations! {
    /// List the circuit breakers
    LIST: Nothing => Breakers = "breaker list", ServicesListBreakers, Get "/breakers", list;
    /// Let a circuit breaker open by itself after failures in a row
    SET: Automatic => Breaker = "breaker set", ServicesSetBreaker, Post "/breakers/set", set;
    /// Open a circuit breaker, so that requests are refused at once
    OPEN: Target => Breaker = "breaker open", ServicesSetBreaker, Post "/breakers/open", |calls, target| change(calls, request(target, "open"));
    /// Close a circuit breaker, so that requests pass again
    CLOSE: Target => Breaker = "breaker close", ServicesSetBreaker, Post "/breakers/close", |calls, target| change(calls, request(target, "close"));
    /// Delete a circuit breaker
    DELETE: Target => Breaker = "breaker delete", ServicesSetBreaker, Post "/breakers/delete", |calls, target| change(calls, request(target, "delete"));
}

async fn list(calls: Calls, _: Nothing) -> Result<Breakers, Error> {
    let found = calls.fleet(ServicesClient::list_breakers, v1::ListBreakersRequest::default()).await?;
    Ok(Breakers { breakers: found.breakers.iter().map(Breaker::from).collect() })
}

#[derive(Deserialize, JsonSchema)]
pub struct Target {
    /// A service, or `*` for all services. Give either this or a host.
    pub service: Option<String>,
    /// `HOST` or `HOST:PORT` that workflows call with HTTP.
    pub host: Option<String>,
}

fn request(Target { service, host }: Target, action: &str) -> v1::SetBreakerRequest {
    let (service, host, action) = (service.unwrap_or_default(), host.unwrap_or_default(), action.to_owned());
    v1::SetBreakerRequest { service, host, action, ..v1::SetBreakerRequest::default() }
}

async fn change(calls: Calls, request: v1::SetBreakerRequest) -> Result<Breaker, Error> {
    Ok(Breaker::from(&calls.fleet(ServicesClient::set_breaker, request).await?))
}

#[derive(Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Automatic {
    #[serde(flatten)]
    pub target: Target,
    /// The failures in a row that open it. The default is 5.
    pub failures: Option<u32>,
    /// The time from then until one request may try again, milliseconds. The default is 30 s.
    pub open_ms: Option<u64>,
}

async fn set(calls: Calls, Automatic { target, failures, open_ms }: Automatic) -> Result<Breaker, Error> {
    change(calls, v1::SetBreakerRequest { failures, open_ms, ..request(target, "set") }).await
}
