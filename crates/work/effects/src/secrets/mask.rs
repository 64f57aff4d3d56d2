//! Removes secrets from results. It finds a secret only in its original form, escaped for JSON, CSV, SQL, XML or a URL, or
//! with its lines joined or apart, also in the code pages that output may have. In an error, case does not matter.
//!
//! Data may contain the same text as a secret. So a task whose result was changed gets a notice.

use std::borrow::Cow;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use fleet_core::limits::LOG_TAIL_BYTES_MAX;
use fleet_effect_api::EffectReport;
use fleet_text::{Encoding, Transcoder};
use fleet_workflow::expr::uri;
use fleet_workflow::machine::event::{Outcome, ProcessWarning};
use reqwest::Url;
use serde_json::Value;

use super::{code_pages, wrapped};
use crate::{output_text, platform};

/// A shorter secret stays in the keys of a result. It may be a word such as `orders`, and expressions need the keys.
const IN_KEYS_BYTES_MIN: usize = 16;
/// Shorter secrets are not masked: they would match too much other text.
const MASKED_BYTES_MIN: usize = 4;
/// A misread secret that keeps fewer characters is not masked: it would match other damaged text.
const LEGIBLE_CHARACTERS_MIN: usize = 3;
/// Shorter lines of a secret are not masked on their own: they are often names or punctuation.
const LINE_BYTES_MIN: usize = 16;
/// Most lines of a secret that are masked on their own. Each one is searched in all output.
const LINES_MAX: usize = 128;
/// The characters besides letters and digits that the encoders of JavaScript, Python, PHP, Java and .NET leave in an address.
const KEPT_IN_URLS: [&str; 7] = ["-_.~", "-_.~!*'()", "-_.~!*'();,/?:@&=+$#", "-_.~/", "-_.", "-_.*", "-_.!*()"];
/// Replaces a secret in a result.
pub(super) const MASKED: &str = "***";
/// The last line of standard error of a task in which a secret was replaced.
const NOTICE: &str = "[Fleet replaced a secret with *** in the result or output of this task]\n";

const SHOWN_WARNING: &str = "warning: this output seems to show a wrapped, shortened or garbled secret; stop printing it, and change the secret\n";
const UNCHECKED_WARNING: &str =
    "warning: this output is not UTF-8, so masking may miss a secret outside ASCII; make the program write UTF-8\n";

/// Appends `line` to the standard error of a task.
fn add_line(report: &mut EffectReport, line: &str) {
    let is_in_line = report.stderr.last().is_some_and(|byte| *byte != b'\n');
    let notice = if is_in_line { format!("\n{line}") } else { line.to_owned() };
    report.stderr.extend_from_slice(notice.as_bytes());

    let tail = &mut report.stderr_tail;
    tail.push_str(&notice);
    let excess = tail.len().saturating_sub(LOG_TAIL_BYTES_MAX);
    let cut = (excess..tail.len()).find(|position| tail.is_char_boundary(*position)).unwrap_or(excess);
    tail.drain(..cut);
}

/// A text of several lines as programs print it: with other line breaks, in one line as by `echo $KEY`, and line by line.
fn line_forms(text: &str) -> Vec<String> {
    let lines: Vec<&str> = text.lines().collect();
    let joined = text.split_ascii_whitespace().collect::<Vec<_>>().join(" ");
    // A shell does not split words at a carriage return.
    let words: Vec<&str> = text.split([' ', '\t', '\n']).filter(|word| !word.is_empty()).collect();
    let mut forms = vec![joined, words.join(" "), lines.join("\n"), lines.join("\r\n")];
    // The first and the last line of all keys in PEM are the same.
    let is_telling = |line: &&str| line.len() >= LINE_BYTES_MIN && !line.starts_with("-----");
    forms.extend(lines.iter().map(|line| line.trim()).filter(is_telling).take(LINES_MAX).map(str::to_owned));
    forms
}

/// `text` as a value of a URI template, in a query, in a form and in a path. Each encodes other characters.
fn url_forms(text: &str) -> Vec<String> {
    let mut forms = vec![String::new()];
    uri::encode(text, &mut forms[0]);
    if forms[0] != text
        && let Ok(mut url) = Url::parse("http://host")
    {
        url.set_query(Some(text));
        forms.extend(url.query().map(str::to_owned));
        url.query_pairs_mut().clear().append_key_only(text);
        forms.extend(url.query().map(str::to_owned));
        url.set_path(text);
        forms.push(url.path().trim_start_matches('/').to_owned());
    }

    for kept in KEPT_IN_URLS {
        let encoded = |byte: u8| match byte.is_ascii_alphanumeric() || kept.as_bytes().contains(&byte) {
            true => [char::from(byte).to_string(), char::from(byte).to_string()],
            false => [format!("%{byte:02X}"), format!("%{byte:02x}")],
        };
        for case in 0..2 {
            let form: String = text.bytes().map(|byte| encoded(byte)[case].clone()).collect();
            forms.extend([form.replace("%20", "+"), form]);
        }
    }
    forms
}

/// `text` inside a string of JSON, as different libraries write it, and as Python's `repr` does.
fn escaped_forms(text: &str) -> Vec<String> {
    let escaped = |text: &str| {
        let json = Value::from(text).to_string();
        json[1..json.len() - 1].to_owned()
    };
    let plain = escaped(text);
    let with_codes = |is_coded: &dyn Fn(u16) -> bool, is_upper: bool| -> String {
        let unit = |unit: u16| match (is_coded(unit), is_upper) {
            (false, _) => char::from(unit.to_le_bytes()[0]).to_string(),
            (true, false) => format!("\\u{unit:04x}"),
            (true, true) => format!("\\u{unit:04X}"),
        };
        plain.encode_utf16().map(unit).collect()
    };

    let mut forms = vec![
        with_codes(&|unit| unit > 0x7E, false),
        // .NET also escapes the characters of HTML, and so does Go.
        with_codes(&|unit| unit > 0x7E || b"<>&'+".contains(&unit.to_le_bytes()[0]), true),
        plain.replace('<', "\\u003c").replace('>', "\\u003e").replace('&', "\\u0026"),
        text.replace('\\', "\\\\").replace('\'', "\\'"),
        // A response may quote the JSON of its request.
        escaped(&plain),
        plain,
    ];
    // PHP also escapes slashes.
    forms.extend([&forms[0], &forms[5]].map(|form| form.replace('/', "\\/")));
    forms
}

/// `text` with doubled quotes, as in CSV and SQL, as a shell traces it, and with the escapes of XML and HTML.
fn quoted_forms(text: &str) -> Vec<String> {
    let in_attribute = text.replace('&', "&amp;").replace('<', "&lt;");
    let in_element = in_attribute.replace('>', "&gt;");
    let mut forms = vec![
        text.replace('"', "\"\""),
        text.replace('\'', "''"),
        text.replace('\'', r"'\''"),
        in_attribute.replace('"', "&quot;"),
    ];
    for quote in ["\"", "&quot;", "&#34;"] {
        let apostrophes = ["'", "&apos;", "&#39;", "&#x27;"];
        forms.extend(apostrophes.map(|apostrophe| in_element.replace('"', quote).replace('\'', apostrophe)));
    }
    forms
}

/// `text` after it was written in one encoding and read in another.
fn misread_forms(text: &str) -> Vec<String> {
    if text.is_ascii() {
        return Vec::new();
    }

    let mut forms = Vec::new();
    for form in code_pages::forms(text).into_iter().chain([text.to_owned()]) {
        forms.extend(platform::misreadings(&form));
        forms.extend(output_text::legacy_bytes(&form).map(|bytes| String::from_utf8_lossy(&bytes).into_owned()));
        forms.push(form);
    }

    let is_legible = |sign: &char| !['?', ' ', char::REPLACEMENT_CHARACTER].contains(sign);
    forms.retain(|form| {
        form.len() >= MASKED_BYTES_MIN && form.chars().filter(is_legible).count() >= LEGIBLE_CHARACTERS_MIN
    });
    forms
}

/// Removes secrets from results. Apply it before a result is cut or encoded, because that could hide a secret from it.
#[derive(Clone, Default)]
pub(crate) struct Mask {
    /// The longest first.
    pub(super) texts: Vec<String>,
    /// What a conversion of output has made of them, in UTF-8. It may lack a character at each end, so it gets no other encoding:
    /// that would mask a part of a secret, in ordinary words too.
    garbled: Vec<Vec<u8>>,
    /// Whether a secret would not be noticed in an unknown code page.
    has_unrecognizable: bool,
    /// Whether it has replaced a secret. Clones share it.
    has_replaced: Arc<AtomicBool>,
}

impl Mask {
    /// A mask for all parts of these secrets, in all forms in which effects send them.
    pub(crate) fn of<'a>(secrets: impl Iterator<Item = &'a Value>) -> Self {
        let mut texts = Vec::new();
        let mut left: Vec<&Value> = secrets.collect();
        while let Some(value) = left.pop() {
            match value {
                Value::String(text) => {
                    texts.push(text.clone());
                    texts.extend(escaped_forms(text));
                    texts.extend(url_forms(text));
                    texts.extend(quoted_forms(text));
                    texts.extend(line_forms(text));
                }
                Value::Number(number) => texts.push(number.to_string()),
                Value::Array(items) => left.extend(items),
                Value::Object(members) => left.extend(members.values()),
                _ => {}
            }
        }
        texts.retain(|text| text.len() >= MASKED_BYTES_MIN);
        texts.sort_unstable();
        texts.dedup();
        let has_unrecognizable = texts.iter().any(|text| code_pages::is_unrecognizable(text));
        let misread: Vec<String> = texts.iter().flat_map(|text| misread_forms(text)).collect();
        texts.extend(misread);

        let mut mask = Self::default();
        mask.extend(&Self { texts, has_unrecognizable, ..Self::default() });
        mask
    }

    /// Adds the secrets of `other`.
    pub(crate) fn extend(&mut self, other: &Self) {
        self.texts.extend_from_slice(&other.texts);
        self.has_unrecognizable |= other.has_unrecognizable;
        // The longest first, because one secret may contain another.
        self.texts.sort_by(|one, other| other.len().cmp(&one.len()).then_with(|| one.cmp(other)));
        self.texts.dedup();
    }

    /// The same mask for output that may be converted from UTF-16 because of its mark, or from a `stated` encoding. A program
    /// may have printed a secret in another one, and the garbled text would still tell it.
    pub(crate) fn for_converted(&self, stated: Option<Encoding>) -> Self {
        let mut garbled = Vec::new();
        for encoding in stated.into_iter().chain([Encoding::UTF_16LE]) {
            // A unit of UTF-16 may begin at the second byte of the secret.
            let starts = if encoding.is_utf16() { 0..2 } else { 0..1 };
            for bytes in self.encoded().filter(|bytes| !encoding.is_utf16() || !bytes.contains(&0)) {
                let read = |start: usize| Transcoder::new(Some(encoding)).push(&bytes[start..], false);
                garbled.extend(starts.clone().map(read).filter(|text| std::str::from_utf8(text).is_ok()));
            }
        }
        garbled.retain(|text| text.len() >= MASKED_BYTES_MIN);
        garbled.sort_by(|one, other| other.len().cmp(&one.len()).then_with(|| one.cmp(other)));
        garbled.dedup();
        Self { garbled, ..self.clone() }
    }

    /// The same mask, whose replacements count as those of `other`.
    pub(crate) fn reporting_to(self, other: &Self) -> Self {
        Self { has_replaced: Arc::clone(&other.has_replaced), ..self }
    }

    /// Records that a secret was replaced.
    pub(crate) fn note_replacement(&self) {
        self.has_replaced.store(true, Ordering::Relaxed);
    }

    /// Whether a secret was replaced since the last call.
    pub(crate) fn take_replacement(&self) -> bool {
        self.has_replaced.swap(false, Ordering::Relaxed)
    }

    /// Adds the notice to `report` if a secret was replaced, and a warning if later tasks get the changed text.
    /// It also warns of a secret that the output shows in an unknown code page.
    pub(crate) fn add_notice(&self, report: &mut EffectReport) {
        self.warn_of_shown(report, code_pages::shows_any);
        if self.has_unrecognizable
            && [&report.stdout, &report.stderr].iter().any(|output| code_pages::is_in_code_page(output))
        {
            self.warn_of_code_page(report);
        }
        if !self.take_replacement() {
            return;
        }

        add_line(report, NOTICE);
        if matches!(&report.outcome, Ok(Outcome::Ok(result)) if result.to_string().contains(MASKED)) {
            report.warnings.push(ProcessWarning::MaskedResult);
        }
    }

    /// Warns if the masked output in `report` still has a secret that was wrapped or shortened. It is too late to remove
    /// that, because the live log has shown it.
    pub(crate) fn warn_of_wrapped(&self, report: &mut EffectReport) {
        self.warn_of_shown(report, wrapped::shows_any);
    }

    /// Warns if a secret could be unnoticed in the output of `report`, which the program did not write as UTF-8.
    fn warn_of_code_page(&self, report: &mut EffectReport) {
        let has_warned = [SHOWN_WARNING, UNCHECKED_WARNING].into_iter().any(|line| report.stderr_tail.ends_with(line));
        if has_warned || !self.has_unrecognizable {
            return;
        }

        add_line(report, UNCHECKED_WARNING);
        if matches!(report.outcome, Ok(Outcome::Ok(_))) {
            report.warnings.push(ProcessWarning::UncheckedOutput);
        }
    }

    fn warn_of_shown(&self, report: &mut EffectReport, shows_any: fn(&[u8], &[String]) -> bool) {
        let has_warned = report.stderr_tail.ends_with(SHOWN_WARNING);
        if has_warned || ![&report.stdout, &report.stderr].iter().any(|output| shows_any(output, &self.texts)) {
            return;
        }

        add_line(report, SHOWN_WARNING);
        if matches!(report.outcome, Ok(Outcome::Ok(_))) {
            report.warnings.push(ProcessWarning::ShownSecret);
        }
    }

    /// The most bytes that a secret has in any encoding.
    pub(crate) fn longest(&self) -> usize {
        let longest_garbled = self.garbled.first().map_or(0, Vec::len);
        self.texts.first().map_or(0, |text| 2 * text.len()).max(longest_garbled)
    }

    /// Removes the secrets from an outcome.
    pub(crate) fn outcome(&self, outcome: &mut Outcome) {
        match outcome {
            Outcome::Ok(value) => self.value(value, IN_KEYS_BYTES_MIN),
            Outcome::Err(error) => {
                [&mut error.title, &mut error.detail]
                    .into_iter()
                    .flatten()
                    .for_each(|text| self.text_in_any_case(text));
                if let Some(content) = error.response.as_mut().and_then(|response| response.content.as_mut()) {
                    self.value(content, 0);
                }
                if let Some(exception) = &mut error.exception {
                    self.text_in_any_case(&mut exception.message);
                    self.value(&mut exception.data, 0);
                }
            }
        }
    }

    /// Masks `value`, and in the keys of its objects the secrets with at least `in_keys_min` bytes.
    fn value(&self, value: &mut Value, in_keys_min: usize) {
        if self.texts.is_empty() {
            return;
        }

        match value {
            Value::String(text) => self.text(text),
            Value::Number(number) if self.texts.contains(&number.to_string()) => {
                self.note_replacement();
                *value = Value::from(MASKED);
            }
            Value::Array(items) => items.iter_mut().for_each(|item| self.value(item, in_keys_min)),
            Value::Object(members) => {
                for (mut name, mut member) in std::mem::take(members) {
                    self.replace(&mut name, in_keys_min);
                    self.value(&mut member, in_keys_min);
                    while members.contains_key(&name) {
                        name.push('*');
                    }
                    members.insert(name, member);
                }
            }
            _ => {}
        }
    }

    /// Removes the secrets from a text.
    pub(crate) fn text(&self, text: &mut String) {
        self.replace(text, 0);
    }

    /// The same for a message, in which programs quote arguments in lower or upper case.
    fn text_in_any_case(&self, text: &mut String) {
        self.text(text);
        for form in self.texts.iter().flat_map(|secret| [secret.to_lowercase(), secret.to_uppercase()]) {
            // Changing the case of ASCII letters moves no character.
            let folded = text.to_ascii_lowercase();
            let starts: Vec<usize> = folded.match_indices(&form.to_ascii_lowercase()).map(|(start, _)| start).collect();
            for start in starts.into_iter().rev() {
                self.note_replacement();
                text.replace_range(start..start + form.len(), MASKED);
            }
        }
    }

    fn replace(&self, text: &mut String, bytes_min: usize) {
        for secret in self.texts.iter().filter(|secret| secret.len() >= bytes_min) {
            if text.contains(secret.as_str()) {
                self.note_replacement();
                *text = text.replace(secret.as_str(), MASKED);
            }
        }
    }

    /// The secrets in both encodings that `output_text` reads, and in UTF-16, which a log shows legibly too. Each comes before those that it contains.
    pub(super) fn encoded(&self) -> impl Iterator<Item = Cow<'_, [u8]>> {
        let forms = self.texts.iter().flat_map(|text| {
            let legacy = output_text::legacy_bytes(text).filter(|bytes| bytes.len() >= MASKED_BYTES_MIN);
            let wide = Encoding::UTF_16LE.encode(text).map(|mut bytes| {
                // Without its last zero, Latin text is found in both byte orders.
                bytes.pop_if(|byte| *byte == 0);
                bytes
            });
            [Some(Cow::Borrowed(text.as_bytes())), legacy.map(Cow::Owned), wide.map(Cow::Owned)].into_iter().flatten()
        });
        let mut forms: Vec<_> = forms.chain(self.garbled.iter().map(|text| Cow::Borrowed(text.as_slice()))).collect();
        forms.sort_by_key(|form| std::cmp::Reverse(form.len()));
        forms.into_iter()
    }

    /// Removes the secrets from bytes, which may be binary.
    pub(crate) fn bytes(&self, bytes: &mut Vec<u8>) {
        for secret in self.encoded() {
            let secret: &[u8] = &secret;
            let mut masked = Vec::new();
            let mut rest = bytes.as_slice();
            while let Some(start) = rest.windows(secret.len()).position(|part| part == secret) {
                masked.extend_from_slice(&rest[..start]);
                masked.extend_from_slice(MASKED.as_bytes());
                rest = &rest[start + secret.len()..];
            }
            if !masked.is_empty() {
                self.note_replacement();
                masked.extend_from_slice(rest);
                *bytes = masked;
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn secret_that_a_console_has_wrapped_gets_a_warning() {
        let mask = Mask::of([Value::from("correct horse"), Value::from("1234")].iter());
        for (output, warning) in [("Key : correct ho\r\n      rse", SHOWN_WARNING), ("*** 1\n2\n3\n4\n", "")] {
            let mut report = EffectReport::of(Outcome::Ok(Value::Null));
            report.stdout = output.into();
            mask.warn_of_wrapped(&mut report);
            assert_eq!(report.stderr_tail, warning);
            assert_eq!(report.warnings.is_empty(), warning.is_empty());
        }
    }

    #[test]
    fn mask_removes_secrets_from_values_and_bytes() {
        let mask = Mask::of([json!({"user": "bob", "password": "hunter2"}), json!("hunter2-long")].iter());
        let mut outcome = Outcome::Ok(json!({"echo": ["x hunter2-long hunter2", "bob"]}));
        mask.outcome(&mut outcome);
        assert_eq!(outcome, Outcome::Ok(json!({"echo": ["x *** ***", "bob"]})));
        let mut bytes = b"\xffhunter2hunter2.".to_vec();
        mask.bytes(&mut bytes);
        assert_eq!(bytes, b"\xff******.");
    }

    #[test]
    fn output_loses_whole_secrets_and_no_parts_of_words() {
        let mut bytes = b"open-sesame, a decree".to_vec();
        Mask::of([json!("open-sesame"), json!("secret")].iter()).for_converted(None).bytes(&mut bytes);
        assert_eq!(bytes, b"***, a decree");
    }

    #[test]
    fn secret_is_found_in_a_code_page_and_with_replaced_letters() {
        let mask = Mask::of([json!("GeheimÖl77"), json!("äöüä")].iter());
        let mut bytes = b"Geheim\xd6l77 \xd6l".to_vec();
        mask.bytes(&mut bytes);
        assert_eq!(bytes, b"*** \xd6l");

        let illegible = "\u{fffd}".repeat(4);
        let mut text = format!("Geheim\u{fffd}l77 {illegible}");
        mask.text(&mut text);
        assert_eq!(text, format!("*** {illegible}"));
    }

    #[test]
    fn secret_is_found_in_the_code_page_of_another_country() {
        // Windows-1251, code page 866 and Windows-1250.
        let mut bytes = b"\xef\xe0\xf0\xee\xeb\xfc \xaf\xa0\xe0\xae\xab\xec has\xb3o7 \xef\xe0\xf0".to_vec();
        Mask::of([json!("пароль"), json!("hasło7")].iter()).bytes(&mut bytes);
        assert_eq!(bytes, b"*** *** *** \xef\xe0\xf0");
    }

    #[test]
    fn secret_is_found_with_escapes_of_python_and_in_code_pages_of_dos() {
        let mask = Mask::of([json!("Zażółć-Gęś7"), json!("Søren€1")].iter());
        for mut bytes in [
            b"Za\\u017c\xf3\\u0142\\u0107-G\\u0119\\u015b7".to_vec(),
            b"Za\\u017c\xc3\xb3\\u0142\\u0107-G\\u0119\\u015b7".to_vec(),
            b"Za\\u017c\\xf3\\u0142\\u0107-G\\u0119\\u015b7".to_vec(),
            b"Za\xbe\xa2\x88\x86-G\xa9\x987".to_vec(),
            b"S\x9bren\xd51".to_vec(),
            b"S\x9bren?1".to_vec(),
        ] {
            mask.bytes(&mut bytes);
            assert_eq!(bytes, b"***");
        }
    }

    #[test]
    fn secret_in_an_unknown_code_page_gets_a_warning() {
        let mask = Mask::of([json!("GeheimÖl77"), json!("密码2024")].iter());
        for (output, warning) in [(b"Geheim\xdal77".as_slice(), SHOWN_WARNING), ("于2024 Geheim Öl".as_bytes(), "")] {
            let mut report = EffectReport::of(Outcome::Ok(Value::Null));
            report.stdout = output.to_vec();
            mask.add_notice(&mut report);
            assert_eq!(report.stderr_tail, warning);
            assert_eq!(report.warnings.is_empty(), warning.is_empty());
        }
    }

    #[test]
    fn secret_without_ascii_warns_unless_the_output_is_utf8() {
        let in_code_page_855 = b"\xd8\xa0\xe1\xd6\xd0\xed".as_slice();
        for (secret, output, warning) in [
            ("пароль", in_code_page_855, UNCHECKED_WARNING),
            ("пароль", "привет".as_bytes(), ""),
            ("пароль", &"привет".as_bytes()[1..11], ""),
            ("GeheimÖl77", in_code_page_855, ""),
            ("hunter2", in_code_page_855, ""),
        ] {
            let mut report = EffectReport::of(Outcome::Ok(Value::Null));
            report.stdout = output.to_vec();
            Mask::of([json!(secret)].iter()).add_notice(&mut report);
            assert_eq!(report.stderr_tail, warning, "{secret}");
            assert_eq!(report.warnings.is_empty(), warning.is_empty());
        }
    }

    #[test]
    fn secret_of_several_lines_is_found_joined_and_apart() {
        let key = "-----BEGIN KEY-----\r\nMIIEvQIBADANBgkqhkiG9w0B\r\nAQEFAASC==\r\n-----END KEY-----";
        let mask = Mask::of([json!(key)].iter());
        for (printed, expected) in [
            (key.replace("\r\n", " "), "***"),
            (key.replace('\n', " "), "***"),
            (key.replace('\r', ""), "***"),
            ("> MIIEvQIBADANBgkqhkiG9w0B".to_owned(), "> ***"),
            ("-----BEGIN KEY-----".to_owned(), "-----BEGIN KEY-----"),
        ] {
            let mut text = printed;
            mask.text(&mut text);
            assert_eq!(text, expected);
        }
    }

    #[test]
    fn secret_is_found_in_keys_and_in_the_content_of_errors() {
        use fleet_workflow::machine::event::{ErrorObject, ErrorResponse};
        let failed = |detail: &str, content| {
            let response = Some(Box::new(ErrorResponse { content: Some(content), ..ErrorResponse::default() }));
            Outcome::Err(ErrorObject { response, ..ErrorObject::standard("communication", 400, "refused", detail) })
        };
        let mut outcome = failed(r#"{"ab\/cd": "ab\/cd"}"#, json!({"ab/cd": "ab/cd"}));
        Mask::of([json!("ab/cd")].iter()).outcome(&mut outcome);
        assert_eq!(outcome, failed(r#"{"***": "***"}"#, json!({"***": "***"})));
    }

    #[test]
    fn secret_is_found_in_the_message_and_data_of_an_exception() {
        use fleet_workflow::machine::event::{ErrorObject, Exception};
        let failed = |text: &str| {
            let exception =
                Exception { message: text.to_uppercase(), data: json!({ text: [text] }), ..Exception::default() };
            Outcome::Err(ErrorObject { exception: Some(Box::new(exception)), ..ErrorObject::default() })
        };
        let mut outcome = failed("no hunter2");
        Mask::of([json!("hunter2")].iter()).outcome(&mut outcome);
        assert_eq!(outcome, failed("no ***"));
    }

    #[test]
    fn secret_is_found_as_the_libraries_of_python_and_javascript_encode_it() {
        for (secret, written) in [
            ("Summer@2024!", "Summer%402024!"),
            ("p@ss w&=+%2F", "p@ss%20w&=+%252F"),
            ("wJalr/K7MD+bPx", "wJalr/K7MD%2BbPx"),
            ("two words~1", "two+words~1"),
            ("Grüße2024x", r"Gr\u00fc\u00dfe2024x"),
            ("a'b\"cde", r#"a\'b"cde"#),
            ("a\"bcde", r#"a\\\"bcde"#),
        ] {
            let mut text = format!("[{written}]");
            Mask::of([json!(secret)].iter()).text(&mut text);
            assert_eq!(text, "[***]", "{secret}");
        }
    }

    #[test]
    fn secret_is_found_with_the_quotes_of_csv_sql_and_xml() {
        let mask = Mask::of([json!("a\"b'c<d>&e")].iter());
        for written in [
            "a\"b'\\''c<d>&e",
            "a\"\"b'c<d>&e",
            "a\"b''c<d>&e",
            "a\"b'c&lt;d&gt;&amp;e",
            "a&quot;b&#39;c&lt;d&gt;&amp;e",
        ] {
            let mut text = format!("[{written}]");
            mask.text(&mut text);
            assert_eq!(text, "[***]");
        }
    }

    #[test]
    fn error_loses_a_secret_in_any_case() {
        use fleet_workflow::machine::event::ErrorObject;
        let failed = |detail: &str| Outcome::Err(ErrorObject::standard("validation", 400, "wrong", detail));
        let mut outcome = failed("no `geheimÄ42`, `geheimä42` or `GEHEIMÄ42`");
        Mask::of([json!("GeheimÄ42")].iter()).outcome(&mut outcome);
        assert_eq!(outcome, failed("no `***`, `***` or `***`"));
    }

    #[test]
    fn keys_of_a_result_lose_only_long_secrets() {
        let (one, other) = ("0123456789abcdef", "fedcba9876543210");
        let mut outcome = Outcome::Ok(json!({"orders": 1, one: 2, other: 3}));
        Mask::of([json!("orders"), json!(one), json!(other)].iter()).outcome(&mut outcome);
        assert_eq!(outcome, Outcome::Ok(json!({"orders": 1, "***": 2, "****": 3})));
    }

    #[test]
    fn notice_follows_only_a_replacement_and_fits_the_tail() {
        let mask = Mask::of([json!("hunter2")].iter());
        let stderr_tail = "é".repeat(LOG_TAIL_BYTES_MAX / 2);
        let mut report = EffectReport { stderr: b"x".to_vec(), stderr_tail, ..EffectReport::of(Outcome::Ok(json!(1))) };
        mask.text(&mut "other".to_owned());
        mask.add_notice(&mut report);
        assert_eq!(report.stderr, b"x");
        Mask::of([json!("token")].iter()).reporting_to(&mask).text(&mut "a token".to_owned());
        mask.add_notice(&mut report);
        assert_eq!(report.stderr, format!("x\n{NOTICE}").as_bytes());
        assert!(report.stderr_tail.ends_with(NOTICE) && report.stderr_tail.len() <= LOG_TAIL_BYTES_MAX);
    }

    #[test]
    fn mask_finds_secrets_that_were_sent_as_json() {
        let secret = json!({"password": "a\"b\nc", "pin": 123_456});
        let mut outcome = Outcome::Ok(json!({"text": secret.to_string(), "parsed": secret, "other": 1_234_567}));
        Mask::of([secret].iter()).outcome(&mut outcome);
        let text = r#"{"password":"***","pin":***}"#;
        let parsed = json!({"password": "***", "pin": "***"});
        assert_eq!(outcome, Outcome::Ok(json!({"text": text, "parsed": parsed, "other": 1_234_567})));
    }
}
