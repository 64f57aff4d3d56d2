//! Tells how a formula uses its ranges: each on its own, or row by row with others.

use super::formula::{Kind, Token, tokens};

/// Functions that take any number of cells in each argument.
const TOTALS: [&str; 8] = ["SUM", "SUBTOTAL", "AVERAGE", "MEDIAN", "MIN", "MAX", "COUNT", "COUNTA"];
/// The first arguments with which `SUBTOTAL` gives a sum or an average.
const ADDING_SUBTOTALS: [&str; 4] = ["1", "9", "101", "109"];
/// Other functions whose result does not have the size of their ranges.
const REDUCING: [&str; 13] = [
    "SUMPRODUCT",
    "SUMIF",
    "SUMIFS",
    "COUNTIF",
    "COUNTIFS",
    "AVERAGEIF",
    "AVERAGEIFS",
    "LOOKUP",
    "VLOOKUP",
    "_XLFN.XLOOKUP",
    "MATCH",
    "INDEX",
    "ROWS",
];

/// The group of the operands that are in none of these functions.
pub(super) const OUTERMOST_GROUP: usize = 0;

/// A reference, a name or a part of a table.
pub(super) struct Operand<'a> {
    pub(super) token: Token<'a>,
    /// Ranges of one group may need the same size, as in `SUMPRODUCT(A1:A3,B1:B3)`.
    pub(super) group: usize,
    /// Whether it is a whole argument of a function such as `SUM`.
    pub(super) is_totaled: bool,
    /// Whether that function gives a sum or an average.
    pub(super) is_added: bool,
}

/// An open bracket.
#[derive(Clone, Copy)]
struct Call {
    group: usize,
    is_total: bool,
    is_addition: bool,
}

pub(super) fn operands(formula: &str) -> Vec<Operand<'_>> {
    let (mut operands, mut calls, mut function) = (Vec::new(), Vec::<Call>::new(), String::new());
    let (mut rest, mut starts_argument) = (tokens(formula).zip(1_usize..).peekable(), false);
    while let Some((token, number)) = rest.next() {
        let call =
            calls.last().copied().unwrap_or(Call { group: OUTERMOST_GROUP, is_total: false, is_addition: false });
        let is_argument = starts_argument && matches!(rest.peek().map(|it| &it.0.kind), Some(Kind::Sign(',' | ')')));
        starts_argument = matches!(token.kind, Kind::Sign('(' | ','));
        match token.kind {
            Kind::Function(name) => function = name.to_uppercase(),
            Kind::Sign('(') => {
                let is_total = TOTALS.contains(&function.as_str());
                let group = if is_total || REDUCING.contains(&function.as_str()) { number } else { call.group };
                let first = rest.peek().map_or("", |(first, _)| &formula[first.span.clone()]);
                let is_addition = matches!(function.as_str(), "SUM" | "AVERAGE")
                    || function == "SUBTOTAL" && ADDING_SUBTOTALS.contains(&first);
                calls.push(Call { group, is_total, is_addition });
                function.clear();
            }
            Kind::Sign(')') => _ = calls.pop(),
            Kind::Reference(_) | Kind::Name(_) | Kind::Table(..) => {
                let is_totaled = call.is_total && is_argument;
                let group = if is_totaled { number } else { call.group };
                operands.push(Operand { token, group, is_totaled, is_added: is_totaled && call.is_addition });
            }
            _ => {}
        }
    }
    operands
}
