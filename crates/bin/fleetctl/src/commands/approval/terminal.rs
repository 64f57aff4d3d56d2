//! Questions at this terminal: for the fields of a form, and for the decisions of a workflow that runs without a fleet.

use std::io;
use std::sync::Mutex;

use fleet_core::Error;
use fleet_workflow::machine::effect::approval::{ApprovalQuestion, check_response, shown_lines};
use fleet_workflow::machine::event::{ErrorObject, Outcome};
use serde_json::{Map, Value};
use tokio::sync::oneshot;

use super::form::fields;
use crate::commands::is_yes;
use crate::error::{internal, invalid};
use crate::render;

/// Held while a question is asked, so that parallel tasks do not ask at the same time.
static TERMINAL: Mutex<()> = Mutex::new(());

/// Asks for the fields of a form.
pub(super) fn read_form(form: &Value) -> Result<Value, Error> {
    let mut data = Map::new();
    for field in fields(form) {
        loop {
            match field.read(&ask(&field.prompt())?) {
                Ok(value) => {
                    data.extend(value.map(|value| (field.name.clone(), value)));
                    break;
                }
                Err(why) => render::say(&why),
            }
        }
    }
    Ok(Value::Object(data))
}

/// Prints `question` and reads a line.
fn ask(question: &str) -> Result<String, Error> {
    render::say(&render::one_line(question));
    let mut line = String::new();
    match io::stdin().read_line(&mut line) {
        Ok(0) => Err(invalid("the input ended before the question was answered")),
        Ok(_) => Ok(line),
        Err(source) => Err(internal("read the answer", source)),
    }
}

/// Asks for the decision of a workflow that runs in this process.
pub(crate) async fn decide(question: ApprovalQuestion) -> Outcome {
    let (sender, answer) = oneshot::channel();
    let asks = move || {
        let _one_at_a_time = TERMINAL.lock();
        // Without a receiver, the workflow no longer waits for the answer.
        drop(sender.send(decide_now(&question)));
    };
    // A thread of its own: reading from a terminal cannot be cancelled, and the process must be able to end.
    let started = std::thread::Builder::new().name("approval".to_owned()).spawn(asks);
    let answered = match started {
        Ok(_) => answer.await.unwrap_or_else(|_| Err(invalid("the question was not answered"))),
        Err(source) => Err(internal("start a thread", source)),
    };
    answered.unwrap_or_else(|error| {
        let detail = fleet_core::error::chain(&error);
        Outcome::Err(ErrorObject::standard("runtime", 500, "approval not decided", detail))
    })
}

fn decide_now(question: &ApprovalQuestion) -> Result<Outcome, Error> {
    let ApprovalQuestion { title, description, form, shown, .. } = question;
    render::say(&render::plain(&format!("\nApproval: {title}")));
    if !description.is_empty() {
        render::say(&render::plain(description));
    }
    if !shown.is_empty() {
        render::say(&shown_lines(shown));
    }
    if !is_yes(&ask("Grant it? [y/N]")?) {
        let detail = format!("`{title}` was denied at the terminal");
        return Ok(Outcome::Err(ErrorObject::standard(
            "authorization",
            403,
            fleet_core::error::APPROVAL_DENIED,
            detail,
        )));
    }
    let Some(form) = form else { return Ok(Outcome::Ok(Value::Null)) };
    loop {
        let data = read_form(form)?;
        match check_response(form, &data) {
            Ok(()) => return Ok(Outcome::Ok(data)),
            Err(why) if fields(form).is_empty() => {
                return Err(invalid(format!("the form cannot be filled here: {why}")));
            }
            Err(why) => render::say(&render::plain(&why.to_string())),
        }
    }
}
