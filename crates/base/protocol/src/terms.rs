//! The terms of a submitted job. Pure.

use crate::pb::v1;

/// Whether the job of `request` needs terms: it names a queue, a reference or a time.
#[must_use]
pub fn has_terms(request: &v1::SubmitRequest) -> bool {
    !request.queue.is_empty() || !request.reference.is_empty() || request.not_before_ms > 0 || request.deadline_ms > 0
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_new_fields_of_a_request_need_terms() {
        let plain = v1::SubmitRequest { site: "plant".to_owned(), priority: Some(3), ..v1::SubmitRequest::default() };
        assert!(!has_terms(&plain));
        for request in [
            v1::SubmitRequest { queue: "orders".to_owned(), ..plain.clone() },
            v1::SubmitRequest { reference: "7".to_owned(), ..plain.clone() },
            v1::SubmitRequest { not_before_ms: 1, ..plain.clone() },
            v1::SubmitRequest { deadline_ms: 1, ..plain.clone() },
        ] {
            assert!(has_terms(&request), "{request:?}");
        }
    }
}
