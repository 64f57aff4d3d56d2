//! Decisions about gates. The first decision wins, and its author is the authenticated caller.

use axum::http::StatusCode;
use fleet_core::{Error, ErrorKind};
use fleet_operations::accounts::users;
use fleet_operations::approvals::views::{Approval, ApprovalState, DecidedApproval};
use fleet_operations::{Operation, approvals};
use serde::de::DeserializeOwned;
use serde_json::{Value, json};

use super::timeline::{decision, gate};
use super::{approvals_of, named_job};
use crate::legacy::request::{Reply, Request, invalid, ok, reply};

pub(in crate::legacy) async fn grant(request: Request) -> Reply {
    decide(&request, approvals::GRANT, json!({ "note": request.input["note"], "data": request.input["data"] })).await
}

pub(in crate::legacy) async fn deny(request: Request) -> Reply {
    decide(&request, approvals::DENY, json!({ "note": request.input["reason"] })).await
}

pub(in crate::legacy) async fn overrule(request: Request) -> Reply {
    let input = json!({ "note": request.input["note"], "data": request.input["data"], "override": true });
    decide(&request, approvals::GRANT, input).await
}

async fn decide(
    request: &Request,
    operation: Operation<impl DeserializeOwned, DecidedApproval>,
    mut input: Value,
) -> Reply {
    if !request.headers.contains_key("x-requested-with") {
        return Err(invalid("the header `X-Requested-With` is required"));
    }
    let (approver, job) = (approver(request).await?, named_job(request).await?);
    let id = approval_id(&approvals_of(request, &job).await?, request.required("gate")?)?;
    input["approval"] = json!(id);
    match request.run(operation, input).await {
        Ok(result) if !result.changed => ok(json!({ "status": "noop" })),
        Ok(result) => {
            let mut event = json!(decision(&job, &result.approval));
            event["approver"] = approver.into();
            ok(event)
        }
        Err(error) if matches!(error.kind, ErrorKind::Conflict | ErrorKind::FailedPrecondition) => {
            let approval = request.run(approvals::GET, json!({ "approval": id })).await?;
            let state = match approval.state {
                ApprovalState::Open => return Err(error),
                ApprovalState::Expired if operation.name == approvals::DENY.name => {
                    return ok(json!({ "status": "noop" }));
                }
                ApprovalState::Expired => ApprovalState::Denied,
                state => state,
            };
            reply(StatusCode::CONFLICT, json!({ "error": "gate already resolved", "state": state }))
        }
        Err(error) => Err(error),
    }
}

/// The name of the caller. Callers whose credential has no name may give one.
async fn approver(request: &Request) -> Result<String, Error> {
    let caller = request.run(users::WHOAMI, json!({})).await?;
    let name = caller.name.as_str();
    match request.optional("approver")? {
        Some(given) if matches!(caller.kind.as_str(), "certificate" | "development") => Ok(given.to_owned()),
        Some(given) if !given.eq_ignore_ascii_case(name) => {
            let error = Error::new(ErrorKind::PermissionDenied, format!("`{name}` may not decide as `{given}`"));
            Err(error.with_next_step("Omit `approver`, or use the credential of the approver."))
        }
        _ => Ok(name.to_owned()),
    }
}

/// The open approval with this name or id, else the latest one.
fn approval_id(approvals: &[Approval], name: &str) -> Result<String, Error> {
    let mut named = approvals.iter().filter(|one| gate(one) == name || one.approval_id.as_deref() == Some(name));
    let mut open = named.clone().filter(|approval| approval.state == ApprovalState::Open);
    let found = open.next().or_else(|| named.next_back());
    if open.next().is_some() {
        let error = invalid(format!("the run has several open gates called `{name}`"));
        return Err(error.with_next_step("Use an id from `fleetctl approval list` as the gate."));
    }
    let missing = || Error::new(ErrorKind::NotFound, format!("the run has no gate `{name}`"));
    found.and_then(|approval| approval.approval_id.clone()).ok_or_else(missing)
}
