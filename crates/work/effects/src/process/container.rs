//! The launch for `run: container`: a guard starts the client of the machine's container engine, `docker` or `podman`.
//! Pure.
//!
//! The container itself is not a child of the guard, so it has a name that is derived from the effect's key. A repeat
//! of the effect on this machine first removes the old container. The guard removes the container if the client ends
//! before it.

use std::ffi::OsString;

use data_encoding::HEXLOWER;
use fleet_core::{BootInstant, Digest};
use fleet_workflow::machine::effect::{ContainerRequest, ProcessRequest, PullPolicy};
use fleet_workflow::machine::event::{ErrorObject, Outcome};

use super::outcome::{Decode, log_tail};
use super::plan::{EffectIdentity, environment, wrong};
use crate::effects::Options;
use crate::guard::protocol::{Ending, Launch, Removal};
use crate::platform::Limits;

/// Removes an old container with the name, pulls the image if necessary, then executes the client: `engine name pull
/// image option… image argument…`.
///
/// The image is pulled separately, because the progress must not appear in the output of the task, and Docker before 23
/// has no `run --quiet`. Only the messages of a failed pull are printed.
///
/// Without `--stop-timeout`, the removal by podman lets a container that ignores SIGTERM run for 10 s after its lease.
const RUN: &str = r#"engine=$1 name=$2 pull=$3 image=$4; shift 4
"$engine" rm --force --volumes "$name" </dev/null >/dev/null 2>&1
if [ "$pull" = missing ] && "$engine" image inspect "$image" </dev/null >/dev/null 2>&1; then pull=never; fi
if [ "$pull" != never ]; then
  messages=$("$engine" pull --quiet "$image" </dev/null 2>&1) || { printf '%s\n' "$messages" >&2; exit 125; }
fi
exec "$engine" run --name "$name" --pull=never --stop-timeout=0 "$@""#;

/// Exit code of both clients if the engine could not start the container.
const NOT_RUN: i32 = 125;

/// Variables with the address of an engine and the settings for connections to it.
const ENGINE_VARIABLES: [&str; 7] = [
    "CONTAINER_HOST",
    "DOCKER_CERT_PATH",
    "DOCKER_CONFIG",
    "DOCKER_CONTEXT",
    "DOCKER_HOST",
    "DOCKER_TLS_VERIFY",
    "XDG_RUNTIME_DIR",
];

/// Bytes of the key's digest in a container's name.
const NAME_BYTES: usize = 8;

/// Prefixes of variables that configure the client itself, in upper case.
const CLIENT_PREFIXES: [&str; 12] =
    ["BUILDKIT", "CONTAINER", "DOCKER", "GODEBUG", "HOME", "LANG", "LC_", "LD_", "PATH", "PODMAN", "TMPDIR", "XDG_"];

/// The variables among `all` with the address of the container engine and its settings.
pub fn engine_variables(all: impl IntoIterator<Item = (OsString, OsString)>) -> Vec<(String, String)> {
    let text = |(name, value): (OsString, OsString)| Some((name.into_string().ok()?, value.into_string().ok()?));
    all.into_iter().filter_map(text).filter(|(name, _)| ENGINE_VARIABLES.contains(&name.as_str())).collect()
}

/// The launch for `request`, whose program is `container`, with the client `engine`.
pub(super) fn launch(
    options: &Options,
    identity: &EffectIdentity<'_>,
    request: &ProcessRequest,
    container: &ContainerRequest,
    engine: String,
    lease_end: BootInstant,
) -> Result<Launch, ErrorObject> {
    let name = name_of(identity.key, container.name.as_deref());
    let (for_container, passed): (Vec<_>, Vec<_>) =
        request.environment.expose().iter().cloned().partition(|(name, _)| configures_client(name));
    let mut variables = environment(options, &EffectIdentity { workplace: None, ..*identity }, &passed, false)?;
    let pull = match container.pull {
        PullPolicy::IfNotPresent => "missing",
        PullPolicy::Always => "always",
        PullPolicy::Never => "never",
    };
    let mut arguments = ["-c", RUN, "sh", &engine, &name, pull, &container.image].map(str::to_owned).to_vec();
    if request.stdin.expose().is_some() {
        arguments.push("--interactive".to_owned());
    }
    // If only the name of a variable is given, the client uses the value in its own environment. So no list of
    // processes shows the value.
    let own = variables.iter().filter(|(name, _)| !configures_client(name)).map(|(name, _)| name.clone());
    let own = own.chain(for_container.iter().map(|(name, value)| format!("{name}={value}")));
    arguments.extend(own.map(|variable| format!("--env={variable}")));
    arguments.extend(options.limits.options());
    arguments.extend(mappings("--publish", &container.ports)?);
    arguments.extend(mappings("--volume", &container.volumes)?);
    if container.command.is_some() {
        arguments.push("--entrypoint=/bin/sh".to_owned());
    }
    arguments.push(container.image.clone());
    if let Some(command) = &container.command {
        arguments.extend(["-c".to_owned(), command.clone(), "sh".to_owned()]);
    }
    arguments.extend(request.arguments.expose().iter().cloned());
    if arguments.iter().any(|argument| argument.contains('\0')) {
        return Err(wrong("invalid argument", "an argument has a NUL character".to_owned()));
    }
    variables.extend(options.engine_variables.iter().cloned());
    let removal = ["rm", "--force", "--volumes", &name].map(str::to_owned).to_vec();
    Ok(Launch {
        program: "/bin/sh".to_owned(),
        script: None,
        arguments,
        environment: variables,
        work_dir: identity.work_dir(options),
        stdin: request.stdin.expose().clone().unwrap_or_default(),
        has_temporary_dir: false,
        keeps_stdin: false,
        captures: request.awaits,
        encoding: request.encoding.clone(),
        results: super::plan::results(request.returns),
        output_bytes_max: fleet_core::limits::PROCESS_OUTPUT_BYTES_MAX,
        lease_end,
        limits: Limits::default(),
        is_background: true,
        user: options.user.clone(),
        // The client needs its engine and its credentials. The container gets only its volumes.
        confinement: None,
        removal: Some(Removal {
            program: engine,
            arguments: removal,
            is_always: container.is_removed,
            after_ms: container.removed_after_ms,
            user: options.user.clone(),
        }),
    })
}

/// A name that is the same in every run of the effect, and unique for it.
fn name_of(key: &str, wanted: Option<&str>) -> String {
    let is_plain = |character: char| character.is_ascii_alphanumeric() || matches!(character, '_' | '.' | '-');
    let wanted = wanted.filter(|wanted| wanted.starts_with(|first: char| first.is_ascii_alphanumeric()));
    let mut name: String =
        wanted.unwrap_or("fleet").chars().map(|character| if is_plain(character) { character } else { '-' }).collect();
    name.push('-');
    HEXLOWER.encode_append(&Digest::of(key.as_bytes()).0[..NAME_BYTES], &mut name);
    name
}

/// Whether a variable with this name would configure the client itself.
pub(super) fn configures_client(name: &str) -> bool {
    let name = name.to_ascii_uppercase();
    CLIENT_PREFIXES.iter().any(|beginning| name.starts_with(beginning))
        || name.ends_with("_PROXY")
        || name.starts_with("SSL_")
}

fn mappings(option: &str, mappings: &[(String, String)]) -> Result<Vec<String>, ErrorObject> {
    let mapping = |(own, inner): &(String, String)| {
        if own.is_empty() || own.contains(':') || inner.is_empty() {
            return Err(wrong(
                "invalid mapping",
                format!("`{own}: {inner}` is invalid: write `MACHINE: CONTAINER`, without `:` in MACHINE"),
            ));
        }
        Ok(format!("{option}={own}:{inner}"))
    };
    mappings.iter().map(mapping).collect()
}

/// The error of a container that could not start, independent of the task's `return`.
pub(super) fn not_run(request: &ProcessRequest, ending: &Ending, stderr: &[u8], decode: Decode) -> Option<Outcome> {
    let is_container = matches!(request.program, fleet_workflow::machine::effect::Program::Container(_));
    if !is_container || *ending != Ending::Exited(NOT_RUN) {
        return None;
    }
    let reason = log_tail(stderr, decode);
    Some(Outcome::Err(ErrorObject::standard(
        "runtime",
        500,
        "container not run",
        super::engine::explained(reason.trim()),
    )))
}

#[cfg(test)]
mod tests {
    use super::name_of;

    #[test]
    fn names_of_containers_never_change() {
        // A robot with other software must find the container of an earlier run.
        assert_eq!(name_of("j1/do/0/a", None), "fleet-34834e04a17c425c");
        assert_eq!(name_of("j1/do/0/a", Some("the tool")), "the-tool-34834e04a17c425c");
    }
}
