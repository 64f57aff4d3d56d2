//! Sign-ins that outlast their browser, and the tools for cookies. Each `Browser` stands for one job.

use std::fs;
use std::path::Path;
use std::process::Command;

use aws_lc_rs::{aead, digest, pbkdf2};
use serde_json::{Value, json};

use super::Browser;
use super::site::Site;
use crate::client::eventually;

const KEY: &str = "7qLk2mXv9RtB4wZc";
const INVALID: &str = "validation 400";

fn opening(file: &Path, url: &str) -> Value {
    json!({"url": url, "signInFile": file, "signInKey": KEY})
}

/// Lets the server of the current page set cookies.
fn receive_cookies(browser: &mut Browser, lines: &[&str]) {
    let script = "(await fetch('/cookies', {method: 'POST', body: argument})).status";
    assert_eq!(browser.call("evaluate", json!({"script": script, "argument": lines.join("\n")}))["value"], 200);
}

fn sent_cookies(browser: &mut Browser) -> Value {
    browser.evaluate("(await fetch('/cookies')).text()")
}

/// The files in which `grep` finds the word in the names and values of this test.
fn readable_files(folder: &Path) -> String {
    let found = Command::new("grep").args(["-r", "-l", "-s", "-D", "skip", "zebra"]).arg(folder).output();
    String::from_utf8_lossy(&found.expect("it runs").stdout).into_owned()
}

#[test]
#[ignore = "needs chromium"]
fn next_job_has_the_cookies_and_storage() {
    let (mut first, closed) = (Browser::start(), Site::start());
    let file = first.folder.path().join("kept/shop");
    let reporter = "<script>document.title = [localStorage.token, sessionStorage.tab]</script><a href=/report>Get</a>";
    let (home, other) = (first.site.add(reporter), first.site.add_foreign(reporter));
    assert_eq!(
        first.call("open", opening(&file, &closed.add("<script>localStorage.a = 1</script>")))["restored"],
        false
    );
    first.call("open", json!({"url": other}));
    first.evaluate("localStorage.token = 'other'; await new Promise((done) => indexedDB.open('a').onsuccess = done)");
    first.call("open", json!({"url": home}));
    let cookies = [
        "zebra=1; HttpOnly",
        "lasting=\"2\"; Max-Age=9999; SameSite=Strict",
        "__Host-id=3; Secure; Path=/; SameSite=None; Partitioned",
        "elsewhere=4; Path=/elsewhere",
    ];
    receive_cookies(&mut first, &cookies);
    first.evaluate("localStorage.token = 'zebra'; localStorage.setItem('getItem', '\\ud800'); sessionStorage.tab = 7");
    let (before, saved) = (first.call("cookies", json!({}))["cookies"].take(), first.call("saveSignIn", json!({})));
    assert_eq!((&saved["cookies"], &saved["url"]), (&json!(4), &json!(home)), "{saved}");
    assert_eq!(saved["origins"].as_array().unwrap().len(), 3);
    assert_eq!(saved["warnings"], Value::Null);
    assert_eq!(first.call("tabs", json!({}))["tabs"].as_array().unwrap().len(), 1);
    drop(closed);

    let mut second = Browser::start();
    let opened = second.call("open", opening(&file, &home));
    assert_eq!(opened, json!({"restored": true, "status": 200, "url": home, "title": "zebra,7"}));
    assert_eq!(sent_cookies(&mut second), "__Host-id=3 lasting=\"2\" zebra=1");
    assert_eq!(second.evaluate("Storage.prototype.getItem.call(localStorage, 'getItem') === '\\ud800'"), true);
    let after = second.call("cookies", json!({}))["cookies"].take();
    assert!(before.as_array().unwrap().iter().all(|own| after.as_array().unwrap().contains(own)), "{before} {after}");
    assert_eq!(second.call("saveSignIn", json!({}))["origins"], saved["origins"], "unvisited origins stay");
    assert_eq!(second.call("back", json!({}))["url"], "about:blank");
    assert_eq!(second.call("open", json!({"url": other, "newTab": true}))["title"], "other,");
    assert_eq!(second.call("deleteCookies", json!({}))["count"], 4);
    receive_cookies(&mut second, &["user=ada"]);
    assert_eq!(second.outcome("download", json!({"text": "Get"})).files[0].1, b"a;b\n1;2\n");
}

#[test]
#[ignore = "needs chromium"]
fn sign_in_is_never_readable_on_disk() {
    let mut browser = Browser::start();
    let (folder, page) = (browser.folder.path().to_owned(), browser.site.add("<title>zebra</title>"));
    browser.call("open", opening(&folder.join("shop"), &page));
    receive_cookies(&mut browser, &["zebra=1; Max-Age=9999"]);
    browser.evaluate("localStorage.token = sessionStorage.token = 'zebra'");
    browser.call("saveSignIn", json!({}));
    // The browser then writes its profile and exits, and nothing deletes the profile.
    browser.process.kill().unwrap();
    super::processes::wait_for_exit(&folder);
    assert_eq!(fs::read_dir(&folder).unwrap().count(), 2, "the file and the profile");
    assert_eq!(readable_files(&folder), "");
}

#[test]
#[ignore = "needs chromium"]
fn concurrent_jobs_write_whole_files_and_errors_none() {
    let mut jobs = [Browser::start(), Browser::start()];
    let (file, page) = (jobs[0].folder.path().join("shop"), jobs[0].site.add(""));
    std::thread::scope(|scope| {
        for (number, job) in jobs.iter_mut().enumerate() {
            let (file, page) = (&file, &page);
            scope.spawn(move || {
                job.call("open", opening(file, page));
                receive_cookies(job, &[&format!("job={number}")]);
                job.evaluate(&format!("localStorage.job = 'job={number}'"));
                job.call("saveSignIn", json!({}));
            });
        }
    });
    let other = &mut jobs[1];
    let saved = fs::read(&file).unwrap();
    other.fails("open", opening(&file.with_extension("2"), &page), INVALID, "not started with this `signInFile`");
    other.call("deleteCookies", json!({}));
    other.call("close", json!({}));
    let wrong = json!({"signInFile": file, "signInKey": KEY.to_lowercase()});
    assert!(!other.fails("open", wrong, "authorization 403", "saved with another key").has_state);
    assert_eq!(fs::read(&file).unwrap(), saved);
    let (mut flipped, copy) = (saved.clone(), file.with_extension("copy"));
    flipped[40] ^= 1;
    for (content, part) in [(&flipped[..], "damaged"), (&saved[..50], "damaged"), (b"", "damaged"), (b"{}", "not a")] {
        fs::write(&copy, content).unwrap();
        other.fails("open", opening(&copy, &page), INVALID, part);
    }
    other.fails("open", json!({"signInFile": file, "signInKey": "short"}), INVALID, "at least 16 characters");
    other.fails("open", json!({"signInKey": KEY}), INVALID, "needs a `signInFile`");

    other.call("open", opening(&file, &page));
    assert_eq!(sent_cookies(other), other.evaluate("localStorage.job"), "both are from one job");
}

#[test]
#[ignore = "needs chromium"]
fn expired_cookie_is_not_restored() {
    let mut browser = Browser::start();
    let arguments = opening(&browser.folder.path().join("shop"), &browser.site.add(""));
    browser.call("open", arguments.clone());
    receive_cookies(&mut browser, &["brief=1; Max-Age=2", "other=2"]);
    browser.call("saveSignIn", json!({}));
    eventually(|| Some(sent_cookies(&mut browser)).filter(|all| all == "other=2").ok_or("it is valid".to_owned()));
    browser.call("close", json!({}));
    assert_eq!(browser.call("open", arguments)["warnings"], Value::Null);
    assert_eq!(sent_cookies(&mut browser), "other=2");
}

#[test]
#[ignore = "needs chromium"]
fn cookies_are_set_listed_and_deleted() {
    let mut browser = Browser::start();
    browser.show("");
    browser.fails("saveSignIn", json!({}), INVALID, "give `signInFile`");
    let cookies = json!([
        {"name": "a", "value": "1", "httpOnly": true},
        {"name": "b", "value": "2"},
        {"name": "a", "value": "3", "domain": ".shop.example"},
    ]);
    assert_eq!(browser.call("setCookies", json!({"cookies": cookies}))["count"], 3);
    assert_eq!((sent_cookies(&mut browser), browser.evaluate("document.cookie")), (json!("a=1 b=2"), json!("b=2")));
    assert_eq!(browser.call("cookies", json!({"domain": "shop.example"}))["cookies"][0]["domain"], ".shop.example");
    for (cookie, part) in [
        (json!({"name": "c", "value": "1", "sameSite": "None"}), "rejected the cookie `c`"),
        (json!({"name": "b", "value": "2", "sameSite": "None"}), "rejected the cookie `b`"),
        (json!({"name": "c", "value": "1", "domain": "127.0.0.1:8080"}), "only a host"),
        (json!({"name": "c", "value": "1;2"}), "rejected the cookie `c`"),
        (json!({"name": "c", "value": "1", "expires": 3_600}), "seconds since 1970"),
    ] {
        browser.fails("setCookies", json!({"cookies": [cookie]}), INVALID, part);
    }
    browser.fails("deleteCookies", json!({"domain": "https://shop.example/"}), INVALID, "only a host");
    assert_eq!(browser.call("deleteCookies", json!({"name": "a"}))["count"], 2);
    assert_eq!(sent_cookies(&mut browser), "b=2");
}

#[test]
#[ignore = "needs chromium"]
fn rejected_cookie_does_not_fail_a_restore() {
    // No browser saves a cookie that it would reject, so the test writes the file.
    let cookie = json!({"name": "c", "value": "1;2", "domain": "shop.example", "path": "/", "expires": -1});
    let mut content = json!({"cookies": [cookie], "origins": {}}).to_string().into_bytes();
    let (signature, salt, mut key) = (&b"fleet sign-in 1\n"[..], [7; 16], [0; 32]);
    pbkdf2::derive(pbkdf2::PBKDF2_HMAC_SHA256, 600_000.try_into().unwrap(), &salt, KEY.as_bytes(), &mut key);
    let cipher = aead::LessSafeKey::new(aead::UnboundKey::new(&aead::AES_256_GCM, &key).unwrap());
    let nonce = aead::Nonce::assume_unique_for_key([0; 12]);
    cipher.seal_in_place_append_tag(nonce, aead::Aad::from(signature), &mut content).unwrap();
    let sealed = [signature, &salt, &content].concat();
    let mut browser = Browser::start();
    let (file, page) = (browser.folder.path().join("shop"), browser.site.add(""));
    fs::write(&file, [&sealed, digest::digest(&digest::SHA256, &sealed).as_ref()].concat()).unwrap();

    assert_eq!(browser.call("open", opening(&file, &page))["restored"], true);
    assert_eq!(browser.call("cookies", json!({}))["count"], 0);
}
