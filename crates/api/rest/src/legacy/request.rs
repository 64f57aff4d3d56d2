//! A request to a route of a source system, and the calls of its sender. As in those systems, unknown parameters are ignored.

use std::ops::RangeInclusive;

use axum::Json;
use axum::http::{HeaderMap, StatusCode};
use axum::response::{IntoResponse, Response};
use fleet_core::{Error, ErrorKind};
use fleet_operations::views::Job;
use fleet_protocol::pb::v1;
use fleet_protocol::pb::v1::fleet_client::FleetClient;
use serde_json::{Map, Value, json};

use fleet_operations::Calls;
use fleet_operations::input::Parameter;

/// Most entries that one request reads from a native list.
const SCANNED_MAX: usize = 20_000;

/// The result of a handler.
pub(super) type Reply = Result<Response, Error>;

/// A request.
pub(super) struct Request {
    pub(super) calls: Calls,
    pub(super) headers: HeaderMap,
    /// The members of the body, and the parameters of query and path as strings.
    pub(super) input: Value,
}

impl Request {
    /// A parameter replaces earlier ones and members of `body` with the same name.
    pub(super) fn new(
        calls: Calls,
        headers: HeaderMap,
        parameters: Vec<Parameter>,
        body: &[u8],
    ) -> Result<Self, Error> {
        let mut input = match body.trim_ascii() {
            [] => Map::new(),
            body => serde_json::from_slice(body)
                .map_err(|error| invalid(format!("the body is not a JSON object: {error}")))?,
        };
        input.extend(parameters.into_iter().map(|(name, text)| (name, Value::String(text))));
        Ok(Self { calls, headers, input: input.into() })
    }

    /// A text parameter. An empty one counts as absent.
    pub(super) fn optional(&self, name: &str) -> Result<Option<&str>, Error> {
        match &self.input[name] {
            Value::Null => Ok(None),
            Value::String(text) => Ok(Some(text.as_str()).filter(|text| !text.is_empty())),
            _ => Err(invalid(format!("{name}: it must be a string"))),
        }
    }

    pub(super) fn required(&self, name: &str) -> Result<&str, Error> {
        self.optional(name)?.ok_or_else(|| invalid(format!("{name}: it is required")))
    }

    pub(super) fn number(&self, name: &str, range: RangeInclusive<usize>) -> Result<Option<usize>, Error> {
        let wrong = || invalid(format!("{name}: it must be a number from {} to {}", range.start(), range.end()));
        let parse = |text: String| text.parse().ok().filter(|number| range.contains(number)).ok_or_else(wrong);
        self.literal(name).map(parse).transpose()
    }

    pub(super) fn flag(&self, name: &str) -> Result<Option<bool>, Error> {
        let parse =
            |text: String| text.to_lowercase().parse().map_err(|_| invalid(format!("{name}: use true or false")));
        self.literal(name).map(parse).transpose()
    }

    fn literal(&self, name: &str) -> Option<String> {
        let value = &self.input[name];
        (!value.is_null()).then(|| value.as_str().map_or_else(|| value.to_string(), str::to_owned))
    }

    pub(super) fn limit(&self, default: usize) -> Result<usize, Error> {
        Ok(self.number("limit", 1..=1000)?.unwrap_or(default))
    }

    pub(super) fn offset(&self) -> Result<usize, Error> {
        Ok(self.number("offset", 0..=SCANNED_MAX)?.unwrap_or(0))
    }

    /// Whether `entry` has the values of those parameters in `names` that are given.
    pub(super) fn selects(&self, entry: &Value, names: &[&str]) -> bool {
        names.iter().all(|name| self.input[name].is_null() || self.input[name] == entry[name])
    }

    /// Runs the native operation `name`. Members of `input` that are `null` are omitted.
    pub(super) async fn run(&self, name: &str, input: Value) -> Result<Value, Error> {
        let failed = || Error::new(ErrorKind::Internal, format!("run the operation `{name}`"));
        let operation = fleet_operations::all().iter().find(|operation| operation.name == name).ok_or_else(failed)?;
        let Value::Object(mut input) = input else { return Err(failed()) };
        input.retain(|_, value| !value.is_null());
        let output = operation.run(self.calls.clone(), input).await?;
        serde_json::from_str(&output).map_err(|source| failed().with_source(source))
    }

    /// Passes the entries of the native operation `{object} list` to `visit`, until it returns false.
    /// Returns false if the list was too long for that.
    pub(super) async fn scan(
        &self,
        object: &str,
        mut filter: Value,
        visit: &mut (dyn FnMut(&Value) -> bool + Send),
    ) -> Result<bool, Error> {
        const PAGE_ENTRIES: usize = 250;
        filter["limit"] = PAGE_ENTRIES.into();
        for _ in 0..SCANNED_MAX / PAGE_ENTRIES {
            let page = self.run(&format!("{object} list"), filter.clone()).await?;
            if !items(&page[format!("{object}s")]).iter().all(&mut *visit) || page["next"].is_null() {
                return Ok(true);
            }
            filter["page"] = page["next"].clone();
        }
        Ok(false)
    }

    /// The first `limit` results of `select` for the entries of such a list.
    pub(super) async fn find(
        &self,
        object: &str,
        filter: Value,
        limit: usize,
        select: &(dyn Fn(&Value) -> Option<Value> + Sync),
    ) -> Result<Vec<Value>, Error> {
        let mut found = Vec::new();
        let mut visit = |entry: &Value| {
            found.extend(select(entry));
            found.len() < limit
        };
        self.scan(object, filter, &mut visit).await?;
        Ok(found)
    }

    /// The native job with its `priority`, and without its tasks.
    pub(super) async fn job(&self, id: &str) -> Result<Value, Error> {
        let message = v1::GetJobRequest { job: id.to_owned(), ..Default::default() };
        let job = Box::pin(self.calls.fleet(FleetClient::get_job, message)).await?;
        let mut view = json!(Job::with_tasks(&job, &[]));
        view["priority"] = job.priority.into();
        Ok(view)
    }
}

pub(super) fn ok(body: Value) -> Reply {
    reply(StatusCode::OK, body)
}

pub(super) fn reply(status: StatusCode, body: Value) -> Reply {
    Ok((status, Json(body)).into_response())
}

pub(super) fn invalid(message: impl Into<String>) -> Error {
    Error::new(ErrorKind::InvalidInput, message)
}

/// A string in a native response; empty for `null`.
pub(super) fn text(value: &Value) -> &str {
    value.as_str().unwrap_or_default()
}

/// A list in a native response; empty for `null`.
pub(super) fn items(value: &Value) -> &[Value] {
    value.as_array().map_or(&[], Vec::as_slice)
}

/// A time in RFC 3339 as milliseconds since 1970.
pub(super) fn time_ms(value: &Value) -> Option<i64> {
    text(value).parse().ok().map(jiff::Timestamp::as_millisecond)
}
