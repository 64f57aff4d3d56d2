//! The section `services`, and `robot.limits`, which has the units of a service's limits.

use std::net::IpAddr;

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use fleet_effects::{JsonClient, Limits};
use fleet_services::{AccountBinding, Acme};
use ipnet::IpNet;
use serde_json::Value;

use super::Section;

/// The section `services`.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ServiceSettings {
    /// The address of published ports; `None`: that of `node.listen`.
    pub listen: Option<IpAddr>,
    /// The networks of the proxies in front of them.
    pub trusted_proxies: Vec<IpNet>,
    /// The authority for their certificates.
    pub acme: Option<Acme>,
}

pub(super) fn read(mut services: Section<'_>) -> ServiceSettings {
    let listen = services.string("listen").map(|text| text.parse::<IpAddr>());
    if matches!(listen, Some(Err(_))) {
        services.problems.push("services.listen: expected an address without a port, such as 0.0.0.0".to_owned());
    }

    let mut trusted_proxies = Vec::new();
    for text in services.strings("trusted-proxies") {
        match text.parse::<IpNet>().or_else(|_| text.parse::<IpAddr>().map(IpNet::from)) {
            Ok(network) => trusted_proxies.push(network),
            Err(_) => services
                .problems
                .push(format!("services.trusted-proxies: `{text}` is neither an address nor a network")),
        }
    }

    let acme = read_acme(services.section("acme"));
    services.finish();
    ServiceSettings { listen: listen.and_then(Result::ok), trusted_proxies, acme }
}

fn read_acme(mut section: Section<'_>) -> Option<Acme> {
    let directory = section.string("directory");
    let email = section.string("email");
    if directory.as_ref().map_or(email.is_some(), |directory| !JsonClient::accepts(directory)) {
        section.problems.push("services.acme.directory: expected the address of a directory, with https://".to_owned());
    }
    let binding = read_binding(&mut section);
    section.finish();
    directory.map(|directory| Acme { directory, email, binding })
}

fn read_binding(section: &mut Section<'_>) -> Option<AccountBinding> {
    let key_id = section.string("key-id");
    let key = section.string("key").map(|key| URL_SAFE_NO_PAD.decode(key.trim().trim_end_matches('=')));
    let problem = match (key_id, key) {
        (None, None) => return None,
        (Some(key_id), Some(Ok(key))) => return Some(AccountBinding { key_id, key }),
        (_, Some(Err(_))) => "services.acme.key: expected the HMAC key as the authority shows it, in base64url",
        _ => "services.acme: `key-id` and `key` need each other",
    };
    section.problems.push(problem.to_owned());
    None
}

pub(super) fn read_limits(mut section: Section<'_>) -> Limits {
    let mut read = |name: &str, parse: fn(&str) -> Result<u64, String>| {
        let text = section.take(name).map(|value| match value {
            Value::String(text) => text,
            other => other.to_string(),
        });
        let parsed = text.map_or(Ok(0), |text| parse(&text));
        parsed.map_err(|problem| section.problems.push(format!("{}: {problem}", section.key(name)))).unwrap_or(0)
    };
    let limits = Limits {
        millicores: read("cpus", fleet_compose::processors),
        memory_bytes: read("memory", fleet_compose::memory),
    };
    section.finish();
    limits
}
