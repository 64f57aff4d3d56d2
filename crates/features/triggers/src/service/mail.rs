//! The settings of mail triggers. Pure.

use fleet_core::{Error, ErrorKind};
use fleet_model::triggers::record::MailWatch;
use fleet_operations::triggers::Settings;
use fleet_protocol::pb::v1;

use super::settings::{check_every_ms, refused, tags};

const SECRET_NAME_BYTES_MAX: usize = 63;
const FOLDER_BYTES_MAX: usize = 500;

/// The stored form of `settings`. `known` is that of the trigger before the change.
pub(super) fn stored(settings: &v1::TriggerSettings, known: Option<&MailWatch>) -> Result<MailWatch, Error> {
    let secret = settings.mail.clone().unwrap_or_default();
    let is_plain = secret.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-_.".contains(&byte));
    // The message does not quote it, because it may be an address with a password.
    if !is_plain || secret.starts_with('.') || !(1..=SECRET_NAME_BYTES_MAX).contains(&secret.len()) {
        return Err(refused(
            "`--mail` must be the name of a secret that has `server`, `user`, and `password` or `oauth`",
        ));
    }
    let folder = settings.folder.clone().unwrap_or_else(|| Settings::FOLDER.to_owned());
    if folder.contains(char::is_control) || !(1..=FOLDER_BYTES_MAX).contains(&folder.len()) {
        return Err(refused("`--folder` must be the name of a folder in the mailbox, such as INBOX"));
    }
    let check_every_ms = check_every_ms(settings, Settings::CHECK_EVERY_MS)?;
    let look_back_ms = settings.look_back_ms.unwrap_or_default();
    if known.is_some_and(|known| known.look_back_ms != look_back_ms) {
        return Err(refused("`--look-back` applies only when the trigger is created; delete it and create it again"));
    }
    let namespace = known.map(|known| known.namespace.clone()).unwrap_or_default();
    Ok(MailWatch {
        secret,
        namespace,
        folder,
        tags: tags(settings),
        check_every_ms,
        look_back_ms,
        cursor: String::new(),
    })
}

/// Refuses a `caller` that could not use the secret in a workflow of its own.
pub(super) fn check_author(mail: &MailWatch, caller: &str, may_deploy: bool) -> Result<(), Error> {
    if mail.namespace.is_empty() {
        return Err(refused("a mail trigger needs `--workflow`, because it uses the secret in that namespace"));
    }
    if may_deploy {
        return Ok(());
    }
    let message = format!("a mail trigger uses a secret, and {caller} may not deploy to `{}`", mail.namespace);
    Err(Error::new(ErrorKind::PermissionDenied, message))
}

pub(super) fn message(mail: &MailWatch, common: v1::TriggerSettings) -> v1::TriggerSettings {
    v1::TriggerSettings {
        source: Some("mail".to_owned()),
        mail: Some(mail.secret.clone()),
        folder: Some(mail.folder.clone()),
        tags: Some(mail.tags.join(",")),
        check_every_ms: Some(mail.check_every_ms),
        look_back_ms: Some(mail.look_back_ms),
        ..common
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn secret_has_a_name_that_a_site_can_store() {
        let is_valid = |name: &str| {
            stored(&v1::TriggerSettings { mail: Some(name.to_owned()), ..v1::TriggerSettings::default() }, None).is_ok()
        };
        assert_eq!(["mail.box", ".mailbox", "imap://a:b@c"].map(is_valid), [true, false, false]);
    }

    #[test]
    fn only_authors_of_the_namespace_use_its_secret() {
        let mail = MailWatch { namespace: "shop".to_owned(), ..MailWatch::default() };
        assert!(check_author(&mail, "ann", true).is_ok());
        assert_eq!(check_author(&mail, "bob", false).unwrap_err().kind, ErrorKind::PermissionDenied);
        assert!(check_author(&MailWatch::default(), "ann", true).unwrap_err().message.contains("`--workflow`"));
    }
}
