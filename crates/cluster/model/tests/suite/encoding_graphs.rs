//! The bytes of commands and rows about graphs and runs.

use fleet_core::{Digest, Timestamp};
use fleet_model::command::Action;
use fleet_model::graphs::command::{GraphCommand, GraphEdit};
use fleet_model::graphs::record::{
    Commit, CommitPlace, Graph, GraphChange, GraphDraft, GraphEvent, GraphMutation, GraphSize, GraphTag, GraphTotals,
    ItemEffect, ItemKind, ItemVersion, MutationText,
};
use fleet_model::jobs::record::run::{RunMark, RunStep};

use crate::encoding::{check_commands, check_in};
use crate::test_site::job_id;

fn place() -> CommitPlace {
    CommitPlace { position: 300, id: Digest::of(b"a") }
}

fn ends() -> Option<(String, String)> {
    Some(("a".to_owned(), "b".to_owned()))
}

#[test]
fn graph_commands_keep_their_bytes() {
    let effect = ItemEffect { kind: ItemKind::Edge, id: "e".to_owned(), is_present: true, ends: ends() };
    let mutations = vec![GraphMutation { text: MutationText("{}".into()), effects: vec![effect] }];
    let draft = GraphDraft { attempt: 9, mutations: mutations.clone() };
    let change = |edit| GraphCommand::Change { after: 7, graph: "a/b/c/d".to_owned(), by: "ann".to_owned(), edit };
    let (id, parent) = (Digest::of(b"b"), Some(place()));
    let commands = [
        ("teams-graph-draft", GraphCommand::Draft { part: 1, draft }),
        (
            "teams-graph-commit",
            change(GraphEdit::Commit { id, parent, is_parent_implied: true, drafted: (9, 2), mutations }),
        ),
        ("teams-graph-tag", change(GraphEdit::Tag { name: "v1".to_owned(), commit: parent })),
        ("teams-graph-delete", change(GraphEdit::Delete)),
        ("teams-graph-purge", GraphCommand::Purge),
    ];
    let actions = commands.map(|(name, command)| (name, Action::Graph(Box::new(command))));
    check_commands(include_str!("fixtures/graph-commands.txt"), actions.into());
}

#[test]
fn graph_rows_keep_their_bytes() {
    let (rows, at) = (include_str!("fixtures/graph-rows.txt"), Timestamp(1_000));
    let size = GraphSize { events: 1, commits: 2, tags: 3, bytes: 4 };
    let event = |change| GraphEvent { graph: "a/b/c/d".to_owned(), at, by: "ann".to_owned(), change };
    let (id, parent) = (Digest::of(b"b"), Some(place()));
    let commit = Commit { id, parent, is_parent_implied: false, line: 5, is_continued: true, mutations: 6 };
    check_in(rows, "totals", &GraphTotals { position: 7, graphs: 8, size });
    check_in(rows, "graph", &Graph { number: 7, newest: place(), changed_at: at, size });
    check_in(rows, "commit", &event(GraphChange::Commit(commit)));
    check_in(rows, "tag-event", &event(GraphChange::Tag { name: "v1".to_owned(), before: None, after: Some(id) }));
    check_in(rows, "tag", &GraphTag { commit: place(), position: 7, at });
    check_in(rows, "item", &ItemVersion { line: 5, mutation: Some(6), ends: ends() });
    check_in(rows, "run-mark", &RunMark { job: job_id(2), at, step: RunStep::Ended });
    check_in(rows, "attempt-mark", &RunMark { job: job_id(2), at, step: RunStep::AttemptFailed(3) });
}
