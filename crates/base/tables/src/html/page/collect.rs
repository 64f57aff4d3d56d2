//! Collects the tables of a page, and the text of their cells.
//!
//! Only the tags of a table count, not styles that imitate one. As in a workbook, hidden rows and tables can be read.

use super::Page;
use super::sheet::{Builder, Sheet};
use crate::Error;
use crate::area::Position;
use crate::budget::Budget;
use crate::html::element::{Control, Element, Group, Role};
use crate::html::flow::Flow;
use crate::html::walk::{DEPTH_MAX, Visitor};

const TABLES_MAX: usize = 1000;

pub(super) struct Collector {
    page: Page,
    budget: Budget,
    /// The open tables, each with its position in the page.
    tables: Vec<(usize, Builder)>,
    cells: Vec<OpenCell>,
}

struct OpenCell {
    position: Position,
    depth: usize,
    flow: Flow,
}

impl Collector {
    pub(super) fn new(budget: Budget) -> Self {
        Self { page: Page::default(), budget, tables: Vec::new(), cells: Vec::new() }
    }

    /// `None` if a table has no end.
    pub(super) fn finish(self) -> Option<Page> {
        self.tables.is_empty().then_some(self.page)
    }

    /// The text of the innermost cell, if that shows `element`.
    fn flow(&mut self, element: &Element) -> Option<&mut Flow> {
        self.cells.last_mut().filter(|cell| !element.is_hidden_within(cell.depth)).map(|cell| &mut cell.flow)
    }

    fn note(&mut self, control: Control) {
        self.page.has_controls = true;
        if control == Control::Password {
            self.page.has_password = true;
            self.tables.iter().for_each(|(index, _)| self.page.tables[*index].has_password = true);
        }
    }

    /// The text of a cell also belongs to the cell around its table.
    fn end_cell(&mut self, element: &Element) -> Result<(), Error> {
        let Some(OpenCell { position, flow, .. }) = self.cells.pop() else { return Ok(()) };
        let lines = flow.finish();
        let text = lines.text.trim_start();
        self.budget.spend(0, text.len())?;
        if let Some(outer) = self.flow(element) {
            outer.write_table(text);
        }
        if let Some((_, table)) = self.tables.last_mut().filter(|_| !text.is_empty()) {
            table.fill(position, text);
        }
        Ok(())
    }
}

impl Visitor for Collector {
    type Error = Error;

    fn begin(&mut self, element: &Element, _parent: Option<&Element>) -> Result<(), Error> {
        if element.is_too_deep && (element.role == Role::Table || element.role.is_in_table()) {
            return Err(Error::invalid(format!("it is a web page with a table more than {DEPTH_MAX} elements deep")));
        }
        if let Some(control) = element.control {
            self.note(control);
        }
        if let Some(flow) = self.flow(element) {
            flow.begin(element);
        }
        match (element.role, self.tables.last_mut()) {
            (Role::Table, _) if self.page.tables.len() == TABLES_MAX => {
                return Err(Error::invalid(format!("it has more than {TABLES_MAX} tables; split it")));
            }
            (Role::Table, _) => {
                self.tables.push((self.page.tables.len(), Builder::new(element)));
                self.page.tables.push(Sheet::default());
            }
            (Role::Rows, Some((_, table))) => table.begin_group(element.group),
            (Role::Row, Some((_, table))) => table.begin_row(element),
            (Role::Cell, Some((index, table))) if !element.hides_itself() => {
                self.page.tables[*index].has_headings |= element.name == "th";
                let position = table.place(element, &mut self.budget)?;
                self.cells.push(OpenCell { position, depth: element.depth, flow: Flow::default() });
            }
            _ => {}
        }
        Ok(())
    }

    fn write(&mut self, text: &str, parent: Option<&Element>) {
        if let Some(parent) = parent
            && let Some(flow) = self.flow(parent)
        {
            flow.write(text, parent.spacing);
        }
    }

    fn end(&mut self, element: &Element) -> Result<(), Error> {
        match (element.role, self.tables.last_mut()) {
            (Role::Table, _) => {
                if let Some((index, table)) = self.tables.pop() {
                    table.finish(&mut self.page.tables[index]);
                }
            }
            (Role::Rows, Some((_, table))) => table.begin_group(Group::Body),
            (Role::Row, Some((_, table))) => table.end_row(),
            (Role::Cell, _) if !element.hides_itself() => self.end_cell(element)?,
            _ => {}
        }
        if let Some(flow) = self.flow(element) {
            flow.separate(element);
        }
        Ok(())
    }
}
