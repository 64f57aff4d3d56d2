//! Surveys the records of an xls file. Many cells may refer to one long string, which the library would copy for each.
//!
//! The survey stops at a damaged record, and leaves the error to the library.

use std::collections::HashMap;
use std::io::{Cursor, Read};
use std::rc::Rc;

use calamine::Data;
use encoding_rs::{UTF_16LE, WINDOWS_1252};

use super::mask::Mask;
use super::position;
use crate::Error;
use crate::area::Position;
use crate::budget::Budget;
use crate::grid::Layout;

// The types of records.
const START: u16 = 0x0809;
const END: u16 = 0x000a;
const CONTINUATION: u16 = 0x003c;
const SHEET: u16 = 0x0085;
const STRINGS: u16 = 0x00fc;
const STRING_CELL: u16 = 0x00fd;
const ROW: u16 = 0x0208;
const NUMBER_FORMAT: u16 = 0x041e;
const STYLE: u16 = 0x00e0;
const NUMBER_CELLS: [u16; 3] = [0x0006, 0x0203, 0x027e];
const NUMBER_RUN: u16 = 0x00bd;
/// The version of Excel 97, whose texts may be UTF-16.
const BIFF8: usize = 0x0600;

/// What the library does not tell about a sheet.
#[derive(Default)]
pub(super) struct Survey {
    /// It lacks the merged cells.
    pub(super) layout: Layout,
    /// The formats of the numbers that are shown with leading zeros.
    pub(super) masks: HashMap<Position, Rc<Mask>>,
}

/// Surveys each sheet, if all sheets fit the `budget`.
pub(super) fn survey(bytes: &[u8], mut budget: Budget) -> Result<Vec<Survey>, Error> {
    let stream = workbook_stream(bytes).unwrap_or_default();
    let globals = || records(&stream).take_while(|(kind, _)| *kind != END);
    let table = globals().skip_while(|(kind, _)| *kind != STRINGS).enumerate();
    let table = table.take_while(|(index, (kind, _))| *index == 0 || *kind == CONTINUATION);
    let lengths = string_lengths(table.map(|(_, (_, data))| data));
    let starts =
        globals().filter(|(kind, _)| *kind == SHEET).map(|(_, data)| number::<4>(data, 0).unwrap_or(usize::MAX));
    let styles = masks_of_styles(globals());
    let sheet = |start: usize| -> Result<Survey, Error> {
        let Survey { mut layout, mut masks } = Survey::default();
        let mut depth = 0;
        for (kind, data) in records(stream.get(start..).unwrap_or_default()) {
            // Sheets may overlap, so the size of the file does not bound this loop.
            budget.spend(0, 4 + data.len())?;
            match kind {
                // A chart has its own start and end.
                START => depth += 1,
                END if depth <= 1 => break,
                END => depth -= 1,
                STRING_CELL => {
                    budget.spend(1, number::<4>(data, 6).and_then(|at| lengths.get(at)).map_or(0, |bytes| *bytes))?
                }
                ROW if depth == 1 && data.get(12).is_some_and(|flags| flags & 0x20 != 0) => {
                    layout.hidden_rows.extend(number::<2>(data, 0).map(|row| row as u32 + 1..=row as u32 + 1));
                }
                _ if depth == 1 => {
                    let mask = |(position, style): (Position, usize)| Some((position, styles.get(style)?.clone()?));
                    masks.extend(styles_of_numbers(kind, data).filter_map(mask));
                }
                _ => {}
            }
        }
        Ok(Survey { layout, masks })
    };
    starts.map(sheet).collect()
}

/// For each style among the `globals`, its format if that shows leading zeros.
fn masks_of_styles<'a>(globals: impl Iterator<Item = (u16, &'a [u8])>) -> Vec<Option<Rc<Mask>>> {
    let mut formats = HashMap::new();
    let mut styles = Vec::new();
    let mut is_biff8 = false;
    for (kind, data) in globals {
        match kind {
            START => is_biff8 = number::<2>(data, 0) == Some(BIFF8),
            STYLE => styles.push(number::<2>(data, 2)),
            NUMBER_FORMAT => {
                let is_wide = is_biff8 && data.get(4).is_some_and(|flags| flags & 0x01 != 0);
                let bytes = data.get(if is_biff8 { 5 } else { 3 }..).unwrap_or_default();
                let (code, _) = if is_wide { UTF_16LE } else { WINDOWS_1252 }.decode_without_bom_handling(bytes);
                formats.extend(number::<2>(data, 0).zip(Mask::of_codes(&code).map(Rc::new)));
            }
            _ => {}
        }
    }
    styles.into_iter().map(|format| formats.get(&format?).cloned()).collect()
}

/// The position and the style of each number in a record.
fn styles_of_numbers(kind: u16, data: &[u8]) -> impl Iterator<Item = (Position, usize)> {
    // In a run, each number has two bytes of style and four of value.
    let count = if kind == NUMBER_RUN { data.len().saturating_sub(6) / 6 } else { NUMBER_CELLS.contains(&kind).into() };
    (0..count).filter_map(move |index| {
        let place = (number::<2>(data, 0)? as u32, (number::<2>(data, 2)? + index) as u32);
        Some((position(place), number::<2>(data, 4 + 6 * index)?))
    })
}

/// Old files may name no code page. The library then assumes Latin-1, which has controls where Windows has `•` and `’`.
pub(super) fn repaired(data: &Data) -> Data {
    let Data::String(text) = data else { return data.clone() };
    let character = |one: char| match u8::try_from(one) {
        Ok(byte @ 0x80..=0x9f) => WINDOWS_1252.decode_without_bom_handling(&[byte]).0.chars().next().unwrap_or(one),
        _ => one,
    };
    Data::String(text.chars().map(character).collect())
}

fn workbook_stream(bytes: &[u8]) -> Option<Vec<u8>> {
    let (mut file, mut stream) = (cfb::CompoundFile::open(Cursor::new(bytes)).ok()?, Vec::new());
    let name = if file.is_stream("Workbook") { "Workbook" } else { "Book" };
    file.open_stream(name).ok()?.take(bytes.len() as u64).read_to_end(&mut stream).ok()?;
    Some(stream)
}

/// The type and the data of each record.
fn records(mut stream: &[u8]) -> impl Iterator<Item = (u16, &[u8])> {
    std::iter::from_fn(move || {
        let (kind, length) = (number::<2>(stream, 0)?, number::<2>(stream, 2)?);
        let (data, rest) = stream[4..].split_at_checked(length)?;
        stream = rest;
        Some((kind as u16, data))
    })
}

/// The number of bytes in each shared string. The table, and each string in it, may continue in the next record.
fn string_lengths<'a>(mut records: impl Iterator<Item = &'a [u8]>) -> Vec<usize> {
    let mut data = records.next().and_then(|first| first.get(8..)).unwrap_or_default();
    let next = || {
        while data.is_empty() {
            data = records.next()?;
        }
        let (mut characters, mut flags) = (number::<2>(data, 0)?, *data.get(2)?);
        // Formats and phonetic text follow the characters.
        let (has_formats, has_phonetics) = (flags & 0x08 != 0, flags & 0x04 != 0);
        let start = 3 + 2 * usize::from(has_formats);
        let formats = if has_formats { 4 * number::<2>(data, 3)? } else { 0 };
        let mut trailer = formats + if has_phonetics { number::<4>(data, start)? } else { 0 };
        data = data.get(start + 4 * usize::from(has_phonetics)..)?;
        let mut bytes = 0;
        loop {
            let width = 1 + usize::from(flags & 0x01);
            let here = characters.min(data.len() / width);
            (data, characters, bytes) = (&data[here * width..], characters - here, bytes + here * width);
            if characters == 0 {
                break;
            }
            let (first, rest) = records.next()?.split_first()?;
            (flags, data) = (*first, rest);
        }
        while trailer > data.len() {
            trailer -= data.len();
            data = records.next()?;
        }
        data = &data[trailer..];
        Some(bytes)
    };
    std::iter::from_fn(next).collect()
}

/// The little-endian number with so many bytes at a position.
fn number<const BYTES: usize>(data: &[u8], at: usize) -> Option<usize> {
    Some(data.get(at..at + BYTES)?.iter().rev().fold(0, |number, byte| (number << 8) | usize::from(*byte)))
}
