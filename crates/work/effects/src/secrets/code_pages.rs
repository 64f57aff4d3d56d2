//! Recognizes a secret in output whose code page is not that of the machine. Pure.

use encoding_rs::{Encoding, WINDOWS_1252};

/// The code pages in which a secret is masked.
const LABELS: &str = "cp866 windows-874 cp1250 cp1251 cp1253 cp1254 cp1255 cp1256 cp1257 cp1258 iso-8859-2 iso-8859-5 \
    iso-8859-7 iso-8859-15 koi8-u macintosh shift_jis euc-jp euc-kr gbk big5";
/// Stands for a run of bytes outside ASCII.
const GAP: u8 = 0x80;
/// Fewer letters and digits around a gap could appear by chance.
const AROUND_GAP_MIN: usize = 4;
/// The same for a single run of ASCII, which may be a word or a year.
const BESIDE_GAP_MIN: usize = 8;

/// `text` after it was written in each code page that has its characters, and read as Windows-1252. That reading loses no byte.
pub(super) fn forms(text: &str) -> Vec<String> {
    let form = |label: &str| {
        let (bytes, _, lacks_characters) = Encoding::for_label(label.as_bytes())?.encode(text);
        (!lacks_characters).then(|| WINDOWS_1252.decode_without_bom_handling(&bytes).0.into_owned())
    };
    LABELS.split(' ').filter_map(form).collect()
}

/// Whether `output` has one of the `secrets`, with other bytes for its characters outside ASCII.
pub(super) fn shows_any(output: &[u8], secrets: &[String]) -> bool {
    let foreign = secrets.iter().filter(|secret| !secret.is_ascii());
    let mut outlines: Vec<Vec<u8>> =
        foreign.map(|secret| outline(secret.as_bytes())).filter(|secret| is_telling(secret)).collect();
    if outlines.is_empty() || output.is_ascii() {
        return false;
    }

    outlines.sort_unstable();
    outlines.dedup();
    let output = outline(output);
    outlines.iter().any(|secret| output.windows(secret.len()).any(|part| part == secret.as_slice()))
}

/// `bytes` with one gap for each run outside ASCII.
fn outline(bytes: &[u8]) -> Vec<u8> {
    let mut outline: Vec<u8> = bytes.iter().map(|byte| GAP.min(*byte)).collect();
    outline.dedup_by(|one, other| *one == GAP && *other == GAP);
    outline
}

fn is_telling(outline: &[u8]) -> bool {
    let runs = outline.split(|byte| *byte == GAP).filter(|run| run.iter().any(u8::is_ascii_alphanumeric)).count();
    let needed = if runs > 1 { AROUND_GAP_MIN } else { BESIDE_GAP_MIN };
    outline.iter().filter(|byte| byte.is_ascii_alphanumeric()).count() >= needed
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_label_names_a_code_page() {
        assert_eq!(forms("a").len(), LABELS.split(' ').count());
    }
}
