//! The tools `move`, `delete` and `makeFolder`.

use fleet_tool_server::{Failure, FailureKind};
use schemars::JsonSchema;
use serde::Deserialize;
use serde_json::{Value, json};

use super::Task;
use super::list::children;
use super::path::RemotePath;
use super::remote::{Entry, Remote, missing, refuse};

#[derive(Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub(super) struct Move {
    /// The file or folder on the server.
    from: String,
    /// Its new path. A path that ends with a slash, or an existing folder for a file, receives it under its name.
    to: String,
    /// Whether to replace an existing file.
    #[serde(default)]
    overwrite: bool,
    /// Whether to create the folder of the new path if it is missing.
    #[serde(default)]
    make_folders: bool,
}

#[derive(Deserialize, JsonSchema)]
pub(super) struct Delete {
    /// The file or folder on the server. A link is deleted, not its target.
    path: String,
    /// Whether to delete a folder that is not empty.
    #[serde(default)]
    recursive: bool,
}

#[derive(Deserialize, JsonSchema)]
pub(super) struct MakeFolder {
    /// The folder on the server. Missing folders above it are created too.
    path: String,
}

impl Task for Move {
    async fn run(self, remote: &mut impl Remote) -> Result<Value, Failure> {
        let (from, mut to) = (RemotePath::named(&self.from)?, RemotePath::new(&self.to)?);
        let source = remote.entry(&from).await?;
        if self.to.ends_with('/') || !source.is_some_and(Entry::is_folder) && is_folder(remote, &to).await? {
            to = to.join(from.name());
        }
        let target = remote.entry(&to).await?;
        match (source, target) {
            (None, None) => return Err(missing("move", &from)),
            (_, Some(_)) if source.is_none() || from == to => return Ok(json!({"path": to.as_str(), "moved": false})),
            (_, Some(target)) if target.is_folder() => {
                return Err(refuse("move", &from, format!("the folder `{to}` exists")));
            }
            (_, Some(_)) if !self.overwrite => {
                return Err(refuse("move", &from, format!("`{to}` exists; set `overwrite: true` to replace it")));
            }
            _ => require_parent(remote, &to, self.make_folders).await?,
        }
        rename(remote, &from, &to, target.is_some()).await?;
        Ok(json!({"path": to.as_str(), "moved": true}))
    }
}

impl Task for Delete {
    async fn run(self, remote: &mut impl Remote) -> Result<Value, Failure> {
        let path = RemotePath::named(&self.path)?;
        let result = |deleted| Ok(json!({"path": path.as_str(), "deleted": deleted}));
        // This comes first, because it also removes a link to a folder or to nothing.
        let Err(failure) = remote.remove_file(&path).await else { return result(true) };
        match remote.entry(&path).await? {
            // After a denial, the file may be hidden, or a link to nothing.
            None if failure.kind != FailureKind::Denied => {
                remote.confirm_absence(&path)?;
                return result(false);
            }
            Some(entry) if entry.is_folder() => {}
            _ => return Err(failure),
        }
        if self.recursive {
            let siblings = children(remote, &path.parent().unwrap_or_default()).await?;
            if siblings.iter().any(|(sibling, entry)| *sibling == path && !entry.is_folder()) {
                return Err(failure);
            }
            empty(remote, &path).await?;
        } else if !children(remote, &path).await?.is_empty() {
            return Err(refuse("delete", &path, "the folder is not empty; set `recursive: true`"));
        }
        remote.remove_folder(&path).await?;
        result(true)
    }
}

impl Task for MakeFolder {
    async fn run(self, remote: &mut impl Remote) -> Result<Value, Failure> {
        let path = RemotePath::new(&self.path)?;
        Ok(json!({"path": path.as_str(), "created": make_all(remote, &path).await?}))
    }
}

pub(super) async fn is_folder(remote: &mut impl Remote, path: &RemotePath) -> Result<bool, Failure> {
    Ok(remote.entry(path).await?.is_some_and(Entry::is_folder))
}

/// Creates a folder and those above it. Returns whether it was missing.
async fn make_all(remote: &mut impl Remote, folder: &RemotePath) -> Result<bool, Failure> {
    let mut absent = Vec::new();
    for path in std::iter::successors(Some(folder.clone()), RemotePath::parent) {
        match remote.entry(&path).await? {
            Some(entry) if entry.is_folder() => break,
            Some(_) => return Err(refuse("create the folder", folder, format!("`{path}` is a file"))),
            None => absent.push(path),
        }
    }
    for path in absent.iter().rev() {
        // Another job may have created it in the meantime.
        if let Err(failure) = remote.make_folder(path).await
            && !is_folder(remote, path).await?
        {
            return Err(failure);
        }
    }
    Ok(!absent.is_empty())
}

/// Ensures that the folder of `path`, which is the argument `to`, exists.
pub(super) async fn require_parent(remote: &mut impl Remote, path: &RemotePath, make: bool) -> Result<(), Failure> {
    require_folder(remote, &path.parent().unwrap_or_default(), "to", make).await
}

/// Ensures that the `folder` from `argument` exists. Nobody would look for a delivery in a mistyped folder.
pub(super) async fn require_folder(
    remote: &mut impl Remote,
    folder: &RemotePath,
    argument: &str,
    make: bool,
) -> Result<(), Failure> {
    if make {
        make_all(remote, folder).await?;
    } else if !is_folder(remote, folder).await? {
        let message = format!("the server has no folder `{folder}`; correct `{argument}`, or set `makeFolders: true`");
        return Err(Failure::new(FailureKind::NotFound, message));
    }
    Ok(())
}

/// Never deletes `to` first: it would be lost if the server then refused the new name.
pub(super) async fn rename(
    remote: &mut impl Remote,
    from: &RemotePath,
    to: &RemotePath,
    replaces: bool,
) -> Result<(), Failure> {
    remote.rename(from, to, replaces).await.map_err(|mut failure| {
        if replaces && failure.kind == FailureKind::Failed {
            failure.message += &format!("; if the server cannot replace files, delete `{to}` first");
        }
        failure
    })
}

/// Deletes the content of `folder`.
async fn empty(remote: &mut impl Remote, folder: &RemotePath) -> Result<(), Failure> {
    let (mut folders, mut pending) = (Vec::new(), vec![folder.clone()]);
    while let Some(current) = pending.pop() {
        for (path, entry) in children(remote, &current).await? {
            // Some servers list a link to a folder as a folder. Only the link can be removed like a file.
            match remote.remove_file(&path).await {
                Err(_) if entry.is_folder() => {
                    pending.push(path.clone());
                    folders.push(path);
                }
                other => other?,
            }
        }
    }
    for path in folders.iter().rev() {
        remote.remove_folder(path).await?;
    }
    Ok(())
}
