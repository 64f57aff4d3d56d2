//! Arranges phrases in rows by their height on the page.

use super::phrases::Phrase;

/// Baselines that are closer than this count as one.
const BASELINE_TOLERANCE_EM: f64 = 0.15;
/// The part of a font's size that is above the baseline.
const ASCENT_EM: f64 = 0.8;

/// Phrases from left to right. It is not empty.
pub(super) type Row = Vec<Phrase>;

/// The vertical extent of text.
#[derive(Clone, Copy)]
struct Extent {
    top: f64,
    size: f64,
}

impl Extent {
    /// That of the smallest phrase, so that a large title cannot join the lines beside it with each other.
    fn of(phrases: &[Phrase]) -> Option<Self> {
        let smallest = phrases.iter().min_by(|a, b| a.size.total_cmp(&b.size))?;
        Some(Self { top: smallest.y + ASCENT_EM * smallest.size, size: smallest.size })
    }

    fn mostly_overlaps(self, other: Self) -> bool {
        let shared = self.top.min(other.top) - f64::max(self.top - self.size, other.top - other.size);
        shared > self.size.min(other.size) / 2.0
    }
}

/// The rows from top to bottom.
pub(super) fn arrange(phrases: Vec<Phrase>) -> Vec<Row> {
    let mut rows = Vec::<(Row, Extent)>::new();
    for phrases in by_baseline(phrases) {
        let Some(extent) = Extent::of(&phrases) else { continue };
        match rows.last_mut() {
            Some((row, above)) if above.mostly_overlaps(extent) => {
                row.extend(phrases);
                if extent.size < above.size {
                    *above = extent;
                }
            }
            _ => rows.push((phrases, extent)),
        }
    }
    rows.iter_mut().for_each(|(row, _)| row.sort_by(|a, b| a.left.total_cmp(&b.left)));
    rows.into_iter().map(|(row, _)| row).collect()
}

/// Phrases on one baseline are grouped first, so that a neighbor at another height cannot divide them.
fn by_baseline(mut phrases: Vec<Phrase>) -> Vec<Vec<Phrase>> {
    phrases.sort_by(|a, b| b.y.total_cmp(&a.y));
    let mut groups = Vec::<Vec<Phrase>>::new();
    for phrase in phrases {
        match groups.last_mut() {
            Some(group) if group[0].y - phrase.y < BASELINE_TOLERANCE_EM * group[0].size.min(phrase.size) => {
                group.push(phrase);
            }
            _ => groups.push(vec![phrase]),
        }
    }
    groups
}
