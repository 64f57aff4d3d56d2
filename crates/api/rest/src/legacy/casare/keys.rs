//! API keys of robots: keys with the role `robot`, whose name is the id of the robot.

use fleet_core::{Error, ErrorKind};
use fleet_operations::accounts::keys;
use fleet_operations::accounts::views::{CreatedKey, Key, KeyState};
use serde_json::{Value, json};

use super::now;
use crate::legacy::request::{Reply, Request, invalid, ok, time_ms};

const ROLE: &str = "robot";

async fn all(request: &Request) -> Result<Vec<Key>, Error> {
    Ok(request.run(keys::LIST, json!({})).await?.keys.into_iter().filter(|key| key.role == ROLE).collect())
}

/// The id in the path, if it belongs to the key of a robot.
async fn named(request: &Request) -> Result<&str, Error> {
    let id = request.required("key")?;
    let exists = all(request).await?.iter().any(|key| key.key_id == id);
    exists.then_some(id).ok_or_else(|| Error::new(ErrorKind::NotFound, format!("robot key `{id}` does not exist")))
}

pub(in crate::legacy) async fn list(request: Request) -> Reply {
    let mut keys: Vec<Value> = all(&request).await?.iter().map(view).collect();
    keys.retain(|key| request.selects(key, &["robot_id", "status"]));
    let page: Vec<&Value> = keys.iter().skip(request.offset()?).take(request.limit(100)?).collect();
    ok(json!({ "keys": page, "total": keys.len() }))
}

pub(in crate::legacy) async fn create(request: Request) -> Reply {
    let ttl_ms = request.optional("expires_at")?.map(lifetime_ms).transpose()?;
    let input = json!({ "name": request.required("robot_id")?, "role": ROLE, "ttlMs": ttl_ms });
    created(&request.run(keys::CREATE, input).await?)
}

/// The time until `end`, which is in UTC if it has no offset.
fn lifetime_ms(end: &str) -> Result<i64, Error> {
    let end_ms = time_ms(Some(end)).or_else(|| time_ms(Some(&format!("{end}Z"))));
    let left_ms = end_ms.map(|end_ms| end_ms - now().as_millisecond()).filter(|left_ms| *left_ms > 0);
    left_ms.ok_or_else(|| invalid("expires_at: it must be a future time in RFC 3339"))
}

pub(in crate::legacy) async fn revoke(request: Request) -> Reply {
    let id = named(&request).await?;
    request.run(keys::REVOKE, json!({ "key": id })).await?;
    ok(json!({ "revoked": true, "key_id": id }))
}

pub(in crate::legacy) async fn rotate(request: Request) -> Reply {
    let id = named(&request).await?;
    created(&request.run(keys::ROTATE, json!({ "key": id, "overlapMs": 0 })).await?)
}

fn created(new: &CreatedKey) -> Reply {
    ok(json!({ "api_key": new.key, "key": view(&new.info) }))
}

fn view(key: &Key) -> Value {
    json!({
        "id": key.key_id,
        "robot_id": key.name,
        "robot_name": key.name,
        "key_name": key.name,
        "description": null,
        "status": if key.state == KeyState::Valid { "active" } else { key.state.as_str() },
        "created_at": key.created_at,
        "expires_at": key.expires_at,
        "last_used_at": key.last_used_at,
        "last_used_ip": null,
    })
}
