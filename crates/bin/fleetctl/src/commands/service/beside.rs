//! What a Compose file finds on this machine: variables, files and folders, and the files that Docker Compose would merge with it.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};

use fleet_compose::Surroundings;
use fleet_core::Error;

use super::files::read;
use crate::error::invalid;

/// The names under which Docker Compose looks for its file, in its order.
const USUAL_NAMES: [&str; 4] = ["compose.yaml", "compose.yml", "docker-compose.yml", "docker-compose.yaml"];
const OVERRIDE_NAMES: [&str; 4] =
    ["compose.override.yml", "compose.override.yaml", "docker-compose.override.yml", "docker-compose.override.yaml"];
/// Most files and folders below a folder that is mounted.
const ENTRIES_MAX: usize = 100;
/// The files that only keep an empty folder in Git.
const PLACEHOLDERS: [&str; 3] = [".gitkeep", ".gitignore", ".keep"];

/// The variables of this process and the files beside a Compose file. It remembers those that were used.
#[derive(Default)]
pub(super) struct Here {
    folder: PathBuf,
    /// Whether the `.env` of the working directory comes before that in the folder, because it has named the file.
    pub(super) has_outer_variables: bool,
    pub(super) variables: BTreeMap<String, String>,
    pub(super) files: BTreeMap<String, String>,
    /// The notices about what is not sent.
    pub(super) notices: BTreeSet<String>,
    /// The first variable or file that exists, but cannot be read.
    pub(super) problem: Option<String>,
}

impl Here {
    pub(super) fn beside(file: &str) -> Self {
        Self { folder: Path::new(file).parent().map(Path::to_owned).unwrap_or_default(), ..Self::default() }
    }

    /// The files that `COMPOSE_FILE` names, in the environment or in `.env`.
    fn listed_files(&mut self) -> Option<Vec<String>> {
        let list = fleet_compose::variable("COMPOSE_FILE", self).filter(|list| !list.is_empty())?;
        let separator = fleet_compose::variable("COMPOSE_PATH_SEPARATOR", self).filter(|sign| !sign.is_empty());
        Some(list.split(separator.as_deref().unwrap_or(":")).map(str::to_owned).collect())
    }
}

impl Surroundings for Here {
    fn variable(&mut self, name: &str) -> Option<String> {
        let outer =
            || self.has_outer_variables.then(|| fleet_compose::variable(name, &mut Self::default()))?.map(Into::into);
        let Ok(value) = std::env::var_os(name).or_else(outer)?.into_string() else {
            self.problem.get_or_insert(format!("the variable {name} is not UTF-8"));
            return None;
        };
        self.variables.insert(name.to_owned(), value.clone());
        Some(value)
    }

    fn file(&mut self, path: &str) -> std::io::Result<Option<String>> {
        let place = Path::new(".").join(&self.folder).join(path.trim_end_matches('/'));
        let text = match path.ends_with('/') {
            true if place.is_file() => return Ok(None),
            true => listing(&place, &mut self.notices)
                .map_err(|problem| format!("read the folder {}: {problem}", place.display())),
            // A virtual environment of Python often has the name of the file with variables.
            false if !place.exists() || path == fleet_compose::VARIABLES_FILE && place.is_dir() => return Ok(None),
            false => read(&place.to_string_lossy()).map_err(|error| fleet_core::error::chain(&error)),
        };
        let text = text
            .inspect_err(|problem| _ = self.problem.get_or_insert(problem.clone()))
            .map_err(std::io::Error::other)?;
        self.files.insert(path.to_owned(), text.clone());
        Ok(Some(text))
    }
}

/// The paths of the files below `folder`, one in each line. Subfolders without files are named in `notices`.
fn listing(folder: &Path, notices: &mut BTreeSet<String>) -> Result<String, String> {
    let mut waiting =
        Vec::from_iter(folder.try_exists().map_err(|error| error.to_string())?.then(|| folder.to_owned()));
    let mut files = Vec::new();
    let mut subfolders = BTreeSet::new();
    let mut count = 0;
    while let Some(next) = waiting.pop() {
        for entry in std::fs::read_dir(next).map_err(|error| error.to_string())? {
            let path = entry.map_err(|error| error.to_string())?.path();
            count += 1;
            if count > ENTRIES_MAX {
                return Err(format!(
                    "it has more than {ENTRIES_MAX} entries; copy it to the node, and use its absolute path"
                ));
            }

            let below = path.strip_prefix(folder).ok().and_then(Path::to_str).filter(|below| !below.contains('\n'));
            let below = below.ok_or_else(|| format!("{} has an unusual name", path.display()))?.to_owned();
            if path.is_symlink() {
                return Err(format!("{below} is a link, which may lead to a private file; mount it by itself"));
            } else if path.is_dir() {
                subfolders.insert(below);
                waiting.push(path);
            } else if !path.is_file() {
                return Err(format!("{below} is no ordinary file"));
            } else if !PLACEHOLDERS.iter().any(|name| path.ends_with(name)) {
                files.push(below);
            }
        }
    }

    subfolders.retain(|subfolder| !files.iter().any(|file| Path::new(file).starts_with(subfolder)));
    if !subfolders.is_empty() {
        notices.insert(format!(
            "the empty subfolders of {} do not reach the container: {}; mount each one that it needs",
            folder.components().collect::<PathBuf>().display(),
            Vec::from_iter(subfolders).join(", ")
        ));
    }

    files.sort();
    Ok(files.join("\n"))
}

/// The file that Docker Compose would merge with `file`, if there is one.
fn override_of(file: &str) -> Option<String> {
    let path = Path::new(file);
    path.file_name().filter(|name| USUAL_NAMES.iter().any(|usual| name == usual))?;
    let candidates = OVERRIDE_NAMES.map(|name| path.with_file_name(name));
    candidates.into_iter().find(|candidate| candidate.exists()).map(|found| found.display().to_string())
}

/// The files that Docker Compose reads in the working directory if it is given none.
pub(super) fn usual_files() -> Result<Vec<String>, Error> {
    if let Some(listed) = Here::default().listed_files() {
        return Ok(listed);
    }
    let first = USUAL_NAMES.into_iter().find(|name| Path::new(name).exists()).ok_or_else(|| {
        invalid("this folder has no compose.yaml").with_next_step("Name a file, or a service with `--service`.")
    })?;
    Ok(std::iter::once(first.to_owned()).chain(override_of(first)).collect())
}

/// The notice about the files that Docker Compose would merge with the first of the `given` ones, but that are not among them.
pub(super) fn unread_files(given: &[String]) -> Option<String> {
    let first = given.first().filter(|first| *first != "-")?;
    let mut here = Here::beside(first);
    let mut unread: Vec<PathBuf> = match here.listed_files() {
        Some(listed) => listed.iter().map(|name| here.folder.join(name)).collect(),
        None => vec![first.into(), override_of(first)?.into()],
    };

    let is_given =
        |path: &PathBuf| given.iter().any(|name| Path::new(name).canonicalize().ok() == path.canonicalize().ok());
    unread.iter().any(is_given).then_some(())?;
    unread.retain(|path| !is_given(path));
    let names = Vec::from_iter(unread.iter().map(|path| path.display().to_string())).join(", ");
    (!unread.is_empty()).then(|| format!("{names} is not read; to merge it, name it after the first file"))
}
