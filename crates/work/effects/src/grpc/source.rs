//! Reads the description of a service: a compiled descriptor set, or the proto file that the task refers to with its
//! imports.
//!
//! An import is a path below a folder that only the caller of a compiler knows. So it is looked up in the folder of the
//! main file, then in the folders above.

use fleet_core::limits::{PROTO_BYTES_MAX, PROTO_FILES_MAX};
use fleet_workflow::machine::effect::call::Address;
use fleet_workflow::machine::effect::{Redacted, Uri};
use fleet_workflow::machine::event::ErrorObject;
use prost_reflect::prost_types::FileDescriptorProto;
use reqwest::Url;

use super::proto::{self, Files};
use crate::files::{self, File, LocalFiles};
use crate::http::HttpClient;
use crate::secrets::Mask;

/// Most folders above the main file in which imports are looked up.
const PARENTS_MAX: usize = 8;

/// Reads the files of one service.
struct Source<'a> {
    http: &'a HttpClient,
    local: &'a LocalFiles,
    key: &'a str,
    mask: &'a Mask,
    address: &'a Address,
    /// Folders of imports, each as its distance from the folder of the main file. That folder is always the first.
    folders: Vec<usize>,
    bytes_left: usize,
}

/// Reads the files. Returns them with the names of those that may have the service.
///
/// A missing import counts as empty: many files are imported only for options, which a call does not need.
pub(super) async fn read(
    http: &HttpClient,
    local: &LocalFiles,
    key: &str,
    address: &Address,
    mask: &Mask,
) -> Result<(Files, Vec<String>), ErrorObject> {
    let (main, depth) = position(address.uri.public());
    let folders = (0..=depth.min(PARENTS_MAX)).collect();
    let mut source = Source { http, local, key, mask, address, folders, bytes_left: PROTO_BYTES_MAX };
    let text = source.text(&address.uri).await?;
    if let Some(set) = proto::compiled(&text) {
        let with_service = set.iter().filter(|file| !file.service.is_empty()).map(|file| file.name().to_owned());
        let with_service = with_service.collect();
        let read = set.into_iter().map(|file| (file.name().to_owned(), file)).collect();
        return Ok((Files { read, missing: Vec::new() }, with_service));
    }
    let parsed = source.parse(&address.uri, &main, &text)?;
    let mut found = Files::default();
    let mut wanted = parsed.dependency.clone();
    found.read.insert(main.clone(), parsed);
    while let Some(name) = wanted.pop() {
        if found.has(&name) {
            continue;
        }
        if found.read.len() + found.missing.len() == PROTO_FILES_MAX {
            let why = format!("the service has more than {PROTO_FILES_MAX} files");
            return Err(source.file(&address.uri).unreadable(why));
        }
        match source.import(&name).await? {
            Some(parsed) => {
                wanted.extend(parsed.dependency.iter().cloned());
                found.read.insert(name, parsed);
            }
            None => found.missing.push(name),
        }
    }
    Ok((found, vec![main]))
}

impl Source<'_> {
    fn file<'u>(&'u self, uri: &'u Redacted<Uri>) -> File<'u> {
        File { uri, authentication: self.address.authentication.as_ref(), bytes_max: self.bytes_left }
    }

    async fn text(&mut self, uri: &Redacted<Uri>) -> Result<Vec<u8>, ErrorObject> {
        let text = self.file(uri).read(self.http, self.local, self.key, self.mask).await?;
        self.bytes_left -= text.len();
        Ok(text)
    }

    /// Reads an import. `None` if no folder has it.
    async fn import(&mut self, name: &str) -> Result<Option<FileDescriptorProto>, ErrorObject> {
        for index in 0..self.folders.len() {
            let parents = self.folders[index];
            let uri = self.address.uri.map(|main| in_folder(main, parents, name).into());
            match self.text(&uri).await {
                Err(error) if files::is_missing(&error) => {}
                // Servers also refuse access to folders that do not exist.
                Err(error) if parents > 0 && matches!(error.status, 400..500) => {}
                text => {
                    // The folder of this import is probably that of the others.
                    if index > 1 {
                        self.folders[1..=index].rotate_right(1);
                    }
                    return self.parse(&uri, name, &text?).map(Some);
                }
            }
        }
        Ok(None)
    }

    fn parse(&self, uri: &Redacted<Uri>, name: &str, text: &[u8]) -> Result<FileDescriptorProto, ErrorObject> {
        let parsed = proto::parse(name, text).map_err(|why| {
            // A local file can be any file of this machine, and errors of the parser quote its content.
            let is_local = files::path(uri.expose()).is_some();
            self.file(uri).unreadable(if is_local { "not a valid proto file".to_owned() } else { why })
        })?;
        if parsed.dependency.iter().all(|name| is_plain(name)) {
            Ok(parsed)
        } else {
            Err(self.file(uri).unreadable("the name of an import has a control character".to_owned()))
        }
    }
}

/// The name of the file at an address, and the number of folders above its own.
fn position(uri: &str) -> (String, usize) {
    let url = Url::parse(uri).ok();
    let segments: Vec<&str> = url.as_ref().and_then(Url::path_segments).map(Iterator::collect).unwrap_or_default();
    let last = segments.last().copied().filter(|name| !name.is_empty());
    (last.unwrap_or("main.proto").to_owned(), segments.len().saturating_sub(1))
}

/// Whether a name has no control characters. URLs drop tabs and line breaks, so dots with one between them would lead
/// out of the folder.
fn is_plain(name: &str) -> bool {
    !name.contains(char::is_control)
}

/// The address of the file `name` below the folder that is `parents` above the one of the file at `uri`.
fn in_folder(uri: &str, parents: usize, name: &str) -> String {
    let Ok(mut url) = Url::parse(uri) else { return uri.to_owned() };
    if let Ok(mut segments) = url.path_segments_mut() {
        for _ in 0..=parents {
            segments.pop();
        }
        segments.extend(name.split('/'));
    }
    url.into()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn imports_stay_below_their_folder() {
        for (uri, parents, name, expected) in [
            ("http://h/a/main.proto?ref=x", 0, "b/c.proto", "http://h/a/b/c.proto?ref=x"),
            ("http://h/a/b/main.proto?ref=x", 1, "b/c.proto", "http://h/a/b/c.proto?ref=x"),
            ("http://h/a/b/main.proto", 2, "b/c.proto", "http://h/b/c.proto"),
            ("file:///a/main.proto", 0, "c.proto", "file:///a/c.proto"),
            ("http://h/a/main.proto", 0, "../../c.proto", "http://h/a/c.proto"),
            ("http://h/a/main.proto", 0, "%2e%2e/c.proto", "http://h/a/%252e%252e/c.proto"),
            ("http://h/a/main.proto", 0, "..\\c.proto", "http://h/a/..%5Cc.proto"),
            ("http://h/a/main.proto", 0, "file:/etc/passwd", "http://h/a/file:/etc/passwd"),
            ("http://h/a/main.proto", 0, "//evil/c.proto", "http://h/a///evil/c.proto"),
        ] {
            assert!(is_plain(name));
            assert_eq!(in_folder(uri, parents, name), expected);
        }
        for name in [".\t./c.proto", ".\n./c.proto", "a\r.proto"] {
            assert!(!is_plain(name), "{name:?}");
        }
        assert_eq!(position("http://h/a/main.proto?x"), ("main.proto".to_owned(), 1));
        assert_eq!(position("http://h/"), ("main.proto".to_owned(), 0));
    }
}
