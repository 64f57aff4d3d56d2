//! The rules of graphs, on a site in memory.

mod commits;
mod mutations;
mod queries;

use fleet_contracts::graph::Code;
use fleet_core::Error;
use fleet_protocol::pb::v1;
use fleet_store::StateReader;
use serde_json::{Value, json};

use crate::Graphs;

const GRAPH: &str = "acme/shop/prod/team";

fn node(id: &str) -> Value {
    json!({ "op": "add-node", "nodeId": id })
}

fn edge(from: &str, to: &str) -> Value {
    json!({ "op": "add-edge", "edgeId": format!("{from}-{to}"), "from": from, "to": to })
}

fn removal(id: &str) -> Value {
    json!({ "op": "remove-node", "nodeId": id })
}

/// The request for a commit that names no parent.
fn commit(mutations: &[Value]) -> v1::CommitGraphRequest {
    let mutations = json!(mutations).to_string().into_bytes();
    v1::CommitGraphRequest { graph: GRAPH.to_owned(), mutations, ..Default::default() }
}

fn creation(mutations: &[Value]) -> v1::CommitGraphRequest {
    v1::CommitGraphRequest { is_first: true, ..commit(mutations) }
}

fn commit_on(parent: &str, mutations: &[Value]) -> v1::CommitGraphRequest {
    v1::CommitGraphRequest { parent: parent.to_owned(), ..commit(mutations) }
}

fn tag(name: &str, commit: &str) -> v1::GraphTagRequest {
    v1::GraphTagRequest { graph: GRAPH.to_owned(), tag: name.to_owned(), commit: commit.to_owned(), within: Vec::new() }
}

/// The code of the refusal; `None` if there is none.
fn code<T>(result: Result<T, Error>) -> Option<Code> {
    result.err().map(|error| Code::of(&error).unwrap_or_else(|| panic!("it has no code: {error}")))
}

impl Graphs {
    async fn in_memory() -> Self {
        Self::new(fleet_site_fixtures::site().await, 0)
    }

    fn state(&self) -> StateReader {
        self.0.site.reader().unwrap()
    }

    async fn send(&self, request: v1::CommitGraphRequest) -> Result<v1::CommitGraphResponse, Error> {
        self.0.commit(request, "ada".to_owned()).await
    }

    /// The id of the commit that `request` writes or repeats.
    async fn write(&self, request: v1::CommitGraphRequest) -> String {
        self.send(request).await.unwrap().commit.unwrap().commit
    }

    async fn tag(&self, name: &str, commit: &str) -> Result<v1::GraphTag, Error> {
        self.0.set_tag(tag(name, commit), "ada".to_owned()).await
    }
}
