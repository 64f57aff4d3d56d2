//! Reads the rules for HTTP in `x-fleet`: TLS, paths, passwords, sticky cookies and the time for a response.

use fleet_service_spec::web::{CertificateSource, PathRule, Users, Web};
use fleet_service_spec::{Port, Protocol, Spec, check_name};

use crate::reader::{Field, Map, Reader};
use crate::{Options, extension, words};

/// What a file says about the routes of all its services.
pub(crate) struct Front {
    /// The port for HTTP, and for redirects and challenges.
    pub(crate) http_port: u16,
    /// The port for routers of Traefik with TLS.
    pub(crate) https_port: u16,
    /// The certificate of those routers; `None` if there is no way to get one.
    pub(crate) certificate: Option<CertificateSource>,
    /// Whether that is only a guess, because no site was asked.
    pub(crate) is_guess: bool,
}

impl Front {
    /// Reads `x-fleet` at the `top` of a file.
    pub(crate) fn read(reader: &mut Reader<'_>, top: &mut Map<'_>, options: &Options) -> Self {
        let mut own = top.take("x-fleet").map(|field| reader.map(&field)).unwrap_or_default();
        let http_port = reader.get(&mut own, "http-port", words::number(1..=u16::MAX)).unwrap_or(80);
        let https_port = reader.get(&mut own, "https-port", words::number(1..=u16::MAX)).unwrap_or(443);
        let named = own.take("tls").and_then(|field| certificate(reader, &field));
        reader.finish(own);

        let is_guess = named.is_none() && options.has_acme.is_none();
        let certificate = named.or((options.has_acme != Some(false)).then_some(CertificateSource::Acme));
        Self { http_port, https_port, certificate, is_guess }
    }
}

fn secret_name(text: &str) -> Result<String, String> {
    check_name(text)?;
    Ok(text.to_owned())
}

/// `acme`, or the names of the secrets with a certificate and its key.
fn certificate(reader: &mut Reader<'_>, field: &Field<'_>) -> Option<CertificateSource> {
    const EXPECTED: &str = "expected `acme`, or `certificate` and `key` with the names of stored secrets";
    if !field.is_map() {
        return reader
            .parse(field, |text| (text == "acme").then_some(CertificateSource::Acme).ok_or(EXPECTED.to_owned()));
    }

    let mut map = reader.map(field);
    let certificate = reader.get(&mut map, "certificate", secret_name);
    let key = reader.get(&mut map, "key", secret_name).or(certificate.clone());
    reader.finish(map);
    if certificate.is_none() {
        reader.error(field, EXPECTED);
    }
    Some(CertificateSource::Secrets { certificate: certificate?, key: key? })
}

/// Checks the path of a route. The balancer compares it with requests as they are sent.
pub(crate) fn path(text: &str) -> Result<String, String> {
    let is_allowed = |byte: u8| byte.is_ascii_alphanumeric() || b"/-._~!$&'()+,=:@".contains(&byte);
    let is_normal = !text.contains("//") && text.split('/').all(|segment| !matches!(segment, "." | ".."));
    match text.starts_with('/') && text.bytes().all(is_allowed) && is_normal {
        true => Ok(text.to_owned()),
        false => Err(format!("`{text}` is not a path such as `/api`, without patterns and encoded characters")),
    }
}

/// Whether `text` can be the name of a header or a cookie.
pub(crate) fn is_token(text: &str) -> bool {
    !text.is_empty() && text.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"!#$%&'*+-.^_`|~".contains(&byte))
}

/// The name of the sticky cookie of the service `name`, unless its file has one. Namespaces may share a host.
pub(crate) fn default_cookie(namespace: &str, name: &str) -> String {
    format!("fleet-{namespace}.{name}")
}

/// The sticky cookie for a `text` that is a truth value or a name.
pub(crate) fn cookie(text: &str, default: &str) -> Result<Option<String>, String> {
    match words::boolean(text) {
        Ok(is_on) => Ok(is_on.then(|| default.to_owned())),
        Err(_) if is_token(text) => Ok(Some(text.to_owned())),
        Err(_) => Err("expected `true`, or the name of a cookie".to_owned()),
    }
}

/// The port at `number` that sends the clients of `secure` to it.
pub(crate) fn redirect(secure: &Port, number: u16) -> Port {
    let Web { paths, certificate, .. } = secure.web.clone();
    let web = Web { paths, certificate, redirect: secure.published, ..Web::default() };
    Port { published: Some(number), web, ..secure.clone() }
}

/// Why no authority can issue the certificates of `port`.
pub(crate) fn acme_problem(port: &Port) -> Option<&'static str> {
    let has_names = !port.hosts.is_empty() && port.hosts.iter().all(|host| !host.starts_with('*'));
    (port.web.has_acme() && (!has_names || port.is_local))
        .then_some("ACME needs a public port with host names, and none with `*`; use a certificate in secrets instead")
}

/// Reads the rules for the first port of the service `name` in `owner`.
pub(crate) fn read(
    reader: &mut Reader<'_>,
    owner: &Field<'_>,
    map: &mut Map<'_>,
    (name, front): (&str, &Front),
    spec: &mut Spec,
) {
    let default_cookie = default_cookie(&reader.namespace, name);
    let mut web = Web {
        certificate: map.take("tls").and_then(|field| certificate(reader, &field)),
        users: reader
            .get(map, "basic-auth", secret_name)
            .map(|secret| Users { secret: Some(secret), ..Users::default() }),
        sticky_cookie: reader.get(map, "sticky", |text| cookie(text, &default_cookie)).flatten(),
        timeout_ms: reader.get(map, "timeout", extension::positive),
        ..Web::default()
    };
    let strips = reader.get(map, "strip-path", words::boolean).unwrap_or(false);
    let redirects = reader.get(map, "redirect", words::boolean).unwrap_or(true);
    for item in reader.items(map, "paths") {
        let Some(path) = reader.parse(&item, path) else { continue };
        let folder = path.trim_end_matches('/');
        web.paths.extend((!folder.is_empty()).then(|| PathRule::Exact(folder.to_owned())));
        web.paths.push(PathRule::Prefix(format!("{folder}/")));
        web.strips.extend((strips && !folder.is_empty()).then(|| folder.to_owned()));
    }
    web.strips.sort_by_key(|prefix| std::cmp::Reverse(prefix.len()));
    if web.is_plain() {
        return;
    }

    let needs_publishing = Web { timeout_ms: None, ..web.clone() } != Web::default();
    let target = spec.ports.first().map(|port| port.target);
    if needs_publishing
        && spec.ports.iter().filter(|port| Some(port.target) == target && port.published.is_some()).count() > 1
    {
        return reader.error(owner, "its first port is published twice, and these rules would apply only once");
    }
    let Some(port) =
        spec.ports.first_mut().filter(|port| port.web.is_plain() && (port.published.is_some() || !needs_publishing))
    else {
        return reader.error(owner, "rules for HTTP need a published first port, without those from labels");
    };
    port.protocol = Protocol::Http;
    port.web = web;

    let port = port.clone();
    if let Some(problem) = acme_problem(&port) {
        reader.error(owner, problem);
    } else if port.web.is_tls() && redirects && port.published == Some(front.http_port) {
        reader.error(
            owner,
            format!("port {} is for the redirect; publish HTTPS at another one, such as 443", front.http_port),
        );
    } else if port.web.is_tls() && redirects {
        spec.ports.push(redirect(&port, front.http_port));
    } else if port.web.has_acme() {
        reader.error(owner, "ACME needs the port of the redirect for its challenges");
    }
}
