//! Decodes a received message. Its sender chooses all content, including the names of attachments. It does no I/O.
//!
//! A damaged message must not block its folder, and a damaged value must not pass for a good one. So each member that is not known
//! is `null`, and the message's `error` says why.

use std::borrow::Cow;
use std::collections::HashSet;
use std::path::Path;

use mail_parser::{AddressList, HeaderName, Message, MessageParser};
use serde_json::{Value, json};

use super::content::{Attachment, Content, TEXT_BYTES_MAX};
use super::{charset, mime};

/// The members that come from the body.
pub(super) const BODY: [&str; 2] = ["text", "html"];
pub(super) const TOO_LARGE: &str = "the message is too large to be read whole";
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
    let sender_name = sender.and_then(|sender| sender.name()).map(|name| sender_name(name, message));
    let (subject, subject_damage) = message.map(subject).unwrap_or_default();
    let mut content = Content::of(bytes);
    let text = content.text();
    let html = with_html.then(|| content.html()).flatten();
    let is_truncated = text.len().max(html.as_ref().map_or(0, String::len)) > TEXT_BYTES_MAX || content.is_truncated();
    let mut result = json!({
        "messageId": message.and_then(Message::message_id).map(header),
        "from": sender.and_then(|sender| sender.address()).map(header),
        "fromName": sender_name.as_deref().map(header),
        "to": addresses(message.and_then(Message::to)),
        "cc": addresses(message.and_then(Message::cc)),
        "replyTo": addresses(message.and_then(Message::reply_to)),
        "subject": header(&subject),
        "date": message.and_then(Message::date).filter(|date| date.is_valid()).map(|date| date.to_rfc3339()),
        "text": text.trim_end(),
        "truncated": is_truncated,
        "warnings": [],
    });
    if with_html {
        result["html"] = html.into();
    }

    let unreadable = content.unreadable(with_html).map(|cause| format!("the text cannot be read: {cause}"));
    let too_large = is_truncated.then(|| TOO_LARGE.to_owned());
    for problem in content.warnings.drain(..).chain(unreadable).chain(too_large) {
        withdraw(&mut result, &BODY, problem);
    }
    if content.is_cut {
        withdraw(&mut result, &[], "the message may be incomplete: a closing boundary is missing".to_owned());
    }
    if let Some(damage) = subject_damage {
        withdraw(&mut result, &["subject"], format!("the subject is damaged: {damage}"));
    }
    for (members, problem) in message.into_iter().flat_map(header_problems) {
        withdraw(&mut result, members, problem);
    }

    let mut taken = HashSet::new();
    for attachment in &mut content.attachments {
        attachment.name = unique_name(&safe_name(&attachment.name), &mut taken);
        if let Some(damage) = attachment.damage {
            withdraw(&mut result, &[], format!("the attachment `{}` may be damaged: {damage}", attachment.name));
        }
    }
    (result, content.attachments)
}

/// Sets these `members` of a message to `null`, and notes the `problem`. The first one is its `error`.
pub(super) fn withdraw(message: &mut Value, members: &[&str], problem: String) {
    for member in members {
        message.get_mut(member).map(Value::take);
    }
    if message["error"].is_null() {
        message["error"] = format!("{problem}; open the message in a mail program").into();
    }
    if let Some(problems) = message["warnings"].as_array_mut() {
        problems.push(problem.into());
    }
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
fn subject(message: &Message<'_>) -> (String, Option<&'static str>) {
    let is_damaged = |text: &str| text.contains([char::REPLACEMENT_CHARACTER, '\x1b']);
    let parsed = message.subject().unwrap_or_default();
    let raw = message.headers().all(HeaderName::Subject).last().map(|field| field.raw_value());
    let Some(raw) = raw.filter(|_| is_damaged(parsed)) else { return (parsed.to_owned(), None) };
    let decoded = charset::decode(&raw[..raw.len().min(mime::FIELD_BYTES_MAX)], None);
    let subject = mime::decode_words(&decoded.text.lines().map(str::trim).collect::<Vec<_>>().join(" "));
    let damage = decoded.damage.or(is_damaged(&subject).then_some("it has invalid characters"));
    (subject.trim().to_owned(), damage)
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

/// The headers that other programs may read differently, each with its members of the result.
fn header_problems(message: &Message<'_>) -> Vec<(&'static [&'static str], String)> {
    let headers: [(HeaderName<'_>, &'static [&'static str], _); 6] = [
        (HeaderName::From, &["from", "fromName"], message.from()),
        (HeaderName::To, &["to"], message.to()),
        (HeaderName::Cc, &["cc"], message.cc()),
        (HeaderName::ReplyTo, &["replyTo"], message.reply_to()),
        (HeaderName::Subject, &["subject"], None),
        (HeaderName::Date, &["date"], None),
    ];
    let is_invalid =
        |address: &&str| address.starts_with('@') || address.contains(char::is_whitespace) && !address.starts_with('"');

    let mut problems = Vec::new();
    for (name, members, list) in headers {
        let mut values = message.headers().all(&name).map(|field| field.value());
        if values.next().is_some_and(|first| values.any(|other| other != first)) {
            problems.push((members, format!("it has several different headers `{}`", name.as_str())));
        } else if let Some(address) = addresses(list).into_iter().find(is_invalid) {
            problems.push((members, format!("`{address:.100}` is not one valid address")));
        }
    }
    problems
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
    &text[..text.floor_char_boundary(HEADER_BYTES_MAX)]
}

#[cfg(test)]
mod tests {
    use super::{decode, with_line_feeds};

    #[test]
    fn unusual_headers_are_read_or_withdrawn() {
        let (result, _) = decode(b"From: =?utf-8?Q?J=C3?= =?utf-8?Q?=BCrgen?= <a@example.invalid>\r\n\r\n", false);
        assert_eq!((&result["fromName"], result["warnings"].to_string()), (&"Jürgen".into(), "[]".to_owned()));
        let (result, _) = decode(&with_line_feeds(b"Subject: One\rTo: a@example.test\r\rText\r"), false);
        assert_eq!([&result["subject"], &result["text"]], ["One", "Text"]);
        let (result, _) = decode(b"From: \"A B\"@example.test\r\n\r\n", false);
        assert_eq!(result["from"], "\"A B\"@example.test");

        for (header, member, problem) in [
            ("From: a@example.test\r\nFrom: b@example.test", "from", "several different headers `From`"),
            ("To: a@example.test b@example.test", "to", "is not one valid address"),
        ] {
            let (result, _) = decode(format!("{header}\r\n\r\ntext").as_bytes(), false);
            assert!(result["error"].to_string().contains(problem), "{result}");
            assert!(result[member].is_null() && result["text"] == "text", "{result}");
        }
    }

    #[test]
    fn subject_is_decoded_or_withdrawn() {
        let cases: [(&[u8], Option<&str>); 4] = [
            (b"Re: =?utf-8?B?R3LD?=\r\n =?utf-8?B?tsOfZQ==?= 5", Some("Re: Größe 5")),
            (b"\x1b$B@A5a=q\x1b(B", Some("請求書")),
            (b"K\xf6ln", None),
            (b"=?utf-8?q?K=F6ln?=", None),
        ];
        for (raw, subject) in cases {
            let (result, _) = decode(&[b"Subject: ", raw, b"\r\n\r\ntext"].concat(), false);
            assert_eq!((result["subject"].as_str(), result["error"].is_null()), (subject, subject.is_some()));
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
