//! The tables of accounts, policies and the audit log.

use fleet_core::NodeId;
use fleet_store::Record;

use crate::accounts::record::{AccessRow, AuditLog, AuditRow, AuditSender, Policy, PolicyKey, Share};
use crate::table::declare_tables;

declare_tables! {
    /// API keys, users and roles, by (kind, name).
    ACCESS(100, "access"): (u8, String) => AccessRow, backup: Encrypted, excerpt: Whole;
    /// The audit log, by number.
    AUDIT(101, "audit"): u64 => AuditRow, backup: All, excerpt: No;
    /// The range of the audit log.
    AUDIT_LOG(102, "audit_log"): () => AuditLog, backup: All, excerpt: No;
    /// The last batch of audit entries that each node has sent.
    AUDITED(103, "audited"): NodeId => AuditSender, backup: All, excerpt: No;
    /// Policies by namespace and capability.
    POLICIES(104, "policies"): PolicyKey => Policy, backup: All, excerpt: Whole;
    /// The limits of policies for slots and priorities, by namespace and capability.
    POLICY_SHARES(128, "policy_shares"): PolicyKey => Share, backup: All, excerpt: Whole;
}

impl Record for Policy {
    const NAME: &'static str = "policy";
}

impl Record for Share {
    const NAME: &'static str = "share of a policy";
}

impl Record for AccessRow {
    const NAME: &'static str = "access";
}

impl Record for AuditRow {
    const NAME: &'static str = "audit entry";
}

impl Record for AuditLog {
    const NAME: &'static str = "audit log";
}

impl Record for AuditSender {
    const NAME: &'static str = "sender of audit entries";
}
