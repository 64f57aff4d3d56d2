//! Fields, secrets and selectors on one page.

use serde_json::json;

use super::{calls, interrupt, replay, start};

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
        assert_eq!(text.matches("WARNING:").count(), 3, "{text}");
    }
    assert!(
        terminal.contains("FLEET_SECRET_RECORDING_KEY") && terminal.contains("fleetctl run recording.yaml"),
        "{terminal}"
    );
    let calls = calls(&user);
    assert_eq!(calls[1], ("type".into(), json!({"label": "User", "exact": true, "strict": true, "value": "Ada: #1"})));
    let selectors: Vec<_> = calls.iter().filter_map(|(_, arguments)| arguments["selector"].as_str()).collect();
    let pay = r#"tr:has(:text-is("INV-11")) >> role=button[name="Pay"]"#;
    assert_eq!(selectors, [r#"role=group[name="Email"] >> label="Yes""#, pay], "{workflow}");
    replay(&user, &[("key", "hunter2x"), ("verification-code", "864209"), ("b1", "7531")]);
    assert_eq!(user.saved(), [expected]);
}
