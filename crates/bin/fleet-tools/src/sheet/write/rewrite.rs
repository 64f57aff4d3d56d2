//! Visits every formula of a workbook: in cells, rules, sparklines, names, tables and charts.

use std::collections::HashSet;

use fleet_tables::area::Position;

use super::render::unshared;
use super::table::Table;
use super::workbook::Workbook;
use super::worksheet::{FormulaKind, Worksheet};
use super::xml::{Element, Patch};

/// The place of a formula.
#[derive(Clone, Copy)]
pub(super) struct Site {
    /// The sheet of references that name none.
    pub(super) sheet: Option<usize>,
    pub(super) role: Role,
}

#[derive(Clone, Copy, PartialEq)]
pub(super) enum Role {
    Cell(Position),
    /// The data of a chart or a sparkline.
    Series,
    /// A name, a conditional format or a validation. Its relative references mean other cells at each use.
    Rule,
    /// The cells to which a setting applies, such as the print area.
    Scope,
}

/// Returns the new text of a formula.
pub(super) type Rewrite<'r> = &'r dyn Fn(Site, &str) -> Result<String, String>;

pub(super) fn rewrite_formulas(book: &mut Workbook, rewrite: Rewrite) -> Result<(), String> {
    let change = |element: &Element, sheet, role, patch: &mut Patch| {
        let (old, new) = (element.text(), rewrite(Site { sheet, role }, &element.text())?);
        if new != old {
            patch.set_text(element, &new);
        }
        Ok::<_, String>(())
    };
    for (index, part) in book.grids() {
        let (source, mut patch) = (book.package.read(&part)?, Patch::default());
        let sheet = Worksheet::parse(&source)?;
        rewrite_cells(&sheet, index, rewrite, &mut patch)?;
        for (parent, element) in formula_elements(&sheet.root) {
            let role = if parent.name().starts_with("sparkline") { Role::Series } else { Role::Rule };
            change(element, Some(index), role, &mut patch)?;
        }
        book.package.apply(&part, &source, patch);
        for table in Table::all_on(book, index)? {
            book.package.edit(&table.part, |root, patch| {
                for (column, element) in table.area.columns.clone().zip(root.items("tableColumns")) {
                    for formula in element.children.iter().filter(|child| child.name().ends_with("Formula")) {
                        let is_total = formula.name() == "totalsRowFormula";
                        let row = if is_total { *table.area.rows.end() } else { *table.body().start() };
                        change(formula, Some(index), Role::Cell(Position { row, column }), patch)?;
                    }
                }
                Ok(())
            })?;
        }
    }
    for part in book.package.parts_of_type(&["chart+xml", "chartex+xml"])? {
        book.package.edit(&part, |root, patch| {
            formula_elements(root).try_for_each(|(_, element)| change(element, None, Role::Series, patch))
        })?;
    }
    book.package.edit(&book.main.part, |root, patch| {
        root.items("definedNames").iter().try_for_each(|name| {
            let is_scope = name.attribute("name").is_some_and(|name| name == "_xlnm.Print_Area");
            change(name, name.number("localSheetId"), if is_scope { Role::Scope } else { Role::Rule }, patch)
        })
    })
}

/// The elements below `root` whose text is a formula, each with its parent.
pub(super) fn formula_elements<'e, 'a>(
    root: &'e Element<'a>,
) -> impl Iterator<Item = (&'e Element<'a>, &'e Element<'a>)> {
    let is_formula = |it: &Element| matches!(it.name(), "f" | "formula" | "formula1" | "formula2");
    root.descendants().into_iter().filter(move |(_, element)| is_formula(element) && element.children.is_empty())
}

fn rewrite_cells(sheet: &Worksheet, index: usize, rewrite: Rewrite, patch: &mut Patch) -> Result<(), String> {
    let (mut texts, mut broken_groups) = (Vec::new(), HashSet::new());
    for formula in &sheet.formulas {
        let old = sheet.text(formula);
        let new = rewrite(Site { sheet: Some(index), role: Role::Cell(formula.position) }, &old)?;
        if let (FormulaKind::Shared(group), true) = (&formula.kind, new != old) {
            broken_groups.insert(*group);
        }
        texts.push((new != old).then_some(new));
    }
    for (formula, new) in sheet.formulas.iter().zip(texts) {
        let is_broken = matches!(formula.kind, FormulaKind::Shared(group) if broken_groups.contains(&group));
        let Some(text) = new.or_else(|| is_broken.then(|| sheet.text(formula).into_owned())) else { continue };
        match sheet.cell_of(formula)?.child("f") {
            Some(element) if is_broken => patch.replace(element, unshared(element, &text)),
            Some(element) => patch.set_text(element, &text),
            None => {}
        }
    }
    Ok(())
}
