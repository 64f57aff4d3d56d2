//! Joins responses that come in pages: jobs, and the tasks, journal, output and files of a job. The caller passes the function
//! that sends one request.

pub mod limits;

use std::future::Future;

use fleet_core::Error;
use fleet_core::limits::JOURNAL_PAGE_BYTES_MAX;

use crate::output::{Selection, joined};
use crate::pb::v1;

/// The job with all its tasks.
///
/// # Errors
/// Those of `get`.
pub async fn whole_job<Reply>(get: impl Fn(v1::GetJobRequest) -> Reply, job: String) -> Result<v1::Job, Error>
where
    Reply: Future<Output = Result<v1::Job, Error>>,
{
    let request = v1::GetJobRequest { job: job.clone(), ..v1::GetJobRequest::default() };
    let mut whole = get(request).await?;
    while let Some(from) = whole.tasks_next {
        let request = v1::GetJobRequest { job: job.clone(), tasks_from: Some(from), ..v1::GetJobRequest::default() };
        let page = get(request).await?;
        // The job may change between pages, but never the number and order of its tasks.
        whole.tasks_next = page.tasks_next;
        whole.tasks.extend(page.tasks);
    }
    Ok(whole)
}

/// As many jobs as requested, if there are so many. A node searches only a part of its jobs for each response, so few or
/// none of them may match.
///
/// # Errors
/// Those of `list`.
pub async fn jobs<Reply>(
    mut request: v1::ListJobsRequest,
    list: impl Fn(v1::ListJobsRequest) -> Reply,
) -> Result<v1::ListJobsResponse, Error>
where
    Reply: Future<Output = Result<v1::ListJobsResponse, Error>>,
{
    let mut found = list(request.clone()).await?;
    let wanted = request.limit;
    loop {
        request.limit = wanted.saturating_sub(u32::try_from(found.jobs.len()).unwrap_or(u32::MAX));
        if request.limit == 0 || found.next.is_empty() {
            return Ok(found);
        }
        request.page = found.next;
        let page = list(request.clone()).await?;
        found.jobs.extend(page.jobs);
        found.next = page.next;
    }
}

/// Whole records of a journal from the request `first` on, until they reach [`JOURNAL_PAGE_BYTES_MAX`].
///
/// # Errors
/// Those of `get`.
pub async fn records<Reply>(
    get: impl Fn(v1::GetJournalRequest) -> Reply,
    first: v1::GetJournalRequest,
) -> Result<v1::GetJournalResponse, Error>
where
    Reply: Future<Output = Result<v1::GetJournalResponse, Error>>,
{
    let (mut records, mut bytes) = (Vec::<v1::JournalRecord>::new(), 0);
    let mut request = v1::GetJournalRequest { offset: Some(0), ..first };
    loop {
        let page = get(request.clone()).await?;
        let is_empty = page.records.is_empty();
        for mut record in page.records {
            bytes += record.event.len();
            (request.from, request.offset) = match record.next_offset {
                Some(offset) => (record.position, Some(offset)),
                None => (record.position + 1, Some(0)),
            };
            if let Some(mut begun) = records.pop_if(|last| last.next_offset.is_some()) {
                begun.event.append(&mut record.event);
                record.event = begun.event;
            }
            records.push(record);
        }
        if is_empty || request.offset == Some(0) && (request.from >= page.total || bytes > JOURNAL_PAGE_BYTES_MAX) {
            records.pop_if(|last| last.next_offset.is_some());
            return Ok(v1::GetJournalResponse {
                records,
                total: page.total,
                runs: None,
                interpreter: page.interpreter,
            });
        }
    }
}

/// All output of a job so far, with that of running processes: one chunk per process and stream.
/// Also returns the nodes whose output may be missing.
///
/// # Errors
/// Those of `get`.
pub async fn output<Reply>(
    get: impl Fn(v1::GetLiveLogsRequest) -> Reply,
    job: String,
) -> Result<(Vec<v1::LogChunk>, Vec<String>), Error>
where
    Reply: Future<Output = Result<v1::GetLiveLogsResponse, Error>>,
{
    let (mut selection, mut chunks) = (Selection::default(), Vec::new());
    let mut unanswered = Vec::new();
    let mut request = v1::GetLiveLogsRequest { job, from: None };
    loop {
        let mut response = get(request.clone()).await?;
        request.from = response.next.take();
        let has_more = response.has_more;
        unanswered.extend(selection.newly_unanswered(&response));
        chunks.extend(selection.new_output(response));
        if !has_more {
            chunks.extend(selection.missing_ends());
            return Ok((joined(chunks), unanswered));
        }
    }
}

/// All files of `job`.
///
/// # Errors
/// Those of `list`.
pub async fn files<Reply>(
    list: impl Fn(v1::ListJobFilesRequest) -> Reply,
    job: String,
) -> Result<Vec<v1::JobFile>, Error>
where
    Reply: Future<Output = Result<v1::ListJobFilesResponse, Error>>,
{
    let (mut files, mut next) = (Vec::new(), Some(0));
    while let Some(from) = next {
        let page = list(v1::ListJobFilesRequest { job: job.clone(), from }).await?;
        files.extend(page.files);
        next = page.next;
    }
    Ok(files)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn jobs_are_searched_until_enough_match() {
        // The number of matching jobs in each part that a node searches, and the page after it.
        let parts = [("", 0, "a"), ("a", 2, "b"), ("b", 0, "c"), ("c", 3, "d"), ("d", 1, "")];
        let list = |request: v1::ListJobsRequest| {
            let (_, count, next) = parts.iter().find(|(page, ..)| *page == request.page).expect("a known page");
            let jobs = vec![v1::Job::default(); (*count).min(request.limit as usize)];
            std::future::ready(Ok(v1::ListJobsResponse { jobs, next: (*next).to_owned(), searched: false }))
        };
        for (limit, expected) in [(1, (1, "b")), (2, (2, "b")), (4, (4, "d")), (5, (5, "d")), (50, (6, ""))] {
            let found = jobs(v1::ListJobsRequest { limit, ..v1::ListJobsRequest::default() }, list).await.unwrap();
            assert_eq!((found.jobs.len(), found.next.as_str()), expected, "{limit}");
        }
    }
}
