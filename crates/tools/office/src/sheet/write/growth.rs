//! Lets references follow a table or a plain list that gains rows.
//!
//! A range over all rows of the table grows, and a reference to the total row moves with it. Nothing else on the sheet
//! moves, so the table needs free cells below it, and a reference that would change its meaning is an error.

use std::collections::BTreeSet;

use fleet_tables::area::Area;

use super::follower::Follower;
use super::formula::local_references;
use super::reference::{Reference, address, overlap};
use super::rewrite::{Role, Site, formula_elements, rewrite_formulas};
use super::strings::Strings;
use super::table::Table;
use super::workbook::Workbook;
use super::worksheet::{Worksheet, area_of};
use crate::ooxml::xml::{Element, Patch};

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
        if self.table.is_list() {
            return format!("the list cannot grow because of {obstacle}; change that in a spreadsheet program");
        }
        format!(
            "the table `{}` cannot grow because of {obstacle}; add empty rows to the table in a spreadsheet program",
            self.table.name
        )
    }

    /// Changes all references in the workbook.
    pub(super) fn follow(&self, book: &mut Workbook, strings: &Strings) -> Result<(), String> {
        let follower = {
            let part = book.sheets[self.table.sheet].part.clone();
            let source = book.package.read(&part)?;
            let sheet = Worksheet::parse(&source)?;
            if !self.table.is_list() {
                self.require_room(book, &part, &sheet.root)?;
            }
            let follower =
                Follower::new(self, book.sheet_names(), self.taken_columns(&sheet, strings)?, &book.names()?);
            book.package.apply(&part, &source, self.scopes(&follower, &sheet.root)?);
            follower
        };
        self.follow_pivot_sources(book, &follower)?;
        rewrite_formulas(book, &|site, text| follower.formula(site, text))
    }

    fn follow_pivot_sources(&self, book: &mut Workbook, follower: &Follower) -> Result<(), String> {
        let name = &book.sheets[self.table.sheet].name;
        for part in book.package.parts_of_type(&["pivotCacheDefinition+xml"])? {
            book.package.edit(&part, |root, patch| {
                for source in root.items("cacheSource").iter().filter(|it| it.relationship().is_none()) {
                    let is_here = source.attribute("sheet").is_some_and(|sheet| sheet == *name);
                    if let Some(old) = source.attribute("ref").filter(|_| is_here) {
                        let new = follower.formula(Site::new(Some(self.table.sheet), Role::Series), &old)?;
                        patch.set_tag(source, &source.tag().with("ref", new));
                    }
                }
                Ok(())
            })?;
        }
        Ok(())
    }

    /// The columns that have content beside the new rows.
    fn taken_columns(&self, sheet: &Worksheet, strings: &Strings) -> Result<BTreeSet<u32>, String> {
        let (last, mut columns) = (*self.table.body().end(), BTreeSet::new());
        for row in sheet.rows(last + 1..=last + self.count) {
            columns.extend(row?.cells.iter().filter(|(_, cell)| !strings.is_blank(cell)).map(|(column, _)| *column));
        }
        columns.retain(|column| !self.table.area.columns.contains(column));
        Ok(columns)
    }

    /// Changes the ranges to which the settings of the `sheet` apply.
    fn scopes(&self, follower: &Follower, sheet: &Element) -> Result<Patch, String> {
        let mut patch = Patch::default();
        for (parent, element) in sheet.descendants() {
            if element.name() == "sqref" {
                patch.set_text(element, &self.scope(follower, parent, &element.text())?);
            } else if let Some(old) = element.attribute("sqref").filter(|_| element.name() != "selection") {
                let new = self.scope(follower, element, &old)?;
                if new != old {
                    patch.set_tag(element, &element.tag().with("sqref", new));
                }
            }
        }
        Ok(patch)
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
    fn scope(&self, follower: &Follower, setting: &Element, ranges: &str) -> Result<String, String> {
        let role = if setting.name() == "sparkline" { Role::Single } else { Role::Scope };
        let site = Site::new(Some(self.table.sheet), role);
        let new = follower.formula(site, ranges)?;
        let top = |reference: Reference| *reference.area().rows.start();
        let has_moved = local_references(ranges).map(top).ne(local_references(&new).map(top));
        let is_relative = |it: &Element| local_references(&it.text()).any(|it| it.reach().rows != it.area().rows);
        if has_moved && role == Role::Scope && formula_elements(setting).any(|(_, formula)| is_relative(formula)) {
            return Err(self.refusal(&format!("the rule with relative references in {ranges}")));
        }
        Ok(new)
    }
}
