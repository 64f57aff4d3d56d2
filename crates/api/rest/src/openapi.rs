//! The OpenAPI document of all operations.

use fleet_http_server::PROBLEM_JSON;
use fleet_http_server::feed::Kind;
use fleet_protocol::methods::Method;
use fleet_protocol::roles::Role;
use schemars::generate::SchemaSettings;
use serde_json::{Map, Value, json};

use crate::files;
use crate::live;
use crate::router::PREFIX;
use fleet_operations::{AnyOperation, Verb};

/// The document, OpenAPI 3.1.
pub(crate) fn document(operations: &[AnyOperation]) -> Value {
    let settings = SchemaSettings::draft2020_12().for_serialize().with(|settings| {
        settings.meta_schema = None;
        settings.definitions_path = "/components/schemas".into();
    });
    let mut generator = settings.into_generator();
    let mut paths = Map::new();
    for operation in operations {
        let output = (operation.output)(&mut generator);
        let path = paths.entry(operation.path).or_insert_with(|| json!({}));
        path[verb(operation.verb)] = described(operation, &output.into());
    }
    paths.insert(files::PATH.to_owned(), json!({ "get": file_content() }));
    paths.insert(live::JOB_PATH.to_owned(), json!({ "get": live_job() }));
    paths.insert(live::ALL_PATH.to_owned(), json!({ "get": live_all() }));
    let mut schemas = generator.take_definitions(true);
    schemas.insert("Problem".to_owned(), problem());
    let mut document = json!({
        "openapi": "3.1.0",
        "info": { "title": "Fleet", "version": env!("CARGO_PKG_VERSION") },
        "servers": [{ "url": PREFIX }],
        "paths": paths,
        "components": { "schemas": schemas },
    });
    without_booleans(&mut document);
    document
}

/// Replaces the schema `true` by `{}`, which has the same meaning. Generators of clients refuse the first.
fn without_booleans(value: &mut Value) {
    if let Some(properties) = value.get_mut("properties").and_then(Value::as_object_mut) {
        properties.values_mut().filter(|schema| **schema == true).for_each(|schema| *schema = json!({}));
    }
    match value {
        Value::Object(members) => members.values_mut().for_each(without_booleans),
        Value::Array(items) => items.iter_mut().for_each(without_booleans),
        _ => {}
    }
}

/// The name of an HTTP method.
pub(crate) fn verb(verb: Verb) -> &'static str {
    match verb {
        Verb::Get => "get",
        Verb::Post => "post",
        Verb::Put => "put",
        Verb::Patch => "patch",
        Verb::Delete => "delete",
    }
}

/// The place of a parameter in a request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Place {
    /// Part of the address.
    Path,
    /// After `?`.
    Query,
    /// A member of the body.
    Body,
}

/// The names and schemas of the parameters of `operation`.
pub(crate) fn parameters(operation: &AnyOperation) -> impl Iterator<Item = (&String, &Value, Place)> {
    let properties = operation.input["properties"].as_object();
    properties.into_iter().flatten().map(|(name, schema)| {
        let place = if operation.path.contains(&format!("{{{name}}}")) {
            Place::Path
        } else if matches!(operation.verb, Verb::Get | Verb::Delete) {
            Place::Query
        } else {
            Place::Body
        };
        (name, schema, place)
    })
}

/// Whether a request must have the parameter `name`.
pub(crate) fn is_required(operation: &AnyOperation, name: &str) -> bool {
    operation.input["required"].as_array().is_some_and(|required| required.iter().any(|one| one == name))
}

fn described(operation: &AnyOperation, output: &Value) -> Value {
    let (mut outside, mut body, mut required) = (Vec::new(), Map::new(), Vec::new());
    for (name, schema, place) in parameters(operation) {
        let is_required = is_required(operation, name);
        let at = match place {
            Place::Path => "path",
            Place::Query => "query",
            Place::Body => {
                body.insert(name.clone(), schema.clone());
                required.extend(is_required.then_some(name));
                continue;
            }
        };
        let description = &schema["description"];
        outside.push(json!({
            "name": name, "in": at, "required": is_required, "description": description, "schema": schema,
        }));
    }
    let command = operation.command().map(|command| format!("Same as `{command}`. ")).unwrap_or_default();
    let mut described = json!({
        "operationId": operation.id(),
        "summary": operation.summary,
        "description": format!("{command}{}", access(operation.method, operation.further)),
        "parameters": outside,
        "responses": responses("application/json", output),
    });
    if !body.is_empty() {
        let schema = json!({ "type": "object", "properties": body, "required": required });
        described["requestBody"] =
            json!({ "required": !required.is_empty(), "content": { "application/json": { "schema": schema } } });
    }
    described
}

/// Who may call `method` and the `further` ones.
fn access(method: Method, further: &[Method]) -> String {
    let actions: Vec<String> = further.iter().map(|other| format!("`{}`", other.rules().action)).collect();
    let also = if actions.is_empty() { String::new() } else { format!(", and also {}", actions.join(", ")) };

    let may_call = |role: &Role| further.iter().chain([&method]).all(|method| role.allows(method.rules()));
    let roles: Vec<&str> = Role::ALL.into_iter().filter(may_call).map(Role::as_str).collect();
    format!("Action: `{}`{also}. Roles: {}.", method.rules().action, roles.join(", "))
}

fn responses(media_type: &str, schema: &Value) -> Value {
    let problem = json!({ "schema": { "$ref": "#/components/schemas/Problem" } });
    let refused = |description: &str| json!({ "description": description, "content": { PROBLEM_JSON: problem } });
    json!({
        "200": { "description": "Success", "content": { media_type: { "schema": schema } } },
        "4XX": refused("The request is refused"),
        "5XX": refused("The request failed"),
    })
}

fn file_content() -> Value {
    let text = json!({ "type": "string" });
    let mut responses = responses(files::BYTES, &json!({}));
    for image_type in files::IMAGE_TYPES {
        responses["200"]["content"][image_type] = json!({ "schema": {} });
    }
    json!({
        "operationId": "job_file_download",
        "summary": "Download a file of a job",
        "description": access(Method::FleetGetJobFile, &[]),
        "parameters": [
            { "name": "job", "in": "path", "required": true, "schema": text },
            { "name": "file", "in": "path", "required": true, "schema": text },
            { "name": "site", "in": "query", "required": false, "schema": { "type": "string", "minLength": 1 } },
        ],
        "responses": responses,
    })
}

fn live_job() -> Value {
    let text = json!({ "type": "string" });
    json!({
        "operationId": "job_watch",
        "summary": "Receive every change of a job as server-sent events until it ends",
        "parameters": [
            { "name": "job", "in": "path", "required": true, "schema": text },
            { "name": "site", "in": "query", "required": false, "schema": { "type": "string", "minLength": 1 } },
        ],
        "responses": responses("text/event-stream", &text),
    })
}

fn live_all() -> Value {
    let kinds = json!({ "type": "array", "items": { "type": "string", "enum": Kind::ALL.map(Kind::as_str) } });
    json!({
        "operationId": "watch",
        "summary": "Receive every change of jobs, nodes and approvals as server-sent events",
        "parameters": [
            { "name": "kind", "in": "query", "required": false, "schema": kinds },
            { "name": "Last-Event-ID", "in": "header", "required": false, "schema": { "type": "string" } },
        ],
        "responses": responses("text/event-stream", &json!({ "type": "string" })),
    })
}

fn problem() -> Value {
    json!({
        "type": "object",
        "description": "An error (RFC 9457)",
        "required": ["type", "title", "status", "detail", "kind", "nextStep"],
        "properties": {
            "type": { "type": "string", "description": "Always `about:blank`" },
            "title": { "type": "string", "description": "The name of the HTTP status" },
            "status": { "type": "integer", "description": "The HTTP status of the response" },
            "detail": { "type": "string", "description": "What went wrong" },
            "kind": { "type": "string", "description": "The kind of the error, such as `not_found`" },
            "nextStep": { "type": ["string", "null"], "description": "What to do about it" },
            "leader": { "type": ["string", "null"], "description": "`host:port` of the leader, if the request must go there" },
            "jobId": { "type": ["string", "null"], "description": "The job that already has the key or reference" },
        },
    })
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use fleet_operations::all;

    use super::*;

    #[test]
    fn names_and_parameters_are_complete() {
        let operations = all();
        let ids: BTreeSet<String> = operations.iter().map(|operation| operation.id()).collect();
        assert_eq!(ids.len(), operations.len(), "ids are unique");
        for operation in operations {
            for part in operation.path.split('/').filter_map(|part| part.strip_prefix('{')?.strip_suffix('}')) {
                assert!(is_required(operation, part), "{}: {part}", operation.name);
            }
            for (name, schema, _) in parameters(operation) {
                assert!(schema["description"].is_string(), "{}: {name} has no description: {schema}", operation.name);
            }
        }
    }

    /// The members of all objects in `schema`, each with its place and its name.
    fn members<'a>(place: &str, schema: &'a Value) -> Vec<(String, &'a str, &'a Value)> {
        let mut found = Vec::new();
        for (name, member) in schema["properties"].as_object().into_iter().flatten() {
            let place = format!("{place}.{name}");
            found.extend(members(&place, member));
            found.push((place, name.as_str(), member));
        }

        for (key, part) in schema.as_object().into_iter().flatten().filter(|(key, _)| *key != "properties") {
            found.extend(members(&format!("{place}/{key}"), part));
        }
        found.extend(schema.as_array().into_iter().flatten().flat_map(|part| members(place, part)));
        found
    }

    #[test]
    fn every_field_has_a_description() {
        let document = document(all());
        let members = members("", &document);
        assert!(members.len() > 1_000, "{}", members.len());

        let is_described = |member: &Value| member["description"].as_str().is_some_and(|text| !text.is_empty());
        let lacking: Vec<_> = members.iter().filter(|(.., member)| !is_described(member)).map(|row| &row.0).collect();
        assert!(lacking.is_empty(), "these need a doc comment, or a comment in `proto/`: {lacking:#?}");
    }

    #[test]
    fn every_state_lists_its_values_and_allows_others() {
        const STATES: [&str; 7] = ["state", "status", "health", "result", "lastResult", "severity", "rollout"];
        let document = document(all());
        let is_text = |member: &Value| member["type"] == "string" || member["type"][0] == "string";
        let mut states = members("", &document["components"]["schemas"]);
        states.retain(|(_, name, member)| STATES.contains(name) && is_text(member));
        assert!(states.len() > 30, "{}", states.len());

        for (place, _, member) in states {
            assert!(member["x-extensible-enum"][1].is_string(), "{place} needs a type declared with `states!`");
            assert!(member.get("enum").is_none(), "{place}: generated clients would refuse a later value");
        }
    }

    #[test]
    fn document_has_all_schemas_that_it_names() {
        let document = document(all());
        let text = document.to_string();
        let names = text.split("\"#/components/schemas/").skip(1).filter_map(|rest| rest.split('"').next());
        let schemas: BTreeSet<&str> = names.collect();
        assert!(schemas.contains("Job") && schemas.contains("Problem"), "{schemas:?}");
        for name in schemas {
            assert!(document["components"]["schemas"][name].is_object(), "{name} is missing");
        }
        let required = &document["components"]["schemas"]["Job"]["required"];
        assert!(required.as_array().is_some_and(|keys| keys.contains(&Value::from("reason"))), "{required}");
    }
}
