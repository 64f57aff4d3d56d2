//! API keys of robots: keys with the role `robot`, whose name is the id of the robot.

use fleet_core::{Error, ErrorKind};
use serde_json::{Value, json};

use super::now;
use crate::legacy::request::{Reply, Request, invalid, items, ok, text, time_ms};

const ROLE: &str = "robot";

async fn all(request: &Request) -> Result<Vec<Value>, Error> {
    let keys = request.run("key list", json!({})).await?;
    Ok(items(&keys["keys"]).iter().filter(|key| key["role"] == ROLE).map(view).collect())
}

/// The id in the path, if it belongs to the key of a robot.
async fn named(request: &Request) -> Result<&str, Error> {
    let id = request.required("key")?;
    let exists = all(request).await?.iter().any(|key| key["id"] == id);
    exists.then_some(id).ok_or_else(|| Error::new(ErrorKind::NotFound, format!("robot key `{id}` does not exist")))
}

pub(in crate::legacy) async fn list(request: Request) -> Reply {
    let mut keys = all(&request).await?;
    keys.retain(|key| request.selects(key, &["robot_id", "status"]));
    let page: Vec<&Value> = keys.iter().skip(request.offset()?).take(request.limit(100)?).collect();
    ok(json!({ "keys": page, "total": keys.len() }))
}

pub(in crate::legacy) async fn create(request: Request) -> Reply {
    let ttl_ms = request.optional("expires_at")?.map(lifetime_ms).transpose()?;
    let input = json!({ "name": request.required("robot_id")?, "role": ROLE, "ttlMs": ttl_ms });
    created(&request.run("key create", input).await?)
}

/// The time until `end`, which is in UTC if it has no offset.
fn lifetime_ms(end: &str) -> Result<i64, Error> {
    let end_ms = time_ms(&end.into()).or_else(|| time_ms(&format!("{end}Z").into()));
    let left_ms = end_ms.map(|end_ms| end_ms - now().as_millisecond()).filter(|left_ms| *left_ms > 0);
    left_ms.ok_or_else(|| invalid("expires_at: it must be a future time in RFC 3339"))
}

pub(in crate::legacy) async fn revoke(request: Request) -> Reply {
    let id = named(&request).await?;
    request.run("key revoke", json!({ "key": id })).await?;
    ok(json!({ "revoked": true, "key_id": id }))
}

pub(in crate::legacy) async fn rotate(request: Request) -> Reply {
    let id = named(&request).await?;
    created(&request.run("key rotate", json!({ "key": id, "overlapMs": 0 })).await?)
}

fn created(key: &Value) -> Reply {
    ok(json!({ "api_key": key["key"], "key": view(key) }))
}

fn view(key: &Value) -> Value {
    json!({
        "id": key["keyId"],
        "robot_id": key["name"],
        "robot_name": key["name"],
        "key_name": key["name"],
        "description": null,
        "status": if key["state"] == "valid" { "active" } else { text(&key["state"]) },
        "created_at": key["createdAt"],
        "expires_at": key["expiresAt"],
        "last_used_at": key["lastUsedAt"],
        "last_used_ip": null,
    })
}
