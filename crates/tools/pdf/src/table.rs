//! Finds the tables among the words of pages. It is pure.
//!
//! A PDF file has no tables, only words and lines. Crossing [`rules`] form a [`grid`]. The other words form a table
//! where they are [`aligned`] in columns. The pieces of one table are then joined, and `fleet_tables` sets aside the rows that
//! are no records. A decision that the page leaves open is a [`doubt`], which refuses the table.
//!
//! Coordinates are in points, and grow to the right and downwards.

mod aligned;
mod body;
mod columns;
mod doubt;
mod gaps;
mod grid;
mod kinds;
mod line;
mod piece;
mod report;
mod rows;
mod rules;
mod titles;

use serde_json::Value;

use super::frame::Bounds;
use super::layout::{self, Glyph};
use super::text::{Matrix, Stroke};
use super::unreadable::Unreadable;
use aligned::Finder;
use line::{Line, Word};
use piece::Piece;
pub(super) use report::Request;
use rules::Rules;

/// The sine of the largest angle between a word of a table and an edge of the page. Watermarks are steeper.
const SKEW_MAX: f64 = 0.07;

/// The tables of the pages so far.
pub(super) struct Collector<'a> {
    request: Request<'a>,
    tables: Vec<Piece>,
}

impl<'a> Collector<'a> {
    pub(super) fn new(request: Request<'a>) -> Self {
        Self { request, tables: Vec::new() }
    }

    /// Returns the bytes of text in the tables of the page.
    pub(super) fn add_page(&mut self, number: u32, words: Vec<Glyph>, strokes: &[Stroke]) -> Result<usize, Unreadable> {
        let pieces = self.pieces(words, strokes)?;
        let size = pieces.iter().flat_map(|piece| piece.rows.iter().flatten()).map(String::len).sum();
        for mut piece in pieces {
            piece.pages.push(number);
            piece.start_at(self.request.columns);
            // A letterhead or a footer may lie between the pieces of a table.
            let is_near = |table: &&mut Piece| table.pages.last().is_some_and(|last| last + 1 >= number);
            let mut near = self.tables.iter_mut().rev().take_while(is_near);
            let last = near.find(|table| table.is_evident() || table.titles.is_some() && table.titles == piece.titles);
            let rest = match last {
                Some(table) => table.take(piece),
                None => Some(piece),
            };
            self.tables.extend(rest);
        }
        Ok(size)
    }

    /// Whether a table lies on the page with this `number`.
    pub(super) fn has_table_on(&self, number: u32) -> bool {
        let is_table = |piece: &Piece| piece.is_evident() || self.request.wants(piece);
        self.tables.iter().any(|piece| piece.pages.contains(&number) && is_table(piece))
    }

    /// The pieces of a page from top to bottom.
    fn pieces(&self, glyphs: Vec<Glyph>, strokes: &[Stroke]) -> Result<Vec<Piece>, Unreadable> {
        let edge = layout::main_edge(&glyphs);
        let (sine, cosine) = edge.sin_cos();
        let to_view = Matrix([cosine, sine, sine, -cosine, 0.0, 0.0]);
        let is_straight = |glyph: &Glyph| glyph.angle.sin().abs().min(glyph.angle.cos().abs()) < SKEW_MAX;
        let word = |glyph: Glyph| Word {
            bounds: Bounds::of(&glyph, to_view),
            is_upright: (glyph.angle - edge).cos() > 0.5,
            glyph,
        };
        let mut words: Vec<_> = glyphs.into_iter().filter(is_straight).map(word).collect();
        line::remove_leaders(&mut words);
        let rules = Rules::new(strokes.iter().map(|ends| Bounds::around(ends.map(|(x, y)| to_view.point(x, y)))))?;
        let wanted = self.request.columns;
        let mut pieces: Vec<_> =
            rules.networks().iter().filter_map(|rules| grid::read(rules, &mut words, wanted)).collect();
        words.retain(|word| word.is_upright);
        let mut lines = line::arrange(words);
        for piece in pieces.iter_mut().filter(|piece| piece.titles.is_none()) {
            take_titles_above(piece, &mut lines);
        }
        pieces.extend(Finder { lines: &lines, rules: &rules, wanted }.pieces());
        pieces.sort_by(|a, b| a.top.total_cmp(&b.top));
        Ok(pieces)
    }

    /// The tables as the tool reports them, or the reason for which it fails.
    pub(super) fn finish(self) -> Result<Vec<Value>, String> {
        report::describe(self.tables, &self.request)
    }
}

/// Moves the titles that stand above the lines of a `grid` from `lines` to it.
fn take_titles_above(grid: &mut Piece, lines: &mut Vec<Line>) {
    let Some((first, last)) = grid.columns.first().zip(grid.columns.last()) else { return };
    let above = &lines[..lines.partition_point(|line| line.y < grid.top)];
    let Some(header) = titles::locate(above, grid.top, (first.0, last.1), &Rules::default()) else { return };

    let mut columns = grid.columns.clone();
    let (names, doubt) = titles::name(&above[header.clone()], &mut columns, &Rules::default());
    if doubt.is_none() && columns.len() == grid.columns.len() && names[1..].iter().all(|name| !name.is_empty()) {
        grid.titles = Some(names);
        lines.drain(header);
    }
}
