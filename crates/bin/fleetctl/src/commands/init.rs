//! `init`: writes a first workflow with comments, or a recipe with its tests. Needs no fleet.

mod recipe;

use std::fs::File;
use std::io::{self, Write};
use std::path::Path;

use clap::Args;
use fleet_core::{Error, ErrorKind};
use fleet_editor::recipes;
use fleet_effects::language_of;
use fleet_workflow::dsl::call::code::CodeLanguage;
use serde::Serialize;

use super::selection::quoted;
use super::workflow::not_written;
use crate::error::{Failure, invalid};
use crate::input::STDIN;
use crate::render::{self, Format};

/// The name of a workflow whose file gives none.
const NAME_DEFAULT: &str = "first-workflow";
/// Longest name of a workflow.
const NAME_BYTES_MAX: usize = 63;

/// Flags of `init`.
#[derive(Args, Debug)]
pub(crate) struct Flags {
    /// File to create, such as order.yaml, order.py or order.ts; it also names the workflow. `-` writes to standard output, without
    /// tests [default for a recipe: NAME.yaml]
    #[arg(value_name = "FILE|-", required_unless_present_any = ["recipe", "list"])]
    file: Option<String>,
    /// List the recipes for common jobs, or the settings of `--recipe`
    #[arg(long, conflicts_with_all = ["file", "settings"])]
    list: bool,
    /// Write this recipe, and its tests beside it
    #[arg(long, value_name = "NAME")]
    recipe: Option<String>,
    /// A setting or connection of the recipe; can be repeated. At a terminal, missing ones are asked for
    #[arg(long = "set", value_name = "KEY=VALUE", requires = "recipe")]
    settings: Vec<String>,
}

/// The output of `init`.
#[derive(Serialize)]
struct Created<'a> {
    file: &'a str,
    name: &'a str,
}

pub(crate) fn run(flags: &Flags, format: Format) -> Result<(), Failure> {
    let chosen = flags.recipe.as_deref().map(recipes::find).transpose()?;
    let file = &match (&flags.file, &chosen) {
        (Some(file), _) => file.clone(),
        (None, Some(chosen)) if flags.list => return Ok(recipe::list_settings(chosen, format)?),
        (None, Some(chosen)) => format!("{}.yaml", chosen.name),
        (None, None) => return Ok(recipe::list(format)?),
    };

    let path = Path::new(file);
    if path.extension().is_some_and(|extension| extension.eq_ignore_ascii_case("json")) {
        let next_step = format!("Name the file {}.", quoted(&path.with_extension("yaml").to_string_lossy()));
        return Err(invalid("the workflow has comments, so it is YAML and not JSON").with_next_step(next_step).into());
    }
    if let Some(chosen) = &chosen {
        return Ok(recipe::write(chosen, file, &flags.settings, format)?);
    }

    let name = name_of(path);
    let text = template(file).replace("NAME", &name);
    if file == STDIN {
        return Ok(render::line(&text)?);
    }
    let word = quoted(&render::one_line(file));
    create(path, &text.replace(" FILE", &format!(" {word}")))?;
    let created = Created { file, name: &name };
    Ok(render::data(format, &created, || format!("Created {file}.\nRun it with `fleetctl run {word}`."))?)
}

/// The workflow in the language of `file`. `NAME` stands for its name, and `FILE` for its file.
fn template(file: &str) -> &'static str {
    match language_of(file) {
        Some(CodeLanguage::Python) => include_str!("init.py.txt"),
        Some(CodeLanguage::TypeScript) => include_str!("init.ts.txt"),
        None => include_str!("init.yaml"),
    }
}

/// The name of the workflow in `file`: the letters and digits of its stem, with hyphens between the words.
fn name_of(file: &Path) -> String {
    let stem = file.file_stem().unwrap_or_default().to_string_lossy().to_ascii_lowercase();
    let words = stem.split(|character: char| !character.is_ascii_alphanumeric()).filter(|word| !word.is_empty());
    let name = words.collect::<Vec<_>>().join("-");
    if name.is_empty() {
        return NAME_DEFAULT.to_owned();
    }
    fleet_core::text::cut(&name, NAME_BYTES_MAX).trim_end_matches('-').to_owned()
}

/// Writes `text` to a file that does not exist yet.
fn create(file: &Path, text: &str) -> Result<(), Error> {
    let written = File::create_new(file).and_then(|mut created| created.write_all(text.as_bytes()));
    written.map_err(|source| match source.kind() {
        io::ErrorKind::AlreadyExists => already_exists(file),
        _ => not_written(file, source).with_next_step("Check that the folder exists, and that you may write to it."),
    })
}

fn already_exists(file: &Path) -> Error {
    Error::new(ErrorKind::Conflict, format!("{} already exists", file.display()))
        .with_next_step("Choose another name, or remove the file first.")
}
