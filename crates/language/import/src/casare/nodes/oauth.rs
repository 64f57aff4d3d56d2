//! Nodes for OAuth 2. They pass tokens through ports, so the job's journal has the tokens.

use serde_json::{Value, json};

use super::http;
use super::tool::secret;
use crate::casare::expr::Expr;
use crate::casare::node::Node;
use crate::casare::step::{NodeType, Outcome, Step};
use crate::casare::{prelude, task};

pub(super) const TYPES: &[NodeType] =
    &[("OAuth2AuthorizeNode", authorize), ("OAuth2TokenExchangeNode", exchange), ("OAuth2TokenValidateNode", validate)];

const REDIRECT_URI: &str = "http://localhost:8080/callback";

/// A filter that encodes an object as a form, without its empty members.
const FORM: &str = r#"[to_entries[] | select(.value != "") | "\(.key | @uri)=\(.value | as_text | @uri)"] | join("&")"#;

type Fields = Vec<(&'static str, Expr)>;

fn object(fields: &Fields) -> Expr {
    Expr::Term(task::object(fields.iter().map(|(name, value)| (*name, value))))
}

/// A script draws the random values, because those of expressions can be computed from the id of the job.
fn authorize(node: &Node<'_>) -> Outcome {
    let (url, response_type) = (node.filled("auth_url")?, node.choice("response_type", "code")?);
    let has_challenge = node.is_set("pkce_enabled", true)? && response_type == "code";
    let mut fields = vec![
        ("client_id", node.filled("client_id")?),
        ("response_type", response_type.into()),
        ("redirect_uri", node.text("redirect_uri", REDIRECT_URI)),
        ("state", Expr::jq(".state")),
        ("scope", node.text("scope", "")),
        ("code_challenge", Expr::jq(".code_challenge")),
    ];
    fields.extend(has_challenge.then(|| ("code_challenge_method", "S256".into())));
    let drawn = if has_challenge { "fromjson" } else { r#"fromjson + {code_verifier: "", code_challenge: ""}"# };
    let (state, query) =
        (node.text("state", ""), format!("{} + {} | {FORM}", object(&fields), node.dict("extra_params")));
    let start = url.pipe(r#". + if contains("?") then "&" else "?" end"#);
    let program = format!(r#"{drawn} | if {state} != "" then .state = {state} end | .auth_url = {start} + ({query})"#);
    let script = json!({"language": "python", "code": include_str!("authorize.py")});
    let step = Step::task(json!({"run": {"script": script}, "timeout": node.timeout("timeout", 60.0)}));
    Ok(step.output(program).members("auth_url state code_verifier code_challenge"))
}

fn exchange(node: &Node<'_>) -> Outcome {
    let (grant, client) = (node.choice("grant_type", "authorization_code")?, node.required("client_id")?.text());
    let needed: &[&'static str] = match grant.as_str() {
        "authorization_code" => &["code"],
        "refresh_token" => &["refresh_token"],
        "password" => &["username", "password"],
        "client_credentials" => &[],
        other => {
            let known = "authorization_code, client_credentials, refresh_token or password";
            return Err(format!("`grant_type` must be {known}, not `{other}`"));
        }
    };
    let mut fields = vec![("grant_type", grant.as_str().into()), ("client_id", client.clone())];
    // A secret cannot be encoded for a form. RFC 6749 requires servers to accept it as basic authentication too.
    let hidden = secret(node, "client_secret");
    match hidden {
        Some(_) => {}
        None if grant == "client_credentials" => fields.push(("client_secret", node.required("client_secret")?)),
        None => fields.push(("client_secret", node.text("client_secret", ""))),
    }
    for name in needed {
        if node.name(name).is_some_and(|name| name.starts_with("env.")) {
            return Err(format!("`{name}` cannot be a secret; convert the file and use `authentication`"));
        }
        fields.push((name, node.filled(name)?));
    }
    if grant == "authorization_code" {
        fields.push(("redirect_uri", node.text("redirect_uri", REDIRECT_URI)));
        fields.push(("code_verifier", node.text("code_verifier", "")));
    }
    fields.push(("scope", node.text("scope", "")));
    node.warn("everyone who can read the job sees the tokens; to hide them, convert the file and use `authentication`");
    let step = post(node, "token_url", &fields, hidden.map(|password| (client, password)), "access_token")?;
    let step = with_texts(step, &["access_token", "refresh_token", "scope", "id_token"]);
    Ok(step.ports(&[("token_type", r#".token_type // "Bearer""#), ("expires_in", ".expires_in // 0")]))
}

fn validate(node: &Node<'_>) -> Outcome {
    let mut fields = vec![("token", node.filled("token")?)];
    let client = node.given("client_id").map(Expr::text);
    let password = || secret(node, "client_secret").or_else(|| node.given("client_secret").map(Expr::text));
    let login = client.clone().and_then(|client| Some((client, password()?)));
    fields.extend(client.filter(|_| login.is_none()).map(|client| ("client_id", client)));
    let step = post(node, "introspection_url", &fields, login, "active")?;
    let step = with_texts(step, &["client_id", "username", "scope", "token_type"]);
    Ok(step.ports(&[("active", ".active"), ("expires_at", ".exp // 0")]))
}

/// Sends a form. The output is the JSON of the response, which must have a value for `expected`.
fn post(node: &Node<'_>, url: &str, fields: &Fields, login: Option<(Expr, Expr)>, expected: &str) -> Outcome {
    let mut with = http::arguments(node, &"post".into(), url)?;
    let own = json!({"Content-Type": "application/x-www-form-urlencoded", "Accept": "application/json"});
    with["headers"] = node.dict("headers").pipe(format!(". + {own}")).field();
    with["body"] = object(fields).pipe(FORM).field();
    with["redirect"] = false.into();
    if let Some((user, password)) = login {
        let basic = json!({"username": user.field(), "password": password.field()});
        with["endpoint"] = json!({"uri": Value::take(&mut with["endpoint"]), "authentication": {"basic": basic}});
    }
    let call = json!({"call": "http", "with": with, "timeout": node.timeout("timeout", 30.0)});
    let cause = r#"[.content | objects | .error, .error_description | strings | ": " + .] | add // """#;
    let check = format!(
        r#"if .statusCode < 300 and (.content | type == "object" and (.{expected} | . != null and . != "")) then .content
  else error("the OAuth server responded with status \(.statusCode) and without `{expected}`" + ({cause})) end"#
    );
    let tasks = json!([{"fetch": http::with_any_status(call)}, {"check": {"set": prelude::expression(&check)}}]);
    Ok(Step::task(json!({"do": tasks})).ports(&[("full_response", ".")]))
}

fn with_texts(step: Step, names: &[&str]) -> Step {
    names.iter().fold(step, |step, name| step.port(name, Expr::jq(format!(r#".{name} // """#))))
}
