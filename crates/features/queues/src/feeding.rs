//! The workflow of a queue, for callers who may add items but may not read workflows.
//!
//! Whoever set the workflow of a queue has chosen it for all items. So the action `queue.add` is enough to run it, and to learn
//! the schema that its items must fit. The name of any other workflow also needs the action `workflow.get`.

use fleet_batch::Schema;
use fleet_core::{Error, ErrorKind};
use fleet_gateway::scope::or_default;
use fleet_model::queues::record::DEFAULT_QUEUE;
use fleet_protocol::pb::v1;
use fleet_protocol::pb::v1::fleet_rpc;
use fleet_protocol::status::error_of;
use fleet_site_access::forward::answer;
use fleet_submission::enqueuing::queue;
use fleet_trust::caller::PeerIdentity;
use tonic::Request;

use crate::Queues;
use crate::adding::workflow_of;

impl Queues {
    /// Checks that `caller` may name the workflow of `request`, at the node that was called.
    pub(crate) async fn accept_items(&self, request: &v1::AddJobsRequest, caller: &PeerIdentity) -> Result<(), Error> {
        let Err(refusal) = self.submissions.accept_name(&request.deployed, caller).await else { return Ok(()) };

        // This node may have no copy of the queue, or an old one.
        let selection = v1::ListQueuesRequest {
            name: or_default(&request.queue, DEFAULT_QUEUE).to_owned(),
            namespaces: Vec::new(),
        };
        let listed = answer(&self.site, Request::new(selection), |request| self.list(request), fleet_rpc::LIST_QUEUES);
        let listed = listed.await.map_err(|status| error_of(&status))?;
        let own = listed.into_inner().queues.into_iter().find_map(|queue| queue.rules?.workflow);
        if own.as_ref() == Some(&request.deployed) { Ok(()) } else { Err(refusal) }
    }

    pub(crate) async fn item_schema(&self, request: v1::GetItemSchemaRequest) -> Result<v1::ItemSchema, Error> {
        let name = or_default(&request.queue, DEFAULT_QUEUE);
        let rules = queue(&self.site.current_reader().await?, name)?.rules;
        let file = self.submissions.deployed_file(&workflow_of(name, &rules)?).await?;

        let reading = tokio::task::spawn_blocking(move || Schema::document_in(&file)).await;
        let failed = |source| Error::new(ErrorKind::Internal, "read the schema of a workflow").with_source(source);
        Ok(match reading.map_err(failed)? {
            Ok(Some(document)) => {
                v1::ItemSchema { document: document.to_string().into_bytes(), problem: String::new() }
            }
            Ok(None) => v1::ItemSchema::default(),
            Err(problem) => v1::ItemSchema { document: Vec::new(), problem: problem.to_string() },
        })
    }
}
