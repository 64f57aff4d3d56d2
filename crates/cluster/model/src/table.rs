//! How a feature declares its tables. Each declaration also says which backups have the rows, and whether excerpts do.

use fleet_store::TableLayout;

/// The archives that have some rows.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Coverage {
    /// All archives. The rows have no keys, credentials or secrets.
    All,
    /// Only encrypted ones. The rows may have credentials, or belong to rows that do.
    Encrypted,
    /// The kind of the document decides. Each key begins with it.
    ByKind,
}

/// A table without the types of its rows.
#[derive(Clone, Copy, Debug)]
pub struct Declaration {
    /// Its number, its name, and its rows in an excerpt.
    pub layout: TableLayout,
    /// The archives that have its rows.
    pub backup: Coverage,
}

/// Declares each table as a constant, and lists them in `DECLARATIONS`.
///
/// The form is `NAME(number, "name"): Key => Record, backup: Coverage, excerpt: InExcerpt;`. The number is stored, so never change or
/// reuse one. The numbers 20 to 29 are reserved for more tables about several sites.
macro_rules! declare_tables {
    ($(
        $(#[$doc:meta])*
        $table:ident($number:literal, $name:literal): $key:ty => $record:ty,
        backup: $backup:ident, excerpt: $excerpt:ident $(($prefix:expr))?;
    )+) => {
        $(
            $(#[$doc])*
            pub const $table: fleet_store::StateTable<$key, $record> =
                fleet_store::StateTable::new($number, $name, fleet_store::InExcerpt::$excerpt $(($prefix))?);
        )+

        pub(crate) const DECLARATIONS: &[$crate::table::Declaration] =
            &[$($crate::table::Declaration { layout: *$table.layout(), backup: $crate::table::Coverage::$backup }),+];
    };
}

pub(crate) use declare_tables;
