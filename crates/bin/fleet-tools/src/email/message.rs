//! Decodes a received message. Its sender chooses all content, including the names of attachments. It does no I/O.

use std::collections::HashSet;
use std::path::Path;

use mail_parser::{Address, Message, MessageParser};
use serde_json::{Value, json};

use super::content::{Attachment, Content, TEXT_BYTES_MAX};

const HEADER_BYTES_MAX: usize = 1000;
/// Most addresses of a header.
const ADDRESSES_MAX: usize = 200;
const NAME_BYTES_MAX: usize = 150;

/// The result for the message `bytes`, and its attachments. Their names have no folder and are unique in the message.
pub(super) fn decode(bytes: &[u8], with_html: bool) -> (Value, Vec<Attachment<'_>>) {
    let parsed = MessageParser::default().parse_headers(bytes);
    let message = parsed.as_ref();
    let sender = message.and_then(|message| message.from()).and_then(Address::first);
    let mut content = Content::of(bytes);
    let (text, html) = (content.text(), with_html.then(|| content.html()).flatten());
    let is_long = text.len().max(html.as_ref().map_or(0, String::len)) > TEXT_BYTES_MAX;
    let mut taken = HashSet::new();
    for attachment in &mut content.attachments {
        attachment.name = unique_name(&safe_name(&attachment.name), &mut taken);
        if let Some(damage) = attachment.damage {
            content.warnings.push(format!("the attachment `{}` may be damaged: {damage}", attachment.name));
        }
    }
    let mut result = json!({
        "messageId": message.and_then(Message::message_id).map(header),
        "from": sender.and_then(|sender| sender.address()).map(header),
        "fromName": sender.and_then(|sender| sender.name()).map(header),
        "to": addresses(message.and_then(Message::to)),
        "cc": addresses(message.and_then(Message::cc)),
        "replyTo": addresses(message.and_then(Message::reply_to)),
        "subject": header(message.and_then(Message::subject).unwrap_or_default()),
        "date": message.and_then(Message::date).filter(|date| date.is_valid()).map(mail_parser::DateTime::to_rfc3339),
        "text": start(text.trim_end(), TEXT_BYTES_MAX),
        "truncated": is_long || content.is_truncated(),
        "warnings": content.warnings,
    });
    if with_html {
        result["html"] = html.as_deref().map(|html| start(html, TEXT_BYTES_MAX)).into();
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

fn addresses<'a>(list: Option<&'a Address<'_>>) -> Vec<&'a str> {
    list.into_iter().flat_map(Address::iter).filter_map(|one| one.address()).map(header).take(ADDRESSES_MAX).collect()
}

fn header(text: &str) -> &str {
    start(text, HEADER_BYTES_MAX)
}

fn start(text: &str, bytes_max: usize) -> &str {
    (0..=bytes_max.min(text.len())).rev().find_map(|end| text.get(..end)).unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::decode;

    #[test]
    fn message_without_headers_is_read() {
        for (message, text) in [("", ""), ("\r\ntext", "text"), ("only text\n\nmore", "only text\n\nmore")] {
            let (result, _) = decode(message.as_bytes(), true);
            assert_eq!([&result["subject"], &result["text"]], ["", text]);
        }
    }
}
