//! Decodes a received message. Its sender chooses all content, including the names of attachments. It does no I/O.

use std::collections::HashSet;

use mail_parser::{Address, Message, MessagePart, MimeHeaders};
use serde_json::{Value, json};

/// Most bytes of the text or the HTML of one message. One long message must not block the reading of a folder.
const TEXT_BYTES_MAX: usize = 100_000;
const HEADER_BYTES_MAX: usize = 1000;
/// Most attachments of a message, and most addresses of a header.
const ITEMS_MAX: usize = 200;
const NAME_BYTES_MAX: usize = 150;

pub(super) struct Attachment<'a> {
    /// A file name without a folder. It is unique in its message.
    pub(super) name: String,
    pub(super) media_type: String,
    pub(super) bytes: &'a [u8],
}

/// The headers and the text of `message`.
pub(super) fn describe(message: &Message<'_>, with_html: bool) -> Value {
    let sender = message.from().and_then(Address::first);
    let parts = (0..message.text_body_count()).filter_map(|index| message.body_text(index));
    let text = parts.collect::<Vec<_>>().join("\n").replace("\r\n", "\n");
    let html =
        message.html_part(0).filter(|part| with_html && part.is_text_html()).and_then(MessagePart::text_contents);
    let mut result = json!({
        "messageId": message.message_id().map(header),
        "from": sender.and_then(|sender| sender.address()).map(header),
        "fromName": sender.and_then(|sender| sender.name()).map(header),
        "to": addresses(message.to()),
        "cc": addresses(message.cc()),
        "replyTo": addresses(message.reply_to()),
        "subject": header(message.subject().unwrap_or_default()),
        "date": message.date().filter(|date| date.is_valid()).map(mail_parser::DateTime::to_rfc3339),
        "text": start(text.trim_end(), TEXT_BYTES_MAX),
        "truncated": text.len().max(html.map_or(0, str::len)) > TEXT_BYTES_MAX || message.attachment_count() > ITEMS_MAX,
    });
    if with_html {
        result["html"] = html.map(|html| start(html, TEXT_BYTES_MAX)).into();
    }
    result
}

pub(super) fn attachments<'a>(message: &'a Message<'a>) -> Vec<Attachment<'a>> {
    let mut taken = HashSet::new();
    let attachment = |part: &'a MessagePart<'a>| {
        let mut name = safe_name(part.attachment_name().unwrap_or(if part.is_message() { "message.eml" } else { "" }));
        let (plain, mut number) = (name.clone(), 1);
        while !taken.insert(name.to_lowercase()) {
            number += 1;
            name = format!("{number}-{plain}");
        }
        let kind = part.content_type().and_then(|kind| Some(format!("{}/{}", kind.ctype(), kind.subtype()?)));
        let media_type = header(kind.as_deref().unwrap_or("application/octet-stream")).to_lowercase();
        Attachment { name, media_type, bytes: part.contents() }
    };
    message.attachments().take(ITEMS_MAX).map(attachment).collect()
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
    list.into_iter().flat_map(Address::iter).filter_map(|one| one.address()).map(header).take(ITEMS_MAX).collect()
}

fn header(text: &str) -> &str {
    start(text, HEADER_BYTES_MAX)
}

fn start(text: &str, bytes_max: usize) -> &str {
    (0..=bytes_max.min(text.len())).rev().find_map(|end| text.get(..end)).unwrap_or_default()
}
