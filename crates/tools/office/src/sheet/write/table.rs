//! The tables of a sheet. Their parts repeat the header and the total row, and Excel reports a difference as damage.

use std::collections::HashSet;
use std::ops::RangeInclusive;

use fleet_tables::area::{Area, Position};
use fleet_tables::book::damaged;

use super::changes::{Changes, Entry};
use super::content::Content;
use super::formula::{Kind, table_items, tokens};
use super::reference::address;
use super::render::Effects;
use super::rewrite::check_formulas;
use super::strings::{decoded, encoded};
use super::workbook::Workbook;
use super::worksheet::area_of;
use crate::ooxml::xml::{Element, Patch, Tag, escaped};

const NAME_CHARACTERS_MAX: usize = 255;

#[derive(Clone)]
pub(super) struct Table {
    /// Empty for a plain list.
    pub(super) part: String,
    pub(super) sheet: usize,
    pub(super) name: String,
    /// With the header and the total row.
    pub(super) area: Area,
    has_header: bool,
    pub(super) has_total: bool,
    /// The first row of the sums below a plain list. It is beyond the rows that the list gains.
    pub(super) sum_row: Option<u32>,
    pub(super) columns: Vec<Column>,
}

#[derive(Clone, Default)]
pub(super) struct Column {
    pub(super) name: String,
    /// The formula for new rows as it would be in the first row, and whether it is an array formula.
    pub(super) formula: Option<(String, bool)>,
    /// The position of the differential style for new rows.
    pub(super) style: Option<usize>,
}

/// The former name of a renamed column.
pub(super) struct LostColumn {
    table: String,
    column: String,
}

impl Table {
    pub(super) fn all_on(book: &Workbook, sheet: usize) -> Result<Vec<Self>, String> {
        let links = book.package.relationships(&book.sheets[sheet].part)?;
        let parts = links.into_iter().filter(|link| link.kind == "table").map(|link| link.part);
        parts.map(|part| Self::load(book, part, sheet)).collect()
    }

    pub(super) fn load(book: &Workbook, part: String, sheet: usize) -> Result<Self, String> {
        let source = book.package.read(&part)?;
        let root = Element::parse(&source)?;
        let column = |column: &Element| {
            let formula = column.child("calculatedColumnFormula").filter(|formula| !formula.inner_xml().is_empty());
            Column {
                name: decoded(&column.attribute("name").unwrap_or_default()),
                formula: formula.map(|formula| (formula.text().into_owned(), formula.flag("array"))),
                style: column.number("dataDxfId"),
            }
        };
        let has_total = root.number::<u32>("totalsRowCount").is_some_and(|count| count > 0);
        let area = area_of(&root).filter(|area| !has_total || area.rows.start() < area.rows.end());
        Ok(Self {
            area: area.ok_or_else(|| damaged(format!("the table in `{part}` has no valid range")))?,
            part,
            sheet,
            name: root.attribute("displayName").unwrap_or_default().into_owned(),
            has_header: root.number("headerRowCount") != Some(0_u32),
            has_total,
            sum_row: None,
            columns: root.items("tableColumns").iter().map(column).collect(),
        })
    }

    /// The records of a plain list, which grows by the rules of a table.
    pub(super) fn of_list(
        sheet: usize,
        rows: RangeInclusive<u32>,
        columns: RangeInclusive<u32>,
        sum_row: Option<u32>,
    ) -> Self {
        Self {
            part: String::new(),
            sheet,
            name: String::new(),
            columns: columns.clone().map(|_| Column::default()).collect(),
            area: Area { rows, columns },
            has_header: false,
            has_total: false,
            sum_row,
        }
    }

    pub(super) fn is_list(&self) -> bool {
        self.part.is_empty()
    }

    pub(super) fn header(&self) -> Option<Area> {
        let row = *self.area.rows.start();
        self.has_header.then(|| Area { rows: row..=row, columns: self.area.columns.clone() })
    }

    /// The rows between the header and the total row.
    pub(super) fn body(&self) -> RangeInclusive<u32> {
        self.area.rows.start() + u32::from(self.has_header)..=self.area.rows.end() - u32::from(self.has_total)
    }

    /// The number in the sheet of the column with this `name` in lower case.
    pub(super) fn column(&self, name: &str) -> Option<u32> {
        self.area.columns.clone().zip(&self.columns).find(|(_, it)| it.name.to_lowercase() == name).map(|it| it.0)
    }

    /// Adds `count` rows to the table and to its filter.
    pub(super) fn grow(&mut self, book: &mut Workbook, count: u32) -> Result<(), String> {
        self.area.rows = *self.area.rows.start()..=self.area.rows.end() + count;
        let filtered = Area { rows: *self.area.rows.start()..=*self.body().end(), ..self.area.clone() };
        book.package.edit(&self.part, |root, patch| {
            patch.set_tag(root, &root.tag().with("ref", address(&self.area)));
            if let Some(filter) = root.child("autoFilter") {
                patch.set_tag(filter, &filter.tag().with("ref", address(&filtered)));
            }
            Ok(())
        })
    }

    /// The names of the columns after `changes`. A header contains only text, so numbers become text.
    fn new_names(&self, changes: &mut Changes) -> Result<Vec<String>, String> {
        let mut names: Vec<_> = self.columns.iter().map(|column| column.name.clone()).collect();
        for (column, name) in self.area.columns.clone().zip(&mut names).filter(|_| self.has_header) {
            let position = Position { row: *self.area.rows.start(), column };
            *name = match changes.entry(position) {
                None => continue,
                Some(Entry::Content(Content::Text(text)) | Entry::Label(text)) => text.clone(),
                Some(Entry::Content(Content::Number(number))) => number.to_string(),
                Some(_) => String::new(),
            };
            if !(1..=NAME_CHARACTERS_MAX).contains(&name.encode_utf16().count()) {
                return Err(format!(
                    "{position} names a column of the table `{}`; write a text of 1 to {NAME_CHARACTERS_MAX} characters",
                    self.name
                ));
            }
            changes.enter(position, Entry::Label(name.clone()));
        }
        let mut seen = HashSet::new();
        match names.iter().find(|name| !seen.insert(name.to_lowercase())) {
            Some(name) => Err(format!("the table `{}` would have two columns `{name}`; use another name", self.name)),
            None => Ok(names),
        }
    }
}

/// Updates the tables of a sheet whose header or total row is changed.
pub(super) fn follow_cells(
    book: &mut Workbook,
    sheet: usize,
    changes: &mut Changes,
    effects: &mut Effects,
) -> Result<Vec<LostColumn>, String> {
    let mut lost = Vec::new();
    for table in Table::all_on(book, sheet)? {
        let names = table.new_names(changes)?;
        let lowercase: HashSet<_> = names.iter().map(|name| name.to_lowercase()).collect();
        let gone = table.columns.iter().filter(|column| !lowercase.contains(&column.name.to_lowercase()));
        lost.extend(gone.map(|column| LostColumn { table: table.name.clone(), column: column.name.clone() }));
        if table.columns.iter().map(|column| &column.name).ne(&names) {
            effects.changed.push(table.area.clone());
        }
        book.package.edit(&table.part, |root, patch| {
            let columns = root.items("tableColumns").iter().zip(&table.columns).zip(&names);
            for (column, ((element, old), name)) in table.area.columns.clone().zip(columns) {
                let total = match changes.entry(Position { row: *table.area.rows.end(), column }) {
                    Some(Entry::Content(content)) => Some(content.clone()),
                    Some(Entry::Label(text)) => Some(Content::Text(text.clone())),
                    _ => effects.is_cleared.then_some(Content::Blank),
                };
                let renamed = || element.tag().with("name", attribute_text(name));
                match total.filter(|_| table.has_total) {
                    Some(content) => set_total(element, renamed(), &content, patch),
                    None if old.name != *name => patch.set_tag(element, &renamed()),
                    None => {}
                }
            }
            // The mark of a table whose only row is a placeholder.
            let is_filled = |column| changes.entry(Position { row: *table.body().start(), column }).is_some();
            if root.flag("insertRow") && table.area.columns.clone().any(is_filled) {
                patch.set_tag(root, &root.tag().without(&["insertRow"]));
            }
            Ok(())
        })?;
    }
    Ok(lost)
}

/// Fails if a formula needs one of the `lost` columns.
pub(super) fn require_unused(book: &Workbook, lost: &[LostColumn]) -> Result<(), String> {
    if lost.is_empty() {
        return Ok(());
    }
    check_formulas(book, |text| {
        for token in tokens(text) {
            let Kind::Table(name, brackets) = token.kind else { continue };
            let is_used = |lost: &&LostColumn| {
                (name.is_empty() || name.to_lowercase() == lost.table.to_lowercase())
                    && table_items(brackets).0.contains(&lost.column.to_lowercase())
            };
            if let Some(LostColumn { table, column }) = lost.iter().find(is_used) {
                return Err(format!(
                    "a formula uses the column `{column}` of the table `{table}`; \
                     keep its name, or rename it in a spreadsheet program"
                ));
            }
        }
        Ok(())
    })
}

/// Describes the new `content` of the total row in the element of its column.
fn set_total(column: &Element, tag: Tag, content: &Content, patch: &mut Patch) {
    let tag = tag.without(&["totalsRowLabel", "totalsRowFunction"]);
    let (tag, formula) = match content {
        Content::Text(text) => (tag.with("totalsRowLabel", attribute_text(text)), String::new()),
        Content::Formula(text) => {
            (tag.with("totalsRowFunction", "custom"), column.new_tag("totalsRowFormula").around(&escaped(text)))
        }
        _ => (tag, String::new()),
    };
    let others = column.children.iter().filter(|child| !child.name().ends_with("Formula")).map(Element::xml);
    let first = column.child("calculatedColumnFormula").map_or("", Element::xml);
    patch.replace(column, tag.around(&format!("{first}{formula}{}", others.collect::<String>())));
}

/// A parser would turn line breaks and tabs in an attribute into spaces.
fn attribute_text(text: &str) -> String {
    encoded(text).replace('\n', "_x000a_").replace('\r', "_x000d_").replace('\t', "_x0009_")
}
