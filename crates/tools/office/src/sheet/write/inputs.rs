//! Finds the cells that a formula reads, also through names and tables. In doubt it finds too many.

use std::collections::{BTreeMap, HashMap};

use fleet_tables::area::{Area, Position};

use super::formula::{Kind, Token, named_sheets, table_items, tokens};
use super::reference::bounds;
use super::table::Table;
use super::workbook::Name;

/// Functions whose arguments do not show what they read.
const OPAQUE: [&str; 5] = ["INDIRECT", "OFFSET", "EVALUATE", "_XLFN.SHEET", "_XLFN.SHEETS"];
/// Functions whose result depends on the addresses of cells.
const POSITIONAL: [&str; 3] = ["ROW", "CELL", "_XLFN.FORMULATEXT"];
/// Functions that give their last range the size of another one.
const RESIZING: [&str; 3] = ["SUMIF", "AVERAGEIF", "LOOKUP"];
/// How many names may refer to each other in a row. A recursive function reaches this limit.
const DEPTH_MAX: usize = 32;

/// Areas with their sheets; `None` if any cell may be read.
pub(super) type Inputs = Option<Vec<(usize, Area)>>;

pub(super) struct Resolver {
    sheets: Vec<String>,
    tables: Vec<Table>,
    /// By scope and by name in lower case.
    names: HashMap<(Option<usize>, String), String>,
    /// The inputs of names, by the sheet that uses them.
    resolved: HashMap<(usize, String), Inputs>,
    depth: usize,
    pub(super) are_rows_moving: bool,
}

impl Resolver {
    pub(super) fn new(sheets: Vec<String>, tables: Vec<Table>, names: Vec<Name>) -> Self {
        let names = names.into_iter().map(|it| ((it.sheet, it.name.to_lowercase()), it.formula)).collect();
        Self { sheets, tables, names, resolved: HashMap::new(), depth: 0, are_rows_moving: false }
    }

    /// The inputs of a formula on `sheet`. The formula of a name has no `cell`.
    pub(super) fn inputs(&mut self, text: &str, sheet: usize, cell: Option<Position>) -> Inputs {
        let (mut inputs, mut is_joined, mut resizing) = (Vec::new(), false, Vec::new());
        let (mut function, mut argument_start) = (String::new(), 0);
        for token in tokens(text) {
            match token.kind {
                Kind::Function(name) => {
                    function = name.to_uppercase();
                    if OPAQUE.contains(&&*function) || self.are_rows_moving && POSITIONAL.contains(&&*function) {
                        return None;
                    }
                    if self.definition(sheet, name).is_some() {
                        inputs.extend(self.name(sheet, name)?);
                    }
                }
                Kind::Sign('(') => resizing.push(RESIZING.contains(&std::mem::take(&mut function).as_str())),
                Kind::Sign(',') if resizing.last() == Some(&true) => argument_start = inputs.len(),
                Kind::Sign(')') if resizing.pop() == Some(true) => resize(&mut inputs, argument_start),
                Kind::Sign(':') => is_joined = true,
                Kind::Sign(_) | Kind::Literal => {}
                Kind::Reference(_) | Kind::Name(_) | Kind::Table(..) => {
                    inputs.extend(self.operand(token, sheet, cell)?)
                }
            }
        }
        Some(if is_joined { joined(inputs) } else { inputs })
    }

    pub(super) fn operand(&mut self, token: Token, own: usize, cell: Option<Position>) -> Inputs {
        let sheets = match token.sheet.as_deref() {
            None | Some("[0]") => own..=own,
            // Another file.
            Some(name) if name.contains('[') => return Some(Vec::new()),
            Some(name) => named_sheets(&self.sheets, name)?,
        };
        let first = *sheets.start();
        match token.kind {
            Kind::Reference(reference) => {
                let area = if cell.is_some() { reference.area() } else { reference.reach() };
                Some(sheets.map(|sheet| (sheet, area.clone())).collect())
            }
            Kind::Table(name, brackets) => self.table(name, brackets, own, cell).map(|input| vec![input]),
            // A variable of LET or LAMBDA.
            Kind::Name(name) if name.starts_with("_xlpm.") => Some(Vec::new()),
            Kind::Name(name) if self.definition(first, name).is_some() => self.name(first, name),
            Kind::Name(name) => self.table(name, "", own, cell).map(|input| vec![input]),
            _ => None,
        }
    }

    fn definition(&self, sheet: usize, name: &str) -> Option<&String> {
        [Some(sheet), None].into_iter().find_map(|scope| self.names.get(&(scope, name.to_lowercase())))
    }

    fn name(&mut self, sheet: usize, name: &str) -> Inputs {
        let key = (sheet, name.to_lowercase());
        if let Some(inputs) = self.resolved.get(&key) {
            return inputs.clone();
        }
        let text = self.definition(sheet, name).filter(|_| self.depth < DEPTH_MAX)?.clone();
        self.depth += 1;
        let mut inputs = self.inputs(&text, sheet, None);
        self.depth -= 1;
        // Otherwise names that use each other twice would double their inputs at each step.
        if let Some(inputs) = &mut inputs {
            inputs.sort_by_key(|(sheet, it)| (*sheet, it.columns.clone().into_inner(), it.rows.clone().into_inner()));
            inputs.dedup();
        }
        self.resolved.insert(key, inputs.clone());
        inputs
    }

    fn table(&self, name: &str, brackets: &str, own: usize, cell: Option<Position>) -> Option<(usize, Area)> {
        let table = self.tables.iter().find(|table| match name {
            "" => table.sheet == own && cell.is_some_and(|cell| table.area.contains(cell)),
            _ => table.name.to_lowercase() == name.to_lowercase(),
        })?;
        let (names, keywords) = table_items(brackets);
        let numbers = names.iter().map(|name| table.column(name)).collect::<Option<Vec<_>>>()?;
        let columns = numbers.iter().min().zip(numbers.iter().max()).map(|(left, right)| *left..=*right);
        let rows = match cell {
            Some(cell) if keywords == ["#this row"] => cell.row..=cell.row,
            _ => table.area.rows.clone(),
        };
        Some((table.sheet, Area { rows, columns: columns.unwrap_or(table.area.columns.clone()) }))
    }
}

/// Gives the inputs from `start` on the size of the largest input.
fn resize(inputs: &mut [(usize, Area)], start: usize) {
    let height = inputs.iter().map(|(_, it)| it.rows.end() - it.rows.start()).max().unwrap_or(0);
    let width = inputs.iter().map(|(_, it)| it.columns.end() - it.columns.start()).max().unwrap_or(0);
    for (_, Area { rows, columns }) in &mut inputs[start..] {
        *rows = *rows.start()..=rows.start() + height;
        *columns = *columns.start()..=columns.start() + width;
    }
}

/// A range such as `A1:INDEX(C:C,5)` has all cells between its ends.
fn joined(inputs: Vec<(usize, Area)>) -> Vec<(usize, Area)> {
    let mut by_sheet = BTreeMap::<usize, Vec<Area>>::new();
    inputs.into_iter().for_each(|(sheet, area)| by_sheet.entry(sheet).or_default().push(area));
    by_sheet.into_iter().filter_map(|(sheet, areas)| Some((sheet, bounds(areas)?))).collect()
}
