//! The bytes of commands and records about triggers; see `encoding`.

use fleet_core::{Digest, Timestamp};
use fleet_model::command::Action;
use fleet_model::events::command::Publication;
use fleet_model::since;
use fleet_model::triggers::command::TriggerCommand;
use fleet_model::triggers::record::{
    FileWatch, MailWatch, SeenFile, Trigger, TriggerSource, TriggerStats, Webhook, WebhookAuth, WebhookOptions,
    WebhookSender,
};
use fleet_store::{Content, Payload};

use crate::encoding::{check_commands, check_in};
use crate::test_site::node_id;

const COMMANDS: &str = include_str!("fixtures/commands-triggers.txt");
const RECORDS: &str = include_str!("fixtures/records-triggers.txt");

const ID: u128 = 1 << 100;

fn webhook(auth: WebhookAuth) -> TriggerSource {
    webhook_with(auth, WebhookOptions::default())
}

fn webhook_with_options() -> TriggerSource {
    let options = WebhookOptions {
        is_public: true,
        sender: Some(WebhookSender::Standard),
        passes_body: false,
        has_custom_response: true,
        kept_headers: vec!["a".to_owned()],
        probes: vec!["HEAD".to_owned()],
    };
    webhook_with(WebhookAuth::None, options)
}

fn webhook_with(auth: WebhookAuth, options: WebhookOptions) -> TriggerSource {
    TriggerSource::Webhook(Webhook {
        methods: vec!["POST".to_owned()],
        auth,
        body_bytes_max: 300,
        waits: true,
        delivery_header: "x-delivery-id".to_owned(),
        options,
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

fn mail() -> TriggerSource {
    TriggerSource::Mail(MailWatch {
        secret: "m".to_owned(),
        namespace: "n".to_owned(),
        folder: "f".to_owned(),
        tags: vec!["nas".to_owned()],
        check_every_ms: 300,
        look_back_ms: 400,
        cursor: "c".to_owned(),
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
        ("fire", TriggerCommand::Fire { name: name(), id: ID, publication, input, file, added: Default::default() }),
        ("forget", TriggerCommand::ForgetFiles { name: name(), id: ID, node: node_id(1), files: vec![path] }),
        ("error", TriggerCommand::NoteError { name: name(), id: ID, error: "no".to_owned() }),
        ("advance", TriggerCommand::Advance { name: name(), id: ID, from: path, to: "b".to_owned(), event: None }),
    ];
    let actions = commands.into_iter().map(|(name, command)| (name, Action::Trigger(Box::new(command))));
    check_commands(COMMANDS, actions.collect());
}

#[test]
fn trigger_records_keep_their_bytes() {
    let (name, secret) = (|| "ann".to_owned(), || Payload::from("key"));
    let records = [
        ("files", files()),
        ("mail", mail()),
        ("options", webhook_with_options()),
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

#[test]
fn new_sources_wait_for_the_upgrade_of_all_nodes() {
    let put = |source| TriggerCommand::Put { name: "t".to_owned(), trigger: trigger(source), is_new: true };
    let versions = [webhook(WebhookAuth::None), webhook_with_options(), mail()]
        .map(|one| Action::Trigger(Box::new(put(one))).version());
    assert_eq!(versions, [since::QUEUES, since::TEAMS, since::TEAMS]);

    let form = TriggerSource::Form(fleet_model::triggers::record::FormLimits { bytes_max: 300, per_hour: 2 });
    assert_eq!(Action::Trigger(Box::new(put(form))).version(), since::TIME);
}
