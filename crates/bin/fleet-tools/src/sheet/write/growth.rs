//! Lets references follow a table that gains rows.
//!
//! A range over all rows of the table grows, and a reference to the total row moves with it. Nothing else on the sheet
//! moves, so the table needs free cells below it, and a reference that would change its meaning is an error.

use std::ops::RangeInclusive;

use fleet_tables::area::{Area, Position};
use fleet_tables::find_sheet;

use super::formula::{local_references, with_references};
use super::reference::{Reference, address, overlap};
use super::rewrite::{Role, Site, formula_elements, rewrite_formulas};
use super::table::Table;
use super::workbook::Workbook;
use super::worksheet::{Worksheet, area_of};
use super::xml::{Element, Patch};

pub(super) struct Growth<'t> {
    /// Before it grows.
    pub(super) table: &'t Table,
    pub(super) count: u32,
}

impl Growth<'_> {
    /// The cells that the table gains.
    pub(super) fn gained(&self) -> Area {
        let end = *self.table.area.rows.end();
        Area { rows: end + 1..=end + self.count, ..self.table.area.clone() }
    }

    /// The cells that get new content: the gained ones and the total row.
    fn affected(&self) -> Area {
        Area { rows: self.table.body().end() + 1..=*self.gained().rows.end(), ..self.gained() }
    }

    pub(super) fn refusal(&self, obstacle: &str) -> String {
        format!(
            "the table `{}` cannot grow because of {obstacle}; add empty rows to the table in a spreadsheet program",
            self.table.name
        )
    }

    /// Changes all references in the workbook.
    pub(super) fn follow(&self, book: &mut Workbook) -> Result<(), String> {
        let part = book.sheets[self.table.sheet].part.clone();
        self.follow_scopes(book, &part)?;
        let names = book.sheet_names();
        rewrite_formulas(book, &|site, text| self.formula(site, text, &names))
    }

    fn follow_scopes(&self, book: &mut Workbook, part: &str) -> Result<(), String> {
        let (source, mut patch) = (book.package.read(part)?, Patch::default());
        let root = Worksheet::parse(&source)?.root;
        self.require_room(book, part, &root)?;
        for (parent, element) in root.descendants() {
            if element.name() == "sqref" {
                patch.set_text(element, &self.scope(parent, &element.text())?);
            } else if let Some(old) = element.attribute("sqref").filter(|_| element.name() != "selection") {
                let new = self.scope(element, &old)?;
                if new != old {
                    patch.set_tag(element, &element.tag().with("sqref", new));
                }
            }
        }
        book.package.apply(part, &source, patch);
        Ok(())
    }

    /// Fails if something is attached to the affected cells that would have to move.
    fn require_room(&self, book: &Workbook, part: &str, sheet: &Element) -> Result<(), String> {
        let check = |what: &str, area: Option<Area>| match area.filter(|area| overlap(area, &self.affected())) {
            Some(area) => Err(self.refusal(&format!("{what} in {}", address(&area)))),
            None => Ok(()),
        };
        sheet.items("mergeCells").iter().try_for_each(|it| check("the merged cells", area_of(it)))?;
        sheet.items("hyperlinks").iter().try_for_each(|it| check("the link", area_of(it)))?;
        for link in book.package.relationships(part)? {
            if !["comments", "table", "pivotTable"].contains(&link.kind.as_str()) || link.part == self.table.part {
                continue;
            }
            let source = book.package.read(&link.part)?;
            let root = Element::parse(&source)?;
            check("the table", area_of(root.child("location").unwrap_or(&root)))?;
            if self.table.has_total {
                root.items("commentList").iter().try_for_each(|it| check("the comment", area_of(it)))?;
            }
        }
        Ok(())
    }

    /// The new list of ranges to which a `setting` applies, such as a validation.
    fn scope(&self, setting: &Element, ranges: &str) -> Result<String, String> {
        // A sparkline has exactly one cell.
        let role = if setting.name() == "sparkline" { Role::Series } else { Role::Scope };
        let site = Site { sheet: Some(self.table.sheet), role };
        let new = self.formula(site, ranges, &[])?;
        let top = |reference: Reference| *reference.area().rows.start();
        let has_moved = local_references(ranges).map(top).ne(local_references(&new).map(top));
        let is_relative = |it: &Element| local_references(&it.text()).any(|it| it.reach().rows != it.area().rows);
        if has_moved && role == Role::Scope && formula_elements(setting).any(|(_, formula)| is_relative(formula)) {
            return Err(self.refusal(&format!("the rule with relative references in {ranges}")));
        }
        Ok(new)
    }

    fn formula(&self, site: Site, text: &str, sheets: &[String]) -> Result<String, String> {
        let mut conflict = None;
        let new = with_references(text, |sheet, reference| {
            let find = |name| find_sheet(sheets, name);
            let (first, last) = match sheet {
                Some(name) => name.split_once(':').map_or((find(name), find(name)), |it| (find(it.0), find(it.1))),
                None => (site.sheet, site.sheet),
            };
            if !first.zip(last).is_some_and(|(first, last)| (first..=last).contains(&self.table.sheet)) {
                return Some(reference);
            }
            let is_inside = |at: Position| site.sheet == Some(self.table.sheet) && self.is_in_body(at);
            match self.rows(reference, site.role, matches!(site.role, Role::Cell(at) if is_inside(at))) {
                Some(rows) if rows == reference.area().rows => {}
                Some(rows) if first == last => return Some(reference.with_rows(rows)),
                // A reference to several sheets cannot change for one of them.
                Some(_) if !self.table.has_total => {}
                _ => conflict = Some(reference),
            }
            Some(reference)
        });
        conflict.map_or(Ok(new), |reference| Err(self.refusal(&format!("a reference to {reference}"))))
    }

    fn is_in_body(&self, position: Position) -> bool {
        self.table.area.contains(position) && self.table.body().contains(&position.row)
    }

    /// The new rows of a reference to the sheet of the table; `None` if no range keeps its meaning.
    fn rows(&self, reference: Reference, role: Role, is_from_body: bool) -> Option<RangeInclusive<u32>> {
        let (area, table) = (reference.area(), &self.table.area);
        let ((top, bottom), (first, last)) = (area.rows.clone().into_inner(), self.table.body().into_inner());
        if !overlap(&area, &Area { rows: Area::ALL.rows, ..table.clone() })
            || role == Role::Rule && reference.reach().rows != area.rows
        {
            return Some(area.rows);
        }
        let is_within = table.columns.contains(area.columns.start()) && table.columns.contains(area.columns.end());
        // A running total in the last row, or a sum across the only row, merely happens to cover all rows.
        let is_of_one_row = is_from_body || top == bottom && area.columns.start() != area.columns.end();
        let is_column = is_within && (top..=bottom).contains(&first) && reference.is_range();
        if bottom == last && (role == Role::Scope || is_column && (reference.has_fixed_end() || !is_of_one_row)) {
            return Some(top..=last + self.count);
        }
        let (total, new_total) = (last + 1, last + 1 + self.count);
        if !self.table.has_total || bottom < total || top > new_total || top < total && bottom >= new_total {
            Some(area.rows)
        } else if top < total && (is_within || role == Role::Scope) {
            Some(top..=new_total)
        } else {
            (top == total && is_within).then(|| new_total..=bottom.max(new_total))
        }
    }
}
