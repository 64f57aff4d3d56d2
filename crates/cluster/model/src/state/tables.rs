//! The tables of the state between jobs.

use fleet_core::Digest;
use fleet_store::Record;

use crate::state::record::{StateReceipt, StateTotals, StateUsage, StateValue};
use crate::table::declare_tables;

declare_tables! {
    /// The values that jobs share, by (namespace, key).
    STATE_VALUES(142, "state_values"): (String, String) => StateValue, backup: All, excerpt: No;
    /// Those that expire, by (counted time of their deletion, namespace, key).
    STATE_EXPIRIES(143, "state_expiries"): (u64, String, String) => (), backup: All, excerpt: No;
    /// The results of their changes, by request.
    STATE_RECEIPTS(144, "state_receipts"): Digest => StateReceipt, backup: All, excerpt: No;
    /// The same requests, by the counted time at which their receipts may be deleted.
    STATE_RECEIPT_TIMES(145, "state_receipt_times"): (u64, Digest) => (), backup: All, excerpt: No;
    /// The numbers of values and receipts, by namespace.
    STATE_USAGE(146, "state_usage"): String => StateUsage, backup: All, excerpt: No;
    /// What the values of all namespaces have together.
    STATE_TOTALS(147, "state_totals"): () => StateTotals, backup: All, excerpt: No;
}

impl Record for StateValue {
    const NAME: &'static str = "value of a key";
}

impl Record for StateReceipt {
    const NAME: &'static str = "receipt of a change";
}

impl Record for StateUsage {
    const NAME: &'static str = "state of a namespace";
}

impl Record for StateTotals {
    const NAME: &'static str = "totals of values";
}
