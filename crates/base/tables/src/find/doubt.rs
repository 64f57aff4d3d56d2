//! Why a row may be no record.

use std::fmt;

/// What else a row may be. Its text completes a sentence such as "row 4 …".
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Doubt {
    /// The header of a second table.
    SecondHeader,
    /// A row of a second table.
    SecondTable,
    /// A heading, a summary or a note between the records.
    Heading,
    /// A note below the records.
    Note,
    /// The unit of a column.
    Unit,
    /// A total without a clear label.
    Total,
    /// A total with another sum.
    WrongTotal,
    /// A charge or a summary after a total.
    Charge,
    /// A row whose values have moved to other columns.
    Length {
        /// The number of its values.
        count: usize,
        /// The number that the header has.
        columns: usize,
    },
}

impl fmt::Display for Doubt {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(match self {
            Self::SecondHeader => "looks like the header of a second table",
            Self::SecondTable => "may belong to a second table",
            Self::Heading => "may be a heading, a summary or a note instead of a record",
            Self::Note => "may be a note instead of a record",
            Self::Unit => "may give a unit instead of a record",
            Self::Total => "may be the total of the rows above",
            Self::WrongTotal => "is labelled as a total, but the other rows do not confirm its sum",
            Self::Charge => "follows a total, so it may be a charge or a summary instead of a record",
            Self::Length { count, columns } => {
                let noun = if *count == 1 { "value" } else { "values" };
                return write!(formatter, "has {count} {noun}, but the header has {columns}");
            }
        })
    }
}
