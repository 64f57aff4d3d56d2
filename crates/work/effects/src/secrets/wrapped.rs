//! Recognizes a secret that a console has wrapped over lines, or that a table has split or shortened.
//!
//! White space is ignored. Other columns can stand between the parts of a secret, so a long one is searched in pieces.

use std::collections::HashSet;

/// A shorter text could appear by chance.
const PIECE_BYTES: usize = 8;
/// A single piece may be a word such as `Password`.
const PIECES_MIN: usize = 2;

/// Whether `output` has one of the `secrets`, or at least half of its pieces.
pub(super) fn shows_any(output: &[u8], secrets: &[String]) -> bool {
    let secrets: Vec<Vec<u8>> = secrets.iter().map(|secret| packed(secret.as_bytes())).collect();
    let wanted: HashSet<&[u8]> = secrets.iter().flat_map(|secret| secret.chunks_exact(PIECE_BYTES)).collect();
    if wanted.is_empty() {
        return false;
    }

    let output = packed(output);
    let found: HashSet<&[u8]> = output.windows(PIECE_BYTES).filter(|piece| wanted.contains(piece)).collect();
    secrets.iter().any(|secret| match secret.chunks_exact(PIECE_BYTES).filter(|piece| found.contains(piece)).count() {
        0 => false,
        1..PIECES_MIN => output.windows(secret.len()).any(|part| part == secret.as_slice()),
        pieces => pieces * 2 >= secret.len() / PIECE_BYTES,
    })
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
}
