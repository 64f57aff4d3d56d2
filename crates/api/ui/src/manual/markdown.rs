//! Turns a page of the manual into HTML and into sections of plain text. Pure.
//!
//! The pages are part of the program, so their own HTML is kept.

use std::collections::BTreeMap;

use pulldown_cmark::{Alignment, CowStr, Event, Options, Parser, Tag, TagEnd, html};

/// Keeps the ids of headings apart from those of the frame around the page.
const ID_PREFIX: &str = "section-";

pub(super) struct Rendered {
    /// The page without its title, which the frame shows.
    pub(super) html: String,
    pub(super) sections: Vec<Section>,
}

/// A heading, and the text up to the next one.
pub(super) struct Section {
    pub(super) level: u8,
    pub(super) id: String,
    pub(super) title: String,
    pub(super) text: String,
}

impl Rendered {
    pub(super) fn title(&self) -> &str {
        self.sections.first().map_or("Manual", |section| &section.title)
    }
}

fn parse(markdown: &str) -> Parser<'_> {
    Parser::new_ext(markdown, Options::ENABLE_TABLES)
}

pub(super) fn sections(markdown: &str) -> Vec<Section> {
    let mut sections: Vec<Section> = Vec::new();
    let mut uses_of_anchor: BTreeMap<String, usize> = BTreeMap::new();
    let mut is_in_heading = false;

    for event in parse(markdown) {
        if let Event::Start(Tag::Heading { level, .. }) = event {
            sections.push(Section { level: level as u8, id: String::new(), title: String::new(), text: String::new() });
            is_in_heading = true;
        }
        let Some(section) = sections.last_mut() else { continue };

        match event {
            Event::Text(text) | Event::Code(text) if is_in_heading => section.title.push_str(&text),
            Event::Text(text) | Event::Code(text) => section.text.push_str(&text),
            Event::SoftBreak | Event::End(TagEnd::Paragraph | TagEnd::Item | TagEnd::TableCell) => {
                section.text.push(' ')
            }
            Event::End(TagEnd::Heading(_)) => {
                let anchor = anchor(&section.title);
                let uses = uses_of_anchor.entry(anchor.clone()).or_default();
                section.id =
                    if *uses == 0 { format!("{ID_PREFIX}{anchor}") } else { format!("{ID_PREFIX}{anchor}-{uses}") };
                *uses += 1;
                is_in_heading = false;
            }
            _ => {}
        }
    }
    sections
}

/// The name by which links refer to a heading, as on GitHub and in mdBook.
fn anchor(title: &str) -> String {
    let is_kept = |letter: &char| letter.is_alphanumeric() || matches!(letter, '-' | '_' | ' ');
    title.to_lowercase().chars().filter(is_kept).collect::<String>().replace(' ', "-")
}

pub(super) fn render(markdown: &str) -> Rendered {
    let sections = sections(markdown);
    let mut ids = sections.iter().map(|section| CowStr::from(section.id.clone()));
    let mut events = parse(markdown).map(|event| match event {
        Event::Start(Tag::Heading { level, classes, attrs, .. }) => {
            Event::Start(Tag::Heading { level, id: ids.next(), classes, attrs })
        }
        Event::Start(Tag::Link { link_type, dest_url, title, id }) => {
            Event::Start(Tag::Link { link_type, dest_url: with_prefixed_anchor(dest_url), title, id })
        }
        // An alignment would become a `style`, which the policy of the pages forbids.
        Event::Start(Tag::Table(columns)) => Event::Start(Tag::Table(vec![Alignment::None; columns.len()])),
        other => other,
    });

    let _title = events.find(|event| matches!(event, Event::End(TagEnd::Heading(_))));
    let mut html = sections.first().map(|title| format!("<span id=\"{}\"></span>", title.id)).unwrap_or_default();
    html::push_html(&mut html, events);
    Rendered { html, sections }
}

pub(super) fn with_prefixed_anchor(address: CowStr<'_>) -> CowStr<'_> {
    match address.split_once('#') {
        Some((page, anchor)) if !page.contains("://") => format!("{page}#{ID_PREFIX}{anchor}").into(),
        _ => address,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn links_lead_to_the_ids_of_headings() {
        let page =
            "# Title\n\n[a](b.md#pdftables) [c](https://example.com/#d)\n\n## `pdf.tables`\n\n## Help\n\n## Help\n";
        let rendered = render(page);

        let ids: Vec<&str> = rendered.sections.iter().map(|section| section.id.as_str()).collect();
        assert_eq!(ids, ["section-title", "section-pdftables", "section-help", "section-help-1"]);
        for part in ["href=\"b.md#section-pdftables\"", "href=\"https://example.com/#d\"", "<h2 id=\"section-help-1\">"]
        {
            assert!(rendered.html.contains(part), "{part} in {}", rendered.html);
        }
        assert!(!rendered.html.contains("Title"), "the frame shows the title");
    }

    #[test]
    fn table_has_no_inline_style() {
        let html = render("# T\n\n| a |\n|--:|\n| 1 |\n").html;
        assert!(html.contains("<td>1</td>"), "{html}");
    }
}
