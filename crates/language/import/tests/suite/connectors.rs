//! The CasareRPA nodes for online services. Their calls are scripted, and checked against the connectors' schemas.

use std::collections::BTreeMap;

use fleet_workflow::connector;
use fleet_workflow::machine::effect::{Effect, HttpRequest};
use fleet_workflow::machine::event::{ErrorObject, Outcome};
use serde_json::{Value, json};

use crate::casare::{check, check_warnings, graph, single};
use crate::driver;

/// One case per line: type, config, operation or request, its arguments or body, its result, and the ports.
const CASES: &str = r#"
["TelegramSendMessageNode", {"chat_id": -5, "text": "{{x}}", "parse_mode": "HTML", "reply_to_message_id": 3, "disable_notification": false}, "telegram.send", {"chat": "-5", "text": "a'b", "markup": true, "inReplyTo": 3}, {"id": 4, "chat": -5}, {"message_id": 4, "chat_id": -5, "text": "a'b", "success": true, "error": ""}]
["TelegramSendDocumentNode", {"chat_id": "@c", "document": "a.pdf", "filename": "{{blank}}", "caption": "c"}, "telegram.sendFile", {"chat": "@c", "path": "a.pdf", "name": null, "text": "c"}, {"id": 4}, {"message_id": 4, "document_path": "a.pdf"}]
["TelegramSendPhotoNode", {"chat_id": "5", "photo": "https://shop.example/a", "disable_notification": true}, "telegram.sendPhoto", {"chat": "5", "url": "https://shop.example/a", "silent": true}, {"id": 4}, {"message_id": 4}]
["TelegramSendPhotoNode", {"chat_id": "5", "photo": "{{x}}"}, "telegram.sendPhoto", {"chat": "5", "url": null, "path": "a'b"}, {}, {"photo_path": "a'b"}]
["TelegramSendLocationNode", {"chat_id": "5", "latitude": "52.5", "longitude": 13}, "telegram.sendLocation", {"chat": "5", "latitude": 52.5, "longitude": 13}, {}, {"latitude": 52.5}]
["TelegramEditMessageNode", {"chat_id": "5", "message_id": "4", "text": "a"}, "telegram.edit", {"chat": "5", "id": 4, "text": "a"}, {"id": 4}, {"message_id": 4, "chat_id": 5}]
["TelegramDeleteMessageNode", {"chat_id": "5", "message_id": 4}, "telegram.delete", {"chat": "5", "id": 4}, {}, {}]
["TelegramAnswerCallbackNode", {"callback_query_id": "q", "show_alert": true}, "telegram.answer", {"id": "q", "alert": true}, {}, {}]
["TelegramGetUpdatesNode", {"offset": 4, "timeout": 90}, "telegram.updates", {"cursor": 4, "limit": 100, "waitSeconds": 50}, {"items": [{"update_id": 4}]}, {"updates_json": "[{\"update_id\":4}]", "count": 1, "last_update_id": 4}]
["GmailSendEmailNode", {"to": "a@mail.example", "cc": "", "bcc": "b@mail.example", "subject": "s", "body": "{{x}}", "body_type": "html"}, "google.gmail.send", {"to": "a@mail.example", "bcc": "b@mail.example", "subject": "s", "html": "a'b"}, {"id": "m"}, {"message_id": "m"}]
["GmailSendWithAttachmentNode", {"to": "a@mail.example", "subject": "s", "body": "b", "attachments": "a, b,", "attachment_list": ["c"]}, "google.gmail.send", {"to": "a@mail.example", "subject": "s", "text": "b", "attachments": ["a", "b", "c"]}, {"id": "m"}, {"attachment_count": 3}]
["GmailSearchEmailsNode", {"query": "is:unread"}, "google.gmail.search", {"folder": "anywhere", "query": "is:unread -in:spam -in:trash", "limit": 10}, {"messages": [{"id": "m", "threadId": "t", "subject": "s", "snippet": "n", "labels": ["INBOX"], "headers": {"from": "Ada <a@mail.example>", "to": "B <b@mail.example>, c@mail.example", "cc": "", "date": "Tue, 14 Nov 2023 23:13:20 +0100"}}], "count": 1}, {"messages": [{"id": "m", "thread_id": "t", "subject": "s", "from": "Ada <a@mail.example>", "date": "Tue, 14 Nov 2023 23:13:20 +0100", "snippet": "n", "label_ids": ["INBOX"]}], "message_ids": ["m"], "message_count": 1}]
["GmailSearchEmailsNode", {"query": "in:spam"}, "google.gmail.search", {"folder": "anywhere", "query": "in:spam", "limit": 10}, {}, {}]
["GmailSearchEmailsNode", {"label_ids": "INBOX", "max_results": 900, "include_spam_trash": false}, "google.gmail.search", {"folder": "inbox", "limit": 500}, {}, {}]
["GmailGetEmailNode", {"message_id": "m", "format": "full"}, "google.gmail.read", {"id": "m", "html": true}, {"headers": {"from": "Ada <a@mail.example>", "to": "B <b@mail.example>, c@mail.example", "cc": "", "date": "Tue, 14 Nov 2023 23:13:20 +0100"}, "threadId": "t", "text": "t", "html": "h", "attachments": [{"id": "i", "name": "a", "mediaType": "text/csv", "size": 1}]}, {"from_address": "Ada <a@mail.example>", "to_addresses": ["B <b@mail.example>", "c@mail.example"], "cc_addresses": [], "date": "Tue, 14 Nov 2023 23:13:20 +0100", "thread_id": "t", "body_plain": "t", "body_html": "h", "has_attachments": true, "attachment_count": 1, "attachments": [{"attachment_id": "i", "filename": "a", "mime_type": "text/csv", "size": 1}]}]
["GmailListEmailsNode", {"label_ids": ["SENT"]}, "google.gmail.search", {"folder": "sent", "limit": 10}, {"messages": [{"id": "m", "threadId": "t", "subject": "s"}], "count": 1}, {"messages": [{"id": "m", "threadId": "t"}], "count": 1}]
["GmailGetAttachmentNode", {"message_id": "m", "attachment_id": "i", "filename": "../a.pdf"}, "google.gmail.download", {"id": "m", "attachment": "i", "to": "a.pdf"}, {"path": "a.pdf", "size": 1}, {"save_path": "a.pdf", "size": 1, "saved": true}]
["GmailGetLabelsNode", {}, "google.gmail.labels", {}, {"labels": [{"id": "INBOX"}], "count": 1}, {"labels": [{"id": "INBOX"}], "count": 1}]
["GmailMarkAsReadNode", {"message_id": "m"}, "google.gmail.label", {"id": "m", "remove": ["UNREAD"]}, {"messages": [{"labels": ["INBOX"]}], "count": 1}, {"success": true}]
["GmailMarkAsUnreadNode", {"message_id": "m"}, "google.gmail.label", {"id": "m", "add": ["UNREAD"]}, {"messages": [{"labels": ["INBOX"]}], "count": 1}, {}]
["GmailArchiveEmailNode", {"message_id": "m"}, "google.gmail.label", {"id": "m", "remove": ["INBOX"]}, {"messages": [{"labels": ["INBOX"]}], "count": 1}, {}]
["GmailStarEmailNode", {"message_id": "m"}, "google.gmail.label", {"id": "m", "add": ["STARRED"], "remove": []}, {"messages": [{"labels": ["INBOX"]}], "count": 1}, {}]
["GmailStarEmailNode", {"message_id": "m", "star": false}, "google.gmail.label", {"id": "m", "add": [], "remove": ["STARRED"]}, {"messages": [{"labels": ["INBOX"]}], "count": 1}, {}]
["GmailAddLabelNode", {"message_id": "m", "label_ids": "{{x}}"}, "google.gmail.label", {"id": "m", "add": ["a'b"]}, {"messages": [{"labels": ["INBOX"]}], "count": 1}, {"labels": ["INBOX"]}]
["GmailRemoveLabelNode", {"message_id": "m", "label_ids": ["a"]}, "google.gmail.label", {"id": "m", "remove": ["a"]}, {"messages": [{"labels": ["INBOX"]}], "count": 1}, {}]
["GmailModifyLabelsNode", {"message_id": "m", "add_labels": ["a"]}, "google.gmail.label", {"id": "m", "add": ["a"], "remove": []}, {"messages": [{"labels": ["INBOX"]}], "count": 1}, {}]
["GmailBatchModifyNode", {"message_ids": ["m"], "remove_labels": ["a"]}, "google.gmail.label", {"id": ["m"], "add": [], "remove": ["a"]}, {"messages": [{"labels": ["INBOX"]}], "count": 1}, {"modified_count": 1}]
["GmailMoveToTrashNode", {"message_id": "m"}, "google.gmail.delete", {"id": "m"}, {}, {}]
["DriveListFilesNode", {"folder_id": "f", "max_results": "1", "include_trashed": false}, "google.drive.list", {"folder": "f", "limit": 1}, {"entries": [{"id": "i", "name": "n", "mediaType": "t", "size": 1, "created": "c", "modified": "m", "url": "u", "parents": ["f"], "starred": true, "trashed": false, "shared": false}], "count": 1, "more": true}, {"files": [{"id": "i", "name": "n", "mimeType": "t", "size": 1, "createdTime": "c", "modifiedTime": "m", "parents": ["f"], "webViewLink": "u", "webContentLink": null, "description": null, "starred": true, "trashed": false, "shared": false}], "file_count": 1, "has_more": true, "folder_id": "f"}]
["DriveSearchFilesNode", {"query": "name contains '{{x}}'"}, "google.drive.search", {"query": "name contains 'a\\'b'", "sharedDrives": false, "limit": 100}, {"entries": [], "count": 0}, {"file_count": 0}]
["DriveSearchFilesNode", {"query": "starred", "mime_type": "image/png"}, "google.drive.search", {"query": "(starred) and mimeType = 'image/png'", "sharedDrives": false, "limit": 100}, {"entries": [], "count": 0}, {"files": [], "file_count": 0}]
["DriveGetFileNode", {"file_id": "i"}, "google.drive.info", {"file": "i"}, {"id": "i", "mediaType": "t", "created": "c"}, {"file_id": "i", "mime_type": "t", "size": 0, "created_time": "c", "description": ""}]
["DriveCreateFolderNode", {"folder_name": "n", "parent_id": "f"}, "google.drive.makeFolder", {"name": "n", "folder": "f"}, {"id": "i", "name": "n"}, {"folder_id": "i", "folder_name": "n"}]
["DriveCopyFileNode", {"file_id": "i", "new_name": "{{blank}}"}, "google.drive.copy", {"file": "i", "name": null, "omitIfNull": ["name"]}, {"id": "j"}, {"new_file_id": "j"}]
["DriveMoveFileNode", {"file_id": "i", "folder_id": "f"}, "google.drive.move", {"file": "i", "folder": "f"}, {"parents": ["f"]}, {"new_parents": ["f"]}]
["DriveRenameFileNode", {"file_id": "i", "new_name": "n"}, "google.drive.move", {"file": "i", "name": "n"}, {"name": "n"}, {"name": "n"}]
["DriveDeleteFileNode", {"file_id": "i", "permanent": "false"}, "google.drive.delete", {"file": "i", "permanent": false}, {"id": "i"}, {"file_id": "i"}]
["DriveShareFileNode", {"file_id": "i", "email": "a@mail.example", "send_notification": false}, "google.drive.share", {"file": "i", "type": "user", "role": "reader", "to": "a@mail.example", "notify": false}, {"id": "p"}, {"permission_id": "p"}]
["DriveCreateShareLinkNode", {"file_id": "i", "link_role": "writer", "access_type": "anyoneWithLink"}, "google.drive.share", {"file": "i", "type": "anyone", "role": "writer"}, {"url": "u"}, {"share_link": "u"}]
["DriveRemoveShareNode", {"file_id": "i", "permission_id": "p"}, "google.drive.unshare", {"file": "i", "permission": "p"}, {}, {}]
["DriveGetPermissionsNode", {"file_id": "i"}, "google.drive.permissions", {"file": "i"}, {"permissions": [{"id": "p", "type": "user", "role": "reader", "address": "a", "name": "A", "deleted": false}], "count": 1}, {"permissions": [{"id": "p", "type": "user", "role": "reader", "emailAddress": "a", "domain": null, "displayName": "A", "expirationTime": null, "deleted": false}], "count": 1}]
["DriveDownloadFileNode", {"file_id": "i", "destination_path": "a.pdf"}, "google.drive.download", {"from": "i", "to": "a.pdf"}, {"path": "a.pdf"}, {"file_path": "a.pdf"}]
["DriveExportFileNode", {"file_id": "i", "destination_path": "v1.2/a.doc"}, "google.drive.download", {"from": "i", "to": "v1.2/a.pdf", "format": "pdf"}, {}, {}]
["DriveExportFileNode", {"file_id": "i", "destination_path": "v1.2/a", "export_format": "xlsx"}, "google.drive.download", {"from": "i", "to": "v1.2/a.xlsx", "format": "xlsx"}, {}, {}]
["DriveUploadFileNode", {"file_path": "a", "folder_id": "{{blank}}"}, "google.drive.upload", {"from": "a", "folder": null, "omitIfNull": ["folder"]}, {}, {}]
["DriveUploadFileNode", {"file_path": "a", "folder_id": "f", "file_name": "b"}, "google.drive.upload", {"from": "a", "folder": "f", "name": "b"}, {"id": "i", "name": "b", "url": "u"}, {"file_id": "i", "name": "b", "web_view_link": "u"}]
["SheetsGetCellNode", {"spreadsheet_id": "s", "sheet_name": "{{x}}/c", "cell": "B2"}, "GET s/values/%27a%27%27b%2Fc%27%21B2 valueRenderOption=FORMATTED_VALUE", null, {"values": [["7"]]}, {"value": "7"}]
["SheetsGetRangeNode", {"spreadsheet_id": "s", "range": "A:B", "value_render_option": "FORMULA", "major_dimension": "ROWS"}, "GET s/values/A%3AB valueRenderOption=FORMULA", null, {"values": [[], [1, 2]]}, {"values": [[], [1, 2]], "row_count": 2, "column_count": 2}]
["SheetsGetRangeNode", {"spreadsheet_id": "s", "range": "A:B"}, "GET s/values/A%3AB valueRenderOption=FORMATTED_VALUE", null, {}, {"values": [], "row_count": 0, "column_count": 0}]
["SheetsWriteCellNode", {"spreadsheet_id": "s", "sheet_name": "{{blank}}", "cell": "B2", "value": "007", "value_input_option": "RAW"}, "PUT s/values/%27Sheet1%27%21B2 valueInputOption=RAW", {"values": [["007"]]}, {"updatedCells": 1, "updatedRange": "r"}, {"updated_cells": 1, "updated_range": "r"}]
["SheetsWriteRangeNode", {"spreadsheet_id": "s", "range": "A:A", "values": "[[1], [2]]"}, "PUT s/values/A%3AA valueInputOption=USER_ENTERED", {"values": [[1], [2]]}, {"updatedRows": 2, "updatedColumns": 1}, {"updated_rows": 2, "updated_columns": 1}]
["SheetsUpdateRowNode", {"spreadsheet_id": "s", "row_num": 3, "start_col": "B", "values": [1, 2]}, "PUT s/values/%27Sheet1%27%21B3 valueInputOption=USER_ENTERED", {"values": [[1, 2]]}, {}, {}]
["SheetsAppendRowNode", {"spreadsheet_id": "s", "values": ["{{x}}"]}, "POST s/values/%27Sheet1%27%21A%3AA:append valueInputOption=USER_ENTERED insertDataOption=INSERT_ROWS", {"values": [["a'b"]]}, {"updates": {"updatedCells": 1, "updatedRange": "r"}}, {"updated_cells": 1, "updated_range": "r", "table_range": ""}]
["LLMCompletionNode", {"prompt": "{{x}}", "model": "m", "system_prompt": "s", "max_tokens": 50}, "llm.ask", {"prompt": "a'b", "model": "m", "system": "s", "temperature": 0.7, "maxTokens": 50}, {"text": "t", "model": "m1", "usage": {"input": 2, "output": 3}}, {"response": "t", "model_used": "m1", "tokens_used": 5}]
["LLMChatNode", {"message": "a", "conversation_id": ""}, "llm.ask", {"prompt": "a", "temperature": 0.7, "maxTokens": 1000}, {"text": "t", "usage": null}, {"response": "t", "tokens_used": 0}]
["LLMExtractDataNode", {"text": "a", "schema": "{\"type\": \"object\"}", "temperature": "0.1"}, "llm.extract", {"prompt": "a", "schema": {"type": "object"}, "temperature": 0.1}, {"data": {"a": 1}}, {"extracted_data": {"a": 1}, "raw_response": "{\"a\":1}"}]
["LLMClassifyNode", {"text": "a", "categories": "bill, other"}, "llm.classify", {"prompt": "a", "labels": ["bill", "other"], "temperature": 0}, {"label": "bill"}, {"classification": "bill", "classifications": ["bill"]}]
["LLMSummarizeNode", {"text": "{{x}}", "max_length": 20}, "llm.ask", {"prompt": "a'b", "system": "Summarize the user's message as one paragraph, in fewer than 20 words.", "temperature": 0.5}, {"text": " é\n"}, {"summary": "é", "summary_length": 1, "original_length": 3}]
["LLMTranslateNode", {"text": "ja", "source_language": "German", "target_language": "French"}, "llm.extract", {"prompt": "ja", "system": "Translate the user's message from German into French.", "temperature": 0.3, "schema": {"type": "object", "properties": {"sourceLanguage": {"type": "string"}, "translation": {"type": "string"}}, "required": ["sourceLanguage", "translation"]}}, {"data": {"sourceLanguage": "German", "translation": "oui"}}, {"translated_text": "oui", "detected_language": "German"}]
"#;

/// Runs an operation until it needs its robot, which is after the check of its arguments against its schema.
fn assert_accepted(service: &str, operation: &str, arguments: &Value) {
    let mut is_accepted = false;
    let mut stop = |_| {
        is_accepted = true;
        Err(ErrorObject::standard("configuration", 400, "Stopped", "the test has no robot"))
    };
    let settings = BTreeMap::from([("model".to_owned(), "small".to_owned())]);
    let built_in = connector::built_in(service).expect("a connector");
    let result = connector::Run::new(built_in, &settings, 0, &mut stop).call(operation, arguments.clone(), |_| Ok(()));
    assert!(is_accepted, "{service}.{operation}: {result:?}");
}

/// A call as the cases write it.
fn described(effect: &Effect) -> Value {
    match effect {
        Effect::Tool(request) => {
            assert_accepted(&request.server, &request.tool, request.arguments.public());
            json!([format!("{}.{}", request.server, request.tool), request.arguments.public()])
        }
        Effect::Http(request) => {
            let path = request.uri.public().strip_prefix("https://sheets.googleapis.com/v4/spreadsheets/");
            let query: Vec<_> = request.query.public().iter().map(|(name, value)| format!("{name}={value}")).collect();
            let line = format!("{} {} {}", request.method, path.expect("a spreadsheet"), query.join(" "));
            json!([line, request.body.public()])
        }
        other => panic!("{other:?} is no call"),
    }
}

#[test]
fn service_nodes_have_inputs_and_outputs() {
    for line in CASES.trim().lines() {
        let (node_type, config, call, arguments, result, ports): (String, Value, Value, Value, Value, Value) =
            serde_json::from_str(line).expect("a case");
        let names: Vec<&str> = ports.as_object().expect("ports").keys().map(String::as_str).collect();
        let file = single(&node_type, &config, &names);
        check_warnings(&node_type, &config, &names);
        assert!(!driver::warnings(&file).concat().contains("IGNORED_SETTING"), "{node_type}");

        let input = json!({"x": "a'b", "blank": ""});
        let run = driver::run_with(&file, &input, &[], |_| Some(Outcome::Ok(result.clone())));
        let calls: Vec<Value> = run.effects.iter().map(Effect::without_secrets).map(described).collect();
        assert_eq!(calls, [json!([call, arguments])], "{node_type}: {:?}", run.result);
        names.iter().for_each(|name| assert_eq!(run.output()[name], ports[name], "{node_type}"));
    }
}

/// A request as `sheets.jsonl` writes it.
fn request_line(request: &HttpRequest) -> String {
    let address = request.uri.public().strip_prefix("https://sheets.googleapis.com/v4/spreadsheets").expect("Sheets");
    let query: Vec<_> = request.query.public().iter().map(|(name, value)| format!("{name}={value}")).collect();
    let separator = match (address.contains('?'), query.is_empty() && !address.is_empty()) {
        (true, _) => "&",
        (false, true) => "",
        (false, false) => "?",
    };
    format!("{} {address}{separator}{}", request.method, query.join("&"))
}

/// Each line has a type, a config, the requests with their bodies and replies, and the ports. The connectors' tests check
/// those requests and replies against Google's discovery document.
#[test]
fn sheets_nodes_send_the_judged_requests() {
    for line in include_str!("sheets.jsonl").lines() {
        let (node_type, config, exchanges, ports): (String, Value, Vec<(String, Value, Value)>, Value) =
            serde_json::from_str(line).expect("a case");
        let names: Vec<&str> = ports.as_object().expect("ports").keys().map(String::as_str).collect();
        let file = single(&node_type, &config, &names);
        check_warnings(&node_type, &config, &names);
        assert!(!driver::warnings(&file).concat().contains("IGNORED_SETTING"), "{node_type}");

        let mut expected = exchanges.into_iter();
        let run = driver::run_with(&file, &json!({"x": "a'b", "blank": ""}), &[], |effect| {
            let Effect::Http(request) = effect else { return None };
            let (address, body, reply) = expected.next().expect("another request");
            assert_eq!((request_line(request), json!(request.body.public())), (address, body));
            Some(Outcome::Ok(reply))
        });
        assert_eq!(expected.next(), None, "{node_type}: {:?}", run.result);
        names.iter().for_each(|name| assert_eq!(run.output()[name], ports[name], "{node_type}"));
    }
}

/// Runs one node whose calls all have this `result`. Returns its `ports` and its calls.
fn served(node_type: &str, config: &Value, ports: &[&str], input: &Value, result: &Value) -> (Value, Vec<Value>) {
    let mut calls = Vec::new();
    let run = driver::run_with(&single(node_type, config, ports), input, &[], |effect| {
        matches!(effect, Effect::Tool(_)).then(|| calls.push(described(effect)))?;
        Some(Outcome::Ok(result.clone()))
    });
    (ports.iter().map(|port| run.output()[port].clone()).collect(), calls)
}

fn message() -> Value {
    json!({
        "id": "m", "messageId": "1@mail.example", "subject": "Invoice 7", "from": "a@mail.example", "replyTo": [],
        "text": "Hello", "headers": {"from": "Ada <a@mail.example>"},
    })
}

#[test]
fn reply_goes_to_the_sender_in_the_same_thread() {
    let config = json!({"message_id": "m", "thread_id": "t", "body": "Thanks"});
    let (_, calls) = served("GmailReplyToEmailNode", &config, &[], &json!({}), &message());
    let sent =
        json!({"to": "a@mail.example", "subject": "Re: Invoice 7", "text": "Thanks", "inReplyTo": "1@mail.example"});
    assert_eq!(calls, [json!(["google.gmail.read", {"id": "m"}]), json!(["google.gmail.send", sent])]);
}

#[test]
fn gmail_trigger_marks_only_mail_that_passes_its_filters() {
    let run = |config| served("GmailTriggerNode", &config, &["body_text"], &json!({"id": "m"}), &message());
    let (ports, calls) = run(json!({"from_filter": "ADA", "subject_contains": "invoice"}));
    assert_eq!(
        (ports, &calls[1]),
        (json!(["Hello"]), &json!(["google.gmail.label", {"id": "m", "remove": ["UNREAD"]}]))
    );

    for config in [json!({"from_filter": "bob"}), json!({"subject_contains": "order"})] {
        let (ports, calls) = run(config);
        assert_eq!((ports, calls.len()), (json!([null]), 1));
    }
}

#[test]
fn telegram_trigger_reads_and_filters_an_update() {
    let message = json!({"message_id": 4, "chat": {"id": -5}, "from": {"id": 1}, "text": "/pay@bot INV 7"});
    let update = json!({"update_id": 9, "message": message});
    let names = ["chat_id", "command", "command_args", "message_type"];
    let run = |config| served("TelegramTriggerNode", &config, &names, &update, &Value::Null).0;

    for config in [json!({}), json!({"filter_chat_ids": "3, -5", "commands_only": true, "filter_commands": "/pay"})] {
        assert_eq!(run(config), json!([-5, "pay", "INV 7", "text"]));
    }
    for config in
        [json!({"filter_user_ids": 2}), json!({"filter_commands": "stop"}), json!({"allowed_updates": "poll"})]
    {
        assert_eq!(run(config), json!([null, null, null, null]));
    }
}

#[test]
fn file_that_reads_what_fleet_lacks_is_refused() {
    let nodes = json!({"list": ["GmailListEmails"], "say": ["Log", {"message": "{{list.next_page_token}}"}]});
    assert!(driver::refusal(&graph(nodes, "list say").to_string())[0].contains("change the node `say`"));

    let nodes = json!({"get": ["GmailGetEmail", {"message_id": "m"}], "say": ["Log"]});
    let file = graph(nodes, "get say, get.raw_message>say.message");
    assert!(driver::refusal(&file.to_string())[0].contains("cannot give its `raw_message`"));

    let nodes = json!({"add": ["SheetsAddSheet", {"spreadsheet_id": "s", "sheet_name": "a"}], "say": ["Log", {"message": "{{add.result}}"}]});
    assert!(driver::refusal(&graph(nodes, "add say").to_string())[0].contains("cannot give its `result`"));
}

#[test]
fn only_harmless_operations_are_repeatable() {
    for (service, repeatable, others) in [
        (
            "google",
            "drive.search drive.info drive.permissions drive.move drive.delete drive.unshare",
            "drive.copy drive.makeFolder drive.share",
        ),
        ("google", "gmail.labels gmail.download gmail.label gmail.delete", "gmail.send"),
        ("telegram", "edit updates", "delete sendPhoto sendLocation answer"),
    ] {
        let built_in = connector::built_in(service).expect("a connector");
        let is_repeatable = |name| built_in.operation(name).expect("an operation").is_repeatable();
        assert!(repeatable.split(' ').all(is_repeatable) && !others.split(' ').any(is_repeatable), "{repeatable}");
    }
}

#[test]
fn parameters_without_an_equivalent_are_refused() {
    check(&json!([
        ["TelegramSendMessageNode", {"chat_id": 1, "text": "a", "parse_mode": "Markdown"}, "empty or HTML"],
        ["TelegramSendDocumentNode", {"document": "https://files.example/a"}, "a file on the robot"],
        ["GmailSearchEmailsNode", {"page_token": "a"}, "`page_token` is not supported"],
        ["GmailSearchEmailsNode", {"label_ids": "INBOX,UNREAD"}, "must be one name"],
        ["DriveListFilesNode", {}, "Fleet lists one folder"],
        ["DriveListFilesNode", {"query": "starred"}, "`query` is not supported"],
        ["DriveListFilesNode", {"order_by": "name desc"}, "`ListSort`"],
        ["DriveExportFileNode", {"export_format": "csv"}, "must be one of"],
        ["SheetsAppendRowNode", {"spreadsheet_id": "s", "values": []}, "`values` is empty"],
        ["SheetsUpdateRowNode", {"spreadsheet_id": "s", "values": [[1], [2]]}, "must be one row"],
        ["LLMChatNode", {"conversation_id": "a"}, "`llm.chat`"],
        ["LLMClassifyNode", {"multi_label": true}, "`multi_label` is not supported"],
        ["LLMExtractDataNode", {"schema": {"total": "number"}}, "must be a JSON Schema"],
        ["LLMCompletionNode", {"credential_name": "{{x}}"}, "must be a constant"],
        ["GmailForwardEmailNode", {}, "`call: http`"],
        ["DriveTriggerNode", {}, "poll `google.drive.list`"],
        ["DriveDownloadFileNode", {"file_id": "i", "destination_path": "v1.2/a"}, "has no extension"],
        ["DriveShareFileNode", {"role": "owner"}, "does not transfer ownership"],
        ["SheetsDeleteSheetNode", {"spreadsheet_id": "s", "sheet_id": "{{blank}}"}, "`sheet_id` is empty"],
        ["SheetsDeleteColumnNode", {"spreadsheet_id": "s", "sheet_id": 0, "start_column": "{{blank}}"}, "`start_column` is empty"],
        ["SheetsBatchUpdateNode", {"spreadsheet_id": "s", "updates": [{"range": "A1"}]}, "needs `range` and `values`"],
        ["AIAgentNode", {}, "`llm.agent`"],
    ]));
}

#[test]
fn connection_replaces_the_credential() {
    let sheet = json!({"spreadsheet_id": "s", "cell": "A1", "access_token": "hunter2", "credential_name": "My Office"});
    let cases = [
        ("TelegramSendMessage", json!({"chat_id": 1, "text": "a", "bot_token": "hunter2"}), "telegram", "telegram"),
        ("LLMCompletion", json!({"prompt": "a", "api_key": "{{env.hunter2}}"}), "llm", "llm"),
        ("SheetsGetCell", sheet, "my-office", "google"),
    ];
    for (node_type, config, name, service) in cases {
        let file = single(node_type, &config, &[]);
        let yaml = fleet_import::convert(file.as_bytes()).expect("a known format").expect("a valid file").yaml();
        let warnings = driver::warnings(&file).concat();

        assert!(yaml.contains(&format!("connection: {name}")), "{yaml}");
        assert!(warnings.contains(&format!("fleetctl connection create casare/{name} --type {service}")), "{warnings}");
        assert_eq!(warnings.contains("replies can differ"), service == "llm", "{warnings}");
        assert!(!yaml.contains("hunter2") && !warnings.contains("hunter2"), "{yaml}{warnings}");
    }
}

#[test]
fn credential_in_another_node_is_refused() {
    let cases =
        [("key", "{{key}}", "set ask"), ("key", "", "set ask, set.value>ask.api_key"), ("llm_api_key", "", "set ask")];
    for (variable, key, edges) in cases {
        let nodes = json!({
            "set": ["SetVariable", {"variable_name": variable, "value": "hunter2"}],
            "ask": ["LLMCompletion", {"prompt": "a", "api_key": key}],
        });
        let message = driver::refusal(&graph(nodes, edges).to_string()).concat();
        assert!(message.contains("fleetctl connection create") && !message.contains("hunter2"), "{message}");
    }
}
