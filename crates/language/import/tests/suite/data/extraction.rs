//! The check of fields that were read from a document.

use serde_json::json;

use crate::casare::check;

#[test]
fn extraction_is_checked_by_its_rules() {
    let fields = json!({"total": 120, "iban": "xDE1", "date": null, "name": "Ada"});
    let rules = json!({"total": {"type": "number", "max": 100}, "iban": {"pattern": "DE"}, "other": {"min": 1}});
    check(&json!([
        ["ValidateExtractionNode", {"extraction": fields, "required_fields": "total, name"},
            {"is_valid": true, "needs_review": false, "confidence_score": 1, "validation_errors": []}],
        ["ValidateExtractionNode", {"extraction": fields, "required_fields": ["name", "date"], "validation_rules": rules},
            {"is_valid": false, "needs_review": true, "confidence_score": 0.25,
            "field_status": {"name": "valid", "date": "missing", "total": "invalid", "iban": "invalid"}}],
        ["ValidateExtractionNode", {"extraction": fields, "required_fields": []}, "`required_fields` is empty"],
    ]));
}
