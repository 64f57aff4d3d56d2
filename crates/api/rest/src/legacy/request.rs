//! A request to a route of a source system, and the calls of its sender. As in those systems, unknown parameters are ignored.

use std::ops::RangeInclusive;

use axum::http::{HeaderMap, StatusCode};
use axum::response::Response;
use fleet_core::{Error, ErrorKind};
use fleet_operations::jobs::views::{Job, Jobs};
use fleet_protocol::pb::v1;
use fleet_protocol::pb::v1::fleet_client::FleetClient;
use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::{Map, Value};

use fleet_operations::input::Parameter;
use fleet_operations::{Calls, Operation, jobs};

/// Most entries that one request reads from a native list.
const SCANNED_MAX: usize = 20_000;

pub(super) const JOBS: List<jobs::Page, Jobs, Job> = List(jobs::LIST, |page| (page.jobs, page.next));

/// A native list, and a function that splits a page into its entries and the name of the next page.
pub(super) struct List<Input, Page, Entry>(pub(super) Operation<Input, Page>, pub(super) Split<Page, Entry>);

type Split<Page, Entry> = fn(Page) -> (Vec<Entry>, Option<String>);

/// The result of a handler.
pub(super) type Reply = Result<Response, Error>;

/// A request.
pub(super) struct Request {
    pub(super) calls: Calls,
    pub(super) headers: HeaderMap,
    /// The members of the body, and the parameters of query and path as strings.
    pub(super) input: Value,
    /// The body as it was sent.
    pub(super) body: Vec<u8>,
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
        Ok(Self { calls, headers, input: input.into(), body: body.to_vec() })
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
        let end = if *range.end() == usize::MAX { String::new() } else { format!(" and at most {}", range.end()) };
        let wrong = || invalid(format!("{name}: it must be a number of at least {}{end}", range.start()));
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

    /// Runs a native operation, which checks its `input`. Members that are `null` are omitted.
    pub(super) async fn run<Output: 'static>(
        &self,
        operation: Operation<impl DeserializeOwned, Output>,
        input: Value,
    ) -> Result<Output, Error> {
        let Value::Object(mut input) = input else { return Err(Error::new(ErrorKind::Internal, "input is no object")) };
        input.retain(|_, value| !value.is_null());
        operation.call_with_json(self.calls.clone(), input).await
    }

    /// Passes the entries of a list to `visit`, until it returns false. Returns false if the list was too long for that.
    pub(super) async fn scan<Input: DeserializeOwned, Page: 'static, Entry>(
        &self,
        List(operation, split): List<Input, Page, Entry>,
        mut filter: Value,
        mut visit: impl FnMut(Entry) -> bool,
    ) -> Result<bool, Error> {
        const PAGE_ENTRIES: usize = 250;
        filter["limit"] = PAGE_ENTRIES.into();
        for _ in 0..SCANNED_MAX / PAGE_ENTRIES {
            let (entries, next) = split(self.run(operation, filter.clone()).await?);
            if !entries.into_iter().all(&mut visit) || next.is_none() {
                return Ok(true);
            }
            filter["page"] = next.into();
        }
        Ok(false)
    }

    /// The first `limit` results of `select` for the entries of a list.
    pub(super) async fn find<Input: DeserializeOwned, Page: 'static, Entry, Found>(
        &self,
        list: List<Input, Page, Entry>,
        filter: Value,
        limit: usize,
        select: impl Fn(Entry) -> Option<Found>,
    ) -> Result<Vec<Found>, Error> {
        let mut found = Vec::new();
        let visit = |entry| {
            found.extend(select(entry));
            found.len() < limit
        };
        self.scan(list, filter, visit).await?;
        Ok(found)
    }

    pub(super) async fn job(&self, id: &str) -> Result<Job, Error> {
        Ok(Job::from(&self.job_message(id).await?))
    }

    pub(super) async fn job_message(&self, id: &str) -> Result<v1::Job, Error> {
        let message = v1::GetJobRequest { job: id.to_owned(), ..Default::default() };
        Box::pin(self.calls.fleet(FleetClient::get_job, message)).await
    }
}

pub(super) fn ok(body: impl Serialize) -> Reply {
    reply(StatusCode::OK, body)
}

pub(super) fn reply(status: StatusCode, body: impl Serialize) -> Reply {
    Ok(fleet_http_server::json(status, &body))
}

pub(super) fn invalid(message: impl Into<String>) -> Error {
    Error::new(ErrorKind::InvalidInput, message)
}

/// A time in RFC 3339 as milliseconds since 1970.
pub(super) fn time_ms(time: Option<&str>) -> Option<i64> {
    time?.parse().ok().map(jiff::Timestamp::as_millisecond)
}
