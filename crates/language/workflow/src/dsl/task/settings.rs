//! `metadata.fleet` of a task: Fleet's own settings. Most belong to one type of task.

use fleet_text::Encoding;

use super::TaskKind;
use crate::dsl::call::Call;
use crate::dsl::call::asyncapi::read_jetstream;
use crate::dsl::call::tool::{FailOnWarnings, WARNING_KINDS};
use crate::dsl::feature::Feature;
use crate::dsl::fields::Fields;
use crate::dsl::reader::{Place, Reader};
use crate::dsl::run::RunTarget;
use crate::dsl::r#try::TryRules;
use crate::dsl::value::{boolean, integer, list, template, text, word};
use crate::machine::command::OnLost;
use crate::machine::effect::HttpOutput;
use crate::platform::WindowsShell;

/// Most iterations of a loop that run at the same time.
const PARALLEL_MAX: i64 = 1_000;

/// Returns `onLost` and `tls`, and adds the other settings to `kind`.
pub(super) fn read(place: &Place<'_>, mut kind: Option<&mut TaskKind>, reader: &mut Reader) -> (OnLost, Option<bool>) {
    let what = "`metadata.fleet` of a task";
    let Some(mut fields) = Fields::open(place, what, reader) else { return Default::default() };
    let on_lost = fields.optional("onLost", reader, read_on_lost);
    let rules = TryRules::read(&mut fields, reader);
    match kind.as_deref_mut() {
        Some(TaskKind::Try(trial)) => trial.rules = rules,
        Some(_) if rules != TryRules::default() => {
            reader.problem(place, "`repeat` and `catchLost` are allowed only with `try`")
        }
        _ => {}
    }
    let tls = fields.optional("tls", reader, |place, reader| {
        if !matches!(kind, Some(TaskKind::Call(Call::Grpc(_)))) {
            reader.problem(place, "`tls` is allowed only with `call: grpc`");
        }
        boolean(place, reader)
    });
    let is_asyncapi = matches!(kind, Some(TaskKind::Call(Call::AsyncApi(_))));
    fields.optional("jetstream", reader, |place, reader| read_jetstream(place, is_asyncapi, reader));
    fields.optional("parallel", reader, |place, reader| read_parallel(place, kind.as_deref_mut(), reader));
    fields.optional("collect", reader, |place, reader| read_collect(place, kind.as_deref_mut(), reader));
    for name in ["sendFile", "saveTo"] {
        fields.optional(name, reader, |place, reader| read_file(place, name, kind.as_deref_mut(), reader));
    }
    fields.optional("shell", reader, |place, reader| read_shell(place, kind.as_deref_mut(), reader));
    fields.optional("encoding", reader, |place, reader| read_encoding(place, kind.as_deref_mut(), reader));
    fields.optional("failOnWarnings", reader, |place, reader| read_fail_on_warnings(place, kind, reader));
    fields.finish(what, reader);
    (on_lost.unwrap_or_default(), tls)
}

pub(in crate::dsl) fn read_on_lost(place: &Place<'_>, reader: &mut Reader) -> Option<OnLost> {
    word(place, reader, &[("retry", OnLost::Retry), ("fail", OnLost::Fail)])
}

fn read_parallel(place: &Place<'_>, kind: Option<&mut TaskKind>, reader: &mut Reader) -> Option<()> {
    reader.requires_interpreter(Feature::ParallelLoops);
    let count = integer(place, reader, 1, PARALLEL_MAX)?;
    match kind? {
        TaskKind::For(each) => each.parallel = usize::try_from(count).ok(),
        _ => reader.problem(place, "`parallel` is allowed only with `for`"),
    }
    Some(())
}

fn read_collect(place: &Place<'_>, kind: Option<&mut TaskKind>, reader: &mut Reader) -> Option<()> {
    reader.requires_interpreter(Feature::Collect);
    let collects = boolean(place, reader)?;
    match kind? {
        TaskKind::For(each) => each.collects = collects,
        _ => reader.problem(place, "`collect` is allowed only with `for`"),
    }
    Some(())
}

fn read_shell(place: &Place<'_>, kind: Option<&mut TaskKind>, reader: &mut Reader) -> Option<()> {
    reader.requires_interpreter(Feature::Platforms);
    let shells = [("sh", None), ("cmd", Some(WindowsShell::Cmd)), ("powershell", Some(WindowsShell::PowerShell))];
    let windows_shell = word(place, reader, &shells)?;
    if let TaskKind::Run(run) = kind?
        && let RunTarget::Shell(shell) = &mut run.target
    {
        shell.windows_shell = windows_shell;
    } else {
        reader.problem(place, "`shell` is allowed only with `run.shell`");
    }
    Some(())
}

fn read_encoding(place: &Place<'_>, kind: Option<&mut TaskKind>, reader: &mut Reader) -> Option<()> {
    reader.requires_interpreter(Feature::Values);
    let label = text(place, reader)?;
    match kind? {
        _ if Encoding::named(&label).is_none() => {
            reader
                .problem(place, format!("there is no encoding `{label}`; usual are windows-1252, cp850 and utf-16le"));
        }
        TaskKind::Run(run) if !matches!(run.target, RunTarget::Workflow(_)) => run.encoding = Some(label),
        _ => reader.problem(place, "`encoding` is allowed only with a command, a script or a container"),
    }
    Some(())
}

fn read_fail_on_warnings(place: &Place<'_>, kind: Option<&mut TaskKind>, reader: &mut Reader) -> Option<()> {
    reader.requires_interpreter(Feature::FailOnWarnings);
    let kinds = WARNING_KINDS.map(|name| (name, name));
    let setting = match place.items() {
        Some(_) => FailOnWarnings::Kinds(list(place, reader, |place, reader| word(place, reader, &kinds))?),
        None if boolean(place, reader)? => FailOnWarnings::Any,
        None => FailOnWarnings::NEVER,
    };
    match kind? {
        TaskKind::Call(Call::Tool(call)) => call.fail_on_warnings = setting,
        _ => reader.problem(place, "`failOnWarnings` is allowed only with the call of a tool"),
    }
    Some(())
}

/// Reads `sendFile` or `saveTo`.
fn read_file(place: &Place<'_>, name: &str, kind: Option<&mut TaskKind>, reader: &mut Reader) -> Option<()> {
    reader.requires_interpreter(Feature::HttpFiles);
    let path = Some(template(place, reader)?);
    let TaskKind::Call(Call::Http(call)) = kind? else {
        reader.problem(place, format!("`{name}` is allowed only with `call: http`"));
        return None;
    };
    match name {
        "sendFile" if call.body.is_some() => reader.problem(place, "the file is the body; remove `with.body`"),
        "sendFile" if call.redirect => {
            reader.problem(place, "a redirect would lose the file; remove `with.redirect`, and use the final address");
        }
        "sendFile" => call.send_file = path,
        _ if call.output == HttpOutput::Raw => reader.problem(place, "the file gets the bytes; remove `with.output`"),
        _ => call.save_to = path,
    }
    Some(())
}
