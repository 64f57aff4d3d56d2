//! Starts real programs with restricted tokens. Like every binary of Fleet, this executable is also their launcher.

#[cfg(windows)]
mod cases;
#[cfg(windows)]
#[path = "../../../../../tests/selection.rs"]
mod selection;

#[cfg(not(windows))]
fn main() {}

#[cfg(windows)]
fn main() -> std::process::ExitCode {
    let word = std::env::args_os().nth(1).and_then(|word| word.into_string().ok()).unwrap_or_default();
    if let Some(code) = fleet_windows::sandbox::step(&word, std::env::args_os().skip(2)) {
        return code;
    }
    if word == cases::REPORT_WORD {
        cases::report();
    }

    let selection = selection::Selection::from_arguments();
    let mut code = std::process::ExitCode::SUCCESS;
    let everywhere = cases::CASES.map(|case| (case, false));
    let all = everywhere.into_iter().chain(cases::CASES_FOR_WINDOWS.map(|case| (case, cases::is_wine())));
    for ((name, run), is_ignored) in all.filter(|((name, _), is_ignored)| selection.includes(name, *is_ignored)) {
        if selection.only_lists() {
            println!("{name}: test");
        } else if is_ignored && !selection.runs_ignored() {
            println!("test {name} ... ignored, needs Windows itself");
        } else if std::panic::catch_unwind(run).is_ok() {
            println!("test {name} ... ok");
        } else {
            println!("test {name} ... FAILED");
            code = std::process::ExitCode::FAILURE;
        }
    }
    code
}
