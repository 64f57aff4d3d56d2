//! Builds a message. Text with a line break never reaches a header. It does no I/O.

use std::path::Path;

use data_encoding::HEXLOWER;
use fleet_tool_server::files::media_type;
use lettre::Message;
use lettre::error::Error;
use lettre::message::header::{ContentTransferEncoding, ContentType};
use lettre::message::{Attachment, Body, Mailbox, MessageBuilder, MultiPart, SinglePart};

pub(super) struct OutgoingMail<'a> {
    pub(super) from: &'a str,
    pub(super) to: &'a [String],
    pub(super) cc: &'a [String],
    pub(super) bcc: &'a [String],
    pub(super) reply_to: &'a [String],
    pub(super) in_reply_to: Option<&'a str>,
    pub(super) subject: &'a str,
    pub(super) text: Option<&'a str>,
    pub(super) html: Option<&'a str>,
    /// Names and contents.
    pub(super) attachments: Vec<(String, Vec<u8>)>,
}

type AddMailbox = fn(MessageBuilder, Mailbox) -> MessageBuilder;

/// The message and its Message-ID. The same `key` gives the same ID, so receivers can drop a repeated message.
pub(super) fn compose(draft: OutgoingMail<'_>, key: &str) -> Result<(Message, String), String> {
    let from = mailbox("from", draft.from)?;
    let digest = aws_lc_rs::digest::digest(&aws_lc_rs::digest::SHA256, key.as_bytes());
    let unique = HEXLOWER.encode(&digest.as_ref()[..16]);
    let id = format!("{unique}@{}", Some(from.email.domain()).filter(|domain| domain.is_ascii()).unwrap_or("fleet"));
    let subject = one_line("subject", draft.subject)?;
    let mut builder = Message::builder().message_id(Some(format!("<{id}>"))).from(from).subject(subject);
    let lists: [(&str, &[String], AddMailbox); 4] = [
        ("to", draft.to, MessageBuilder::to),
        ("cc", draft.cc, MessageBuilder::cc),
        ("bcc", draft.bcc, MessageBuilder::bcc),
        ("replyTo", draft.reply_to, MessageBuilder::reply_to),
    ];
    for (argument, texts, add) in lists {
        for address in texts.iter().flat_map(|text| split_addresses(text)) {
            builder = add(builder, mailbox(argument, address)?);
        }
    }
    if let Some(earlier) = draft.in_reply_to {
        let earlier = format!("<{}>", one_line("inReplyTo", earlier)?.trim_matches(['<', '>']));
        builder = builder.in_reply_to(earlier.clone()).references(earlier);
    }
    let attachments = draft.attachments.into_iter().map(attachment).collect::<Result<_, _>>()?;
    match with_content(builder, draft.text.map(str::to_owned), draft.html.map(str::to_owned), attachments) {
        Ok(message) => Ok((message, id)),
        Err(Error::MissingTo) => Err("it has no recipient; set `to`".to_owned()),
        Err(error) => Err(error.to_string()),
    }
}

fn with_content(
    builder: MessageBuilder,
    text: Option<String>,
    html: Option<String>,
    attachments: Vec<SinglePart>,
) -> Result<Message, Error> {
    let mixed = match (text, html) {
        (Some(text), Some(html)) => match MultiPart::alternative_plain_html(text, html) {
            both if attachments.is_empty() => return builder.multipart(both),
            both => MultiPart::mixed().multipart(both),
        },
        (text, html) => match html.map_or_else(|| SinglePart::plain(text.unwrap_or_default()), SinglePart::html) {
            one if attachments.is_empty() => return builder.singlepart(one),
            one => MultiPart::mixed().singlepart(one),
        },
    };
    builder.multipart(attachments.into_iter().fold(mixed, MultiPart::singlepart))
}

/// Base64 keeps the line breaks of a text file. It is not allowed for the type message/rfc822.
fn attachment((name, bytes): (String, Vec<u8>)) -> Result<SinglePart, String> {
    let kind = media_type(Path::new(one_line("attachments", &name)?));
    let kind = if kind == "message/rfc822" { "application/octet-stream" } else { kind };
    let kind = ContentType::parse(kind).map_err(|error| error.to_string())?;
    let body = Body::new_with_encoding(bytes, ContentTransferEncoding::Base64);
    let body = body.map_err(|_| format!("`{name}` cannot be encoded"))?;
    Ok(Attachment::new(name).body(body, kind))
}

fn one_line<'a>(argument: &str, text: &'a str) -> Result<&'a str, String> {
    match text.trim() {
        line if line.contains(|one: char| one.is_control() && one != '\t') => {
            Err(format!("`{argument}` contains a line break or another control character"))
        }
        line => Ok(line),
    }
}

/// Reads `a@example.com` or `Name <a@example.com>`. The name needs no quotes.
fn mailbox(argument: &str, text: &str) -> Result<Mailbox, String> {
    let text = one_line(argument, text)?;
    let (name, address) = text.strip_suffix('>').and_then(|rest| rest.rsplit_once('<')).unwrap_or(("", text));
    let name = Some(name.trim().trim_matches('"').to_owned()).filter(|name| !name.is_empty());
    // Two addresses without a separator must not turn into a name and one address.
    let address = address.trim().parse().ok().filter(|_| name.as_ref().is_none_or(|name| !name.contains('<')));
    let address = address.ok_or_else(|| format!("`{argument}`: `{text}` is not an address such as ada@example.com"))?;
    Ok(Mailbox::new(name, address))
}

/// Splits at commas and semicolons that follow an address, so that `Lovelace, Ada <a@example.com>` stays whole.
fn split_addresses(text: &str) -> Vec<&str> {
    let (mut parts, mut start, mut is_quoted, mut has_address) = (Vec::new(), 0, false, false);
    for (at, one) in text.char_indices() {
        is_quoted ^= one == '"';
        has_address |= one == '@' && !is_quoted;
        if !is_quoted && (one == ';' || one == ',' && has_address) {
            parts.push(&text[start..at]);
            (start, has_address) = (at + 1, false);
        }
    }
    parts.push(&text[start..]);
    parts.retain(|part| !part.trim().is_empty());
    parts
}
