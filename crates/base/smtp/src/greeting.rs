//! The name by which the client introduces itself. Pure.
//!
//! Google's relay refuses names that every machine has, such as `localhost` or `[127.0.0.1]`. Postfix can be set to refuse
//! names without a domain.

use std::net::IpAddr;

use lettre::transport::smtp::extension::ClientId;

/// The name of the `host`, in the domain of the sender if it has none. A host without a usable name gives its `address`.
pub(crate) fn client_name(host: &str, sender_domain: Option<&str>, address: IpAddr) -> ClientId {
    if !is_domain(host) || host.split('.').next() == Some("localhost") {
        return match address {
            IpAddr::V4(address) => ClientId::Ipv4(address),
            IpAddr::V6(address) => ClientId::Ipv6(address),
        };
    }
    ClientId::Domain(match sender_domain {
        Some(domain) if !host.contains('.') && is_domain(domain) => format!("{host}.{domain}"),
        _ => host.to_owned(),
    })
}

/// Whether RFC 5321 allows `text` as a domain.
fn is_domain(text: &str) -> bool {
    let is_label = |label: &str| {
        let is_plain = label.bytes().all(|byte| byte.is_ascii_alphanumeric() || byte == b'-');
        is_plain && (1..=63).contains(&label.len()) && label.trim_matches('-') == label
    };
    text.split('.').all(is_label)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn name_is_qualified_or_an_address() {
        for (host, sender_domain, expected) in [
            ("n1.plant.example", "example.com", "n1.plant.example"),
            ("n1", "example.com", "n1.example.com"),
            ("n1", "bücher.example", "n1"),
            ("localhost", "example.com", "[192.0.2.7]"),
            ("localhost.localdomain", "example.com", "[192.0.2.7]"),
            ("my_pc", "example.com", "[192.0.2.7]"),
            ("(none)", "example.com", "[192.0.2.7]"),
            ("", "example.com", "[192.0.2.7]"),
        ] {
            assert_eq!(client_name(host, Some(sender_domain), [192, 0, 2, 7].into()).to_string(), expected);
        }
    }
}
