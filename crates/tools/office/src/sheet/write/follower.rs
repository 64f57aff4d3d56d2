//! Rewrites one formula for a table that gains rows, and refuses it if only one of two paired ranges would grow.

use std::collections::{BTreeSet, HashMap};

use fleet_tables::area::Area;

use super::formula::{Kind, named_sheets, table_items, with_references};
use super::growth::Growth;
use super::operands::{OUTERMOST_GROUP, Operand, operands};
use super::reference::Reference;
use super::rewrite::{Role, Site};
use super::stretch::Stretch;
use super::workbook::Name;

/// Ranges are found through this many names that refer to each other.
const NAME_DEPTH_MAX: usize = 4;

pub(super) struct Follower<'g> {
    growth: &'g Growth<'g>,
    sheets: Vec<String>,
    /// The columns that have content beside the new rows.
    taken_columns: BTreeSet<u32>,
    /// The ranges that each name stands for, by scope and by name in lower case.
    names: HashMap<(Option<usize>, String), Vec<Extent>>,
}

/// What becomes of the height of a range.
#[derive(Clone, Copy, PartialEq)]
struct Extent {
    /// Before the table grows.
    height: usize,
    /// The range, unless it grows.
    kept: Option<Reference>,
}

/// What becomes of a formula.
#[derive(Default)]
struct Trace {
    /// The new form of each reference.
    references: Vec<Reference>,
    /// Each with the group of its operand.
    extents: Vec<(usize, Extent)>,
}

impl<'g> Follower<'g> {
    pub(super) fn new(
        growth: &'g Growth<'g>,
        sheets: Vec<String>,
        taken_columns: BTreeSet<u32>,
        names: &[Name],
    ) -> Self {
        let mut follower = Self { growth, sheets, taken_columns, names: HashMap::new() };
        for _ in 0..NAME_DEPTH_MAX {
            let entry = |name: &Name| ((name.sheet, name.name.to_lowercase()), follower.extents_of(name));
            follower.names = names.iter().map(entry).collect();
        }
        follower
    }

    /// The new text of a formula.
    pub(super) fn formula(&self, site: Site, text: &str) -> Result<String, String> {
        let Trace { references, extents } = self.trace(site, text)?;
        if matches!(site.role, Role::Cell(_) | Role::Rule) {
            let size = |(group, extent): &(usize, Extent)| (*group, extent.height);
            let grown: BTreeSet<_> = extents.iter().filter(|it| it.1.kept.is_none()).map(size).collect();
            if let Some(partner) = extents.iter().filter(|it| grown.contains(&size(it))).find_map(|it| it.1.kept) {
                return Err(self.growth.refusal(&format!("a formula that pairs its rows with {partner}")));
            }
        }
        let mut references = references.into_iter();
        Ok(with_references(text, |_, _| references.next()))
    }

    /// The ranges that give the value of a name its size. An error of the name is reported when it is rewritten.
    fn extents_of(&self, name: &Name) -> Vec<Extent> {
        let trace = self.trace(Site::new(name.sheet, Role::Rule), &name.formula).unwrap_or_default();
        let mut extents: Vec<_> = trace.extents.iter().filter(|it| it.0 == OUTERMOST_GROUP).map(|it| it.1).collect();
        extents.sort_by_key(|it| (it.height, it.kept.is_some()));
        extents.dedup_by_key(|it| (it.height, it.kept.is_some()));
        extents
    }

    fn trace(&self, site: Site, text: &str) -> Result<Trace, String> {
        let (table, mut trace) = (self.growth.table, Trace::default());
        let body = Extent { height: table.body().count(), kept: None };
        for Operand { token, group, is_totaled, .. } in operands(text) {
            let own = site.sheet.map(|own| own..=own);
            let sheets = token.sheet.as_deref().map_or(own, |name| named_sheets(&self.sheets, name));
            match token.kind {
                Kind::Reference(old) => {
                    let Area { rows, columns } = old.area();
                    let has_room = self.taken_columns.range(columns).next().is_none();
                    let stretch = Stretch { table, site, reference: old, is_totaled, has_room };
                    let new = match sheets.filter(|sheets| sheets.contains(&table.sheet)) {
                        Some(sheets) => self.reference(&stretch, sheets.start() == sheets.end())?,
                        None => old,
                    };
                    let height = rows.count();
                    let kept = (new.area().rows.count() == height).then_some(old);
                    if kept.is_none() || old.is_range() && !stretch.is_running() {
                        trace.extents.push((group, Extent { height, kept }));
                    }
                    trace.references.push(new);
                }
                Kind::Table(name, brackets) if self.is_body(name, brackets) => trace.extents.push((group, body)),
                Kind::Name(name) if self.is_body(name, "") => trace.extents.push((group, body)),
                Kind::Name(name) => {
                    let scopes = [sheets.map(|sheets| *sheets.start()), None];
                    let extents = scopes.into_iter().find_map(|scope| self.names.get(&(scope, name.to_lowercase())));
                    trace.extents.extend(extents.into_iter().flatten().map(|extent| (group, *extent)));
                }
                _ => {}
            }
        }
        Ok(trace)
    }

    /// The new form of a reference to the sheet of the table.
    fn reference(&self, stretch: &Stretch, has_one_sheet: bool) -> Result<Reference, String> {
        let old = stretch.reference;
        match stretch.rows(self.growth.count) {
            Some(rows) if rows == old.area().rows => Ok(old),
            Some(rows) if has_one_sheet => Ok(old.with_rows(rows)),
            // A reference to several sheets cannot change for one of them.
            Some(_) if !self.growth.table.has_total => Ok(old),
            _ => Err(self.growth.refusal(&format!("a reference to {old}"))),
        }
    }

    /// Whether a part of a table, such as `Sales[Qty]`, has the rows that grow.
    fn is_body(&self, table: &str, brackets: &str) -> bool {
        !self.growth.table.is_list()
            && table.to_lowercase() == self.growth.table.name.to_lowercase()
            && table_items(brackets).1.iter().all(|it| it == "#data")
    }
}
