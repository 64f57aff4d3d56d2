//! Navigation, files, dialogs, frames and tabs.

use serde_json::{Value, json};

use super::Browser;
use crate::client::eventually;

const LOGIN: &str = "<title>Sign in</title><form method=post action=/login><label>User <input name=user></label>
    <label>Password <input name=password type=password></label><button>Sign in</button></form>";

#[test]
#[ignore = "needs chromium"]
fn login_keeps_its_cookie_until_the_browser_closes() {
    let mut browser = Browser::start();
    let account = json!({"url": browser.site.url("/account")});
    assert_eq!(browser.show(LOGIN)["status"], 200);
    browser.call("type", json!({"label": "User", "value": "ada"}));
    browser.call("type", json!({"label": "Password", "value": "päss \"'<"}));
    let result = browser.call("click", json!({"role": "button", "name": "Sign in"}));
    let element = json!({"role": "button", "name": "Sign in", "selector": "body > form > button"});
    assert_eq!(result, json!({"element": element, "url": account["url"], "title": "Account"}));
    assert_eq!(browser.call("back", json!({}))["title"], "Sign in");
    assert_eq!(browser.call("forward", json!({}))["title"], "Account");
    browser.fails("forward", json!({}), "runtime 404", "no next page");
    browser.evaluate("document.title = 'changed'");
    assert_eq!(browser.call("reload", json!({}))["title"], "Account");
    browser.show(LOGIN);
    browser.call("type", json!({"label": "User", "value": "bob", "press": "Enter"}));
    assert_eq!(browser.call("read", json!({}))["value"], "Wrong: user=bob&password=");
    browser.call("close", json!({}));
    browser.fails("open", account, "authorization 403", "status 403");
}

#[test]
#[ignore = "needs chromium"]
fn basic_authentication_lasts_for_the_session() {
    let mut browser = Browser::start();
    let [page, file] = ["/basic", "/basic.txt"].map(|path| browser.site.url(path));
    for url in [page.clone(), page.replace("//", "//ada:wrong@")] {
        let failure = browser.fails("open", json!({"url": url}), "authorization 403", "cannot open");
        assert!(!failure.message.contains("wrong"), "{}", failure.message);
    }
    let result = browser.call("open", json!({"url": page.replace("//", "//ada:p%40ss%3A%2F%C3%A4@")}));
    assert_eq!(result, json!({"status": 200, "url": page, "title": "Intranet"}));
    assert_eq!(browser.call("open", json!({"url": page}))["title"], "Intranet");
    assert_eq!(browser.evaluate("(await fetch('/basic.txt')).text()"), "internal notes");
    assert_eq!(browser.outcome("download", json!({"url": file})).files[0].1, b"internal notes");
}

#[test]
#[ignore = "needs chromium"]
fn actions_wait_for_slow_pages_and_only_for_them() {
    let mut browser = Browser::start();
    let image = browser.site.add_slow("");
    let slow = browser.site.add_slow(&format!("<body onload=\"document.title = 'loaded'\"><img src={image}>"));
    let links = format!(
        "<title>links</title><a href={slow}>slow</a> <a href=#part>part</a> <a href=/empty>empty</a> <a href=javascript:void(0)>script</a>
        <button onclick=\"history.pushState(0, '', '/pushed/7')\">push</button> <button onclick=\"setTimeout(() => location = '{slow}', 300)\">later</button>
        <button onclick=\"document.body.append(Object.assign(document.createElement('iframe'), {{src: '/never'}}))\">banner</button>"
    );
    browser.show(&links);
    for text in ["part", "empty", "script", "push", "banner", "part"] {
        assert_eq!(browser.call("click", json!({"text": text}))["title"], "links", "{text}");
    }
    browser.call("wait", json!({"url": "/pushed/*#part", "waitUntil": "commit"}));
    assert_eq!(browser.call("click", json!({"text": "slow"}))["title"], "loaded");
    browser.show(&links);
    browser.call("click", json!({"text": "later"}));
    assert_eq!(browser.call("wait", json!({"url": "/slow/"}))["title"], "loaded");
    assert_eq!(browser.call("open", json!({"url": slow, "waitUntil": "networkIdle"}))["title"], "loaded");
    let endless = browser.site.add("<title>endless</title><img src=/never>");
    assert_eq!(browser.call("open", json!({"url": endless, "waitUntil": "domContentLoaded"}))["title"], "endless");
}

#[test]
#[ignore = "needs chromium"]
fn downloads_reach_the_job_or_a_path() {
    let mut browser = Browser::start();
    let page = browser
        .show("<a href=/report>Report</a> <a href=/report target=_blank>Popup</a> <a href=/broken.zip>Broken</a> <a href=/notes.txt download>Notes</a>");
    let [moved, report] = ["/moved", "/report"].map(|path| browser.site.url(path));
    browser.fails("download", json!({"url": moved}), "authorization 403", "status 403");
    browser.evaluate("document.cookie = 'user=ada; path=/'");
    let kept = browser.outcome("download", json!({"text": "Report"}));
    assert_eq!(kept.files, [("M%C3%A4rz.csv".to_owned(), b"a;b\n1;2\n".to_vec())], "{}", kept.message);
    let folder = browser.folder.path().to_owned();
    let cases = [
        (json!({"url": moved, "path": "in/"}), "in/notes.txt", "plain notes"),
        (json!({"url": report, "path": "in"}), "in/März.csv", "a;b\n1;2\n"),
        (json!({"text": "Popup", "path": "in/", "fileName": "../up.csv"}), "in/up.csv", "a;b\n1;2\n"),
    ];
    for (arguments, path, content) in cases {
        let written = browser.outcome("download", arguments);
        assert_eq!(written.value["path"], json!(folder.join(path)), "{}", written.message);
        assert_eq!((&written.value["url"], written.files.len()), (&page["url"], 0));
        assert_eq!(std::fs::read_to_string(folder.join(path)).expect("it exists"), content);
    }
    browser.call("click", json!({"text": "Notes"}));
    // No call takes this download. It must exist before the next click.
    eventually(|| {
        let profiles = std::fs::read_dir(&folder).expect("it exists").flatten();
        let downloads = profiles.flat_map(|profile| std::fs::read_dir(profile.path().join("downloads")));
        let mut contents = downloads.flatten().flatten().flat_map(|file| std::fs::read(file.path()));
        contents.find(|content| content == b"plain notes").ok_or("there is no download".to_owned())
    });
    browser.call("click", json!({"text": "Report"}));
    assert_eq!(browser.call("download", json!({}))["name"], "März.csv");
    browser.fails("download", json!({"text": "Broken", "path": "broken.zip"}), "communication 503", "interrupted");
    assert!(!folder.join("broken.zip").exists());
}

#[test]
#[ignore = "needs chromium"]
fn uploads_reach_the_server() {
    let mut browser = Browser::start();
    for (name, content) in [("a.txt", "first"), ("ü b.txt", "second"), ("c.txt", "third")] {
        std::fs::write(browser.folder.path().join(name), content).expect("it is written");
    }
    browser.show(
        "<form method=post action=/echo enctype=multipart/form-data><input id=many name=many type=file multiple>
        <input id=one name=one type=file hidden><button type=button onclick=one.click()>Attach</button><button>Send</button></form>",
    );
    browser.fails("upload", json!({"css": "#one", "path": "none.txt"}), "runtime 404", "cannot upload `none.txt`");
    browser.fails("upload", json!({"css": "#one", "paths": ["a.txt", "c.txt"]}), "validation 400", "only one file");
    browser.call("upload", json!({"css": "#many", "paths": ["a.txt", "ü b.txt"]}));
    browser.call("upload", json!({"text": "Attach", "path": "c.txt"}));
    browser.call("click", json!({"text": "Send"}));
    let received = browser.text("body").to_string();
    assert!(["first", "ü b.txt", "second", "third"].iter().all(|part| received.contains(part)), "{received}");
}

#[test]
#[ignore = "needs chromium"]
fn dialogs_are_answered_and_reported() {
    let mut browser = Browser::start();
    let opened = browser.show(
        "<button onclick=\"document.title = confirm('Delete?')\">Delete</button> <button onclick=\"document.title = prompt('Name?')\">Ask</button>
        <script>alert('Hello'); onbeforeunload = event => event.preventDefault()</script>",
    );
    assert_eq!(opened["dialogs"], json!([{"type": "alert", "message": "Hello", "accepted": true}]));
    let unanswered = browser.fails("click", json!({"text": "Delete"}), "runtime 500", "call `browser.dialog`");
    assert!(unanswered.message.contains(r#""message":"Delete?""#), "{}", unanswered.message);
    browser.call("dialog", json!({"accept": false}));
    let cancelled = browser.call("click", json!({"text": "Delete"}));
    assert_eq!(cancelled["dialogs"], json!([{"type": "confirm", "message": "Delete?", "accepted": false}]));
    let click = |browser: &mut Browser, text: &str| browser.call("click", json!({"text": text}))["title"].take();
    browser.call("dialog", json!({"text": "Ada"}));
    assert_eq!(click(&mut browser, "Ask"), "Ada");
    browser.fails("click", json!({"text": "Ask"}), "runtime 500", "call `browser.dialog`");
    browser.call("dialog", json!({"always": true}));
    assert_eq!([click(&mut browser, "Delete"), click(&mut browser, "Delete")], ["true", "true"]);
    assert_eq!(browser.show("<title>next</title>")["dialogs"][0]["type"], "beforeunload");
}

#[test]
#[ignore = "needs chromium"]
fn tools_work_in_nested_frames_of_other_sites() {
    let mut browser = Browser::start();
    let done = browser.site.add_slow("<p>done</p>");
    let inner = browser.site.add(&format!("<p>form</p><input><button onclick=\"alert(document.querySelector('input').value)\">Show</button> <a href={done}>Next</a>"));
    let foreign = browser.site.add_foreign(&format!(
        "<div style=height:500px></div><iframe name=inner src={inner}></iframe><script>own = 7</script>"
    ));
    browser.show(&format!(
        "<iframe sandbox srcdoc='<input type=checkbox>'></iframe><div style=height:2000px></div>
        <iframe id=pay src={foreign} style='border: 9px solid; padding: 30px; width: 400px; height: 300px'></iframe>"
    ));
    let listed = browser.call("frames", json!({}));
    let frames: Vec<&Value> =
        listed["frames"].as_array().expect("it is a list").iter().map(|one| &one["frame"]).collect();
    assert_eq!(
        frames,
        ["iframe, frame >> nth=0", r#"iframe[id="pay"]"#, r#"iframe[id="pay"] >>> iframe[name="inner"]"#]
    );
    browser.call("check", json!({"frame": frames[0], "role": "checkbox"}));
    assert_eq!(browser.call("evaluate", json!({"frame": "#pay", "script": "own"}))["value"], 7);
    browser.call("type", json!({"frame": frames[2], "css": "input", "value": "4242"}));
    assert_eq!(browser.call("click", json!({"frame": frames[2], "text": "Show"}))["dialogs"][0]["message"], "4242");
    browser.call("click", json!({"frame": frames[2], "text": "Next"}));
    assert_eq!(browser.call("read", json!({"frame": frames[2], "css": "p"}))["value"], "done");
    browser.fails("read", json!({"frame": "div"}), "validation 400", "`div` is not a frame");
}

#[test]
#[ignore = "needs chromium"]
fn popups_are_tabs_that_return_to_their_opener() {
    let mut browser = Browser::start();
    let popup = browser.site.add_slow(
        "<title>popup</title><button onclick=\"opener.document.title = 'signed'; window.close()\">Done</button>",
    );
    browser
        .show(&format!("<title>main</title><button onclick=\"window.open('{popup}', '', 'width=300')\">Sign</button>"));
    assert_eq!(browser.call("click", json!({"text": "Sign"}))["title"], "main");
    assert_eq!(browser.call("switchTab", json!({}))["title"], "popup");
    browser.call("click", json!({"text": "Done"}));
    browser.call("wait", json!({"text": "Sign"}));
    let second = browser.site.add("<title>second</title>");
    browser.call("open", json!({"url": second, "newTab": true}));
    let tabs = browser.call("tabs", json!({}))["tabs"].take();
    assert_eq!((&tabs[1]["url"], &tabs[1]["current"], &tabs[2]), (&json!(second), &json!(true), &Value::Null));
    assert_eq!(browser.call("switchTab", json!({"title": "sig*d"}))["title"], "signed");
    browser.fails("switchTab", json!({"index": 2, "timeoutSeconds": 0}), "runtime 404", "among the 2 open");
    assert_eq!(browser.call("closeTab", json!({}))["title"], "second");
    assert_eq!(browser.call("closeTab", json!({}))["url"], "about:blank");
    let foreign = browser.site.add_foreign("<h1>foreign</h1>");
    browser.show(&format!("<a href={foreign} target=_blank>Link</a>"));
    browser.call("click", json!({"text": "Link"}));
    browser.call("switchTab", json!({"url": foreign}));
    assert_eq!(browser.text("h1"), "foreign");
}

#[test]
#[ignore = "needs chromium"]
fn every_tab_has_the_chosen_time_zone() {
    let (mut browser, zone) = (Browser::start(), "Intl.DateTimeFormat().resolvedOptions().timeZone");
    browser.fails("open", json!({"timezone": "Mars/Olympus"}), "validation 400", "`Mars/Olympus` is not a time zone");
    browser.call("open", json!({"timezone": "europe/istanbul"}));
    browser.show("<p>first");
    assert_eq!(browser.evaluate(zone), "Europe/Istanbul");
    browser.call("open", json!({"newTab": true}));
    browser.show("<p>second");
    browser.call("closeTab", json!({"index": 0}));
    assert_eq!(browser.evaluate(zone), "Europe/Istanbul");
}

#[test]
#[ignore = "needs chromium"]
fn screenshots_have_the_size_of_their_subject() {
    let mut browser = Browser::start();
    browser
        .call("open", json!({"viewport": {"width": 640, "height": 480}, "userAgent": "robot 1", "language": "de-DE"}));
    browser
        .show("<body style=margin:0><div style=height:1000px></div><p style='margin: 0; width: 50px; height: 20px'>");
    assert_eq!(browser.evaluate("[navigator.userAgent, navigator.language]"), json!(["robot 1", "de-DE"]));
    for (arguments, size) in
        [(json!({}), [640, 480]), (json!({"fullPage": true}), [640, 1020]), (json!({"css": "p"}), [50, 20])]
    {
        let (name, image) = browser.outcome("screenshot", arguments).files.remove(0);
        let number = |at: usize| u32::from_be_bytes(image[at..at + 4].try_into().expect("it has four bytes"));
        assert_eq!((name.as_str(), [number(16), number(20)]), ("screenshot.png", size));
    }
    let files = browser.outcome("screenshot", json!({"path": "shots/a.jpg"})).files;
    assert_eq!(
        files,
        [("a.jpg".to_owned(), std::fs::read(browser.folder.path().join("shots/a.jpg")).expect("it exists"))]
    );
    assert!(files[0].1.starts_with(b"\xFF\xD8"));
}

#[test]
#[ignore = "needs chromium"]
fn screenshot_has_the_format_of_its_ending_or_fails() {
    let mut browser = Browser::start();
    browser.show("<p>Page");
    let refused = [
        json!({"path": "page.pdf"}),
        json!({"path": "page.WEBP"}),
        json!({"path": "page.jpg", "fileName": "a.png"}),
        json!({"path": "./", "fileName": "page.gif"}),
    ];
    for arguments in refused {
        let path = arguments["path"].as_str().expect("it is text");
        browser.fails("screenshot", arguments.clone(), "validation 400", "cannot write a PNG image");
        assert!(!browser.folder.path().join(path).is_file());
    }
    let cases = [
        (json!({"fileName": "J. Doe"}), "J. Doe.png", b"\x89P"),
        (json!({"path": "run.7"}), "run.7.png", b"\x89P"),
        (json!({"path": "a.JPEG", "fileName": "proof"}), "proof.jpg", b"\xFF\xD8"),
    ];
    for (arguments, name, start) in cases {
        let outcome = browser.outcome("screenshot", arguments);
        assert!(outcome.value["name"] == name && outcome.files[0].1.starts_with(start), "{}", outcome.message);
    }
}

#[test]
#[ignore = "needs chromium"]
fn wait_fails_on_the_path_that_it_must_leave() {
    let mut browser = Browser::start();
    let page =
        browser.site.add("<input><button onclick=\"history.pushState(0, '', this.previousSibling.value)\">Go</button>");
    browser.call("open", json!({"url": page}));
    let cases = [
        ("/orders/new/?error=1", "/orders/new", false),
        ("/orders/123", "/orders/new", true),
        ("/orders/new/done", "/orders/new", true),
        ("/orders/7/edit", "/orders/*/edit", false),
        ("/orders/list", "/orders/*", true),
        ("/orders/ändern", "/orders/ändern", false),
        ("/app?a=1#/orders/new", "/app#/orders/new", false),
        ("/app#/orders/5", "/app#/orders/new", true),
    ];
    for (address, path, has_left) in cases {
        browser.call("type", json!({"css": "input", "value": address}));
        browser.call("click", json!({"text": "Go"}));
        let wait = json!({"url": "/orders/*", "notPath": path, "optional": true, "timeoutSeconds": 0});
        assert_eq!(browser.call("wait", wait)["found"], has_left, "{address}");
    }
    browser.fails("wait", json!({"notPath": "orders/new"}), "validation 400", "must begin with `/`");
}

#[test]
#[ignore = "needs chromium"]
fn public_page_reaches_the_local_network_only_with_permission() {
    let (public, agent) = (super::Site::start(), super::Site::start());
    let folder = tempfile::tempdir().expect("it is created");
    let mut command = super::program_in(folder.path());
    command.env("TEST_PUBLIC_ADDRESS", public.url("").replace("http://", ""));
    let mut browser = crate::client::Client::start_with("browser", &mut command);
    let url = public.add("<title>Portal</title>");
    let script = format!("fetch('{}', {{mode: 'no-cors'}}).then(() => true, () => false)", agent.url("/empty"));

    for (sites, is_reached) in [(json!([]), false), (json!([agent.url("")]), false), (json!([url]), true)] {
        browser.call("open", json!({"url": url, "localNetwork": sites}));
        assert_eq!(browser.call("evaluate", json!({"script": script}))["value"], is_reached, "{sites}");
    }
    browser.fails("open", json!({"localNetwork": ["*"]}), "validation 400", "must be an address");
}
