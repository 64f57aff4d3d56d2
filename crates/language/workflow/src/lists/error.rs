//! Why a function for lists has no result. Rows are counted from 1.

/// The cause, with the next step.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub enum ListError {
    /// The function has no such argument.
    #[error("there is no argument `{name}`; use one of {known}")]
    UnknownArgument {
        /// Its name.
        name: String,
        /// Those that it has.
        known: String,
    },
    /// A required argument is omitted.
    #[error("add the argument `{0}`")]
    MissingArgument(&'static str),
    /// An argument has no value.
    #[error("`{0}` is null, as missing data is; give it a value, or omit it")]
    NullArgument(String),
    /// An argument has another form than the second text says.
    #[error("`{0}` must be {1}")]
    WrongArgument(&'static str, String),
    /// No row has the first column. The second text proposes others.
    #[error("no row has the column `{0}`; {1}")]
    MissingColumn(String, String),
    /// Some rows spell the name of a column in the second way.
    #[error("some rows have the column `{0}`, and others `{1}`; give the same `columns` to the tasks that read them")]
    TwoSpellings(String, String),
    /// This cell is the number in the second text, but has other digits.
    #[error("{0}, which is the number {1} but another text; give `value` without quotes, or set `asText: true`")]
    SameNumber(String, String),
    /// The cell at this place is a list or an object.
    #[error("{0} is a list or an object; choose a column with plain values")]
    Nested(String),
    /// These two cells cannot be compared.
    #[error("{0}, but {1}; correct the data, or set `asText: true`")]
    Mixed(String, String),
    /// Most cells of a column begin like numbers or dates, as this one does, but are not plain ones.
    #[error(
        "{0}, which is neither a plain number nor a date such as 2025-03-31; give the column a type in `columns` of the task that \
         reads it, or set `asText: true`"
    )]
    Formatted(String),
    /// The point in this cell may be a decimal mark or separate thousands.
    #[error(
        "{0}, whose point may separate thousands; set its type in `columns` and `decimal` of the task that reads it"
    )]
    UnclearPoint(String),
    /// The rows have too many cells to compare all of them.
    #[error("the rows have more than {0} cells; name the key in `by`")]
    TooManyCells(usize),
    /// This cell of a sum is no number.
    #[error("{0}, which is no plain number; give the column a type in `columns` of the task that reads it")]
    NotNumber(String),
    /// The sum of this column has more digits than a number keeps.
    #[error("the sum of `{0}` has more digits than a number can keep; round the cells, or use a larger unit")]
    Overflow(String),
    /// The cell at this place is empty, and so cannot be compared.
    #[error("{0} is empty; first remove such rows with `list.filter` and `is: notEmpty`")]
    Empty(String),
    /// Two texts differ only in their letter case.
    #[error("`{0:.40}` and `{1:.40}` differ only in letter case; set `ignoreCase` to true or false")]
    LetterCase(String, String),
    /// Two rows of the other list have the same key.
    #[error("the rows {0} and {1} of `other` have the same key; first use `list.unique` or `list.group` on that list")]
    RepeatedKey(usize, usize),
    /// The other list has no row for this cell.
    #[error("{0}, which no row of `other` has; set `unmatched` to `keep` or `drop` if that is expected")]
    Unmatched(String),
    /// A row of the result would have two values for this column.
    #[error("two different values belong in the column `{0}`; rename or remove one of them first")]
    Collision(String),
    /// The result exceeds this number of bytes.
    #[error("the result has more than {0} bytes; join fewer rows or columns")]
    TooLarge(u64),
}
