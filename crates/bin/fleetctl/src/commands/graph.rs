//! `graph`: versioned property graphs. The commands that Demon has print its JSON, so that its scripts keep working.

mod showing;

use std::time::Instant;

use clap::{Args, Subcommand};
use fleet_contracts::envelope::{Envelope, Level, Suggestion};
use fleet_contracts::graph::{Code, GraphScope};
use fleet_core::{Error, ErrorKind};
use fleet_operations::Nothing;
use fleet_operations::graphs::capsule::{self, Call, Operation};
use fleet_operations::graphs::{
    self, Comparison, Log, Neighborhood, OneCommit, OneNode, OneTag, Sampling, Version, Way, Which,
};
use fleet_operations::input::Text;
use serde_json::Value;

use crate::error::{Failure, invalid, report};
use crate::input::{milliseconds, read_whole_json};
use crate::render::{self, Format};
use crate::session::Session;

/// Most bytes of a file of mutations. With indentation it is larger than its commit.
const FILE_BYTES_MAX: usize = 16 << 20;

const EXAMPLES: &str = "\
A commit is named by its id, by at least seven digits of it, or by a tag.

Examples:
  fleetctl graph create --tenant-id acme --project-id shop --namespace prod --graph-id team seed.json
  fleetctl graph commit -g acme/shop/prod/team changes.json
  fleetctl graph tag -g acme/shop/prod/team --tag v1
  fleetctl graph query neighbors ada -g acme/shop/prod/team --depth 2 --commit-id v1";

/// Flags of `graph`.
#[derive(Args, Debug)]
#[command(after_help = EXAMPLES)]
pub(crate) struct Flags {
    #[command(subcommand)]
    command: Command,
    #[command(flatten)]
    scope: ScopeFlags,
    /// Site of the graph [default: the site of the endpoint]
    #[arg(long, global = true)]
    site: Option<String>,
}

#[derive(Args, Debug)]
#[command(next_help_heading = "Graph")]
struct ScopeFlags {
    /// Name of the graph, instead of the next four flags
    #[arg(short, long, global = true, env = "FLEET_GRAPH", value_name = "TENANT/PROJECT/NAMESPACE/GRAPH")]
    graph: Option<String>,
    /// Tenant of the graph
    #[arg(long, global = true, value_name = "TENANT")]
    tenant_id: Option<String>,
    /// Project of the tenant
    #[arg(long, global = true, value_name = "PROJECT")]
    project_id: Option<String>,
    /// Namespace in the project
    #[arg(long, global = true)]
    namespace: Option<String>,
    /// Graph in the namespace
    #[arg(long, global = true, value_name = "GRAPH")]
    graph_id: Option<String>,
}

impl ScopeFlags {
    /// The graph. Each single flag replaces its part of the whole name.
    fn scope(self) -> Result<GraphScope, Error> {
        let whole = self.graph.map(|name| name.parse::<GraphScope>()).transpose()?;
        let part = |given: Option<String>, flag: &str, of: fn(&GraphScope) -> &String| {
            let missing = || {
                invalid(format!("--{flag} is missing"))
                    .with_next_step("Name the graph with `-g TENANT/PROJECT/NAMESPACE/GRAPH`.")
            };
            given.or_else(|| whole.as_ref().map(of).cloned()).ok_or_else(missing)
        };
        Ok(GraphScope {
            tenant_id: part(self.tenant_id, "tenant-id", |scope| &scope.tenant_id)?,
            project_id: part(self.project_id, "project-id", |scope| &scope.project_id)?,
            namespace: part(self.namespace, "namespace", |scope| &scope.namespace)?,
            graph_id: part(self.graph_id, "graph-id", |scope| &scope.graph_id)?,
        })
    }
}

/// The value of an unset variable of a script must not mean the newest commit.
fn text(given: &str) -> Result<Text, &'static str> {
    Text::optional(given).ok_or("it is empty")
}

#[derive(Debug, Subcommand)]
enum Command {
    /// List the graphs
    List,
    /// Create a graph with its first commit
    Create {
        /// JSON file with a list of mutations; `-` is standard input
        file: String,
    },
    /// Add a commit
    Commit {
        /// JSON file with a list of mutations; `-` is standard input
        file: String,
        /// The commit that it continues [default: the newest one]
        #[arg(long, value_name = "COMMIT", value_parser = text)]
        parent_ref: Option<Text>,
    },
    /// Give a commit a name
    Tag {
        /// Name of the tag
        #[arg(long, value_parser = text)]
        tag: Text,
        /// The commit [default: the newest one]
        #[arg(long, value_name = "COMMIT", value_parser = text)]
        commit_id: Option<Text>,
    },
    /// List the tags
    ListTags,
    /// Show a commit with its mutations
    GetCommit {
        /// The commit
        #[arg(long, value_name = "COMMIT", value_parser = text)]
        commit_id: Text,
    },
    /// Show a tag
    GetTag {
        /// Name of the tag
        #[arg(long, value_parser = text)]
        tag: Text,
    },
    /// Delete a tag
    DeleteTag {
        /// Name of the tag
        #[arg(long, value_parser = text)]
        tag: Text,
    },
    /// List the commits, newest first
    Log {
        /// Only this commit and its ancestors
        #[arg(value_parser = text)]
        commit: Option<Text>,
        /// Most commits, 1 to 1000
        #[arg(long, default_value_t = 50, value_parser = clap::value_parser!(u32).range(1..=1000))]
        limit: u32,
        /// The page that an earlier call has named
        #[arg(long, default_value_t = 0, hide_default_value = true)]
        page: u64,
    },
    /// Compare two commits
    Diff {
        /// The first commit [default: the parent of the second one]
        #[arg(value_parser = text)]
        from: Option<Text>,
        /// The second commit [default: the newest one]
        #[arg(value_parser = text)]
        to: Option<Text>,
    },
    /// Find nodes and paths at any commit
    Query {
        #[command(subcommand)]
        query: Query,
        /// The commit [default: the newest one]
        #[arg(long, global = true, visible_alias = "tag", value_name = "COMMIT", value_parser = text)]
        commit_id: Option<Text>,
    },
    /// Delete a graph with all its commits and tags
    Delete {
        /// Confirm that its history is lost
        #[arg(long)]
        yes: bool,
    },
}

#[derive(Debug, Subcommand)]
enum Query {
    /// Show a node
    Node {
        /// Id of the node
        node: String,
    },
    /// List the nodes near a node, in any direction
    Neighbors {
        /// Id of the node
        node: String,
        /// Most edges between the two [default: 1]
        #[arg(long)]
        depth: Option<u32>,
    },
    /// Find a shortest path between two nodes, in any direction
    Path {
        /// Id of the first node
        from: String,
        /// Id of the last node
        to: String,
        /// Most edges of the path [default: no limit]
        #[arg(long)]
        max_depth: Option<u32>,
    },
    /// Show up to 60 nodes with their edges
    Sample {
        /// Id of the node in the middle
        #[arg(value_parser = text)]
        node: Option<Text>,
    },
}

fn mutations(file: &str) -> Result<Vec<Value>, Error> {
    let coded = |mut error: Error| {
        if error.kind == ErrorKind::InvalidInput {
            error.message = Code::InvalidMutation.error(&error.message).message;
        }
        error
    };
    match read_whole_json(file, FILE_BYTES_MAX, "file of mutations").map_err(coded)? {
        Value::Array(mutations) => Ok(mutations),
        _ => Err(Code::InvalidMutation.error(format!("{file} must have a JSON array of mutations"))),
    }
}

pub(crate) async fn run(session: &Session, Flags { command, scope, site }: Flags) -> Result<(), Failure> {
    let (site, format) = (site.as_deref(), session.format);
    let operation = match command {
        Command::List => {
            let found = session.run(graphs::LIST, site, Nothing {}).await?;
            return Ok(render::data(format, &found, || showing::graphs(&found.graphs))?);
        }
        Command::Create { file } => mutations(&file).map(|seed| Operation::Create { seed }),
        Command::Commit { file, parent_ref } => {
            mutations(&file).map(|mutations| Operation::Commit { parent_ref, mutations, branch: true })
        }
        Command::Tag { tag, commit_id } => Ok(Operation::Tag { tag, commit_id }),
        Command::DeleteTag { tag } => Ok(Operation::DeleteTag { tag }),
        Command::ListTags => Ok(Operation::ListTags {}),
        other => return Ok(show(session, site, scope.scope()?.name()?, other).await?),
    };
    let (scope, began) = (scope.scope()?, Instant::now());
    let reply = async {
        session.call(capsule::run(session.calls_at(site, true)?, Call { scope, operation: operation? }, None)).await
    }
    .await;
    let took = Some(milliseconds(began.elapsed()));
    match reply {
        Ok(reply) => {
            let envelope = reply
                .warnings
                .into_iter()
                .fold(Envelope::success(reply.data), |all, one| all.noting(Level::Warning, one));
            Ok(as_json(format, &envelope.took(took))?)
        }
        Err(error) => {
            let (code, message) = Code::split(&error);
            let mut envelope = Envelope::failure(Some(code), message.clone()).noting(Level::Error, message).took(took);
            envelope.suggestions.extend(error.next_step.clone().map(Suggestion::action));
            as_json(format, &envelope)?;
            _ = report(&error.into());
            // Demon has one exit code for all failures.
            Err(Failure::Printed(ErrorKind::FailedPrecondition))
        }
    }
}

/// Prints `view` as JSON, unless YAML is selected.
fn as_json(format: Format, view: &impl serde::Serialize) -> Result<(), Error> {
    render::data(if format == Format::Table { Format::Json } else { format }, view, String::new)
}

/// Runs a command whose result is no envelope.
async fn show(session: &Session, site: Option<&str>, graph: String, command: Command) -> Result<(), Error> {
    let format = session.format;
    match command {
        Command::GetCommit { commit_id } => as_json(
            format,
            &session.run(graphs::GET_COMMIT, site, OneCommit { graph, commit: commit_id }).await?.into_event()?,
        ),
        Command::GetTag { tag } => as_json(format, &session.run(graphs::GET_TAG, site, OneTag { graph, tag }).await?),
        Command::Log { commit, limit, page } => {
            let found = session
                .run(graphs::LOG, site, Log { graph: graph.clone(), from: commit, limit, page, mutations: false })
                .await?;
            let tags = session.run(graphs::LIST_TAGS, site, Which { graph }).await?.tags;
            render::data(format, &found, || showing::commits(&found.commits, &tags))?;
            found.next.iter().for_each(|next| render::say_next(format, "commits", &next.to_string()));
            Ok(())
        }
        Command::Diff { from, to } => {
            let found = session.run(graphs::DIFF, site, Comparison { graph, from, to }).await?;
            render::data(format, &found, || showing::differences(&found.differences))
        }
        Command::Query { query: asked, commit_id } => {
            query(session, site, Version { graph, commit: commit_id }, asked).await
        }
        Command::Delete { yes: true } => {
            let deleted = session.run(graphs::DELETE, site, Which { graph }).await?;
            render::data(format, &deleted, || {
                format!("Deleted {} (commits: {}, tags: {}).", deleted.graph, deleted.commits, deleted.tags)
            })
        }
        _ => Err(invalid(format!("only a backup can bring back the commits of {graph}"))
            .with_next_step("To delete it, add `--yes`.")),
    }
}

async fn query(session: &Session, site: Option<&str>, at: Version, query: Query) -> Result<(), Error> {
    let exists = |missing: &[String]| match missing.first() {
        Some(id) => Err(Error::new(ErrorKind::NotFound, format!("the node `{id}` does not exist at this commit"))),
        None => Ok(()),
    };
    let found = match query {
        Query::Node { node } => session.run(graphs::NODE, site, OneNode { at, node }).await?,
        Query::Neighbors { node, depth } => {
            session.run(graphs::NEIGHBORS, site, Neighborhood { start: OneNode { at, node }, depth }).await?
        }
        Query::Path { from, to, max_depth } => {
            let found = session.run(graphs::PATH, site, Way { at, from, to, max_depth }).await?;
            exists(&found.missing)?;
            return render::data(session.format, &found, || showing::path(&found.path));
        }
        Query::Sample { node } => {
            let center = node.as_ref().map(|id| id.0.clone());
            let found = session.run(graphs::SAMPLE, site, Sampling { at, node }).await?;
            exists(center.filter(|id| found.nodes.iter().all(|node| node.node_id != *id)).as_slice())?;
            return render::data(session.format, &found, || showing::sample(&found));
        }
    };
    exists(&found.missing)?;
    render::data(session.format, &found, || showing::nodes(&found.nodes))
}
