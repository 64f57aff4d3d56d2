//! The methods for graphs. The leader handles all of them.

use std::sync::Arc;
use std::time::Duration;

use fleet_core::{Error, ErrorKind};
use fleet_gateway::Gateway;
use fleet_gateway::route::{Reply, at_leader, with_request};
use fleet_model::graphs;
use fleet_protocol::pb::v1;
use fleet_protocol::pb::v1::graphs_rpc;
use fleet_site_access::forward::{answer, trusted_sender};
use fleet_site_access::{Site, blocking, read_failed};
use fleet_store::StateReader;
use fleet_workflow::dsl::call::graph::GRAPH;
use tonic::Request;

use crate::{Graphs, function, reading};

/// The longest wait for a further event.
const WAIT_MAX: Duration = Duration::from_secs(2);

impl Graphs {
    /// Runs `read` on the current state, beside the threads of the node.
    async fn read<Asked: Send + 'static, Found: Send + 'static>(
        &self,
        asked: Asked,
        read: fn(&StateReader, &Asked) -> Result<Found, Error>,
    ) -> Result<Found, Error> {
        let failed = || Error::new(ErrorKind::Internal, "read a graph");
        let permit = Arc::clone(&self.0.reads).acquire_owned().await.map_err(|source| failed().with_source(source))?;
        let state = self.0.site.current_reader().await?;
        blocking("read a graph", move || (read(&state, &asked), permit).0).await
    }

    async fn events(&self, asked: v1::ListGraphEventsRequest) -> Result<v1::GraphEvents, Error> {
        let changed = self.0.changed.notified();
        if asked.waits && graphs::totals(&self.0.site.reader()?).map_err(read_failed)?.position <= asked.after {
            let _is_same = tokio::time::timeout(WAIT_MAX, changed).await.is_err();
        }
        self.read(asked, reading::events).await
    }
}

/// Serves the graphs of `site` to clients and jobs. Commits keep `reserve_bytes` of the disk free.
#[rustfmt::skip]
pub fn install(gateway: &mut Gateway, site: Site, reserve_bytes: u64) {
    let graphs = Graphs::new(site, reserve_bytes);
    gateway.spawn(graphs.clone().run());
    gateway
        .feature(Arc::new(graphs))
        .add(with_request(graphs_rpc::COMMIT_GRAPH, commit_graph).within_namespaces(|request| &mut request.within))
        .add(with_request(graphs_rpc::SET_GRAPH_TAG, set_graph_tag).within_namespaces(|request| &mut request.within))
        .add(with_request(graphs_rpc::DELETE_GRAPH_TAG, delete_graph_tag).within_namespaces(|request| &mut request.within))
        .add(with_request(graphs_rpc::DELETE_GRAPH, delete_graph).within_namespaces(|request| &mut request.within))
        .add(at_leader(graphs_rpc::LIST_GRAPHS, async |graphs: &Graphs, asked| graphs.read(asked, reading::list).await)
            .within_namespaces(|request| &mut request.within))
        .add(at_leader(graphs_rpc::LIST_GRAPH_COMMITS, async |graphs: &Graphs, asked| graphs.read(asked, reading::commits).await)
            .within_namespaces(|request| &mut request.within))
        .add(at_leader(graphs_rpc::LIST_GRAPH_TAGS, async |graphs: &Graphs, asked| graphs.read(asked, reading::tags).await)
            .within_namespaces(|request| &mut request.within))
        .add(at_leader(graphs_rpc::LIST_GRAPH_EVENTS, Graphs::events).within_namespaces(|request| &mut request.within))
        .add(at_leader(graphs_rpc::GET_GRAPH_ITEMS, async |graphs: &Graphs, asked| graphs.read(asked, reading::items).await)
            .within_namespaces(|request| &mut request.within))
        .function(|name| name == GRAPH, function::run, function::wording);
}

async fn commit_graph(graphs: &Graphs, mut request: Request<v1::CommitGraphRequest>) -> Reply<v1::CommitGraphResponse> {
    let by = trusted_sender(&mut request, "graphs")?.name;
    answer(&graphs.0.site, request, |asked| graphs.0.commit(asked, by), graphs_rpc::COMMIT_GRAPH).await
}

async fn set_graph_tag(graphs: &Graphs, mut request: Request<v1::GraphTagRequest>) -> Reply<v1::GraphTag> {
    let by = trusted_sender(&mut request, "graphs")?.name;
    answer(&graphs.0.site, request, |asked| graphs.0.set_tag(asked, by), graphs_rpc::SET_GRAPH_TAG).await
}

async fn delete_graph_tag(graphs: &Graphs, mut request: Request<v1::GraphTagRequest>) -> Reply<v1::GraphTag> {
    let by = trusted_sender(&mut request, "graphs")?.name;
    answer(&graphs.0.site, request, |asked| graphs.0.delete_tag(asked, by), graphs_rpc::DELETE_GRAPH_TAG).await
}

async fn delete_graph(graphs: &Graphs, mut request: Request<v1::DeleteGraphRequest>) -> Reply<v1::GraphInfo> {
    let by = trusted_sender(&mut request, "graphs")?.name;
    answer(&graphs.0.site, request, |asked| graphs.0.delete(asked, by), graphs_rpc::DELETE_GRAPH).await
}
