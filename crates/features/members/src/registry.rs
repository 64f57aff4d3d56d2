//! Joiners for another site than this node's. They are referred to that site's nodes or, if the site does not exist yet, to
//! the fleet's registry, which records the site and its founder.
//!
//! Invariants: only the registry's log selects the founder of a site, and it binds the decision to that node's key. The
//! root signs the new site's authority, but never has its key. Anyone with a token of the fleet may learn the addresses
//! of a site's nodes: they are not secret, and only the site itself admits nodes.

use std::time::Duration;

use fleet_core::{Digest, Error, ErrorKind, GroupId, SiteName};
use fleet_model::command::{Action, Outcome, Refusal};
use fleet_model::members::record::TokenId;
use fleet_model::sites::command::SiteFounding;
use fleet_model::sites::record::SiteRecord;
use fleet_model::{members, sites};
use fleet_protocol::Issuer;
use fleet_protocol::pb::v1;
use fleet_protocol::pb::v1::admission_client::AdmissionClient;
use fleet_protocol::status::{error_of, status_of};
use fleet_site_access::{read_failed, refused};
use fleet_sites::notes::own_record;
use fleet_store::{Payload, StateReader};
use fleet_trust::authority::SigningRequest;
use tonic::{Request, Response, Status};

use crate::Members;
use crate::admission::Joiner;

/// The deadline for a node of the first site that is called for the registry.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(5);

/// The node that responds to a joiner.
pub(super) enum Destination {
    /// This site's leader: the joiner is for this site.
    Here,
    /// This site's leader, which has the registry.
    Registry,
    /// The leader of the first site, which has the registry.
    OtherRegistry,
    /// The nodes of the joiner's own site, at these addresses.
    Site(Vec<String>),
}

/// The response to a joiner whose site has nodes at `contacts`.
pub(super) fn sent_on(contacts: Vec<String>) -> v1::JoinResponse {
    v1::JoinResponse { elsewhere: contacts, ..v1::JoinResponse::default() }
}

impl Members {
    /// The node that responds to `request`, as far as this node knows. Its knowledge may be older than the registry's.
    ///
    /// # Errors
    /// If the site's name or the token is malformed.
    pub(super) fn destination(&self, request: &v1::JoinRequest) -> Result<Destination, Error> {
        if request.site.is_empty() || request.site == self.identity.site.as_str() {
            return Ok(Destination::Here);
        }
        let site = site_of(request)?;
        self.token(&request.token)?;
        let public_key = SigningRequest::parse(&request.csr)?.public_key_digest();
        match sites::site(&self.site.reader()?, &site).map_err(read_failed)? {
            // The site's founder may have to repeat its request.
            Some(known) if known.public_key != public_key => Ok(Destination::Site(known.contacts)),
            _ if self.identity.keeps_registry() => Ok(Destination::Registry),
            _ => Ok(Destination::OtherRegistry),
        }
    }

    /// Records a new site for the joiner that founds it. Any other joiner receives the site's addresses, or an error if
    /// there is no such site.
    pub(super) async fn record_joiner(&self, request: v1::JoinRequest) -> Result<v1::JoinResponse, Error> {
        let site = site_of(&request)?;
        let joiner = Joiner::check(&request, &site)?;
        let token = self.token(&request.token)?.map(|token| (token.id, token.secret_digest()));
        let state = self.site.current_reader().await?;
        let public_key = joiner.signing_request.public_key_digest();
        if let Some(known) = sites::site(&state, &site).map_err(read_failed)?
            && known.public_key != public_key
        {
            return Ok(sent_on(known.contacts));
        }
        let Some(founding) = &request.founding else {
            check_token(&state, token, &site)?;
            return Ok(v1::JoinResponse { unfounded: true, ..v1::JoinResponse::default() });
        };
        let malformed = || Error::new(ErrorKind::InvalidInput, "found a site: the group's id is not 16 bytes");
        let group = GroupId::from_slice(&founding.group_id).ok_or_else(malformed)?;
        let signing_request = SigningRequest::parse(&founding.csr)?;
        if sites::site(&state, &site).map_err(read_failed)?.is_none() {
            // Anyone who can reach the port may call this. Only a valid token may cause a signature of the root or an entry
            // in the log.
            check_token(&state, token, &site)?;
        }
        let authority = self.trust.authority(&state)?;
        let signed = authority.issue_site(&signing_request, &site, self.trust.now())?;
        let action = Action::FoundSite(Box::new(SiteFounding {
            site: site.clone(),
            token,
            group,
            founder: joiner.node,
            public_key,
            authority: Payload::from(signed.to_vec()),
            contacts: vec![joiner.profile.address],
        }));
        match self.site.propose(action).await {
            Ok(Outcome::SiteFounded(record)) => {
                tracing::info!(%site, founder = %record.founder, "site recorded");
                self.founded(&site, &record, authority.root())
            }
            Ok(_) => Err(Error::new(ErrorKind::Internal, "found a site: unexpected result from the group")),
            // Another joiner was first.
            Err(error) if error.kind == ErrorKind::Conflict => {
                let known = sites::site(&self.site.reader()?, &site).map_err(read_failed)?;
                known.map(|known| sent_on(known.contacts)).ok_or(error)
            }
            Err(error) => Err(error),
        }
    }

    /// The response to the founder of `site`. A repeated request gets the same one, except for changes in the fleet.
    fn founded(&self, site: &SiteName, record: &SiteRecord, root: &[u8]) -> Result<v1::JoinResponse, Error> {
        let state = self.site.reader()?;
        let mut others = vec![other_site(self.identity.site.as_str(), &own_record(&self.site, &state)?)];
        let known = sites::sites(&state).map_err(read_failed)?.into_iter();
        others.extend(known.filter(|(name, _)| name != site).map(|(name, record)| other_site(name.as_str(), &record)));
        let token = record.token.as_ref();
        Ok(v1::JoinResponse {
            fleet_id: self.identity.fleet_id.as_bytes().to_vec(),
            certificates: vec![record.authority.as_slice().to_vec(), root.to_vec()],
            root: root.to_vec(),
            site: site.to_string(),
            group_id: record.group.as_bytes().to_vec(),
            dev: self.identity.dev,
            first_site: self.identity.first_site().to_string(),
            link_secret: self.identity.secret_between_sites().map(|secret| secret.to_vec()).unwrap_or_default(),
            founded: Some(v1::SiteFounded {
                token_id: token.map(|token| token.id.0),
                token_secret: token.map(|token| token.secret.0.to_vec()).unwrap_or_default(),
                token_uses: token.map(|token| token.uses_left).unwrap_or_default(),
                token_expires_ms: token.map(|token| token.expires_at.0).unwrap_or_default(),
                sites: others,
            }),
            ..v1::JoinResponse::default()
        })
    }

    /// Calls the registry through the first node of the first site that responds.
    pub(super) async fn ask_registry(&self, request: v1::JoinRequest) -> Result<Response<v1::JoinResponse>, Status> {
        let first = self.identity.first_site();
        let contacts = self.registry_contacts(first).map_err(|error| status_of(&error))?;
        let unreachable = || {
            let message = format!("call the fleet's registry: no node of site `{first}` is reachable from here");
            Error::new(ErrorKind::Unavailable, message)
                .with_next_step("That site records new sites. Try again when it is reachable.")
        };
        for contact in contacts {
            let answer = async {
                let (dialer, runtime) = (self.site.peers().dialer(), self.site.peers().runtime());
                let channel = dialer.channel_to_site(runtime, &contact, Issuer::Root)?;
                let mut onward = Request::new(request.clone());
                onward.set_timeout(ANSWER_TIMEOUT);
                let answer = AdmissionClient::new(channel).join(onward).await;
                answer.map_err(|status| error_of(&status))
            };
            match tokio::time::timeout(ANSWER_TIMEOUT, answer).await {
                Ok(Ok(answer)) => return Ok(answer),
                Ok(Err(error)) if !error.kind.is_retryable() => return Err(status_of(&error)),
                Ok(Err(error)) => tracing::debug!(contact, %error, "a node of the first site did not respond"),
                Err(_) => tracing::debug!(contact, "a node of the first site timed out"),
            }
        }
        Err(status_of(&unreachable()))
    }

    fn registry_contacts(&self, first: &SiteName) -> Result<Vec<String>, Error> {
        let known = sites::site(&self.site.reader()?, first).map_err(read_failed)?;
        Ok(known.map(|known| known.contacts).unwrap_or_default())
    }
}

/// Refuses a `token` that the log would refuse for founding `site`, before the joiner creates a key.
fn check_token(state: &StateReader, token: Option<(TokenId, Digest)>, site: &SiteName) -> Result<(), Error> {
    let Some((token, secret)) = token else { return Ok(()) };
    let refusal = match members::token(state, token).map_err(read_failed)? {
        None => Refusal::TokenForeign(token),
        Some(record) if record.secret != secret => Refusal::TokenSecretWrong(token),
        Some(record) if record.site != *site => Refusal::TokenOfSite { token, site: record.site },
        Some(record) if record.revoked => Refusal::TokenRevoked(token),
        Some(_) => return Ok(()),
    };
    Err(refused(&refusal))
}

fn site_of(request: &v1::JoinRequest) -> Result<SiteName, Error> {
    request.site.parse().map_err(|problem| Error::new(ErrorKind::InvalidInput, format!("join: {problem}")))
}

fn other_site(name: &str, record: &SiteRecord) -> v1::OtherSite {
    v1::OtherSite {
        name: name.to_owned(),
        group_id: record.group.as_bytes().to_vec(),
        founder: record.founder.as_bytes().to_vec(),
        public_key: record.public_key.0.to_vec(),
        authority: record.authority.as_slice().to_vec(),
        contacts: record.contacts.clone(),
        contacts_ms: record.contacts_at.0,
        founded_ms: record.founded_at.0,
    }
}
