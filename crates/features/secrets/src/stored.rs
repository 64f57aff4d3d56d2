//! A robot's access to the stored secrets. It asks the leader for each value, and waits through an election.

use std::fmt;
use std::time::Duration;

use fleet_core::{Error, ErrorKind, JobId};
use fleet_effects::SecretService;
use fleet_protocol::client::until_led;
use fleet_protocol::pb::peer::secret_values_client::SecretValuesClient;
use fleet_protocol::pb::peer::{OpenSecretRequest, OpenSecretResponse};
use fleet_protocol::rpc::Reply;
use fleet_protocol::status::error_of;
use fleet_site_access::Site;
use fleet_site_access::forward::{Place, place};
use futures_util::FutureExt;
use futures_util::future::BoxFuture;
use tonic::Request;

use crate::{SecretKeeper, count_read, rules};

/// How long an effect waits for a leader if this node knows that the secret exists.
pub(crate) const LEADER_WAIT_MAX: Duration = Duration::from_secs(60);
/// The same if it does not: a new secret may not have reached this node yet.
const LEADER_WAIT_IF_UNKNOWN_MAX: Duration = Duration::from_secs(3);
/// Timeout of one request. A frozen leader is replaced sooner.
const ATTEMPT_TIMEOUT: Duration = Duration::from_secs(3);

/// The stored secrets as a source for effects.
pub struct StoredSecrets(pub SecretKeeper);

impl StoredSecrets {
    async fn value(&self, job: JobId, name: &str) -> Result<Option<String>, Error> {
        if rules::check_name(name).is_err() {
            return Ok(None);
        }
        let wait_max = if self.0.is_known_here(name)? { LEADER_WAIT_MAX } else { LEADER_WAIT_IF_UNKNOWN_MAX };
        match until_led(wait_max, || self.ask_leader(job, name)).await {
            // The leader's program stores no secrets.
            Err(error) if error.kind == ErrorKind::Unsupported => Ok(None),
            Err(error) if error.kind.is_retryable() && !self.0.is_known_here(name)? => Ok(None),
            value => value,
        }
    }

    async fn ask_leader(&self, job: JobId, name: &str) -> Result<Option<String>, Error> {
        let site = &self.0.site;
        let request = OpenSecretRequest { name: name.to_owned(), job: job.as_bytes().to_vec() };
        let here =
            async { self.0.open(site.group().node(), job, name).await.map(|value| OpenSecretResponse { value }) };
        Ok(at_leader(site, request, here, SecretValuesClient::open_secret).await?.value)
    }
}

/// One attempt of a robot's `request`: `here` if its node leads, and else the call `there`.
pub(crate) async fn at_leader<Asked, Opened>(
    site: &Site,
    request: Asked,
    here: impl Future<Output = Result<Opened, Error>>,
    there: fn(&mut SecretValuesClient, Request<Asked>) -> Reply<Opened>,
) -> Result<Opened, Error> {
    let request = Request::new(request);
    let leader = place(site, &request)?;
    let attempt = async {
        match leader {
            Place::Here => here.await,
            Place::There(_, channel) => {
                let response = there(&mut SecretValuesClient::new(channel), request).await;
                response.map(tonic::Response::into_inner).map_err(|status| error_of(&status))
            }
        }
    };
    let silent = || Error::new(ErrorKind::Unavailable, format!("the leader of site {} does not respond", site.name()));
    match tokio::time::timeout(ATTEMPT_TIMEOUT, attempt).await {
        Ok(Err(error)) if error.kind == ErrorKind::DeadlineExceeded => Err(silent()),
        Ok(value) => value,
        Err(_) => Err(silent()),
    }
}

impl SecretService for StoredSecrets {
    fn read<'a>(&'a self, job: JobId, name: &'a str) -> BoxFuture<'a, Result<Option<String>, Error>> {
        self.value(job, name).inspect(|value| count_read("site", value)).boxed()
    }
}

impl fmt::Debug for StoredSecrets {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.debug_tuple("StoredSecrets").field(&self.0.site.name()).finish()
    }
}
