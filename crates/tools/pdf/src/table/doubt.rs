//! The reasons for which a table is refused. Each names the argument that settles it.

use std::fmt;

/// What the page leaves open about a table.
#[derive(Clone)]
pub(super) enum Doubt {
    NoTitles,
    UntitledColumn(String),
    RepeatedTitle(String),
    TwoTitles(String),
    SharedCell(String),
    SeveralRows(String),
    LeftOut { text: String, page: u32 },
    RunningText(String),
    Crossing(String),
    Subtotal(String),
    UnknownCharacter(String),
}

impl Doubt {
    /// Whether the rows are right nevertheless.
    pub(super) fn is_about_titles(&self) -> bool {
        matches!(self, Self::NoTitles | Self::UntitledColumn(_) | Self::RepeatedTitle(_))
    }
}

impl fmt::Display for Doubt {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let no_header = "set `header: false` to get each row as a list";
        let divide = "read its columns separately with `area`, or use `pdf.words`";
        match self {
            Self::NoTitles => write!(formatter, "has no row with titles; {no_header}"),
            Self::UntitledColumn(text) => write!(formatter, "has no title above `{text:.60}`; {no_header}"),
            Self::RepeatedTitle(text) => {
                write!(formatter, "has several columns with the title `{text:.60}`; {no_header}")
            }
            Self::TwoTitles(text) => write!(formatter, "has the titles `{text:.60}` above one column; {divide}"),
            Self::SharedCell(text) => write!(formatter, "has the separate values `{text:.60}` in one cell; {divide}"),
            Self::SeveralRows(text) => {
                write!(formatter, "has `{text:.60}` in one cell, which may be several rows; {divide}")
            }
            Self::LeftOut { text, page } => write!(
                formatter,
                "may continue with `{text:.60}` on page {page}, which does not fit its columns; limit it with `area` or `pages`"
            ),
            Self::RunningText(text) => write!(formatter, "stands beside the text `{text:.60}`; limit it with `area`"),
            Self::Crossing(text) => write!(
                formatter,
                "has `{text:.60}` across the line between two columns; omit it with `area` or `pages`"
            ),
            Self::Subtotal(text) => write!(
                formatter,
                "has the row `{text:.60}`, which may be a total; set `doubtfulRows` to `keep` or `skip`"
            ),
            Self::UnknownCharacter(text) => {
                write!(
                    formatter,
                    "has a character that the file does not name in `{text:.60}`; read it with `ocr.text`"
                )
            }
        }
    }
}
