//! The manual below `/ui/help`. A page has the path of its Markdown file, so the relative links between the files work.

mod markdown;
mod search;

use axum::Extension;
use axum::http::header;
use axum::response::{IntoResponse, Response};
use axum::routing::get;
use fleet_core::{Error, ErrorKind};
use maud::{Html, html};

use self::markdown::Rendered;
use self::search::{Found, Hit};
use crate::address::Address;
use crate::page::{Page, Routes, respond};
use crate::visit::Visit;
use crate::{heavy, parts};

/// The files of the manual, each with its path.
pub type Manual = &'static [(&'static str, &'static [u8])];

const ROOT: &str = "/ui/help";
/// The page that lists all others.
pub(crate) const CONTENTS: &str = "/ui/help/SUMMARY.md";
const SEARCH: &str = "/ui/help/search";
/// Each word of a search reads the whole manual once.
const WORDS_MAX: usize = 20;
/// A page with fewer sections needs no list of them.
const LISTED_SECTIONS_MIN: usize = 3;

pub(crate) fn routes(manual: Manual) -> Routes {
    Routes::new().route(SEARCH, get(results)).route("/ui/help/{*file}", get(file)).layer(Extension(manual))
}

/// The address of a page or a section, such as `guides/calls.md#http`.
pub(crate) fn address_of(page: &str) -> String {
    format!("{ROOT}/{}", markdown::with_prefixed_anchor(page.into()))
}

/// The field for a search in the manual.
pub(crate) fn search_form(words: &str) -> Html {
    html! {
        form.buttons action=(SEARCH) role="search" {
            input type="search" name="q" value=(words) placeholder="Search the manual" aria-label="Search the manual";
            button { "Search" }
        }
    }
}

async fn file(visit: Visit, Extension(manual): Extension<Manual>) -> Response {
    let wanted = visit.segment("file");
    let Some((path, content)) = manual.iter().find(|(path, _)| *path == wanted) else {
        return respond(&visit, Err(Error::new(ErrorKind::NotFound, "the manual has no such page"))).await;
    };

    if path.ends_with(".md") {
        let rendered = markdown::render(&String::from_utf8_lossy(content));
        return respond(&visit, Ok(page(&rendered))).await;
    }

    let headers = [
        (header::CONTENT_TYPE, media_type(path, content)),
        (header::X_CONTENT_TYPE_OPTIONS, "nosniff"),
        (header::CONTENT_SECURITY_POLICY, "default-src 'none'; style-src 'unsafe-inline'; sandbox"),
    ];
    (headers, *content).into_response()
}

/// Examples are shown as text, also those that a browser could run.
fn media_type(path: &str, content: &[u8]) -> &'static str {
    match path.rsplit('.').next() {
        Some("png") => "image/png",
        Some("svg") => "image/svg+xml",
        Some("pdf") => "application/octet-stream",
        _ if str::from_utf8(content).is_ok() => "text/plain; charset=utf-8",
        _ => "application/octet-stream",
    }
}

fn heading(title: &str, words: &str) -> Html {
    parts::heading(title, html! {}, html! { a.button href=(CONTENTS) { "Contents" } (search_form(words)) })
}

fn page(rendered: &Rendered) -> Page {
    let listed: Vec<_> = rendered.sections.iter().filter(|section| section.level == 2).collect();
    let content = html! {
        (heading(rendered.title(), ""))
        article.sheet.manual {
            @if listed.len() >= LISTED_SECTIONS_MIN {
                nav aria-label="On this page" {
                    @for section in listed { a href={ "#" (section.id) } { (section.title) } }
                }
            }
            (Html::from_already_escaped(rendered.html.clone()))
        }
    };
    Page::new(rendered.title(), content)
}

async fn results(visit: Visit, Extension(manual): Extension<Manual>) -> Response {
    let words = visit.query("q").trim().to_owned();
    if words.split_whitespace().count() > WORDS_MAX {
        let refusal = Error::new(ErrorKind::InvalidInput, format!("a search has at most {WORDS_MAX} words"));
        return respond(&visit, Err(refusal)).await;
    }

    let wanted = words.clone();
    let found = heavy::run(move || search::find(manual, &wanted)).await;

    respond(&visit, found.map(|found| page_of_hits(&words, &found))).await
}

fn page_of_hits(words: &str, found: &Found) -> Page {
    let Found { hits, total } = found;
    let address = |hit: &Hit| format!("{}#{}", Address::new(&format!("{ROOT}/{}", hit.path)), hit.section_id);
    let content = html! {
        (heading("Search the manual", words))
        section.sheet.manual {
            @if words.is_empty() {
                p { "Type some words, such as “retry” or “restore backup”." }
            } @else if hits.is_empty() {
                p { "Nothing was found. Try other words, or open the " a href=(CONTENTS) { "contents" } "." }
            } @else if hits.iter().all(|hit| hit.missing > 0) {
                p.quiet { "No section has all of these words. These come closest:" }
            } @else if *total > hits.len() {
                p.quiet { "The best " (hits.len()) " of " (total) " sections:" }
            }
            @for hit in hits {
                p {
                    a href=(address(hit)) { strong { (hit.title) } }
                    br;
                    span.quiet { (hit.excerpt) }
                }
            }
        }
    };
    Page::new("Search the manual", content)
}
