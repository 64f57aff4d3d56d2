//! Nodes for databases: calls of the tool server `sql`.
//!
//! Every call has the address and the account of the node's `DatabaseConnectNode`. A reference in a statement becomes a
//! parameter, so its value is never part of the SQL.

use serde_json::{Value, json};

use super::command::only_reference;
use super::tool::Tool;
use crate::casare::expr::Expr;
use crate::casare::node::Node;
use crate::casare::reference::{self, Piece};
use crate::casare::step::{NodeType, Outcome, Step};
use crate::casare::{functions, handle};

pub(super) const TYPES: &[NodeType] = &[
    ("DatabaseConnectNode", connect),
    ("CloseDatabaseNode", |node| end(node, "sql.rollback")),
    ("ExecuteQueryNode", query),
    ("ExecuteNonQueryNode", execute),
    ("ExecuteBatchNode", batch),
    ("BeginTransactionNode", |node| Ok(Database::of(node)?.call(node, "sql.begin").step(&[CONNECTION]))),
    ("CommitTransactionNode", |node| end(node, "sql.commit")),
    ("RollbackTransactionNode", |node| end(node, "sql.rollback")),
    ("TableExistsNode", |node| columns(node, &[("exists", ".count > 0")])),
    ("GetTableColumnsNode", |node| columns(node, &[("columns", ".rows"), ("column_names", "[.rows[].name]")])),
    ("DatabaseSuperNode", by_action),
];

/// The port only shows which database a node uses.
const CONNECTION: (&str, &str) = ("connection", "null");

struct Database<'a> {
    /// The node with the account.
    account: Node<'a>,
    scheme: &'static str,
    url: Expr,
}

impl<'a> Database<'a> {
    fn of(node: &Node<'a>) -> Result<Self, String> {
        let account = Node::new(node.scope, account(node).ok_or("the file has no DatabaseConnectNode")?);
        let written = account.name("connection_string").and_then(|url| Some(url.split_once("://")?.0.to_owned()));
        if written.is_some() {
            account.accept("db_type");
        }
        let (scheme, port) = match written.map_or_else(|| account.choice("db_type", "sqlite"), Ok)?.as_str() {
            "sqlite" => ("sqlite", 0),
            "postgresql" | "postgres" => ("postgres", 5432),
            "mysql" | "mariadb" => ("mysql", 3306),
            other => return Err(format!("`db_type` must be sqlite, postgresql or mysql, not `{other}`")),
        };
        let url = match account.given("connection_string") {
            Some(url) => url.text(),
            None if scheme == "sqlite" => {
                reference::concatenate(["sqlite:".into(), account.text("database", ":memory:")])
            }
            None => {
                let (host, port) = (account.text("host", "localhost"), account.integer("port", port));
                let name = account.required("database")?;
                reference::concatenate([format!("{scheme}://").into(), host, ":".into(), port, "/".into(), name])
            }
        };
        Ok(Self { account, scheme, url })
    }

    fn call(&self, node: &'a Node<'a>, tool: &'static str) -> Tool<'a> {
        let tool = Tool::new(node, tool).set("url", self.url.clone());
        if self.scheme == "sqlite" {
            tool
        } else {
            tool.login(&self.account).maybe("tls", self.account.given("ssl").map(Expr::flag))
        }
    }

    fn placeholder(&self, number: usize) -> String {
        if self.scheme == "postgres" { format!("${number}") } else { "?".to_owned() }
    }

    /// The statement with a placeholder for each reference, or for the whole string literal around it, and their values.
    fn bind(&self, pieces: &[Piece<'_>]) -> Result<(String, Vec<Expr>), String> {
        // The statement split at its quotes: every second part is inside a literal.
        let mut parts: Vec<Vec<Expr>> = vec![Vec::new()];
        for piece in pieces {
            let values: Vec<Expr> = match piece {
                Piece::Value(value) => vec![value.clone()],
                Piece::Text(text) => text.split('\'').map(Expr::from).collect(),
            };
            for (index, value) in values.into_iter().enumerate() {
                // Two quotes in a literal are one quote of its text.
                let is_doubled = parts.len() % 2 == 1 && parts.len() > 1 && parts.last() == Some(&vec!["".into()]);
                if index > 0 && is_doubled {
                    parts.pop();
                    append(&mut parts, "'".into());
                } else if index > 0 {
                    parts.push(Vec::new());
                }
                append(&mut parts, value);
            }
        }
        if parts.len().is_multiple_of(2) {
            return Err("a quote in the statement is not closed".to_owned());
        }
        let (mut sql, mut bound) = (String::new(), Vec::new());
        for (index, part) in parts.into_iter().enumerate() {
            let (quote, values) = if index % 2 == 1 { ("'", vec![reference::concatenate(part)]) } else { ("", part) };
            for value in values {
                if let Expr::Constant(Value::String(text)) = &value {
                    sql.push_str(&format!("{quote}{}{quote}", text.replace('\'', "''")));
                } else {
                    bound.push(value);
                    sql.push_str(&self.placeholder(bound.len()));
                }
            }
        }
        Ok((sql, bound))
    }

    fn statement(&self, node: &'a Node<'a>, tool: &'static str) -> Result<Tool<'a>, String> {
        let (query, parameters) = (node.required("query sql")?.text(), node.list("parameters"));
        if !has_inner_references(node, "query sql") {
            return Ok(self.call(node, tool).set("sql", query).set("parameters", parameters));
        }
        if parameters != json!([]).into() {
            return Err("a statement with `parameters` must not have references; add them to `parameters`".to_owned());
        }
        let text = node.raw("query sql").and_then(Value::as_str).unwrap_or_default();
        let (sql, values) = self.bind(&reference::split(text, node.scope))?;
        let (mut sql, mut values) = (Expr::from(sql), functions::list(&values));
        if let Some(port) = node.connected("query sql") {
            sql = port.pipe(format!("or_else({sql})")).text();
            values = port.pipe(format!("if . == null then {values} else [] end"));
        }
        Ok(self.call(node, tool).set("sql", sql).set("parameters", values))
    }
}

/// The node that has the address and the account for `node`.
fn account(node: &Node<'_>) -> Option<usize> {
    const CONNECT: &str = "DatabaseConnectNode";
    let graph = node.scope.graph;
    let has_address = |index: &usize| {
        ["database", "connection_string"].iter().any(|name| graph.vertices[*index].parameters.peek_text(name).is_some())
    };
    if has_address(&node.index) {
        return Some(node.index);
    }
    let linked = handle::linked(graph, node.index, "connection", CONNECT);
    let found = linked.or_else(|| handle::nearest(graph, node.index, CONNECT));
    // With one database, every connection means that one.
    if linked.is_some() || (0..graph.vertices.len()).filter(has_address).count() == 1 {
        node.accept("connection");
    }
    found.or_else(|| (0..graph.vertices.len()).find(has_address))
}

/// Whether the configuration mixes text and references. It is also the fallback of a connected port.
fn has_inner_references(node: &Node<'_>, names: &str) -> bool {
    node.configured(names).is_some_and(|value| value.constant().is_none()) && only_reference(node, names).is_none()
}

fn append(parts: &mut [Vec<Expr>], value: Expr) {
    if let Some(last) = parts.last_mut() {
        last.push(value);
    }
}

/// Checks that a server accepts the account. A file of SQLite may not exist yet.
fn connect(node: &Node<'_>) -> Outcome {
    let database = Database::of(node)?;
    match database.scheme {
        "sqlite" => Ok(Step::default().ports(&[CONNECTION])),
        _ => Ok(database.call(node, "sql.query").set("sql", "SELECT 1").step(&[CONNECTION])),
    }
}

fn end(node: &Node<'_>, tool: &'static str) -> Outcome {
    Ok(Tool::new(node, tool).set("url", Database::of(node)?.url).step(&[CONNECTION]))
}

fn query(node: &Node<'_>) -> Outcome {
    let ports = [("results", ".rows"), ("row_count", ".count"), ("columns", ".columns"), CONNECTION];
    Ok(Database::of(node)?.statement(node, "sql.query")?.step(&ports).alias("rows", "results"))
}

fn execute(node: &Node<'_>) -> Outcome {
    let ports = [("rows_affected", ".affected"), ("last_insert_id", ".lastInsertId"), CONNECTION];
    Ok(Database::of(node)?.statement(node, "sql.execute")?.step(&ports))
}

fn batch(node: &Node<'_>) -> Outcome {
    let statements = node.list("statements");
    if has_inner_references(node, "statements") {
        return Err("`statements` must not have references; use an ExecuteNonQueryNode for each".to_owned());
    }
    let mut call = Database::of(node)?.call(node, "sql.execute").set("sql", Expr::jq("$statement")).task();
    call["output"] = json!({"as": "${ $input + [{rows_affected: .affected}] }"});
    let each = json!({"each": "statement", "in": Expr::jq(statements).field()});
    let task = json!({"input": {"from": "${ [] }"}, "for": each, "do": [{"request": call}]});
    Ok(Step::task(task).ports(&[
        ("results", "."),
        ("total_rows_affected", "map(.rows_affected) | add // 0"),
        CONNECTION,
    ]))
}

fn columns(node: &Node<'_>, ports: &[(&str, &str)]) -> Outcome {
    let database = Database::of(node)?;
    let standard = |schema: &str| {
        format!(
            "SELECT column_name AS name, data_type AS type FROM information_schema.columns \
             WHERE table_name = {} AND table_schema = {schema} ORDER BY ordinal_position",
            database.placeholder(1)
        )
    };
    let sql = match database.scheme {
        "sqlite" => "SELECT name, type FROM pragma_table_info(?)".to_owned(),
        "postgres" => standard("current_schema()"),
        _ => standard("database()"),
    };
    let table = functions::list(&[node.required("table_name")?.text()]);
    Ok(database.call(node, "sql.query").set("sql", sql).set("parameters", table).step(ports))
}

fn by_action(node: &Node<'_>) -> Outcome {
    match node.choice("action", "")?.replace([' ', '-', '_'], "").as_str() {
        "connect" => connect(node),
        "query" | "executequery" => query(node),
        "execute" | "nonquery" | "executenonquery" => execute(node),
        "batch" | "executebatch" => batch(node),
        "close" | "disconnect" => end(node, "sql.rollback"),
        other => Err(format!("the action `{other}` is not supported")),
    }
}
