//! The routes that validate envelopes, and those of the registry of contracts.

use axum::http::StatusCode;
use fleet_contracts::bundle;
use fleet_core::{Clock, Digest, SystemClock};
use fleet_operations::schemas::{self, verdict};
use serde_json::{Value, json};

use crate::legacy::request::{Reply, Request, invalid, ok, reply};

pub(in crate::legacy) async fn validate(request: Request) -> Reply {
    ok(verdict(&serde_json::from_slice(&request.body).unwrap_or_default())?)
}

pub(in crate::legacy) async fn validate_many(request: Request) -> Reply {
    let all = request.input["envelopes"].as_array().ok_or_else(|| invalid("envelopes: it must be a list"))?;
    let one = |entry: &Value| {
        let (Some(name), Some(envelope)) = (entry["name"].as_str(), entry.get("envelope")) else {
            return Err(invalid("envelopes: each entry needs `name` and `envelope`"));
        };
        let mut result = json!(verdict(envelope)?);
        result["name"] = name.into();
        Ok(result)
    };
    ok(json!({ "results": all.iter().map(one).collect::<Result<Vec<_>, _>>()? }))
}

/// The bundle is part of the program, so it is always loaded.
pub(in crate::legacy) async fn status(_: Request) -> Reply {
    let bundle = bundle::bundle();
    let digest = Digest::of(json!(bundle).to_string().as_bytes()).to_string();
    let metadata = json!({ "version": bundle.version, "tag": env!("CARGO_PKG_VERSION"), "sha256": digest, "schemas": bundle.schemas.len() });
    let now = SystemClock.now().to_string();
    ok(json!({ "contractBundle": {
        "status": "loaded", "metadata": metadata, "alerts": [], "lastCheck": now, "usingFallback": false, "cacheDir": null, "source": "built-in",
    } }))
}

pub(in crate::legacy) async fn list(request: Request) -> Reply {
    ok(request.run(schemas::LIST, json!({})).await?)
}

pub(in crate::legacy) async fn get(request: Request) -> Reply {
    ok(request
        .run(schemas::GET, json!({ "name": request.required("name")?, "version": request.required("version")? }))
        .await?)
}

/// As in Demon, a breaking change is accepted. The response lists it.
pub(in crate::legacy) async fn publish(request: Request) -> Reply {
    let mut input = json!({ "force": true });
    for name in ["name", "version", "description", "jsonSchema", "witPath", "descriptorPath"] {
        input[name] = request.optional(name)?.into();
    }
    let new = request.run(schemas::PUBLISH, input).await?;
    let body = json!({
        "status": "created", "name": new.name, "version": new.version, "digest": new.digest, "createdAt": new.created_at,
        "breakingChanges": new.breaking_changes,
    });
    reply(StatusCode::CREATED, body)
}
