//! Tests of the server `files`, in temporary folders.

mod archives;
mod content;
mod csv;
mod folders;

use std::fs;
use std::path::PathBuf;

use fleet_tool_server::{Call, Failure, FailureKind, Reply};
use serde_json::Value;
use tempfile::TempDir;

/// A temporary folder. In arguments and results, `~` stands for its path.
struct Folder(TempDir);

impl Folder {
    fn new() -> Self {
        Self(TempDir::new().expect("a folder"))
    }

    fn path(&self, name: &str) -> PathBuf {
        self.0.path().join(name)
    }

    fn put(&self, name: &str, bytes: impl AsRef<[u8]>) {
        fs::create_dir_all(self.path(name).parent().expect("a parent")).expect("a folder");
        fs::write(self.path(name), bytes).expect("it is written");
    }

    fn text(&self, name: &str) -> String {
        fs::read_to_string(self.path(name)).expect("it is text")
    }

    fn reply(&self, tool: &str, arguments: Value) -> Result<Reply, Failure> {
        let arguments = arguments.to_string().replace("\"~", &format!("\"{}", self.0.path().display()));
        fleet_tool_server::files::server().call(tool, arguments.parse().expect("JSON"), &Call::default())
    }

    #[track_caller]
    fn call(&self, tool: &str, arguments: Value) -> Value {
        let value = self.reply(tool, arguments).expect("it succeeds").value;
        value.to_string().replace(&*self.0.path().to_string_lossy(), "~").parse().expect("JSON")
    }

    #[track_caller]
    fn fails(&self, tool: &str, arguments: Value, cause: &str) -> FailureKind {
        let failure = self.reply(tool, arguments).expect_err("it fails");
        assert!(failure.message.contains(cause), "`{cause}` is not in: {failure}");
        failure.kind
    }
}

fn utf16(text: &str, unit: fn(u16) -> [u8; 2]) -> Vec<u8> {
    text.encode_utf16().flat_map(unit).collect()
}

#[test]
fn every_argument_has_a_description() {
    for tool in fleet_tool_server::files::server().tools() {
        for (name, schema) in tool.input_schema["properties"].as_object().into_iter().flatten() {
            assert!(schema["description"].is_string(), "{}.{name}", tool.name);
        }
    }
}
