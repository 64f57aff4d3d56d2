//! `robot.folders` and `robot.sandbox`.

use std::path::PathBuf;

use fleet_effects::NamedFolder;
use fleet_workflow::dsl::tools::is_server_name;
use serde_json::Value;

use super::Section;

/// Whether `sandbox` in the section `robot` turns the sandbox off.
pub(super) fn is_sandbox_off(robot: &mut Section<'_>) -> bool {
    match robot.take("sandbox") {
        None | Some(Value::Bool(true)) => false,
        Some(Value::Bool(false)) => true,
        Some(Value::String(word)) if word == "on" || word == "off" => word == "off",
        Some(other) => robot.refuse("sandbox", "`on` or `off`", &other).unwrap_or_default(),
    }
}

pub(super) fn read(mut section: Section<'_>) -> Vec<NamedFolder> {
    let mut folders = Vec::new();
    for name in section.left.keys().cloned().collect::<Vec<_>>() {
        let key = section.key(&name);
        if !is_server_name(&name) {
            section.problems.push(format!("{key}: a name has lowercase letters, digits and hyphens"));
        }

        let mut folder = section.section(&name);
        let path = folder.string("path").map(PathBuf::from).filter(|path| path.is_absolute());
        let is_writable = folder.boolean("write").unwrap_or(false);
        let namespaces = folder.strings("namespaces");
        folder.finish();

        match path {
            Some(path) => folders.push(NamedFolder { name, path, is_writable, namespaces }),
            None => section
                .problems
                .push(format!("{key}: needs an absolute `path`, as in `{{path: /srv/inbox, write: true}}`")),
        }
    }
    folders
}
