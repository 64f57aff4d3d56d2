//! People sign in with a password, at an OpenID provider, or with the link of `fleetctl open`.

use std::path::PathBuf;
use std::process::Stdio;

use tokio::io::{AsyncBufReadExt, BufReader};
use tokio::process::{Child, Command};

use super::needs::{folder_with, require};
use crate::harness::cluster::{Cluster, START_BOUND};
use crate::harness::tool::{Operator, admin, text, until_api};
use crate::harness::wait::until;

/// `curl` with a file of cookies.
struct Browser(PathBuf);

#[derive(Debug)]
struct Shown {
    status: u16,
    /// The address after all redirects.
    address: String,
    /// The headers of all responses, and the last body.
    text: String,
}

impl Browser {
    async fn open(&self, address: &str, flags: &[&str]) -> Shown {
        let mut curl = Command::new("curl");
        curl.args(["-siL", "--max-time", "40", "-w", "\n%{http_code} %{url_effective}", address]).args(flags);
        let output = curl.arg("-b").arg(&self.0).arg("-c").arg(&self.0).output().await.expect("curl starts");
        let output = String::from_utf8_lossy(&output.stdout);
        let (text, (status, address)) =
            output.rsplit_once('\n').and_then(|(text, end)| Some((text, end.split_once(' ')?))).expect("a summary");
        Shown { status: status.parse().expect("a number"), address: address.to_owned(), text: text.to_owned() }
    }

    /// Posts to the API at `base`. That must need the CSRF token and the own origin.
    async fn change(&self, base: &str, path: &str) {
        let caller = self.open(&format!("{base}/api/v1/auth/me"), &[]).await;
        let token =
            caller.text.lines().find(|line| line.starts_with("x-csrf-token:")).unwrap_or_else(|| panic!("{caller:?}"));
        for (flags, status) in [
            (["-XPOST"].as_slice(), 403),
            (&["-XPOST", "-H", "X-CSRF-Token: 0"], 403),
            (&["-XPOST", "-H", token, "-H", "Origin: http://127.0.0.1:1"], 403),
            (&["-XPOST", "-H", token], 200),
        ] {
            let shown = self.open(&format!("{base}/api/v1{path}"), flags).await;
            assert_eq!(shown.status, status, "{flags:?}: {shown:?}");
        }
    }
}

/// Starts a server that prints its address.
async fn start(command: &mut Command) -> (Child, String) {
    let mut child = command.stdout(Stdio::piped()).kill_on_drop(true).spawn().expect("it starts");
    let mut lines = BufReader::new(child.stdout.as_mut().expect("it is piped")).lines();
    let line = tokio::time::timeout(START_BOUND, lines.next_line()).await.expect("it prints in time");
    (child, line.expect("text").expect("a line"))
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs curl"]
async fn password_and_link_give_a_browser_its_session() {
    require("curl");
    let cluster = Cluster::start_secured("op-cookies", 2, 4).await;
    cluster.leader(&[0, 1]).await;
    let admin = Operator::at(cluster.nodes[1].endpoint()).with_credential(cluster.credential_file());
    let password = text(&admin.json(&["user", "create", "ann", "--role", "viewer"]).await["password"]);
    until_api(cluster.nodes[0].http_port).await;
    let (base, browser) = (format!("http://{}", cluster.nodes[0].http_address()), Browser(cluster.root().join("ann")));
    let log_in = async |password: &str| {
        browser.open(&format!("{base}/auth/login"), &["-d", &format!("username=ann&password={password}")]).await
    };
    assert_eq!(log_in("wrong").await.status, 401);
    let shown = log_in(&password).await;
    assert!(shown.status == 200 && shown.text.contains("HttpOnly; SameSite=Lax"), "{shown:?}");
    browser.change(&base, "/auth/logout").await;
    assert_eq!(browser.open(&format!("{base}/api/v1/jobs"), &[]).await.status, 401);
    assert_eq!(log_in(&password).await.status, 200, "an ended session does not prevent a new one");

    let key = admin.create_key("laptop", &["--role", "admin"]).await;
    for caller in [admin.with_key(&key), admin] {
        let (_relay, link) = start(&mut caller.command(&["open", "--no-browser"]).into()).await;
        let base = link.split("/auth/").next().expect("an address");
        assert!(browser.open(&link, &[]).await.text.contains("<button"));
        assert_eq!(browser.open(&format!("{base}/api/v1/jobs"), &[]).await.status, 401, "only the button signs in");
        let shown = browser.open(&link, &["-d", ""]).await;
        assert!(shown.text.contains("Overview · Fleet") && !shown.text.contains(&key), "{shown:?}");
        assert_eq!(Browser(cluster.root().join("late")).open(&link, &["-d", ""]).await.status, 401);
        browser.change(base, "/queues/default/pause").await;
        let keys = format!("{base}/api/v1/keys");
        assert_eq!(browser.open(&keys, &[]).await.status, 200, "also through a node that does not lead");
        browser.change(base, "/auth/logout").await;
        assert_eq!(browser.open(&keys, &[]).await.status, 401);
    }
}

/// A node that trusts a real provider, with further `settings` in its section `oidc`.
async fn start_with_provider(name: &str, settings: &str) -> (Cluster, Child) {
    let folder = folder_with("oidc-provider", "FLEET_OIDC_PROVIDER_DIR");
    require("node");
    require("curl");
    let mut cluster = Cluster::new_secured(name, 4);
    cluster.prepare_node(None);
    let mut node = Command::new("node");
    node.args(["--input-type=module", "-e", include_str!("provider.mjs")]).current_dir(folder);
    node.envs(settings.contains("post-secret").then_some(("POST_SECRET", "1")));
    let (provider, issuer) = start(node.env("CALLBACK", at(&cluster, "/auth/callback"))).await;
    let roles = "[{group: shop, role: developer, namespaces: [shop]}]";
    let config =
        cluster.write_config(&format!("oidc: {{issuer: '{issuer}', client-id: fleet, roles: {roles}, {settings}}}"));
    cluster.nodes[0].extra_arguments = vec!["--config".to_owned(), config];
    cluster.start_node(0);
    cluster.wait_until_serving(0).await;
    until_api(cluster.nodes[0].http_port).await;
    (cluster, provider)
}

fn at(cluster: &Cluster, path: &str) -> String {
    format!("http://{}{path}", cluster.nodes[0].http_address())
}

/// The last page of a sign-in at the provider as `name`, and the browser.
async fn sign_in(cluster: &Cluster, name: &str) -> (Shown, Browser) {
    let browser = Browser(cluster.root().join(name));
    let form = browser.open(&at(cluster, "/auth/oidc"), &[]).await;
    let consent = browser.open(&form.address, &["-d", &format!("prompt=login&login={name}&password=x")]).await;
    (browser.open(&consent.address, &["-d", "prompt=consent"]).await, browser)
}

/// Waits until the log of the node has a line with `text`.
async fn until_logged(cluster: &Cluster, text: &str) {
    until(text, START_BOUND, || async {
        let lines = admin(cluster, 0).must(&["logs", "--level", "warn"]).await;
        if lines.contains(text) { Ok(()) } else { Err(lines) }
    })
    .await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs node, curl and oidc-provider"]
async fn wrong_secret_for_the_provider_is_shown_and_logged() {
    let (cluster, _provider) = start_with_provider("op-oidc-secret", "client-secret: wrong").await;
    let (refused, _) = sign_in(&cluster, "shop").await;
    assert!(refused.status == 401 && refused.text.contains("invalid_client"), "{refused:?}");
    until_logged(&cluster, "invalid_client").await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs node, curl and oidc-provider"]
async fn session_of_a_named_person_outlasts_its_provider() {
    let settings = "client-secret: 'a+b/c d%', post-secret: true, name-claim: preferred_username";
    let (cluster, mut provider) = start_with_provider("op-oidc-outage", settings).await;
    let (shown, browser) = sign_in(&cluster, "shop").await;
    assert_eq!(shown.status, 200, "{shown:?}");
    // A second person is at the provider when it stops.
    let late = Browser(cluster.root().join("late"));
    let begun = late.open(&at(&cluster, "/auth/oidc"), &[]).await.text;
    let state =
        begun.split("&state=").nth(1).and_then(|rest| rest.split('&').next()).expect("the redirect has a state");
    provider.kill().await.expect("it runs");
    let refused = late.open(&at(&cluster, &format!("/auth/callback?code=1&state={state}")), &[]).await;
    assert!(refused.status == 401 && refused.text.contains("OpenID provider"), "{refused:?}");
    until_logged(&cluster, "the OpenID provider").await;
    assert!(browser.open(&at(&cluster, "/api/v1/auth/me"), &[]).await.text.contains("shop.lead@oidc"));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs node, curl and oidc-provider"]
async fn groups_at_a_real_provider_give_roles() {
    let (cluster, _provider) = start_with_provider("op-oidc", "client-secret: 'a+b/c d%'").await;
    let (begin, me) = (at(&cluster, "/auth/oidc"), at(&cluster, "/api/v1/auth/me"));
    let (shown, browser) = sign_in(&cluster, "shop").await;
    assert_eq!(shown.status, 200, "{shown:?}");
    let caller = browser.open(&me, &[]).await.text;
    assert!(
        ["shop@example.com", "developer", r#""namespaces":["shop"]"#].iter().all(|part| caller.contains(part)),
        "{caller}"
    );

    let (refused, guest) = sign_in(&cluster, "guest").await;
    assert!(refused.status == 403 && refused.text.contains("no group of guest@example.com"), "{refused:?}");
    assert!(guest.open(&refused.address, &[]).await.text.contains("invalid_grant"), "a code works once");
    assert!(browser.open(&refused.address, &[]).await.text.contains("has not begun this sign-in"));

    let admin = Operator::at(cluster.nodes[0].endpoint()).with_credential(cluster.credential_file());
    admin.must(&["user", "disable", "shop@example.com"]).await;
    assert_eq!((browser.open(&me, &[]).await.status, browser.open(&begin, &[]).await.status), (401, 403));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs node, curl and oidc-provider"]
async fn only_an_admin_moves_a_password_user_to_the_provider() {
    let (cluster, _provider) = start_with_provider("op-oidc-move", "client-secret: 'a+b/c d%'").await;
    let (admin, name, me) = (admin(&cluster, 0), "shop@example.com", at(&cluster, "/api/v1/auth/me"));
    admin.until_accepted(&["user", "create", name, "--role", "admin"]).await;
    let (moving, earlier) = (["user", "set", name, "--use-provider"], Browser(cluster.root().join("earlier")));
    admin.must(&moving).await;
    let password = text(&admin.json(&["user", "reset", name]).await["password"]);
    let (form, log_in) = (format!("username={name}&password={password}"), at(&cluster, "/auth/login"));
    assert_eq!(earlier.open(&log_in, &["-d", &form]).await.status, 200, "a reset undoes the move");
    let (refused, browser) = sign_in(&cluster, "shop").await;
    assert!(refused.status == 403 && refused.text.contains("--use-provider"), "{refused:?}");

    let begin = at(&cluster, "/auth/oidc");
    assert_eq!(admin.json(&moving).await["usesProvider"], true);
    assert_eq!(earlier.open(&me, &[]).await.status, 401, "the session has ended");
    admin.must(&["user", "disable", name]).await;
    let refused = browser.open(&begin, &[]).await;
    assert!(refused.status == 403 && refused.text.contains("is disabled"), "{refused:?}");
    admin.must(&["user", "enable", name]).await;
    assert_eq!(browser.open(&begin, &[]).await.status, 200);
    let caller = browser.open(&me, &[]).await.text;
    assert!(caller.contains(r#""role":"developer""#) && caller.contains(r#""namespaces":["shop"]"#), "{caller}");
    assert_eq!(earlier.open(&me, &[]).await.status, 401);
    assert_eq!(earlier.open(&log_in, &["-d", &form]).await.status, 401);
    assert!(admin.try_run(&["user", "reset", name]).await.is_err(), "the account has the user now");
}
