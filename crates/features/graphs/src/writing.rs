//! The requests that change graphs, on the leader. Each is decided on the current state, and applies only to that state.

use std::time::Duration;

use fleet_contracts::graph::{Code, check_name};
use fleet_core::limits::DOCUMENT_BYTES_MAX;
use fleet_core::{Digest, Error, ErrorKind};
use fleet_model::command::{Action, Outcome};
use fleet_model::graphs;
use fleet_model::graphs::command::{GraphCommand, GraphEdit};
use fleet_model::graphs::record::{GraphDraft, GraphMutation};
use fleet_model::graphs::tables::DELETED_GRAPHS;
use fleet_protocol::pb::v1;
use fleet_site_access::{blocking, check_reserve, read_failed};
use fleet_store::{StateRead, StateReader};
use uuid::Uuid;

use crate::committing::Plan;
use crate::mutations::Mutations;
use crate::reading::{Found, check_reach, info, tag_message};
use crate::{GraphsContext, committing};

/// Most graphs of a site, and most tags of a graph. Their lists must fit into a message.
pub(crate) const GRAPHS_MAX: u64 = 10_000;
pub(crate) const TAGS_MAX: u64 = 10_000;
/// The time between two looks for rows that an earlier leader did not delete.
const PURGE_EVERY: Duration = Duration::from_secs(60);

/// `mutations` in parts that each fit into a log entry.
fn parts(mutations: Vec<GraphMutation>) -> Vec<Vec<GraphMutation>> {
    let (mut parts, mut last, mut bytes) = (Vec::new(), Vec::new(), 0);
    for mutation in mutations {
        let ids = mutation
            .effects
            .iter()
            .map(|one| one.id.len() + one.ends.as_ref().map_or(0, |(from, to)| from.len() + to.len()));
        let size = mutation.text.0.as_slice().len() + ids.sum::<usize>() + 32;
        if bytes + size > DOCUMENT_BYTES_MAX {
            parts.push(std::mem::take(&mut last));
            bytes = 0;
        }
        bytes += size;
        last.push(mutation);
    }
    parts.push(last);
    parts
}

/// A decided request for a commit. A known commit has no warnings and no parts.
struct Prepared {
    /// The state on which it was decided.
    state: StateReader,
    plan: Plan,
    warnings: Vec<String>,
    parts: Vec<Vec<GraphMutation>>,
}

fn prepare(state: StateReader, asked: &v1::CommitGraphRequest, mutations: &Mutations) -> Result<Prepared, Error> {
    let plan = committing::plan(&state, asked, mutations)?;
    let Plan::New { parent, .. } = plan else {
        return Ok(Prepared { state, plan, warnings: Vec::new(), parts: Vec::new() });
    };
    let warnings = committing::warnings(&state, &asked.graph, parent, mutations)?;
    Ok(Prepared { state, plan, warnings, parts: parts(mutations.stored()) })
}

impl GraphsContext {
    async fn propose(&self, command: GraphCommand) -> Result<Outcome, Error> {
        // Only a request that had no result in time can come between. The client repeats its own.
        let again = |error: Error| match error.kind {
            ErrorKind::Conflict => Error::new(ErrorKind::Unavailable, "another change of a graph came first"),
            _ => error,
        };
        self.site.propose(Action::Graph(Box::new(command))).await.map_err(again)
    }

    /// Commits an `edit` of `graph` that was decided on `state`, and returns its position.
    async fn change(&self, state: StateReader, graph: &str, by: String, edit: GraphEdit) -> Result<u64, Error> {
        self.change_once(state, graph, by, edit, None).await
    }

    /// The same, and notes the `key` of its request.
    async fn change_once(
        &self,
        state: StateReader,
        graph: &str,
        by: String,
        edit: GraphEdit,
        key: Option<Digest>,
    ) -> Result<u64, Error> {
        let after = graphs::totals(&state).map_err(read_failed)?.position;
        drop(state);

        let graph = graph.to_owned();
        let command = match key {
            Some(key) => GraphCommand::ChangeOnce { after, graph, by, edit, key },
            None => GraphCommand::Change { after, graph, by, edit },
        };
        self.propose(command).await?;
        self.changed.notify_waiters();
        Ok(after + 1)
    }

    pub(crate) async fn commit(
        &self,
        mut asked: v1::CommitGraphRequest,
        by: String,
    ) -> Result<v1::CommitGraphResponse, Error> {
        check_reach(&asked.graph, &asked.within)?;
        if asked.is_first && !asked.parent.is_empty() {
            return Err(Error::new(ErrorKind::InvalidInput, "the first commit of a graph has no parent"));
        }
        let if_empty = if asked.is_first { Code::EmptySeed } else { Code::EmptyMutations };
        let json = std::mem::take(&mut asked.mutations);
        let mutations = blocking("read the changes of a graph", move || Mutations::parse(&json, if_empty)).await?;

        let _writing = self.writing.lock().await;
        let state = self.site.current_reader().await?;
        let request = asked.clone();
        let Prepared { state, plan, warnings, mut parts } =
            blocking("change a graph", move || prepare(state, &request, &mutations)).await?;
        let (position, is_new) = match plan {
            Plan::Known(position) => (position, false),
            Plan::New { id, parent, is_parent_implied } => {
                check_reserve(&self.site, self.reserve_bytes)?;

                let attempt = Uuid::new_v4().as_u128();
                let mut count = 0;
                let last = parts.pop().unwrap_or_default();
                for mutations in parts {
                    self.propose(GraphCommand::Draft { part: count, draft: GraphDraft { attempt, mutations } }).await?;
                    count += 1;
                }
                let edit =
                    GraphEdit::Commit { id, parent, is_parent_implied, drafted: (attempt, count), mutations: last };
                (self.change_once(state, &asked.graph, by, edit, committing::key_of(&asked)).await?, true)
            }
        };
        let state = self.site.reader()?;
        let found = Found::new(&state, &asked.graph, &[], Code::GraphNotFound)?;
        let commit = found.message(position, found.commit(position)?.1, false)?;
        Ok(v1::CommitGraphResponse { commit: Some(commit), is_new, warnings })
    }

    pub(crate) async fn set_tag(&self, asked: v1::GraphTagRequest, by: String) -> Result<v1::GraphTag, Error> {
        check_name("tag", &asked.tag)?;
        if Digest::from_hex(&asked.tag).is_some() {
            return Err(Code::InvalidName.error("a tag must not look like the id of a commit"));
        }
        let _writing = self.writing.lock().await;
        let state = self.site.current_reader().await?;
        let found = Found::new(&state, &asked.graph, &asked.within, Code::CommitNotFound)?;
        let (commit, known) = (found.resolve(&asked.commit, Code::CommitNotFound)?, found.tag(&asked.tag)?);
        if known.is_none() && found.graph.size.tags >= TAGS_MAX {
            return Err(Error::new(ErrorKind::FailedPrecondition, format!("a graph has at most {TAGS_MAX} tags")));
        }
        if known.is_none_or(|known| known.commit != commit) {
            self.change(state, &asked.graph, by, GraphEdit::Tag { name: asked.tag.clone(), commit: Some(commit) })
                .await?;
        }
        let state = self.site.reader()?;
        let tag = Found::new(&state, &asked.graph, &[], Code::GraphNotFound)?.existing_tag(&asked.tag)?;
        Ok(tag_message(asked.tag, tag))
    }

    pub(crate) async fn delete_tag(&self, asked: v1::GraphTagRequest, by: String) -> Result<v1::GraphTag, Error> {
        let _writing = self.writing.lock().await;
        let state = self.site.current_reader().await?;
        let tag = Found::new(&state, &asked.graph, &asked.within, Code::TagNotFound)?.existing_tag(&asked.tag)?;
        self.change(state, &asked.graph, by, GraphEdit::Tag { name: asked.tag.clone(), commit: None }).await?;
        let at = Found::new(&self.site.reader()?, &asked.graph, &[], Code::GraphNotFound)?.graph.changed_at;
        Ok(v1::GraphTag { at_ms: at.0, ..tag_message(asked.tag, tag) })
    }

    pub(crate) async fn delete(&self, asked: v1::DeleteGraphRequest, by: String) -> Result<v1::GraphInfo, Error> {
        let _writing = self.writing.lock().await;
        let state = self.site.current_reader().await?;
        let graph = Found::new(&state, &asked.graph, &asked.within, Code::GraphNotFound)?.graph;
        self.change(state, &asked.graph, by, GraphEdit::Delete).await?;
        self.deleted.notify_one();
        Ok(info(asked.graph, &graph))
    }

    /// Deletes the rows of deleted graphs whenever this node leads.
    pub(crate) async fn purge(&self) {
        loop {
            if let Err(error) = self.purge_all().await
                && !error.kind.is_retryable()
            {
                tracing::warn!(%error, "the space of a deleted graph was not freed");
            }
            let _is_due = tokio::time::timeout(PURGE_EVERY, self.deleted.notified()).await.is_err();
        }
    }

    async fn purge_all(&self) -> Result<(), Error> {
        let has_rows = || {
            Ok::<_, Error>(!self.site.reader()?.scan(&DELETED_GRAPHS, &(), None, 1).map_err(read_failed)?.is_empty())
        };
        while self.site.group().serving_term().is_some() && has_rows()? {
            self.propose(GraphCommand::Purge).await?;
        }
        Ok(())
    }
}
