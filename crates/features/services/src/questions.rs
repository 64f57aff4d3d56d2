//! Live data of other nodes: load, confirmations of drains, and output. It travels over the actor links, and over gRPC where a
//! link is missing. None of it enters the log.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use fleet_core::{Error, ErrorKind, NodeId};
use fleet_node::actor_mesh::{LinkResponse, Request};
use fleet_protocol::pb::peer::ReplicaQuestion;
use fleet_protocol::pb::peer::replicas_client::ReplicasClient;
use fleet_service_host::Host;
use fleet_service_host::logs::{self, Begin};
use fleet_service_spec::host::Sample;
use fleet_service_spec::routes::Balancing;
use fleet_service_spec::{ReplicaId, Resources, ServiceName};
use fleet_site_access::nodes;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use crate::stored::to_json;
use crate::{Local, ServicesContext};

/// The time for an answer.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(2);

/// A question, sent as JSON. Later releases may only add variants and optional fields.
#[derive(Debug, Deserialize, Serialize)]
pub(crate) enum Question {
    /// For [`Live`].
    Live,
    /// For a [part](logs::Part) of the output of a service.
    Output(ServiceName, Begin),
    /// For the image with this name, if the node has one.
    Image(String),
}

/// The current state of a node's host.
#[derive(Clone, Debug, Default, Deserialize, Serialize)]
#[serde(default)]
pub(crate) struct Live {
    /// The revision of its routes.
    pub(crate) revision: u64,
    pub(crate) capacity: Resources,
    pub(crate) samples: BTreeMap<ReplicaId, Sample>,
    pub(crate) balancing: Balancing,
    /// The hosts whose breaker has opened by itself for the jobs of the node.
    pub(crate) tripped_hosts: BTreeSet<String>,
}

pub(crate) fn from_json<T: DeserializeOwned>(json: &[u8]) -> Result<T, Error> {
    serde_json::from_slice(json)
        .map_err(|source| Error::new(ErrorKind::InvalidInput, "read a message about replicas").with_source(source))
}

impl Local {
    /// Answers the `question` of another node.
    ///
    /// # Errors
    /// If it is malformed, or a log cannot be read.
    pub async fn answer(self: Arc<Self>, question: Vec<u8>) -> Result<Vec<u8>, Error> {
        match from_json(&question)? {
            Question::Live => {
                let report = self.report.borrow().clone().unwrap_or_default();
                to_json(&Live {
                    revision: report.revision,
                    capacity: Host::capacity(),
                    samples: report.samples.clone(),
                    balancing: report.balancing.clone(),
                    tripped_hosts: self.tripped_hosts().into_iter().collect(),
                })
            }
            Question::Image(name) => {
                let settings = self.settings.borrow().clone().filter(|_| !name.starts_with('-'));
                let settings = settings.ok_or_else(|| Error::new(ErrorKind::Unavailable, "look at an image"))?;
                to_json(&Box::pin(self.host.image(settings, &name)).await)
            }
            Question::Output(service, begin) => {
                let failed = || Error::new(ErrorKind::Internal, "read the output of a service");
                let read =
                    tokio::task::spawn_blocking(move || logs::read(self.host.directory(), &service, begin)).await;
                to_json(
                    &read
                        .map_err(|source| failed().with_source(source))?
                        .map_err(|source| failed().with_source(source))?,
                )
            }
        }
    }
}

impl ServicesContext {
    /// The answer of `node` to `question`.
    pub(crate) async fn ask<Answer: DeserializeOwned>(
        &self,
        node: NodeId,
        question: &Question,
    ) -> Result<Answer, Error> {
        let content = to_json(question)?;
        if node == self.site.group().node() {
            return from_json(&Arc::clone(&self.local).answer(content).await?);
        }
        if let Some(links) = &self.links {
            match links.ask(node, Request::Services(content.clone()), RESPONSE_TIMEOUT).await {
                Ok(LinkResponse::Services(answer)) => {
                    metrics::counter!("fleet_service_questions_total", "over" => "link").increment(1);
                    return from_json(&answer);
                }
                Err(error) if error.kind == ErrorKind::DeadlineExceeded => return Err(error),
                Ok(_) | Err(_) => {}
            }
        }
        metrics::counter!("fleet_service_questions_total", "over" => "grpc").increment(1);
        let question = ReplicaQuestion { content };
        from_json(
            &nodes::ask(&self.site, node, RESPONSE_TIMEOUT, ReplicasClient::ask_about_replicas, question)
                .await?
                .content,
        )
    }
}
