//! Reads values from the tree of a file, and collects errors and notices with their lines.
//!
//! A value with an error becomes `None`, and reading continues, so that one attempt shows all errors.

use std::collections::BTreeMap;
use std::{fmt, io};

use fleet_workflow::source::{self, Content, Member, Node, Position};

use crate::folders::Folders;
use crate::{Outcome, Problem, Surroundings, VARIABLES_FILE, interpolation, merging, words};

/// Most bytes that variables, env files and configs may add to one file, with each use counted.
const ADDED_BYTES_MAX: usize = 16 << 20;

/// The values of variables, by name.
pub(crate) type Variables = BTreeMap<String, String>;

/// A value and its place.
#[derive(Clone)]
pub(crate) struct Field<'a> {
    pub(crate) node: &'a Node,
    line: u32,
    /// Such as `services.web.ports`.
    path: String,
}

impl<'a> Field<'a> {
    /// `node`, which has this `path`.
    pub(crate) fn at(node: &'a Node, path: &str) -> Self {
        Self { node, line: node.position.line, path: path.to_owned() }
    }

    pub(crate) fn is_map(&self) -> bool {
        matches!(self.node.content, Content::Object(_))
    }

    pub(crate) fn is_list(&self) -> bool {
        matches!(self.node.content, Content::Array(_))
    }

    pub(crate) fn is_null(&self) -> bool {
        self.node.content == Content::Null
    }

    fn member(&self, member: &'a Member) -> Self {
        let path = if self.path.is_empty() { member.key.clone() } else { format!("{}.{}", self.path, member.key) };
        Self { node: &member.value, line: member.position.line, path }
    }
}

/// A mapping whose keys are taken one by one. [`Reader::finish`] refuses the rest.
#[derive(Default)]
pub(crate) struct Map<'a> {
    left: Vec<(String, Field<'a>)>,
    /// The keys that were asked for, as suggestions.
    known: Vec<&'static str>,
}

impl<'a> Map<'a> {
    /// The value of `key`, unless it is absent or null.
    pub(crate) fn take(&mut self, key: &'static str) -> Option<Field<'a>> {
        self.known.push(key);
        let position = self.left.iter().position(|(name, _)| name == key)?;
        Some(self.left.remove(position).1).filter(|field| !field.is_null())
    }

    /// Accepts a key that means nothing.
    pub(crate) fn skip(&mut self, key: &'static str) {
        self.take(key);
    }
}

/// A file that was read. The lines of all files are numbered through, so that a merged value still knows its file.
struct Origin {
    /// The number before that of its first line.
    offset: u32,
    name: String,
    /// The folder of its relative paths, seen from that of the first file.
    folder: String,
}

/// The state of reading one file, with those that belong to it.
pub(crate) struct Reader<'s> {
    /// Without them, texts have no variables.
    surroundings: Option<&'s mut dyn Surroundings>,
    /// The variables in [`VARIABLES_FILE`].
    defaults: Variables,
    /// The namespace of its services, once that is known.
    pub(crate) namespace: String,
    /// Whether a service has `deploy`, so that the file may have been written for Swarm.
    pub(crate) may_be_stack: bool,
    pub(crate) folders: Folders,
    origins: Vec<Origin>,
    /// The lines of all of them, or more.
    lines: u32,
    errors: Vec<Problem>,
    notices: Vec<Problem>,
    /// The notices about variables that are not set.
    unset_notices: Vec<Problem>,
    /// See [`ADDED_BYTES_MAX`].
    added_bytes: usize,
}

impl<'s> Reader<'s> {
    pub(crate) fn new(surroundings: Option<&'s mut dyn Surroundings>) -> Self {
        let mut reader = Self {
            surroundings,
            defaults: Variables::new(),
            namespace: String::new(),
            may_be_stack: false,
            folders: Folders::default(),
            origins: Vec::new(),
            lines: 0,
            errors: Vec::new(),
            notices: Vec::new(),
            unset_notices: Vec::new(),
            added_bytes: 0,
        };
        let start = Node { position: Position { line: 1, column: 1 }, content: Content::Null };
        reader.defaults =
            reader.variables_in(&Field::at(&start, ""), VARIABLES_FILE, false, &Variables::new(), Variables::new());
        reader
    }

    /// Parses `file`, which has no variables, and reads its content with `read`.
    pub(crate) fn read<Content>(file: &[u8], read: impl FnOnce(&mut Self, &Field<'_>) -> Content) -> Outcome<Content> {
        let mut reader = Self::new(None);
        let tree = reader.load("", "", file);
        reader.conclude(tree, read)
    }

    /// The tree of the file with this `name`, whose relative paths begin in `folder`.
    pub(crate) fn load(&mut self, name: &str, folder: &str, bytes: &[u8]) -> Option<Node> {
        let offset = self.lines;
        self.origins.push(Origin { offset, name: name.to_owned(), folder: folder.to_owned() });
        self.lines = offset.saturating_add(bytes.len().min(source::MAX_BYTES) as u32 + 2);

        let problem = |error: source::SyntaxError| Problem::at(offset + error.position.line, error.message);
        let mut tree = source::parse_literally(bytes).map_err(|error| self.errors.push(problem(error))).ok()?;
        self.errors.extend(tree.errors.into_iter().map(problem));
        merging::normalize(&mut tree.root, offset);
        Some(tree.root)
    }

    /// Reads the content of `tree` with `read`, and returns it with all notices, or else all errors.
    pub(crate) fn conclude<Content>(
        mut self,
        tree: Option<Node>,
        read: impl FnOnce(&mut Self, &Field<'_>) -> Content,
    ) -> Outcome<Content> {
        let content = tree.map(|tree| read(&mut self, &Field { node: &tree, line: 1, path: String::new() }));
        if self.is_full() {
            let message =
                format!("its variables, env files and configs expand to more than {} MiB", ADDED_BYTES_MAX >> 20);
            return Err(vec![Problem::at(1, message)]);
        }

        for problems in [&mut self.errors, &mut self.notices] {
            problems.sort();
            problems.dedup();
        }
        // An empty variable may be the cause of an error in its line.
        let is_cause = |notice: &&Problem| {
            self.unset_notices.contains(notice) && self.errors.iter().any(|error| error.line == notice.line)
        };
        let causes: Vec<Problem> = self.notices.iter().filter(is_cause).cloned().collect();
        self.errors.extend(causes);
        self.errors.sort_by_key(|error| error.line);

        match content.filter(|_| self.errors.is_empty()) {
            Some(content) => Ok((content, self.in_their_files(&self.notices))),
            None => Err(self.in_their_files(&self.errors)),
        }
    }

    fn origin(&self, line: u32) -> Option<&Origin> {
        self.origins.iter().rfind(|origin| origin.offset < line)
    }

    fn in_their_files(&self, problems: &[Problem]) -> Vec<Problem> {
        let located = |problem: &Problem| match self.origin(problem.line).filter(|origin| origin.offset > 0) {
            Some(origin) => {
                Problem { line: problem.line - origin.offset, file: Some(origin.name.clone()), ..problem.clone() }
            }
            None => problem.clone(),
        };
        problems.iter().map(located).collect()
    }

    /// The `path` that `field` names, seen from the folder of the first file.
    pub(crate) fn place(&self, field: &Field<'_>, path: &str) -> String {
        match self.origin(field.line).filter(|origin| !origin.folder.is_empty() && !path.starts_with('/')) {
            Some(origin) => format!("{}/{}", origin.folder, path.trim_start_matches("./")),
            None => path.to_owned(),
        }
    }

    /// The result of `look`, without its errors and notices. It is for a part that is read again later.
    pub(crate) fn quietly<T>(&mut self, look: impl FnOnce(&mut Self) -> T) -> T {
        let before = (self.errors.len(), self.notices.len());
        let found = look(self);
        self.errors.truncate(before.0);
        self.notices.truncate(before.1);
        found
    }

    fn problem(field: &Field<'_>, text: &str) -> Problem {
        let message = if field.path.is_empty() { text.to_owned() } else { format!("{}: {text}", field.path) };
        Problem::at(field.line, message)
    }

    pub(crate) fn error(&mut self, field: &Field<'_>, text: impl fmt::Display) {
        self.errors.push(Self::problem(field, &text.to_string()));
    }

    pub(crate) fn notice(&mut self, field: &Field<'_>, text: impl AsRef<str>) {
        self.notices.push(Self::problem(field, text.as_ref()));
    }

    /// Whether the file has grown too much. Reading then continues without further values, and its result is an error.
    pub(crate) fn is_full(&self) -> bool {
        self.added_bytes > ADDED_BYTES_MAX
    }

    /// Counts `text`, which is added to the file.
    pub(crate) fn counted(&mut self, text: String) -> String {
        self.count(text.len());
        text
    }

    pub(crate) fn count(&mut self, bytes: usize) {
        self.added_bytes += bytes;
    }

    pub(crate) fn error_count(&self) -> usize {
        self.errors.len()
    }

    /// Accepts `key` with a notice.
    pub(crate) fn notice_of(&mut self, map: &mut Map<'_>, key: &'static str, text: &str) {
        map.take(key).into_iter().for_each(|field| self.notice(&field, text));
    }

    /// Refuses `key` with a reason.
    pub(crate) fn refuse(&mut self, map: &mut Map<'_>, key: &'static str, text: &str) {
        map.take(key).into_iter().for_each(|field| self.error(&field, text));
    }

    /// Refuses the keys that nobody has taken. Those that begin with `x-` belong to other programs.
    pub(crate) fn finish(&mut self, map: Map<'_>) {
        for (key, field) in map.left.iter().filter(|(key, _)| !key.starts_with("x-") || key == "x-fleet") {
            let similar =
                map.known.iter().find(|known| strsim::damerau_levenshtein(known, key) <= 2.min(key.len() / 3));
            let hint = similar.map(|known| format!("; did you mean `{known}`?")).unwrap_or_default();
            self.error(field, format!("Fleet does not support this key{hint}"));
        }
    }

    /// The members of a mapping.
    pub(crate) fn entries<'a>(&mut self, field: &Field<'a>) -> Vec<(String, Field<'a>)> {
        let Content::Object(members) = &field.node.content else {
            if !field.is_null() {
                self.error(field, "expected a mapping");
            }
            return Vec::new();
        };
        members.iter().map(|member| (member.key.clone(), field.member(member))).collect()
    }

    pub(crate) fn map<'a>(&mut self, field: &Field<'a>) -> Map<'a> {
        Map { left: self.entries(field), known: Vec::new() }
    }

    /// Reads the mapping at `key` with `read`, and refuses its other keys.
    pub(crate) fn section<'a, T>(
        &mut self,
        map: &mut Map<'a>,
        key: &'static str,
        read: impl FnOnce(&mut Self, &mut Map<'a>) -> T,
    ) -> Option<T> {
        let mut section = self.map(&map.take(key)?);
        let value = read(self, &mut section);
        self.finish(section);
        Some(value)
    }

    /// The items of the list at `key`. A single value is a list of one.
    pub(crate) fn items<'a>(&mut self, map: &mut Map<'a>, key: &'static str) -> Vec<Field<'a>> {
        map.take(key).map(|field| Self::items_of(&field)).unwrap_or_default()
    }

    pub(crate) fn items_of<'a>(field: &Field<'a>) -> Vec<Field<'a>> {
        let Content::Array(nodes) = &field.node.content else { return vec![field.clone()] };
        nodes.iter().map(|node| Field { node, line: node.position.line, path: field.path.clone() }).collect()
    }

    /// A scalar as it was typed.
    pub(crate) fn raw(&mut self, field: &Field<'_>) -> Option<String> {
        let text = match &field.node.content {
            Content::Text(text) => text.clone(),
            Content::Number(number) => number.to_string(),
            Content::Boolean(value) => value.to_string(),
            Content::Null | Content::Array(_) | Content::Object(_) => {
                self.error(field, format!("expected a text, but found {}", field.node.kind()));
                return None;
            }
        };
        if text.contains('\0') {
            self.error(field, "a text cannot contain a NUL character");
        }
        Some(text)
    }

    /// A scalar with the values of its variables.
    pub(crate) fn text(&mut self, field: &Field<'_>) -> Option<String> {
        let raw = self.raw(field)?;
        if self.surroundings.is_none() { Some(raw) } else { self.interpolate(field, &raw, &[]) }
    }

    /// `text` with the values of its variables. The `own` ones apply if the person who deploys has none, in their order.
    fn interpolate(&mut self, field: &Field<'_>, text: &str, own: &[&Variables]) -> Option<String> {
        let mut unset = Vec::new();
        let earlier = |name: &str| own.iter().find_map(|variables| variables.get(name)).cloned();
        let mut lookup = |name: &str| match self.variable(name) {
            None if !self.is_full() => earlier(name).map(|value| self.counted(value)),
            found => found,
        };
        let result = interpolation::interpolate(text, &mut lookup, &mut unset);
        for name in unset {
            let text = format!("the variable `{name}` is not set, so it is empty; write `$$` for a dollar sign");
            self.unset_notices.push(Self::problem(field, &text));
            self.notice(field, text);
        }
        if self.may_be_stack {
            self.notice_replaced_defaults(field, text);
        }
        result.map_err(|problem| self.error(field, problem)).ok()
    }

    /// Names the variables with a default in `text` that get their value from [`VARIABLES_FILE`].
    fn notice_replaced_defaults(&mut self, field: &Field<'_>, text: &str) {
        let unescaped = text.replace("$$", "");
        for (start, _) in unescaped.split("${").skip(1).filter_map(|rest| rest.split_once('-')) {
            let name = start.trim_end_matches(':');
            let is_in_file =
                name != "COMPOSE_PROJECT_NAME" && self.defaults.get(name).is_some_and(|value| !value.is_empty());
            if is_in_file && self.surroundings.as_mut().is_some_and(|outer| outer.variable(name).is_none()) {
                self.notice(
                    field,
                    format!("`{name}` comes from `{VARIABLES_FILE}`, as in Compose; Swarm would use its default"),
                );
            }
        }
    }

    /// Gives the variable `name` a value for the case that the person who deploys has none.
    pub(crate) fn set_default(&mut self, name: &str, value: &str) {
        self.defaults.insert(name.to_owned(), value.to_owned());
    }

    pub(crate) fn variable(&mut self, name: &str) -> Option<String> {
        if self.is_full() {
            return None;
        }
        let value = self.surroundings.as_mut()?.variable(name).or_else(|| self.defaults.get(name).cloned())?;
        Some(self.counted(value))
    }

    /// The text of the file at `path`, which `field` names.
    pub(crate) fn file(&mut self, field: &Field<'_>, path: &str, is_required: bool) -> Option<String> {
        if self.is_full() {
            return None;
        }
        let missing =
            || Err(io::Error::new(io::ErrorKind::NotFound, "it does not exist, or was not sent with this file"));
        let place = self.place(field, path);
        let found = match self.surroundings.as_mut()?.file(&place) {
            Ok(None) if is_required => missing(),
            found => found,
        };
        let text = found.map_err(|problem| self.error(field, format!("cannot read `{path}`: {problem}"))).ok()??;
        Some(self.counted(text))
    }

    /// `variables` with those in the file at `path`. Its values can use them, and the `preferred` ones.
    pub(crate) fn variables_in(
        &mut self,
        field: &Field<'_>,
        path: &str,
        is_required: bool,
        preferred: &Variables,
        mut variables: Variables,
    ) -> Variables {
        let text = self.file(field, path, is_required).unwrap_or_default();
        let lines = words::assignments(&text)
            .map_err(|(line, problem)| self.error(field, format!("`{path}`, line {line}: {problem}")));
        for (name, template) in lines.unwrap_or_default() {
            let value = match template {
                Some(template) => self.interpolate(field, &template, &[preferred, &variables]),
                None => self.variable(&name),
            };
            variables.extend(value.map(|value| (name, value)));
        }
        variables
    }

    /// A scalar in the form that `parse` reads.
    pub(crate) fn parse<T>(&mut self, field: &Field<'_>, parse: impl FnOnce(&str) -> Result<T, String>) -> Option<T> {
        parse(&self.text(field)?).map_err(|problem| self.error(field, problem)).ok()
    }

    /// The same for the value at `key`.
    pub(crate) fn get<T>(
        &mut self,
        map: &mut Map<'_>,
        key: &'static str,
        parse: impl FnOnce(&str) -> Result<T, String>,
    ) -> Option<T> {
        self.parse(&map.take(key)?, parse)
    }

    /// The texts in the list at `key`.
    pub(crate) fn texts(&mut self, map: &mut Map<'_>, key: &'static str) -> Vec<String> {
        self.items(map, key).iter().filter_map(|item| self.text(item)).collect()
    }

    /// The names and values at `key`, from a mapping or from a list of `NAME=VALUE`.
    pub(crate) fn pairs<'a>(
        &mut self,
        map: &mut Map<'a>,
        key: &'static str,
    ) -> Vec<(String, Option<String>, Field<'a>)> {
        let mut pairs = Vec::new();
        // A merged file can have both forms in one list.
        for item in self.items(map, key) {
            if item.is_map() {
                for (name, field) in self.entries(&item) {
                    pairs.push((name, if field.is_null() { None } else { self.text(&field) }, field));
                }
            } else if let Some(text) = self.text(&item) {
                let (name, value) =
                    text.split_once('=').map_or((text.as_str(), None), |(name, value)| (name, Some(value)));
                pairs.push((name.to_owned(), value.map(str::to_owned), item));
            }
        }
        pairs
    }
}
