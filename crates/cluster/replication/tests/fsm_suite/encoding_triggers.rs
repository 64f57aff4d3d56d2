//! The bytes of commands and records about triggers; see `encoding`.

use fleet_core::{Digest, Timestamp};
use fleet_replication::command::{Action, Publication, TriggerCommand};
use fleet_store::record::{
    Content, FileWatch, Payload, SeenFile, Trigger, TriggerSource, TriggerStats, Webhook, WebhookAuth,
};

use crate::fsm_suite::encoding::{check_commands, check_in};
use crate::fsm_suite::test_site::node_id;

const COMMANDS: &str = include_str!("fixtures/commands-triggers.txt");
const RECORDS: &str = include_str!("fixtures/records-triggers.txt");

const ID: u128 = 1 << 100;

fn webhook(auth: WebhookAuth) -> TriggerSource {
    TriggerSource::Webhook(Webhook {
        methods: vec!["POST".to_owned()],
        auth,
        body_bytes_max: 300,
        waits: true,
        delivery_header: "x-delivery-id".to_owned(),
    })
}

fn files() -> TriggerSource {
    TriggerSource::Files(FileWatch {
        directory: "/in".to_owned(),
        patterns: vec!["*.csv".to_owned()],
        is_recursive: true,
        tags: vec!["nas".to_owned()],
        stable_ms: 300,
        is_shared: false,
    })
}

fn trigger(source: TriggerSource) -> Trigger {
    Trigger {
        id: ID,
        source,
        event_type: "paid".to_owned(),
        schedule: Some(1),
        is_disabled: true,
        cooldown_ms: 300,
        created_at: Timestamp(1_000),
        changed_at: Timestamp(2_000),
        stats: TriggerStats { fired: 2, last_at: Some(Timestamp(300)), error: "no".to_owned() },
    }
}

#[test]
fn trigger_commands_keep_their_bytes() {
    let (name, path) = (|| "t".to_owned(), Digest([3; 32]));
    let publication =
        Publication { type_name: "paid".to_owned(), key: Digest([2; 32]), content: Content::inline("{}") };
    let file = Some((node_id(1), path, SeenFile { bytes: 300, modified_ms: 400 }));
    let input = Some(Content::inline("[]"));
    let commands = [
        ("put", TriggerCommand::Put { name: name(), trigger: trigger(files()), is_new: true }),
        ("enable", TriggerCommand::Enable { name: name(), is_enabled: true }),
        ("delete", TriggerCommand::Delete { name: name() }),
        ("fire", TriggerCommand::Fire { name: name(), id: ID, publication, input, file }),
        ("forget", TriggerCommand::ForgetFiles { name: name(), id: ID, node: node_id(1), files: vec![path] }),
        ("error", TriggerCommand::NoteError { name: name(), id: ID, error: "no".to_owned() }),
    ];
    let actions = commands.into_iter().map(|(name, command)| (name, Action::Trigger(Box::new(command))));
    check_commands(COMMANDS, actions.collect());
}

#[test]
fn trigger_records_keep_their_bytes() {
    let (name, secret) = (|| "ann".to_owned(), || Payload::from("key"));
    let records = [
        ("files", files()),
        ("none", webhook(WebhookAuth::None)),
        ("basic", webhook(WebhookAuth::Basic { user: name(), password: secret() })),
        ("header", webhook(WebhookAuth::Header { name: name(), value: secret() })),
        ("hmac", webhook(WebhookAuth::Hmac { header: name(), key: secret() })),
        ("jwt", webhook(WebhookAuth::Jwt { key: secret(), audience: Some(name()) })),
    ];
    assert_eq!(RECORDS.lines().count(), records.len() + 1, "a fixture without a test");
    for (name, source) in records {
        check_in(RECORDS, name, &trigger(source));
    }
    check_in(RECORDS, "seen-file", &SeenFile { bytes: 300, modified_ms: 400 });
}
