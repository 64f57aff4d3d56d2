//! Reads a table whose columns are divided by lines. Where a line is missing, the gaps between the words decide.
//!
//! The text of a merged cell is repeated in each of its rows, and a merged title in each of its columns.

use std::collections::BTreeMap;

use super::doubt::Doubt;
use super::kinds::{begins_with_titles, is_amount, is_value};
use super::line::{self, Line, Word, span};
use super::piece::{Piece, Span, has_titles, overlaps};
use super::rules::{Rule, Rules, TOLERANCE};
use super::{gaps, rows};

/// Most rows of titles.
const TITLE_ROWS_MAX: usize = 5;
/// Fewer lines in a cell that covers several rows may be one wrapped text.
const LABELS_MIN: usize = 4;

/// The words inside four drawn lines.
struct Cell {
    words: Vec<Word>,
    /// The number of columns that it covers.
    width: usize,
    /// The number of rows that it covers.
    height: usize,
}

/// The cells by their first row and column.
type Cells = BTreeMap<(usize, usize), Cell>;

/// Takes the words of the table from `words`. Returns `None` if the lines are only a frame or a drawing.
pub(super) fn read(rules: &Rules, words: &mut Vec<Word>, wanted: &[String]) -> Option<Piece> {
    let mut xs = edges(&rules.vertical, &rules.horizontal);
    let ys = edges(&rules.horizontal, &rules.vertical);
    if xs.len() < 3 || ys.len() < 2 || rules.horizontal.is_empty() {
        return None;
    }

    let mut cells = place(words, rules, &xs, &ys);
    let notes = take_captions(&mut cells, xs.len() - 1);
    cells = cells.into_iter().flat_map(|(at, cell)| spread(at, cell, &xs)).collect();
    cells = cells.into_iter().flat_map(|(at, cell)| spread_down(at, cell, &ys)).collect();
    if cells.len() < 2 {
        return None;
    }
    for column in (0..xs.len() - 1).rev() {
        cells = divide_column(cells, column, &mut xs);
    }

    let mut piece = read_rows(&cells, &xs, wanted);
    // The rows below a box with titles may have no lines.
    if piece.rows.is_empty() && notes.is_empty() {
        return None;
    }
    piece.doubt =
        piece.doubt.or_else(|| cells.values().flat_map(|cell| &cell.words).find_map(|word| crossing(word, rules)));
    words.retain(|word| interval(&ys, word.y()).and(interval(&xs, word.x())).is_none());
    piece.top = ys[0];
    piece.notes = notes;
    Some(piece)
}

/// The doubt about a `word` with letters on both sides of a line. The texts of two cells touch there.
fn crossing(word: &Word, rules: &Rules) -> Option<Doubt> {
    let inside = word.bounds.left + word.glyph.size..word.bounds.right - word.glyph.size;
    let is_crossed =
        rules.vertical.iter().any(|rule| inside.contains(&rule.at) && (rule.from..rule.to).contains(&word.y()));
    is_crossed.then(|| Doubt::Crossing(word.glyph.text.to_string()))
}

/// The cell that covers a place, with its first row and column.
fn cell_at(cells: &Cells, row: usize, column: usize) -> Option<(&(usize, usize), &Cell)> {
    let covers = |((top, left), cell): &(&(usize, usize), &Cell)| {
        row < top + cell.height && (*left..left + cell.width).contains(&column)
    };
    cells.range(..=(row, column)).rev().find(covers)
}

fn read_rows(cells: &Cells, xs: &[f64], wanted: &[String]) -> Piece {
    let mut tops: Vec<usize> = cells.keys().map(|(top, _)| *top).collect();
    tops.dedup();
    let mut bands = Vec::new();
    for top in &tops {
        let own = |column| cell_at(cells, *top, column).filter(|((_, left), _)| *left == column);
        let band: Vec<Option<(&(usize, usize), &Cell)>> = (0..xs.len() - 1).map(own).collect();
        let texts = band.iter().map(|cell| cell.map(|(_, cell)| line::text(&cell.words)).unwrap_or_default());
        bands.push((texts.collect::<Vec<String>>(), band));
    }

    let texts: Vec<&[String]> = bands.iter().map(|(texts, _)| &texts[..]).collect();
    let depth = count_title_rows(cells, &tops, &texts, wanted);
    let mut titles =
        (depth > 0).then(|| (0..xs.len() - 1).map(|column| title(cells, &tops[..depth], column)).collect());
    let mut doubt = two_titles(cells, tops.get(depth).copied().unwrap_or(usize::MAX));

    let mut rows = Vec::new();
    for (top, (texts, band)) in tops.iter().zip(bands).skip(depth) {
        let own: Vec<&Cell> = band.iter().flatten().filter(|(at, _)| at.0 == *top).map(|(_, cell)| *cell).collect();
        doubt = own.iter().find_map(|cell| line::joined_numbers(&cell.words)).or(doubt);
        match divide_band(&own, xs) {
            Some(several) => rows.extend(several),
            None => {
                doubt = own.iter().find_map(|cell| stacked_amounts(cell)).or(doubt);
                rows.push(texts);
            }
        }
    }
    if depth == 0 && begins_with_titles(&rows) {
        titles = Some(rows.remove(0));
    }
    let columns = xs.windows(2).map(|pair| (pair[0], pair[1])).collect();
    Piece { columns, titles, rows, is_ruled: true, doubt, ..Piece::default() }
}

/// The number of rows with titles. They begin at these `tops`, and have these `texts`.
fn count_title_rows(cells: &Cells, tops: &[usize], texts: &[&[String]], wanted: &[String]) -> usize {
    let has_value = |row: &[String]| row.iter().any(|text| is_value(text));
    let is_wanted = !wanted.is_empty() && has_titles(texts[0], wanted);
    let is_titled = |row: usize| !has_value(texts[row]) || begins_with_titles(&texts[row..]);
    // Without a line below them, the titles share their cells with records.
    let words = cells.range(..(tops[0] + 1, 0)).flat_map(|(_, cell)| cell.words.iter().cloned());
    let is_record = |line: &&Line| {
        line.texts().len() > 1 && has_value(line.texts()) && line.texts().iter().any(|text| is_amount(text))
    };
    let has_records = line::arrange(words.collect()).iter().filter(is_record).count() > 1;
    if !is_wanted && (has_records || !is_titled(0)) {
        return 0;
    }

    let continues = |row: &usize| {
        let above = cells.range((tops[0], 0)..(tops[*row], 0));
        let is_open = above.clone().any(|((top, _), cell)| top + cell.height > tops[*row]);
        let divides = above
            .filter(|(at, _)| at.0 == tops[*row - 1])
            .any(|((_, left), cell)| cells.range((tops[*row], *left)..(tops[*row], left + cell.width)).count() > 1);
        let has_units = texts[*row][0].is_empty() && begins_with_titles(&texts[*row..]) && !has_value(texts[*row]);
        is_open || (divides || has_units) && is_titled(*row)
    };
    1 + (1..tops.len().min(TITLE_ROWS_MAX)).take_while(continues).count()
}

/// The texts above `column` in the rows with these `tops`.
fn title(cells: &Cells, tops: &[usize], column: usize) -> String {
    let mut above: Vec<_> = tops.iter().filter_map(|top| cell_at(cells, *top, column)).collect();
    above.dedup_by_key(|(at, _)| **at);
    above.iter().fold(String::new(), |title, (_, cell)| line::joined(&title, &line::text(&cell.words)))
}

/// The doubt about a column with a wide gap both in its titles and in many cells from the row `first_record` on.
fn two_titles(cells: &Cells, first_record: usize) -> Option<Doubt> {
    let divided = |cell: &Cell| line::arrange(cell.words.clone()).into_iter().find(|line| line.texts().len() > 1);
    cells.range(..(first_record, 0)).find_map(|((_, column), title)| {
        let line = divided(title)?;
        let below = || cells.range((first_record, 0)..).filter(|(at, _)| at.1 == *column);
        let is_usual = 3 * below().filter_map(|(_, cell)| divided(cell)).count() >= below().count();
        is_usual.then(|| Doubt::TwoTitles(line.texts().join(" | ")))
    })
}

fn stacked_amounts(cell: &Cell) -> Option<Doubt> {
    let lines = line::arrange(cell.words.clone());
    let amounts = lines.iter().filter(|line| line.texts().last().is_some_and(|text| is_amount(text)));
    (amounts.count() > 1).then(|| Doubt::SeveralRows(line::text(&cell.words)))
}

/// Puts those `words` that are in the grid with the edges `xs` and `ys` into its cells.
fn place(words: &[Word], rules: &Rules, xs: &[f64], ys: &[f64]) -> Cells {
    let mut cells = Cells::new();
    for word in words {
        let Some((row, column)) = interval(ys, word.y()).zip(interval(xs, word.x())) else { continue };
        let x = xs[column].midpoint(xs[column + 1]);
        let sides = |row: usize| {
            let begins_column = |column: &usize| has_rule(&rules.vertical, xs[*column], ys[row].midpoint(ys[row + 1]));
            (
                (1..=column).rfind(begins_column).unwrap_or(0),
                (column + 1..xs.len() - 1).find(begins_column).unwrap_or(xs.len() - 1),
            )
        };
        // A cell is a rectangle, even if the line below a caption is missing.
        let begins_row = |row: &usize| has_rule(&rules.horizontal, ys[*row], x) || sides(*row) != sides(*row - 1);
        let (left, right) = sides(row);
        let top = (1..=row).rfind(begins_row).unwrap_or(0);
        let bottom = (row + 1..ys.len() - 1).find(begins_row).unwrap_or(ys.len() - 1);

        let cell =
            cells.entry((top, left)).or_insert(Cell { words: Vec::new(), width: right - left, height: bottom - top });
        cell.words.push(word.clone());
    }
    cells
}

/// Divides a `cell` that covers several columns at those of their edges that lie in a wide gap, and that no text crosses.
fn spread((row, left): (usize, usize), cell: Cell, xs: &[f64]) -> Cells {
    if cell.width == 1 {
        return Cells::from([((row, left), cell)]);
    }
    let lines = line::arrange(cell.words.clone());
    let divides = |column: &usize| {
        let edge = xs[*column];
        let is_crossed = lines
            .iter()
            .flat_map(Line::phrases)
            .map(span)
            .any(|(from, to)| (from + TOLERANCE..to - TOLERANCE).contains(&edge));
        !is_crossed && lines.iter().any(|line| line.phrases().count() > 1)
    };
    let starts: Vec<usize> = std::iter::once(left).chain((left + 1..left + cell.width).filter(divides)).collect();

    let mut parts = Cells::new();
    for word in &cell.words {
        let index = starts.iter().rposition(|start| xs[*start] <= word.x()).unwrap_or(0);
        let width = starts.get(index + 1).unwrap_or(&(left + cell.width)) - starts[index];
        let part = parts.entry((row, starts[index])).or_insert(Cell { words: Vec::new(), width, height: cell.height });
        part.words.push(word.clone());
    }
    parts
}

/// Divides a `cell` that covers many rows and has at most one line in each. Such a column only lacks its horizontal lines.
fn spread_down((top, column): (usize, usize), cell: Cell, ys: &[f64]) -> Cells {
    let lines = if cell.height > 1 { line::arrange(cell.words.clone()) } else { Vec::new() };
    let rows: Vec<usize> = lines.iter().filter_map(|line| interval(ys, line.y)).collect();
    let is_wrapped = lines.iter().any(|line| line.words[0].glyph.text.starts_with(char::is_lowercase));
    let are_numbers = rows.len() > 1 && lines.iter().all(|line| is_value(&line::plain(&line.words)));
    let are_labels = rows.len() >= LABELS_MIN && rows[0] == top;
    if !(are_numbers || are_labels) || !rows.is_sorted_by(|row, next| row < next) || is_wrapped {
        return Cells::from([((top, column), cell)]);
    }
    let part = |(row, line): (usize, Line)| ((row, column), Cell { words: line.words, width: cell.width, height: 1 });
    rows.into_iter().zip(lines).map(part).collect()
}

/// Removes the first and the last rows if they have only one text from the left edge on, and returns these texts.
fn take_captions(cells: &mut Cells, columns: usize) -> Vec<String> {
    let is_caption = |(at, cell): &(&(usize, usize), &Cell)| {
        let is_alone = cells.range((at.0, 0)..(at.0 + 1, 0)).count() == 1;
        let lines = line::arrange(cell.words.clone());
        at.1 == 0
            && is_alone
            && cell.width == columns
            && lines.iter().all(|line| line.texts().len() < columns.max(3) - 1)
    };
    let ends = cells.iter().take_while(is_caption).chain(cells.iter().rev().take_while(is_caption));
    let places: Vec<(usize, usize)> = ends.map(|(at, _)| *at).collect();
    places.iter().filter_map(|at| cells.remove(at)).map(|cell| line::text(&cell.words)).collect()
}

/// Divides `column` where all its lines have a gap, and adds the new edges to `xs`.
fn divide_column(cells: Cells, column: usize, xs: &mut Vec<f64>) -> Cells {
    let own = cells.iter().filter(|((_, left), cell)| *left == column && cell.width == 1);
    let lines: Vec<Line> = own.flat_map(|(_, cell)| line::arrange(cell.words.clone())).collect();
    let words: Vec<Vec<&Word>> = lines.iter().map(|line| line.words.iter().collect()).collect();
    let Some(division) = gaps::divide(&words) else { return cells };
    let is_in_parts =
        |line: &&Line| division.parts.iter().filter(|part| overlaps(**part, span(&line.words))).count() > 1;
    let first_divided =
        lines.iter().skip(division.spanning).find(is_in_parts).map_or(f64::MAX, |line| line.y - line.size / 2.0);
    let is_divided = |cell: &Cell| {
        cell.words.iter().all(|word| word.y() >= first_divided)
            || line::arrange(cell.words.clone()).iter().any(|line| line.texts().len() > 1)
    };
    let own = cells.iter().filter(|((_, left), cell)| *left == column && cell.width == 1 && is_divided(cell));
    let words: Vec<&Word> = own.flat_map(|(_, cell)| &cell.words).collect();
    // A title may be wider than its values on either side.
    let edge = |pair: &[Span]| {
        let is_free = |x: &f64| !words.iter().any(|word| (word.bounds.left..word.bounds.right).contains(x));
        [pair[0].1.midpoint(pair[1].0), pair[0].1 + TOLERANCE, pair[1].0 - TOLERANCE].into_iter().find(is_free)
    };
    let Some(edges) = division.parts.windows(2).map(edge).collect::<Option<Vec<f64>>>() else { return cells };
    xs.splice(column + 1..=column, edges.iter().copied());

    let mut divided = Cells::new();
    for ((row, left), cell) in cells {
        if left == column && cell.width == 1 && is_divided(&cell) {
            for word in cell.words {
                let at = (row, column + edges.partition_point(|edge| *edge <= word.x()));
                divided.entry(at).or_insert(Cell { words: Vec::new(), width: 1, height: cell.height }).words.push(word);
            }
        } else {
            let added = if (left..left + cell.width).contains(&column) { edges.len() } else { 0 };
            let cell = Cell { width: cell.width + added, ..cell };
            divided.insert((row, if left > column { left + edges.len() } else { left }), cell);
        }
    }
    divided
}

/// The rows of the cells between two horizontal lines, if they are several. Many invoices have no lines between their items.
fn divide_band(band: &[&Cell], xs: &[f64]) -> Option<Vec<Vec<String>>> {
    let words = band.iter().flat_map(|cell| cell.words.iter().cloned());
    let lines: Vec<_> = line::arrange(words.collect()).iter().map(|line| line.divide(&xs[1..xs.len() - 1])).collect();
    if band.iter().any(|cell| cell.height > 1) {
        return None;
    }
    if rows::has_several(&lines) {
        return Some(rows::group(lines, &[]));
    }
    let records = rows::records(lines);
    (records.len() > 1).then(|| records.into_iter().filter_map(rows::merge).collect())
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
