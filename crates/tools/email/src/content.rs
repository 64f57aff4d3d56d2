//! Sorts the parts of a message into its text and its attachments. Every part with a file name is an attachment, and so
//! is every part that is not shown as text. An attached message is one attachment.

use std::borrow::Cow;
use std::ops::Range;

use fleet_tables::html::{self, TextLimits};

use super::charset;
use super::mime::{Decoded, Level, Part};

/// Most bytes of the text or the HTML of one message. One long message must not block the reading of a folder.
pub(super) const TEXT_BYTES_MAX: usize = 2_000_000;
/// A table of 50,000 cells fits, even with 40 tokens for each.
const HTML_LIMITS: TextLimits = TextLimits { bytes_max: TEXT_BYTES_MAX, tokens_max: 2_000_000 };
/// Most attachments of a message.
const ATTACHMENTS_MAX: usize = 200;
const PARTS_MAX: usize = 2000;
/// Deeper multipart bodies become attachments.
const DEPTH_MAX: usize = 32;

#[derive(Default)]
pub(super) struct Content<'a> {
    sections: Vec<Section>,
    pub(super) attachments: Vec<Attachment<'a>>,
    /// The damage to the structure and to the text, after which the text is not known.
    pub(super) warnings: Vec<String>,
    /// Whether a closing boundary is missing, so that parts may be lost.
    pub(super) is_cut: bool,
    /// Whether a limit has left out a part.
    lacks_parts: bool,
    part_count: usize,
}

pub(super) struct Attachment<'a> {
    /// The name as the sender has chosen it. It may be empty.
    pub(super) name: String,
    pub(super) media_type: String,
    pub(super) charset: Option<String>,
    pub(super) bytes: Cow<'a, [u8]>,
    /// Why the bytes may differ from those that were sent.
    pub(super) damage: Option<&'static str>,
}

/// A part that is shown as text.
struct Section {
    text: String,
    html: Option<String>,
    is_file: bool,
    is_truncated: bool,
    /// Whether another version of the same content is shown in its place.
    is_replaced: bool,
    /// Why its letters are not known.
    unreadable: Option<&'static str>,
}

/// The position of a part in its message.
#[derive(Clone, Copy, Default)]
struct Place<'p> {
    parent_type: &'p str,
    depth: usize,
    /// Whether it follows the first part of its parent, and is not named as its start.
    is_secondary: bool,
    damage: Option<&'static str>,
}

impl<'a> Content<'a> {
    pub(super) fn of(message: &'a [u8]) -> Self {
        let mut content = Self::default();
        content.add(&Part::parse(message, Level::Message), Place::default());
        content
    }

    pub(super) fn text(&self) -> String {
        shown(&self.sections).map(|section| section.text.as_str()).collect::<Vec<_>>().join("\n")
    }

    /// Why the letters of its text, or of the HTML if that is wanted, are not known.
    pub(super) fn unreadable(&self, with_html: bool) -> Option<&'static str> {
        let is_returned = |section: &&Section| !section.is_replaced || with_html && section.html.is_some();
        self.sections.iter().filter(is_returned).find_map(|section| section.unreadable)
    }

    /// Whether a limit has left out a part or some of the text.
    pub(super) fn is_truncated(&self) -> bool {
        self.lacks_parts || shown(&self.sections).any(|section| section.is_truncated)
    }

    /// Apple Mail continues the HTML in a new part after each attachment.
    pub(super) fn html(&self) -> Option<String> {
        let parts: Vec<_> = self.sections.iter().filter_map(|section| section.html.as_deref()).collect();
        (!parts.is_empty()).then(|| parts.join("\n"))
    }

    fn add(&mut self, part: &Part<'a>, place: Place<'_>) {
        let media_type = match part.content_type.value.as_str() {
            "" if place.parent_type == "multipart/digest" => "message/rfc822",
            media_type => media_type,
        };
        if media_type.starts_with("multipart/") {
            return self.add_multipart(part, place);
        }
        let is_shown = part.is_inline_text()
            && media_type != "message/rfc822"
            && match place.parent_type {
                _ if !place.is_secondary => true,
                "multipart/alternative" => true,
                "multipart/related" => false,
                _ => part.content_type.text("name").is_none(),
            };
        if is_shown {
            self.add_section(part, place.damage);
        }
        if !is_shown || part.file_name().is_some() {
            self.add_attachment(part, media_type, place.damage);
        }
    }

    fn add_multipart(&mut self, part: &Part<'a>, place: Place<'_>) {
        let parent_type = part.content_type.value.as_str();
        if place.depth == DEPTH_MAX {
            return self.add_attachment(part, parent_type, Some("its parts are nested too deeply to be separated"));
        }
        let Some(multipart) = part.split(PARTS_MAX + 1) else {
            if !part.body.trim_ascii().is_empty() {
                self.add_attachment(part, parent_type, Some("its parts have no boundary"));
            }
            return;
        };
        self.is_cut |= !multipart.is_closed;
        if multipart.is_reopened {
            self.warn("the parts may be separated wrongly: some follow a closing boundary".to_owned());
        }
        if multipart.has_boundary_in_line {
            self.warn("the parts may be separated wrongly: a boundary is inside a line".to_owned());
        }
        let (mut versions, start) = (Vec::new(), part.content_type.text("start"));
        for (index, bytes) in multipart.parts.iter().enumerate() {
            self.part_count += 1;
            if self.part_count > PARTS_MAX {
                self.lacks_parts = true;
                break;
            }
            let is_cut = !multipart.is_closed && index + 1 == multipart.parts.len();
            let damage = is_cut.then_some("no boundary marks its end");
            let first_section = self.sections.len();
            let child = Part::parse(bytes, Level::Part);
            let is_secondary = index > 0 && !start.as_deref().is_some_and(|start| child.has_id(start));
            self.add(&child, Place { parent_type, depth: place.depth + 1, is_secondary, damage });
            versions.push(first_section..self.sections.len());
        }
        if parent_type == "multipart/alternative" {
            self.choose_version(&versions);
        }
    }

    /// Shows the plain text if there is one, and otherwise the HTML. Each version is a range of the sections.
    fn choose_version(&mut self, versions: &[Range<usize>]) {
        let has_plain_text = versions.iter().any(|version| is_plain_text(&self.sections[version.clone()]));
        let is_chosen = if has_plain_text { is_plain_text } else { has_html };
        for version in versions {
            let sections = &mut self.sections[version.clone()];
            if !is_chosen(sections) {
                sections.iter_mut().for_each(|section| section.is_replaced = true);
            }
        }
    }

    fn add_section(&mut self, part: &Part<'_>, outer_damage: Option<&'static str>) {
        let Decoded { bytes, damage } = part.decode();
        let is_html = part.content_type.value == "text/html";
        let label = part.content_type.charset().or_else(|| is_html.then(|| charset::of_html(&bytes)).flatten());
        let decoded = charset::decode(&bytes, label.as_deref());
        if let Some(damage) = outer_damage.or(damage) {
            self.warn(format!("the text may be damaged: {damage}"));
        }
        let (text, html, is_truncated) = if is_html {
            let rendered = html::to_text(&decoded.text, HTML_LIMITS);
            (rendered.text, Some(decoded.text), rendered.is_truncated)
        } else {
            (decoded.text.replace("\r\n", "\n"), None, false)
        };
        let is_file = part.file_name().is_some();
        self.sections.push(Section {
            text,
            html,
            is_file,
            is_truncated,
            is_replaced: false,
            unreadable: decoded.damage,
        });
    }

    fn add_attachment(&mut self, part: &Part<'a>, media_type: &str, damage: Option<&'static str>) {
        if self.attachments.len() == ATTACHMENTS_MAX {
            self.lacks_parts = true;
            return;
        }
        let is_message = matches!(media_type, "message/rfc822" | "message/global");
        let decoded = part.decode();
        self.attachments.push(Attachment {
            name: part.file_name().unwrap_or_else(|| if is_message { "message.eml" } else { "" }.to_owned()),
            media_type: if media_type.contains('/') { media_type } else { "application/octet-stream" }.to_owned(),
            charset: part.content_type.charset(),
            bytes: decoded.bytes,
            damage: damage.or(decoded.damage),
        });
    }

    fn warn(&mut self, warning: String) {
        if !self.warnings.contains(&warning) {
            self.warnings.push(warning);
        }
    }
}

fn shown(sections: &[Section]) -> impl Iterator<Item = &Section> {
    sections.iter().filter(|section| !section.is_replaced)
}

fn has_html(version: &[Section]) -> bool {
    shown(version).any(|section| section.html.is_some())
}

/// A text file that follows a blank body is not the text of the message.
fn is_plain_text(version: &[Section]) -> bool {
    let mut body = shown(version).enumerate().filter(|(index, section)| *index == 0 || !section.is_file);
    !has_html(version) && body.any(|(_, section)| !section.text.trim().is_empty())
}

#[cfg(test)]
mod tests {
    use super::{ATTACHMENTS_MAX, Content, PARTS_MAX, TEXT_BYTES_MAX};

    fn multipart(kind: &str, parts: &[&str]) -> String {
        let parts: String = parts.iter().map(|part| format!("--{kind}\n{part}\n")).collect();
        format!("Content-Type: multipart/{kind}; boundary={kind}\n\n{parts}--{kind}--\n")
    }

    #[test]
    fn plain_text_is_preferred_unless_it_is_blank() {
        let html =
            ["Content-Type: text/html\n\n<p>a</p>", "Content-Type: image/png\n\nx", "Content-Type: text/html\n\nb"];
        for (plain, expected) in [("\nplain", "plain"), ("\n ", "a\nb")] {
            let message = multipart("alternative", &[plain, &multipart("mixed", &html)]);
            let content = Content::of(message.as_bytes());
            assert_eq!((content.text().as_str(), content.html().as_deref()), (expected, Some("<p>a</p>\nb")));
            assert_eq!(content.attachments.len(), 1);
        }
    }

    #[test]
    fn text_is_decoded_or_has_a_warning() {
        let cases: [(&[u8], &str, usize); 12] = [
            (b"Content-Type: text/plain; charset=iso-8859-2 format=flowed\n\n\xa3", "Ł", 0),
            (b"Content-Type: text/plain; charset=koi8-r(Russian)\n\n\xc4\xc1", "да", 0),
            (b"Content-Transfer-Encoding: quoted-printable\n\n===\nYQ==\nb", "===\nYQ==\nb", 1),
            (b"X-Report: a\nbroken line\nX-Other: 1\n\nhello", "hello", 0),
            (b"Subject: a\nbroken line\n\nhello", "hello", 1),
            (b"Content-Type: multipart/mixed; boundary=b\n--b\nContent-Type: text/plain\n\na\n--b--", "a", 0),
            (b"Content-Type: text/plain; charset=us-ascii\n\nK\xc3\xb6ln", "Köln", 0),
            (b"Content-Type: text/plain; charset=koi8-r (Russian)\n\n\xc4\xc1", "да", 0),
            (b"Content-Type: text/plain\n\n\xff\xfeK\0\xf6\0", "Kö", 0),
            (b"Content-Type: text/html\n\n<meta charset='windows-1254'>\xdeehir", "Şehir", 0),
            (b"Subject: a\nstray line\nContent-Type: text/html\n\n<b>a</b>", "a", 0),
            (b"Subject: a\nno blank line\nTotal: 5", "no blank line\nTotal: 5", 0),
        ];
        for (message, text, warnings) in cases {
            let content = Content::of(message);
            assert_eq!((content.text().as_str(), content.warnings.len()), (text, warnings));
            assert_eq!(content.unreadable(true), None, "{text}");
        }
    }

    #[test]
    fn text_in_an_unknown_encoding_is_an_error() {
        for message in [
            &b"Subject: a\n\nPlze\xf2"[..],
            b"Content-Type: text/plain; charset=utf-8\n\nK\xf6ln",
            b"Content-Type: text/plain; charset=utf-7\n\nK+APY-ln",
            b"Content-Type: text/plain; charset=utf-32\n\n\xff\xfe\0\0K\0\0\0",
        ] {
            let (result, _) = crate::message::decode(message, false);
            assert!(result["text"].is_null() && result["error"].is_string(), "{result}");
        }
    }

    #[test]
    fn text_beside_the_html_does_not_replace_it() {
        let (html, file) = ("Content-Type: text/html\n\nbody", "Content-Disposition: inline; filename=a.txt\n\nnotes");
        let cases = [
            (["\n".to_owned(), multipart("mixed", &[html, file])], "body\nnotes"),
            (["\n".to_owned(), multipart("mixed", &[html, "\nfooter"])], "body\nfooter"),
            (["\nplain".to_owned(), multipart("mixed", &[html, file])], "plain"),
            ([multipart("mixed", &["\n ", file]), html.to_owned()], "body"),
        ];
        for ([first, second], text) in cases {
            assert_eq!(Content::of(multipart("alternative", &[&first, &second]).as_bytes()).text(), text);
        }
    }

    #[test]
    fn unused_html_does_not_truncate_the_text() {
        let html = format!("Content-Type: text/html\n\n{}<p>b", "a".repeat(TEXT_BYTES_MAX + 1));
        let is_truncated = |plain| Content::of(multipart("alternative", &[plain, &html]).as_bytes()).is_truncated();
        assert_eq!(["\nplain", "\n"].map(is_truncated), [false, true]);
    }

    #[test]
    fn careless_header_changes_no_attachment() {
        let cases = [
            ("name=a\nContent-Transfer-Encoding: base64\nX-Mailer: Scanner\nModel 500\n\nYWJj", "a", false),
            ("\nname=\"a:b\"\n\nabc", "a:b", false),
            ("name=a\nX-Mailer: Scanner\nModel 500\n\nabc", "a", true),
            ("name=a\nContent-Transfer-Encoding: 7bit\nContent-Transfer-Encoding: base64\n\nYWJj", "a", false),
            ("name=a\nabc", "a", false),
            ("name=a(1) charset=utf-8\n\nabc", "a(1)", false),
            ("name=a b=c.csv\n\nabc", "a b=c.csv", false),
        ];
        for (rest, name, is_damaged) in cases {
            let message = format!("Content-Type: text/csv;{rest}");
            let content = Content::of(message.as_bytes());
            let file = &content.attachments[0];
            assert_eq!((file.name.as_str(), &*file.bytes, file.damage.is_some()), (name, &b"abc"[..], is_damaged));
        }
    }

    #[test]
    fn boundary_needs_no_quotes() {
        for (value, boundary) in
            [("b\n charset=utf-8", "b"), ("b_(ID_1)", "b_(ID_1)"), ("a b=", "a b="), ("b (c)", "b")]
        {
            let message =
                format!("Content-Type: multipart/mixed; boundary={value}\n\n--{boundary}\n\na\n--{boundary}--");
            assert_eq!(Content::of(message.as_bytes()).text(), "a", "{value}");
        }
    }

    /// Dovecot changes these bytes, so the test with Python cannot cover them.
    #[test]
    fn binary_attachments_keep_every_byte() {
        let bytes: Vec<u8> = (0..=255).collect();
        let message = [b"Content-Type: text/csv\nContent-Transfer-Encoding: binary\n\n", &bytes[..]].concat();
        let content = Content::of(&message);
        assert_eq!((&*content.attachments[0].bytes, content.attachments[0].damage), (&bytes[..], None));
    }

    #[test]
    fn odd_file_names_are_decoded() {
        let cases = [
            ("\"=?utf-8?B?R3LD?=\n =?UTF-8?B?tsOfZS5wZGY=?=\"", "Größe.pdf"),
            ("\"=?iso-2022-jp?B?GyRCQEEbKEI=?= =?iso-2022-jp?B?GyRCNWEbKEI=?=.pdf\"", "請求.pdf"),
            ("\"a =?utf-8*de?q?=C3=A4_b?= =?x.pdf\"", "a ä b =?x.pdf"),
            ("\"\x1b$B@A5a=q$\"\x1b(B.pdf\"", "請求書あ.pdf"),
            ("\"Monitor 24\" Angebot.pdf\"; size=3", "Monitor 24\" Angebot.pdf"),
            ("\"a.pdf\" creation-date=\"today\"", "a.pdf"),
            ("\"a.pdf\"\"", "a.pdf"),
        ];
        for (value, name) in cases {
            let message = format!("Content-Disposition: attachment; filename={value}\n\nabc");
            assert_eq!(Content::of(message.as_bytes()).attachments[0].name, name);
        }
    }

    #[test]
    fn text_that_looks_like_a_header_is_kept() {
        let cases = [
            ("Order: 17\nTotal: 5", "Order: 17\nTotal: 5", 0),
            ("Date: today\n\nbye", "Date: today\n\nbye", 0),
            ("Content-Type: text/plain\nOrder: 17", "Order: 17", 1),
            ("Content-Type: text/plain\nScan\nDate: today\n\nbye", "Scan\nDate: today\n\nbye", 1),
            ("Date: today\nContent-Type: text/plain\nLines: 1\n\nbye", "bye", 0),
        ];
        for (part, text, warnings) in cases {
            let message = multipart("mixed", &[part]);
            let content = Content::of(message.as_bytes());
            assert_eq!((content.text().as_str(), content.warnings.len()), (text, warnings));
        }
    }

    #[test]
    fn boundary_inside_a_line_needs_a_header_after_it() {
        let message =
            b"Content-Type: multipart/mixed; boundary=b\n\n--b\n\na--b\nc--b\nContent-Type: text/csv\n\nd--b--\n";
        let content = Content::of(message);
        assert_eq!((content.text().as_str(), content.warnings.len()), ("a--b\nc", 1));
        assert_eq!(*content.attachments[0].bytes, *b"d");
        let nested = multipart("mixed", &[&multipart("inner--mixed", &["Content-Type: text/plain\n\na"])]);
        let content = Content::of(nested.as_bytes());
        assert_eq!((content.text().as_str(), content.warnings.len()), ("a", 0));
    }

    #[test]
    fn start_of_related_parts_is_the_text() {
        let parts = ["Content-Type: image/png\n\nx", "Content-Type: text/html\nContent-ID: <Root>\n\n<p>a"];
        let message = multipart("related", &parts).replacen(';', "; start=\"<Root>\";", 1);
        assert_eq!(Content::of(message.as_bytes()).text(), "a");
    }

    #[test]
    fn long_table_from_outlook_is_complete() {
        let row = format!("<tr>\n{}</tr>\n", "<td>\n<p><span>1<o:p></o:p></span></p>\n</td>\n".repeat(10));
        let message = format!("Content-Type: text/html\n\n<table>{}</table>", row.repeat(2000));
        let content = Content::of(message.as_bytes());
        assert_eq!((content.text().matches('1').count(), content.is_truncated()), (20_000, false));
    }

    #[test]
    fn reused_boundary_loses_no_attachment() {
        let message = multipart("mixed", &[&multipart("mixed", &["\ntext"]), "Content-Type: text/csv\n\na"]);
        let content = Content::of(message.as_bytes());
        assert_eq!((content.text().as_str(), content.attachments.len(), content.warnings.len()), ("text", 1, 1));
    }

    #[test]
    fn limits_are_reported() {
        for (part, limit) in [("Content-Type: image/png\n\nx", ATTACHMENTS_MAX), ("\nx", PARTS_MAX)] {
            let is_truncated = |count| Content::of(multipart("mixed", &vec![part; count]).as_bytes()).is_truncated();
            assert_eq!([limit, limit + 1, limit + 2].map(is_truncated), [false, true, true]);
        }
        let deep = (0..100).fold("\nx".to_owned(), |inner, level| multipart(&format!("m{level}"), &[&inner]));
        assert!(Content::of(deep.as_bytes()).attachments[0].damage.is_some());
    }

    #[test]
    fn cut_message_never_passes_for_complete() {
        let file = "Content-Type: text/csv; name*=utf-8''%C3%A4\nContent-Transfer-Encoding: base64\n\nYWJj\nZGVm";
        let message = multipart("mixed", &["\ntext", file]);
        for end in message.find("YWJj").expect("the data")..=message.len() {
            let content = Content::of(&message.as_bytes()[..end]);
            let attachment = &content.attachments[0];
            assert!(attachment.damage.is_some() || *attachment.bytes == *b"abcdef", "cut after {end} bytes");
        }
    }
}
