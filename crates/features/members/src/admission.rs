//! Admission of new nodes: checks the join token, redeems it in the group's log, issues a certificate, and returns the
//! node's place in the fleet.
//!
//! Invariant: the commit that redeems the token stores the response under the joiner's public key. So a repeated request
//! returns the same certificate, and uses the token only once.

use fleet_core::{Digest, Error, ErrorKind, GroupId, NodeId, SiteName, limits};
use fleet_model::command::{Action, Outcome};
use fleet_model::members::command::{NodeAdmission, Redeeming};
use fleet_model::members::record::{NodeCertificate, NodeProfile, TokenId};
use fleet_model::{jobs, members};
use fleet_protocol::pb::v1;
use fleet_protocol::pb::v1::admission_rpc;
use fleet_protocol::status::status_of;
use fleet_site_access::forward::answer;
use fleet_site_access::{custody, read_failed};
use fleet_store::{Payload, StateReader};
use fleet_trust::authority::{Authority, Issued, SigningRequest};
use fleet_trust::identity::{is_host_port, is_plain};
use fleet_trust::token::JoinToken;
use tonic::{Request, Response, Status};

use crate::convert::{gossip_keys, keyring};
use crate::registry::{Destination, sent_on};
use crate::{Members, removal};

/// Characters of a refused address that an error shows.
const ADDRESS_SHOWN_MAX: usize = 80;

impl Members {
    async fn admit(&self, request: v1::JoinRequest) -> Result<v1::JoinResponse, Error> {
        let joiner = Joiner::check(&request, &self.identity.site)?;
        let token = self.token(&request.token)?;

        let state = self.site.current_reader().await?;
        joiner.refuse_behind(jobs::site(&state).map_err(read_failed)?.gate)?;
        let authority = self.trust.authority(&state)?;
        let token = token.map(|token| self.redeemable(&token, &state)).transpose()?;
        refuse_crowd(&state, joiner.node)?;

        // A replacement removes a node, so no other removal may run until this join has ended.
        let replaces = self.replaced(&state, &joiner).await?;
        let _removal_guard = match replaces {
            Some(node) => {
                let guard = self.site.removing().await;
                let operation = format!("join as `{}`", joiner.profile.name);
                removal::check(&self.site, node, &operation).await?;
                Some(guard)
            }
            None => None,
        };

        let issued = authority.issue_node(&joiner.signing_request, joiner.node, self.trust.now())?;
        let public_key = joiner.signing_request.public_key_digest();
        let certificate = Some(certificate_row(&issued));
        let admission = NodeAdmission { node: joiner.node, profile: joiner.profile, certificate, replaces };
        let redeeming = Box::new(Redeeming { token, public_key, admission, answer: encode_chain(&issued)? });
        let action = match &joiner.sealing_key {
            Some(key) => Action::Admit { redeeming, sealing_key: Payload::from(key.to_vec()) },
            None => Action::RedeemToken(redeeming),
        };

        let outcome = self.site.propose(action).await?;
        let Outcome::Redeemed { answer, .. } = outcome else {
            return Err(Error::new(ErrorKind::Internal, "redeem a token: unexpected result from the group"));
        };

        if let Err(error) = custody::look(&self.site, &self.trust).await {
            // The check is repeated every second.
            tracing::warn!(error = fleet_core::error::chain(&error), "the joiner does not have its keys yet");
        }
        self.response(&authority, &answer)
    }

    /// The token in the request, after the cheap checks: anyone who can reach the port may send one.
    pub(super) fn token(&self, text: &str) -> Result<Option<JoinToken>, Error> {
        if text.is_empty() {
            if self.identity.dev {
                return Ok(None);
            }
            return Err(Error::new(ErrorKind::Unauthenticated, "a join token is required").with_next_step(
                "Run `fleetctl token create` on a machine with the fleet's credential, and pass --token.",
            ));
        }
        let token: JoinToken = text.parse()?;
        if token.root != self.root {
            return Err(foreign("fleet"));
        }
        Ok(Some(token))
    }

    /// The token to redeem, if it belongs to this site, or to the registry before this site was founded.
    fn redeemable(&self, token: &JoinToken, state: &StateReader) -> Result<(TokenId, Digest), Error> {
        if token.group != self.identity.group_id && members::token(state, token.id).map_err(read_failed)?.is_none() {
            // The last step of a founding adds the founder. The remaining uses of its token are transferred before that.
            let is_founded = members::node(state, self.identity.node_id).map_err(read_failed)?.is_some();
            return Err(if is_founded { foreign("site") } else { being_founded() });
        }
        Ok((token.id, token.secret_digest()))
    }

    /// The node of the same name that the joiner replaces.
    async fn replaced(&self, state: &StateReader, joiner: &Joiner) -> Result<Option<NodeId>, Error> {
        let Some(named) = members::node_named(state, &joiner.profile.name).map_err(read_failed)? else {
            return Ok(None);
        };
        if named.id == joiner.node {
            return Ok(None);
        }
        // Gossip may be wrong, and the replacement is permanent, so the node itself is called too.
        let is_active = self.membership.current_view().is_active(named.id);
        if is_active || self.site.peers().dialer().greet(&named.profile.address, named.id).await.is_ok() {
            let message = format!("join as `{}`: a live node has this name", joiner.profile.name);
            return Err(Error::new(ErrorKind::Conflict, message).with_next_step("Choose another name with --name."));
        }
        Ok(Some(named.id))
    }

    fn response(&self, authority: &Authority, answer: &Payload) -> Result<v1::JoinResponse, Error> {
        let certificates: Vec<Vec<u8>> = postcard::from_bytes(answer.as_slice())
            .map_err(|source| Error::new(ErrorKind::Internal, "read a kept certificate chain").with_source(source))?;
        let members = self
            .site
            .nodes()?
            .into_iter()
            .map(|node| v1::Node {
                node_id: node.id.as_bytes().to_vec(),
                name: node.profile.name,
                site: node.profile.site.to_string(),
                address: node.profile.address,
                http_address: node.profile.http_address,
                ..v1::Node::default()
            })
            .collect();
        let keyring = keyring(&self.site.reader()?, &self.identity)?;
        Ok(v1::JoinResponse {
            fleet_id: self.identity.fleet_id.as_bytes().to_vec(),
            certificates,
            root: authority.root().to_vec(),
            gossip_keys: gossip_keys(&keyring),
            keyring_generation: keyring.generation,
            link_secret: self.identity.link_secret().map(|secret| secret.to_vec()).unwrap_or_default(),
            site: self.site.name().to_owned(),
            group_id: group_bytes(self.site.group().id()),
            epoch: self.site.group().epoch(),
            members,
            dev: self.identity.dev,
            first_site: self.identity.first_site().to_string(),
            ..v1::JoinResponse::default()
        })
    }
}

fn foreign(what: &str) -> Error {
    Error::new(ErrorKind::PermissionDenied, format!("cannot join: the token is for another {what}"))
        .with_next_step("Create a token here with `fleetctl token create`, and pass it with --token.")
}

fn being_founded() -> Error {
    Error::new(ErrorKind::Unavailable, "join: the site is being founded")
        .with_retry_after(std::time::Duration::from_millis(200))
        .with_next_step("Try again in a few seconds.")
}

/// Refuses a new node if the site has reached the limit of nodes, including removed ones.
fn refuse_crowd(state: &StateReader, joiner: NodeId) -> Result<(), Error> {
    let is_known = members::node(state, joiner).map_err(read_failed)?.is_some();
    if is_known || members::nodes(state).map_err(read_failed)?.len() < members::NODES_MAX {
        return Ok(());
    }
    let message =
        format!("join: the site has {} nodes, removed ones included, and has reached its limit", members::NODES_MAX);
    Err(Error::new(ErrorKind::ResourceExhausted, message))
}

impl Members {
    /// Takes the request of a new node to the site that decides about it.
    pub(crate) async fn join(&self, request: Request<v1::JoinRequest>) -> Result<Response<v1::JoinResponse>, Status> {
        let destination = self.destination(request.get_ref()).map_err(|error| status_of(&error))?;
        match destination {
            Destination::Here => answer(&self.site, request, |request| self.admit(request), admission_rpc::JOIN).await,
            Destination::Registry => {
                answer(&self.site, request, |request| self.record_joiner(request), admission_rpc::JOIN).await
            }
            Destination::OtherRegistry => self.ask_registry(request.into_inner()).await,
            Destination::Site(contacts) => Ok(Response::new(sent_on(contacts))),
        }
    }
}

/// A join request with a valid form.
pub(super) struct Joiner {
    pub(super) node: NodeId,
    pub(super) profile: NodeProfile,
    pub(super) signing_request: SigningRequest,
    sealing_key: Option<[u8; 32]>,
    /// The version of the commands that the joiner can apply.
    commands: u32,
}

impl Joiner {
    /// Refuses a joiner that cannot apply all commands of the group: it would stop at the first unknown one.
    fn refuse_behind(&self, gate: u32) -> Result<(), Error> {
        if self.commands >= gate {
            return Ok(());
        }
        let message = format!(
            "join: the site uses command version {gate}, but this program {} supports versions up to {}",
            self.profile.version, self.commands
        );
        Err(Error::new(ErrorKind::FailedPrecondition, message)
            .with_next_step("Upgrade first: install the fleet's version of fleetd on this machine."))
    }

    /// Checks the form of a join request for `site`.
    pub(super) fn check(request: &v1::JoinRequest, site: &SiteName) -> Result<Self, Error> {
        let node = NodeId::from_slice(&request.node_id).ok_or(MalformedJoin::NodeId)?;
        check_profile(request)?;

        let sealing_key = match request.sealing_key.as_slice() {
            [] => None,
            bytes => Some(bytes.try_into().map_err(|_| MalformedJoin::SealingKey)?),
        };
        let signing_request = SigningRequest::parse(&request.csr)?;

        let profile = NodeProfile {
            name: request.name.clone(),
            site: site.clone(),
            address: request.address.clone(),
            http_address: request.http_address.clone(),
            tags: sorted(&request.tags),
            slots: request.slots,
            capabilities: sorted(&request.capabilities),
            version: request.version.clone(),
        };
        Ok(Self { node, profile, signing_request, sealing_key, commands: request.commands })
    }
}

/// The part of `text` that a message shows.
fn shown(text: &str) -> String {
    text.chars().take(ADDRESS_SHOWN_MAX).collect()
}

fn sorted(words: &[String]) -> Vec<String> {
    let mut words = words.to_vec();
    words.sort();
    words.dedup();
    words
}

/// The data of an issued certificate that the state keeps.
pub(crate) fn certificate_row(issued: &Issued) -> NodeCertificate {
    NodeCertificate { serial: issued.facts.serial.clone(), not_after: issued.facts.not_after }
}

fn encode_chain(issued: &Issued) -> Result<Payload, Error> {
    let chain: Vec<&[u8]> = issued.chain.iter().map(AsRef::as_ref).collect();
    let bytes = postcard::to_vec(&chain)
        .map_err(|source| Error::new(ErrorKind::Internal, "keep a certificate chain").with_source(source))?;
    Ok(bytes.into())
}

fn group_bytes(group: GroupId) -> Vec<u8> {
    group.as_bytes().to_vec()
}

/// The field of a join request that has the wrong form.
enum MalformedJoin<'a> {
    NodeId,
    Name,
    Address(&'a str),
    HttpAddress(&'a str),
    /// The list of words with this name.
    Words(&'static str),
    Version,
    Slots,
    SealingKey,
}

impl From<MalformedJoin<'_>> for Error {
    fn from(malformed: MalformedJoin<'_>) -> Self {
        use limits::{SLOTS_MAX, TAG_BYTES_MAX, TAGS_MAX};

        let message = match malformed {
            MalformedJoin::NodeId => "the node id is not 16 bytes".to_owned(),
            MalformedJoin::Name => format!("the name must have 1 to {TAG_BYTES_MAX} bytes and no control characters"),
            MalformedJoin::Address(address) => format!("the address `{}` is not host:port", shown(address)),
            MalformedJoin::HttpAddress(address) => format!("the HTTP address `{}` is not host:port", shown(address)),
            MalformedJoin::Words(list) => format!(
                "the {list} must be at most {TAGS_MAX}, each of 1 to {TAG_BYTES_MAX} bytes without control characters"
            ),
            MalformedJoin::Version => {
                format!("the version must have at most {TAG_BYTES_MAX} bytes and no control characters")
            }
            MalformedJoin::Slots => format!("slots must be 1 to {SLOTS_MAX}"),
            MalformedJoin::SealingKey => "the sealing key is not 32 bytes".to_owned(),
        };
        Self::new(ErrorKind::InvalidInput, format!("join: {message}"))
    }
}

/// Checks the fields of `request` that become the profile of the node.
fn check_profile(request: &v1::JoinRequest) -> Result<(), MalformedJoin<'_>> {
    let is_word = |text: &String| is_plain(text, limits::TAG_BYTES_MAX);

    if !is_word(&request.name) {
        return Err(MalformedJoin::Name);
    }
    if !is_host_port(&request.address) || !is_plain(&request.address, limits::ADDRESS_BYTES_MAX) {
        return Err(MalformedJoin::Address(&request.address));
    }
    if !is_plain(&request.http_address, limits::ADDRESS_BYTES_MAX) {
        return Err(MalformedJoin::HttpAddress(&request.http_address));
    }

    for (list, words) in [("tags", &request.tags), ("capabilities", &request.capabilities)] {
        if words.len() > limits::TAGS_MAX || !words.iter().all(is_word) {
            return Err(MalformedJoin::Words(list));
        }
    }

    if !request.version.is_empty() && !is_word(&request.version) {
        return Err(MalformedJoin::Version);
    }
    if request.slots == 0 || request.slots > limits::SLOTS_MAX {
        return Err(MalformedJoin::Slots);
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use fleet_fixtures::identity;
    use fleet_site_fixtures::assert_refused;
    use fleet_trust::node_key::NodeKey;

    use super::*;

    fn request() -> v1::JoinRequest {
        v1::JoinRequest {
            node_id: NodeId::generate().as_bytes().to_vec(),
            name: "beta".to_owned(),
            csr: NodeKey::generate().unwrap().signing_request().unwrap(),
            address: "beta:7000".to_owned(),
            http_address: "beta:8000".to_owned(),
            slots: 1,
            version: "0.1.0".to_owned(),
            capabilities: vec!["http".to_owned()],
            ..v1::JoinRequest::default()
        }
    }

    #[test]
    fn nodes_above_the_limit_are_refused() {
        let store = fleet_store::Store::in_memory().unwrap();
        let group = GroupId::from_bytes([3; 16]);
        let id = |number: usize| NodeId::from_bytes((number as u128).to_be_bytes());
        let profile = Joiner::check(&request(), &identity().site).unwrap().profile;
        let filled = move |state: &mut fleet_store::StateTransaction<'_>, from: usize, to: usize| {
            (from..to).try_for_each(|number| {
                let (id, profile) = (id(number), profile.clone());
                let standing = fleet_model::members::record::NodeStanding::Removed;
                let joined_at = fleet_core::Timestamp(1);
                let row =
                    fleet_model::members::record::NodeRecord { id, profile, standing, joined_at, certificate: None };
                state.put(&fleet_model::members::tables::NODES, &row.id, &row)
            })
        };
        let last = members::NODES_MAX - 1;
        let more = filled.clone();
        store.apply(group, move |state| filled(state, 0, last)).wait().unwrap();
        assert!(refuse_crowd(&store.reader(group).unwrap(), id(last)).is_ok());
        store.apply(group, move |state| more(state, last, last + 1)).wait().unwrap();
        let refused = refuse_crowd(&store.reader(group).unwrap(), id(last + 1)).unwrap_err();
        assert_eq!(refused.kind, ErrorKind::ResourceExhausted);
        assert!(refuse_crowd(&store.reader(group).unwrap(), id(last)).is_ok(), "an admitted node may join again");
    }

    #[test]
    fn oversized_or_unprintable_join_requests_are_refused() {
        let identity = identity();
        assert!(Joiner::check(&request(), &identity.site).is_ok());
        let long = "x".repeat(300);
        let requests = [
            ("version", v1::JoinRequest { version: long.clone(), ..request() }),
            ("version's form", v1::JoinRequest { version: "0\u{7}".to_owned(), ..request() }),
            ("long http", v1::JoinRequest { http_address: format!("{long}:80"), ..request() }),
            ("capability", v1::JoinRequest { capabilities: vec![long.clone()], ..request() }),
            ("capabilities", v1::JoinRequest { capabilities: vec!["a".to_owned(); 1_000], ..request() }),
            ("name", v1::JoinRequest { name: "be\u{1b}[2Jta".to_owned(), ..request() }),
            ("tag", v1::JoinRequest { tags: vec!["a\nb".to_owned()], ..request() }),
            ("address", v1::JoinRequest { address: "be\rta:7000".to_owned(), ..request() }),
        ];
        for (what, request) in requests {
            let refusal = Joiner::check(&request, &identity.site).err().map(|error| error.kind);
            assert_eq!(refusal, Some(ErrorKind::InvalidInput), "{what}");
        }
    }

    #[test]
    fn outdated_joiner_must_upgrade() {
        let joiner = |commands| {
            let request = v1::JoinRequest { commands, ..request() };
            Joiner::check(&request, &identity().site).unwrap()
        };
        assert_eq!(joiner(0).refuse_behind(1).unwrap_err().kind, ErrorKind::FailedPrecondition, "no version was sent");
        assert_eq!(joiner(3).refuse_behind(4).unwrap_err().kind, ErrorKind::FailedPrecondition);
        assert!(joiner(4).refuse_behind(4).is_ok() && joiner(9).refuse_behind(4).is_ok());
    }

    #[test]
    fn malformed_join_is_refused_with_its_field() {
        for (request, part) in [
            (v1::JoinRequest { node_id: Vec::new(), ..request() }, "the node id"),
            (v1::JoinRequest { name: String::new(), ..request() }, "the name"),
            (v1::JoinRequest { address: "beta:0".to_owned(), ..request() }, "the address `beta:0`"),
            (v1::JoinRequest { http_address: String::new(), ..request() }, "the HTTP address"),
            (v1::JoinRequest { tags: vec!["a".to_owned(); limits::TAGS_MAX + 1], ..request() }, "the tags"),
            (v1::JoinRequest { slots: 0, ..request() }, "slots must be"),
            (v1::JoinRequest { slots: limits::SLOTS_MAX + 1, ..request() }, "slots must be"),
            (v1::JoinRequest { sealing_key: vec![1], ..request() }, "the sealing key"),
        ] {
            assert_refused(Joiner::check(&request, &SiteName::default()), ErrorKind::InvalidInput, part);
        }
    }
}
