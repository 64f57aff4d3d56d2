//! Decodes a received message. Its sender chooses all content, including the names of attachments. It does no I/O.

use std::borrow::Cow;
use std::collections::HashSet;
use std::path::Path;

use mail_parser::{AddressList, HeaderName, Message, MessageParser};
use serde_json::{Value, json};

use super::content::{Attachment, Content, TEXT_BYTES_MAX};
use super::{charset, mime};

const HEADER_BYTES_MAX: usize = 1000;
/// Most addresses of a header.
const ADDRESSES_MAX: usize = 200;
const NAME_BYTES_MAX: usize = 150;

/// `bytes` with line feeds, if all its lines end with a carriage return alone. A server may have ended the last one.
pub(super) fn with_line_feeds(bytes: &[u8]) -> Cow<'_, [u8]> {
    if bytes.trim_ascii_end().contains(&b'\n') {
        return Cow::Borrowed(bytes);
    }
    bytes.iter().map(|byte| if *byte == b'\r' { b'\n' } else { *byte }).collect()
}

/// The result for the message `bytes`, and its attachments. Their names have no folder and are unique in the message.
pub(super) fn decode(bytes: &[u8], with_html: bool) -> (Value, Vec<Attachment<'_>>) {
    let parsed = MessageParser::default().parse_headers(bytes);
    let message = parsed.as_ref();
    let sender = message.and_then(|message| message.from()).and_then(|senders| senders.first());
    let mut content = Content::of(bytes);
    let (text, html) = (content.text(), with_html.then(|| content.html()).flatten());
    let unreadable = content.unreadable(with_html);
    let is_long = text.len().max(html.as_ref().map_or(0, String::len)) > TEXT_BYTES_MAX;
    let mut taken = HashSet::new();
    for attachment in &mut content.attachments {
        attachment.name = unique_name(&safe_name(&attachment.name), &mut taken);
        if let Some(damage) = attachment.damage {
            content.warnings.push(format!("the attachment `{}` may be damaged: {damage}", attachment.name));
        }
    }
    let subject = message.map(|message| subject(message, &mut content.warnings)).unwrap_or_default();
    let sender_name = sender.and_then(|sender| sender.name()).map(|name| sender_name(name, message));
    content.warnings.extend(message.into_iter().flat_map(header_doubts));
    let mut result = json!({
        "messageId": message.and_then(Message::message_id).map(header),
        "from": sender.and_then(|sender| sender.address()).map(header),
        "fromName": sender_name.as_deref().map(header),
        "to": addresses(message.and_then(Message::to)),
        "cc": addresses(message.and_then(Message::cc)),
        "replyTo": addresses(message.and_then(Message::reply_to)),
        "subject": header(&subject),
        "date": message.and_then(Message::date).filter(|date| date.is_valid()).map(|date| date.to_rfc3339()),
        "text": start(text.trim_end(), TEXT_BYTES_MAX),
        "truncated": is_long || content.is_truncated(),
        "warnings": content.warnings,
    });
    if with_html {
        result["html"] = html.as_deref().map(|html| start(html, TEXT_BYTES_MAX)).into();
    }
    if let Some(cause) = unreadable {
        result["error"] = format!("the text cannot be read: {cause}; open the message in a mail program").into();
        for member in ["text", "html"] {
            result.get_mut(member).map(Value::take);
        }
    }
    (result, content.attachments)
}

/// The result for an attachment that is saved at `path`.
pub(super) fn describe(attachment: &Attachment<'_>, path: Option<&Path>) -> Value {
    json!({
        "name": attachment.name,
        "mediaType": header(&attachment.media_type),
        "charset": attachment.charset.as_deref().map(header),
        "size": attachment.bytes.len(),
        "damaged": attachment.damage.is_some(),
        "path": path,
    })
}

/// `mail-parser` loses characters that are split between encoded words, or that are sent unencoded and not in UTF-8.
fn subject(message: &Message<'_>, warnings: &mut Vec<String>) -> String {
    let is_damaged = |text: &str| text.contains([char::REPLACEMENT_CHARACTER, '\x1b']);
    let parsed = message.subject().unwrap_or_default();
    let raw = message.headers().all(HeaderName::Subject).last().map(|field| field.raw_value());
    let Some(raw) = raw.filter(|_| is_damaged(parsed)) else { return parsed.to_owned() };
    let decoded = charset::decode(&raw[..raw.len().min(mime::FIELD_BYTES_MAX)], None);
    let subject = mime::decode_words(&decoded.text.lines().map(str::trim).collect::<Vec<_>>().join(" "));
    let damage = decoded.damage.or(is_damaged(&subject).then_some("it has invalid characters"));
    warnings.extend(damage.map(|damage| format!("the subject may be damaged: {damage}")));
    subject.trim().to_owned()
}

/// The `parsed` name of the sender, or else that from the words of its header, if these split a character.
fn sender_name(parsed: &str, message: Option<&Message<'_>>) -> String {
    let joined = || {
        let field = message?.headers().all(HeaderName::From).last()?;
        let raw = String::from_utf8_lossy(field.raw_value());
        let name = mime::decode_words(&Vec::from_iter(raw.split_once('<')?.0.split_whitespace()).join(" "));
        (!name.contains(char::REPLACEMENT_CHARACTER)).then(|| name.trim_matches('"').to_owned())
    };
    parsed.contains(char::REPLACEMENT_CHARACTER).then(joined).flatten().unwrap_or_else(|| parsed.to_owned())
}

/// The warnings about headers that other programs may read differently.
fn header_doubts(message: &Message<'_>) -> Vec<String> {
    let mut doubts = Vec::new();
    for name in [HeaderName::From, HeaderName::To, HeaderName::Cc, HeaderName::Subject, HeaderName::Date] {
        let mut values = message.headers().all(&name).map(|field| field.value());
        if values.next().is_some_and(|first| values.any(|other| other != first)) {
            doubts.push(format!("it has several different headers `{}`; the last one is used", name.as_str()));
        }
    }

    let all = [message.from(), message.to(), message.cc(), message.reply_to()].into_iter().flat_map(addresses);
    let mut invalid = all.filter(|address| {
        address.starts_with('@') || address.contains(char::is_whitespace) && !address.starts_with('"')
    });
    doubts.extend(invalid.next().map(|address| format!("`{address:.100}` is not one valid address")));
    doubts
}

/// Numbers a repeated name. Some file systems ignore case.
fn unique_name(plain: &str, taken: &mut HashSet<String>) -> String {
    let (mut name, mut number) = (plain.to_owned(), 1);
    while !taken.insert(name.to_lowercase()) {
        number += 1;
        name = format!("{number}-{plain}");
    }
    name
}

/// The last part of `name`, without characters that a file system rejects or that hide an extension.
fn safe_name(name: &str) -> String {
    let last = name.rsplit(['/', '\\']).next().unwrap_or_default();
    let is_unsafe =
        |one: char| one.is_control() || matches!(one, '\u{202a}'..='\u{202e}') || r#"<>:"|?*"#.contains(one);
    let name = last.replace(is_unsafe, "_");
    // The end has the extension.
    let from = (name.len().saturating_sub(NAME_BYTES_MAX)..).find(|at| name.is_char_boundary(*at)).unwrap_or(0);
    match name[from..].trim_matches(['.', ' ']) {
        "" => "attachment".to_owned(),
        name => name.to_owned(),
    }
}

fn addresses(list: Option<AddressList<'_>>) -> Vec<&str> {
    let mailboxes = list.into_iter().flat_map(|list| list.mailboxes());
    mailboxes.filter_map(|one| one.address()).map(header).take(ADDRESSES_MAX).collect()
}

fn header(text: &str) -> &str {
    start(text, HEADER_BYTES_MAX)
}

fn start(text: &str, bytes_max: usize) -> &str {
    (0..=bytes_max.min(text.len())).rev().find_map(|end| text.get(..end)).unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::{decode, with_line_feeds};

    #[test]
    fn unusual_headers_are_read_or_have_a_warning() {
        let (result, _) = decode(b"From: =?utf-8?Q?J=C3?= =?utf-8?Q?=BCrgen?= <a@example.invalid>\r\n\r\n", false);
        assert_eq!((&result["fromName"], result["warnings"].to_string()), (&"Jürgen".into(), "[]".to_owned()));
        let (result, _) = decode(&with_line_feeds(b"Subject: One\rTo: a@example.test\r\rText\r"), false);
        assert_eq!([&result["subject"], &result["text"]], ["One", "Text"]);
        let (result, _) = decode(b"From: \"A B\"@example.test\r\n\r\n", false);
        assert_eq!(result["from"], "\"A B\"@example.test");

        for (header, warning) in [
            ("Subject: One\r\nSubject: Two", "several different headers `Subject`"),
            ("To: a@example.test b@example.test", "is not one valid address"),
        ] {
            let (result, _) = decode(format!("{header}\r\n\r\n").as_bytes(), false);
            assert!(result["warnings"].to_string().contains(warning), "{result}");
        }
    }

    #[test]
    fn subject_is_decoded_or_has_a_warning() {
        let cases: [(&[u8], &str, usize); 4] = [
            (b"Re: =?utf-8?B?R3LD?=\r\n =?utf-8?B?tsOfZQ==?= 5", "Re: Größe 5", 0),
            (b"\x1b$B@A5a=q\x1b(B", "請求書", 0),
            (b"K\xf6ln", "K\u{fffd}ln", 1),
            (b"=?utf-8?q?K=F6ln?=", "K\u{fffd}ln", 1),
        ];
        for (raw, subject, warnings) in cases {
            let (result, _) = decode(&[b"Subject: ", raw, b"\r\n\r\ntext"].concat(), false);
            assert_eq!(result["subject"], subject);
            assert_eq!(result["warnings"].as_array().map(Vec::len), Some(warnings));
        }
    }

    #[test]
    fn message_without_headers_is_read() {
        for (message, text) in [("", ""), ("\r\ntext", "text"), ("only text\n\nmore", "only text\n\nmore")] {
            let (result, _) = decode(message.as_bytes(), true);
            assert_eq!([&result["subject"], &result["text"]], ["", text]);
        }
    }
}
