//! A workflow from `fleet-tools record` runs in `fleetctl run`, on a form that differs at each load.

#[path = "../../crates/bin/fleet-tools/tests/recorder/user.rs"]
mod user;

use crate::harness::node::binary;
use user::User;

/// Each load has other ids and another order of the fields.
const FORM: &str = r#"<form method=post action=/save>
<p><label>Name</label> <input name=name data-mark=name>
<p><label>Password</label> <input name=password type=password data-mark=password>
<p><label>Remark</label> <input name=remark data-mark=remark>
<p><label>Country</label> <select name=country data-mark=country><option>Chile<option value=no>Norway</select>
<p><label>Terms</label> <input name=terms type=checkbox data-mark=terms>
<p><label>Post</label> <input name=way value=post type=radio checked>
<p><label>Courier</label> <input name=way value=courier type=radio data-mark=courier>
<p><input name=reference data-mark=reference>
<p><button type=reset>Reset</button>
<p><button data-mark=save>Save</button>
</form>
<script>
const form = document.forms[0], rows = [...form.children];
while (rows.length) {
  const [row] = rows.splice(Math.random() * rows.length, 1);
  row.lastElementChild.id = Math.random().toString(36).replace(/[^a-z]/g, '') + 'x';
  row.querySelector('label')?.setAttribute('for', row.lastElementChild.id);
  form.append(row);
}
</script>"#;
const REMARK: &str = r#"${ $secrets.x } "a": {b} \(1) # it's"#;

#[test]
#[ignore = "slow: replays ten times; needs Xvfb, openbox, xdotool and chromium"]
fn recording_replays_ten_times_on_a_changing_form() {
    let mut user = User::new(&[("form", FORM)]);
    user.record(&binary("fleetd").with_file_name("fleet-tools"), "form");
    user.fill("name", "Adx");
    user.press("BackSpace");
    user.write("a");
    user.fill("password", "first-password");
    user.fill("remark", REMARK);
    user.click("country");
    user.find("country-open");
    user.press("Down Return");
    user.until_shown("Choose in");
    user.fill("reference", "007");
    for mark in ["terms", "courier", "save"] {
        user.click(mark);
    }
    let form = |password: &str| {
        [format!("country=no|name=Ada|password={password}|reference=007|remark={REMARK}|terms=on|way=courier")]
    };
    assert_eq!(user.saved(), form("first-password"));
    user.until_shown("Wait for the page /save");
    let workflow = user.finish(|user, _| user.press("ctrl+shift+w"));
    for text in [&workflow, &user.read("terminal")] {
        assert!(!text.contains("first-password") && !text.contains("WARNING"), "{text}");
    }
    for run in 0..10 {
        let password = format!("password-{run}");
        let mut command = user.command(&binary("fleetctl"));
        command.args(["run", "recording.yaml"]).env("FLEET_SECRET_RECORDING_PASSWORD", &password);
        let output = command.output().expect("it starts");
        assert!(output.status.success(), "{output:?}\n{workflow}");
        assert_eq!(user.saved(), form(&password));
    }
}

#[test]
#[ignore = "needs Xvfb, openbox, xdotool and chromium"]
fn recording_replays_with_a_token_in_its_address() {
    let page =
        "<form method=post action=/save><input type=hidden name=token><button data-mark=save>Save</button></form>
<script>document.forms[0].token.value = new URLSearchParams(location.search).get('token');</script>";
    let mut user = User::new(&[("form", page)]);
    user.record(&binary("fleetd").with_file_name("fleet-tools"), "form?token=first%26token");
    user.click("save");
    assert_eq!(user.saved(), ["token=first&token"]);
    user.until_shown("Wait for the page /save");
    let workflow = user.finish(|user, _| user.press("ctrl+shift+w"));

    let mut command = user.command(&binary("fleetctl"));
    command.args(["run", "recording.yaml"]).env("FLEET_SECRET_RECORDING_TOKEN_URL_ENCODED", "second%26token");
    let output = command.output().expect("it starts");
    assert!(output.status.success(), "{output:?}\n{workflow}");
    assert_eq!(user.saved(), ["token=second&token"]);
}
