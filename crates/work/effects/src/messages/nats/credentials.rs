//! NATS credentials with a key: the server sends a random text, and the client signs it. The key never leaves the
//! client.
//!
//! A seed (`SU…`) identifies a user by the public key. The content of a `.creds` file has a token (JWT) in addition.

use aws_lc_rs::signature::{Ed25519KeyPair, KeyPair};
use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use serde_json::{Map, Value};

/// Begins each part of a `.creds` file.
const CREDENTIALS_MARK: &str = "-----BEGIN ";
/// RFC 4648, without padding.
const ALPHABET: &[u8; 32] = b"ABCDEFGHIJKLMNOPQRSTUVWXYZ234567";
/// The first byte of a user's public key: `U` in text.
const USER: u8 = 20 << 3;
/// The first two bytes of a user's seed: `SU` in text.
const USER_SEED: [u8; 2] = [18 << 3 | USER >> 5, (USER & 31) << 3];
/// Length of a seed without its first two bytes and its checksum, bytes.
const KEY_BYTES: usize = 32;
/// Length of a seed as text.
const SEED_CHARACTERS: usize = 58;
/// Most wrong, missing or additional characters of a text that still counts as a seed with typing errors.
const TYPING_ERRORS_MAX: usize = 4;

/// The fields of the connection request that prove the identity in `token`. `None` if it has no key: then it is a
/// token that the server compares.
///
/// # Errors
/// If the token contains a key that is not valid. It must not be sent, because a key never leaves the client.
pub(super) fn prove(token: &str, nonce: &str) -> Result<Option<Map<String, Value>>, &'static str> {
    let Some(key) = token.split_ascii_whitespace().find_map(read_seed) else {
        return match token.contains(CREDENTIALS_MARK) || token.split_ascii_whitespace().any(resembles_seed) {
            true => Err("the user's seed (`SU…`) in the bearer token is not valid: copy it again"),
            false => Ok(None),
        };
    };
    let jwt = token.split_ascii_whitespace().find(|word| word.starts_with("eyJ"));
    let signature = URL_SAFE_NO_PAD.encode(key.sign(nonce.as_bytes()));
    let identity = match jwt {
        Some(jwt) => ("jwt", jwt.to_owned()),
        None => ("nkey", write_public_key(key.public_key().as_ref())),
    };
    let fields = [identity, ("sig", signature)];
    Ok(Some(fields.into_iter().map(|(name, value)| (name.to_owned(), Value::from(value))).collect()))
}

/// Whether a word is probably a seed with typing errors. Other tokens of this length have more characters outside the
/// alphabet.
fn resembles_seed(word: &str) -> bool {
    let others = word.bytes().filter(|byte| !ALPHABET.contains(byte)).count();
    word.starts_with("SU") && word.len().abs_diff(SEED_CHARACTERS) <= TYPING_ERRORS_MAX && others <= TYPING_ERRORS_MAX
}

fn read_seed(word: &str) -> Option<Ed25519KeyPair> {
    let bytes = decode(word)?;
    let (content, checksum) = bytes.split_last_chunk::<2>()?;
    let key = content.strip_prefix(&USER_SEED)?;
    let is_valid = key.len() == KEY_BYTES && crc(content).to_le_bytes() == *checksum;
    Ed25519KeyPair::from_seed_unchecked(key).ok().filter(|_| is_valid)
}

fn write_public_key(key: &[u8]) -> String {
    let mut bytes = vec![USER];
    bytes.extend_from_slice(key);
    bytes.extend(crc(&bytes).to_le_bytes());
    encode(&bytes)
}

/// Base32.
fn encode(bytes: &[u8]) -> String {
    let bits = bytes.len() * 8;
    let bit = |at: usize| bytes.get(at / 8).map_or(0, |byte| byte >> (7 - at % 8) & 1);
    let letter = |start: usize| (start..start + 5).fold(0, |value, at| value << 1 | bit(at));
    (0..bits).step_by(5).map(|start| char::from(ALPHABET[usize::from(letter(start))])).collect()
}

/// Base32. `None` if a character is not valid.
fn decode(text: &str) -> Option<Vec<u8>> {
    let (mut bytes, mut value, mut bits) = (Vec::new(), 0_u32, 0);
    for character in text.bytes() {
        let position = ALPHABET.iter().position(|letter| *letter == character)?;
        value = value << 5 | position as u32;
        bits += 5;
        if bits >= 8 {
            bits -= 8;
            bytes.push((value >> bits) as u8);
            value &= (1 << bits) - 1;
        }
    }
    Some(bytes)
}

/// CRC-16/XMODEM.
fn crc(bytes: &[u8]) -> u16 {
    bytes.iter().fold(0, |crc, byte| {
        let crc = crc ^ u16::from(*byte) << 8;
        (0..8).fold(crc, |crc: u16, _| if crc & 0x8000 == 0 { crc << 1 } else { crc << 1 ^ 0x1021 })
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    const SEED: &str = "SUALPAGFKELNEGROXTTJXZREU3ZLJTFSM7JRQRZKQYHPSSTPX634NUYKA4";

    #[test]
    fn seed_with_a_typing_error_is_refused_without_showing_it() {
        assert!(prove(SEED, "nonce").is_ok_and(|proof| proof.is_some_and(|fields| fields.contains_key("nkey"))));
        let file = |seed: &str| format!("-----BEGIN USER NKEY SEED-----\n{seed}\n------END USER NKEY SEED------\n");
        for wrong in [SEED.replace("FKEL", "FKE1"), SEED.replace("FKEL", "FKEM"), SEED.replace("FKEL", ""), file("SUA")]
        {
            let why = prove(&wrong, "nonce").expect_err("it is not valid");
            assert!(why.contains("not valid") && !why.contains("SUALP"), "{why}");
        }
    }

    #[test]
    fn other_tokens_are_compared_by_the_server() {
        let random = "SUq7Rk0vXz3mB9tLw1cYh5pNf8eJd2gAaUiOoSs6QnTrVbKxWyZlMjHGEC";
        assert_eq!(random.len(), SEED_CHARACTERS);
        for token in ["", "s3cr3t", "SUPERSECRET", "eyJ0.e30.x", random] {
            assert_eq!(prove(token, "nonce"), Ok(None), "{token}");
        }
    }
}
