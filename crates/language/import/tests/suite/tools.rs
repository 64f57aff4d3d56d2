//! The CasareRPA nodes that call the browser, office, email and database tools, which are scripted here.

use fleet_workflow::machine::effect::Effect;
use fleet_workflow::machine::event::{ErrorObject, Outcome};
use serde_json::{Value, json};

use crate::casare::{check, check_warnings, graph, single};
use crate::driver::{self, Run};

/// One case per line: type, config, tool, its arguments, its result, and the ports. `@` stands for an IMAP server.
const CASES: &str = r##"
["LaunchBrowserNode", {"url": "shop.example", "headless": true, "viewport_width": 800, "timezone_id": "Asia/Tokyo"}, "browser.open", {"timezone": "Asia/Tokyo", "url": "https://shop.example", "headless": true, "viewport": {"width": 800, "height": 720}, "allowErrorStatus": true}, {}, {}]
["CloseBrowserNode", {"timeout": 5}, "browser.close", {}, {}, {}]
["GoToURLNode", {"url": "{{x}}", "wait_until": "networkidle", "timeout": 1500}, "browser.open", {"url": "https://a'b", "waitUntil": "networkIdle", "timeoutSeconds": 1.5, "allowErrorStatus": true}, {"title": "T"}, {"title": "T"}]
["NewTabNode", {}, "browser.open", {"newTab": true, "allowErrorStatus": true}, {}, {}]
["GoBackNode", {}, "browser.back", {}, {}, {}]
["GoForwardNode", {}, "browser.forward", {}, {}, {}]
["RefreshPageNode", {}, "browser.reload", {}, {}, {}]
["ClickElementNode", {"selector": "#a", "click_count": "2"}, "browser.click", {"selector": "#a", "index": 0, "count": 2}, {}, {}]
["ClickElementNode", {"selector": "tr:has-text('No. 1') >> text=Pay  (now) >> text='A'"}, "browser.click", {"selector": "tr:has-text(/No\\. 1/i) >>text=/Pay \\(now\\)/i>> text='A'", "index": 0}, {}, {}]
["ClickElementNode", {"selector": "text={{x}}"}, "browser.click", {"selector": "text=/a\\'b/i", "index": 0}, {}, {}]
["ClickElementNode", {"selector": "text=/^a/"}, "browser.click", {"selector": "text=/^a/", "index": 0}, {}, {}]
["TypeTextNode", {"selector": "#a", "text": "{{x}}", "press_enter_after": true}, "browser.type", {"selector": "#a", "index": 0, "value": "a'b", "press": "Enter"}, {}, {}]
["SelectDropdownNode", {"selector": "#a", "value": "1", "select_by": "index"}, "browser.select", {"selector": "#a", "index": 0, "position": 1}, {}, {}]
["PressKeyNode", {"key": "Escape"}, "browser.press", {"key": "Escape"}, {}, {}]
["ExtractTextNode", {"selector": "h1"}, "browser.read", {"selector": "h1", "index": 0}, {"value": "Hi"}, {"text": "Hi"}]
["GetAttributeNode", {"selector": "a", "attribute": "href"}, "browser.read", {"selector": "a", "index": 0, "attribute": "href"}, {"value": "/b"}, {"value": "/b"}]
["GetAllImagesNode", {"include_backgrounds": false}, "browser.evaluate", {"script": "[...new Set([...document.images].map(image => image.src))]"}, {"value": ["a"]}, {"images": ["a"], "count": 1}]
["GetCurrentUrlNode", {}, "browser.evaluate", {"script": "location.href"}, {"value": "https://a/"}, {"url": "https://a/"}]
["GetPageSourceNode", {}, "browser.evaluate", {"script": "document.documentElement.outerHTML"}, {"value": "<p>"}, {"source": "<p>"}]
["BrowserEvaluateNode", {"expression": "document.title"}, "browser.evaluate", {"script": "document.title"}, {"value": "A"}, {"result": "A"}]
["ScreenshotNode", {"file_path": "a.png", "full_page": true}, "browser.screenshot", {"path": "a.png", "fullPage": true}, {"path": "a.png"}, {"path": "a.png"}]
["TableScraperNode", {"max_rows": 0}, "browser.table", {"selector": "table", "index": 0, "maxPages": 1, "waitForRequests": false, "doubtfulRows": "keep"}, {"rows": [{"a": 1}], "count": 1}, {"data": [{"a": 1}], "row_count": 1}]
["WaitForElementNode", {"selector": "#a", "state": "hidden"}, "browser.wait", {"selector": "#a", "index": 0, "state": "hidden"}, {"found": true}, {"found": true}]
["WaitForNavigationNode", {}, "browser.wait", {}, {}, {}]
["DownloadFileNode", {"url": "/a", "save_path": "in/", "use_browser": true}, "browser.download", {"url": "/a", "path": "in/"}, {"path": "in/a"}, {"path": "in/a"}]
["BrowserEvaluateNode", {"script": "`${argument}`", "arg": "{{x}}"}, "browser.evaluate", {"script": "`${argument}`", "argument": "a'b"}, {"value": 1}, {"result": 1}]
["BrowserEvaluateNode", {"script": "f()", "return_json": true}, "browser.evaluate", {"script": "f()"}, {"value": "[1]"}, {"result": [1]}]
["BrowserEvaluateNode", {"script": "f()", "return_json": true}, "browser.evaluate", {"script": "f()"}, {"value": "1"}, {"result": "1"}]
["ClipboardCopyNode", {"text": 1}, "desktop.writeClipboard", {"text": "1"}, {}, {}]
["ClipboardClearNode", {}, "desktop.writeClipboard", {"text": ""}, {}, {}]
["ClipboardPasteNode", {}, "desktop.readClipboard", {}, {"text": "a"}, {"text": "a"}]
["SystemNotificationNode", {"message": "a"}, "desktop.notify", {"title": "Notification", "message": "a"}, {}, {}]
["ExcelReadCellNode", {"workbook": "a.xlsx", "sheet": "1", "cell": "B2"}, "sheet.read", {"path": "a.xlsx", "range": "B2", "header": false}, {"rows": [[5]]}, {"value": 5}]
["ExcelGetRangeNode", {"workbook": "a.xlsx", "sheet": 2, "range": "A1:B1"}, "sheet.read", {"path": "a.xlsx", "sheet": "Two", "range": "A1:B1", "header": false}, {"sheets": ["One", "Two"], "rows": [[1, 2]], "rowNumbers": [1]}, {"data": [[1, 2]], "rows": 1, "columns": 2}]
["ExcelGetRangeNode", {"workbook": "a.xlsx", "range": "$A$2:B"}, "sheet.read", {"path": "a.xlsx", "range": "$A$2:B", "header": false}, {"rows": [[1, 2], [3, 4]], "rowNumbers": [3, 5]}, {"data": [[null, null], [1, 2], [null, null], [3, 4]], "rows": 4, "columns": 2}]
["ExcelGetRangeNode", {"workbook": "a.xlsx", "range": "A:A"}, "sheet.read", {"path": "a.xlsx", "range": "A:A", "header": false}, {"rows": [], "rowNumbers": []}, {"data": [], "rows": 0, "columns": 0}]
["ExcelWriteCellNode", {"workbook": "a.xlsx", "sheet": "S", "cell": "A1", "value": "=B1"}, "sheet.write", {"path": "a.xlsx", "sheet": "S", "cells": {"A1": {"formula": "=B1"}}, "formulas": ["A1"]}, {}, {}]
["ReadPDFTextNode", {"file_path": "a.pdf", "start_page": 2, "page_separator": "|"}, "pdf.text", {"path": "a.pdf", "pages": "2-"}, {"pages": [{"text": "a"}, {"text": "b"}]}, {"text": "a|b"}]
["GetPDFInfoNode", {"file_path": "a.pdf"}, "pdf.info", {"path": "a.pdf"}, {"pageCount": 2, "title": "T"}, {"page_count": 2, "title": "T", "author": ""}]
["MergePDFsNode", {"input_files": ["a", "b"], "output_path": "c"}, "pdf.merge", {"from": ["a", "b"], "to": "c"}, {"path": "c"}, {"output_path": "c"}]
["SplitPDFNode", {"input_file": "a", "output_dir": "d"}, "pdf.pages", {"path": "a", "pages": "2", "to": "d/page_2.pdf"}, {"pageCount": 2}, {"output_files": ["d/page_1.pdf", "d/page_2.pdf"], "page_count": 2}]
["SplitPDFNode", {"input_file": "a", "output_dir": "d", "filename_pattern": "{n}-b.pdf"}, "pdf.pages", {"path": "a", "pages": "1", "to": "d/1-b.pdf"}, {"pageCount": 1}, {}]
["ExtractPDFPagesNode", {"input_file": "a", "pages": [1, 3], "output_path": "b"}, "pdf.pages", {"path": "a", "pages": [1, 3], "to": "b"}, {"pageCount": 2}, {"page_count": 2}]
["SendEmailNode", {"smtp_server": "mail.example", "to_email": "b", "body": "{{x}}", "is_html": true, "attachments": "a.pdf"}, "email.send", {"server": "smtp://mail.example:587", "to": "b", "subject": "", "html": "a'b", "attachments": ["a.pdf"]}, {"messageId": "1"}, {"message_id": "1"}]
["ReadEmailsNode", {@, "search_criteria": "UNSEEN FROM \"a b\" SINCE 02-Jan-2025"}, "email.read", {@, "limit": 10, "html": true, "oldestFirst": false, "unread": true, "from": "a b", "since": "2025-01-02"}, {"messages": [{"uid": 4, "messageId": "m", "subject": "s", "from": "f", "date": null, "to": ["a", "b"], "cc": [], "text": "t", "attachments": []}]}, {"emails": [{"uid": "4", "message_id": "m", "subject": "s", "from": "f", "date": null, "to": "a, b", "cc": "", "body_text": "t", "body_html": "", "has_attachments": false, "attachments": []}]}]
["SaveAttachmentNode", {@, "email_uid": "4"}, "email.read", {@, "uid": 4, "saveTo": "."}, {"messages": [{"attachments": [{"path": "4-a"}]}]}, {"saved_files": ["4-a"], "count": 1}]
["MarkEmailNode", {@, "email_uid": "4"}, "email.mark", {@, "uid": 4, "as": "read"}, {}, {}]
["MoveEmailNode", {@, "email_uid": 4, "target_folder": "Done"}, "email.move", {@, "uid": 4, "to": "Done"}, {}, {}]
["DeleteEmailNode", {@, "email_uid": 4}, "email.move", {@, "uid": 4, "to": "Trash"}, {}, {}]
["EmailSuperNode", {@, "action": "Delete Email", "email_uid": 4, "permanent": true}, "email.delete", {@, "uid": 4}, {}, {}]
["DatabaseConnectNode", {"db_type": "mysql", "host": "db.example", "database": "d", "username": "u"}, "sql.query", {"url": "mysql://db.example:3306/d", "user": "u", "sql": "SELECT 1"}, {}, {}]
["ExecuteQueryNode", {"database": "a", "query": "SELECT 'it''s' WHERE a = {{n}} OR b LIKE '%{{x}}''s' OR c = ''"}, "sql.query", {"url": "sqlite:a", "sql": "SELECT 'it''s' WHERE a = ? OR b LIKE ? OR c = ''", "parameters": [1, "%a'b's"]}, {"rows": [], "count": 0}, {"results": [], "row_count": 0}]
["ExecuteNonQueryNode", {"database": "a", "query": "DELETE ?", "parameters": ["{{n}}"]}, "sql.execute", {"url": "sqlite:a", "sql": "DELETE ?", "parameters": [1]}, {"affected": 2}, {"rows_affected": 2}]
["ExecuteBatchNode", {"database": "a", "statements": ["A", "B"]}, "sql.execute", {"url": "sqlite:a", "sql": "B"}, {"affected": 2}, {"total_rows_affected": 4}]
["BeginTransactionNode", {"database": "a"}, "sql.begin", {"url": "sqlite:a"}, {}, {}]
["CommitTransactionNode", {"database": "a"}, "sql.commit", {"url": "sqlite:a"}, {}, {}]
["RollbackTransactionNode", {"database": "a"}, "sql.rollback", {"url": "sqlite:a"}, {}, {}]
["CloseDatabaseNode", {"database": "a"}, "sql.rollback", {"url": "sqlite:a"}, {}, {}]
["TableExistsNode", {"database": "a", "table_name": "t"}, "sql.query", {"url": "sqlite:a", "sql": "SELECT name, type FROM pragma_table_info(?)", "parameters": ["t"]}, {"count": 0}, {"exists": false}]
["GetTableColumnsNode", {"database": "a", "table_name": "t"}, "sql.query", {"url": "sqlite:a", "sql": "SELECT name, type FROM pragma_table_info(?)", "parameters": ["t"]}, {"rows": [{"name": "id"}]}, {"column_names": ["id"]}]
["DatabaseSuperNode", {"action": "Query", "connection_string": "postgresql://db.example/d", "query": "SELECT '{{x}}'"}, "sql.query", {"url": "postgresql://db.example/d", "sql": "SELECT $1", "parameters": ["a'b"]}, {}, {}]
"##;

/// Runs a file whose tools all have this outcome. Returns its calls as `[tool, arguments]`.
pub(crate) fn serve(file: &str, outcome: &Outcome) -> (Run, Vec<Value>) {
    let mut calls = Vec::new();
    let run = driver::run_with(file, &json!({"x": "a'b", "n": 1}), &[], |effect| {
        let Effect::Tool(request) = effect else { return None };
        calls.push(json!([format!("{}.{}", request.server, request.tool), request.arguments.public()]));
        Some(outcome.clone())
    });
    (run, calls)
}

#[test]
fn tool_nodes_have_inputs_outputs_and_errors() {
    for line in CASES.trim().lines() {
        let line = line.replacen('@', r#""imap_server": "mail.example""#, 1);
        let line = line.replace('@', r#""server": "imaps://mail.example:993""#);
        let [node_type, config, tool, arguments, result, ports]: [Value; 6] =
            serde_json::from_str(&line).expect("a case");
        let names: Vec<&str> = ports.as_object().expect("ports").keys().map(String::as_str).collect();
        let file = single(node_type.as_str().expect("a type"), &config, &names);
        check_warnings(node_type.as_str().expect("a type"), &config, &names);
        let (run, calls) = serve(&file, &Outcome::Ok(result));
        assert_eq!(calls.last(), Some(&json!([tool, arguments])), "{node_type}: {:?}", run.result);
        names.iter().for_each(|name| assert_eq!(run.output()[name], ports[name], "{node_type}"));
        let (run, _) = serve(&file, &Outcome::Err(ErrorObject::standard("runtime", 500, "Tool failed", "no")));
        assert_eq!(run.error(), "Tool failed: no", "{node_type}");
    }
}

#[test]
fn nodes_without_a_call_have_outputs_and_errors() {
    let emails = json!([{"subject": "Invoice 7", "from": "a"}, {"subject": "Hi", "from": "a"}]);
    check(&json!([
        ["ExcelOpenNode", {"file_path": "a.xlsx"}, {"workbook": "a.xlsx"}],
        ["ExcelOpenNode", {}, "`file_path` is missing"],
        ["ExcelCloseNode", {}, {"success": true}],
        ["GetEmailContentNode", {"email": emails[0]}, {"subject": "Invoice 7"}],
        ["GetEmailContentNode", {"email": "x"}, "is not a dictionary"],
        ["FilterEmailsNode", {"emails": emails, "subject_contains": "invoice"}, {"filtered": [emails[0]], "count": 1}],
        ["FilterEmailsNode", {"emails": 1}, "is not a list"],
        ["ReadEmailsNode", {"imap_server": "mail.example", "search_criteria": "LARGER 5"}, "`search_criteria` may have only"],
        ["ExecuteQueryNode", {"query": "SELECT 1"}, "the file has no DatabaseConnectNode"],
        ["BrowserEvaluateNode", {"script": "f('{{x}}')"}, "must not have references"],
    ]));
}

#[test]
fn browser_nodes_store_results_in_their_variables() {
    let nodes = json!({
        "table": ["TableScraper", {"output_variable": "orders"}],
        "script": ["BrowserEvaluate", {"script": "f()", "store_variable": "zone"}],
        "say": ["Log", {"message": "{{orders}} %zone%", "level": "info"}],
    });
    let file = graph(nodes, "table script say").to_string();
    let (run, _) = serve(&file, &Outcome::Ok(json!({"rows": [1], "value": "UTC"})));
    assert_eq!((run.log(), driver::warnings(&file)), (vec!["info: [1] UTC"], Vec::new()));
}

#[test]
fn scraped_table_keeps_its_totals_in_their_places() {
    let total = |row, sum| json!({"row": row, "kind": "total", "cells": ["Total", sum]});
    let result = json!({
        "columns": ["item", "amount"],
        "rows": [{"item": "a", "amount": "1"}, {"item": "b", "amount": "2"}],
        "setAside": [{"row": 1, "kind": "title", "cells": ["Sales"]}, total(4, "1"), total(6, "2")],
    });
    let (run, _) = serve(&single("TableScraper", &json!({}), &["data", "row_count"]), &Outcome::Ok(result));
    let items: Vec<Value> =
        run.output()["data"].as_array().expect("rows").iter().map(|row| row["item"].clone()).collect();
    assert_eq!((json!(items), &run.output()["row_count"]), (json!(["a", "Total", "b", "Total"]), &json!(4)));
}

#[test]
fn statements_use_their_connection_and_its_secret() {
    let nodes = json!({
        "main": ["DatabaseConnect", {"db_type": "postgresql", "host": "db.example", "database": "d", "credential_name": "Main DB"}],
        "other": ["DatabaseConnect", {"database": "a"}], "begin": ["BeginTransaction"], "query": ["ExecuteQuery", {"query": "Q"}],
    });
    let file =
        graph(nodes, "main other begin query, main.connection>begin.connection, begin.connection>query.connection");
    let (run, calls) = serve(&file.to_string(), &Outcome::Ok(json!({})));
    assert!(run.result.is_ok() && run.effects.iter().all(|effect| matches!(effect, Effect::Secret(_))), "{run:?}");
    assert_eq!(calls[2][1]["url"], "postgres://db.example:5432/d");
    assert_eq!(driver::compile(&file.to_string()).workflow().components.secrets, ["main-db"]);
}

#[test]
fn ftp_nodes_use_the_last_connection() {
    let connect =
        |host: &str, password: &str| json!(["FTPConnect", {"host": host, "username": "{{x}}", "password": password}]);
    let file = |first: &str, second: &str| {
        let size = json!(["FTPGetSize", {"remote_path": "a"}]);
        graph(json!({"size": size, "b": connect("b.example", second), "a": connect("a.example", first)}), "a b size")
            .to_string()
    };
    let (run, calls) = serve(&file("one", "two"), &Outcome::Ok(json!({})));
    let account = ["server", "user", "password", "tls"].map(|name| &calls[2][1][name]);
    assert_eq!(json!(account), json!(["ftp://b.example:21", "a'b", "two", false]));
    assert_eq!(run.output(), json!({"x": "a'b", "n": 1}));
    assert_eq!(driver::compile(&file("{{env.KEY}}", "{{env.KEY}}")).workflow().components.secrets, ["key"]);
    assert!(driver::refusal(&file("{{env.KEY}}", "two"))[0].contains("different secrets for `password`"));
}
