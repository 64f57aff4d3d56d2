//! Recognizes a secret in output whose code page is not that of the machine. Pure.

use encoding_rs::{Encoding, WINDOWS_1252};

/// The code pages in which a secret is masked.
const LABELS: &str = "cp866 windows-874 cp1250 cp1251 cp1252 cp1253 cp1254 cp1255 cp1256 cp1257 cp1258 iso-8859-2 \
    iso-8859-5 iso-8859-7 iso-8859-15 koi8-u macintosh shift_jis euc-jp euc-kr gbk big5";
/// The characters from byte 128 on in the code pages 850, 852 and 858, which `encoding_rs` lacks.
const DOS_PAGES: [&str; 3] = [
    "ÇüéâäàåçêëèïîìÄÅÉæÆôöòûùÿÖÜø£Ø×ƒáíóúñÑªº¿®¬½¼¡«»░▒▓│┤ÁÂÀ©╣║╗╝¢¥┐\
     └┴┬├─┼ãÃ╚╔╩╦╠═╬¤ðÐÊËÈıÍÎÏ┘┌█▄¦Ì▀ÓßÔÒõÕµþÞÚÛÙýÝ¯´\u{ad}±‗¾¶§÷¸°¨·¹³²■\u{a0}",
    "ÇüéâäůćçłëŐőîŹÄĆÉĹĺôöĽľŚśÖÜŤťŁ×čáíóúĄąŽžĘę¬źČş«»░▒▓│┤ÁÂĚŞ╣║╗╝Żż┐\
     └┴┬├─┼Ăă╚╔╩╦╠═╬¤đĐĎËďŇÍÎě┘┌█▄ŢŮ▀ÓßÔŃńňŠšŔÚŕŰýÝţ´\u{ad}˝˛ˇ˘§÷¸°¨˙űŘř■\u{a0}",
    "ÇüéâäàåçêëèïîìÄÅÉæÆôöòûùÿÖÜø£Ø×ƒáíóúñÑªº¿®¬½¼¡«»░▒▓│┤ÁÂÀ©╣║╗╝¢¥┐\
     └┴┬├─┼ãÃ╚╔╩╦╠═╬¤ðÐÊËÈ€ÍÎÏ┘┌█▄¦Ì▀ÓßÔÒõÕµþÞÚÛÙýÝ¯´\u{ad}±‗¾¶§÷¸°¨·¹³²■\u{a0}",
];
/// Stands for a run of bytes outside ASCII.
const GAP: u8 = 0x80;
/// Fewer letters and digits around a gap could appear by chance.
const AROUND_GAP_MIN: usize = 4;
/// The same for a single run of ASCII, which may be a word or a year.
const BESIDE_GAP_MIN: usize = 8;

/// `text` after it was written in each code page, and read in that one or as Windows-1252, which loses no byte.
pub(super) fn forms(text: &str) -> Vec<String> {
    let read = |bytes: &[u8]| WINDOWS_1252.decode_without_bom_handling(bytes).0.into_owned();

    let mut forms = vec![with_python_escapes(text, |_| false)];
    for encoding in LABELS.split(' ').filter_map(|label| Encoding::for_label(label.as_bytes())) {
        let escaped = with_python_escapes(text, |sign| !encoding.encode(&sign.to_string()).2);
        forms.push(read(&encoding.encode(&escaped).0));
        forms.push(escaped);
    }

    for page in DOS_PAGES {
        let escaped = with_python_escapes(text, |sign| page.contains(sign));
        let written = [in_dos_page(text, page), in_dos_page(&escaped, page)];
        // A form such as `Pass?` could be ordinary text.
        forms.extend(written.iter().filter(|bytes| !bytes.is_ascii()).map(|bytes| read(bytes.as_slice())));
        forms.push(escaped);
    }

    forms.sort_unstable();
    forms.dedup();
    forms
}

/// `text` as Python writes it to standard error, with escapes for the characters that the code page lacks.
fn with_python_escapes(text: &str, is_in_page: impl Fn(char) -> bool) -> String {
    let written = |sign: char| match u32::from(sign) {
        _ if sign.is_ascii() || is_in_page(sign) => sign.to_string(),
        code @ ..=0xFF => format!("\\x{code:02x}"),
        code @ 0x100..=0xFFFF => format!("\\u{code:04x}"),
        code => format!("\\U{code:08x}"),
    };
    text.chars().map(written).collect()
}

/// The bytes of `text` in one of the [`DOS_PAGES`], with `?` for a missing character.
fn in_dos_page(text: &str, page: &str) -> Vec<u8> {
    let byte_of = |sign: char| match u8::try_from(sign) {
        Ok(byte) if byte.is_ascii() => byte,
        _ => page.chars().zip(0x80..=u8::MAX).find(|(own, _)| *own == sign).map_or(b'?', |(_, byte)| byte),
    };
    text.chars().map(byte_of).collect()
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

/// Whether `secret` depends on the code page, and has too little ASCII for [`shows_any`].
pub(super) fn is_unrecognizable(secret: &str) -> bool {
    !secret.is_ascii() && !is_telling(&outline(secret.as_bytes()))
}

/// Whether `output` is not UTF-8, apart from a character that was cut at either end.
pub(super) fn is_in_code_page(output: &[u8]) -> bool {
    let cut_count = output.iter().take(3).take_while(|byte| matches!(**byte, 0x80..=0xBF)).count();
    std::str::from_utf8(&output[cut_count..]).is_err_and(|error| error.error_len().is_some())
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
        assert!(LABELS.split(' ').all(|label| Encoding::for_label(label.as_bytes()).is_some()));
        assert_eq!(DOS_PAGES.map(|page| page.chars().count()), [128; 3]);
    }
}
