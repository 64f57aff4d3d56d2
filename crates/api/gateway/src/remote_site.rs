//! Clients' calls for another site than the called node's. The call is forwarded unchanged over the link to that site, and
//! its leader responds. Only calls with one message each way are forwarded, and only those that a node of another site may
//! make: a node stolen at another site must not create tokens here.
//!
//! A watch is a stream, so the called node follows the job itself, by such calls (`jobs/watch/there`).

pub(crate) mod calls;
mod guests;
pub(crate) mod message;
mod rules;
#[cfg(test)]
mod tests;

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use fleet_core::{Error, ErrorKind, SiteName};
use fleet_node::decisions::site_rules::SiteRules;
use fleet_node::ports::{SiteTopic, Sites};
use fleet_protocol::Signer;
use fleet_protocol::client::SITE_HEADER;
use fleet_protocol::methods::Method;
use fleet_protocol::pb::v1;
use fleet_protocol::rpc::Responding;
use fleet_protocol::status::status_of;
use fleet_site_access::forward::{TIMEOUT_HEADER, parse_timeout};
use fleet_trust::caller::PeerIdentity;
use fleet_trust::sender::Sender;
use prost::Message;
use tonic::body::Body;
use tonic::codegen::http::{HeaderMap, Request};

pub(crate) use calls::ClientCalls;
use message::{Call, good, named, only_message, write};
use rules::{check_floor, method_of};

/// The longest deadline of a call to another site.
const DEADLINE_MAX: Duration = Duration::from_secs(10);
/// The deadline if the client sent none. It is shorter than the client's own deadline for an attempt, so that the client
/// learns which site did not respond.
const DEADLINE_DEFAULT: Duration = Duration::from_millis(4_500);

/// Calls other sites for this site's clients. A cheap handle.
#[derive(Clone)]
pub struct OtherSites {
    sites: Arc<dyn Sites>,
    /// The client that changes name.
    sender: Option<Sender>,
}

impl OtherSites {
    /// Over the links of `sites`.
    pub fn new(sites: Arc<dyn Sites>) -> Self {
        Self { sites, sender: None }
    }

    /// The calls that make changes in the name of `sender`.
    #[must_use]
    pub fn for_sender(&self, sender: Sender) -> Self {
        Self { sites: Arc::clone(&self.sites), sender: Some(sender) }
    }

    /// Refuses a call of `method` if `site` is below the floor.
    ///
    /// # Errors
    /// `FailedPrecondition` in that case.
    pub fn check_floor(&self, site: &SiteName, method: Method) -> Result<(), Error> {
        check_floor(site, self.sites.command_version(site), method)
    }

    /// Calls `method` at `site` with `request`, and returns the response that a client of that site would get.
    ///
    /// # Errors
    /// The site's own error; `Unavailable` with the time of the last contact if there is no link.
    pub async fn ask<Asked, Answer>(
        &self,
        site: &SiteName,
        method: &'static str,
        request: &Asked,
    ) -> Result<Answer, Error>
    where
        Asked: Message,
        Answer: Message + Default,
    {
        let message = request.encode_to_vec();
        let call = Call { method: method_of(method)?, key: None, message: &message };
        let answer = self.ask_bytes(site, &call, DEADLINE_DEFAULT).await?;
        Answer::decode(answer).map_err(|source| {
            Error::new(ErrorKind::Internal, format!("read the response of site {site} to {method}")).with_source(source)
        })
    }

    async fn ask_bytes(&self, site: &SiteName, call: &Call<'_>, deadline: Duration) -> Result<Bytes, Error> {
        let message = match self.sender.as_ref().filter(|_| call.method.rules().is_mutating) {
            Some(sender) => named(sender, &write(call))?,
            None => write(call),
        };
        let asked = self.sites.ask(site.clone(), SiteTopic::Client, message);
        match tokio::time::timeout(deadline, asked).await {
            Ok(answer) => Ok(answer?.0),
            Err(_) => {
                let message = format!("call site {site}: timed out after {deadline:?}");
                Err(Error::new(ErrorKind::DeadlineExceeded, message).with_next_step(
                    "The site is connected, but slow or busy: try again. `fleetctl site list` shows the last contact.",
                ))
            }
        }
    }
}

/// The site that a call with `headers` is for, if it is not `own`.
///
/// # Errors
/// `InvalidInput` if the name is malformed.
pub(crate) fn other_site_meant(headers: &HeaderMap, own: &SiteName) -> Result<Option<SiteName>, Error> {
    let Some(named) = headers.get(SITE_HEADER) else { return Ok(None) };
    let wrong = |problem| Error::new(ErrorKind::InvalidInput, format!("call another site: {problem}"));
    let named: SiteName = named.to_str().unwrap_or_default().parse().map_err(wrong)?;
    Ok((named != *own).then_some(named))
}

/// The site that `request` is for, if it is not `own`.
///
/// # Errors
/// `InvalidInput` if the name is malformed.
pub fn other_site_of<T>(request: &tonic::Request<T>, own: &SiteName) -> Result<Option<SiteName>, Error> {
    other_site_meant(request.metadata().as_ref(), own)
}

/// Takes each call to the site that it names.
pub(crate) struct SiteRouting {
    own: SiteName,
    first: SiteName,
    others: OtherSites,
}

impl SiteRouting {
    /// For the site with these `rules`, over the links of `sites`.
    pub(crate) fn new(rules: &SiteRules, sites: Arc<dyn Sites>) -> Self {
        Self { own: rules.own.clone(), first: rules.first.clone(), others: OtherSites::new(sites) }
    }

    pub(crate) fn own(&self) -> &SiteName {
        &self.own
    }

    /// Forwards `request` if it is for another site, and otherwise passes it to `here`.
    pub(crate) fn route(&self, request: Request<Body>, here: impl FnOnce(Request<Body>) -> Responding) -> Responding {
        let site = match other_site_meant(request.headers(), &self.own) {
            Ok(Some(site)) => site,
            Ok(None) => return here(request),
            Err(error) => return Box::pin(std::future::ready(Ok(status_of(&error).into_http()))),
        };

        let others = self.others.clone();
        let is_first = site == self.first;
        Box::pin(async move {
            let answer = pass_on(&others, &site, is_first, request).await;
            Ok(answer.map_or_else(|error| status_of(&error).into_http(), |message| good(&message)))
        })
    }
}

/// The request `message` without its wait for a job, which would occupy one of the few calls that a link carries at a time.
fn without_wait(method: Method, message: Vec<u8>) -> Vec<u8> {
    // The site explains a message that cannot be decoded.
    let changed = match method {
        Method::FleetSubmit => (v1::SubmitRequest::decode(message.as_slice()).ok().filter(|submit| submit.wait_ms > 0))
            .map(|submit| v1::SubmitRequest { wait_ms: 0, ..submit }.encode_to_vec()),
        Method::FleetGetJob => {
            (v1::GetJobRequest::decode(message.as_slice()).ok().filter(|get| get.wait_ms > 0)).map(|get| {
                v1::GetJobRequest { wait_ms: 0, current: get.current || get.wait_ms > 0, ..get }.encode_to_vec()
            })
        }
        _ => None,
    };
    changed.unwrap_or(message)
}

/// Forwards `request` to `site`, which may be the first one.
async fn pass_on(others: &OtherSites, site: &SiteName, is_first: bool, request: Request<Body>) -> Result<Bytes, Error> {
    let method = method_of(request.uri().path())?;
    others.check_floor(site, method)?;

    let timeout = request.headers().get(TIMEOUT_HEADER).and_then(|value| parse_timeout(value.to_str().ok()?));
    let caller = PeerIdentity::of_request(request.extensions());
    let others = others.for_sender(Sender::of_identity(&caller));
    let key = match &caller {
        PeerIdentity::Key(holder) => Some(holder.key.as_str()),
        PeerIdentity::Admin(_) if method.rules().is_proven => {
            let message = format!(
                "call {} at site {site}: a certificate proves its owner only to the called node",
                method.name()
            );
            return Err(Error::new(ErrorKind::PermissionDenied, message)
                .with_next_step("Call a node of that site, with `--endpoint`, or use an API key."));
        }
        _ => None,
    };
    let message = without_wait(method, only_message(request.into_body()).await?.to_vec());
    let deadline = timeout.map_or(DEADLINE_MAX, |timeout| timeout.min(DEADLINE_MAX));
    // A site receives the key only if it demands it. Reads go to many sites, and one may be stolen, so only the first site may
    // demand it for a read.
    let is_valid_there = matches!(&caller, PeerIdentity::Key(holder) if holder.signer == Signer::Root);
    let demands_key = |error: &Error| match error.kind {
        ErrorKind::Unauthenticated => method.rules().is_mutating,
        ErrorKind::PermissionDenied => is_valid_there && (method.rules().is_mutating || is_first),
        _ => false,
    };
    let call = Call { method, key: key.filter(|_| method.rules().is_proven), message: &message };
    match others.ask_bytes(site, &call, deadline).await {
        Err(error) if demands_key(&error) && call.key != key => {
            others.ask_bytes(site, &Call { key, ..call }, deadline).await
        }
        answer => answer,
    }
}
