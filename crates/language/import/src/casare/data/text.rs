//! Text. Lengths and positions count Unicode characters.

use super::{Action, collection, optional_integer, regex, select};
use crate::casare::expr::Expr;
use crate::casare::node::Node;
use crate::casare::step::{NodeType, Outcome, Step};

pub(super) const TYPES: &[NodeType] = &[
    ("ConcatenateNode", concatenate),
    ("FormatStringNode", format),
    ("TextSplitNode", split),
    ("TextReplaceNode", replace),
    ("TextTrimNode", trim),
    ("TextCaseNode", case),
    ("TextPadNode", pad),
    ("TextReverseNode", reverse),
    ("TextLinesNode", lines),
    ("TextSubstringNode", substring),
    ("TextContainsNode", contains),
    ("TextStartsWithNode", starts_with),
    ("TextEndsWithNode", ends_with),
    ("TextCountNode", count),
    ("TextJoinNode", join),
    ("TextSuperNode", |node| select(node, "action", ACTIONS)?(node)),
];

const ACTIONS: &[(&str, Action)] = &[
    ("contains", contains),
    ("substring", substring),
    ("starts_with", starts_with),
    ("ends_with", ends_with),
    ("extract extract_(regex)", regex::extract),
    ("split", split),
    ("replace", replace),
    ("trim", trim),
    ("case", case),
    ("pad", pad),
    ("reverse", reverse),
    ("lines", lines),
    ("count", count),
    ("join", join),
];

/// The text that a node works on.
pub(super) fn subject(node: &Node<'_>) -> Expr {
    node.text("text input_text string input", "")
}

fn filtered(node: &Node<'_>, filter: impl std::fmt::Display) -> Outcome {
    Ok(Step::value("result", format!("{} | {filter}", subject(node))))
}

fn concatenate(node: &Node<'_>) -> Outcome {
    let (first, second) = (node.text("string_1 string1", ""), node.text("string_2 string2", ""));
    Ok(Step::value("result", format!("{first} + {} + {second}", node.text("separator", ""))))
}

fn format(node: &Node<'_>) -> Outcome {
    let values = collection(node, "variables values").dict();
    Ok(Step::value("result", format!("{} | format_text({values})", node.text("template format_string", ""))))
}

fn split(node: &Node<'_>) -> Outcome {
    let (separator, limit) = (node.text("separator delimiter", ""), node.integer("max_split", -1));
    Ok(Step::object(format!("{} | split_text({separator}; {limit}) | {{result: ., count: length}}", subject(node)))
        .members("result count"))
}

fn replace(node: &Node<'_>) -> Outcome {
    const OLD: &str = "old_value old search pattern";
    let (new, limit) = (node.text("new_value new replacement", ""), node.integer("replace_count count", -1));
    let flags = regex::flags(node)?;
    let filter = if node.is_set("use_regex", false)? {
        format!(r#"regex_replace({}; "{flags}"; {new}; {limit})"#, regex::pattern(node, OLD)?)
    } else if flags.contains('i') {
        let old = node.required(OLD)?.text();
        format!(r#"regex_replace({old} | regex_literal; "in"; {new} | split("\\") | join("\\\\"); {limit})"#)
    } else {
        format!("replace_text({}; {new}; {limit})", node.text(OLD, ""))
    };
    Ok(Step::object(format!("{} | {filter}", subject(node))).members("result count").alias("replacements", "count"))
}

fn trim(node: &Node<'_>) -> Outcome {
    let modes: [(&str, &[&str]); 3] =
        [("both", &["strip_start", "strip_end"]), ("left start", &["strip_start"]), ("right end", &["strip_end"])];
    let characters = node.text("trim_characters characters", "");
    let filters = select(node, "trim_mode mode", &modes)?.iter().map(|strip| format!("{strip}({characters})"));
    filtered(node, filters.collect::<Vec<_>>().join(" | "))
}

fn case(node: &Node<'_>) -> Outcome {
    let cases = [
        ("lower lowercase", "lower_text"),
        ("upper uppercase", "upper_text"),
        ("title", "title_text"),
        ("capitalize", "capitalized_text"),
        ("swapcase", "swapped_text"),
    ];
    filtered(node, select(node, "case case_transform mode", &cases)?)
}

fn pad(node: &Node<'_>) -> Outcome {
    let modes = [("left", ("pad_text", "; 1")), ("right", ("pad_text", "; 0")), ("center", ("center_text", ""))];
    let (function, share) = select(node, "pad_mode mode", &modes)?;
    let fill = node.text("fill_char", " ").pipe(r#"if length == 1 then . else " " end"#);
    filtered(node, format!("{function}({}; {fill}{share})", node.integer("length width", 0)))
}

fn reverse(node: &Node<'_>) -> Outcome {
    filtered(node, "reversed_text")
}

fn lines(node: &Node<'_>) -> Outcome {
    if select(node, "lines_mode mode", &[("split", false), ("join", true)])? {
        let separator = select(node, "line_separator", &[("newline", r"\n"), ("crlf", r"\r\n"), ("comma", ",")])?;
        let lines = collection(node, "lines").list();
        return Ok(Step::object(format!(r#"{lines} | {{text: join_text("{separator}"), count: length}}"#))
            .members("text count"));
    }
    let unwanted = if node.is_set("remove_empty", false)? { r#" - [""]"# } else { "" };
    Ok(Step::object(format!("{} | text_lines{unwanted} | {{lines: ., count: length}}", subject(node)))
        .members("lines count"))
}

fn substring(node: &Node<'_>) -> Outcome {
    let (start, end) = (node.integer("start", 0), optional_integer(node, "end"));
    Ok(Step::object(format!("{} | .[{start}:{end}] | {{result: ., length: length}}", subject(node)))
        .members("result length"))
}

/// A program that applies a function to the text and a part of it, in lower case unless the search is case-sensitive.
fn search(node: &Node<'_>, function: &str, part: &str) -> Result<String, String> {
    let case = if node.is_set("case_sensitive", true)? { "" } else { " | lower_text" };
    Ok(format!("{}{case} | {function}({}{case})", subject(node), node.text(part, "")))
}

fn contains(node: &Node<'_>) -> Outcome {
    Ok(Step::object(search(node, "search_text", "search substring")?)
        .members("contains position count")
        .alias("result", "contains"))
}

fn starts_with(node: &Node<'_>) -> Outcome {
    Ok(Step::value("result", search(node, "startswith", "prefix search")?))
}

fn ends_with(node: &Node<'_>) -> Outcome {
    Ok(Step::value("result", search(node, "endswith", "suffix search")?))
}

fn count(node: &Node<'_>) -> Outcome {
    let characters = if node.is_set("exclude_whitespace", false)? { "text_words | add" } else { "." };
    let units = [("characters", characters), ("words", "text_words"), ("lines", "text_lines")];
    Ok(Step::value("count", format!("{} | {} | length", subject(node), select(node, "count_mode mode", &units)?)))
}

fn join(node: &Node<'_>) -> Outcome {
    let items = node.any("items list", ()).pipe("(try as_list catch null) // [.]");
    Ok(Step::value("result", format!("{items} | join_text({})", node.text("separator", ""))))
}
