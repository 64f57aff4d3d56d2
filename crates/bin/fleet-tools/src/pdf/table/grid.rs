//! Reads a table whose columns are divided by lines. The text of a merged cell is in its top left place.

use std::collections::{BTreeMap, BTreeSet};

use super::line::{self, Word, is_number};
use super::piece::Piece;
use super::rows;
use super::rules::{Rule, Rules, TOLERANCE};

const MERGED: &str = "it has merged cells; the text of each is in its first row and column";
const OVERFLOW: &str = "a word crosses the line between two columns";

/// Takes the words of the table from `words`. Returns `None` if the lines are only a frame or a drawing.
pub(super) fn read(rules: &Rules, words: &mut Vec<Word>) -> Option<Piece> {
    let (xs, ys) = (edges(&rules.vertical, &rules.horizontal), edges(&rules.horizontal, &rules.vertical));
    if xs.len() < 3 || ys.len() < 2 || rules.horizontal.is_empty() {
        return None;
    }
    let place = |word: &Word| Some((interval(&ys, word.y())?, interval(&xs, word.x())?));
    let (mut cells, mut warnings) = (BTreeMap::<_, Vec<&Word>>::new(), BTreeSet::new());
    for word in words.iter() {
        let Some((mut row, mut column)) = place(word) else { continue };
        let is_crossed = |rule: &Rule| {
            (word.bounds.left + TOLERANCE..word.bounds.right - TOLERANCE).contains(&rule.at) && rule.covers(word.y())
        };
        warnings.extend(rules.vertical.iter().any(is_crossed).then(|| OVERFLOW.to_owned()));
        let (x, y) = (xs[column].midpoint(xs[column + 1]), ys[row].midpoint(ys[row + 1]));
        let is_open_below = row + 2 < ys.len() && !has_rule(&rules.horizontal, ys[row + 1], x);
        let is_open_beside = column + 2 < xs.len() && !has_rule(&rules.vertical, xs[column + 1], y);
        let own = (row, column);
        column = (1..=column).rfind(|column| has_rule(&rules.vertical, xs[*column], y)).unwrap_or(0);
        row = (1..=row).rfind(|row| has_rule(&rules.horizontal, ys[*row], x)).unwrap_or(0);
        warnings.extend((own != (row, column) || is_open_below || is_open_beside).then(|| MERGED.to_owned()));
        cells.entry((row, column)).or_default().push(word);
    }
    if cells.len() < 2 {
        return None;
    }
    warnings.extend(cells.values().find_map(|cell| line::joined_numbers(cell.iter().copied())));
    let mut rows = Vec::new();
    for row in 0..ys.len() - 1 {
        let band: Vec<_> = (0..xs.len() - 1).map(|column| cells.remove(&(row, column)).unwrap_or_default()).collect();
        rows.extend(read_band(&band, &xs, &mut warnings));
    }
    rows.retain(|row| row.iter().any(|text| !text.is_empty()));
    words.retain(|word| place(word).is_none());
    let columns = xs.windows(2).map(|pair| (pair[0], pair[1])).collect();
    Some(Piece { pages: Vec::new(), top: ys[0], columns, rows, is_ruled: true, warnings })
}

/// The rows between two horizontal lines. Many invoices have no lines between their items.
fn read_band(band: &[Vec<&Word>], xs: &[f64], warnings: &mut BTreeSet<String>) -> Vec<Vec<String>> {
    let lines = line::arrange(band.iter().flatten().map(|word| (*word).clone()).collect());
    let lines: Vec<_> = lines.iter().map(|line| line.divide(&xs[1..xs.len() - 1])).collect();
    if rows::has_several(&lines) {
        return rows::group(lines, warnings);
    }
    let row: Vec<_> = band.iter().map(|cell| line::text(cell.iter().copied())).collect();
    let full_lines = lines.iter().filter(|line| line.texts.iter().all(|text| !text.is_empty())).count();
    let is_stacked = |column: usize| lines.iter().filter(|line| is_number(&line.texts[column])).count() > 1;
    if full_lines > 2 || (0..band.len()).any(is_stacked) {
        warnings.insert(format!("the row `{:.60}` may be several rows", row.join(" ")));
    }
    vec![row]
}

/// The positions of `rules`, and the ends of the lines `across` them, because a table may have no outer border.
fn edges(rules: &[Rule], across: &[Rule]) -> Vec<f64> {
    let ends =
        [across.iter().map(|rule| rule.from).reduce(f64::min), across.iter().map(|rule| rule.to).reduce(f64::max)];
    let mut edges: Vec<_> = rules.iter().map(|rule| rule.at).collect();
    let is_new = |end: &f64| rules.iter().all(|rule| (rule.at - end).abs() > 2.0 * TOLERANCE);
    edges.extend(ends.into_iter().flatten().filter(is_new));
    edges.sort_by(f64::total_cmp);
    edges.dedup();
    edges
}

fn interval(edges: &[f64], position: f64) -> Option<usize> {
    edges.partition_point(|edge| *edge <= position).checked_sub(1).filter(|index| index + 1 < edges.len())
}

fn has_rule(rules: &[Rule], at: f64, position: f64) -> bool {
    rules.iter().any(|rule| rule.at == at && (rule.from..=rule.to).contains(&position))
}
