//! Workflows that are written as code: their source files, the differences between versions, and stack traces.

use std::collections::{BTreeMap, BTreeSet};

use fleet_workflow::explain::{Code, split_trace};
use maud::{Html, html};
use serde_json::Value;

use super::{diff, notice, text};
use crate::address::Address;
use crate::visit::Visit;

/// The parameter with the path of the shown file.
const FILE: &str = "file";
/// The title of all that is not a source file. No file has an empty path.
const DEFINITION: (&str, &str) = ("", "Definition");

/// The address of the file at `path` on the `page` of a job or workflow.
pub(crate) fn address(page: &Address, path: &str) -> Address {
    page.clone().with("tab", "source").with(FILE, path)
}

/// `at`, such as `invoice.py:12`, as a link to that line on `page`. A place in a library is only text.
pub(crate) fn place(page: &Address, code: &Code<'_>, at: &str) -> Html {
    match at.rsplit_once(':').filter(|(path, _)| code.files.contains_key(path)) {
        Some((path, line)) => html! { a href={ (address(page, path)) "#line-" (line) } { (text::name(at)) } },
        None => text::name(at),
    }
}

/// Stands in place of the graph: the language, and links to the files on `page`.
pub(crate) fn sheet(page: &Address, code: &Code<'_>) -> Html {
    let files = html! {
        ul.list { @for path in code.paths() { li { a href=(address(page, path)) { (text::name(path)) } } } }
    };
    super::sheet(&format!("{} code", code.language), files)
}

/// The file that the address selects, or else the main file, with the numbers of its lines.
pub(crate) fn source(visit: &Visit, code: &Code<'_>) -> Html {
    let path = Some(visit.query(FILE)).filter(|path| !path.is_empty()).unwrap_or(code.main);
    let Some(file) = code.files.get(path) else {
        return notice::empty("This version has no such file", "Select another one in the list.", html! {});
    };
    let download = visit.offer("source.txt", "text/plain; charset=utf-8", || (*file).to_owned());
    html! {
        h2 { (text::name(path)) }
        (numbered(file))
        div.foot { a.end href=(download) { "Download" } }
    }
}

fn numbered(file: &str) -> Html {
    html! {
        pre.source.numbered tabindex="0" {
            @for (index, line) in file.lines().enumerate() { span id={ "line-" (index + 1) } { (line) "\n" } }
        }
    }
}

/// The stack trace in the `detail` of an error, if it has one.
pub(crate) fn trace(detail: &str) -> Html {
    html! {
        @if let Some(trace) = split_trace(detail).1 {
            pre.source.trace tabindex="0" role="group" aria-label="Stack trace" { (trace) }
        }
    }
}

/// The differences between two versions, file by file. Each version is a workflow file and its JSON.
pub(crate) fn differences(old: (&str, &Value), new: (&str, &Value)) -> Html {
    let [old, new] = [old, new].map(|(file, definition)| texts(file, definition));
    let paths: BTreeSet<&String> = old.keys().chain(new.keys()).collect();
    html! {
        @for path in paths.into_iter().filter(|path| old.get(*path) != new.get(*path)) {
            h3 {
                @if path == DEFINITION.0 { (DEFINITION.1) } @else { (text::name(path)) }
                @if !old.contains_key(path) { " (added)" } @else if !new.contains_key(path) { " (removed)" }
            }
            (diff::diff(old.get(path).map_or("", String::as_str), new.get(path).map_or("", String::as_str)))
        }
        @if old == new { p.quiet { "No line differs." } }
    }
}

/// The source files in a workflow `file` by their paths, and the rest of it.
fn texts(file: &str, definition: &Value) -> BTreeMap<String, String> {
    let Some(code) = Code::of(definition) else { return [(DEFINITION.0.to_owned(), file.to_owned())].into() };
    let mut rest = definition.clone();
    let tasks = rest["do"][0].as_object_mut().into_iter().flat_map(|entry| entry.values_mut());
    for with in tasks.filter_map(|task| task.get_mut("with")?.as_object_mut()) {
        with.shift_remove("files");
    }
    let files = code.files.iter().map(|(path, text)| ((*path).to_owned(), (*text).to_owned()));
    files.chain([(DEFINITION.0.to_owned(), format!("{rest:#}\n"))]).collect()
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn definition(files: Value) -> Value {
        json!({ "do": [{ "a": { "call": "code", "with": { "language": "python", "main": "a.py", "files": files } } }] })
    }

    #[test]
    fn only_changed_files_are_compared_line_by_line() {
        let old = definition(json!({ "a.py": "x = 1\ny = '<a>'\n", "same.py": "z\n", "old.py": "o\n" }));
        let new = definition(json!({ "a.py": "x = 1\ny = '<b>'\n", "same.py": "z\n" }));
        let page = differences(("", &old), ("", &new)).into_string();
        assert!(
            page.contains("<del>- y = '&lt;a&gt;'</del>") && page.contains("<ins>+ y = '&lt;b&gt;'</ins>"),
            "{page}"
        );
        assert!(page.contains("old.py</bdi> (removed)") && !page.contains("same.py") && !page.contains("Definition"));
    }

    #[test]
    fn places_link_to_numbered_lines() {
        let definition = definition(json!({ "a.py": "" }));
        let place = |at| place(&Address::new("/jobs/1"), &Code::of(&definition).unwrap(), at).into_string();
        assert_eq!(place("a.py:2"), r#"<a href="/jobs/1?tab=source&amp;file=a.py#line-2"><bdi>a.py:2</bdi></a>"#);
        assert_eq!(place("other.py:2"), "<bdi>other.py:2</bdi>");
        assert!(numbered("\r\n<b>\r\n").into_string().ends_with("<span id=\"line-2\">&lt;b&gt;\n</span></pre>"));
    }
}
