//! Reads a folder from the disk.
//!
//! Each YAML or JSON file must be a workflow, its tests, or sections of the folder. Any other one is an error, because a file
//! that is skipped would look like a deletion. Loading code runs it, so only the code that `fleet.yaml` lists is read.

use std::collections::BTreeMap;
use std::path::Path;

use fleet_core::{Error, ErrorKind, wildcard};
use fleet_effects::language_of;
use fleet_operations::workflows::folders::Folder;
use fleet_operations::workflows::folders::views::ObjectId;
use fleet_workflow::source::{self, Content, Member, Node, Position, Tree};

use crate::code::read_workflows;
use crate::commands::validate::warn;
use crate::error::invalid;
use crate::input::read_workflow;
use crate::render;

/// The file that makes a directory a folder for `apply`.
pub(in crate::commands) const MAIN_FILE: &str = "fleet.yaml";
const SECTIONS: [&str; 4] = ["queues", "schedules", "triggers", "variables"];
const FILES_MAX: usize = 10_000;
/// It also ends a loop of links.
const DEPTH_MAX: usize = 16;

#[derive(Default)]
struct Reader {
    folder: Folder,
    ignored: Vec<String>,
    code: Vec<String>,
    /// The file that has declared each object.
    places: BTreeMap<String, String>,
}

pub(in crate::commands) async fn read(root: &Path) -> Result<Folder, Error> {
    let full = |path: &str| root.join(path).to_string_lossy().into_owned();
    if !root.join(MAIN_FILE).is_file() {
        return Err(Error::new(ErrorKind::NotFound, format!("{} does not exist", full(MAIN_FILE)))
            .with_next_step("Create it with a line such as `name: shop`, or write a folder with `fleetctl export`."));
    }
    let mut reader = Reader::default();
    reader.add_sections(MAIN_FILE, &parse(MAIN_FILE, &read_workflow(&full(MAIN_FILE))?)?)?;
    if reader.folder.name.is_empty() {
        return Err(invalid(format!("{MAIN_FILE} needs a `name` that no other folder has")));
    }

    let mut paths = Vec::new();
    reader.list(root, "", &mut paths)?;
    paths.sort();
    for path in paths.iter().filter(|path| *path != MAIN_FILE) {
        if [".yaml", ".yml", ".json"].iter().any(|extension| path.to_ascii_lowercase().ends_with(extension)) {
            reader.add_file(path, read_workflow(&full(path))?)?;
        } else if language_of(path).is_some()
            && !reader.code.iter().any(|listed| listed.split(':').next() == Some(path))
        {
            render::say(&format!("Skipped {path}. List it in `code` or `ignore` of {MAIN_FILE}."));
        }
    }

    for path in std::mem::take(&mut reader.code) {
        for (number, file) in (1..).zip(read_workflows(&full(&path)).await?) {
            reader.add_workflow(&format!("{path} (workflow {number})"), file)?;
        }
    }
    Ok(reader.folder)
}

fn wrong(path: &str, position: Position, problem: &str) -> Error {
    invalid(format!("{path}:{}:{}: {problem}", position.line, position.column))
}

fn parse(path: &str, file: &[u8]) -> Result<Tree, Error> {
    let tree = source::parse(file).and_then(|tree| tree.errors.first().cloned().map_or(Ok(tree), Err));
    tree.map_err(|error| wrong(path, error.position, &error.message))
}

/// The members of an object. A key without a value has none.
fn members<'a>(path: &str, node: &'a Node) -> Result<&'a [Member], Error> {
    match &node.content {
        Content::Object(members) => Ok(members),
        Content::Null => Ok(&[]),
        _ => {
            Err(wrong(path, node.position, &format!("expected lines such as `name: value`, but found {}", node.kind())))
        }
    }
}

impl Reader {
    /// Adds the files below `directory`, which is empty or ends with `/`. Hidden names are left out.
    fn list(&self, root: &Path, directory: &str, paths: &mut Vec<String>) -> Result<(), Error> {
        let unreadable = |path: &str, source: std::io::Error| {
            invalid(format!("read {}", root.join(path).display())).with_source(source)
        };
        for entry in std::fs::read_dir(root.join(directory)).map_err(|source| unreadable(directory, source))? {
            let name =
                entry.map_err(|source| unreadable(directory, source))?.file_name().to_string_lossy().into_owned();
            let path = format!("{directory}{name}");
            let ignores = |pattern: &String| {
                wildcard::matches(pattern.trim_start_matches("./").trim_end_matches('/'), &path, false)
            };
            if name.starts_with('.') || name == "node_modules" || self.ignored.iter().any(ignores) {
                continue;
            }
            if paths.len() >= FILES_MAX || path.matches('/').count() > DEPTH_MAX {
                return Err(invalid(format!("{path}: a folder has at most {FILES_MAX} files in {DEPTH_MAX} levels")));
            }

            match std::fs::metadata(root.join(&path)).map_err(|source| unreadable(&path, source))?.is_dir() {
                true => self.list(root, &format!("{path}/"), paths)?,
                false => paths.push(path),
            }
        }
        Ok(())
    }

    fn add_file(&mut self, path: &str, file: Vec<u8>) -> Result<(), Error> {
        let advise =
            |error: Error| error.with_next_step(format!("Correct the file, or list it in `ignore` of {MAIN_FILE}."));
        let tree = parse(path, &file).map_err(advise)?;
        let has = |key: &str| tree.root.get(key).is_some();

        if has("document") || has("do") || fleet_import::convert(&file).is_some() {
            self.add_workflow(path, file)
        } else if has("tests") && has("workflow") {
            Ok(())
        } else {
            self.add_sections(path, &tree).map_err(advise)
        }
    }

    fn add_workflow(&mut self, path: &str, file: Vec<u8>) -> Result<(), Error> {
        // The site reports errors, because it may have another version.
        if let Ok(parsed) = fleet_workflow::parse(&file) {
            warn(path, &parsed.notes);
        }
        let text =
            String::from_utf8(file).map_err(|source| invalid(format!("{path} is not UTF-8")).with_source(source))?;
        self.folder.workflows.insert(path.to_owned(), text);
        Ok(())
    }

    fn add_sections(&mut self, path: &str, tree: &Tree) -> Result<(), Error> {
        for Member { key, position, value } in members(path, &tree.root)? {
            let mistyped = |error: serde_json::Error| wrong(path, *position, &format!("`{key}`: {error}"));
            let texts = || serde_json::from_value::<Vec<String>>(value.to_value()).map_err(mistyped);
            match (key.as_str(), path) {
                ("name", MAIN_FILE) => self.folder.name = serde_json::from_value(value.to_value()).map_err(mistyped)?,
                ("ignore", MAIN_FILE) => self.ignored = texts()?,
                ("code", MAIN_FILE) => self.code = texts()?,
                ("skip", MAIN_FILE) if texts()?.iter().all(|key| ObjectId::from_key(key).is_some()) => {
                    self.folder.skip = texts()?
                }
                ("skip", MAIN_FILE) => {
                    return Err(wrong(path, *position, "`skip` lists objects such as `trigger/shop.order`"));
                }
                (section, _) if SECTIONS.contains(&section) => {
                    members(path, value)?.iter().try_for_each(|object| self.add_object(path, tree, section, object))?;
                }
                _ => {
                    let problem = format!("`{}` is none of the sections {}", key.escape_debug(), SECTIONS.join(", "));
                    return Err(wrong(path, *position, &problem));
                }
            }
        }
        Ok(())
    }

    /// Adds a queue, schedule or trigger, or the variables of a namespace.
    fn add_object(&mut self, path: &str, tree: &Tree, section: &str, object: &Member) -> Result<(), Error> {
        let settings = members(path, &object.value)?;
        let mut claim = |name: String, position: Position| match self.places.insert(name.clone(), path.to_owned()) {
            Some(first) => Err(wrong(path, position, &format!("{first} already has `{name}`"))),
            None => Ok(()),
        };
        if section == "variables" {
            for variable in settings {
                claim(format!("{section}.{}.{}", object.key, variable.key), variable.position)?;
                check_digits(path, tree, &variable.value)?;
            }
        } else {
            claim(format!("{section}.{}", object.key), object.position)?;
            object.value.get("input").map_or(Ok(()), |input| check_digits(path, tree, input))?;
        }

        let objects = match section {
            "queues" => &mut self.folder.queues,
            "schedules" => &mut self.folder.schedules,
            "triggers" => &mut self.folder.triggers,
            _ => &mut self.folder.variables,
        };
        objects
            .entry(object.key.clone())
            .or_default()
            .extend(settings.iter().map(|one| (one.key.clone(), one.value.to_value())));
        Ok(())
    }
}

/// Refuses a number that would lose digits, such as the postal code `01234` or the version `1.10`.
fn check_digits(path: &str, tree: &Tree, node: &Node) -> Result<(), Error> {
    match (&node.content, tree.spellings.get(&node.position)) {
        (Content::Number(number), Some(written)) if *written != number.to_string() => {
            Err(wrong(path, node.position, &format!("write the number {number}, or the text '{written}' in quotes")))
        }
        (Content::Array(items), _) => items.iter().try_for_each(|item| check_digits(path, tree, item)),
        (Content::Object(members), _) => members.iter().try_for_each(|member| check_digits(path, tree, &member.value)),
        _ => Ok(()),
    }
}
