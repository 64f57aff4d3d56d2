//! Lets references follow a table that gains rows.
//!
//! A range over all rows of the table grows, and a reference to the total row moves with it. Nothing else on the sheet
//! moves, so the table needs free cells below it, and a reference that would change its meaning is an error.

use fleet_tables::area::Area;

use super::formula::{Kind, local_references, named_sheets, table_items, with_references};
use super::operands::{Operand, operands};
use super::reference::{Reference, address, overlap};
use super::rewrite::{Role, Site, formula_elements, rewrite_formulas};
use super::stretch::Stretch;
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
        let role = if setting.name() == "sparkline" { Role::Single } else { Role::Scope };
        let site = Site::new(Some(self.table.sheet), role);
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
        let (mut references, mut grown, mut kept) = (Vec::new(), Vec::new(), Vec::new());
        for Operand { token, group, is_totaled } in operands(text) {
            match token.kind {
                Kind::Reference(reference) => {
                    let stretch = Stretch { table: self.table, site, reference, is_totaled };
                    let new = self.reference(&stretch, token.sheet.as_deref(), sheets)?;
                    let height = reference.area().rows.count();
                    if new.area().rows.count() != height {
                        grown.push((group, height));
                    } else if reference.is_range() && !stretch.is_running() {
                        kept.push(((group, height), reference));
                    }
                    references.push(new);
                }
                Kind::Table(name, brackets) if self.is_body(name, brackets) => {
                    grown.push((group, self.table.body().count()));
                }
                _ => {}
            }
        }
        let calculates = matches!(site.role, Role::Cell(_) | Role::Rule);
        if let Some((_, partner)) = kept.iter().find(|(size, _)| calculates && grown.contains(size)) {
            return Err(self.refusal(&format!("a formula that pairs its rows with {partner}")));
        }
        let mut references = references.into_iter();
        Ok(with_references(text, |_, _| references.next()))
    }

    /// The new form of a reference. `sheet` is the text before its `!`.
    fn reference(&self, stretch: &Stretch, sheet: Option<&str>, sheets: &[String]) -> Result<Reference, String> {
        let old = stretch.reference;
        let span = sheet.map_or(stretch.site.sheet.map(|own| own..=own), |name| named_sheets(sheets, name));
        let Some(span) = span.filter(|span| span.contains(&self.table.sheet)) else { return Ok(old) };
        match stretch.rows(self.count) {
            Some(rows) if rows == old.area().rows => Ok(old),
            Some(rows) if span.start() == span.end() => Ok(old.with_rows(rows)),
            // A reference to several sheets cannot change for one of them.
            Some(_) if !self.table.has_total => Ok(old),
            _ => Err(self.refusal(&format!("a reference to {old}"))),
        }
    }

    /// Whether a part of a table, such as `Sales[Qty]`, has the rows that grow.
    fn is_body(&self, table: &str, brackets: &str) -> bool {
        table.to_lowercase() == self.table.name.to_lowercase() && table_items(brackets).1.iter().all(|it| it == "#data")
    }
}
