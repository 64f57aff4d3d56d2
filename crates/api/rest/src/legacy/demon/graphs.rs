//! The routes for graphs. They only read. As in Demon, a graph that does not exist has no commits and no tags.

use std::convert::Infallible;
use std::time::Duration;

use axum::http::{HeaderValue, StatusCode, header};
use axum::response::IntoResponse;
use axum::response::sse::{Event, KeepAlive, Sse};
use fleet_contracts::graph::{Code, GraphEvent, GraphScope};
use fleet_core::Error;
use fleet_operations::graphs::views::event_of;
use fleet_operations::graphs::{self, Log, RESULT_BYTES_MAX};
use fleet_protocol::methods::Method;
use fleet_protocol::pb::v1;
use fleet_protocol::pb::v1::graphs_client::GraphsClient;
use futures_util::{StreamExt, stream};
use serde::Serialize;
use serde_json::json;

use crate::legacy::request::{Reply, Request, ok};

const HEARTBEAT_EVERY: Duration = Duration::from_secs(25);
/// The commits in the first event of a stream.
const FIRST_COMMITS: usize = 50;

fn scope(request: &Request) -> Result<GraphScope, Error> {
    let part = |name: &str| request.required(name).map(str::to_owned);
    Ok(GraphScope {
        tenant_id: part("tenantId")?,
        project_id: part("projectId")?,
        namespace: part("namespace")?,
        graph_id: part("graphId")?,
    })
}

fn is_missing(error: &Error) -> bool {
    Code::of(error) == Some(Code::GraphNotFound)
}

/// The `limit` newest commits of `graph`, each with its position.
async fn newest(request: &Request, graph: &str, limit: usize) -> Result<Vec<(u64, GraphEvent)>, Error> {
    let (mut commits, mut next, mut bytes) = (Vec::new(), Some(0), 0);
    while let Some(page) = next.filter(|_| commits.len() < limit) {
        if bytes > RESULT_BYTES_MAX {
            return Err(Code::QueryTooLarge
                .error(format!("the commits have more than {RESULT_BYTES_MAX} bytes; use a smaller `limit`")));
        }
        let log = Log {
            graph: graph.to_owned(),
            limit: (limit - commits.len()) as u32,
            page,
            mutations: true,
            ..Log::default()
        };
        let found = match graphs::LOG.call(request.calls.clone(), log).await {
            Err(error) if is_missing(&error) => return Ok(Vec::new()),
            found => found?,
        };
        for commit in found.commits {
            bytes += commit.mutations.iter().map(|mutation| mutation.to_string().len()).sum::<usize>();
            commits.push((commit.position, commit.into_event()?));
        }
        next = found.next;
    }
    Ok(commits)
}

pub(in crate::legacy) async fn commits(request: Request) -> Reply {
    // Demon lowers a limit that is too high.
    let limit = request.number("limit", 1..=usize::MAX)?.map_or(FIRST_COMMITS, |limit| limit.min(1_000));
    ok(Vec::from_iter(newest(&request, &scope(&request)?.name()?, limit).await?.into_iter().map(|(_, commit)| commit)))
}

/// The response with `body` and its entity tag, or 304 if the sender has it.
fn tagged(request: &Request, tag: &str, body: impl Serialize) -> Reply {
    let tag = format!("\"{tag}\"");
    let is_known = crate::router::has_tag(&request.headers, &tag);
    let mut response = if is_known { StatusCode::NOT_MODIFIED.into_response() } else { ok(body)? };
    response.headers_mut().extend(HeaderValue::try_from(tag).ok().map(|tag| (header::ETAG, tag)));
    Ok(response)
}

pub(in crate::legacy) async fn commit(request: Request) -> Reply {
    let which = json!({ "graph": scope(&request)?.name()?, "commit": request.required("commit")? });
    let commit = request.run(graphs::GET_COMMIT, which).await?;
    tagged(&request, &commit.commit_id.clone(), commit.into_event()?)
}

pub(in crate::legacy) async fn tags(request: Request) -> Reply {
    match request.run(graphs::LIST_TAGS, json!({ "graph": scope(&request)?.name()? })).await {
        Err(error) if is_missing(&error) => ok(json!([])),
        found => ok(found?.tags),
    }
}

pub(in crate::legacy) async fn tag(request: Request) -> Reply {
    let tag = request
        .run(graphs::GET_TAG, json!({ "graph": scope(&request)?.name()?, "tag": request.required("tag")? }))
        .await?;
    tagged(&request, &format!("{}:{}", tag.tag, tag.commit_id), &tag)
}

/// `init` with the newest commits, and then `commit` for each new one. A client that connects again misses none.
pub(in crate::legacy) async fn stream(request: Request) -> Reply {
    let (scope, calls) = (scope(&request)?, request.calls.clone());
    let graph = scope.name()?;
    let known = request.headers.get("last-event-id").and_then(|id| id.to_str().ok()?.parse::<u64>().ok());
    let (init, after) = match known {
        Some(position) => {
            // A caller who may not read the graph gets its refusal as the status.
            newest(&request, &graph, 1).await?;
            (None, position)
        }
        None => {
            let (positions, commits): (Vec<_>, Vec<_>) =
                newest(&request, &graph, FIRST_COMMITS).await?.into_iter().unzip();
            let (after, data) = (
                positions.first().copied().unwrap_or(0),
                json!({ "type": "init", "scope": scope, "commits": commits }),
            );
            (Some(Event::default().event("init").id(after.to_string()).data(data.to_string())), after)
        }
    };
    let next = move |after: Option<u64>| {
        let (calls, graph) = (calls.clone(), graph.clone());
        async move {
            let asked = v1::ListGraphEventsRequest { graph, after: after?, waits: true, ..Default::default() };
            Some(calls.fleet(GraphsClient::list_graph_events, asked).await.and_then(new_commits).unwrap_or_else(
                |error| {
                    let (code, message) = Code::split(&error);
                    (
                        vec![
                            Event::default()
                                .event("error")
                                .data(json!({ "type": "error", "code": code, "message": message }).to_string()),
                        ],
                        None,
                    )
                },
            ))
        }
    };
    let later = stream::unfold(Some(after), next)
        .flat_map(stream::iter)
        .take_until(request.calls.refused(Method::GraphsListGraphEvents));
    let heartbeat = KeepAlive::new()
        .interval(HEARTBEAT_EVERY)
        .event(Event::default().event("heartbeat").data(r#"{"type":"heartbeat"}"#));
    Ok(Sse::new(stream::iter(init).chain(later).map(Ok::<_, Infallible>)).keep_alive(heartbeat).into_response())
}

/// The events for the commits in `page`, and the position after it.
fn new_commits(page: v1::GraphEvents) -> Result<(Vec<Event>, Option<u64>), Error> {
    let one = |commit: v1::GraphEvent| {
        let event = Event::default().event("commit").id(commit.position.to_string());
        Ok(event.data(json!({ "type": "commit", "commit": event_of(commit)? }).to_string()))
    };
    let events: Result<_, Error> = page.events.into_iter().filter(|event| event.tag.is_empty()).map(one).collect();
    Ok((events?, Some(page.next)))
}
