//! Compiles the protocol definitions in `proto/` without protoc. It also generates the enum of their RPCs for
//! `src/methods.rs`, and the comments of their fields for `src/comments.rs`.

mod comments;
mod services;

use std::collections::BTreeSet;
use std::error::Error;
use std::path::Path;
use std::{env, fs};

const ROOT: &str = "../../../proto";
/// `TYPE_STRING` of a field's descriptor.
const STRING: i32 = 9;
/// `LABEL_REPEATED` of a field's descriptor.
const REPEATED: i32 = 3;
/// Messages with a secret. `src/pb.rs` implements their `Debug`.
const WITH_SECRET: &[&str] = &[
    ".fleet.v1.ProviderCode",
    ".fleet.v1.ExportBackupRequest",
    ".fleet.v1.OpenBackupRequest",
    ".fleet.v1.TriggerSettings",
    ".fleet.v1.CreateKeyResponse",
    ".fleet.v1.PutUserResponse",
    ".fleet.v1.LogInRequest",
    ".fleet.v1.LogInResponse",
    ".fleet.v1.ChangePasswordRequest",
    ".fleet.v1.PutReceiverRequest",
    ".fleet.v1.PutBackupPlanRequest",
    ".fleet.v1.SetSecretRequest",
    ".fleet.v1.RotateSecretRequest",
    ".fleet.v1.DeployServicesRequest",
    ".fleet.v1.PutConnectionRequest",
    ".fleet.v1.FinishSignInRequest",
    ".fleet.peer.v1.OpenConnectionResponse",
    ".fleet.peer.v1.OpenSecretResponse",
    ".fleet.peer.v1.OpenReplicaSecretsResponse",
];
/// Requests whose first text is a secret, which no log may have.
const SECRET_FIRST: [&str; 1] = [".fleet.v1.JoinRequest"];
const FILES: [&str; 30] = [
    "fleet/v1/fleet.proto",
    "fleet/v1/approval.proto",
    "fleet/v1/file.proto",
    "fleet/v1/folder.proto",
    "fleet/v1/grant.proto",
    "fleet/v1/key.proto",
    "fleet/v1/lease.proto",
    "fleet/v1/policy.proto",
    "fleet/v1/queue.proto",
    "fleet/v1/schedule.proto",
    "fleet/v1/trigger.proto",
    "fleet/v1/catalog.proto",
    "fleet/v1/outbox.proto",
    "fleet/v1/alerts.proto",
    "fleet/v1/backup.proto",
    "fleet/v1/diagnostics.proto",
    "fleet/v1/logs.proto",
    "fleet/v1/maintenance.proto",
    "fleet/v1/monitor.proto",
    "fleet/v1/secrets.proto",
    "fleet/v1/connections.proto",
    "fleet/v1/services.proto",
    "fleet/v1/graphs.proto",
    "fleet/v1/state.proto",
    "fleet/v1/schemas.proto",
    "fleet/peer/v1/peer.proto",
    "fleet/peer/v1/catalog.proto",
    "fleet/peer/v1/site.proto",
    "fleet/peer/v1/secrets.proto",
    "fleet/peer/v1/services.proto",
];

fn main() -> Result<(), Box<dyn Error>> {
    for file in FILES {
        println!("cargo::rerun-if-changed={}", Path::new(ROOT).join(file).display());
    }
    let descriptors = protox::compile(FILES, [ROOT])?;
    let mut methods = Vec::new();
    // The messages whose first field is a string: the name or id of an object.
    let inputs: BTreeSet<String> = descriptors
        .file
        .iter()
        .flat_map(|file| file.message_type.iter().map(|message| (file.package(), message)))
        .filter(|(_, message)| {
            let mut fields = message.field.iter();
            fields
                .any(|field| field.number() == 1 && field.r#type() as i32 == STRING && field.label() as i32 != REPEATED)
        })
        .map(|(package, message)| format!(".{package}.{}", message.name()))
        .filter(|name| !SECRET_FIRST.contains(&name.as_str()))
        .collect();
    for file in &descriptors.file {
        for service in &file.service {
            for method in &service.method {
                let path = method_path(&service_name(file.package(), service.name()), method.name());
                let row = (format!("{}{}", service.name(), method.name()), path, inputs.contains(method.input_type()));
                methods.push(row);
            }
        }
    }
    fs::write(Path::new(&env::var("OUT_DIR")?).join("methods.rs"), method_enum(&methods))?;
    fs::write(Path::new(&env::var("OUT_DIR")?).join("comments.rs"), comments::table(&descriptors))?;
    let mut config = prost_build::Config::new();
    config.service_generator(Box::new(services::Generator)).skip_debug(WITH_SECRET).compile_fds(descriptors)?;
    Ok(())
}

/// The full name of a service.
fn service_name(package: &str, service: &str) -> String {
    format!("{package}.{service}")
}

/// The path of a method's gRPC requests. `service` is a full name.
fn method_path(service: &str, method: &str) -> String {
    format!("/{service}/{method}")
}

/// A variant, its path, and whether its requests begin with the name of an object.
type Row = (String, String, bool);

/// The enum `Method`, with a variant for each row of `methods`.
fn method_enum(methods: &[Row]) -> String {
    let list = |row: fn(&Row) -> String| methods.iter().map(row).collect::<String>();
    let variants = list(|(variant, ..)| format!("    {variant},\n"));
    let all = list(|(variant, ..)| format!("        Self::{variant},\n"));
    let paths = list(|(variant, path, _)| format!("            Self::{variant} => \"{path}\",\n"));
    let named = list(|(variant, _, names)| format!("            Self::{variant} => {names},\n"));
    format!(
        "/// An RPC of the protocol, named after its service and method.\n\
         #[allow(missing_docs)]\n\
         #[derive(Clone, Copy, Debug, PartialEq, Eq)]\n\
         pub enum Method {{\n{variants}}}\n\n\
         impl Method {{\n    \
             /// Every RPC of the protocol.\n    \
             pub const ALL: &'static [Self] = &[\n{all}    ];\n\n    \
             /// The path of its gRPC requests: `/package.Service/Method`.\n    \
             pub const fn path(self) -> &'static str {{\n        \
                 match self {{\n{paths}        }}\n    }}\n\n    \
             /// Whether field 1 of its requests is the name or id of an object.\n    \
             pub const fn names_object(self) -> bool {{\n        \
                 match self {{\n{named}        }}\n    }}\n}}\n"
    )
}
