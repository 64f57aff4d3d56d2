//! The tools `list` and `info`. Their results have the shape of those of the server `files`.

use fleet_tool_server::Failure;
use fleet_tool_server::files::bounded;
use fleet_tool_server::files::matcher;
use schemars::JsonSchema;
use serde::Deserialize;
use serde_json::{Value, json};

use super::Task;
use super::path::RemotePath;
use super::remote::{ENTRIES_MAX, Entry, Kind, Remote, missing, refuse, too_many};

#[derive(Deserialize, JsonSchema)]
pub(super) struct Info {
    /// The file or folder on the server.
    path: String,
}

#[derive(Clone, Copy, Default, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
enum Only {
    #[default]
    All,
    Files,
    Folders,
}

#[derive(Deserialize, JsonSchema)]
pub(super) struct List {
    /// The folder on the server. Default: the folder of the login.
    path: Option<String>,
    /// A pattern such as *.pdf, in any case. With a slash, it applies to the path below the folder.
    pattern: Option<String>,
    /// Whether to include the content of subfolders.
    #[serde(default)]
    recursive: bool,
    /// Which entries to return. Default: all.
    #[serde(default)]
    only: Only,
    /// How many entries to skip.
    #[serde(default)]
    offset: usize,
    /// The most entries to return. Default: all.
    limit: Option<usize>,
}

impl Task for Info {
    async fn run(self, remote: &mut impl Remote) -> Result<Value, Failure> {
        let path = RemotePath::new(&self.path)?;
        let Some(entry) = remote.entry(&path).await? else {
            remote.confirm_absence(&path)?;
            return Ok(json!({"path": path.as_str(), "exists": false}));
        };
        let mut result = describe(remote, &path, entry).await?;
        result["exists"] = true.into();
        Ok(result)
    }
}

impl Task for List {
    async fn run(self, remote: &mut impl Remote) -> Result<Value, Failure> {
        let folder = RemotePath::new(self.path.as_deref().unwrap_or("."))?;
        let matcher = self.pattern.as_deref().map(matcher).transpose()?;
        if !remote.entry(&folder).await?.ok_or_else(|| missing("list", &folder))?.is_folder() {
            return Err(refuse("list", &folder, "it is not a folder"));
        }
        let recursive = self.recursive || self.pattern.is_some_and(|pattern| pattern.contains('/'));
        let (mut found, mut pending) = (Vec::new(), vec![folder.clone()]);
        while let Some(current) = pending.pop() {
            let children = children(remote, &current).await?;
            let folders = children.iter().filter(|(_, entry)| recursive && entry.is_folder());
            pending.extend(folders.map(|(path, _)| path.clone()));
            found.extend(children);
            if found.len() > ENTRIES_MAX {
                return Err(too_many(&folder));
            }
        }
        found.retain(|(path, entry)| {
            matcher.as_ref().is_none_or(|matcher| matcher.is_match(path.below(&folder)))
                && match self.only {
                    Only::All => true,
                    Only::Files => entry.kind == Kind::File,
                    Only::Folders => entry.is_folder(),
                }
        });
        found.sort_by(|one, other| one.0.cmp(&other.0));
        let mut entries = Vec::new();
        for (path, entry) in found.iter().skip(self.offset).take(self.limit.unwrap_or(usize::MAX)) {
            entries.push(describe(remote, path, *entry).await?);
        }
        let result = json!({"entries": entries, "count": entries.len(), "total": found.len()});
        bounded(result, "list the folder in parts with `offset` and `limit`")
    }
}

/// The content of `folder`. No name from the server leads out of it.
pub(super) async fn children(
    remote: &mut impl Remote,
    folder: &RemotePath,
) -> Result<Vec<(RemotePath, Entry)>, Failure> {
    let entries = remote.list(folder).await?.into_iter().filter(|(name, _)| !matches!(name.as_str(), "." | ".."));
    let child = |(name, entry): (String, Entry)| {
        if name.is_empty() || name.contains('/') {
            return Err(refuse("list", folder, format!("the server has sent the illegal name {name:?}")));
        }
        Ok((folder.join(&name), entry))
    };
    entries.map(child).collect()
}

async fn describe(remote: &mut impl Remote, path: &RemotePath, entry: Entry) -> Result<Value, Failure> {
    let (kind, size) = match entry.kind {
        Kind::File => ("file", entry.size),
        Kind::Folder => ("folder", Some(0)),
        Kind::Other => ("other", Some(0)),
    };
    let modified = match entry.modified {
        None if entry.kind == Kind::File => remote.modified(path).await?,
        known => known,
    };
    let modified = modified.map(|time| format!("{time:.0}"));
    Ok(json!({"path": path.as_str(), "name": path.name(), "type": kind, "size": size, "modified": modified}))
}
