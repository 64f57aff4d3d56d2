//! The graphs of a site, and one graph with its drawing, commits, tags and mutations. The parameters are those of Demon.

mod drawing;

use fleet_contracts::graph::GraphScope;
use fleet_core::Error;
use fleet_operations::Nothing;
use fleet_operations::graphs::views::{Graph, GraphCommit, GraphSample, GraphTag};
use fleet_operations::graphs::{self, Log, OneCommit, Sampling, Version, Which};
use fleet_operations::input::Text;
use fleet_operations::output::time_ms;
use fleet_protocol::text::size;
use maud::{Html, html};
use serde_json::json;

use crate::address::Address;
use crate::page::Page;
use crate::parts::table::{Column, Table};
use crate::parts::{self, json, notice, text, time};
use crate::visit::Visit;

const SCOPE: [(&str, &str); 4] =
    [("tenantId", "Tenant"), ("projectId", "Project"), ("namespace", "Namespace"), ("graphId", "Graph")];
const REFRESH_MS: u32 = 5_000;
const COMMITS_PER_PAGE: u32 = 20;

fn short(id: &str) -> String {
    id.chars().take(12).collect()
}

/// The page of the graph `name`.
fn address(visit: &Visit, name: &str) -> Address {
    SCOPE.iter().zip(name.split('/')).fold(visit.to("/graph"), |to, ((key, _), part)| to.with(key, part))
}

/// `to` with the parameters of this page that say which graph and commit it shows.
fn here(visit: &Visit, commit: &str) -> Address {
    SCOPE.iter().fold(visit.to("/graph"), |to, (key, _)| to.with(key, visit.query(key))).with("commit", commit)
}

pub(super) async fn page(visit: Visit) -> Result<Page, Error> {
    let parts = SCOPE.map(|(key, _)| visit.query(key).to_owned());
    if parts.iter().any(String::is_empty) {
        return list(&visit).await;
    }
    let [tenant_id, project_id, namespace, graph_id] = parts;
    one(&visit, GraphScope { tenant_id, project_id, namespace, graph_id }.name()?).await
}

async fn list(visit: &Visit) -> Result<Page, Error> {
    let mut all = visit.read(graphs::LIST, Nothing {}).await?.graphs;
    all.retain(|one| {
        SCOPE.iter().zip(one.graph.split('/')).all(|((key, _), part)| ["", part].contains(&visit.query(key)))
    });
    let columns = vec![
        Column::new("Graph", "graph", |row: &Graph| json!(row.graph)),
        Column::number("Commits", "commits", |row: &Graph| json!(row.commits)),
        Column::number("Tags", "tags", |row: &Graph| json!(row.tags)).wide(),
        Column::number("Size", "bytes", |row: &Graph| json!(row.bytes)).cell(|row| html! { (size(row.bytes)) }).wide(),
        Column::time("Changed", "changedAt", visit, |row: &Graph| json!(row.changed_at)),
    ];
    let hint = "A graph keeps nodes and edges with their history. Create one with `fleetctl graph create`.";
    let table = Table::new(visit, "graphs", columns).link(|row| address(visit, &row.graph)).empty(notice::empty(
        "No graphs",
        hint,
        html! {},
    ));
    let content = html! {
        (parts::heading(&super::answer(all.len(), "graph", &[]), html! {}, html! {}))
        section.sheet { (table.render(&all)) }
    };
    Ok(Page::new("Graphs", content).following(None, REFRESH_MS))
}

async fn one(visit: &Visit, graph: String) -> Result<Page, Error> {
    let (page, limit) = (visit.query("before").parse().unwrap_or(0), COMMITS_PER_PAGE);
    let log = visit.read(graphs::LOG, Log { graph: graph.clone(), limit, page, ..Log::default() }).await?;
    let tags = visit.read(graphs::LIST_TAGS, Which { graph: graph.clone() }).await?.tags;
    let at = Version { graph: graph.clone(), commit: Text::optional(visit.query("commit")) };
    let sample = visit.read(graphs::SAMPLE, Sampling { at, node: Text::optional(visit.query("node")) }).await?;
    let commit = visit
        .read(graphs::GET_COMMIT, OneCommit { graph: graph.clone(), commit: Text(sample.commit_id.clone()) })
        .await?;
    let selected = here(visit, visit.query("commit"));
    let buttons = html! {
        @if !visit.query("commit").is_empty() { a.button href=(here(visit, "")) { "Newest commit" } }
        a.button href=(visit.to("/graph")) { "All graphs" }
    };
    let older = html! { @if let Some(next) = log.next { p { a href=(selected.clone().with("before", next)) { "Older commits" } } } };
    let content = html! {
        (parts::heading(&graph, html! { span.quiet { "Commit " (short(&commit.commit_id)) } }, buttons))
        (parts::sheet("Nodes and edges", picture(visit, &sample, &selected).await?))
        div.columns {
            div.stack {
                (parts::sheet("Commits", html! { (commits(visit, &log.commits, &tags)) (older) }))
                (parts::sheet("Tags", tag_table(visit, &tags)))
            }
            (parts::sheet("This commit", details(visit, &commit)))
        }
    };
    Ok(Page::new(graph, content).following(None, REFRESH_MS))
}

async fn picture(visit: &Visit, sample: &GraphSample, selected: &Address) -> Result<Html, Error> {
    let center = visit.query("node");
    let node = sample.nodes.iter().find(|node| node.node_id == center);
    let drawn = {
        let (sample, selected, center) = (sample.clone(), selected.clone(), center.to_owned());
        crate::heavy::run(move || drawing::draw(&sample, &center, |id| selected.clone().with("node", id))).await?
    };
    Ok(html! {
        div.stack {
            form.buttons action=(selected.path()) {
                @for (name, value) in selected.pairs() { input type="hidden" name=(name) value=(value); }
                input #node name="node" value=(center) aria-label="Id of a node" placeholder="Id of a node";
                button { "Show its neighbors" }
            }
            @if !center.is_empty() && node.is_none() { p { "The node " (text::name(center)) " does not exist at this commit." } }
            @if sample.nodes.is_empty() && sample.edges.is_empty() { p.quiet { "There is nothing to draw." } } @else { div.drawing data-zoom="fit" { (drawn) } }
            p.quiet {
                (text::count(sample.nodes.len(), "node")) " and " (text::count(sample.edges.len(), "edge"))
                @if sample.partial { " are shown. The graph has more: select a node to see those around it." } @else { "." }
            }
            @if let Some(node) = node { (json::viewer(visit, "Selected node", "selected", &json!(node))) }
        }
    })
}

fn commits(visit: &Visit, commits: &[GraphCommit], tags: &[GraphTag]) -> Html {
    let tags_of = |row: &GraphCommit| {
        tags.iter()
            .filter(|tag| tag.commit_id == row.commit_id)
            .map(|tag| tag.tag.as_str())
            .collect::<Vec<_>>()
            .join(", ")
    };
    let columns = vec![
        Column::new("Commit", "commitId", |row: &GraphCommit| json!(short(&row.commit_id))),
        Column::new("Parent", "parent", |row: &GraphCommit| json!(row.parent_commit_id.as_deref().map(short))).wide(),
        Column::number("Mutations", "mutations", |row: &GraphCommit| json!(row.mutations_count)),
        Column::new("Tags", "tags", |row: &GraphCommit| json!(tags_of(row))).wide(),
        Column::time("Time", "at", visit, |row: &GraphCommit| json!(row.at)),
    ];
    Table::new(visit, "commits", columns)
        .brief()
        .link(|row| here(visit, &row.commit_id).with("before", visit.query("before")))
        .render(commits)
}

fn tag_table(visit: &Visit, tags: &[GraphTag]) -> Html {
    let columns = vec![
        Column::new("Tag", "tag", |row: &GraphTag| json!(row.tag)),
        Column::new("Commit", "commitId", |row: &GraphTag| json!(short(&row.commit_id))),
        Column::time("Set", "timestamp", visit, |row: &GraphTag| json!(row.timestamp)),
    ];
    let empty = html! { p.quiet { "The graph has no tags." } };
    Table::new(visit, "tags", columns).link(|row| here(visit, &row.commit_id)).empty(empty).render(tags)
}

fn details(visit: &Visit, commit: &GraphCommit) -> Html {
    let parent = html! { @if let Some(id) = &commit.parent_commit_id { a href=(here(visit, id)) { (short(id)) } } @else { "None" } };
    let facts = parts::facts([
        ("Id", parts::copyable(&commit.commit_id)),
        ("Parent", parent),
        ("Time", time::exact(time_ms(&Some(commit.at.clone())))),
        ("By", text::name(&commit.by)),
    ]);
    html! { div.stack { (facts) (json::viewer(visit, "Mutations", "mutations", &json!(commit.mutations))) } }
}
