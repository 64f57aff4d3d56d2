//! The audit log.

pub mod views;

use fleet_core::Error;
use fleet_protocol::pb::v1;
use fleet_protocol::pb::v1::fleet_client::FleetClient;
use schemars::JsonSchema;
use serde::Deserialize;

use self::views::{AuditCopies, AuditEntries};
use crate::Nothing;
use crate::calls::Calls;
use crate::declaration::operations;

operations! {
    /// List who changed what: the latest entries, or those after a number
    LIST: Page => AuditEntries = "audit list", FleetListAudit, Get "/audit", list;
    /// Check on all nodes whether entries were changed or deleted
    VERIFY: Nothing => AuditCopies = "audit verify", FleetVerifyAudit, Post "/audit/verify", verify;
}

#[derive(Debug, Deserialize, JsonSchema)]
pub struct Page {
    /// Only entries after this number, oldest first. The default is the latest entries.
    pub after: Option<u64>,
    /// Maximum number of entries, 1 to 1000. The default is 100.
    #[serde(default)]
    pub limit: u32,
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
