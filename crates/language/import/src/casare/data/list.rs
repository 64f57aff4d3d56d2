//! Lists. A node returns a new list and leaves its input unchanged.

use super::{Action, NUMBERED, collection, number, optional_integer, select};
use crate::casare::expr::Expr;
use crate::casare::node::Node;
use crate::casare::python;
use crate::casare::step::{NodeType, Outcome, Step};

pub(super) const TYPES: &[NodeType] = &[
    ("CreateListNode", create),
    ("ListGetItemNode", item),
    ("ListLengthNode", length),
    ("ListAppendNode", append),
    ("ListContainsNode", contains),
    ("ListSliceNode", slice),
    ("ListJoinNode", join),
    ("ListSortNode", sort),
    ("ListReverseNode", reverse),
    ("ListUniqueNode", unique),
    ("ListFilterNode", filter),
    ("ListMapNode", map),
    ("ListReduceNode", reduce),
    ("ListFlattenNode", |node| flatten(node, 1)),
    ("ListSuperNode", |node| select(node, "action", ACTIONS)?(node)),
];

const ACTIONS: &[(&str, Action)] = &[
    ("get_item", item_or_default),
    ("create_list create", create),
    ("length", length),
    ("contains", contains),
    ("append", append),
    ("slice", slice),
    ("sort", sort),
    ("reverse", reverse),
    ("unique", unique),
    ("filter", filter_by_expression),
    ("map", map_by_expression),
    ("reduce", fold),
    ("flatten", |node| flatten(node, -1)),
    ("join", join),
];

/// Tests of an item. `$b` is the parameter `value`.
const CONDITIONS: &[(&str, &str)] = &[
    ("is_not_none", ". != null"),
    ("is_none", ". == null"),
    ("is_truthy", "is_true"),
    ("is_falsy", "is_true | not"),
    ("contains", "as_text | contains($b | as_text)"),
    ("starts_with", "as_text | startswith($b | as_text)"),
    ("ends_with", "as_text | endswith($b | as_text)"),
];

const TRANSFORMS: &[(&str, &str)] = &[
    ("to_string", "as_text"),
    ("get_property", "."),
    ("to_int", "as_integer"),
    ("to_float", "as_number"),
    ("to_upper upper", "as_text | upper_text"),
    ("to_lower lower", "as_text | lower_text"),
    ("trim", "as_text | trim"),
    ("length", r#"if type == "number" then error("\(.) has no length") else length end"#),
];

/// Filters for the values, each with its result for an empty list.
const REDUCTIONS: &[(&str, (&str, &str))] = &[
    ("sum", ("map(as_number) | add", "0")),
    ("product", ("reduce .[] as $value (1; . * ($value | as_number))", "0")),
    ("avg average", ("(map(as_number) | add) / length", "0")),
    ("count", ("length", "0")),
    ("min", ("min", "null")),
    ("max", ("max", "null")),
    ("first", (".[0]", "null")),
    ("last", (".[-1]", "null")),
    ("join", ("join_text($initial | as_text)", "null")),
];

/// The reductions of `ListSuperNode`, which begin with `$initial`.
const FOLDS: &[(&str, &str)] = &[
    ("sum", "[$initial, .[] | as_number] | add"),
    ("product", "reduce .[] as $value ($initial // 1 | as_number; . * ($value | as_number))"),
    ("min", "min"),
    ("max", "max"),
    ("concat", r#"if .[0] | type == "string" then join_text("") else flatten(1) end"#),
    (CUSTOM, CUSTOM),
];

/// The reduction by the parameter `expression`.
const CUSTOM: &str = "custom";

fn subject(node: &Node<'_>) -> Expr {
    collection(node, "list items input_list list_var").list()
}

fn key_path(node: &Node<'_>) -> Expr {
    node.text("key_path sort_key", "")
}

/// A step whose result is a list. `port` is the name of the result in `ListSuperNode`.
fn changed(node: &Node<'_>, port: &'static str, filter: impl std::fmt::Display) -> Outcome {
    Ok(Step::object(format!("{} | {filter} | {{result: ., length: length}}", subject(node)))
        .members("result length")
        .alias(port, "result"))
}

fn create(node: &Node<'_>) -> Outcome {
    let items = NUMBERED.filter_map(|number| node.given(&format!("item_{number} item{number}")));
    let items: Vec<String> = items.map(|item| item.to_string()).collect();
    let program = format!("{} + [{}] - [null] | {{list: ., length: length}}", node.list("items"), items.join(", "));
    Ok(Step::object(program).members("list length").alias("result", "list"))
}

fn item(node: &Node<'_>) -> Outcome {
    let program = format!("{} | list_item({})", subject(node), node.integer("index", 0));
    Ok(Step::value("item", program).alias("result", "item"))
}

fn item_or_default(node: &Node<'_>) -> Outcome {
    let allowed = if node.is_set("negative_index", true)? { "" } else { " | select(. >= 0)" };
    let (index, default) = (node.integer("index", 0), node.given("default_value").unwrap_or(Expr::from(())));
    let program = format!("{} | [list_item({index}{allowed})?] | found_or({default})", subject(node));
    Ok(Step::object(program).members("value found").alias("item", "value"))
}

fn length(node: &Node<'_>) -> Outcome {
    Ok(Step::object(format!("{} | {{length: length, is_empty: (length == 0)}}", subject(node)))
        .members("length is_empty")
        .alias("result", "length"))
}

fn append(node: &Node<'_>) -> Outcome {
    let item = node.any("item value", ());
    let items = if node.is_set("extend", false)? { format!("[{item}] | flatten(1)") } else { format!("[{item}]") };
    let at = select(node, "position", &[("end", Some("length")), ("start", Some("0")), ("index", None)])?;
    let index = node.applied_if(at.is_none(), || node.integer("insert_index", 0)).to_string();
    let at = at.unwrap_or(&index);
    changed(node, "list", format!("list_insert({items}; {at})"))
}

fn contains(node: &Node<'_>) -> Outcome {
    let ports = "{contains: (length > 0), index: (.[0] // -1), count: length}";
    let program = format!("{} | indices([{}]) | {ports}", subject(node), node.any("item value", ()));
    Ok(Step::object(program).members("contains index count").alias("result", "contains"))
}

fn slice(node: &Node<'_>) -> Outcome {
    let (start, end) = (optional_integer(node, "start"), optional_integer(node, "end"));
    changed(node, "slice", format!("list_slice({start}; {end}; {})", node.integer("step", 1)))
}

fn join(node: &Node<'_>) -> Outcome {
    Ok(Step::value("result", format!("{} | join_text({})", subject(node), node.text("separator", ", "))))
}

fn sort(node: &Node<'_>) -> Outcome {
    changed(node, "sorted", format!("list_sort({}; {})", key_path(node), node.flag("reverse descending", false)))
}

fn reverse(node: &Node<'_>) -> Outcome {
    changed(node, "reversed", "reverse")
}

fn unique(node: &Node<'_>) -> Outcome {
    let ports = "length as $before | list_unique | {result: ., length: length, duplicates_removed: ($before - length)}";
    Ok(Step::object(format!("{} | {ports}", subject(node)))
        .members("result length duplicates_removed")
        .alias("unique", "result"))
}

fn filter(node: &Node<'_>) -> Outcome {
    let test = select(node, "condition", &[CONDITIONS, number::COMPARISONS].concat())?;
    // An item without the value is neither greater nor less.
    let guard = if test.starts_with("order_to") { ". != null and " } else { "" };
    let (list, path) = (subject(node), key_path(node));
    let value = node.applied_if(test.contains("$b"), || node.any("value compare_value", ()));
    let start = format!("[{list}, {path}, {value}] as [$list, $path, $b] | $list");
    Ok(partition(&format!("{start} | map([(value_at($path) | {guard}{test}), .])")))
}

/// The step for a program that returns `[is_kept, item]` for each item.
fn partition(program: &str) -> Step {
    let ports = "{result: map(select(.[0])[1]), removed: map(select(.[0] | not)[1])} | .length = (.result | length)";
    Step::object(format!("{program}\n  | {ports}"))
        .members("result removed length")
        .alias("filtered", "result")
        .alias("rejected", "removed")
}

fn map(node: &Node<'_>) -> Outcome {
    changed(node, "mapped", format!("map(value_at({}) | {})", key_path(node), select(node, "transform", TRANSFORMS)?))
}

/// The parameter `expression` of `ListSuperNode`, as a program that reads `$x`, `$i` and `$acc`.
fn expression(node: &Node<'_>, default: &str) -> Result<String, String> {
    let text = node.raw("expression").and_then(|text| text.as_str()).filter(|text| !text.trim().is_empty());
    // A scope of its own keeps the names of the item from being reported as unknown variables.
    let scope = node.scope.separate();
    let value = python::value(text.unwrap_or(default), &scope)?;
    let notes = scope.take_notes();
    notes.errors.into_iter().for_each(|error| node.scope.refuse(error));
    for (source, port) in notes.ports {
        node.scope.port(source, &port);
    }
    let names = "{x: $x, item: $x, i: $i, index: $i, acc: $acc, accumulator: $acc}";
    Ok(format!("($context + {{vars: ($context.vars + {names})}}) as $context | {value}"))
}

/// A filter that returns `[value, item]` for each item. As in the original, `fallback` replaces an error.
fn evaluated(node: &Node<'_>, default: &str, fallback: &str) -> Result<String, String> {
    let value = expression(node, default)?;
    Ok(format!("[range(length) as $i | [.[$i]] as [$x, $acc] | [(try ({value}) catch {fallback}), $x]]"))
}

fn filter_by_expression(node: &Node<'_>) -> Outcome {
    Ok(partition(&format!("{} | {} | map(.[0] |= is_true)", subject(node), evaluated(node, "True", "false")?)))
}

fn map_by_expression(node: &Node<'_>) -> Outcome {
    changed(node, "mapped", format!("{} | map(.[0])", evaluated(node, "x", "$x")?))
}

fn reduce(node: &Node<'_>) -> Outcome {
    let (reduction, empty) = select(node, "operation", REDUCTIONS)?;
    let values = format!("({} | map(value_at({})) - [null])", subject(node), key_path(node));
    Ok(reduced(node, &values, reduction, empty))
}

fn fold(node: &Node<'_>) -> Outcome {
    let reduction = match select(node, "reduce_operation", FOLDS)? {
        CUSTOM => format!(
            "([$initial | values] + .) as $all | reduce range($all | length - 1) as $i ($all[0];
  [., $all[$i + 1]] as [$acc, $x] | {})",
            expression(node, "acc")?
        ),
        reduction => reduction.to_owned(),
    };
    Ok(reduced(node, &subject(node).to_string(), &reduction, "null"))
}

fn reduced(node: &Node<'_>, values: &str, reduction: &str, empty: &str) -> Step {
    let initial = node.given("initial").unwrap_or(Expr::from(()));
    let result = format!("if . == [] then $initial // {empty} else {reduction} end");
    Step::value("result", format!("[{values}, {initial}] as [$values, $initial] | $values | {result}"))
}

fn flatten(node: &Node<'_>, default_depth: i64) -> Outcome {
    changed(
        node,
        "flattened",
        format!("flatten({} | if . < 0 then 100 else . end)", node.integer("depth", default_depth)),
    )
}
