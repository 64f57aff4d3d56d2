//! Creates and reads documents with LibreOffice.

use std::path::{Path, PathBuf};
use std::process::Command;

use tempfile::TempDir;

use crate::client::installed;

/// A folder for documents, with its own LibreOffice profile.
pub(super) struct LibreOffice {
    program: PathBuf,
    folder: TempDir,
}

impl LibreOffice {
    pub(super) fn new() -> Self {
        Self { program: installed("soffice"), folder: TempDir::new().expect("a folder") }
    }

    pub(super) fn path(&self) -> &Path {
        self.folder.path()
    }

    /// Converts `files` to `format` and puts the results in the subfolder `to`.
    pub(super) fn convert(&self, files: &[&str], format: &str, to: &str) {
        let profile = format!("-env:UserInstallation=file://{}/profile", self.path().display());
        let mut command = Command::new(&self.program);
        command.args([&profile, "--headless", "--convert-to", format, "--outdir", to]).args(files);
        let output = command.env("LC_ALL", "C.UTF-8").current_dir(self.path()).output().expect("it starts");
        assert!(output.status.success(), "{output:?}");
    }

    /// Runs a script of this folder in the folder for documents, and returns its output.
    pub(super) fn python(&self, script: &str, arguments: &[&str]) -> String {
        let packages = std::env::var_os("FLEET_OFFICE_DIR").expect("FLEET_OFFICE_DIR is set; run .ci/install");
        let mut command = Command::new(installed("python3"));
        command.arg(Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/office").join(script)).args(arguments);
        let output = command.env("PYTHONPATH", packages).current_dir(self.path()).output().expect("it starts");
        assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
        String::from_utf8_lossy(&output.stdout).into_owned()
    }

    /// Copies the public workbooks to the subfolder `to`. Returns their own folder and the paths of the copies.
    pub(super) fn copy_public_workbooks(&self, to: &str) -> (String, Vec<String>) {
        let folder = std::env::var("FLEET_PUBLIC_FILES").expect("FLEET_PUBLIC_FILES is set") + "/workbooks";
        std::fs::create_dir(self.path().join(to)).expect("a folder");
        let names = std::fs::read_dir(&folder).expect("a folder").map(|entry| entry.expect("a file").file_name());
        let copy = |name: String| {
            let bytes = std::fs::read(format!("{folder}/{name}")).expect("a workbook");
            std::fs::write(self.path().join(to).join(&name), bytes).expect("a copy");
            format!("{to}/{name}")
        };
        let paths = names.filter_map(|name| name.into_string().ok()).filter(|name| name.ends_with(".xlsx")).map(copy);
        let paths = paths.collect();
        (folder, paths)
    }

    /// Writes a flat OpenDocument spreadsheet.
    pub(super) fn write_spreadsheet(&self, name: &str, styles: &str, tables: &str) {
        let spaces = ["office", "table", "text", "style"].map(|name| (name, name)).into_iter();
        let spaces = spaces.chain([("number", "datastyle"), ("fo", "xsl-fo-compatible")]);
        let spaces: String = spaces
            .map(|(prefix, name)| format!(r#" xmlns:{prefix}="urn:oasis:names:tc:opendocument:xmlns:{name}:1.0""#))
            .collect();
        let document = format!(
            r#"<?xml version="1.0" encoding="UTF-8"?>
            <office:document{spaces} xmlns:of="urn:oasis:names:tc:opendocument:xmlns:of:1.2" office:version="1.2"
                office:mimetype="application/vnd.oasis.opendocument.spreadsheet">
            <office:automatic-styles>{styles}</office:automatic-styles>
            <office:body><office:spreadsheet>{tables}</office:spreadsheet></office:body></office:document>"#
        );
        std::fs::write(self.path().join(name), document).expect("it is written");
    }
}
