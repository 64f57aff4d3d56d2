//! Adds the next step to the error of a program that could not use a path. The kernel does not say who has denied an access, so only
//! the program's own message can tell.

use fleet_effect_api::{WorkflowAuthor, Workplace};
use fleet_workflow::machine::event::{ErrorObject, Outcome};

use crate::guard::scratch::PREFIX;

/// How the C library, Node.js and Windows report a denied access, and a missing file.
const DENIED: [&str; 3] = ["Permission denied", "EACCES", "Access is denied"];
const MISSING: [&str; 3] = ["No such file", "ENOENT", "cannot find the"];

/// Adds a hint to the first line of `outcome` that has one.
pub(crate) fn explain_failure(outcome: &mut Outcome, workplace: &Workplace, is_code: bool) {
    let Outcome::Err(ErrorObject { detail: Some(detail), .. }) = outcome else { return };
    if detail.contains("`robot.folders`") {
        return;
    }

    let mut start = 0;
    for line in detail.clone().split('\n') {
        if let Some(hint) = hint_for(line, workplace, is_code) {
            return detail.insert_str(start + line.trim_end().len(), &format!("; {hint}"));
        }
        start += line.len() + 1;
    }
}

fn hint_for(line: &str, workplace: &Workplace, is_code: bool) -> Option<String> {
    let has_any = |reasons: [&str; 3]| reasons.iter().any(|reason| line.contains(reason));
    if !has_any(DENIED) && !has_any(MISSING) {
        return None;
    }

    let own = if is_code { "below `step.folder`" } else { "at a relative path" };
    let folder_name = workplace.folder.file_name()?.to_str()?;
    if line.contains(folder_name) && !line.contains(workplace.folder.to_str()?) {
        return Some(
            "that is where another robot had the job's folder; pass on relative paths, and store no absolute ones"
                .to_owned(),
        );
    }
    if line.contains(PREFIX) {
        return Some(format!(
            "`TMPDIR` and `HOME` last only as long as one program; keep a file for a later step {own}"
        ));
    }

    if is_code && has_any(MISSING) && !line.contains("'/") {
        return Some("if that file is in the job's folder, join its path to `step.folder`".to_owned());
    }

    let condition = match workplace.author {
        WorkflowAuthor::Guest { .. } => ", and deploy the workflow",
        WorkflowAuthor::Unscoped | WorkflowAuthor::Team => "",
    };
    has_any(DENIED).then(|| {
        format!(
            "if the sandbox has denied a path, name its folder in `robot.folders` of the node's fleetd.yaml{condition}. A file that \
             only this job needs belongs {own}"
        )
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn hint_follows_the_line_with_its_cause() {
        let folder = "/one/shop-jobs/0193".into();
        let workplace = Workplace { folder, namespace: "shop".to_owned(), author: WorkflowAuthor::Team };
        for (line, hint) in [
            ("cat: /srv/a: Permission denied", Some("if the sandbox")),
            ("cat: /two/shop-jobs/0193/a: No such file or directory", Some("that is where another robot")),
            ("ENOENT: open '/var/tmp/fleet-tool-1/a'", Some("`TMPDIR` and `HOME`")),
            ("cat: /one/shop-jobs/0193/a: No such file or directory", None),
        ] {
            let detail = format!("Traceback:\n{line}\nend");
            let mut outcome = Outcome::Err(ErrorObject::standard("runtime", 500, "failed", detail.clone()));
            explain_failure(&mut outcome, &workplace, false);

            let Outcome::Err(ErrorObject { detail: Some(explained), .. }) = outcome else { panic!("{outcome:?}") };
            let expected = hint.map_or(detail, |hint| format!("Traceback:\n{line}; {hint}"));
            assert!(explained.starts_with(&expected), "{explained}");
        }
    }
}
