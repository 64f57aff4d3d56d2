//! The tables of documents.

use fleet_store::Record;

use crate::documents::record::{DocumentCount, DocumentKey, DocumentRow};
use crate::table::declare_tables;

declare_tables! {
    /// Documents by kind and name.
    DOCUMENTS(110, "documents"): DocumentKey => DocumentRow, backup: ByKind, excerpt: Whole;
    /// Number of documents by kind.
    DOCUMENT_COUNTS(111, "document_counts"): String => DocumentCount, backup: ByKind, excerpt: Whole;
}

impl Record for DocumentRow {
    const NAME: &'static str = "document";
}

impl Record for DocumentCount {
    const NAME: &'static str = "count of documents";
}
