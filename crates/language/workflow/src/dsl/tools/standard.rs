//! The standard tools, from the output of `fleet-tools describe`.

use std::sync::LazyLock;

use serde::Deserialize;
use serde_json::{Map, Value};

/// A test of `fleet-tools` compares the file with the program.
static TOOLS: LazyLock<Vec<StandardTool>> = LazyLock::new(|| {
    let servers: Map<String, Value> = serde_json::from_str(include_str!("standard.json")).unwrap_or_default();
    let of_server = |(server, tools): (String, Value)| {
        let tools: Vec<StandardTool> = serde_json::from_value(tools).unwrap_or_default();
        tools.into_iter().map(move |tool| StandardTool { server: server.clone(), ..tool })
    };
    servers.into_iter().flat_map(of_server).collect()
});

/// A tool of `fleet-tools`.
#[derive(Debug, Deserialize)]
pub struct StandardTool {
    /// One of [`STANDARD_SERVERS`](super::STANDARD_SERVERS).
    #[serde(skip)]
    pub server: String,
    /// Its name in the server.
    pub name: String,
    /// What it does.
    pub description: String,
    /// The JSON Schema of its arguments, without references.
    #[serde(rename = "inputSchema")]
    pub arguments: Value,
}

impl StandardTool {
    /// The value of `call`: `SERVER.TOOL`.
    pub fn call(&self) -> String {
        format!("{}.{}", self.server, self.name)
    }
}

/// All standard tools, server by server.
pub fn standard() -> &'static [StandardTool] {
    &TOOLS
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_standard_server_has_tools() {
        let mut servers: Vec<&str> = standard().iter().map(|tool| tool.server.as_str()).collect();
        servers.dedup();
        assert_eq!(servers, crate::dsl::tools::STANDARD_SERVERS);
    }
}
