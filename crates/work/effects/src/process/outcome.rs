//! Turns the end of a child into the result of its task. Pure.

use fleet_core::limits::{LOG_TAIL_BYTES_MAX, PROCESS_OUTPUT_BYTES_MAX};
use fleet_semantics::Semantics;
use fleet_text::{Cause, Encoding};
use fleet_workflow::machine::effect::{OutputEncoding, ProcessRequest, ProcessReturn};
use fleet_workflow::machine::event::{ErrorObject, Outcome};
use serde_json::{Value, json};

use crate::guard::protocol::{Ending, Stream};
use crate::output_text;

/// Longest part of standard error in an error's detail, bytes.
const DETAIL_BYTES_MAX: usize = 512;
/// Added to the number of a signal for an exit code, as in shells.
const SIGNAL_CODE_BASE: i32 = 128;

/// The exit code of a shell whose program has written to a closed pipe.
const BROKEN_PIPE: i32 = SIGNAL_CODE_BASE + 13;

/// Converts output to text.
pub(super) type Decode = fn(&[u8]) -> String;

/// How to decode process output for the results of a job that is pinned to the version `interpreter`.
pub(super) fn decoding(interpreter: u32) -> Decode {
    if Semantics::of(interpreter).windows_1252_output { output_text::decode } else { replace_invalid }
}

fn replace_invalid(bytes: &[u8]) -> String {
    String::from_utf8_lossy(bytes).into_owned()
}

/// The task's outcome for a child with this end and output.
pub(crate) fn outcome(
    returns: ProcessReturn,
    ending: &Ending,
    stdout: &[u8],
    stderr: &[u8],
    decode: Decode,
) -> Outcome {
    let code = match ending {
        Ending::Exited(code) => *code,
        Ending::Signalled(signal) => SIGNAL_CODE_BASE + signal,
        other => return Outcome::Err(not_run(other)),
    };
    if code != 0 && !matches!(returns, ProcessReturn::Code | ProcessReturn::All) {
        return Outcome::Err(ErrorObject::standard("runtime", 500, "process failed", describe(ending, stderr, decode)));
    }
    let text = |bytes: &[u8]| Value::String(decode(bytes));
    Outcome::Ok(match returns {
        ProcessReturn::Stdout => text(stdout),
        ProcessReturn::Stderr => text(stderr),
        ProcessReturn::Code => json!(code),
        ProcessReturn::All => json!({"code": code, "stdout": text(stdout), "stderr": text(stderr)}),
        ProcessReturn::None => Value::Null,
    })
}

/// Refuses a result of `request` that is not text. The guard has already converted a marked or stated encoding to UTF-8.
pub(super) fn check_text(request: &ProcessRequest, stdout: &[u8], stderr: &[u8]) -> Result<(), ErrorObject> {
    let stated = match &request.encoding {
        // Windows has two legacy code pages on each machine, so no fallback is right there.
        OutputEncoding::Tolerant if cfg!(unix) => return Ok(()),
        OutputEncoding::Tolerant | OutputEncoding::Unstated => None,
        OutputEncoding::Stated(label) => Some(label),
    };
    let mut results = super::plan::results(request.returns).into_iter().map(|stream| match stream {
        Stream::Stdout => stdout,
        Stream::Stderr => stderr,
    });
    let Some(error) = results.find_map(|bytes| fleet_text::decode(bytes, stated.map(|_| Encoding::UTF_8)).err()) else {
        return Ok(());
    };

    let (cause, advice) = match (stated, error.cause) {
        (Some(label), _) => (format!("is not valid {label}"), "correct `encoding` in `metadata.fleet` of the task"),
        (None, Cause::Binary) => (
            "has zero bytes".to_owned(),
            "set `encoding` to `utf-16le`, or to `utf-8` to keep them, in `metadata.fleet` of the task",
        ),
        (None, Cause::Unstated) => (
            "is not UTF-8".to_owned(),
            "set its `encoding`, such as `windows-1252` or `cp850`, in `metadata.fleet` of the task",
        ),
        (None, cause) => {
            (format!("is {cause}"), "its byte order mark decides, so let the program write valid UTF-8 or UTF-16")
        }
    };
    let detail = format!(
        "the program has run, but line {} of its output {cause}; {advice}. Write binary data to a file, and set \
         `return: none` if the output is not needed",
        error.line
    );
    // A retry would repeat what the program has done.
    Err(ErrorObject { may_have_effect: true, ..ErrorObject::standard("runtime", 500, "output is not text", detail) })
}

/// Describes how a child ended, with the end of its standard error.
pub(crate) fn describe(ending: &Ending, stderr: &[u8], decode: Decode) -> String {
    let how = match ending {
        Ending::Exited(BROKEN_PIPE) => {
            format!(
                "exit code {BROKEN_PIPE}, because a program such as `head` has closed its pipe early; add `|| true` to that pipe"
            )
        }
        Ending::Exited(code) => format!("exit code {code}"),
        Ending::Signalled(signal) => format!("killed by signal {signal}"),
        other => not_run(other).detail.unwrap_or_default(),
    };
    let tail = tail(stderr, DETAIL_BYTES_MAX, decode);
    if tail.trim().is_empty() { how } else { format!("{how}: {}", tail.trim()) }
}

fn not_run(ending: &Ending) -> ErrorObject {
    let (title, detail) = match ending {
        Ending::NotStarted(message) => ("process not started", message.clone()),
        Ending::OutOfMemory => (
            "out of memory",
            "the process exceeded `robot.limits.memory`, or its share of the node's memory".to_owned(),
        ),
        Ending::OutputLimit(stream) => {
            let name = match stream {
                Stream::Stdout => "standard output",
                Stream::Stderr => "standard error",
            };
            let detail = format!(
                "the process wrote more than {PROCESS_OUTPUT_BYTES_MAX} bytes to {name}: write large results to a file \
                 or a server"
            );
            ("output limit exceeded", detail)
        }
        Ending::ShutDown => ("process ended", "a shutdown of the machine ended the process".to_owned()),
        Ending::Exited(_) | Ending::Signalled(_) | Ending::Asked | Ending::LeaseEnded | Ending::StarterGone => {
            ("process ended", "the robot ended the process".to_owned())
        }
    };
    ErrorObject::standard("runtime", 500, title, detail)
}

/// The last bytes of `output`, up to the limit of a journal.
pub(crate) fn log_tail(output: &[u8], decode: Decode) -> String {
    tail(output, LOG_TAIL_BYTES_MAX, decode)
}

/// The end of `output` as text of at most `bytes_max` bytes, cut at a character.
pub(super) fn tail(output: &[u8], bytes_max: usize, decode: Decode) -> String {
    let mut last = &output[output.len().saturating_sub(bytes_max)..];
    if last.len() < output.len() {
        // Bytes with the bits 10xxxxxx belong to a character whose start was cut off.
        while last.len() > bytes_max.saturating_sub(4) && last.first().is_some_and(|byte| byte & 0xC0 == 0x80) {
            last = &last[1..];
        }
    }
    let mut text = decode(last);
    while text.len() > bytes_max {
        // A decoded character may be longer than its byte.
        let excess = text.len() - bytes_max;
        let cut = (excess..=text.len()).find(|position| text.is_char_boundary(*position)).unwrap_or(text.len());
        text.drain(..cut);
    }
    text
}

#[cfg(test)]
mod tests {
    use super::*;

    /// `Größe` in Windows-1252.
    const OUTPUT: &[u8] = b"Gr\xf6\xdfe";

    #[test]
    fn success_returns_the_requested_value() {
        for (returns, expected) in [
            (ProcessReturn::Stdout, json!("out\n")),
            (ProcessReturn::Stderr, json!("err")),
            (ProcessReturn::Code, json!(0)),
            (ProcessReturn::All, json!({"code": 0, "stdout": "out\n", "stderr": "err"})),
            (ProcessReturn::None, json!(null)),
        ] {
            let outcome = outcome(returns, &Ending::Exited(0), b"out\n", b"err", decoding(6));
            assert_eq!(outcome, Outcome::Ok(expected));
        }
    }

    #[test]
    fn failure_is_an_error_unless_the_task_returns_the_code() {
        for returns in [ProcessReturn::Stdout, ProcessReturn::Stderr, ProcessReturn::None] {
            let outcome = outcome(returns, &Ending::Exited(3), b"", b"no such thing\n", decoding(6));
            let Outcome::Err(error) = outcome else { panic!() };
            assert_eq!(error.detail.as_deref(), Some("exit code 3: no such thing"));
            assert!(error.type_uri.ends_with("/runtime"));
        }
        let killed = outcome(ProcessReturn::Code, &Ending::Signalled(9), b"", b"", decoding(6));
        assert_eq!(killed, Outcome::Ok(json!(137)));
        for ending in [Ending::NotStarted("x".to_owned()), Ending::OutputLimit(Stream::Stdout), Ending::Asked] {
            assert!(matches!(outcome(ProcessReturn::All, &ending, b"", b"", decoding(6)), Outcome::Err(_)));
        }
    }

    #[test]
    fn older_jobs_keep_replacement_characters() {
        for (interpreter, word) in [(5, "Gr\u{fffd}\u{fffd}e"), (6, "Größe")] {
            let run =
                |code| outcome(ProcessReturn::Stdout, &Ending::Exited(code), OUTPUT, OUTPUT, decoding(interpreter));
            assert_eq!(run(0), Outcome::Ok(json!(word)));
            let Outcome::Err(error) = run(1) else { panic!("it failed") };
            assert_eq!(error.detail, Some(format!("exit code 1: {word}")));
        }
    }

    #[test]
    fn tail_is_cut_at_a_character_within_its_limit() {
        let tail = |output: &[u8], bytes_max| tail(output, bytes_max, output_text::decode);
        assert_eq!(tail("aéb".as_bytes(), 2), "b");
        assert_eq!(tail("aéb".as_bytes(), 3), "éb");
        assert_eq!(tail(b"abc", 8), "abc");
        assert!(tail(&[0xFF; 100], 10).len() <= 10);
    }
}
