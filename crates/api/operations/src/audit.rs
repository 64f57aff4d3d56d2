//! The audit log.

use fleet_core::Error;
use fleet_protocol::methods::Method;
use fleet_protocol::pb::v1;
use fleet_protocol::pb::v1::fleet_client::FleetClient;
use fleet_protocol::views::{AuditCopies, AuditEntries};
use schemars::JsonSchema;
use serde::Deserialize;

use super::Nothing;
use crate::calls::Calls;
use crate::operation::Operation;
use crate::operation::Verb::{Get, Post};

#[rustfmt::skip]
pub(super) fn operations() -> Vec<Operation> {
    vec![
        Operation::new("audit list", Method::FleetListAudit, (Get, "/audit"), "List who changed what: the latest entries, or those after a number", list),
        Operation::new("audit verify", Method::FleetVerifyAudit, (Post, "/audit/verify"), "Check on all nodes whether entries were changed or deleted", verify),
    ]
}

#[derive(Debug, Deserialize, JsonSchema)]
struct Page {
    /// Only entries after this number, oldest first. The default is the latest entries.
    after: Option<u64>,
    /// Maximum number of entries, 1 to 1000. The default is 100.
    #[serde(default)]
    limit: u32,
}

async fn list(calls: Calls, page: Page) -> Result<AuditEntries, Error> {
    let request =
        v1::ListAuditRequest { after: page.after.unwrap_or_default(), limit: page.limit, latest: page.after.is_none() };
    Ok(AuditEntries::from(&calls.fleet(FleetClient::list_audit, request).await?))
}

async fn verify(calls: Calls, _: Nothing) -> Result<AuditCopies, Error> {
    let request = v1::VerifyAuditRequest { local_only: false, last: 0 };
    Ok(AuditCopies::from(&calls.fleet(FleetClient::verify_audit, request).await?))
}
