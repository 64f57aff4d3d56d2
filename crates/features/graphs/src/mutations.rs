//! The mutations of one commit: their limits, the id that Demon gives them, and their effect on a graph. Pure.

use std::collections::{BTreeMap, BTreeSet};
use std::io;

use fleet_contracts::graph::{Code, Item, Mutation};
use fleet_core::text::cut;
use fleet_core::{Digest, Error, ErrorKind};
use fleet_model::graphs::record::{GraphMutation, ItemEffect, ItemKind, MutationText};
use serde::{Deserialize, Serialize};
use serde_json::Value;
use serde_json::ser::Formatter;

/// Most mutations of a commit. All of them are applied in one transaction.
const COUNT_MAX: usize = 10_000;
/// Most bytes of all mutations of a commit, as compact JSON.
const COMMIT_BYTES_MAX: usize = 1 << 20;
/// Most bytes of one mutation. It must fit into one log entry.
const MUTATION_BYTES_MAX: usize = 64 << 10;
/// Most bytes of the id of a node or an edge.
const ID_BYTES_MAX: usize = 256;
/// Most levels of a mutation. Responses add levels, and readers of JSON accept only some more.
const DEPTH_MAX: u32 = 64;

/// The valid mutations of one commit, each with its JSON.
#[derive(Clone, Debug)]
pub struct Mutations(Vec<(Mutation, Vec<u8>)>);

/// For each item that a commit touches: the index of the mutation that decides about it, and whether it exists afterwards.
type Effects<'a> = BTreeMap<(ItemKind, &'a str), (usize, bool)>;

impl Mutations {
    /// Reads a JSON array. `if_empty` is the code for one without mutations.
    ///
    /// # Errors
    /// If it is empty, exceeds a limit, or has an invalid mutation.
    pub fn parse(json: &[u8], if_empty: Code) -> Result<Self, Error> {
        let too_large = |what: String| {
            Code::CommitTooLarge.error(what).with_next_step("Divide the mutations among several commits.")
        };
        let values: Vec<Value> = serde_json::from_slice(json).map_err(|error| {
            Code::InvalidMutation.error(format!("the mutations must be a JSON array: {}", cut(&error.to_string(), 200)))
        })?;
        if values.is_empty() {
            return Err(if_empty.error("there are no mutations"));
        }
        if values.len() > COUNT_MAX {
            return Err(too_large(format!("the commit has {} mutations, and the limit is {COUNT_MAX}", values.len())));
        }
        let mutations = (1..).zip(&values).map(|(number, value)| read(number, value)).collect::<Result<Vec<_>, _>>()?;
        let bytes: usize = mutations.iter().map(|(_, text)| text.len()).sum();
        if bytes > COMMIT_BYTES_MAX {
            return Err(too_large(format!("the mutations have {bytes} bytes, and the limit is {COMMIT_BYTES_MAX}")));
        }
        Ok(Self(mutations))
    }

    /// The id of their commit in the graph `name`. It does not depend on their order.
    pub fn id(&self, name: &str, parent: Option<Digest>) -> Digest {
        let parent = parent.map(|id| id.to_string()).unwrap_or_default();
        let mut texts: Vec<&[u8]> = self.0.iter().map(|(_, text)| text.as_slice()).collect();
        texts.sort_unstable();
        let parts = name.split('/').chain([parent.as_str()]).map(str::as_bytes).chain(texts);
        Digest::of(&parts.flat_map(|part| [part, b"|"]).collect::<Vec<_>>().concat())
    }

    fn effects(&self) -> Effects<'_> {
        let mut effects = Effects::new();
        for (index, (mutation, _)) in self.0.iter().enumerate() {
            let (kind, id) = subject(mutation);
            effects.insert(
                (kind, id),
                (index, !matches!(mutation, Mutation::RemoveNode { .. } | Mutation::RemoveEdge { .. })),
            );
            if matches!(mutation, Mutation::RemoveNode { .. }) {
                effects.insert((ItemKind::Removal, id), (index, true));
            }
        }
        // An edge does not outlast a later removal of one of its nodes.
        let ended = effects.iter().filter(|(_, (index, _))| {
            let is_removed = |node| effects.get(&(ItemKind::Removal, node)).is_some_and(|(later, _)| later > index);
            ends(&self.0[*index].0).is_some_and(|(from, to)| is_removed(from) || is_removed(to))
        });
        let ended: Vec<_> = ended.map(|(key, (index, _))| (*key, (*index, false))).collect();
        effects.extend(ended);
        effects
    }

    /// Whether `other`, which has the same mutations in any order, gives the same graph.
    pub fn has_effect_of(&self, other: &Self) -> bool {
        let results = |all: &Self| -> Vec<Option<Item>> {
            let item = |(index, is_present): (usize, bool)| all.0[index].0.clone().into_item().filter(|_| is_present);
            all.effects().into_values().map(item).collect()
        };
        results(self) == results(other)
    }

    /// The nodes that they update or link without adding them.
    pub(crate) fn expected_nodes(&self) -> BTreeSet<&str> {
        let mut expected = BTreeSet::new();
        let mut added = BTreeSet::new();
        for (mutation, _) in &self.0 {
            match mutation {
                Mutation::AddNode { node_id, .. } => drop(added.insert(node_id.as_str())),
                Mutation::UpdateNode { node_id, .. } => drop(expected.insert(node_id.as_str())),
                other => expected.extend(ends(other).into_iter().flat_map(|(from, to)| [from, to])),
            }
        }
        &expected - &added
    }

    /// The nodes and edges that they name.
    pub(crate) fn subjects(&self) -> BTreeSet<(ItemKind, String)> {
        self.effects().into_keys().map(|(kind, id)| (kind, id.to_owned())).collect()
    }

    /// Their form for the log.
    pub(crate) fn stored(&self) -> Vec<GraphMutation> {
        let text = |(_, text): &(Mutation, Vec<u8>)| MutationText(text.clone().into());
        let mut stored: Vec<_> =
            self.0.iter().map(|one| GraphMutation { text: text(one), effects: Vec::new() }).collect();
        for ((kind, id), (index, is_present)) in self.effects() {
            let ends = ends(&self.0[index].0).filter(|_| is_present).map(|(from, to)| (from.to_owned(), to.to_owned()));
            stored[index].effects.push(ItemEffect { kind, id: id.to_owned(), is_present, ends });
        }
        stored
    }
}

/// The mutation in `value`, and its JSON as Demon writes it. `number` counts from 1.
fn read(number: usize, value: &Value) -> Result<(Mutation, Vec<u8>), Error> {
    let invalid = |problem: &str| Code::InvalidMutation.error(format!("mutation {number}: {}", cut(problem, 300)));
    if !value.is_object() {
        return Err(invalid("it must be an object with `op`"));
    }
    if fleet_journal::depth(value) > DEPTH_MAX {
        return Err(invalid(&format!("it is nested more than {DEPTH_MAX} levels deep")));
    }
    let mutation = Mutation::deserialize(value).map_err(|error| invalid(&error.to_string()))?;
    let ids = ends(&mutation).into_iter().flat_map(<[&str; 2]>::from).chain([subject(&mutation).1]);
    if ids.into_iter().any(|id| id.is_empty() || id.len() > ID_BYTES_MAX) {
        return Err(invalid(&format!("an id has 1 to {ID_BYTES_MAX} bytes")));
    }
    let mut text = Vec::new();
    mutation
        .serialize(&mut serde_json::Serializer::with_formatter(&mut text, DemonNumbers))
        .map_err(|source| Error::new(ErrorKind::Internal, "write a mutation").with_source(source))?;
    if text.len() > MUTATION_BYTES_MAX {
        let message = format!("mutation {number} has {} bytes, and the limit is {MUTATION_BYTES_MAX}", text.len());
        return Err(Code::CommitTooLarge
            .error(message)
            .with_next_step("Keep large values elsewhere, and store their addresses."));
    }
    Ok((mutation, text))
}

/// Compact JSON in which an exponent has no plus sign, whichever version of the library writes it.
struct DemonNumbers;

impl Formatter for DemonNumbers {
    fn write_f64<W: ?Sized + io::Write>(&mut self, writer: &mut W, value: f64) -> io::Result<()> {
        writer.write_all(Value::from(value).to_string().replace("e+", "e").as_bytes())
    }
}

fn subject(mutation: &Mutation) -> (ItemKind, &str) {
    match mutation {
        Mutation::AddNode { node_id, .. } | Mutation::UpdateNode { node_id, .. } | Mutation::RemoveNode { node_id } => {
            (ItemKind::Node, node_id)
        }
        Mutation::AddEdge { edge_id, .. } | Mutation::UpdateEdge { edge_id, .. } | Mutation::RemoveEdge { edge_id } => {
            (ItemKind::Edge, edge_id)
        }
    }
}

/// The nodes of the edge that `mutation` writes.
fn ends(mutation: &Mutation) -> Option<(&str, &str)> {
    match mutation {
        Mutation::AddEdge { from, to, .. } | Mutation::UpdateEdge { from, to, .. } => Some((from, to)),
        _ => None,
    }
}
