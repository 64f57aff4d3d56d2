//! Recognizes a secret that a console has wrapped over lines, or that a table has split or shortened.
//!
//! White space in a secret is ignored. Other columns can stand between its parts, so the search follows it from word to word
//! and from line to line. A long secret is also searched in pieces, which finds it without its beginning.

use std::collections::HashSet;

/// A shorter text could appear by chance, except as whole words.
const PIECE_BYTES: usize = 8;
/// A single piece may be a word such as `Password`.
const PIECES_MIN: usize = 2;
/// A shorter beginning of a secret could be a word by chance, such as the number of a row.
const BEGINNING_BYTES_MIN: usize = 3;
/// What PowerShell 7 and Windows PowerShell put at the end of a shortened cell.
const ELLIPSES: [&str; 2] = ["…", "..."];
/// Longer secrets are only searched in pieces. This bounds the work for each word.
const FOLLOWED_BYTES_MAX: usize = 128;

/// Whether `output` shows one of the `secrets` split or shortened.
pub(super) fn shows_any(output: &[u8], secrets: &[String]) -> bool {
    let secrets: Vec<Vec<u8>> = secrets.iter().map(|secret| packed(secret.as_bytes())).collect();
    let mut followed = secrets.iter().filter(|secret| (1..=FOLLOWED_BYTES_MAX).contains(&secret.len()));
    followed.any(|secret| shows_in_parts(output, secret)) || shows_pieces(output, &secrets)
}

/// Whether words of successive lines spell `secret` to its end, or at least half of it up to an ellipsis.
fn shows_in_parts(output: &[u8], secret: &[u8]) -> bool {
    let may_be_inside_word = secret.len() >= PIECE_BYTES;
    let telling_bytes = secret.len().div_ceil(2).max(BEGINNING_BYTES_MIN);

    // The lengths of those beginnings of the secret that the line above has reached.
    let mut above: Vec<usize> = Vec::new();
    for line in output.split(|byte| *byte == b'\n').filter(|line| !line.trim_ascii().is_empty()) {
        let mut in_line = Vec::new();
        let mut before_word = Vec::new();
        for word in line.split(u8::is_ascii_whitespace).filter(|word| !word.is_empty()) {
            let shortened = ELLIPSES.iter().find_map(|ellipsis| word.strip_suffix(ellipsis.as_bytes()));
            let starts =
                0..if may_be_inside_word { word.len() } else { usize::from(word.len() >= BEGINNING_BYTES_MIN) };
            let beginnings = starts.filter(|start| word[*start] == secret[0]).map(|start| (0, start));
            let continuations = above.iter().chain(&before_word).map(|spelled| (*spelled, 0));

            let mut reached = Vec::new();
            for (spelled, start) in beginnings.chain(continuations) {
                let rest = &secret[spelled..];
                let part = &word[start..];
                let is_telling = |kept: &[u8]| rest.starts_with(kept) && spelled + kept.len() >= telling_bytes;
                let is_complete = if may_be_inside_word { part.starts_with(rest) } else { part == rest };
                if is_complete || shortened.and_then(|kept| kept.get(start..)).is_some_and(is_telling) {
                    return true;
                }
                if rest.starts_with(part) && !reached.contains(&(spelled + part.len())) {
                    reached.push(spelled + part.len());
                }
            }
            in_line.extend_from_slice(&reached);
            before_word = reached;
        }
        in_line.sort_unstable();
        in_line.dedup();
        above = in_line;
    }
    false
}

/// Whether `output` has at least half of the pieces of one of the `secrets`.
fn shows_pieces(output: &[u8], secrets: &[Vec<u8>]) -> bool {
    let wanted: HashSet<&[u8]> = secrets.iter().flat_map(|secret| pieces_of(secret)).collect();
    if wanted.is_empty() {
        return false;
    }

    let output = packed(output);
    let found: HashSet<&[u8]> = output.windows(PIECE_BYTES).filter(|piece| wanted.contains(piece)).collect();
    secrets.iter().any(|secret| {
        let pieces = pieces_of(secret).filter(|piece| found.contains(piece)).count();
        pieces >= PIECES_MIN && pieces * 2 >= secret.len() / PIECE_BYTES
    })
}

fn pieces_of(secret: &[u8]) -> impl Iterator<Item = &[u8]> {
    secret.as_chunks::<PIECE_BYTES>().0.iter().map(|piece| piece.as_slice())
}

fn packed(text: &[u8]) -> Vec<u8> {
    text.iter().copied().filter(|byte| !byte.is_ascii_whitespace()).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn table_does_not_hide_a_secret() {
        let secrets = ["violet anchor marble Quartz77 lantern", "Password12"].map(str::to_owned);
        for output in ["violet anchor marble   bob\r\nQuartz77 lantern", "violet anchor marble Qu…", "Passw\n  ord12"]
        {
            assert!(shows_any(output.as_bytes(), &secrets), "{output}");
        }
        for output in ["", "Password: ***", "a violet anchor"] {
            assert!(!shows_any(output.as_bytes(), &secrets), "{output}");
        }
    }

    #[test]
    fn table_does_not_hide_a_short_password() {
        let secrets = ["Winter2026!x", "481516"].map(str::to_owned);
        let showing = [
            "bob Winter202…",
            "bob Winter2... yes",
            "user=bob;password=Winter20…",
            "bob Winter2 yes\r\n    026!x",
            "bob Wint first\n    er20 second\n    26!x",
            "password=Winter2 yes\n026!x;user=bob",
            "Winter2\r\n\r\n026!x",
            "4815 bob\n16",
            "bob 4815…",
        ];
        for output in showing {
            assert!(shows_any(output.as_bytes(), &secrets), "{output}");
        }
        for output in ["Winter is here", "Win...", "Winter2\nmore\n026!x", "94815 bob\n160", "…"] {
            assert!(!shows_any(output.as_bytes(), &secrets), "{output}");
        }
    }
}
