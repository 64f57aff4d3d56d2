//! CasareRPA's project templates.

use fleet_workflow::machine::effect::Effect;
use fleet_workflow::machine::event::{ErrorObject, Outcome};
use serde_json::{Value, json};

use crate::driver;

fn template() -> Value {
    let node = |id: &str, kind: &str, config: Value| json!({"node_id": id, "node_type": kind, "config": config});
    let edge = |from: &str, port: &str, to: &str| json!({"from_node": from, "from_port": port, "to_node": to, "to_port": "in"});
    json!({
        "$schema_version": "2.0.0", "id": "tmpl_greet", "name": "Greet all", "icon": "web", "is_builtin": true,
        "default_variables": [
            {"name": "names", "data_type": "List", "default_value": "[\"Ada\", \"Bob\"]", "required": true},
            {"name": "word", "data_type": "String", "default_value": "", "required": true},
        ],
        "default_credentials": [],
        "default_settings": {"default_browser": "chromium", "stop_on_error": true, "timeout_seconds": 30, "retry_count": 2},
        "base_workflow": {
            "nodes": [
                node("start", "StartNode", json!({})),
                node("each", "ForLoopStartNode", json!({"items": "{{names}}"})),
                node("say", "LogNode", json!({"message": "{{word}} {{each.item}}", "level": "info"})),
                node("next", "ForLoopEndNode", json!({})),
                node("paste", "ClipboardPasteNode", json!({})),
            ],
            "connections": [
                edge("start", "out", "each"), edge("each", "loop", "say"), edge("say", "out", "next"), edge("next", "out", "paste"),
            ],
        },
    })
}

/// Runs a template whose tool always fails. Returns the log and the number of attempts.
fn run(template: &Value, input: &Value) -> (Vec<String>, usize) {
    let failure = Outcome::Err(ErrorObject::standard("runtime", 500, "Tool failed", "no"));
    let is_call = |effect: &Effect| matches!(effect, Effect::Tool(_));
    let run = driver::run_with(&template.to_string(), input, &[], |effect| is_call(effect).then(|| failure.clone()));
    (run.log().into_iter().map(str::to_owned).collect(), run.effects.iter().filter(|effect| is_call(effect)).count())
}

#[test]
fn template_runs_with_its_variables_and_settings() {
    let (file, input) = (template(), json!({"word": "Hi"}));
    assert_eq!(driver::warnings(&file.to_string()), Vec::<String>::new());
    assert_eq!(run(&file, &input), (vec!["info: Hi Ada".to_owned(), "info: Hi Bob".to_owned()], 3));
    let converted = fleet_import::convert(file.to_string().as_bytes()).expect("a known format").expect("a valid file");
    assert_eq!(converted.workflow["document"]["name"], "greet-all");
    assert!(driver::run(&file.to_string(), &json!({})).error().contains("word"));
}

#[test]
fn workflow_of_a_template_overrides_its_defaults() {
    let mut file = template();
    file["base_workflow"]["variables"] = json!({"names": ["Cy"]});
    file["base_workflow"]["settings"] = json!({"retry_count": 0});
    assert_eq!(run(&file, &json!({"word": "Hi"})), (vec!["info: Hi Cy".to_owned()], 1));
}

#[test]
fn problems_of_a_template_have_their_place_in_it() {
    for (pointer, value, code, place) in [
        ("/base_workflow/nodes/2/node_type", json!("MagicNode"), "UNKNOWN_NODE_TYPE", "/base_workflow/nodes/2"),
        ("/base_workflow/connections/0/to_node", json!("x"), "ORPHANED_CONNECTION", "/base_workflow/connections/0"),
        ("/base_workflow", json!({}), "MISSING_REQUIRED_KEY", "/base_workflow"),
        ("/default_variables/0", json!("names"), "INVALID_TYPE", "/default_variables"),
        ("/default_settings/default_browser", json!("firefox"), "IGNORED_SETTING", "/default_settings"),
    ] {
        let mut file = template();
        *file.pointer_mut(pointer).expect("a member") = value;
        let problems =
            fleet_import::parse(file.to_string().as_bytes()).map_or_else(|errors| errors, |parsed| parsed.notes);
        assert!(problems[0].message.starts_with(code) && problems[0].pointer == place, "{problems:?}");
    }
}

#[test]
fn value_in_the_workflow_satisfies_a_required_variable() {
    let mut file = template();
    file["base_workflow"]["variables"] = json!({"word": "Hey"});
    assert_eq!(run(&file, &json!({})).0, ["info: Hey Ada", "info: Hey Bob"]);
    file["base_workflow"]["variables"] = json!({"word": ""});
    assert!(driver::run(&file.to_string(), &json!({})).error().contains("word"));
}

#[test]
fn reference_with_a_filter_is_named_in_a_warning() {
    let mut file = template();
    file["base_workflow"]["nodes"][2]["config"]["message"] = "{{names|length}} {{ word | upper }}".into();
    let warnings = driver::warnings(&file.to_string());
    assert!(warnings.len() == 1 && warnings[0].contains("a reference with a filter"), "{warnings:?}");
    file["base_workflow"]["nodes"][2]["config"]["message"] = "@{len(names)}".into();
    assert_eq!(run(&file, &json!({"word": "Hi"})).0, ["info: 2", "info: 2"]);
}
