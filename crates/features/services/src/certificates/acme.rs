//! The client of an authority (RFC 8555), with the challenge HTTP-01.
//!
//! The response to a challenge is its token and the thumbprint of the account. So the balancers need to know no single order.

use std::pin::Pin;
use std::time::Duration;

use bytes::Bytes;
use fleet_core::{Digest, Error, ErrorKind};
use fleet_effects::connections::asked_pause;
use fleet_site_access::cipher::Cipher;
use fleet_site_access::documents::{self, Changes, Document};
use http_body_util::{BodyExt, Limited};
use hyper::{Request, Response};
use instant_acme::{
    Account, AuthorizationStatus, BodyWrapper, BytesResponse, ChallengeType, ExternalAccountKey, HttpClient,
    Identifier, NewAccount, NewOrder, Order, OrderStatus, RetryPolicy,
};
use serde::{Deserialize, Serialize};
use x509_parser::pem::parse_x509_pem;

use crate::ServicesContext;
use crate::questions::from_json;

/// The time for one request, and for each wait for the authority.
const REQUEST_MAX: Duration = Duration::from_secs(30);
const WAIT_MAX: Duration = Duration::from_secs(90);
/// The least pause after a throttled request.
const PAUSE_MIN: Duration = Duration::from_secs(1);
const RESPONSE_BYTES_MAX: usize = 1 << 20;
/// The ends of the problems which mean that the authority does not accept an account any more.
const ACCOUNT_PROBLEMS: [&str; 2] = [":accountDoesNotExist", ":unauthorized"];

/// An authority.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Acme {
    /// The address of its directory.
    pub directory: String,
    /// The address to which it sends its warnings.
    pub email: Option<String>,
    /// The customer's account, if the authority requires one.
    pub binding: Option<AccountBinding>,
}

/// The key with which a new account proves to which customer it belongs (RFC 8555 §7.3.4). `Debug` does not print it.
#[derive(Clone, PartialEq, Eq)]
pub struct AccountBinding {
    /// The authority's id of the key.
    pub key_id: String,
    /// The bytes of the key.
    pub key: Vec<u8>,
}

impl std::fmt::Debug for AccountBinding {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        formatter.debug_struct("AccountBinding").field("key_id", &self.key_id).finish_non_exhaustive()
    }
}

/// The site's account at an authority.
#[derive(Deserialize, Serialize)]
struct StoredAccount {
    encrypted: String,
}

impl Document for StoredAccount {
    const KIND: &'static str = "acme-account";
}

fn refused(source: instant_acme::Error) -> Error {
    let mut error = Error::new(ErrorKind::FailedPrecondition, "call the authority");
    if let instant_acme::Error::Other(other) = &source {
        error.retry_after = other.downcast_ref::<Error>().and_then(|throttled| throttled.retry_after);
    }
    error.with_source(source)
}

impl Acme {
    fn account_name(&self) -> String {
        Digest::of(self.directory.as_bytes()).to_string()
    }

    /// The site's account. The first call creates it.
    pub(super) async fn account(&self, shared: &ServicesContext) -> Result<Account, Error> {
        let builder = Account::builder_with_http(Box::new(Client(shared.areas.http_client()?)));
        let name = self.account_name();
        let bound_to = format!("acme-account/{name}");
        let cipher = Cipher::of_site(&shared.trust, &shared.site.reader()?)?;
        let known = documents::get::<StoredAccount>(&shared.site.reader()?, &name)?;
        if let Some(known) = known {
            let credentials = from_json(cipher.decrypt(&bound_to, &[], &known.encrypted)?.as_bytes())?;
            return builder.from_credentials(credentials).await.map_err(refused);
        }

        let contact = self.email.as_ref().map(|email| format!("mailto:{email}"));
        let contact = Vec::from_iter(contact.as_deref());
        let new = NewAccount { contact: &contact, terms_of_service_agreed: true, only_return_existing: false };
        let binding =
            self.binding.as_ref().map(|binding| ExternalAccountKey::new(binding.key_id.clone(), &binding.key));
        let (account, credentials) =
            builder.create(&new, self.directory.clone(), binding.as_ref()).await.map_err(refused)?;

        let credentials = serde_json::to_string(&credentials).map_err(|error| refused(error.into()))?;
        let mut changes = Changes::default();
        changes.put(&name, None, &StoredAccount { encrypted: cipher.encrypt(&bound_to, &[], &credentials)? })?;
        changes.commit(&shared.site).await?;
        Ok(account)
    }

    /// A new certificate for `host` with its key, as PEM, and its lifetime.
    pub(super) async fn order(
        &self,
        shared: &ServicesContext,
        account: &Account,
        host: &str,
    ) -> Result<(String, Duration), Error> {
        let ordered = account.new_order(&NewOrder::new(&[Identifier::Dns(host.to_owned())])).await;
        if let Err(instant_acme::Error::Api(problem)) = &ordered
            && problem.r#type.as_ref().is_some_and(|kind| ACCOUNT_PROBLEMS.iter().any(|end| kind.ends_with(end)))
        {
            let known = documents::get::<StoredAccount>(&shared.site.reader()?, &self.account_name())?;
            let mut changes = Changes::default();
            known.iter().for_each(|known| changes.delete(known));
            changes.commit(&shared.site).await?;
        }
        let mut order = ordered.map_err(refused)?;

        let polling = RetryPolicy::new().timeout(WAIT_MAX);
        accept_challenges(&mut order).await?;
        if !matches!(order.poll_ready(&polling).await, Ok(OrderStatus::Ready)) {
            return Err(Error::new(ErrorKind::FailedPrecondition, failed_challenge(&mut order).await?));
        }
        let key = order.finalize().await.map_err(refused)?;
        let chain = order.poll_certificate(&polling).await.map_err(refused)?;

        let lifetime = lifetime(&chain)
            .ok_or_else(|| Error::new(ErrorKind::FailedPrecondition, "the authority has sent no valid certificate"))?;
        Ok((format!("{chain}\n{key}"), lifetime))
    }
}

/// Tells the authority that the nodes respond to the challenges of `order`.
async fn accept_challenges(order: &mut Order) -> Result<(), Error> {
    let mut authorizations = order.authorizations();
    while let Some(mut authorization) = authorizations.next().await.transpose().map_err(refused)? {
        if authorization.status == AuthorizationStatus::Pending {
            let missing =
                || Error::new(ErrorKind::FailedPrecondition, "the authority does not offer the challenge HTTP-01");
            authorization.challenge(ChallengeType::Http01).ok_or_else(missing)?.set_ready().await.map_err(refused)?;
        }
    }
    Ok(())
}

/// Why `order` has not become ready.
async fn failed_challenge(order: &mut Order) -> Result<String, Error> {
    let mut authorizations = order.authorizations();
    while let Some(mut authorization) = authorizations.next().await.transpose().map_err(refused)? {
        let challenges = &authorization.refresh().await.map_err(refused)?.challenges;
        if let Some(detail) = challenges.iter().find_map(|challenge| challenge.error.as_ref()?.detail.as_ref()) {
            return Ok(format!("the name must lead to the nodes at port 80, but the authority reports: {detail}"));
        }
    }
    Ok("the authority has not confirmed the name".to_owned())
}

fn lifetime(chain: &str) -> Option<Duration> {
    let (_, pem) = parse_x509_pem(chain.as_bytes()).ok()?;
    let validity = pem.parse_x509().ok()?.validity().clone();
    let seconds = u64::try_from(validity.not_after.timestamp() - validity.not_before.timestamp()).ok();
    seconds.filter(|seconds| *seconds > 0).map(Duration::from_secs)
}

fn throttled(pause: Duration) -> instant_acme::Error {
    let message =
        format!("the authority limits the requests of this site, and asks for a pause of {} s", pause.as_secs());
    instant_acme::Error::Other(Box::new(Error::new(ErrorKind::FailedPrecondition, message).with_retry_after(pause)))
}

/// The node's client, with its certificates and proxies.
struct Client(reqwest::Client);

impl HttpClient for Client {
    fn request(
        &self,
        request: Request<BodyWrapper<Bytes>>,
    ) -> Pin<Box<dyn Future<Output = Result<BytesResponse, instant_acme::Error>> + Send>> {
        let client = self.0.clone();
        let failed = |error: reqwest::Error| instant_acme::Error::Other(error.into());
        Box::pin(async move {
            let (head, body) = request.into_parts();
            let Ok(body) = body.collect().await;
            let body = body.to_bytes();
            let mut wait_left = WAIT_MAX;
            loop {
                let request = client.request(head.method.clone(), head.uri.to_string()).headers(head.headers.clone());
                let response = request.body(body.clone()).timeout(REQUEST_MAX).send().await.map_err(failed)?;
                let Some(pause) = asked_pause(&response).map(|pause| pause.max(PAUSE_MIN)) else {
                    return Ok(Response::from(response).map(|body| Limited::new(body, RESPONSE_BYTES_MAX)).into());
                };

                // If the authority has used up the request's nonce, it says so, and the library signs the request again.
                wait_left = wait_left.checked_sub(pause).ok_or_else(|| throttled(pause))?;
                tokio::time::sleep(pause).await;
            }
        })
    }
}
