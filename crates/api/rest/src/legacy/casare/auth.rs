//! Sessions. They cannot be extended, so there is no refresh token.

use fleet_operations::accounts::users;
use serde_json::json;

use super::now;
use crate::legacy::request::{Reply, Request, ok, time_ms};

pub(in crate::legacy) async fn log_in(request: Request) -> Reply {
    let credentials = json!({ "username": request.required("username")?, "password": request.required("password")? });
    let session = request.run(users::LOGIN, credentials).await?;
    let seconds = time_ms(session.expires_at.as_deref()).map(|end_ms| (end_ms - now().as_millisecond()) / 1000);
    ok(json!({ "access_token": session.token, "refresh_token": null, "token_type": "bearer", "expires_in": seconds }))
}

pub(in crate::legacy) async fn log_out(request: Request) -> Reply {
    request.run(users::LOGOUT, json!({})).await?;
    ok(json!({ "message": "All sessions have ended." }))
}

pub(in crate::legacy) async fn caller(request: Request) -> Reply {
    let caller = request.run(users::WHOAMI, json!({})).await?;
    let namespaces = &caller.scope.namespaces;
    ok(json!({
        "user_id": caller.name,
        "roles": [caller.role],
        "tenant_id": namespaces.first().filter(|_| namespaces.len() == 1),
        "dev_mode": caller.kind == "development",
    }))
}
