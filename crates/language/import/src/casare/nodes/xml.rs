//! Nodes for XML: calls of the tool server `xml`.
//!
//! CasareRPA shows XML as Python's ElementTree does. So each node queries the elements with their attributes, and the
//! functions in `xml.jq` give the rows that shape.

use serde_json::{Value, json};

use super::files::on_file;
use super::tool::{TIMEOUT_SECONDS, Tool};
use crate::casare::expr::Expr;
use crate::casare::node::Node;
use crate::casare::step::{NodeType, Outcome, Step};

pub(super) const TYPES: &[NodeType] = &[
    (PARSE, parse),
    (READ, read),
    ("WriteXMLFileNode", write),
    (SEARCHES[0], find_all),
    (SEARCHES[1], element),
    (SEARCHES[2], attribute),
    ("XMLToJsonNode", to_json),
    ("JsonToXMLNode", from_json),
];

const PARSE: &str = "ParseXMLNode";
const READ: &str = "ReadXMLFileNode";

/// The types that search the last parsed document if they have no `xml_string`.
const SEARCHES: [&str; 3] = ["XPathQueryNode", "GetXMLElementNode", "GetXMLAttributeNode"];

/// The variable with the text of that document.
const LAST_DOCUMENT: &str = "_xml_root";

/// A query whose rows `xml_elements` can read. `further` has more fields.
fn query<'a>(node: &'a Node<'a>, content: Expr, xpath: Expr, further: &[(&str, &str)]) -> Tool<'a> {
    let mut fields = json!({
        "isElement": "boolean(self::*)",
        "name": "local-name()",
        "uri": "namespace-uri()",
        "value": "string(self::node()[not(self::*)])",
        "text": ["text()[not(preceding-sibling::*[1])]"],
    });
    further.iter().for_each(|(name, xpath)| fields[*name] = Value::from(*xpath));
    Tool::new(node, "xml.query").set("content", content).set("xpath", xpath).set("fields", fields)
}

const CHILDREN: (&str, &str) = ("children", "count(*)");

/// Keeps the document for later nodes, if the file has any that need it.
fn remember(node: &Node<'_>, step: Step) -> Step {
    let mut searches = node.scope.graph.vertices.iter().filter(|vertex| SEARCHES.contains(&vertex.type_name));
    let is_needed = searches.any(|vertex| !vertex.parameters.has("xml_string"));
    step.store(is_needed.then(|| LAST_DOCUMENT.to_owned()), "xml_string")
}

fn searched(node: &Node<'_>) -> Result<Expr, String> {
    if node.vertex.parameters.has("xml_string") {
        return Ok(node.text("xml_string", ""));
    }
    if !node.scope.graph.vertices.iter().any(|vertex| [PARSE, READ].contains(&vertex.type_name)) {
        return Err("`xml_string` is missing".to_owned());
    }
    Ok(node.variable(LAST_DOCUMENT).pipe(r#". // error("no node has parsed or read XML before this one")"#))
}

fn parse(node: &Node<'_>) -> Outcome {
    let content = node.required("xml_string")?.text();
    let step = query(node, content.clone(), "/*".into(), &[CHILDREN]).step(&[]).port("xml_string", content);
    let step = step.output("xml_elements[0] | {root_tag: .tag, root_text: .text, child_count: .children}");
    Ok(remember(node, step.members("root_tag root_text child_count")))
}

fn read(node: &Node<'_>) -> Outcome {
    let file = on_file(node, "files.read")?;
    let mut root = query(node, Expr::jq(".content"), "/*".into(), &[]).task();
    root["output"] = json!({"as": Expr::jq("{root_tag: (.rows[0] | xml_name), xml_string: $input.content}").field()});
    let timeout = node.timeout("timeout", TIMEOUT_SECONDS);
    let step = Step::task(json!({"do": [{"fetch": file.task()}, {"parse": root}], "timeout": timeout}));
    Ok(remember(node, step.ports(&[("root_tag", ".root_tag"), ("xml_string", ".xml_string")])))
}

/// A declaration in the text is replaced, because it may name another encoding than that of the file.
fn write(node: &Node<'_>) -> Outcome {
    let is_pretty = node.is_set("pretty_print", true)?;
    let is_declared = node.is_set("xml_declaration", true)? || is_pretty;
    let label =
        node.text("encoding", "utf-8").pipe(r#"ascii_downcase | rtrimstr("-sig") | sub("^latin.?1$"; "iso-8859-1")"#);
    let content = node.required("xml_string")?.text().pipe(format!(
        r#"if . == "" then error("`xml_string` is empty") elif {is_declared} or . != without_declaration
  then "<?xml version=\"1.0\" encoding=\"" + {label} + "\"?>\n" + without_declaration end"#
    ));
    Ok(on_file(node, "files.write")?.set("content", content).step(&[("file_path", ".path")]))
}

fn find_all(node: &Node<'_>) -> Outcome {
    let xpath = node.required("xpath")?.text().pipe("element_xpath | with_attributes");
    let tail = ("tail", "string(following-sibling::node()[1][self::text()])");
    let ports =
        r#"xml_elements | {results: map({tag, text, attrib, tail}), count: length, first_text: (.[0].text // "")}"#;
    Ok(query(node, searched(node)?, xpath, &[tail]).step(&[]).output(ports).members("results count first_text"))
}

fn element(node: &Node<'_>) -> Outcome {
    let (name, index) = (node.required("tag_name")?.text(), node.integer("index", 0));
    let xpath = Expr::jq(format!(r#"(".//" + {name} | element_xpath) + "[\({index} + 1)]" | with_attributes"#));
    let ports = r#"xml_elements[0] | {found: (. != null), tag: (.tag // ""), text: (.text // ""),
  attributes: (.attrib // {}), child_count: (.children // 0)}"#;
    let step = query(node, searched(node)?, xpath, &[CHILDREN]).step(&[]);
    Ok(step.output(ports).members("found tag text attributes child_count"))
}

fn attribute(node: &Node<'_>) -> Outcome {
    let path = node.given("xpath").map_or(".".into(), Expr::text);
    let (xpath, name) =
        (path.pipe(r#"element_xpath + "[1]" | with_attributes"#), node.required("attribute_name")?.text());
    let ports = format!(r#"xml_elements[0].attrib[{name}] | {{found: (. != null), value: (. // "")}}"#);
    Ok(query(node, searched(node)?, xpath, &[]).step(&[]).output(ports).members("found value"))
}

fn to_json(node: &Node<'_>) -> Outcome {
    let (has_attributes, key) = (node.flag("include_attributes", true), node.text("text_key", "#text"));
    let further = [CHILDREN, ("depth", "count(ancestor::*)")];
    let tool = query(node, node.required("xml_string")?.text(), "//* | //@*".into(), &further);
    let step = tool.step(&[("json_string", ".json_data | json_text(2; false)")]);
    Ok(step.output(format!("{{json_data: (xml_elements | xml_json({has_attributes}; {key}))}}")).members("json_data"))
}

fn from_json(node: &Node<'_>) -> Outcome {
    let data = node.json("json_data").ok_or("`json_data` is missing")?.pipe("parsed_json | xml_value");
    let (root, is_pretty) = (node.text("root_tag", "root"), node.is_set("pretty_print", true)?);
    let tool = Tool::new(node, "xml.write").set("value", Expr::Term(format!("{{({root}): {data}}}")));
    let declaration = Expr::from(if is_pretty { "<?xml version=\"1.0\" ?>\n" } else { "" });
    let text = format!("{declaration} + (.content | without_declaration | rtrim)");
    Ok(tool.set("indent", is_pretty).step(&[("xml_string", &text)]))
}
