//! Arithmetic and comparison.

use super::{optional_integer, select};
use crate::casare::node::Node;
use crate::casare::step::{NodeType, Outcome, Step};

pub(super) const TYPES: &[NodeType] = &[("MathOperationNode", calculate), ("ComparisonNode", compare)];

/// Filters for the first operand. `$b` is the second.
const OPERATIONS: &[(&str, &str)] = &[
    ("add +", ". + $b"),
    ("subtract -", ". - $b"),
    ("multiply *", ". * $b"),
    ("divide /", ". / ($b | nonzero)"),
    ("floor_divide //", "floor_quotient($b)"),
    ("modulo mod %", "floor_modulo($b)"),
    ("power pow **", "pow(.; $b)"),
    ("min", "[., $b] | min"),
    ("max", "[., $b] | max"),
    ("abs", "length"),
    ("sqrt", "sqrt"),
    ("floor", "floor"),
    ("ceil", "ceil"),
    ("round", "rint"),
    ("sin", "sin"),
    ("cos", "cos"),
    ("tan", "tan"),
    ("log", "if $b == 0 then log else log / ($b | log | finite_number | nonzero) end"),
    ("log10", "log10"),
    ("exp", "exp"),
    ("negate", "-."),
];

/// Tests of a value. `$b` is the other one.
pub(super) const COMPARISONS: &[(&str, &str)] = &[
    ("== = equals equals_(==) eq", "is_equal_to($b)"),
    ("!= not_equals not_equals_(!=) ne", "is_equal_to($b) | not"),
    ("> greater_than greater_than_(>) gt", "order_to($b) > 0"),
    ("< less_than less_than_(<) lt", "order_to($b) < 0"),
    (">= greater_or_equal greater_or_equal_(>=) gte", "order_to($b) >= 0"),
    ("<= less_or_equal less_or_equal_(<=) lte", "order_to($b) <= 0"),
];

fn calculate(node: &Node<'_>) -> Outcome {
    let mut operation = select(node, "operation operator", OPERATIONS)?.to_owned();
    if node.given("round_digits").is_some() {
        // The original rounds to a whole number first, which defeats the digits.
        let first = if operation == "rint" { "." } else { &operation };
        operation = format!("{first} | finite_number | if $digits then round_places($digits) else . end");
    }
    let a = node.number("a value_a", 0);
    let b = node.applied_if(operation.contains("$b"), || node.number("b value_b", 0));
    let digits = optional_integer(node, "round_digits");
    let program = format!("[{a}, {b}, {digits}] as [$a, $b, $digits] | $a | {operation} | finite_number");
    Ok(Step::value("result", program).store(node.name("output_var"), "result"))
}

fn compare(node: &Node<'_>) -> Outcome {
    let test = select(node, "operator operation", COMPARISONS)?;
    let (a, b) = (node.any("a value_a", ()), node.any("b value_b", ()));
    Ok(Step::value("result", format!("[{a}, {b}] as [$a, $b] | $a | {test}")).store(node.name("output_var"), "result"))
}
