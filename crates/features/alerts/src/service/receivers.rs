//! Lists all receivers, and changes those that the site stores.

use fleet_core::{Error, ErrorKind};
use fleet_protocol::pb::v1;
use fleet_site_access::documents::{self, Stored};
use fleet_site_access::not_found;
use fleet_store::StateReader;
use serde_json::{Map, Value};

use crate::alerting::{Alerting, all, waiting_for};
use crate::failures::FailureRule;
use crate::limits::{NAME_BYTES_MAX, OUTBOX_MAX, RECEIVER_BYTES_MAX, RECEIVERS_MAX};
use crate::notice::Kind;
use crate::settings::{RECEIVER_NAME_RULE, Receiver, Target, is_receiver_name};
use crate::stored_receiver::{StoredReceiver, changed, cipher_name};
use crate::text::{invalid, line};

/// The receivers of this node, and then the stored ones that it does not use.
pub(super) fn list(alerting: &Alerting, state: &StateReader) -> Result<Vec<v1::AlertReceiver>, Error> {
    alerting.refresh()?;
    let (settings, configured, mut receivers) = (alerting.settings(), alerting.configured(), Vec::new());
    for receiver in &settings.receivers {
        receivers.push(v1::AlertReceiver {
            waiting: u32::try_from(waiting_for(state, &receiver.name, OUTBOX_MAX)?.len()).unwrap_or(u32::MAX),
            error: alerting.error_of(state, &receiver.name)?.unwrap_or_default(),
            to: recipients(receiver),
            ..view(alerting, receiver)
        });
    }
    for stored in documents::list::<StoredReceiver>(state, None, RECEIVERS_MAX)? {
        let error = match (configured.receiver(&stored.name), settings.receiver(&stored.name)) {
            (Some(_), _) => "it is not used, because fleetd.yaml has a receiver with the same name".to_owned(),
            (None, None) => format!("it is not used, because the site has {RECEIVERS_MAX} other receivers"),
            (None, Some(_)) => continue,
        };
        receivers.push(v1::AlertReceiver { error, ..stored_view(alerting, &stored) });
    }
    Ok(receivers)
}

pub(super) async fn put(alerting: &Alerting, request: v1::PutReceiverRequest) -> Result<v1::AlertReceiver, Error> {
    let v1::PutReceiverRequest { name, settings, create } = request;
    // The error of the parser may quote a credential.
    let changes: Map<String, Value> =
        serde_json::from_slice(&settings).map_err(|_| invalid("the settings of a receiver must be a JSON object"))?;
    let mut batch = alerting.batch().await?;
    check_not_configured(alerting, &name)?;
    let known = match (create, documents::get::<StoredReceiver>(&batch.state, &name)?) {
        (true, None) => Map::new(),
        (true, Some(_)) => {
            return Err(Error::new(ErrorKind::Conflict, format!("receiver `{name}` already exists"))
                .with_next_step("Choose another name, or change it with `fleetctl alert receiver set`."));
        }
        (false, None) => return Err(missing(&name)),
        (false, Some(stored)) => alerting.decrypt(&batch.state, &stored)?,
    };
    let settings = changed(known, changes)?;
    let text = Value::Object(settings.clone()).to_string();
    if text.len() > RECEIVER_BYTES_MAX {
        return Err(invalid(format!("the settings of a receiver have more than {RECEIVER_BYTES_MAX} bytes")));
    }
    let receiver = alerting.parse(&name, settings)?;
    let mut others = alerting.settings().receivers.clone();
    others.retain(|other| other.name != name);
    if others.len().max(documents::count::<StoredReceiver>(&batch.state)? - usize::from(!create)) >= RECEIVERS_MAX {
        return Err(Error::new(ErrorKind::ResourceExhausted, format!("the site has {RECEIVERS_MAX} receivers"))
            .with_next_step("Delete one with `fleetctl alert receiver delete`."));
    }
    if !is_receiver_name(&receiver.name) {
        return Err(invalid(format!("the name of a receiver needs {RECEIVER_NAME_RULE}")));
    }
    let encrypted = alerting.cipher(&batch.state)?.encrypt(&cipher_name(&name), &[], &text)?;
    batch.put(&name, &StoredReceiver::new(&receiver, encrypted))?;
    batch.commit().await?;
    alerting.refresh()?;
    Ok(v1::AlertReceiver { to: recipients(&receiver), ..view(alerting, &receiver) })
}

pub(super) async fn delete(
    alerting: &Alerting,
    v1::DeleteReceiverRequest { name }: v1::DeleteReceiverRequest,
) -> Result<v1::AlertReceiver, Error> {
    let mut batch = alerting.batch().await?;
    let Some(stored) = documents::get::<StoredReceiver>(&batch.state, &name)? else {
        return check_not_configured(alerting, &name).and(Err(missing(&name)));
    };
    let is_needed = |rule: &FailureRule| rule.receiver == name && alerting.configured().receiver(&name).is_none();
    if let Some(FailureRule { kind, name: subject, .. }) = all(&batch.state)?.into_iter().find(is_needed) {
        let kind = kind.as_str();
        let message = format!("cannot delete receiver `{name}`: it is notified when {kind} `{subject}` fails");
        return Err(Error::new(ErrorKind::FailedPrecondition, message).with_next_step(format!(
            "Remove that notification first: `fleetctl alert notification remove {kind} {subject} --receiver {name}`."
        )));
    }
    batch.changes.delete(&stored);
    batch.commit().await?;
    // A later receiver with this name must not get its notifications.
    while !Box::pin(alerting.forget_removed_receivers()).await? {}
    Ok(stored_view(alerting, &stored))
}

fn check_not_configured(alerting: &Alerting, name: &str) -> Result<(), Error> {
    if alerting.configured().receiver(name).is_none() {
        return Ok(());
    }
    Err(Error::new(ErrorKind::FailedPrecondition, format!("receiver `{name}` is defined in fleetd.yaml"))
        .with_next_step("Change it there and run `fleetctl config reload`, or use another name."))
}

pub(super) fn missing(name: &str) -> Error {
    not_found("receiver", &line(name, NAME_BYTES_MAX))
        .with_next_step("`fleetctl alert list` shows the receivers, and `fleetctl alert receiver create` adds one.")
}

fn recipients(receiver: &Receiver) -> Vec<String> {
    let Target::Email(email) = &receiver.target else { return Vec::new() };
    email.to.iter().map(ToString::to_string).collect()
}

/// A receiver without its state and its recipients.
pub(super) fn view(alerting: &Alerting, receiver: &Receiver) -> v1::AlertReceiver {
    v1::AlertReceiver {
        name: receiver.name.clone(),
        r#type: receiver.target.type_name().to_owned(),
        is_stored: alerting.configured().receiver(&receiver.name).is_none(),
        severity: receiver.severity.as_str().to_owned(),
        kinds: Kind::names(&receiver.kinds),
        escalation: receiver.escalation,
        tls: if let Target::Email(email) = &receiver.target { Some(email.uses_tls) } else { None },
        ..v1::AlertReceiver::default()
    }
}

fn stored_view(alerting: &Alerting, stored: &Stored<StoredReceiver>) -> v1::AlertReceiver {
    v1::AlertReceiver { is_stored: true, ..view(alerting, &stored.unreadable(&stored.name, String::new())) }
}
