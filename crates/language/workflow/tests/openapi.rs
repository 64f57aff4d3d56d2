//! Creates requests from OpenAPI documents and the parameters of calls.

use fleet_workflow::machine::INTERPRETER_VERSION;
use fleet_workflow::machine::command::Command;
use fleet_workflow::machine::effect::{Effect, HttpRequest};
use fleet_workflow::machine::event::Outcome;
use fleet_workflow::openapi::{Operation, describe};
use serde_json::{Map, Value, json};

use crate::machine_suite::driver::{run, web, with_components};

const AT: &str = "https://user:secret@docs.example/apis/pets/openapi.json?x=1";

/// A request: `METHOD URI`, headers and body.
type Parts = (String, Map<String, Value>, Option<Value>);

/// The request for a call of the operation `id`.
fn request(document: &Value, id: &str, arguments: Value) -> Result<Parts, String> {
    let operation = describe(document.to_string().as_bytes(), AT, id, INTERPRETER_VERSION)?;
    // Serialize and deserialize it, as the journal does.
    let operation: Operation =
        serde_json::from_value(serde_json::to_value(operation).expect("it is JSON")).expect("and back");
    let request = operation.request(arguments.as_object().expect("an object"), None)?;
    let headers = request.headers.into_iter().map(|(name, value)| (name, Value::String(value))).collect();
    Ok((format!("{} {}", request.method, request.uri), headers, request.body))
}

fn uri(document: &Value, id: &str, arguments: Value) -> String {
    request(document, id, arguments).expect("a request").0
}

fn swagger() -> Value {
    json!({
        "swagger": "2.0", "host": "api.example", "basePath": "/v2/", "schemes": ["http", "https"],
        "consumes": ["application/xml", "application/json"], "produces": ["application/xml", "application/json"],
        "parameters": {"trace": {"name": "X-Trace", "in": "header", "type": "string"}},
        "paths": {
            "/pets/{petId}": {
                "parameters": [{"name": "petId", "in": "path", "required": true}, {"$ref": "#/parameters/trace"}],
                "get": {"operationId": "getPet"},
                "post": {"operationId": "changePet", "consumes": ["application/x-www-form-urlencoded"], "parameters": [
                    {"name": "name", "in": "formData"}, {"name": "tags", "in": "formData", "collectionFormat": "multi"}]},
                "put": {"operationId": "sendPet", "parameters": [
                    {"name": "photo", "in": "formData", "type": "file"}, {"name": "note", "in": "formData"}]},
            },
            "/pets": {
                "get": {"operationId": "findPets", "produces": ["text/csv"], "parameters": [
                    {"name": "status", "in": "query", "collectionFormat": "multi", "required": true},
                    {"name": "ids", "in": "query"}, {"name": "pipes", "in": "query", "collectionFormat": "pipes"}]},
                "post": {"operationId": "addPet", "parameters": [{"name": "pet", "in": "body", "required": true}]},
            },
        },
    })
}

#[test]
fn swagger_operations_become_requests() {
    let document = swagger();
    let (line, headers, body) = request(&document, "getPet", json!({"petId": "a/b 1", "X-Trace": [1, "ä"]})).unwrap();
    assert_eq!(line, "GET https://api.example/v2/pets/a%2Fb%201");
    assert_eq!(Value::Object(headers), json!({"X-Trace": "1,ä", "Accept": "application/json"}));
    assert_eq!(body, None);
    let query = |arguments| uri(&document, "findPets", arguments).split_once('?').unwrap().1.to_owned();
    assert_eq!(query(json!({"status": "available"})), "status=available");
    assert_eq!(
        query(json!({"status": ["a", "b&c"], "ids": [1, 2], "pipes": ["x", "y"]})),
        "status=a&status=b%26c&ids=1,2&pipes=x%7Cy"
    );
    let (_, headers, body) = request(&document, "addPet", json!({"pet": {"id": 1}})).unwrap();
    assert_eq!((headers["Content-Type"].as_str(), body), (Some("application/json"), Some(json!({"id": 1}))));
    let (_, _, body) = request(&document, "addPet", json!({"pet": "text"})).unwrap();
    assert_eq!(body, Some(json!("\"text\"")), "a string as JSON");
    let (_, headers, body) =
        request(&document, "changePet", json!({"petId": 1, "name": "a b", "tags": ["x", "y"]})).unwrap();
    assert_eq!(headers["Content-Type"], "application/x-www-form-urlencoded");
    assert_eq!(body, Some(json!("name=a%20b&tags=x&tags=y")));
}

#[test]
fn openapi_operations_become_requests() {
    let parameter = |name: &str, style: &str, explode: Option<bool>| {
        let mut parameter = json!({"name": name, "in": "query", "style": style});
        explode.into_iter().for_each(|explode| parameter["explode"] = json!(explode));
        parameter
    };
    let document = json!({
        "openapi": "3.1.0", "servers": [{"url": "https://{region}.example/api", "variables": {"region": {"default": "eu"}}}],
        "paths": {
            "/a": {"get": {"operationId": "styles", "parameters": [
                parameter("form", "form", None), parameter("joined", "form", Some(false)), parameter("deep", "deepObject", None),
                parameter("pipe", "pipeDelimited", Some(false)),
                {"name": "json", "in": "query", "content": {"application/json": {}}},
                {"name": "session", "in": "cookie"}, {"name": "Authorization", "in": "header"}]}},
            "/b/{x}/{y}": {"post": {"operationId": "body", "servers": [{"url": "v2"}],
                "parameters": [{"name": "x", "in": "path", "required": true}, {"name": "y", "in": "path", "explode": true}],
                "requestBody": {"$ref": "#/components/requestBodies/b"},
                "responses": {"200": {"content": {"application/hal+json": {}}}}}},
            "/c": {"get": {"operationId": "other", "parameters": [{"name": "o", "in": "path", "style": "other"}]},
                "put": {"operationId": "form", "servers": [{"url": "/v3"}],
                    "requestBody": {"content": {"application/x-www-form-urlencoded": {}}}}},
        },
        "components": {"requestBodies": {"b": {"required": true, "content": {"text/plain": {}, "application/json": {}}}}},
    });
    let arguments = json!({"form": {"a": 1, "b": 2}, "joined": {"a": 1}, "deep": {"a": 1, "b": "c d"}, "pipe": [1, 2], "json": {"k": []}, "session": "s"});
    let (line, headers, _) = request(&document, "styles", arguments).unwrap();
    assert_eq!(
        line,
        "GET https://eu.example/api/a?a=1&b=2&joined=a,1&deep[a]=1&deep[b]=c%20d&pipe=1%7C2&json=%7B%22k%22%3A%5B%5D%7D"
    );
    assert_eq!(Value::Object(headers), json!({"Cookie": "session=s"}));
    let (line, headers, body) = request(&document, "body", json!({"x": [1, 2], "y": {"k": "v"}, "body": [1]})).unwrap();
    assert_eq!(
        line, "POST https://docs.example/apis/pets/v2/b/1,2/k=v",
        "relative to the document, and without its user"
    );
    assert_eq!(Value::Object(headers), json!({"Accept": "application/hal+json", "Content-Type": "application/json"}));
    assert_eq!(body, Some(json!([1])));
    let (line, _, body) = request(&document, "form", json!({"body": {"a": 1, "b": ["x", "&"]}})).unwrap();
    assert_eq!((line.as_str(), body), ("PUT https://docs.example/v3/c", Some(json!("a=1&b=x&b=%26"))));
    assert!(request(&document, "other", json!({})).unwrap_err().contains("`other`"));
}

#[test]
fn addresses_from_documents_are_bounded() {
    let document = |url: &str, default: &str| {
        json!({"openapi": "3.0.0", "paths": {"/a": {"get": {"operationId": "x"}}},
            "servers": [{"url": url, "variables": {"a": {"default": default}, "b": {"default": "b".repeat(1000)}}}]})
    };
    assert_eq!(uri(&document("http://{a}/{c}{{", "{b}"), "x", json!({})), "GET http://{b}/{c}{{/a", "put in once");
    let error = request(&document(&"{a}".repeat(100), &"a".repeat(1000)), "x", json!({})).unwrap_err();
    assert!(error.contains("more than"), "{error}");
    let many = json!({"openapi": "3.0.0", "paths": {"{p}".repeat(100): {"get": {"operationId": "x",
        "parameters": [{"name": "p", "in": "path"}]}}}});
    let error = request(&many, "x", json!({"p": "p".repeat(1000)})).unwrap_err();
    assert!(error.contains("more than"), "{error}");
}

#[test]
fn parameters_cannot_select_another_operation() {
    for id in ["..", ".", ""] {
        let error = request(&swagger(), "getPet", json!({"petId": id})).unwrap_err();
        assert!(error.contains("{petId}"), "{error}");
    }
    assert_eq!(uri(&swagger(), "getPet", json!({"petId": "../x"})), "GET https://api.example/v2/pets/..%2Fx");
}

#[test]
fn invalid_calls_and_documents_are_refused() {
    let document = swagger();
    for (id, arguments, word) in [
        ("getPets", json!({}), "did you mean `getPet`"),
        ("getPet", json!({}), "`petId`"),
        ("getPet", json!({"petId": null}), "`petId`"),
        ("getPet", json!({"petId": 1, "colour": 2}), "no parameter `colour`; it has petId, X-Trace"),
        ("addPet", json!({}), "`pet`"),
    ] {
        let error = request(&document, id, arguments).unwrap_err();
        assert!(error.contains(word), "{id}: {error}");
    }
    for (document, word) in [
        ("openapi: 2.9", "neither"),
        ("{", "line 1"),
        ("openapi: 3.0.0", "no `paths`"),
        ("openapi: 3.0.0\npaths: {/a: {$ref: 'other.yaml#/x'}}", "other.yaml"),
        ("openapi: 3.0.0\npaths: {/a: {$ref: '#/paths/~1a'}}", "circle"),
        ("swagger: '2.0'\nschemes: [ws]\npaths: {/a: {get: {operationId: x}}}", "speaks ws"),
    ] {
        let error = describe(document.as_bytes(), AT, "x", INTERPRETER_VERSION).unwrap_err().to_string();
        assert!(error.contains(word), "{document}: {error}");
    }
    let yaml = describe(b"openapi: 3.0.0\npaths: {/a: {get: {operationId: x}}}", AT, "x", INTERPRETER_VERSION).unwrap();
    assert_eq!((yaml.method.as_str(), yaml.uri.as_str()), ("GET", "https://docs.example/a"));
}

/// A document of OpenAPI 3.1 with these parameters of one operation.
fn with_parameters(parameters: Value) -> Value {
    json!({"openapi": "3.1.0", "servers": [{"url": "http://h"}],
        "paths": {"/a/{p}": {"get": {"operationId": "x", "parameters": parameters}}}})
}

#[test]
fn every_style_of_a_parameter_is_written() {
    let path = |style: &str, explode: bool, value: Value| {
        let document = with_parameters(json!([{"name": "p", "in": "path", "style": style, "explode": explode}]));
        uri(&document, "x", json!({"p": value})).replace("GET http://h/a/", "")
    };
    let (list, object) = (json!(["blue", "b/k"]), json!({"R": 100, "G": 200}));
    for (style, explode, of_text, of_list, of_object) in [
        ("simple", false, "blue", "blue,b%2Fk", "R,100,G,200"),
        ("simple", true, "blue", "blue,b%2Fk", "R=100,G=200"),
        ("label", false, ".blue", ".blue,b%2Fk", ".R,100,G,200"),
        ("label", true, ".blue", ".blue.b%2Fk", ".R=100.G=200"),
        ("matrix", false, ";p=blue", ";p=blue,b%2Fk", ";p=R,100,G,200"),
        ("matrix", true, ";p=blue", ";p=blue;p=b%2Fk", ";R=100;G=200"),
    ] {
        let written = [json!("blue"), list.clone(), object.clone()].map(|value| path(style, explode, value));
        assert_eq!(written, [of_text, of_list, of_object], "{style}, explode: {explode}");
    }
    let query = |style: &str, explode: bool, value: Value| {
        let parameter = json!({"name": "q", "in": "query", "style": style, "explode": explode});
        let document = with_parameters(json!([{"name": "p", "in": "path"}, parameter]));
        uri(&document, "x", json!({"p": 1, "q": value})).replace("GET http://h/a/1?", "")
    };
    for (style, explode, of_list, of_object) in [
        ("form", true, "q=blue&q=b%2Fk", "R=100&G=200"),
        ("form", false, "q=blue,b%2Fk", "q=R,100,G,200"),
        ("spaceDelimited", false, "q=blue%20b%2Fk", "q=R%20100%20G%20200"),
        ("pipeDelimited", false, "q=blue%7Cb%2Fk", "q=R%7C100%7CG%7C200"),
        ("deepObject", true, "q[0]=blue&q[1]=b%2Fk", "q[R]=100&q[G]=200"),
    ] {
        let written = [list.clone(), object.clone()].map(|value| query(style, explode, value));
        assert_eq!(written, [of_list, of_object], "{style}, explode: {explode}");
    }
    let nested = json!({"order": 7, "tags": ["a", {"b": null, "c": true}]});
    assert_eq!(query("deepObject", true, nested), "q[order]=7&q[tags][0]=a&q[tags][1][c]=true");
}

#[test]
fn reserved_characters_stay_where_allowed() {
    let parameter = json!({"name": "q", "in": "query", "allowReserved": true});
    let document = with_parameters(json!([{"name": "p", "in": "path"}, parameter]));
    let line = uri(&document, "x", json!({"p": "a:b", "q": "in:a/b?c=d&e#f+g%20h%i j"}));
    assert_eq!(line, "GET http://h/a/a%3Ab?q=in:a/b?c=d%26e%23f%2Bg%20h%25i%20j");
}

#[test]
fn forms_are_written_as_the_document_describes() {
    let form = |encoding: Value| json!({"application/x-www-form-urlencoded": {"encoding": encoding}});
    let parts = json!({"multipart/form-data": {
        "schema": {"allOf": [{"$ref": "#/components/schemas/upload"}]}, "encoding": {"meta": {"contentType": "text/x"}}}});
    let document = json!({"openapi": "3.0.3", "servers": [{"url": "http://h"}], "paths": {
        "/charge": {"post": {"operationId": "charge", "requestBody": {"content":
            form(json!({"metadata": {"style": "deepObject", "explode": true}, "ids": {"explode": false}}))}}},
        "/upload": {"post": {"operationId": "upload", "requestBody": {"content": parts}}},
    }, "components": {"schemas": {"upload": {"properties": {"file": {"type": "string", "format": "binary"}}}}}});
    let charge = json!({"body": {"amount": 5, "metadata": {"order": 7}, "ids": [1, 2], "to": {"a": 1}, "none": null}});
    let (_, headers, body) = request(&document, "charge", charge).unwrap();
    assert_eq!(headers["Content-Type"], "application/x-www-form-urlencoded");
    assert_eq!(body, Some(json!("amount=5&metadata[order]=7&ids=1,2&to=%7B%22a%22%3A1%7D")));

    let upload = json!({"body": {"file": "--fleet-form-0", "meta": "m", "tags": ["a", {"b": 1}]}});
    let (_, headers, body) = request(&document, "upload", upload).unwrap();
    assert_eq!(headers["Content-Type"], "multipart/form-data; boundary=fleet-form-1", "the boundary is not in a part");
    let expected = "--fleet-form-1\r\nContent-Disposition: form-data; name=\"file\"; filename=\"file\"\r\n\
        Content-Type: application/octet-stream\r\n\r\n--fleet-form-0\r\n\
        --fleet-form-1\r\nContent-Disposition: form-data; name=\"meta\"\r\nContent-Type: text/x\r\n\r\nm\r\n\
        --fleet-form-1\r\nContent-Disposition: form-data; name=\"tags\"\r\n\r\na\r\n\
        --fleet-form-1\r\nContent-Disposition: form-data; name=\"tags\"\r\nContent-Type: application/json\r\n\r\n\
        {\"b\":1}\r\n--fleet-form-1--\r\n";
    assert_eq!(body, Some(json!(expected)));
    assert!(request(&document, "upload", json!({"body": "x"})).unwrap_err().contains("must be an object"));

    let (_, headers, body) = request(&swagger(), "sendPet", json!({"petId": 1, "photo": "p", "note": "n"})).unwrap();
    assert_eq!(headers["Content-Type"], "multipart/form-data; boundary=fleet-form-0");
    assert!(body.unwrap().as_str().unwrap().contains("name=\"photo\"; filename=\"photo\""));
}

#[test]
fn accept_names_the_types_of_a_successful_response() {
    let accept = |responses: Value| {
        let document = json!({"openapi": "3.0.0", "paths": {"/a": {"get": {"operationId": "x", "responses": responses}}},
            "components": {"responses": {"pdf": {"content": {"application/pdf": {}, "image/png": {}}}}}});
        request(&document, "x", json!({})).unwrap().1.get("Accept").cloned()
    };
    let (json, csv) = (json!({"content": {"application/json": {}}}), json!({"content": {"text/csv": {}}}));
    assert_eq!(accept(json!({"200": csv, "400": json, "default": json})), Some(json!("text/csv")));
    assert_eq!(accept(json!({"200": csv, "201": json})), Some(json!("application/json")));
    assert_eq!(
        accept(json!({"2XX": {"$ref": "#/components/responses/pdf"}})),
        Some(json!("application/pdf, image/png"))
    );
    assert_eq!(accept(json!({"204": {}, "default": json})), None);
    assert_eq!(accept(json!({"default": json})), Some(json!("application/json")));
}

#[test]
fn call_sets_the_variables_of_a_server() {
    let variables = json!({"tenant": {"default": "demo"}, "port": {"default": 443, "enum": [443, 8443]}, "base": {"default": "v1/x"}});
    let document = json!({"openapi": "3.0.0", "servers": [{"url": "https://{tenant}.h:{port}/{base}", "variables": variables}],
        "paths": {"/a/{id}": {"get": {"operationId": "x", "parameters": [{"name": "id", "in": "path"}]}}}});
    assert_eq!(uri(&document, "x", json!({"id": 1})), "GET https://demo.h:443/v1/x/a/1");
    assert_eq!(
        uri(&document, "x", json!({"id": 1, "tenant": "shop", "port": 8443})),
        "GET https://shop.h:8443/v1/x/a/1"
    );
    for (variable, value) in [("tenant", "evil.example/"), ("tenant", "u@evil"), ("port", "80"), ("base", "..")] {
        let error = request(&document, "x", json!({"id": 1, variable: value})).unwrap_err();
        assert!(error.contains(&format!("`{variable}`")), "{error}");
    }
}

#[test]
fn references_lead_to_any_part_of_the_document() {
    let document = json!({"openapi": "3.1.0", "servers": [{"url": "http://h"}], "paths": {
        "/a/{id}": {"$ref": "#/components/pathItems/a"},
        "/b/{id}": {"get": {"operationId": "b", "parameters": [{"$ref": "#/paths/~1c~1%7Bid%7D/parameters/0"}]}},
        "/c/{id}": {"parameters": [{"name": "id", "in": "path"}]},
    }, "components": {
        "pathItems": {"a": {"parameters": [{"$ref": "#/components/parameters/id"}], "put": {"operationId": "a",
            "requestBody": {"$ref": "#/components/requestBodies/x"}}}},
        "parameters": {"id": {"$ref": "#/components/parameters/real"}, "real": {"name": "id", "in": "path"}},
        "requestBodies": {"x": {"content": {"text/csv": {}}}},
    }});
    let (line, headers, _) = request(&document, "a", json!({"id": 1, "body": "a,b"})).unwrap();
    assert_eq!((line.as_str(), &headers["Content-Type"]), ("PUT http://h/a/1", &json!("text/csv")));
    assert_eq!(uri(&document, "b", json!({"id": 1})), "GET http://h/b/1");
}

#[test]
fn large_documents_can_be_read() {
    let schema = json!({"type": "object", "description": "d".repeat(1000)});
    let schemas: Map<String, Value> = (0..12_000).map(|number| (format!("s{number}"), schema.clone())).collect();
    let mut document = with_parameters(json!([{"name": "p", "in": "path"}]));
    document["components"] = json!({"schemas": schemas});
    assert!(document.to_string().len() > 10 << 20);
    assert_eq!(uri(&document, "x", json!({"p": 1})), "GET http://h/a/1");
    // The same in YAML, in which numbers need no quotes.
    let yaml = format!(
        "swagger: 2.0\nhost: h\npaths: {{/a: {{get: {{operationId: x}}}}}}\ndefinitions: {}",
        document["components"]
    );
    assert_eq!(describe(yaml.as_bytes(), "http://d/", "x", INTERPRETER_VERSION).unwrap().uri, "http://h/a");
}

#[test]
fn older_jobs_keep_their_requests() {
    let document = json!({"openapi": "3.0.0", "security": [{"key": []}],
        "servers": [{"url": "http://{host}", "variables": {"host": {"default": "h"}}}], "paths": {
        "/a": {"post": {"operationId": "x",
            "parameters": [{"name": "deep", "in": "query", "style": "deepObject", "allowReserved": true}],
            "requestBody": {"content": {"application/x-www-form-urlencoded": {"encoding": {"metadata": {"style": "deepObject"}}}}},
            "responses": {"200": {"content": {"text/csv": {}}}, "400": {"content": {"application/json": {}}}}}},
        "/b/{p}": {"get": {"operationId": "label", "parameters": [{"name": "p", "in": "path", "style": "label"}]}},
        "/c": {"post": {"operationId": "upload", "requestBody": {"content": {"multipart/form-data": {}}}}},
    }, "components": {"securitySchemes": {"key": {"type": "apiKey", "in": "query", "name": "key"}}}});
    let describe = |id: &str| describe(document.to_string().as_bytes(), AT, id, 5);
    let operation = describe("x").unwrap();
    let readable = json!({"method": "POST", "uri": "http://h/a", "parameters": [
            {"name": "deep", "place": "query", "required": false, "notation": "deep"}],
        "body": {"name": "body", "required": false, "mediaType": "application/x-www-form-urlencoded"}, "answersJson": true});
    assert_eq!(serde_json::to_value(&operation).unwrap(), readable, "older robots know all of it");
    let arguments = json!({"deep": {"a": [1], "b": null}, "body": {"metadata": {"order": 7}}});
    let request = operation.request(arguments.as_object().unwrap(), None).unwrap();
    assert_eq!(request.uri, "http://h/a?deep[a]=%5B1%5D&deep[b]=null");
    assert_eq!(request.body, Some(json!("order=7")));
    assert_eq!(request.headers[0], ("Accept".to_owned(), "application/json".to_owned()));
    for (id, why) in [("label", "the style `label`"), ("upload", "a body of multipart/form-data cannot be sent")] {
        let error = describe(id).unwrap_err().to_string();
        assert!(error.contains(why), "{error}");
    }
}

const KEYS: &str = r##"{"openapi": "3.0.0", "servers": [{"url": "http://h"}], "security": [{"header": [], "query": []}, {"cookie": []}],
    "paths": {"/a/{id}": {"post": {"operationId": "x", "parameters": [{"name": "id", "in": "path"}],
        "requestBody": {"content": {"application/json": {}}}}}, "/f": {"post": {"operationId": "form",
        "requestBody": {"content": {"application/x-www-form-urlencoded": {}}}}}},
    "components": {"securitySchemes": {
        "header": {"type": "apiKey", "in": "header", "name": "X-Key"}, "query": {"type": "apiKey", "in": "query", "name": "key"},
        "cookie": {"type": "apiKey", "in": "cookie", "name": "session"}, "unused": {"type": "apiKey", "in": "query", "name": "other"},
        "token": {"type": "http", "scheme": "bearer"}}}}"##;

/// Reads documents from [`KEYS`].
fn with_keys(effect: &Effect, path: &str) -> Outcome {
    match effect {
        Effect::Resource(request) => {
            let part = request.part.of(KEYS.as_bytes(), request.uri.public(), INTERPRETER_VERSION);
            part.map_or_else(Outcome::Err, |(part, _)| Outcome::Ok(part))
        }
        Effect::Secret(_) => Outcome::Ok(json!({})),
        other => web(other, path),
    }
}

#[test]
fn api_keys_are_parameters_that_can_be_secrets() {
    let call = |operation: &str, parameters: &str| {
        let call = format!(
            "- a:\n    call: openapi\n    with: {{document: {{endpoint: 'http://h/keys'}}, operationId: {operation}, parameters: {parameters}}}"
        );
        let workflow = with_components(&call, "{secrets: [k]}");
        assert_eq!(workflow.interpreter(), 6);
        run(&workflow, &json!({}), with_keys)
    };
    let secret = "'${ $secrets.k }'";
    let done = call(
        "x",
        &format!("{{id: {secret}, X-Key: {secret}, key: {secret}, session: {secret}, body: {{a: {secret}}}}}"),
    );
    let sealed = done.commands.iter().find_map(|command| match command {
        Command::Start { effect: Effect::Secret(sealed), .. } => Some(sealed),
        _ => None,
    });
    let key = json!("a+b=");
    let Ok(Effect::Http(sent)) = sealed.expect("a call with secrets").fill(|_| Some(&key)) else { panic!("a request") };
    let HttpRequest { uri, headers, query, body, .. } = sent;
    assert_eq!((uri.public().as_str(), uri.expose().as_str()), ("http://h/a/", "http://h/a/a+b="));
    assert_eq!(*query.expose(), [("key".to_owned(), "a+b=".to_owned())], "the robot encodes it");
    let header = |name: &str| headers.expose().iter().find(|(known, _)| known == name).map(|(_, value)| value.clone());
    assert_eq!((header("X-Key"), header("Cookie")), (Some("a+b=".to_owned()), Some("session=a+b=".to_owned())));
    assert_eq!(*body.expose(), Some(json!({"a": "a+b="})));
    for (operation, parameters, why) in [
        ("x", format!("{{id: 1, X-Key: [{secret}]}}"), "`X-Key` must be its whole value"),
        ("x", format!("{{id: 1, body: {secret}}}"), "a JSON string"),
        ("form", format!("{{body: {{a: {secret}}}}}"), "a URL-encoded form"),
        ("x", format!("{{id: 1, other: {secret}}}"), "no parameter `other`"),
    ] {
        let error = call(operation, &parameters).result().unwrap_err();
        assert!(error.detail.as_deref().is_some_and(|detail| detail.contains(why)), "{error:?}");
    }
}
