//! One-time codes, judged by `oathtool`.

use std::process::Command;

use serde_json::{Value, json};

use super::Browser;
use crate::client::installed;

const KEY: &str = "JBSWY3DPEHPK3PXPJBSWY3DPEH";
const INVALID: &str = "validation 400";

/// Calls `typeCode`. Returns its result, and the codes of `oathtool` for the time of the call.
fn type_code(browser: &mut Browser, arguments: Value, options: &[&str]) -> (Value, Vec<Value>) {
    let start = jiff::Timestamp::now().as_second();
    let result = browser.call("typeCode", arguments);
    let codes = (start..=jiff::Timestamp::now().as_second()).map(|second| {
        let mut command = Command::new(installed("oathtool"));
        let output = command.args(options).args(["--base32", "--now", &format!("@{second}"), KEY]).output();
        String::from_utf8_lossy(&output.expect("it runs").stdout).trim().into()
    });
    (result, codes.collect())
}

#[test]
#[ignore = "needs chromium and oathtool"]
fn secrets_as_people_save_them_give_the_right_code() {
    let mut browser = Browser::start();
    browser.show("<label>Code <input value=old></label>");
    let url = format!("otpauth://totp/Shop:ada%40example.org?secret={KEY}&issuer=Shop");
    let cases: [(Value, &[&str]); 4] = [
        (json!({"secret": " jbsw y3dp ehpk 3pxp\u{a0}jbsw-y3dp eh\n"}), &["--totp"]),
        (json!({"secret": url}), &["--totp"]),
        (json!({"secret": format!("{url}&algorithm=SHA256&digits=8&period=60")}), &["--totp=sha256", "-d8", "-s60"]),
        (
            json!({"secret": format!("{KEY}======"), "algorithm": "sha512", "digits": 7, "period": 2}),
            &["--totp=sha512", "-d7", "-s2"],
        ),
    ];
    for (mut arguments, options) in cases {
        arguments["label"] = "Code".into();
        let (_, codes) = type_code(&mut browser, arguments, options);
        assert!(codes.contains(&browser.text("input")), "{options:?}: {codes:?}");
    }
    for (secret, part) in [
        ("JBSWY3DPEHPK3PX0".to_owned(), "not a complete key"),
        ("234567".to_owned(), "not a complete key"),
        (url.replace("totp", "hotp"), "HOTP"),
        (format!("{url}&digits=8"), "contradicts"),
        (format!("{url}&algorithm=MD5"), "`algorithm` is not supported"),
    ] {
        let failure = browser.fails("typeCode", json!({"label": "Code", "secret": secret, "digits": 6}), INVALID, part);
        assert!(!failure.message.contains("JBSW"), "{}", failure.message);
    }
}

#[test]
#[ignore = "needs chromium and oathtool"]
fn code_reaches_boxes_and_no_result() {
    let mut browser = Browser::start();
    let boxes = |id: &str, count, attributes: &str| {
        format!("<div id={id}>{}</div>", format!("<span><input size=1 {attributes}></span>").repeat(count))
    };
    let advancing = "maxlength=6 oninput='value = value[0]; parentNode.nextSibling?.firstChild.focus()'";
    let html = [
        boxes("plain", 6, "maxlength=1 value=9"),
        boxes("advancing", 6, advancing),
        boxes("halves", 2, "maxlength=3"),
        boxes("eight", 8, "maxlength=1"),
        "<input id=losing oninput='value = value.slice(0, 2)'>".to_owned(),
    ];
    browser.show(&html.concat());
    // The long period spares the test the waits for a new code.
    let arguments = |css: &str| json!({"css": css, "secret": KEY, "period": 3_600, "press": "Enter"});
    let options = ["--totp", "-s3600"];
    for (id, inner) in [("#plain", ""), ("#advancing", " input"), ("#halves", "")] {
        let (_, codes) = type_code(&mut browser, arguments(&format!("{id}{inner}")), &options);
        let code =
            browser.evaluate(&format!("[...document.querySelectorAll('{id} input')].map((b) => b.value).join('')"));
        assert!(codes.contains(&code), "{id}: {code} {codes:?}");
    }
    browser.fails("typeCode", arguments("#eight input"), INVALID, "boxes for 6 digits");
    browser.fails("typeCode", json!({"css": "input", "secret": KEY, "timeoutSeconds": 0}), INVALID, "elements match");
    let failure = browser.fails("typeCode", arguments("#losing"), INVALID, "has not kept the digits");
    assert_eq!(failure.files.iter().map(|(name, _)| name).collect::<Vec<_>>(), ["failure.txt"]);

    let next = browser.site.add(
        "<body><script>const code = location.search.slice(3); document.title = code; alert(code);
        document.write(`<h1>${[...code].join(' ')}</h1>`); onkeydown = () => document.title = 'pressed'</script>",
    );
    for submission in ["", "oninput='if (value.length == 6) form.submit()'"] {
        browser.show(&format!("<form action={next}><input name=c {submission}></form>"));
        let (result, codes) = type_code(&mut browser, arguments("input"), &options);
        assert!(codes.contains(&browser.evaluate("document.title")));
        let shown = [&result["url"], &result["title"], &result["dialogs"][0]["message"]];
        assert_eq!(shown, [&json!(format!("{next}?c=***")), &json!("***"), &json!("***")]);
    }
    assert_eq!(browser.call("tabs", json!({}))["tabs"][0]["url"], format!("{next}?c=***"));
    assert_eq!(browser.call("snapshot", json!({}))["elements"], json!([{"role": "heading", "name": "***"}]));
    let failure = browser.fails("click", json!({"css": "a", "timeoutSeconds": 0}), "runtime 404", r#"text: "***""#);
    assert_eq!(failure.files[0].1, b"***");
}

#[test]
#[ignore = "needs chromium"]
fn code_spares_other_fields_and_skips_a_needless_key() {
    let mut browser = Browser::start();
    let arguments = json!({"css": "#code", "secret": KEY, "period": 3_600, "press": "Enter"});
    browser.show(&format!("{}<input id=code size=4 maxlength=6>", "<input size=4 value=x>".repeat(5)));
    browser.call("typeCode", arguments.clone());
    let lengths = browser.evaluate("[...document.querySelectorAll('input')].map((field) => field.value.length)");
    assert_eq!(lengths, json!([1, 1, 1, 1, 1, 6]));

    let page = |reaction: &str| {
        format!(
            "<input id=code oninput='if (value.length == 6) {{ {reaction} }}' onkeydown='document.title = event.key'>"
        )
    };
    browser.show(&page("disabled = true; setTimeout(() => disabled = false, 500)"));
    let result = browser.call("typeCode", arguments.clone());
    assert_eq!([&result["title"], &result["warnings"]], [&json!("Enter"), &Value::Null]);
    for reaction in ["disabled = true", "value = null"] {
        browser.show(&page(reaction));
        let result = browser.call("typeCode", arguments.clone());
        assert!(result["title"] != "Enter" && result["warnings"].is_null(), "{result}");
    }
    browser.show(&page("value = value.slice(0, 5)"));
    browser.fails("typeCode", arguments, INVALID, "has not kept the last digit");
}
