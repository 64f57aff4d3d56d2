//! The node that checks the fields that were read from a document.

use crate::casare::node::Node;
use crate::casare::step::{NodeType, Outcome, Step};

pub(super) const TYPES: &[NodeType] = &[("ValidateExtractionNode", validate)];

fn validate(node: &Node<'_>) -> Outcome {
    node.required("extraction")?;
    let required = node.required("required_fields")?.pipe("field_names");
    let (rules, threshold) = (node.dict("validation_rules"), node.number("confidence_threshold", 0.8));
    let program = format!("{} | checked_fields({required}; {rules}; {threshold})", node.dict("extraction"));
    Ok(Step::object(program).members("is_valid needs_review confidence_score validation_errors field_status"))
}
