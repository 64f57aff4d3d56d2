//! Finds the lines with titles above the records of a table, and names each column with the titles above it.
//!
//! A title for several columns begins the name of each, as in `2024 Units`.

use std::ops::Range;

use super::body::{NARROW_GAP_EM, is_record};
use super::doubt::Doubt;
use super::kinds::{is_amount, is_date, is_value};
use super::line::{self, CELL_GAP_EM, Line, Word, gap_em, span};
use super::piece::{Span, overlaps};
use super::rules::Rules;

/// The largest distance between the titles and the next line.
const FIRST_ITEM_DISTANCE_EM: f64 = 6.0;
/// The largest distance between two lines of titles.
const TITLE_DISTANCE_EM: f64 = 2.0;
/// Most lines of titles.
const TITLE_LINES_MAX: usize = 7;
/// Most lines between the titles and the first record, such as headings.
const HEADING_LINES_MAX: usize = 3;
/// A line that underlines a title is at most this far below its middle.
const UNDERLINE_DISTANCE_EM: f64 = 1.4;

struct Title<'a> {
    words: &'a [Word],
    /// The index of its line, from the top.
    level: usize,
    place: Span,
}

/// The indexes of the titles among the lines `above` a record at the height `y`. The records have this `extent`.
pub(super) fn locate(above: &[Line], y: f64, extent: Span, rules: &Rules) -> Option<Range<usize>> {
    let last = above.iter().rposition(|line| line.texts().len() > 1)?;
    let below = |index: usize| above.get(index + 1).map_or(y, |line| line.y);
    let is_near = |index: usize| below(index) - above[index].y < FIRST_ITEM_DISTANCE_EM * above[index].size;
    if above.len() - last > HEADING_LINES_MAX + 1 || !(last..above.len()).all(is_near) || !may_be_titles(&above[last]) {
        return None;
    }

    let is_joined = |upper: &Line, lower: &Line| {
        let mut between = rules.horizontal.iter().filter(|rule| (upper.y..lower.y).contains(&rule.at));
        lower.y - upper.y < TITLE_DISTANCE_EM * lower.size
            && !between.any(|rule| rule.covers(extent.0) && rule.covers(extent.1))
    };
    // A caption or a heading starts at the left, or runs across the table.
    let is_caption = |line: &Line| {
        let (left, right) = span(&line.words);
        let is_wide = 3.0 * (right - left) > 2.0 * (extent.1 - extent.0);
        line.texts().len() == 1 && (left < extent.0 + 2.0 * line.size || is_wide)
    };

    let mut end = last + 1;
    while above.get(end).is_some_and(|line| {
        let is_closer = line.y - above[end - 1].y < 0.9 * (below(end) - line.y);
        is_joined(&above[end - 1], line) && is_closer && !is_caption(line) && may_be_titles(line)
    }) {
        end += 1;
    }
    let mut start = last;
    while start > 0 && end - start < TITLE_LINES_MAX {
        let upper = &above[start - 1];
        let is_larger = upper.size > 1.15 * above[last].size;
        if !is_joined(upper, &above[start]) || !may_be_titles(upper) || is_larger {
            break;
        }
        start -= 1;
    }
    while start < last && is_caption(&above[start]) {
        start += 1;
    }
    Some(start..end)
}

fn may_be_titles(line: &Line) -> bool {
    let values = line.texts().iter().filter(|text| is_value(text) && !is_date(text)).count();
    let has_amount = line.words.iter().any(|word| is_amount(word.glyph.text.trim()));
    !has_amount && (!is_record(line) || 3 * values < line.texts().len())
}

/// The name of each of the `columns`, to which those with only a title are added.
pub(super) fn name(header: &[Line], columns: &mut Vec<Span>, rules: &Rules) -> (Vec<String>, Option<Doubt>) {
    let mut titles = Vec::<Title<'_>>::new();
    for (level, line) in header.iter().enumerate().rev() {
        let parts: Vec<&[Word]> = line.phrases().flat_map(|phrase| divide(phrase, columns, &titles)).collect();
        titles.extend(parts.into_iter().map(|words| Title { words, level, place: span(words) }));
    }
    for index in 0..titles.len() {
        titles[index].place = settle(&titles, index, columns);
    }

    let mut names = vec![String::new(); columns.len()];
    let mut doubt = None;
    for level in (0..header.len()).rev() {
        let own: Vec<&Title<'_>> = titles.iter().filter(|title| title.level == level).collect();
        let mut texts = vec![String::new(); columns.len()];
        for title in &own {
            let text = line::text(title.words);
            let underlined = underlined(title, &own, columns, rules).filter(|_| level + 1 < header.len());
            let direct = covered(title.place, columns);
            for column in underlined.or_else(|| repeated_group(&direct, &names, own.len())).unwrap_or(direct) {
                if !texts[column].is_empty() {
                    doubt = Some(Doubt::TwoTitles(format!("{} | {text}", texts[column])));
                }
                texts[column] = line::joined(&texts[column], &text);
            }
        }
        names = texts.iter().zip(&names).map(|(upper, lower)| line::joined(upper, lower)).collect();
    }
    (names, doubt)
}

fn covered(place: Span, columns: &[Span]) -> Range<usize> {
    let start = columns.iter().position(|column| overlaps(*column, place)).unwrap_or(0);
    start..columns.iter().rposition(|column| overlaps(*column, place)).map_or(0, |last| last + 1)
}

/// Divides a `phrase` above several columns at its gaps between them, unless it is a title for the `lower` ones.
fn divide<'a>(phrase: &'a [Word], columns: &[Span], lower: &[Title<'_>]) -> Vec<&'a [Word]> {
    let mut parts = Vec::new();
    let mut rest = phrase;
    let has_title = |column: &Span| lower.iter().any(|title| overlaps(title.place, *column));
    for pair in columns[covered(span(phrase), columns)].windows(2) {
        let (left, right) = (pair[0], pair[1]);
        let is_between =
            |at: &usize| rest[*at - 1].x() < right.0 && rest[*at].x() > left.1 && rest[*at - 1].bounds.right > left.0;
        // Of equal gaps, the one nearest to the left column wins, because a title above numbers grows to the left.
        let gap = |at: &usize| (gap_em(&rest[*at - 1], &rest[*at]) * 20.0).round() as i64;
        let Some(at) = (1..rest.len()).rev().filter(is_between).max_by_key(gap) else { continue };
        let is_spaced = right.0 - left.1 > CELL_GAP_EM * rest[at].glyph.size;
        if gap_em(&rest[at - 1], &rest[at]) >= NARROW_GAP_EM || is_spaced && !pair.iter().any(has_title) {
            let (part, others) = rest.split_at(at);
            parts.push(part);
            rest = others;
        }
    }
    parts.push(rest);
    parts
}

/// The place of the title with this `index`, which overlaps a column. A title without values gets a new one.
fn settle(titles: &[Title<'_>], index: usize, columns: &mut Vec<Span>) -> Span {
    let Title { place, level, .. } = titles[index];
    if !covered(place, columns).is_empty() {
        return place;
    }

    let after = columns.partition_point(|column| column.0 < place.0);
    let beside: Vec<Span> = columns[after.saturating_sub(1)..columns.len().min(after + 1)].to_vec();
    let distance = |column: &Span| f64::max(column.0 - place.1, place.0 - column.1);
    let is_titled = |column: &Span, only_level: bool| {
        titles.iter().any(|title| (!only_level || title.level == level) && overlaps(title.place, *column))
    };
    let is_below = |title: &&Title<'_>| title.level > level && overlaps(span(title.words), place);

    // The labels of the rows often have no title.
    let is_far_label = |column: &Span| Some(column) == columns.first() && place.0 - column.1 > place.1 - place.0;
    let free = beside
        .iter()
        .filter(|column| !is_titled(column, false) && !is_far_label(column))
        .min_by(|a, b| distance(a).total_cmp(&distance(b)));
    if let Some(lower) = titles[..index].iter().find(is_below) {
        lower.place
    } else if let Some(column) = free {
        *column
    } else if let [left, right] = beside[..]
        && index > 0
        && level < titles[0].level
        && !beside.iter().any(|column| is_titled(column, true))
    {
        (left.0, right.1)
    } else {
        columns.insert(after, place);
        place
    }
}

/// The columns above which a line underlines only `title`, of the titles `beside` each other.
fn underlined(title: &Title<'_>, beside: &[&Title<'_>], columns: &[Span], rules: &Rules) -> Option<Range<usize>> {
    let word = title.words.first()?;
    let heights = word.y()..word.y() + UNDERLINE_DISTANCE_EM * word.glyph.size;
    let rule = rules.horizontal.iter().find(|rule| heights.contains(&rule.at) && rule.covers(word.x()))?;
    let group = covered((rule.from, rule.to), columns);
    let is_alone = beside.iter().filter(|other| overlaps(span(other.words), (rule.from, rule.to))).count() == 1;
    (is_alone && (2..columns.len()).contains(&group.len())).then_some(group)
}

/// The group of columns around the `direct` ones, if their `names` repeat for each of `count` titles above them.
fn repeated_group(direct: &Range<usize>, names: &[String], count: usize) -> Option<Range<usize>> {
    let repeats = |first: usize| {
        let period = names[first + 1..].iter().position(|name| *name == names[first] && !name.is_empty())? + 1;
        let length = period + (first + period..names.len()).take_while(|at| names[*at] == names[*at - period]).count();
        (period > 1 && length.is_multiple_of(period) && length / period <= count).then_some((first, period, length))
    };
    let (first, period, length) = (0..names.len()).find_map(repeats)?;
    let offset = direct.start.checked_sub(first).filter(|offset| *offset < length)?;
    let start = first + offset / period * period;
    (direct.end <= start + period).then_some(start..start + period)
}
