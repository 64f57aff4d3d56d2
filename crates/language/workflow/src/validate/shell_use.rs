//! Tells whether Python or JavaScript may give a command to the system's shell. On Windows, `cmd` would misread that command.
//!
//! The search is textual, and cannot see into libraries, so declaring one counts as a match. A false match only keeps a job on Linux.

use crate::dsl::call::code::{CodeCall, CodeLanguage};
use crate::dsl::run::ScriptCode;
use crate::platform::Interpreter;

const SOURCE_ENDINGS: [&str; 7] = [".py", ".js", ".cjs", ".mjs", ".ts", ".cts", ".mts"];
const PYTHON_NAMES: [&str; 5] =
    ["popen", "getoutput", "getstatusoutput", "create_subprocess_shell", "subprocess_shell"];
const NODE_MODULES: [&str; 4] = ["child_process", "execa", "shelljs", "zx"];

/// A script that only the job can read may do anything.
pub(super) fn in_script(interpreter: Interpreter, code: &ScriptCode) -> bool {
    match code {
        ScriptCode::Inline(source) => source.trim_start().starts_with("${") || in_source(interpreter, source),
        ScriptCode::Source(_) => true,
    }
}

pub(super) fn in_code(call: &CodeCall) -> bool {
    let is_source = |path: &str| SOURCE_ENDINGS.iter().any(|ending| path.to_ascii_lowercase().ends_with(*ending));
    has_libraries(call)
        || call.files.iter().any(|(path, source)| is_source(path) && in_source(call.language.into(), source))
}

/// Whether the robot installs libraries for the code.
fn has_libraries(call: &CodeCall) -> bool {
    match call.language {
        CodeLanguage::Python => call.files.get(&call.main).is_some_and(|source| has_python_libraries(source)),
        CodeLanguage::TypeScript => call.files.contains_key("package-lock.json"),
    }
}

fn has_python_libraries(source: &str) -> bool {
    let from_metadata = source.lines().skip_while(|line| !line.trim_end().ends_with("# /// script"));
    let comments = from_metadata.skip(1).map_while(|line| line.strip_prefix('#'));
    let compact: String = comments.flat_map(str::split_whitespace).collect();
    // The robot brings Fleet's own package.
    let compact = compact.replace(['"', '\'', ','], "").replace("[fleet-workflows]", "[]");
    compact.replace("dependencies=[]", "").contains("dependencies=") || compact.contains("lock=")
}

fn in_source(interpreter: Interpreter, source: &str) -> bool {
    let has = |name: &str| source.split(|sign: char| !sign.is_alphanumeric() && sign != '_').any(|word| word == name);
    if interpreter == Interpreter::Node {
        return NODE_MODULES.into_iter().any(has);
    }

    let compact: String = source.split_whitespace().collect();
    let compact = compact.replace("platform.system", "").replace("shell=False", "");
    let has_text = |texts: &[&str]| texts.iter().any(|text| compact.contains(*text));

    PYTHON_NAMES.into_iter().any(has)
        || has("os") && has("system") && has_text(&["os.system", "system(", "fromosimport"])
        || has("subprocess") && has_text(&["shell=", "'shell'", "\"shell\""])
}
