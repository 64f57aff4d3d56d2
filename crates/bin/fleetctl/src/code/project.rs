//! Finds the files with workflows in the folder of a project.
//!
//! Importing a file runs it, so its text decides. A file that only looks like a workflow fails when it is loaded.

use std::path::{Path, PathBuf};
use std::{fs, io};

use fleet_core::Error;
use fleet_effects::language_of;

use crate::error::invalid;

/// Folders with libraries or tests, at any level.
const SKIPPED_FOLDERS: [&str; 6] = ["node_modules", "site-packages", "__pycache__", "__tests__", "test", "tests"];
/// Folders with copies of the source, if they are at the top of a project.
const OUTPUT_FOLDERS: [&str; 3] = ["build", "dist", "out"];

/// The paths in `given`, with each folder replaced by its workflow files.
pub(crate) fn workflow_files(given: &[String]) -> Result<Vec<String>, Error> {
    let mut files = Vec::new();
    for path in given {
        if !Path::new(path).is_dir() {
            files.push(path.clone());
            continue;
        }

        let found = search(Path::new(path))?;
        if found.is_empty() {
            return Err(invalid(format!("the folder {path} has no workflow")).with_next_step("Name the files instead."));
        }
        files.extend(found.iter().map(|file| file.to_string_lossy().into_owned()));
    }
    Ok(files)
}

/// The workflow files in `folder` and below it, in the order of their paths. Links to folders are not followed.
fn search(folder: &Path) -> Result<Vec<PathBuf>, Error> {
    let mut found = Vec::new();
    for entry in fs::read_dir(folder).map_err(|source| unreadable(folder, source))? {
        let entry = entry.map_err(|source| unreadable(folder, source))?;
        let name = entry.file_name().to_string_lossy().into_owned();
        if name.starts_with('.') {
            continue;
        }

        let path = entry.path();
        if path.is_dir() {
            if !path.is_symlink() && !is_skipped_folder(folder, &name) {
                found.extend(search(&path)?);
            }
        } else if !is_skipped_file(&path, &name) && has_workflow(&path, &name)? {
            found.push(path);
        }
    }
    found.sort();
    Ok(found)
}

fn is_skipped_folder(parent: &Path, name: &str) -> bool {
    let is_at_top = ["pyproject.toml", "package.json"].iter().any(|file| parent.join(file).is_file());
    let is_virtual_environment = parent.join(name).join("pyvenv.cfg").is_file();
    SKIPPED_FOLDERS.contains(&name) || (is_at_top && OUTPUT_FOLDERS.contains(&name)) || is_virtual_environment
}

/// Whether the file is a test, or an output of the TypeScript compiler.
fn is_skipped_file(path: &Path, name: &str) -> bool {
    match name.rsplit_once('.') {
        Some((stem, "py")) => stem.starts_with("test_") || stem.ends_with("_test") || stem == "conftest",
        Some((_, "js")) if path.with_extension("ts").is_file() => true,
        Some((_, "mjs")) if path.with_extension("mts").is_file() => true,
        Some((stem, _)) => matches!(stem.rsplit_once('.'), Some((_, "test" | "spec" | "d"))),
        None => true,
    }
}

fn has_workflow(path: &Path, name: &str) -> Result<bool, Error> {
    let is_code = language_of(name).is_some();
    let lowercase = name.to_ascii_lowercase();
    if !is_code && !matches!(lowercase.rsplit_once('.'), Some((_, "yaml" | "yml" | "json"))) {
        return Ok(false);
    }

    let bytes = fs::read(path).map_err(|source| unreadable(path, source))?;
    // Without its zeros, UTF-16 has the same words.
    let text = String::from_utf8_lossy(&bytes).replace('\0', "");
    let has_key = |key: &str| text.contains(&format!("{key}:")) || text.contains(&format!("\"{key}\""));
    Ok(if is_code { defines_workflow(&text) } else { has_key("document") && has_key("dsl") })
}

/// Whether `source` calls the function `workflow` of a package, or imports it under another name.
fn defines_workflow(source: &str) -> bool {
    let names_package = source.contains("fleet_workflows") || source.contains("fleet-workflows");
    let mut lines = source.lines().map(str::trim).filter(|line| !line.starts_with(['#', '/', '*']));
    lines.any(|line| {
        line.match_indices("workflow").any(|(start, word)| {
            let (before, rest) = line.split_at(start);
            let after = rest.strip_prefix(word).unwrap_or(rest);
            let is_word = !before.ends_with(|last: char| last.is_alphanumeric() || last == '_');
            let is_call = after.starts_with(['(', '<']);
            let is_renamed = after.starts_with(" as ") && (before.is_empty() || before.contains("import "));
            // The function may come through a module of the project.
            let is_definition = before == "@" || (before.starts_with("export ") && !before.contains("function"));
            is_word && if names_package { is_call || is_renamed } else { is_call && is_definition }
        })
    })
}

fn unreadable(path: &Path, source: io::Error) -> Error {
    Error::unreadable(format!("read {}", path.display()), source, "If it is a link, correct or remove it.")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_sources_of_workflows_are_found() {
        let python = "@workflow('shop/order')";
        let typescript = "export const order = workflow({ name: 'shop/order' }, run);";
        let found = [
            ("book.yaml", "document:\n  dsl: 1.0.3"),
            ("src/build/order.py", python),
            ("src/order.ts", typescript),
            ("src/renamed.py", "from fleet_workflows import workflow as flow"),
        ];
        let others = [
            ("package.json", "{}"),
            (".git/order.py", python),
            ("dist/order.js", typescript),
            ("env/pyvenv.cfg", ""),
            ("env/order.py", python),
            ("node_modules/order.js", typescript),
            ("src/client.py", "import fleet_workflows\n# @workflow('a/b')\nstart_workflow()"),
            ("src/order.js", typescript),
            ("src/order.test.ts", typescript),
            ("src/test_order.py", python),
        ];
        let folder = tempfile::tempdir().unwrap();
        let given = [folder.path().display().to_string()];
        assert!(workflow_files(&given).unwrap_err().message.ends_with("has no workflow"));

        for (name, text) in found.into_iter().chain(others) {
            let file = folder.path().join(name);
            fs::create_dir_all(file.parent().unwrap()).unwrap();
            fs::write(file, text).unwrap();
        }
        assert_eq!(search(folder.path()).unwrap(), found.map(|(name, _)| folder.path().join(name)));
    }
}
