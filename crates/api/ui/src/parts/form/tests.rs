use serde_json::json;

use super::*;

fn schema() -> Value {
    json!({
        "type": "object",
        "required": ["name"],
        "properties": {
            "name": { "type": "string", "title": "<b>" },
            "count": { "type": ["integer", "null"], "default": 3 },
            "price": { "type": "number" },
            "waitTime": { "type": "integer", "format": "duration-ms" },
            "at": { "type": "string", "format": "date-time" },
            "size": { "enum": [1, "1"] },
            "tags": { "type": "array", "items": { "type": "string" } },
            "a/b": { "$ref": "#/$defs/address" },
            "any": {},
        },
        "$defs": { "address": {
            "type": "object",
            "required": ["city"],
            "properties": { "city": { "type": "string" }, "home": { "type": "boolean" }, "next": { "$ref": "#/$defs/address" } },
        } },
    })
}

#[test]
fn value_is_read_as_it_was_written() {
    let schema = schema();
    let form = Form::new(&schema, "in", "Input");
    let value = json!({
        "name": "\"Ada\"", "count": -4, "price": 1.5, "waitTime": 90_000, "at": "2026-12-24T18:00:00Z", "size": "1",
        "tags": ["a", "b"], "a/b": { "city": "Ulm", "home": true }, "any": [{ "x": null }],
    });
    assert_eq!(form.read(&form.filled(&value)).unwrap(), value);
    let page = form.render("f", &form.filled(&value)).into_string();
    assert!(!page.contains("<b>") && page.contains("Wait time") && page.contains("name=\"in/a~1b/city\""), "{page}");
}

#[test]
fn time_is_typed_in_the_zone_of_another_field() {
    let schema =
        json!({ "properties": { "at": { "type": "string", "format": "date-time", "x-zone-field": "/zone" } } });
    let form = Form::new(&schema, "", "Input");
    assert_eq!(form.filled(&json!({ "at": "2027-01-15T09:00:00-05:00" }))["/at"], "2027-01-15T09:00:00");
    let read = |zone: &str| form.read(&posted(format!("/at=2027-01-15T09:00&/zone={zone}").as_bytes()));
    assert_eq!(read("New+York").unwrap(), json!({ "at": "2027-01-15T14:00:00Z" }));
    assert_eq!(read("").unwrap(), json!({ "at": "2027-01-15T09:00:00Z" }));
    assert!(read("Nowhere").unwrap_err().message.contains("`Nowhere` is not a time zone"));
}

#[test]
fn empty_fields_and_groups_are_omitted() {
    let schema = schema();
    let form = Form::new(&schema, "", "Input");
    assert_eq!(form.filled(&Value::Null), Filled::from([("/count".to_owned(), "3".to_owned())]));
    assert_eq!(form.read(&posted(b"/name=x&/price=&/a~1b/home=false")).unwrap(), json!({ "name": "x" }));
    assert_eq!(form.read(&posted(b"/name=x&/any=a:+1&/at=2026-12-24T18:00")).unwrap()["any"], json!({ "a": 1 }));
}

#[test]
fn wrong_text_names_its_field() {
    let schema = schema();
    let form = Form::new(&schema, "", "Input");
    for (body, message) in [
        ("", "<b>: a value is required"),
        ("/name=x&/count=1.5", "Count: `1.5` is not a whole number"),
        ("/name=x&/price=NaN", "Price: `NaN` is not a number"),
        ("/name=x&/size=2", "Size: `2` is not one of the choices"),
        ("/name=x&/any={", "Any: line 1"),
    ] {
        let error = form.read(&posted(body.as_bytes())).unwrap_err();
        assert!(error.message.starts_with(message), "{body}: {}", error.message);
    }
}

#[test]
fn box_that_is_checked_by_default_can_be_unchecked() {
    let enabled = json!({ "anyOf": [{ "type": "boolean" }, { "type": "null" }], "default": true });
    let schema = json!({ "properties": { "notify": { "properties": { "enabled": enabled } } } });
    let form = Form::new(&schema, "", "Input");
    assert_eq!(form.read(&form.filled(&Value::Null)).unwrap(), json!({ "notify": { "enabled": true } }));
    assert_eq!(form.read(&posted(b"/notify/enabled=false")).unwrap(), json!({ "notify": { "enabled": false } }));
}

#[test]
fn values_that_fields_would_change_are_typed_as_documents() {
    let defaults = json!({ "lines": "a\nb", "list": ["a,b", " c"] });
    let list = json!({ "type": "array", "items": { "type": "string" }, "default": defaults["list"] });
    let schema = json!({ "properties": { "lines": { "type": "string", "default": defaults["lines"] }, "list": list } });
    let form = Form::new(&schema, "", "Input");
    assert_eq!(form.read(&form.filled(&Value::Null)).unwrap(), defaults);
    assert_eq!(form.render("f", &Filled::new()).into_string().matches("<textarea").count(), 2);
    let composed = json!({ "properties": { "a": { "type": "string" } }, "allOf": [{ "required": ["b"] }] });
    assert_eq!(Form::new(&composed, "in", "Input").read(&posted(b"in=b:+1")).unwrap(), json!({ "b": 1 }));
}

#[test]
fn list_names_the_choices_of_its_items() {
    let topic = json!({ "type": "string", "enum": ["a", "b, c"] });
    let topics = json!({ "type": "array", "items": { "$ref": "#/$defs/topic" } });
    let schema = json!({ "properties": { "topics": topics }, "$defs": { "topic": topic } });
    let form = Form::new(&schema, "", "Input");
    assert_eq!(form.root.leaves()[0].hint(), "Choose from `a`, `b, c`. One per line.");
}
