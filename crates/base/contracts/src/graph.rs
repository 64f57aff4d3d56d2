//! Graphs in the formats of Demon: names, mutations, nodes, edges, events and the codes of errors.

use std::fmt;
use std::str::FromStr;

use fleet_core::{Error, ErrorKind};
use schemars::JsonSchema;
use serde::{Deserialize, Deserializer, Serialize, de};
use serde_json::Value;

/// The namespace whose jobs reach the graphs of all tenants. Rituals are in it.
pub const ALL_TENANTS: &str = "default";

/// Most bytes of a part of a graph's name, and of a tag.
const NAME_BYTES_MAX: usize = 64;

/// The name of a graph. As a text it is `TENANT/PROJECT/NAMESPACE/GRAPH`.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize, JsonSchema, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct GraphScope {
    /// The tenant. For the scopes of keys and users, it is a namespace.
    pub tenant_id: String,
    /// The project of the tenant.
    pub project_id: String,
    /// The namespace in the project.
    pub namespace: String,
    /// The graph in that namespace.
    pub graph_id: String,
}

/// Checks a part of a graph's name, or a tag. `what` names it in the error.
///
/// # Errors
/// If it is empty or too long, or has other characters than those of Demon's schemas.
pub fn check_name(what: &str, name: &str) -> Result<(), Error> {
    let is_allowed = |byte: u8| byte.is_ascii_alphanumeric() || b"._-".contains(&byte);
    // In an address, a name of dots would be another path.
    if name.len() <= NAME_BYTES_MAX && name.bytes().all(is_allowed) && name.bytes().any(|byte| byte != b'.') {
        return Ok(());
    }
    let name = fleet_core::text::cut(name, 2 * NAME_BYTES_MAX).escape_debug();
    Err(Code::InvalidName.error(format!(
        "the {what} `{name}` must have 1 to {NAME_BYTES_MAX} letters, digits, `.`, `_` or `-`, and not only dots"
    )))
}

impl GraphScope {
    /// Its name as one text.
    ///
    /// # Errors
    /// If a part is not valid.
    pub fn name(&self) -> Result<String, Error> {
        check_name("tenant", &self.tenant_id)?;
        check_name("project", &self.project_id)?;
        check_name("namespace", &self.namespace)?;
        check_name("graph", &self.graph_id)?;
        Ok(self.to_string())
    }
}

impl fmt::Display for GraphScope {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}/{}/{}/{}", self.tenant_id, self.project_id, self.namespace, self.graph_id)
    }
}

impl FromStr for GraphScope {
    type Err = Error;

    fn from_str(name: &str) -> Result<Self, Error> {
        let parts: Vec<String> = name.splitn(5, '/').map(str::to_owned).collect();
        let wrong = |_| Code::InvalidName.error("the name of a graph is TENANT/PROJECT/NAMESPACE/GRAPH");
        let [tenant_id, project_id, namespace, graph_id] = parts.try_into().map_err(wrong)?;
        let scope = Self { tenant_id, project_id, namespace, graph_id };
        scope.name().map(|_| scope)
    }
}

/// A property of a node or an edge.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize, JsonSchema, Serialize)]
#[serde(deny_unknown_fields)]
pub struct Property {
    /// Its name.
    pub key: String,
    /// Its value.
    #[serde(deserialize_with = "Value::deserialize")]
    pub value: Value,
}

/// Reads properties from a list, or from an object in the order of its members.
fn properties<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Vec<Property>, D::Error> {
    let mut properties: Vec<Property> = match Value::deserialize(deserializer)? {
        Value::Object(members) => members.into_iter().map(|(key, value)| Property { key, value }).collect(),
        Value::Array(items) if items.iter().all(Value::is_object) => {
            serde_json::from_value(items.into()).map_err(|error| de::Error::custom(format!("a property: {error}")))?
        }
        _ => {
            return Err(de::Error::custom(
                "`properties` must be an object, or a list of objects with `key` and `value`",
            ));
        }
    };
    properties.iter_mut().for_each(|property| property.value.sort_all_objects());
    Ok(properties)
}

/// A change of a graph. Adding and updating both replace the whole node or edge.
///
/// The id of a commit depends on this JSON, so the order of the fields must never change.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize, JsonSchema, Serialize)]
#[serde(tag = "op", rename_all = "kebab-case", rename_all_fields = "camelCase", deny_unknown_fields)]
#[expect(missing_docs, reason = "the fields are those of `Node` and `Edge`")]
pub enum Mutation {
    /// Adds a node.
    AddNode {
        node_id: String,
        #[serde(default)]
        labels: Vec<String>,
        #[serde(default, deserialize_with = "properties", skip_serializing_if = "Vec::is_empty")]
        properties: Vec<Property>,
    },
    /// Replaces a node.
    UpdateNode {
        node_id: String,
        labels: Vec<String>,
        #[serde(deserialize_with = "properties")]
        properties: Vec<Property>,
    },
    /// Removes a node and its edges.
    RemoveNode { node_id: String },
    /// Adds an edge.
    AddEdge {
        edge_id: String,
        from: String,
        to: String,
        label: Option<String>,
        #[serde(default, deserialize_with = "properties")]
        properties: Vec<Property>,
    },
    /// Replaces an edge.
    UpdateEdge {
        edge_id: String,
        from: String,
        to: String,
        label: Option<String>,
        #[serde(deserialize_with = "properties")]
        properties: Vec<Property>,
    },
    /// Removes an edge.
    RemoveEdge { edge_id: String },
}

impl Mutation {
    /// The node or edge that it writes; `None` if it removes one.
    pub fn into_item(self) -> Option<Item> {
        match self {
            Self::AddNode { node_id, labels, properties } | Self::UpdateNode { node_id, labels, properties } => {
                Some(Item::Node(Node { node_id, labels, properties }))
            }
            Self::AddEdge { edge_id, from, to, label, properties }
            | Self::UpdateEdge { edge_id, from, to, label, properties } => {
                Some(Item::Edge(Edge { edge_id, from, to, label, properties }))
            }
            Self::RemoveNode { .. } | Self::RemoveEdge { .. } => None,
        }
    }
}

/// A node at one commit.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize, JsonSchema, Serialize)]
#[serde(rename_all = "camelCase")]
#[schemars(rename = "GraphNode")]
pub struct Node {
    /// Its id.
    pub node_id: String,
    /// Its labels.
    pub labels: Vec<String>,
    /// Its properties.
    pub properties: Vec<Property>,
}

/// An edge at one commit.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize, JsonSchema, Serialize)]
#[serde(rename_all = "camelCase")]
#[schemars(rename = "GraphEdge")]
pub struct Edge {
    /// Its id.
    pub edge_id: String,
    /// The id of the node at which it begins.
    pub from: String,
    /// The id of the node at which it ends.
    pub to: String,
    /// Its label.
    pub label: Option<String>,
    /// Its properties.
    pub properties: Vec<Property>,
}

/// A node or an edge.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize, JsonSchema, Serialize)]
#[serde(untagged)]
#[schemars(rename = "GraphItem")]
pub enum Item {
    /// A node.
    Node(Node),
    /// An edge.
    Edge(Edge),
}

/// A node or an edge that differs between two commits.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize, JsonSchema, Serialize)]
#[schemars(rename = "GraphDifference")]
pub struct Difference {
    /// `added`, `changed` or `removed`.
    pub change: String,
    /// `node` or `edge`.
    pub kind: String,
    /// Its id.
    pub id: String,
    /// It at the first commit.
    pub before: Option<Item>,
    /// It at the second commit.
    pub after: Option<Item>,
}

/// An event of a graph.
#[derive(Clone, Debug, JsonSchema, Serialize)]
pub struct GraphEvent {
    /// What happened.
    #[serde(flatten)]
    pub change: GraphChange,
    /// The graph.
    #[serde(flatten)]
    pub scope: GraphScope,
    /// The time of the event.
    #[schemars(title = "Time", extend("format" = "date-time"))]
    pub ts: String,
    /// Who has made the change.
    pub actor: Option<String>,
}

/// What happened to a graph.
#[derive(Clone, Debug, JsonSchema, Serialize)]
#[serde(tag = "event", rename_all_fields = "camelCase")]
pub enum GraphChange {
    /// A graph has a new commit.
    #[serde(rename = "graph.commit.created:v1")]
    Committed {
        /// The id of the commit.
        commit_id: String,
        /// The commit that it continues.
        #[serde(skip_serializing_if = "Option::is_none")]
        parent_commit_id: Option<String>,
        /// Whether its author has named no parent. Its id is then computed without one.
        #[serde(default, skip_serializing_if = "std::ops::Not::not")]
        parent_implied: bool,
        /// Its changes, in order.
        #[schemars(with = "Vec<Mutation>")]
        mutations: Vec<Value>,
        /// Their number.
        mutations_count: Option<u32>,
    },
    /// A tag of a graph was set or deleted.
    #[serde(rename = "graph.tag.updated:v1")]
    Tagged {
        /// The tag.
        tag: String,
        /// What was done.
        #[schemars(extend("enum" = ["set", "delete"]))]
        action: String,
        /// The commit that it names now.
        #[serde(skip_serializing_if = "Option::is_none")]
        commit_id: Option<String>,
        /// The commit that it named before.
        #[serde(skip_serializing_if = "Option::is_none")]
        previous_commit_id: Option<String>,
    },
}

/// Why a request about a graph was refused. The code ends the message of its error, so it passes every protocol.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Code {
    /// A new graph has no mutations.
    EmptySeed,
    /// A commit has no mutations.
    EmptyMutations,
    /// A mutation is malformed.
    InvalidMutation,
    /// A name of a graph or a tag is malformed.
    InvalidName,
    /// A commit exceeds a limit.
    CommitTooLarge,
    /// Its id belongs to a commit with another effect.
    CommitConflict,
    /// The graph already exists.
    GraphExists,
    /// The graph does not exist.
    GraphNotFound,
    /// The parent of a new commit does not exist.
    ParentNotFound,
    /// A commit does not exist.
    CommitNotFound,
    /// A tag does not exist.
    TagNotFound,
    /// The commit of a query does not exist.
    MaterializationFailed,
    /// A query exceeds a limit.
    QueryTooLarge,
}

const CODES: [(Code, &str, ErrorKind); 13] = [
    (Code::EmptySeed, "EMPTY_SEED", ErrorKind::InvalidInput),
    (Code::EmptyMutations, "EMPTY_MUTATIONS", ErrorKind::InvalidInput),
    (Code::InvalidMutation, "INVALID_MUTATION", ErrorKind::InvalidInput),
    (Code::InvalidName, "INVALID_NAME", ErrorKind::InvalidInput),
    (Code::CommitTooLarge, "COMMIT_TOO_LARGE", ErrorKind::InvalidInput),
    (Code::CommitConflict, "COMMIT_CONFLICT", ErrorKind::Conflict),
    (Code::GraphExists, "GRAPH_EXISTS", ErrorKind::Conflict),
    (Code::GraphNotFound, "GRAPH_NOT_FOUND", ErrorKind::NotFound),
    (Code::ParentNotFound, "PARENT_NOT_FOUND", ErrorKind::NotFound),
    (Code::CommitNotFound, "COMMIT_NOT_FOUND", ErrorKind::NotFound),
    (Code::TagNotFound, "TAG_NOT_FOUND", ErrorKind::NotFound),
    (Code::MaterializationFailed, "MATERIALIZATION_FAILED", ErrorKind::NotFound),
    (Code::QueryTooLarge, "QUERY_TOO_LARGE", ErrorKind::FailedPrecondition),
];

impl Code {
    /// The error with this code.
    pub fn error(self, message: impl fmt::Display) -> Error {
        let (_, word, kind) = CODES[self as usize];
        Error::new(kind, format!("{message} [{word}]"))
    }

    /// The code of `error`, if it has one.
    pub fn of(error: &Error) -> Option<Self> {
        let (_, word) = error.message.strip_suffix(']')?.rsplit_once(" [")?;
        CODES.iter().find(|(_, known, _)| *known == word).map(|(code, ..)| *code)
    }

    /// The word for `error` and its message without it. An error without a code has the word of its kind.
    pub fn split(error: &Error) -> (String, String) {
        match (Self::of(error), error.kind) {
            (Some(code), _) => {
                let word = CODES[code as usize].1;
                (word.to_owned(), error.message[..error.message.len() - word.len() - " []".len()].to_owned())
            }
            (None, ErrorKind::Internal) => ("INTERNAL_ERROR".to_owned(), fleet_core::error::chain(error)),
            (None, kind) => (kind.as_str().to_ascii_uppercase(), fleet_core::error::chain(error)),
        }
    }
}

// A misplaced row does not compile.
const _: () = {
    let mut row = 0;
    while row < CODES.len() {
        assert!(CODES[row].0 as usize == row);
        row += 1;
    }
};
