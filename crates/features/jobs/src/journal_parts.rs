//! Makes a large record of a journal fit into a response: as several parts, or as an outline.

use fleet_core::limits::EARLY_RESULT_BYTES_MAX;
use fleet_core::{Error, ErrorKind};
use fleet_workflow::json_text::JsonText;
use serde_json::json;

/// Most bytes of one event in a response.
const PART_BYTES_MAX: usize = 3 * 1024 * 1024;

/// The part of `event` from `offset`, and the offset of the next part. Without an offset, the client knows no parts.
pub(crate) fn part_of(event: Vec<u8>, offset: Option<u64>) -> Result<(Vec<u8>, Option<u64>), Error> {
    let Some(offset) = offset else {
        if event.len() > PART_BYTES_MAX {
            let message = format!("read a journal: a record of {} bytes does not fit into a response", event.len());
            return Err(Error::new(ErrorKind::ResourceExhausted, message)
                .with_next_step("Upgrade fleetctl, or read it in parts with `offset`."));
        }
        return Ok((event, None));
    };
    let rest = usize::try_from(offset).ok().and_then(|offset| event.get(offset..));
    let rest =
        rest.ok_or_else(|| Error::new(ErrorKind::InvalidInput, "read a journal: `offset` is behind the record"))?;
    let part = &rest[..rest.len().min(PART_BYTES_MAX)];
    Ok((part.to_vec(), (part.len() < rest.len()).then_some(offset + part.len() as u64)))
}

/// `event` with a text in place of a large result or state. It does not parse them, which would take ten times their size.
pub(crate) fn outline(event: Vec<u8>) -> Result<Vec<u8>, Error> {
    if event.len() <= EARLY_RESULT_BYTES_MAX {
        return Ok(event);
    }

    let failed = || Error::new(ErrorKind::Internal, "read a record of a journal");
    let text = std::str::from_utf8(&event).map_err(|source| failed().with_source(source))?;
    let shorten = |(name, value): (String, JsonText<'_>)| {
        let bytes = value.get().len();
        let text = format!("({bytes} bytes; `fleetctl job journal` shows them)");
        // An error is never that large.
        let value = match name.as_str() {
            "outcome" if bytes > EARLY_RESULT_BYTES_MAX => json!({ "ok": text }).to_string(),
            "state" if bytes > EARLY_RESULT_BYTES_MAX => json!(text).to_string(),
            _ => value.get().to_owned(),
        };
        format!("{}:{value}", json!(name))
    };
    let members: Vec<String> =
        JsonText::new(text).map_err(|source| failed().with_source(source))?.members().map(shorten).collect();
    Ok(format!("{{{}}}", members.join(",")).into_bytes())
}

#[cfg(test)]
mod tests {
    use fleet_workflow::machine::command::EffectPath;
    use fleet_workflow::machine::event::{Event, Outcome};

    use super::*;

    #[test]
    fn large_record_is_an_outline_parts_or_an_error() {
        let ended = |text: &str| Event::effect_ended(EffectPath("/do/0/a".to_owned()), 5, Outcome::Ok(json!(text)));
        let event = serde_json::to_vec(&ended(&"x".repeat(4_000_000))).unwrap();
        let shown: Event = serde_json::from_slice(&outline(event.clone()).unwrap()).unwrap();
        assert_eq!(shown, ended("(4000009 bytes; `fleetctl job journal` shows them)"));
        let (first, next) = part_of(event.clone(), Some(0)).unwrap();
        let (second, last) = part_of(event.clone(), next).unwrap();
        assert!([first, second].concat() == event && last.is_none());
        assert_eq!(part_of(event, None).unwrap_err().kind, ErrorKind::ResourceExhausted);
    }
}
