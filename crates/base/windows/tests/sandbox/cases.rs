//! What Wine can show of the sandbox: programs work with the token, and the trial notices that nothing is enforced.

#![expect(clippy::unwrap_used, reason = "a test panics where it fails")]

use std::ffi::OsString;
use std::io::{self, Write};
use std::os::windows::io::AsHandle;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::ptr::null_mut;
use std::{env, fs};

use fleet_windows::access;
use fleet_windows::desktop::session::own_desktop;
use fleet_windows::job::Job;
use fleet_windows::sandbox::{self, Grant, Identity, Launch, Right, Token, TrialError};
use windows_sys::Win32::Security::{CheckTokenMembership, CreateWellKnownSid, WinBuiltinAdministratorsSid};

type Case = (&'static str, fn());

pub(crate) const CASES: [Case; 7] = [
    ("program_has_what_it_was_started_with", program_has_what_it_was_started_with),
    ("program_is_no_administrator", program_is_no_administrator),
    ("batch_file_gets_its_arguments", batch_file_gets_its_arguments),
    ("missing_program_is_named", missing_program_is_named),
    ("only_the_confined_thread_is_no_administrator", only_the_confined_thread_is_no_administrator),
    ("trial_passes_only_where_tokens_are_enforced", trial_passes_only_where_tokens_are_enforced),
    ("trial_fails_without_its_process", trial_fails_without_its_process),
];

/// Wine neither keeps the access lists of files nor makes junctions.
pub(crate) const CASES_FOR_WINDOWS: [Case; 2] = [
    ("grant_adds_entries_and_keeps_the_others", grant_adds_entries_and_keeps_the_others),
    ("grant_follows_no_link", grant_follows_no_link),
];

/// Makes this executable the confined program.
pub(crate) const REPORT_WORD: &str = "report";
/// An exit code that needs more than one byte.
const REPORT_CODE: i32 = 70_000;

/// Prints what this process was started with, and exits.
pub(crate) fn report() -> ! {
    let arguments: Vec<String> = env::args().skip(2).collect();
    println!("arguments {arguments:?}");
    println!("input {}", io::read_to_string(io::stdin()).unwrap());
    println!("variable {}", env::var("GREETING").unwrap());
    println!("folder {}", env::current_dir().unwrap().display());
    println!("administrator {}", is_administrator());
    eprint!("{}", own_desktop().unwrap());
    std::process::exit(REPORT_CODE)
}

fn is_administrator() -> bool {
    let mut group = [0_u32; 17];
    let mut bytes = size_of_val(&group) as u32;
    let mut is_member = 0;
    // SAFETY: The buffer has the stated size, and the second call writes one number.
    unsafe {
        let group = group.as_mut_ptr().cast();
        assert_ne!(CreateWellKnownSid(WinBuiltinAdministratorsSid, null_mut(), group, &raw mut bytes), 0);
        assert_ne!(CheckTokenMembership(null_mut(), group, &raw mut is_member), 0);
    }
    is_member != 0
}

/// A private folder, which is deleted at the end of a test.
struct Folder(PathBuf);

impl Folder {
    fn new() -> Self {
        let path = env::temp_dir().join(format!("fleet sandbox {}", std::process::id()));
        access::create_folder(&path, &access::own_account().unwrap()).unwrap();
        Self(path)
    }
}

impl Drop for Folder {
    fn drop(&mut self) {
        let _ = fs::remove_dir_all(&self.0);
    }
}

fn launcher() -> Grant {
    Grant { path: env::current_exe().unwrap(), right: Right::Run, identity: Identity::of(1) }
}

fn writable(path: &Path) -> Grant {
    Grant { path: path.to_owned(), right: Right::Write, identity: Identity::of(2) }
}

fn environment() -> Vec<(String, String)> {
    let own = [("greeting", "replaced"), ("GREETING", "Grüße = 42 €")];
    let system = ("SystemRoot".to_owned(), env::var("SystemRoot").unwrap());
    own.map(|(name, value)| (name.to_owned(), value.to_owned())).into_iter().chain([system]).collect()
}

/// Runs `program` in `folder` with a token, and returns its exit code, output and errors.
fn run(program: &Path, arguments: &[&str], folder: &Folder) -> (i32, String, String) {
    let token = Token::with(&[launcher(), writable(&folder.0)]).unwrap();
    let (stdin, mut input) = io::pipe().unwrap();
    let (output, stdout) = io::pipe().unwrap();
    let (errors, stderr) = io::pipe().unwrap();
    input.write_all(b"an order").unwrap();

    let launch = Launch {
        program,
        arguments: &arguments.iter().map(OsString::from).collect::<Vec<_>>(),
        environment: &environment(),
        work_dir: Some(&folder.0),
        streams: [stdin.as_handle(), stdout.as_handle(), stderr.as_handle()],
        flags: 0,
    };
    let job = Job::new().unwrap();
    let process = sandbox::start(&launcher().path, &token, &job, launch).unwrap();
    drop((input, stdout, stderr));
    let output = io::read_to_string(output).unwrap();
    let errors = io::read_to_string(errors).unwrap();
    (process.wait().unwrap(), output, errors)
}

fn program_has_what_it_was_started_with() {
    let folder = Folder::new();
    let arguments = [REPORT_WORD, "", "a b", r#"say "hi""#, r"C:\folder\", r#"\\"\"#, "Grüße\t€"];
    let (code, output, desktop) = run(&launcher().path, &arguments, &folder);

    let expected = [
        format!("arguments {:?}", &arguments[1..]),
        "input an order".to_owned(),
        "variable Grüße = 42 €".to_owned(),
        format!("folder {}", folder.0.display()),
    ];
    assert_eq!(output.lines().take(4).collect::<Vec<_>>(), expected);
    assert!(desktop.starts_with("Fleet-"), "{desktop}");
    assert_eq!(code, REPORT_CODE);
}

fn program_is_no_administrator() {
    let (_, output, _) = run(&launcher().path, &[REPORT_WORD], &Folder::new());
    assert_eq!(output.lines().last(), Some("administrator false"));
}

fn only_the_confined_thread_is_no_administrator() {
    let was_administrator = is_administrator();
    let token = Token::with(&[]).unwrap();
    let confined = std::thread::spawn(move || token.confine_thread().map(|()| is_administrator()));

    assert!(!confined.join().unwrap().unwrap());
    assert_eq!(is_administrator(), was_administrator);
}

fn batch_file_gets_its_arguments() {
    let folder = Folder::new();
    let script = folder.0.join("script.cmd");
    fs::write(&script, "@echo hidden>nul\r\n@echo %~1>result.txt\r\n@exit /b 3\r\n").unwrap();

    assert_eq!(run(&script, &["two words"], &folder), (3, String::new(), String::new()));
    assert_eq!(fs::read_to_string(folder.0.join("result.txt")).unwrap(), "two words\r\n");
}

fn missing_program_is_named() {
    let folder = Folder::new();
    let (code, _, errors) = run(&folder.0.join("missing.exe"), &[], &folder);
    assert_eq!(code, 127);
    assert!(errors.starts_with("cannot run ") && errors.contains("missing.exe"), "{errors}");
}

fn grant_adds_entries_and_keeps_the_others() {
    let folder = Folder::new();
    let path = folder.0.join("report.txt");
    fs::write(&path, "").unwrap();
    let before = access::of(&path).unwrap().allowed;

    for _ in 0..2 {
        Token::with(&[writable(&path), writable(&folder.0.join("missing"))]).unwrap();
        let allowed = access::of(&path).unwrap().allowed;
        let (added, kept): (Vec<_>, Vec<_>) = allowed.into_iter().partition(|account| sandbox::is_identity(account));
        assert_eq!(kept, before);
        assert_eq!(added.len(), 2, "one entry and its receipt: {added:?}");
    }
}

fn grant_follows_no_link() {
    let folder = Folder::new();
    fs::create_dir_all(folder.0.join(r"secrets\keys")).unwrap();
    let linked = Command::new("cmd").args(["/c", "mklink", "/J", "job", "secrets"]).current_dir(&folder.0).output();
    assert!(folder.0.join(r"job\keys").is_dir(), "{linked:?}");

    for path in ["job", r"job\keys"] {
        let refusal = Token::with(&[writable(&folder.0.join(path))]).unwrap_err();
        assert!(refusal.to_string().ends_with("its path has a link"), "{refusal}");
    }
}

fn trial_passes_only_where_tokens_are_enforced() {
    let folder = Folder::new();
    let verdict = sandbox::trial(&launcher(), &environment(), &folder.0).map_err(|error| error.to_string());

    let refusal = "a restricted token can still read a private file of the node";
    assert_eq!(verdict, if is_wine() { Err(refusal.to_owned()) } else { Ok(()) });
    assert_eq!(fs::read_dir(&folder.0).unwrap().count(), 0);
}

fn trial_fails_without_its_process() {
    let folder = Folder::new();
    let path = Path::new(&env::var_os("SystemRoot").unwrap()).join(r"System32\hostname.exe");
    let verdict = sandbox::trial(&Grant { path, ..launcher() }, &environment(), &folder.0);
    assert!(matches!(verdict, Err(TrialError::Ended(_))), "{verdict:?}");
}

pub(crate) fn is_wine() -> bool {
    env::var_os("WINECONFIGDIR").is_some()
}
