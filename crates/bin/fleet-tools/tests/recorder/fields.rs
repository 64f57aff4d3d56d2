//! Fields, secrets and selectors on one page.

use std::path::Path;

use serde_json::json;

use super::{FLEET_TOOLS, calls, interrupt, replay, start};
use crate::client::Client;

const FORM: &str = r#"<form method=post action=/save>
<p><input name=user placeholder=User data-mark=user> <input name=other aria-label=Other data-mark=other>
<p><label>Key <input name=key type=password data-mark=key></label>
<button type=button data-mark=show onclick="form.key.type = 'text'">Show</button>
<p><label>Verification code <input name=code data-mark=code></label>
<p><span><input name=b1 maxlength=1 data-mark=boxes><input name=b2 maxlength=1><input name=b3 maxlength=1><input name=b4 maxlength=1></span>
<p><label>Note "a" &gt;&gt; b <textarea name=note data-mark=note></textarea></label>
<p><input name=bare value=old data-mark=bare> <input name=digits data-testid=digits data-mark=digits>
<fieldset><legend>Paper</legend><label><input type=radio name=r91731 value=1>Yes</label></fieldset>
<fieldset><legend>Email</legend><label data-mark=yes><input type=radio name=r55102 value=2>Yes</label></fieldset>
<label data-mark=news><input type=checkbox name=news checked hidden>News</label>
<table><tr><td>1<td>INV-10<td><button type=button onclick="form.paid.value = 10">Pay</button>
<tr><td>2<td>INV-11<td><button type=button onclick="form.paid.value = 11" data-mark=pay>Pay</button></table>
<style>li a + a {display: none} li:hover a + a {display: inline}</style>
<ul><li><a data-mark=menu>More</a> <a href=# data-mark=item onclick="return !(document.forms[0].menu.value = 1)">Urgent</a></ul>
<input type=hidden name=paid><input type=hidden name=menu><canvas height=30 data-mark=canvas></canvas><button>Save</button></form>
<script>
for (const box of document.querySelectorAll('[maxlength]')) box.oninput = () => box.nextSibling?.focus();
document.forms[0].digits.onkeydown = (event) => { event.preventDefault(); if (/^\d$/.test(event.key)) event.target.value += event.key };
</script>"#;

#[test]
#[ignore = "needs Xvfb, openbox, xdotool, chromium and PyYAML"]
fn recorded_fields_replay_and_keep_their_secrets() {
    let mut user = start(&[("form", FORM)]);
    user.fill("user", "Adx");
    user.press("BackSpace");
    user.write("a: #1");
    user.fill("other", "hunter2x");
    user.click("show");
    user.fill("key", "hunter2x");
    user.fill("code", "864209");
    user.fill("boxes", "7531");
    user.fill("note", "no\n- 'two'");
    user.click("digits");
    user.write("4x2");
    for mark in ["yes", "news", "pay", "canvas"] {
        user.click(mark);
    }
    user.point_at("menu");
    user.click("item");
    user.click("bare");
    user.press("ctrl+a BackSpace Return");
    let expected = "b1=7|b2=5|b3=3|b4=1|bare=|code=864209|digits=42|key=hunter2x|menu=1|note=no\r\n- 'two'|\
                    other=hunter2x|paid=11|r55102=2|user=Ada: #1";
    assert_eq!(user.saved(), [expected]);
    user.until_shown("Wait for the page /save");
    let (workflow, terminal) = (user.finish(interrupt), user.read("terminal"));
    for text in [&workflow, &terminal] {
        assert!(
            !["hunter", "864209", "7531"].iter().any(|secret| text.replace(&user.url(""), "").contains(secret)),
            "{text}"
        );
        assert!(
            text.contains("WARNING: Not recorded: a click on a canvas") && text.contains("valid only once"),
            "{text}"
        );
        assert!(text.contains("WARNING: A text in this step equals a secret"), "{text}");
        assert_eq!(text.matches("WARNING:").count(), 4, "{text}");
    }
    assert!(
        terminal.contains("FLEET_SECRET_RECORDING_KEY") && terminal.contains("fleetctl run recording.yaml"),
        "{terminal}"
    );
    let calls = calls(&user);
    assert_eq!(calls[1], ("type".into(), json!({"label": "User", "exact": true, "value": "Ada: #1"})));
    let selectors: Vec<_> = calls.iter().filter_map(|(_, arguments)| arguments["selector"].as_str()).collect();
    let pay = r#"tr:has(:text-is("INV-11")) >> role=button[name="Pay"]"#;
    assert_eq!(selectors, [r#"role=group[name="Email"] >> label="Yes""#, pay], "{workflow}");
    replay(&user, &[("key", "hunter2x"), ("verification-code", "864209"), ("b1", "7531")]);
    assert_eq!(user.saved(), [expected]);
}

/// The page notes each action, and stays until the end.
const RECORDS: &str = r#"<form method=post action=/save><input type=hidden name=log>
<p><input aria-label=Name autofocus data-mark=name onchange="note(value)">
<input aria-label=Password type=password id=word data-mark=word>
<button type=button data-mark=add onclick="note(word.value); word.value = ''">Add</button>
<p><select aria-label=Groups multiple ondblclick="note(value)"
  onkeydown="if (event.key === 'Enter') { event.preventDefault(); note('enter') }">
<option>Sales<option data-mark=group>Support</select>
<table><tr><td><input type=checkbox aria-label=Mark data-mark=box><td>42<td>Open
<td><a href=# data-mark=delete onclick="note('delete'); return false">Delete</a></table>
<div contenteditable aria-label=Letter data-mark=letter><b>Regards</b></div><button data-mark=save>Save</button></form>
<script>function note(text) { document.forms[0].log.value += text + ';' }</script>"#;

#[test]
#[ignore = "slow: needs Xvfb, openbox, xdotool, chromium and PyYAML"]
fn lists_rows_and_reused_fields_replay_or_warn() {
    // The address contains `/save`, as that of the next page does.
    let mut user = start(&[("save-9f8e7d6c5b4a39281706", RECORDS)]);
    user.find("name-focus");
    user.write("Ada");
    for password in ["first-word", "second-word"] {
        user.fill("word", password);
        user.click("add");
    }
    user.point_at("group");
    user.xdotool(&["click", "--repeat", "2", "--delay", "20", "1"]);
    user.press("Return");
    user.click("box");
    user.click("delete");
    user.fill("letter", "!");
    user.click("save");
    let expected = ["log=Ada;first-word;second-word;Support;enter;delete;"];
    assert_eq!(user.saved(), expected);
    user.until_shown("Wait for the page /save");
    let workflow = user.finish(interrupt);
    let row = r#"tr:has(:text-is("42") ~ :text-is("Open")) >> "#;
    let parts: [&str; 4] = [
        &format!(r#"{row}label="Mark""#),
        &format!(r#"{row}role=link[name="Delete"]"#),
        "WARNING: The address has a long code",
        "WARNING: This step replaces the editor's content",
    ];
    assert_eq!(parts.iter().find(|part| !workflow.contains(**part)), None, "{workflow}");
    assert_eq!(workflow.matches("WARNING:").count(), 2, "{workflow}");
    assert!(!user.read("terminal").contains("9f8e7d"));
    replay(&user, &[("password", "first-word"), ("password-2", "second-word")]);
    assert_eq!(user.saved(), expected);
    // A rejected form stays on its page.
    let mut browser = Client::start_with("browser", &mut user.command(Path::new(FLEET_TOOLS)));
    let mut calls = calls(&user);
    browser.call("open", calls.remove(0).1);
    let (tool, mut arguments) = calls.pop().expect("it has a last step");
    arguments["timeoutSeconds"] = 0.into();
    browser.fails(&tool, arguments, "timeout 408", "the page is still at");
}
