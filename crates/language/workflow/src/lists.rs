//! The functions for lists of rows: filter, sort, group, remove duplicates and join. Pure.
//!
//! Rows from a CSV file have only texts, on which jq gives wrong results without a word: `"20"` sorts after `"100"`. These functions
//! first decide what a whole column holds, in [`column`], and refuse a column that is missing, mixed or unclear. Each returns `rows`
//! and `count`, as the tools that read tables do, so one can follow another.

mod arguments;
mod column;
mod error;
mod filter;
mod grouping;
mod join;
mod keys;
mod schema;
mod sort;

use self::arguments::Arguments;
pub use self::error::ListError;
use crate::expr::Val;

/// One of the functions.
#[derive(Debug)]
pub struct ListFunction {
    /// The value of `call`.
    pub call: &'static str,
    description: &'static str,
    required: &'static [&'static str],
    optional: &'static [&'static str],
    compute: fn(&Arguments<'_>) -> Result<Vec<Val>, ListError>,
}

/// All of them.
pub static FUNCTIONS: [ListFunction; 5] = [
    ListFunction {
        call: "list.filter",
        description: "Keep the rows whose column fits a value",
        required: &["rows", "column", "is"],
        optional: &["value", "ignoreCase", "asText"],
        compute: filter::filter,
    },
    ListFunction {
        call: "list.sort",
        description: "Sort rows by columns",
        required: &["rows", "by"],
        optional: &["descending", "asText"],
        compute: sort::sort,
    },
    ListFunction {
        call: "list.group",
        description: "Count rows and sum their columns, in total or by groups",
        required: &["rows"],
        optional: &["by", "sum", "ignoreCase", "asText"],
        compute: grouping::group,
    },
    ListFunction {
        call: "list.unique",
        description: "Remove duplicate rows",
        required: &["rows"],
        optional: &["by", "keep", "ignoreCase", "asText"],
        compute: grouping::unique,
    },
    ListFunction {
        call: "list.join",
        description: "Add the columns of another list to the rows with the same key",
        required: &["rows", "other", "by"],
        optional: &["otherBy", "unmatched", "ignoreCase", "asText"],
        compute: join::join,
    },
];

impl PartialEq for ListFunction {
    fn eq(&self, other: &Self) -> bool {
        self.call == other.call
    }
}

impl ListFunction {
    /// The function for this value of `call`.
    pub fn named(call: &str) -> Option<&'static Self> {
        FUNCTIONS.iter().find(|function| function.call == call)
    }

    /// Its result for the evaluated `arguments`.
    ///
    /// # Errors
    /// If an argument is wrong, or a column is missing, mixed or unclear.
    pub fn apply(&self, arguments: &Val) -> Result<Val, ListError> {
        let rows = (self.compute)(&Arguments::new(arguments)?)?;
        let count = Val::Int(rows.len() as i64);
        Ok(Val::from_members([("rows", Val::from_items(rows)), ("count", count)]))
    }

    fn arguments(&self) -> impl Iterator<Item = &'static str> {
        self.required.iter().chain(self.optional).copied()
    }

    /// Checks the names of the `given` arguments.
    ///
    /// # Errors
    /// If one is unknown, or a required one is missing.
    pub fn check_names(&self, given: &[&str]) -> Result<(), ListError> {
        if let Some(unknown) = given.iter().find(|name| !self.arguments().any(|known| known == **name)) {
            let known = self.arguments().collect::<Vec<_>>().join(", ");
            return Err(ListError::UnknownArgument { name: (*unknown).to_owned(), known });
        }
        let missing = self.required.iter().find(|name| !given.contains(name));
        missing.map_or(Ok(()), |name| Err(ListError::MissingArgument(name)))
    }
}
