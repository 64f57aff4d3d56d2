//! What an OpenID provider says about a person, and the role that follows from it. Pure.

use fleet_core::limits::OBJECT_NAME_BYTES_MAX;
use fleet_core::text::cut;
use fleet_core::{Error, ErrorKind, Timestamp};
use fleet_protocol::scope::Scope;
use jsonwebtoken::dangerous::insecure_decode_claims;
use serde_json::Value;

use super::ProviderSettings;

/// How far the provider's clock may be behind, seconds.
const SKEW_SECONDS: u64 = 60;
/// The longest list of groups in a message, bytes.
const SHOWN_BYTES_MAX: usize = 1_000;

/// A person whom the provider has confirmed.
#[derive(Debug)]
pub struct Person {
    /// The name of the user. It has an `@`, so it is never that of a role.
    pub name: String,
    /// The provider's id of the person.
    pub subject: String,
    /// The role that the person's groups grant.
    pub role: String,
    /// The scope of that role.
    pub scope: Scope,
}

/// The claims of an ID token that is meant for this sign-in.
pub(super) fn of_token(settings: &ProviderSettings, token: &str, nonce: &str, now: Timestamp) -> Result<Value, String> {
    let claims: Value = insecure_decode_claims(token).map_err(|_| "it sent no ID token")?;
    let text = |name: &str| claims[name].as_str().unwrap_or_default();
    let checks = [
        ("iss", text("iss").trim_end_matches('/') == settings.issuer.trim_end_matches('/')),
        ("aud", has(&claims["aud"], &settings.client_id)),
        ("azp", claims["azp"].is_null() || text("azp") == settings.client_id),
        ("exp", claims["exp"].as_u64().is_some_and(|end| end.saturating_add(SKEW_SECONDS) > now.0 / 1_000)),
        ("nonce", text("nonce") == nonce),
        ("sub", !text("sub").is_empty()),
    ];
    match checks.into_iter().find(|(_, is_right)| !is_right) {
        Some((name, _)) => Err(format!("the ID token has a wrong `{name}`")),
        None => Ok(claims),
    }
}

/// Whether `claims` have the name and the groups. Many providers send them only on request.
pub(super) fn are_complete(settings: &ProviderSettings, claims: &Value) -> bool {
    let name = settings.name_claim.as_deref().unwrap_or("email");
    !claim(claims, name).is_null()
        && (!claim(claims, &settings.groups_claim).is_null() || has_too_many_groups(settings, claims))
}

/// Adds further claims about the same person.
pub(super) fn add(claims: &mut Value, more: Value) {
    if let (true, Value::Object(claims), Value::Object(more)) = (more["sub"] == claims["sub"], claims, more) {
        // A confirmation counts only for the address that came with it.
        if more.get("email").is_some_and(|email| claims.get("email") != Some(email)) {
            claims.remove("email_verified");
        }
        claims.extend(more);
    }
}

/// The person in checked `claims`.
pub(super) fn person(settings: &ProviderSettings, claims: &Value) -> Result<Person, Error> {
    let subject = claims["sub"].as_str().unwrap_or_default().to_owned();
    let name = name(settings, claims, &subject)?;
    if name.len() > OBJECT_NAME_BYTES_MAX || name.contains(char::is_control) {
        return Err(denied("the provider's name for you is too long or not printable"));
    }
    let uses_email = settings.groups_claim == "email" || settings.name_claim.as_deref() == Some("email");
    // Entra ID omits this claim, and Cognito sends it as text.
    let verified = &claims["email_verified"];
    if uses_email && !(verified.is_null() || verified == true || verified == "true") {
        return Err(denied("the provider has not verified your email address"));
    }
    let groups = claim(claims, &settings.groups_claim);
    let Some(found) = settings.roles.iter().find(|entry| has(groups, &entry.group)) else {
        return Err(without_role(settings, claims, &name));
    };
    Ok(Person { name, subject, role: found.role.clone(), scope: found.scope.clone() })
}

fn denied(message: impl Into<String>) -> Error {
    Error::new(ErrorKind::PermissionDenied, message)
}

fn name(settings: &ProviderSettings, claims: &Value, subject: &str) -> Result<String, Error> {
    let Some(wanted) = &settings.name_claim else {
        // At some providers, people can enter any address.
        let email = claims["email"].as_str().filter(|email| claims["email_verified"] == true && email.contains('@'));
        return Ok(email.map_or_else(|| format!("{subject}@oidc"), str::to_ascii_lowercase));
    };
    let name = claim(claims, wanted).as_str().filter(|name| !name.is_empty()).ok_or_else(|| {
        denied(format!("the provider sent no claim `{wanted}`, but {}", names(claims)))
            .with_next_step("Ask an administrator to check `oidc.name-claim` and `oidc.scopes`.")
    })?;
    Ok(if name.contains('@') { name.to_ascii_lowercase() } else { format!("{}@oidc", name.to_ascii_lowercase()) })
}

/// The refusal of the person `name`, with what the provider has sent.
fn without_role(settings: &ProviderSettings, claims: &Value, name: &str) -> Error {
    let wanted = &settings.groups_claim;
    match claim(claims, wanted) {
        Value::Null if has_too_many_groups(settings, claims) => {
            denied(format!("{name} is in too many groups, so the provider sent none of them")).with_next_step(
                "Ask an administrator to assign roles of the application at the provider, and to set `oidc.groups-claim: roles`.",
            )
        }
        Value::Null => denied(format!("the provider sent no claim `{wanted}` for {name}, but {}", names(claims)))
            .with_next_step("Ask an administrator to check `oidc.groups-claim` and `oidc.scopes`."),
        groups => {
            let groups = groups.to_string();
            let end = if groups.len() > SHOWN_BYTES_MAX { "…" } else { "" };
            denied(format!("no group of {name} in the claim `{wanted}` has a role: {}{end}", cut(&groups, SHOWN_BYTES_MAX)))
                .with_next_step("Ask an administrator to add one of your groups to `oidc.roles`.")
        }
    }
}

/// Entra ID then sends a link to the groups, which only its own API can follow.
fn has_too_many_groups(settings: &ProviderSettings, claims: &Value) -> bool {
    !claims["_claim_names"][&settings.groups_claim].is_null()
        || settings.groups_claim == "groups" && claims["hasgroups"] == true
}

/// The names of all claims, for a message.
fn names(claims: &Value) -> String {
    claims.as_object().into_iter().flatten().map(|(name, _)| format!("`{name}`")).collect::<Vec<_>>().join(", ")
}

/// The claim `name`, which can be a path such as `realm_access.roles`.
fn claim<'a>(claims: &'a Value, name: &str) -> &'a Value {
    claims.get(name).unwrap_or_else(|| name.split('.').fold(claims, |value, part| &value[part]))
}

/// Whether a claim is `text`, or a list with it.
fn has(claim: &Value, text: &str) -> bool {
    claim == text || claim.as_array().is_some_and(|items| items.iter().any(|item| item == text))
}

#[cfg(test)]
mod tests {
    use base64::Engine;
    use base64::engine::general_purpose::URL_SAFE_NO_PAD;
    use serde_json::json;

    use super::super::GroupRole;
    use super::*;

    fn settings() -> ProviderSettings {
        let entry =
            |group: &str, role: &str| GroupRole { group: group.into(), role: role.into(), scope: Scope::default() };
        ProviderSettings {
            issuer: "https://id.example/".into(),
            client_id: "fleet".into(),
            groups_claim: "realm.groups".into(),
            roles: vec![entry("ops", "operator"), entry("staff", "viewer")],
            ..ProviderSettings::default()
        }
    }

    #[test]
    fn token_for_another_sign_in_is_refused() {
        let good = json!({ "iss": "https://id.example", "aud": ["fleet"], "exp": 1_000, "nonce": "n", "sub": "7" });
        let read = |claims: &Value| {
            of_token(
                &settings(),
                &format!("e30.{}.x", URL_SAFE_NO_PAD.encode(claims.to_string())),
                "n",
                Timestamp(999_000),
            )
        };
        assert_eq!(read(&good).as_ref(), Ok(&good));
        let wrong = json!({ "iss": "https://x", "aud": "x", "azp": "x", "exp": 900, "nonce": "x", "sub": "" });
        for (name, value) in wrong.as_object().unwrap() {
            let mut claims = good.clone();
            claims[name] = value.clone();
            assert!(read(&claims).unwrap_err().contains(name), "{name}");
        }
    }

    #[test]
    fn first_group_gives_the_role_and_names_need_proof() {
        let mut claims = json!({ "sub": "7", "email": "Ann@example.com" });
        let groups = json!({ "groups": ["staff", "ops"] });
        add(&mut claims, json!({ "sub": "8", "realm": groups }));
        assert_eq!(person(&settings(), &claims).unwrap_err().kind, ErrorKind::PermissionDenied);
        add(&mut claims, json!({ "sub": "7", "realm": groups }));
        let found = person(&settings(), &claims).unwrap();
        assert_eq!((found.name.as_str(), found.role.as_str()), ("7@oidc", "operator"));
        claims["email_verified"] = json!(true);
        assert_eq!(person(&settings(), &claims).unwrap().name, "ann@example.com");
    }

    #[test]
    fn refusal_shows_what_the_provider_has_sent() {
        let settings = ProviderSettings { groups_claim: "groups".into(), ..settings() };
        for (claims, part) in [
            (json!({ "sub": "7", "hd": "example.com" }), "no claim `groups` for 7@oidc, but"),
            (json!({ "sub": "7", "groups": ["/ops"] }), r#"has a role: ["/ops"]"#),
            (json!({ "sub": "7", "_claim_names": { "groups": "src1" } }), "`oidc.groups-claim: roles`"),
        ] {
            let error = person(&settings, &claims).unwrap_err();
            assert!(format!("{} {:?}", error.message, error.next_step).contains(part), "{part}: {error:?}");
        }
    }

    #[test]
    fn chosen_claim_gives_the_name() {
        let named = |claim: &str, mut claims: Value| {
            (claims["sub"], claims["realm"]) = (json!("x9"), json!({ "groups": ["ops"] }));
            let settings = ProviderSettings { name_claim: Some(claim.into()), ..settings() };
            person(&settings, &claims).map(|person| person.name).map_err(|error| error.message)
        };
        assert_eq!(named("upn", json!({ "upn": "Ann@example.com" })).unwrap(), "ann@example.com");
        assert_eq!(named("upn", json!({ "upn": "admin" })).unwrap(), "admin@oidc", "never that of a role");
        assert!(named("upn", json!({})).unwrap_err().contains("no claim `upn`"));
        assert!(
            named("email", json!({ "email": "a@b", "email_verified": "false" })).unwrap_err().contains("not verified")
        );
    }
}
