//! The links and paths in the manual lead somewhere.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use crate::{crates, files, read, report, root};

/// The name of the anchor that a Markdown viewer gives to `heading`.
fn anchor(heading: &str) -> String {
    let is_kept = |character: &char| character.is_alphanumeric() || " -_".contains(*character);
    heading.trim_start_matches('#').trim().to_lowercase().chars().filter(is_kept).collect::<String>().replace(' ', "-")
}

/// The text of a page outside its blocks of code.
fn prose(page: &Path) -> String {
    read(page).split("```").step_by(2).collect()
}

fn pages_of_crates() -> impl Iterator<Item = PathBuf> {
    crates().into_iter().map(|folder| folder.join("README.md")).filter(|page| page.exists())
}

#[test]
fn links_of_the_manual_lead_somewhere() {
    let mut pages = ["docs", ".github", "benches", "tests"].map(|folder| files(&root().join(folder), "md")).concat();
    pages.push(root().join("README.md"));
    pages.extend(pages_of_crates());
    let mut problems = Vec::new();
    let mut reached = BTreeSet::new();
    for page in &pages {
        let text = prose(page);
        let links = text.split("](").skip(1).filter_map(|rest| rest.split(')').next());
        for link in links.filter(|link| !link.contains(':')) {
            let (file, part) = link.split_once('#').unwrap_or((link, ""));
            let target = if file.is_empty() { page.clone() } else { page.with_file_name(file) };
            let has_part = || prose(&target).lines().any(|line| line.starts_with('#') && anchor(line) == part);
            match target.canonicalize() {
                Ok(real) if part.is_empty() || has_part() => reached.extend(Some(real).filter(|_| !file.is_empty())),
                _ => problems.push(format!("{}: {link}", page.display())),
            }
        }
    }
    let is_lost = |page: &&PathBuf| {
        page.starts_with(root().join("docs")) && !reached.contains(&page.canonicalize().expect("it exists"))
    };
    problems.extend(pages.iter().filter(is_lost).map(|page| format!("no page links to {}", page.display())));
    report("each link needs its file and heading, and each page a link", problems);
}

/// Whether `code` names a file or module that does not exist, from the root or in the short form of `architecture.md`.
fn is_dead_path(code: &str, crates: &[PathBuf]) -> bool {
    let is_path =
        code.bytes().all(|byte| byte.is_ascii_lowercase() || byte.is_ascii_digit() || b"/_-.".contains(&byte));
    let Some((first, rest)) = code.split_once('/').filter(|(first, _)| is_path && !first.is_empty()) else {
        return false;
    };
    let path = match crates.iter().find(|folder| folder.ends_with(first)) {
        Some(folder) => folder.join("src").join(rest),
        None if ["crates", "tests", "proto", "benches"].contains(&first) => root().join(code),
        None => return false,
    };
    !path.exists() && !path.with_extension("rs").exists()
}

#[test]
fn paths_in_the_pages_about_the_code_exist() {
    let crates = crates();
    assert!(is_dead_path("store/nothing", &crates) && !is_dead_path("store/table", &crates));
    let mut problems = Vec::new();
    let mut pages = ["docs/internals", "benches", "tests"].map(|folder| files(&root().join(folder), "md")).concat();
    pages.push(root().join("docs/reference/compatibility.md"));
    pages.extend(pages_of_crates());
    for page in pages {
        let text = prose(&page);
        let dead = text.split('`').skip(1).step_by(2).filter(|code| is_dead_path(code, &crates));
        problems.extend(dead.map(|code| format!("{}: {code}", page.display())));
    }
    report("a page names code that has moved", problems);
}

#[test]
fn contents_list_every_page() {
    let docs = root().join("docs");
    let contents = read(&docs.join("SUMMARY.md"));
    let pages = files(&docs, "md");
    let names = pages.iter().map(|page| page.strip_prefix(&docs).expect("it is below").display().to_string());
    let missing = names.filter(|name| name != "SUMMARY.md" && !contents.contains(&format!("({name})")));
    report("docs/SUMMARY.md must list each page, or the site lacks it", missing.collect());
}
