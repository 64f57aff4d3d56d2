//! HTTP digest access authentication (RFC 7616): turns a server's challenge into an `Authorization` header.
//!
//! Texts have one character per byte, because a server may use any encoding and compares bytes. Names and passwords are
//! sent in UTF-8. Not supported: mutual authentication, and several requests with one nonce.

use std::cmp::Reverse;
use std::fmt::Write;

use aws_lc_rs::digest::{SHA256, SHA512_256, digest};
use data_encoding::HEXLOWER;
use encoding_rs::mem::{decode_latin1, encode_latin1_lossy};
use fleet_workflow::expr::uri::encode;
use fleet_workflow::machine::event::ErrorObject;
use md5::{Digest, Md5};
use reqwest::header::{HeaderMap, HeaderValue, WWW_AUTHENTICATE};

use super::request::Prepared;

/// User name and password.
pub(crate) struct Credentials<'a> {
    /// User name.
    pub(crate) username: &'a str,
    /// Password.
    pub(crate) password: &'a str,
}

/// A hash function, the preferred one last. Old implementations of SHA-512-256 give other values.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Hash {
    Md5,
    Sha512Truncated,
    Sha256,
}

/// The part of a request that its header protects.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Protection {
    /// `qop=auth`: method and address.
    Address,
    /// `qop=auth-int`: also the body.
    Body,
}

/// The challenge of a server.
#[derive(Clone, Debug, PartialEq, Eq)]
struct Challenge {
    realm: String,
    nonce: String,
    opaque: Option<String>,
    /// The algorithm as the server spells it, to be repeated in the header.
    algorithm: Option<String>,
    hash: Hash,
    session: bool,
    /// `None` for servers of RFC 2069.
    protection: Option<Protection>,
    /// Whether only the nonce was wrong.
    is_stale: bool,
    /// Whether the user name is hashed.
    hashes_user: bool,
    /// Whether the server declares UTF-8, and so knows `username*`.
    is_utf8: bool,
}

/// Sixteen random bytes in hexadecimal.
pub(crate) fn client_nonce() -> Result<String, ErrorObject> {
    let mut bytes = [0; 16];
    aws_lc_rs::rand::fill(&mut bytes)
        .map_err(|_| ErrorObject::standard("runtime", 500, "no randomness", "the system gave no random bytes"))?;
    Ok(HEXLOWER.encode(&bytes))
}

/// The header for the preferred supported digest challenge in `headers`, if there is one. If the server has already
/// rejected these credentials (`is_repeated`), only a challenge with a new nonce is accepted.
pub(crate) fn authorize(
    headers: &HeaderMap,
    credentials: &Credentials<'_>,
    prepared: &Prepared,
    client_nonce: &str,
    is_repeated: bool,
) -> Option<HeaderValue> {
    let challenge = preferred(headers)?;
    if is_repeated && !challenge.is_stale {
        return None;
    }
    let text = authorization(&challenge, credentials, prepared, client_nonce);
    let mut value = HeaderValue::from_bytes(&encode_latin1_lossy(&text)).ok()?;
    value.set_sensitive(true);
    Some(value)
}

/// Whether the answer to the challenge in `headers` must cover the body.
pub(crate) fn covers_body(headers: &HeaderMap) -> bool {
    preferred(headers).is_some_and(|challenge| challenge.protection == Some(Protection::Body))
}

fn preferred(headers: &HeaderMap) -> Option<Challenge> {
    let values: Vec<_> =
        headers.get_all(WWW_AUTHENTICATE).iter().map(|value| decode_latin1(value.as_bytes())).collect();
    let found = values.iter().flat_map(|value| challenges(value));
    // The server lists its preferred challenge first.
    found.min_by_key(|challenge| Reverse(challenge.hash))
}

fn authorization(
    challenge: &Challenge,
    credentials: &Credentials<'_>,
    prepared: &Prepared,
    client_nonce: &str,
) -> String {
    let hash = |text: String| challenge.hash.of(&encode_latin1_lossy(&text));
    let Challenge { realm, nonce, .. } = challenge;
    let uri = match prepared.url.query() {
        Some(query) => format!("{}?{query}", prepared.url.path()),
        None => prepared.url.path().to_owned(),
    };
    let (username, password) =
        (decode_latin1(credentials.username.as_bytes()), decode_latin1(credentials.password.as_bytes()));
    let mut secret = hash(format!("{username}:{realm}:{password}"));
    if challenge.session {
        secret = hash(format!("{secret}:{nonce}:{client_nonce}"));
    }
    let mut target = format!("{}:{uri}", prepared.method);
    if challenge.protection == Some(Protection::Body) {
        let body = challenge.hash.of(prepared.body.as_deref().unwrap_or_default());
        let _ = write!(target, ":{body}");
    }
    let target = hash(target);
    let qop = match challenge.protection {
        None => None,
        Some(Protection::Address) => Some("auth"),
        Some(Protection::Body) => Some("auth-int"),
    };
    let response = match qop {
        Some(qop) => hash(format!("{secret}:{nonce}:00000001:{client_nonce}:{qop}:{target}")),
        None => hash(format!("{secret}:{nonce}:{target}")),
    };
    let user = if challenge.hashes_user {
        format!("username=\"{}\", userhash=true", hash(format!("{username}:{realm}")))
    } else if challenge.is_utf8 && !username.is_ascii() {
        // The value of an extended parameter (RFC 8187).
        let mut user = "username*=UTF-8''".to_owned();
        encode(credentials.username, &mut user);
        user
    } else {
        format!("username={}", quoted(&username))
    };
    let (realm, nonce, uri) = (quoted(realm), quoted(nonce), quoted(&uri));
    let mut header = format!("Digest {user}, realm={realm}, nonce={nonce}, uri={uri}, response=\"{response}\"");
    if let Some(algorithm) = &challenge.algorithm {
        let _ = write!(header, ", algorithm={algorithm}");
    }
    if let Some(opaque) = &challenge.opaque {
        let _ = write!(header, ", opaque={}", quoted(opaque));
    }
    if let Some(qop) = qop {
        let _ = write!(header, ", qop={qop}, nc=00000001, cnonce=\"{client_nonce}\"");
    } else if challenge.session {
        let _ = write!(header, ", cnonce=\"{client_nonce}\"");
    }
    header
}

/// The supported digest challenges in one header value.
fn challenges(value: &str) -> Vec<Challenge> {
    let mut found: Vec<Vec<(String, String)>> = Vec::new();
    let mut in_digest = false;
    for part in split_outside_quotes(value) {
        let mut part = part.trim();
        // A challenge begins with its scheme and a space. A parameter has no space before its `=`.
        let name_end = part.find('=').unwrap_or(part.len());
        if let Some(space) = part[..name_end].trim_end().find(' ') {
            in_digest = part[..space].eq_ignore_ascii_case("digest");
            if in_digest {
                found.push(Vec::new());
            }
            part = part[space..].trim_start();
        } else if name_end == part.len() {
            in_digest = false;
        }
        if let (true, Some((name, text)), Some(parameters)) = (in_digest, part.split_once('='), found.last_mut()) {
            parameters.push((name.trim().to_ascii_lowercase(), unquoted(text.trim())));
        }
    }
    found.iter().filter_map(|parameters| challenge(parameters)).collect()
}

fn challenge(parameters: &[(String, String)]) -> Option<Challenge> {
    let get = |name: &str| parameters.iter().find(|(key, _)| key == name).map(|(_, value)| value.clone());
    let is = |name: &str, expected: &str| get(name).is_some_and(|value| value.eq_ignore_ascii_case(expected));
    let algorithm = get("algorithm");
    let word = algorithm.as_deref().unwrap_or("MD5").to_ascii_lowercase();
    let (word, session) = match word.strip_suffix("-sess") {
        Some(word) => (word, true),
        None => (word.as_str(), false),
    };
    let hash = match word {
        "md5" => Hash::Md5,
        "sha-256" => Hash::Sha256,
        "sha-512-256" => Hash::Sha512Truncated,
        _ => return None,
    };
    let protection = match get("qop") {
        None => None,
        Some(qop) => {
            let offers = |word: &str| qop.split(',').any(|one| one.trim().eq_ignore_ascii_case(word));
            let body = offers("auth-int").then_some(Protection::Body);
            Some(if offers("auth") { Protection::Address } else { body? })
        }
    };
    Some(Challenge {
        realm: get("realm")?,
        nonce: get("nonce")?,
        opaque: get("opaque"),
        algorithm,
        hash,
        session,
        protection,
        is_stale: is("stale", "true"),
        hashes_user: is("userhash", "true"),
        is_utf8: is("charset", "utf-8"),
    })
}

/// Splits `text` at commas outside of quotation marks.
fn split_outside_quotes(text: &str) -> Vec<&str> {
    let (mut parts, mut start, mut quoted, mut escaped) = (Vec::new(), 0, false, false);
    for (position, character) in text.char_indices() {
        match character {
            _ if escaped => escaped = false,
            '\\' if quoted => escaped = true,
            '"' => quoted = !quoted,
            ',' if !quoted => {
                parts.push(&text[start..position]);
                start = position + 1;
            }
            _ => {}
        }
    }
    parts.push(&text[start..]);
    parts
}

fn unquoted(text: &str) -> String {
    let Some(inner) = text.strip_prefix('"').and_then(|text| text.strip_suffix('"')) else { return text.to_owned() };
    let mut plain = String::with_capacity(inner.len());
    let mut characters = inner.chars();
    while let Some(character) = characters.next() {
        plain.extend(if character == '\\' { characters.next() } else { Some(character) });
    }
    plain
}

fn quoted(text: &str) -> String {
    format!("\"{}\"", text.replace('\\', "\\\\").replace('"', "\\\""))
}

impl Hash {
    /// The hash of `bytes` in hexadecimal.
    fn of(self, bytes: &[u8]) -> String {
        match self {
            Self::Md5 => HEXLOWER.encode(&Md5::digest(bytes)),
            Self::Sha256 => HEXLOWER.encode(digest(&SHA256, bytes).as_ref()),
            Self::Sha512Truncated => HEXLOWER.encode(digest(&SHA512_256, bytes).as_ref()),
        }
    }
}

#[cfg(test)]
mod tests {
    use bytes::Bytes;
    use reqwest::{Method, Url};

    use super::*;

    /// The example of RFC 7616 §3.9.1.
    const RFC_HEADER: &str = r#"Basic realm="a, b", Digest realm="http-auth@example.org", qop="auth, auth-int", algorithm=SHA-256,
        nonce="7ypf/xlj9XXwfDPEoM4URrv/xwf94BcCAzFZH4GiTo0v", opaque="FQhe/qaU925kfnzjCev0ciny7QMkPqMAFRtzCUYo5tdS",
        Digest realm="http-auth@example.org", qop="auth, auth-int", algorithm=MD5,
        nonce="7ypf/xlj9XXwfDPEoM4URrv/xwf94BcCAzFZH4GiTo0v", opaque="FQhe/qaU925kfnzjCev0ciny7QMkPqMAFRtzCUYo5tdS""#;

    fn get(path: &str) -> Prepared {
        let url = Url::parse("http://api.example.org").unwrap().join(path).unwrap();
        Prepared::new(Method::GET, url, HeaderMap::new(), None)
    }

    /// The header for a challenge.
    fn answer(challenge: &str, username: &str, is_repeated: bool) -> Option<String> {
        let headers =
            HeaderMap::from_iter([(WWW_AUTHENTICATE, HeaderValue::from_bytes(challenge.as_bytes()).unwrap())]);
        let credentials = Credentials { username, password: "Secret, or not?" };
        let nonce = "NTg6RKcb9boFIAS3KrFK9BGeh+iDa/sm6jUMp2wds69v";
        let header = authorize(&headers, &credentials, &get("/doe.json"), nonce, is_repeated)?;
        Some(String::from_utf8(header.as_bytes().to_vec()).unwrap())
    }

    #[test]
    fn examples_of_the_rfc_give_their_responses() {
        let found = challenges(RFC_HEADER);
        assert_eq!(found.len(), 2);
        let credentials = Credentials { username: "Mufasa", password: "Circle of Life" };
        let client_nonce = "f2/wE4q74E6zIJEtWaHKaf5wv/H5QzzpXusqGemxURZJ";
        for (challenge, response) in found.iter().zip([
            "753927fa0e85d155564e2e272a28d1802ca10daf4496794697cf8db5856cb6c1",
            "8ca523f5e9506fed4657c9700eebdbec",
        ]) {
            let header = authorization(challenge, &credentials, &get("/dir/index.html"), client_nonce);
            assert!(header.contains(&format!("response=\"{response}\"")), "{header}");
            assert!(header.contains("qop=auth, nc=00000001") && header.contains("opaque=\"FQhe/"));
        }
    }

    /// The example of RFC 7616 §3.9.2, with the values of erratum 4897.
    #[test]
    fn user_name_is_hashed_on_request() {
        let challenge = r#"Digest realm="api@example.org", qop="auth", algorithm=SHA-512-256, charset=UTF-8, userhash=true,
            nonce="5TsQWLVdgBdmrQ0XsxbDODV+57QdFR34I9HAbC/RVvkK", opaque="HRPCssKJSGjCrkzDg8OhwpzCiGPChXYjwrI2QmXDnsOS""#;
        let header = answer(&challenge.replace('\n', " "), "Jäsøn Doe", false).unwrap();
        let user = "793263caabb707a56211940d90411ea4a575adeccb7e360aeb624ed06ece9b0b";
        let response = "3798d4131c277846293534c3edc11bd8a5e4cdcbff78b05db9d95eeb1cec68a5";
        assert!(header.contains(&format!("username=\"{user}\", userhash=true")), "{header}");
        assert!(header.contains(&format!("response=\"{response}\"")), "{header}");
    }

    #[test]
    fn name_and_realm_keep_their_bytes() {
        let plain = r#"Digest realm="Geschützt", nonce="n""#;
        let header = answer(plain, "Jäsøn", false).unwrap();
        assert!(header.starts_with(r#"Digest username="Jäsøn", realm="Geschützt","#), "{header}");
        let declared = answer(&format!("{plain}, charset=UTF-8"), "Jäsøn", false).unwrap();
        assert!(declared.starts_with("Digest username*=UTF-8''J%C3%A4s%C3%B8n, realm="), "{declared}");
        let latin = HeaderValue::from_bytes(b"Digest realm=\"Gesch\xfctzt\", nonce=\"n\"").unwrap();
        let credentials = Credentials { username: "a", password: "b" };
        let headers = HeaderMap::from_iter([(WWW_AUTHENTICATE, latin)]);
        let header = authorize(&headers, &credentials, &get("/"), "c", false).unwrap();
        assert!(header.as_bytes().windows(11).any(|part| part == b"Gesch\xfctzt\","), "{header:?}");
    }

    #[test]
    fn rejected_credentials_are_repeated_only_for_a_new_nonce() {
        let challenge = r#"Digest realm="r", nonce="n""#;
        assert_eq!(answer(challenge, "a", true), None);
        assert!(answer(&format!("{challenge}, stale=TRUE"), "a", true).is_some());
    }

    #[test]
    fn body_is_protected_if_the_server_requires_it() {
        let challenge = challenges(r#"Digest realm="r", nonce="n", qop="auth-int""#).remove(0);
        let credentials = Credentials { username: "a", password: "b" };
        let header = |body: &'static str| {
            let mut request = get("/");
            request.body = Some(Bytes::from_static(body.as_bytes()));
            authorization(&challenge, &credentials, &request, "c")
        };
        assert!(header("1").contains("qop=auth-int"));
        assert_ne!(header("1"), header("2"));
    }

    #[test]
    fn unsupported_challenges_are_ignored() {
        assert_eq!(challenges(r#"Digest realm="r", nonce="n""#)[0].protection, None);
        assert!(challenges(r#"Digest realm="r", nonce="n", algorithm=SHA-3"#).is_empty());
        assert!(challenges(r#"Digest realm="r", nonce="n", qop="other""#).is_empty());
        assert!(challenges("Negotiate, Bearer realm=\"x\"").is_empty());
        assert!(challenges("Digest").is_empty());
        assert_eq!(challenges(r#"Digest realm="a\"b", nonce=n, algorithm=MD5-sess"#)[0].realm, "a\"b");
    }
}
