//! Style sheet, scripts and icon. They are part of the program. An address has the digest of its file, so browsers keep it.

use std::sync::LazyLock;

use axum::http::header;
use axum::routing::get;
use fleet_core::Digest;

use crate::page::Routes;

const CSS: &str = "text/css; charset=utf-8";
const SCRIPT: &str = "text/javascript; charset=utf-8";

/// The files of `assets/` as one text.
macro_rules! joined {
    ($($name:literal),+) => { concat!($(include_str!(concat!("../assets/", $name))),+) };
}

/// Name, media type and content.
const FILES: [(&str, &str, &str); 10] = [
    (
        "fleet.css",
        CSS,
        joined!(
            "base.css",
            "parts.css",
            "pages.css",
            "manage.css",
            "graph.css",
            "designer.css",
            "task-form.css",
            "recipes.css",
            "manual.css"
        ),
    ),
    ("fleet.js", SCRIPT, joined!("live.js", "keys.js", "parts.js", "graph.js")),
    ("forms.js", SCRIPT, joined!("forms.js", "search.js")),
    ("designer.js", SCRIPT, joined!("designer.js")),
    ("editing.js", SCRIPT, joined!("source.js", "picking.js")),
    ("adding.js", SCRIPT, joined!("adding.js")),
    ("recipes.js", SCRIPT, joined!("recipes.js")),
    ("demon.js", SCRIPT, joined!("demon.js")),
    ("theme.js", SCRIPT, joined!("theme.js")),
    ("icon.svg", "image/svg+xml", joined!("icon.svg")),
];

pub(crate) fn routes() -> Routes {
    FILES.into_iter().fold(Routes::new(), |routes, (name, media_type, content)| {
        let headers = [
            (header::CONTENT_TYPE, media_type),
            (header::CACHE_CONTROL, "private, max-age=31536000, immutable"),
            (header::X_CONTENT_TYPE_OPTIONS, "nosniff"),
        ];
        routes.route(&format!("/ui/assets/{name}"), get(move || std::future::ready((headers.clone(), content))))
    })
}

pub(crate) fn address(name: &str) -> String {
    static VERSION: LazyLock<String> = LazyLock::new(|| {
        let all: String = FILES.iter().map(|(_, _, content)| *content).collect();
        Digest::of(all.as_bytes()).to_string().chars().take(12).collect()
    });
    format!("/ui/assets/{name}?v={}", *VERSION)
}
