//! Arithmetic and comparison.

use super::check;

#[test]
fn arithmetic_has_the_results_of_python() {
    check(
        r#"
        ["MathOperation", {"a": 2, "b": "3"}, {"result": 5}]
        ["MathOperation", {"a": 2, "b": -3.5, "operation": "Subtract"}, {"result": 5.5}]
        ["MathOperation", {"a": 2.5, "b": 4, "operation": "multiply"}, {"result": 10}]
        ["MathOperation", {"a": 7, "b": 2, "operation": "divide"}, {"result": 3.5}]
        ["MathOperation", {"a": -7, "b": 2, "operation": "floor_divide"}, {"result": -4}]
        ["MathOperation", {"a": 1, "b": 0.1, "operation": "floor_divide"}, {"result": 9}]
        ["MathOperation", {"a": -7, "b": 3, "operation": "modulo"}, {"result": 2}]
        ["MathOperation", {"a": 7.5, "b": -2, "operation": "modulo"}, {"result": -0.5}]
        ["MathOperation", {"a": 2, "b": 10, "operation": "power"}, {"result": 1024}]
        ["MathOperation", {"a": 2, "b": 10, "operation": "min"}, {"result": 2}]
        ["MathOperation", {"a": 2, "b": 10, "operation": "max"}, {"result": 10}]
        ["MathOperation", {"a": -2, "operation": "abs"}, {"result": 2}]
        ["MathOperation", {"a": 9, "operation": "sqrt"}, {"result": 3}]
        ["MathOperation", {"a": -2.5, "operation": "floor"}, {"result": -3}]
        ["MathOperation", {"a": -2.5, "operation": "ceil"}, {"result": -2}]
        ["MathOperation", {"a": 1, "operation": "sin", "round_digits": 3}, {"result": 0.841}]
        ["MathOperation", {"a": 0, "operation": "cos"}, {"result": 1}]
        ["MathOperation", {"a": 1, "operation": "tan", "round_digits": 3}, {"result": 1.557}]
        ["MathOperation", {"a": 8, "b": 2, "operation": "log"}, {"result": 3}]
        ["MathOperation", {"a": 1, "operation": "log"}, {"result": 0}]
        ["MathOperation", {"a": 1000, "operation": "log10"}, {"result": 3}]
        ["MathOperation", {"a": 1, "operation": "exp", "round_digits": 2}, {"result": 2.72}]
        ["MathOperation", {"a": 4, "operation": "negate"}, {"result": -4}]
        "#,
    );
}

#[test]
fn rounding_takes_ties_to_the_even_number() {
    check(
        r#"
        ["MathOperation", {"a": 2.5, "operation": "round"}, {"result": 2}]
        ["MathOperation", {"a": -3.5, "operation": "round"}, {"result": -4}]
        ["MathOperation", {"a": 2.675, "operation": "round", "round_digits": 2}, {"result": 2.67}]
        ["MathOperation", {"a": 0.125, "round_digits": 2}, {"result": 0.12}]
        ["MathOperation", {"a": 0.45, "round_digits": 1}, {"result": 0.5}]
        ["MathOperation", {"a": -0.15, "round_digits": 1}, {"result": -0.1}]
        ["MathOperation", {"a": 1250, "round_digits": -2}, {"result": 1200}]
        "#,
    );
}

#[test]
fn undefined_results_fail() {
    check(
        r#"
        ["MathOperation", {"a": 1, "b": 0, "operation": "divide"}, "division by zero"]
        ["MathOperation", {"a": 1, "b": 0, "operation": "floor_divide"}, "division by zero"]
        ["MathOperation", {"a": 1, "b": 0, "operation": "modulo"}, "division by zero"]
        ["MathOperation", {"a": -1, "operation": "sqrt"}, "undefined or too large"]
        ["MathOperation", {"a": 0, "operation": "log"}, "undefined or too large"]
        ["MathOperation", {"a": 10, "b": 400, "operation": "power"}, "undefined or too large"]
        ["MathOperation", {"a": "ten"}, "is not a number"]
        ["MathOperation", {"operation": "cube"}, "`operation` cannot be `cube`; use add, subtract"]
        "#,
    );
}

#[test]
fn comparison_reads_text_next_to_a_number() {
    check(
        r#"
        ["Comparison", {"a": [1], "b": [1.0]}, {"result": true}]
        ["Comparison", {"a": "5", "b": 5, "operator": "equals (==)"}, {"result": true}]
        ["Comparison", {"a": "five", "b": 5, "operator": "!="}, {"result": true}]
        ["Comparison", {"a": 10, "b": "9", "operator": "Greater Than (>)"}, {"result": true}]
        ["Comparison", {"a": "10", "b": "9", "operator": "<"}, {"result": true}]
        ["Comparison", {"a": 2, "b": 2, "operator": ">="}, {"result": true}]
        ["Comparison", {"a": 3, "b": 2, "operator": "<="}, {"result": false}]
        ["Comparison", {"a": "five", "b": 5, "operator": "<"}, "cannot compare \"five\" with 5"]
        ["Comparison", {"operator": ">"}, "cannot compare null with null"]
        "#,
    );
}
