//! The pages for queues, schedules, triggers, nodes and access work without JavaScript. `fleetctl` shows the results.

mod connections;
mod lists;
mod setup;

use serde_json::json;

use crate::harness::cluster::{Cluster, START_BOUND};
use crate::harness::raw::{http_response, local_request, tcp};
use crate::harness::tool::{Operator, send, text, until_api};
use crate::harness::wait::until;

const HELLO: &str = "examples/hello";

/// A browser without scripts.
pub(super) struct Visitor {
    port: u16,
    cookie: String,
}

/// The text between the first `start` and the next `end`, without the entities of HTML.
fn between(html: &str, start: &str, end: &str) -> Option<String> {
    let found = html.split_once(start)?.1.split_once(end)?.0;
    Some(found.replace("&quot;", "\"").replace("&lt;", "<").replace("&gt;", ">").replace("&amp;", "&"))
}

fn encoded(text: &str) -> String {
    let is_plain = |byte: u8| byte.is_ascii_alphanumeric() || b"-_.".contains(&byte);
    text.bytes()
        .map(|byte| if is_plain(byte) { char::from(byte).to_string() } else { format!("%{byte:02X}") })
        .collect()
}

/// The fields that a browser sends for the form with this `class` in `page`.
fn fields(page: &str, class: &str) -> Vec<(String, String)> {
    let form = page.split_once(&format!("<form class=\"{class}\"")).unwrap_or_else(|| panic!("no form in {page}")).1;
    let field = |(at, _): (usize, &str)| {
        let (tag, rest) = form[at..].split_once('>')?;
        let value = match tag.split(' ').next()? {
            "<input" if !tag.contains("checkbox") || tag.contains(" checked") => between(tag, " value=\"", "\"")?,
            "<textarea" => between(rest, "\n", "</textarea>")?,
            "<select" => {
                let chosen = rest.split_once("</select>")?.0.split("<option").find(|tag| tag.contains(" selected"))?;
                between(chosen, "value=\"", "\"")?
            }
            _ => return None,
        };
        Some((between(tag, " name=\"", "\"")?, value))
    };
    form.match_indices('<').filter_map(field).collect()
}

impl Visitor {
    pub(super) async fn signed_in(port: u16, name: &str, password: &str) -> Self {
        let body = json!({ "username": name, "password": password }).to_string();
        let token = text(&send(port, "POST", "/api/v1/auth/login", &[], &body).await.1["token"]);
        Self { port, cookie: format!("fleet-session-{port}={token}") }
    }

    async fn request(&self, method: &str, path: &str, body: &str) -> (u16, String) {
        let host = format!("127.0.0.1:{}", self.port);
        let headers = [
            ("Host", host.as_str()),
            ("Cookie", self.cookie.as_str()),
            ("Content-Type", "application/x-www-form-urlencoded"),
        ];
        let response = tcp(self.port, &local_request(method, path, &headers, body)).await.expect("it responds");
        http_response(&response).expect("it is HTTP")
    }

    pub(super) async fn page(&self, path: &str) -> String {
        let (status, page) = self.request("GET", path, "").await;
        assert_eq!(status, 200, "{path}: {page}");
        page
    }

    /// Waits until the page at `path` has `wanted`.
    async fn until_shown(&self, path: &str, wanted: &str) {
        until(&format!("{path} to show `{wanted}`"), START_BOUND, || async {
            let page = self.request("GET", path, "").await.1;
            if page.contains(wanted) { Ok(()) } else { Err(page) }
        })
        .await;
    }

    /// Presses the first button for `action` on the page at `path`, and sends its form with the `entered` texts.
    async fn try_press(&self, path: &str, action: &str, entered: &[(&str, &str)]) -> (u16, String) {
        let start = format!("/ui/do/{action}?");
        let page = self.page(path).await;
        let query = between(&page, &start, "\"").unwrap_or_else(|| panic!("no button for {action} in {page}"));
        let address = start + &query;
        let entered = entered.iter().map(|(name, value)| (format!("/{name}"), (*value).to_owned()));
        self.post(&address, fields(&self.page(&address).await, "ask").into_iter().chain(entered)).await
    }

    pub(super) async fn post(
        &self,
        address: &str,
        fields: impl IntoIterator<Item = (String, String)>,
    ) -> (u16, String) {
        let body: Vec<String> = fields.into_iter().map(|(name, value)| [name, encoded(&value)].join("=")).collect();
        self.request("POST", address, &body.join("&")).await
    }

    /// Previews the `entered` data, and asks to add it to `queue`. The status is 303 if all jobs were added.
    pub(super) async fn add_jobs(&self, queue: &str, entered: &[(&str, &str)]) -> (u16, String) {
        let address = format!("/queues/{queue}/add");
        let mut response = (200, self.page(&address).await);
        for changes in [entered, &[("do", "add")]] {
            let changes = changes.iter().map(|(name, value)| ((*name).to_owned(), (*value).to_owned()));
            response = self.post(&address, fields(&response.1, "adding").into_iter().chain(changes)).await;
        }
        response
    }

    async fn press(&self, path: &str, action: &str, entered: &[(&str, &str)]) -> String {
        let (status, page) = self.try_press(path, action, entered).await;
        assert!(matches!(status, 200 | 303), "{action}: {status} {page}");
        page
    }
}

fn secret_in(page: &str) -> String {
    between(page, "data-copy=\"", "\"").unwrap_or_else(|| panic!("no secret in {page}"))
}

/// A development fleet with a deployed workflow.
pub(super) async fn start(name: &str) -> (Cluster, Operator, Visitor) {
    let cluster = Cluster::start(name, 1, 4).await;
    let (port, operator) = (cluster.nodes[0].http_port, Operator::at(cluster.nodes[0].endpoint()));
    operator.until_accepted(&["workflow", "deploy", "docs/examples/hello.yaml"]).await;
    until_api(port).await;
    (cluster, operator, Visitor { port, cookie: String::new() })
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn forms_manage_a_queue_and_its_dead_letters() {
    let (_cluster, operator, visitor) = start("op-page-queues").await;
    let queue = async || operator.json(&["queue", "get", "orders"]).await;
    let (status, page) = visitor.try_press("/queues", "queue_create", &[("name", "<b>")]).await;
    assert!(status == 400 && page.contains("value=\"&lt;b&gt;\""), "the form keeps what was typed: {page}");
    let rules =
        [("name", "orders"), ("workflow", HELLO), ("concurrency", "2"), ("rateCount", "9"), ("ratePerMs", "1 min")];
    visitor.press("/queues", "queue_create", &rules).await;
    visitor.press("/queues/orders", "queue_set", &[("concurrency", ""), ("ttlMs", "1 s")]).await;
    let rules = queue().await["rules"].take();
    assert_eq!(json!([rules["concurrency"], rules["ratePerMs"], rules["ttlMs"]]), json!([null, 60_000, 1_000]));

    visitor.press("/queues/orders", "queue_pause", &[]).await;
    assert!(visitor.page("/queues").await.contains("queues, 1 paused"));
    assert_eq!(visitor.add_jobs("orders", &[("text", "- a: 1\n- a: 2")]).await.0, 303);
    visitor.until_shown("/dead-letters?queue=orders", "2 dead letters").await;
    visitor.press("/dead-letters?queue=orders", "jobs_discard", &[("note", "too old")]).await;
    assert!(visitor.page("/dead-letters").await.contains("No dead letters"));
    visitor.press("/queues/orders", "queue_resume", &[]).await;
    assert_eq!(queue().await["paused"], false);
    visitor.press("/queues/orders", "queue_delete", &[]).await;
    assert_eq!(operator.run(&["queue", "get", "orders"]).await.code, Some(3));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn forms_manage_schedules_triggers_and_nodes() {
    let (cluster, operator, visitor) = start("op-page-schedules").await;
    let (path, schedule) = ("/schedules/a%2Fb", async || operator.json(&["schedule", "get", "a/b"]).await);
    let settings = [("name", "a/b"), ("cron", "0 9 * * MON-FRI"), ("endsAt", "2999-01-01T00:00"), ("maxRuns", "9")];
    visitor.press("/workflows/examples/hello", "schedule_create", &settings).await;
    assert!(visitor.page(path).await.contains("Monday to Friday at 09:00 (UTC)"));
    visitor.press("/schedules", "schedule_set", &[("everyMs", "2 h"), ("endsAt", "")]).await;
    let changed = schedule().await;
    assert_eq!(
        json!(["cron", "everyMs", "endsAt", "maxRuns"].map(|key| &changed[key])),
        json!([null, 7_200_000, null, 9])
    );
    visitor.press(path, "schedule_trigger", &[]).await;
    visitor.press(path, "schedule_pause", &[]).await;
    assert_eq!(schedule().await["paused"], true);
    assert_eq!(operator.json(&["job", "list", "--schedule", "a/b"]).await["jobs"].as_array().map(Vec::len), Some(1));
    visitor.press(path, "schedule_delete", &[]).await;
    assert_eq!(visitor.request("GET", path, "").await.0, 404);

    let call = async |secret: &str| send(visitor.port, "POST", "/hooks/in", &[("X-API-Key", secret)], "{}").await.0;
    let webhook = [("name", "in"), ("workflow", HELLO), ("auth", "\"header\"")];
    let first = secret_in(&visitor.press("/triggers", "webhook_create", &webhook).await);
    assert_eq!(call(&first).await, 202);
    assert!(!visitor.page("/schedules").await.contains("/schedules/in"), "a trigger is listed once");
    assert_eq!(operator.json(&["schedule", "list"]).await["schedules"][0]["ofTrigger"], true);
    assert!(!visitor.page("/triggers/in").await.contains(&first), "the secret is shown once");
    let second = secret_in(&visitor.press("/triggers/in", "webhook_secret", &[]).await);
    visitor.press("/triggers/in", "webhook_set", &[("methods", "POST\nPUT")]).await;
    assert_eq!([call(&first).await, call(&second).await], [401, 202]);
    visitor.press("/triggers/in", "trigger_disable", &[]).await;
    let trigger = operator.json(&["trigger", "get", "in"]).await;
    assert_eq!((&trigger["enabled"], &trigger["webhook"]["methods"]), (&json!(false), &json!(["POST", "PUT"])));

    let node = format!("/nodes/{}", cluster.nodes[0].name);
    visitor.press("/nodes", "node_drain", &[]).await;
    visitor.until_shown(&node, "The node is drained").await;
    assert_eq!(operator.json(&["node", "list"]).await["nodes"][0]["state"], "draining");
    visitor.press(&node, "node_resume", &[]).await;
    visitor.until_shown(&node, "node_drain").await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn forms_backfill_a_schedule_and_let_it_follow() {
    let (_cluster, operator, visitor) = start("op-page-backfill").await;
    let (path, schedule) = ("/schedules/s", async || operator.json(&["schedule", "get", "s"]).await);
    let settings = [("name", "s"), ("workflow", HELLO), ("cron", "@yearly")];
    visitor.press("/schedules", "schedule_create", &settings).await;
    visitor.press(path, "schedule_trigger", &[]).await;
    visitor.until_shown("/schedules", "state completed\">completed").await;
    operator.until_accepted(&["schedule", "set", "s", "--follow-latest"]).await;
    assert!(visitor.page("/workflows/examples/hello").await.contains("follows the latest"));
    visitor.press(path, "schedule_set", &[("followLatest", "false")]).await;
    assert_eq!(schedule().await["followLatest"], false);

    visitor.press(path, "schedule_pause", &[]).await;
    visitor.press(path, "schedule_backfill", &[("from", "2020-01-01T00:00"), ("to", "2023-01-01T00:00")]).await;
    assert!(visitor.page(path).await.contains("0 started, 3 waiting"));
    visitor.press(path, "schedule_cancel_backfill", &[]).await;
    assert_eq!(schedule().await["backfill"]["waiting"], 0);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn approver_is_offered_only_own_decisions() {
    let cluster = Cluster::start_secured("op-page-inbox", 1, 4).await;
    let port = cluster.nodes[0].http_port;
    let operator = Operator::at(cluster.nodes[0].endpoint()).with_credential(cluster.credential_file());
    let password = text(&operator.json(&["user", "create", "ann", "--role", "approver"]).await["password"]);
    let ask = |title: &str, by: &str| json!({ by: { "call": "approval", "with": { "title": title, "by": [by] } } });
    let tasks =
        json!([{ "both": { "fork": { "branches": [ask("For Ann?", "ann"), ask("For finance?", "finance")] } } }]);
    let document = json!({ "dsl": "1.0.3", "namespace": "shop", "name": "ask", "version": "1.0.0" });
    let file = json!({ "document": document, "do": tasks }).to_string();
    let job = text(&operator.run_with(&["submit", "-", "-o", "json"], file.as_bytes()).await.json(0)["jobId"]);
    until_api(port).await;
    let (ann, job_page) = (Visitor::signed_in(port, "ann", &password).await, format!("/jobs/{job}"));
    for title in ["For Ann?", "For finance?"] {
        ann.until_shown("/approvals?all=yes", title).await;
    }
    let overview = ann.page("/").await;
    assert!(
        between(&overview, "Needs you", "</section>")
            .is_some_and(|needs| needs.contains("For Ann?") && !needs.contains("finance"))
    );
    let rail = between(&overview, "<nav id=\"rail\"", "</nav>").unwrap();
    assert!(rail.contains("<i>1<") && rail.contains("Sign out") && !rail.contains("Workflows"), "{rail}");
    let page = ann.page(&job_page).await;
    assert_eq!((page.matches(">Grant<").count(), page.matches("Only its approvers").count()), (1, 1));
    assert!(!page.contains("name=\"override\""));
    let runs = operator.json(&["job", "runs", &job, "--task", "/do/0/both/fork/branches/0/ann"]).await;
    assert_eq!(
        (&runs["selected"]["request"]["title"], runs["runs"].as_array().unwrap().len()),
        (&json!("For Ann?"), 3)
    );
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn viewer_sees_no_buttons_and_is_refused() {
    let cluster = Cluster::start_secured("op-page-access", 1, 4).await;
    let port = cluster.nodes[0].http_port;
    let operator = Operator::at(cluster.nodes[0].endpoint()).with_credential(cluster.credential_file());
    let password = text(&operator.json(&["user", "create", "root", "--role", "admin"]).await["password"]);
    operator.must(&["schedule", "create", "daily", "docs/examples/hello.yaml", "--every", "24h"]).await;
    operator.must(&["trigger", "create", "in", "--webhook", "--auth", "header"]).await;
    until_api(port).await;
    let admin = Visitor::signed_in(port, "root", &password).await;
    let key = secret_in(&admin.press("/keys", "key_create", &[("name", "report"), ("role", "viewer")]).await);
    assert_eq!(operator.with_key(&key).json(&["whoami"]).await["role"], "viewer");
    assert!(!admin.page("/keys").await.contains(&key), "the key is shown once");
    let password = secret_in(&admin.press("/users", "user_create", &[("name", "ann"), ("role", "viewer")]).await);
    admin.until_shown("/audit?entries-q=key.create", "root").await;
    assert!(admin.press("/audit", "audit_verify", &[]).await.contains("No entry was changed"));

    let (viewer, node) = (Visitor::signed_in(port, "ann", &password).await, &cluster.nodes[0].name);
    let pages = format!(
        "/queues /queues/default /dead-letters /schedules /schedules/daily /triggers /triggers/in /nodes /nodes/{node} \
         /sites /sites/default /logs /users"
    );
    for path in pages.split(' ') {
        assert!(!viewer.page(path).await.replace("/ui/do/logout", "").contains("/ui/do/"), "{path} has a button");
    }
    for path in ["/keys", "/audit", "/ui/do/queue_create"] {
        assert_eq!(viewer.request("GET", path, "").await.0, 403, "{path}");
    }
    let token = between(&viewer.page("/settings").await, "data-token=\"", "\"").expect("a session has a token");
    let (status, page) =
        viewer.request("POST", "/ui/do/queue_pause?queue=default", &format!("x-csrf-token={token}")).await;
    assert!(status == 403 && page.contains("queue.control"), "the role is the reason: {page}");
    assert_eq!(operator.json(&["queue", "get", "default"]).await["paused"], false);
    viewer.press("/settings", "logout", &[]).await;
    assert_ne!(viewer.request("GET", "/settings", "").await.0, 200);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn link_cannot_make_a_button_do_more_than_it_says() {
    let (_cluster, operator, visitor) = start("op-pages-links").await;
    operator.json(&["user", "create", "ann", "--role", "viewer"]).await;
    let toast = |done: &str| format!("/jobs?done={}", encoded(done));
    assert!(visitor.page(&toast("user_disable?user=ann")).await.contains("Undo"));
    assert!(!visitor.page(&toast("user_disable?user=ann&role=admin")).await.contains("Undo"));
    for (address, status) in [
        ("user_enable?user=ann&role=admin", 400),
        ("user_disable?user=bob&user=ann", 400),
        ("example?file=do", 400),
        ("user_disable?user=ann&site=plant", 409),
    ] {
        assert_eq!(visitor.request("POST", &format!("/ui/do/{address}"), "").await.0, status, "{address}");
    }
    let user = operator.json(&["user", "list"]).await["users"][0].take();
    assert_eq!((&user["role"], &user["disabled"]), (&json!("viewer"), &json!(false)));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn form_changes_only_what_its_visitor_changed() {
    let (_cluster, operator, visitor) = start("op-pages-changes").await;
    visitor
        .press("/schedules", "schedule_create", &[("name", "daily"), ("workflow", HELLO), ("cron", "0 9 * * *")])
        .await;
    let address = "/ui/do/schedule_set?schedule=daily";
    let earlier = fields(&visitor.page(address).await, "ask");
    operator.must(&["schedule", "set", "daily", "--cron", "0 10 * * *"]).await;
    let body: String = earlier.iter().map(|(name, value)| format!("{name}={}&", encoded(value))).collect();
    assert_eq!(visitor.request("POST", address, &(body + "/priority=3")).await.0, 303);
    let schedule = operator.json(&["schedule", "get", "daily"]).await;
    assert_eq!((&schedule["cron"], &schedule["priority"]), (&json!("0 10 * * *"), &json!(3)));
    let (status, page) = visitor.try_press("/schedules", "schedule_set", &[("cron", "")]).await;
    assert!(status == 400 && page.contains("cannot be emptied"), "{status} {page}");

    operator.json(&["user", "create", "ann", "--role", "viewer", "--namespaces", "finance"]).await;
    visitor.press("/users", "user_set", &[("scope/queues", "orders")]).await;
    let scope = operator.json(&["user", "list"]).await["users"][0]["scope"].take();
    assert_eq!((&scope["namespaces"], &scope["queues"]), (&json!(["finance"]), &json!(["orders"])));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn forms_manage_a_mail_trigger() {
    let (_cluster, operator, visitor) = start("op-page-mail").await;
    let form = visitor.page("/ui/do/mail_create?back=%2Ftriggers").await;
    assert_eq!(form.matches("(required)").count(), 3, "the name, the workflow and the secret");
    visitor.press("/triggers", "mail_create", &[("name", "in"), ("workflow", HELLO), ("mail", "mailbox")]).await;
    visitor.press("/triggers/in", "mail_set", &[("folder", "Invoices")]).await;
    let mailbox = operator.json(&["trigger", "get", "in"]).await["mailbox"].take();
    let expected =
        json!({"mail": "mailbox", "folder": "Invoices", "tags": [], "checkEveryMs": 30_000, "lookBackMs": 0});
    assert_eq!(mailbox, expected);
    assert!(visitor.page("/triggers/in").await.contains("Checked every"));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn forms_manage_state_and_a_polling_trigger() {
    let (_cluster, operator, visitor) = start("op-page-state").await;
    visitor.press("/state", "state_set", &[("namespace", "shop"), ("key", "a/b"), ("value", r#"["<b>"]"#)]).await;
    assert_eq!(operator.json(&["state", "get", "shop", "a/b"]).await["value"], json!(["<b>"]));
    assert!(visitor.page("/state?prefix=a").await.contains("&lt;b&gt;"));
    visitor.press("/state", "state_delete", &[]).await;
    assert!(visitor.page("/state").await.contains("No keys found"));

    let fields = [("name", "rows"), ("poll", HELLO), ("itemKey", ".id"), ("workflow", HELLO)];
    visitor.press("/triggers", "polling_create", &fields).await;
    visitor.press("/triggers/rows", "polling_set", &[("checkEveryMs", "1h")]).await;
    assert_eq!(operator.json(&["trigger", "get", "rows"]).await["polling"]["checkEveryMs"], 3_600_000);
    crate::operations::polling::until_error(&operator, "not a list").await;
    assert!(visitor.page("/triggers/rows").await.contains("not a list"));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn forms_manage_variables_and_export_them() {
    let (_cluster, operator, visitor) = start("op-page-variables").await;
    operator.until_accepted(&["variable", "list"]).await;
    visitor.press("/variables", "variable_set", &[("namespace", "shop"), ("name", "a"), ("value", "1")]).await;
    visitor.press("/variables", "variable_edit", &[("value", "<b>")]).await;
    assert!(visitor.page("/variables").await.contains("&lt;b&gt;"));
    assert!(visitor.page("/folder?show=export").await.contains("&lt;b&gt;"));
    visitor.press("/variables", "variable_delete", &[]).await;
    assert!(visitor.page("/variables").await.contains("No variables yet"));
    Box::pin(only_the_shown_plan_is_applied(&operator, &visitor)).await;
}

async fn only_the_shown_plan_is_applied(operator: &Operator, visitor: &Visitor) {
    let folder = json!({ "name": "shop", "variables": { "shop": { "b": "from-folder" } } }).to_string();
    let (_, first) = visitor.try_press("/folder", "apply", &[("folder", folder.as_str())]).await;
    assert!(first.contains("1 to create"), "{first}");

    operator.must(&["variable", "set", "shop", "b", "by-hand"]).await;
    let (_, second) = visitor.post("/ui/do/apply", fields(&first, "ask")).await;
    assert!(second.contains("differs from its preview") && second.contains("1 to update"), "{second}");
    assert!(visitor.page("/variables").await.contains("by-hand"));

    let (status, done) = visitor.post("/ui/do/apply", fields(&second, "ask")).await;
    assert_eq!(status, 200, "{done}");
    assert!(visitor.page("/variables").await.contains("from-folder"));
}
