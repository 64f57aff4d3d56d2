//! Messages between couriers: a version byte, then postcard.

use fleet_core::encoding::Format;
use fleet_core::{Digest, Error, ErrorKind, GroupId, JobId, Timestamp};
use fleet_model::jobs::command::Submission;
use fleet_model::jobs::record::{Authorship, JobPrincipal};
use fleet_model::moves::command::Report;
use fleet_model::moves::record::{Serial, Verdict};
use fleet_store::{Content, Payload};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

const FORMAT: Format = Format::exact("a courier message", 1);

/// A request of a courier.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(super) enum CourierRequest {
    /// Pending rows, up to a limit.
    Batch(Box<CourierBatch>),
    /// A part of a blob requested by a reply.
    Part(Part),
}

/// Pending rows of one site for another.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(super) struct CourierBatch {
    /// The sending group.
    pub(super) from: GroupId,
    /// The receiving group. A wiped site that reuses the name must not respond for the old one.
    pub(super) to: GroupId,
    /// All moves before this one are settled.
    pub(super) watermark: Serial,
    /// Definitions of the moved jobs, each once, and their principals: see [`CourierBatch::detach_principals`].
    pub(super) definitions: Vec<(Digest, Content)>,
    /// Jobs to accept.
    pub(super) moves: Vec<MovedJob>,
    /// Moves to recall unless accepted.
    pub(super) recalls: Vec<Serial>,
    /// Jobs to cancel, with the moves that brought them.
    pub(super) cancels: Vec<(Serial, JobId)>,
    /// Reports of jobs that came from the receiver.
    pub(super) reports: Vec<Report>,
}

impl CourierBatch {
    /// Whether it contains nothing except the watermark.
    pub(super) fn is_empty(&self) -> bool {
        self.moves.is_empty() && self.recalls.is_empty() && self.cancels.is_empty() && self.reports.is_empty()
    }

    /// Takes the principals out of the jobs, and adds them to the definitions under a key of their job. Earlier releases
    /// cannot read a job with a principal, but ignore a definition that no job uses.
    pub(super) fn detach_principals(&mut self) -> Result<(), Error> {
        for MovedJob { submission, .. } in &mut self.moves {
            if let Authorship::Recorded(principal) =
                std::mem::replace(&mut submission.spec.principal, Authorship::Unrecorded)
            {
                self.definitions.push((principal_key(submission.job), Content::Inline(encode(&principal)?)));
                for (fact, holds) in [(OF_TEAM, principal.is_of_team), (OF_RECENT_AUTHOR, principal.has_recent_author)]
                {
                    self.definitions.extend(holds.then(|| (fact_key(fact, submission.job), Content::inline(fact))));
                }
            }
        }
        Ok(())
    }

    /// Gives each job the principal that `judge` makes of the one that its site has sent.
    pub(super) fn attach_principals(
        &mut self,
        judge: impl Fn(Option<JobPrincipal>) -> Authorship,
    ) -> Result<(), Error> {
        for MovedJob { submission, .. } in &mut self.moves {
            let key = principal_key(submission.job);
            let named = self.definitions.iter().find_map(|(digest, content)| match content {
                Content::Inline(bytes) if *digest == key => Some(decode(bytes)),
                _ => None,
            });
            let keys = [OF_TEAM, OF_RECENT_AUTHOR].map(|fact| fact_key(fact, submission.job));
            let [is_of_team, has_recent_author] =
                keys.map(|key| self.definitions.iter().any(|(digest, _)| *digest == key));
            submission.spec.principal =
                judge(named.transpose()?.map(|named| JobPrincipal { is_of_team, has_recent_author, ..named }));
        }
        Ok(())
    }
}

fn principal_key(job: JobId) -> Digest {
    Digest::of(format!("principal of job {job}").as_bytes())
}

/// The facts about the author of a job's definition that have entries of their own.
const OF_TEAM: &str = "team";
const OF_RECENT_AUTHOR: &str = "recent author";

/// The key of the entry which says that `fact` holds for `job`.
fn fact_key(fact: &str, job: JobId) -> Digest {
    Digest::of(format!("{fact} of job {job}").as_bytes())
}

/// A job that moves.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(super) struct MovedJob {
    /// The move.
    pub(super) number: Serial,
    /// The job's generation after the move.
    pub(super) generation: u32,
    /// When the job was submitted.
    pub(super) created_at: Timestamp,
    /// The submission without its definition.
    pub(super) submission: Submission,
}

/// A part of a blob.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(super) struct Part {
    /// The blob.
    pub(super) digest: Digest,
    /// Its length, bytes.
    pub(super) length: u64,
    /// Offset of the part.
    pub(super) offset: u64,
    /// Its bytes.
    pub(super) bytes: Payload,
}

/// A response of a courier.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(super) enum CourierResponse {
    /// To a batch.
    Batch(BatchReply),
    /// To a part.
    Part {
        /// Number of bytes received from the start of the blob.
        have: u64,
    },
}

/// The reply to a batch. Items that it does not contain are sent again later.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub(super) struct BatchReply {
    /// Decided moves.
    pub(super) verdicts: Vec<(Serial, Verdict)>,
    /// Moves whose jobs were cancelled.
    pub(super) cancelled: Vec<Serial>,
    /// Committed reports.
    pub(super) acknowledged: Vec<Serial>,
    /// Missing blobs.
    pub(super) missing_blobs: Vec<Digest>,
}

/// Encodes `message`.
pub(super) fn encode(message: &impl Serialize) -> Result<Payload, Error> {
    Ok(Payload::from(FORMAT.encode(message)?))
}

/// Decodes `bytes`.
///
/// # Errors
/// `Unsupported` for an unknown format, `InvalidInput` for malformed bytes.
pub(super) fn decode<T: DeserializeOwned>(bytes: &Payload) -> Result<T, Error> {
    FORMAT.decode(bytes.as_slice()).map_err(Error::from).map_err(|error| match error.kind {
        ErrorKind::Unsupported => error.with_next_step("Update the software of this site."),
        _ => error,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn messages_round_trip_and_malformed_ones_are_rejected() {
        let serial = Serial { epoch: 1, number: 300 };
        let reply = BatchReply {
            acknowledged: vec![serial],
            verdicts: vec![(serial, Verdict::Accepted)],
            ..BatchReply::default()
        };
        let bytes = encode(&CourierResponse::Batch(reply.clone())).unwrap();
        assert_eq!(decode::<CourierResponse>(&bytes).unwrap(), CourierResponse::Batch(reply));
        // Messages of older versions must stay readable.
        let kept = [1, 0, 1, 1, 172, 2, 0, 0, 1, 1, 172, 2, 0];
        assert_eq!(bytes.as_slice(), kept);
        let mut other = kept.to_vec();
        other[0] = 2;
        assert_eq!(decode::<CourierResponse>(&Payload::from(other)).unwrap_err().kind, ErrorKind::Unsupported);
        for bad in [vec![], kept[..5].to_vec(), [kept.as_slice(), &[0]].concat()] {
            assert_eq!(decode::<CourierResponse>(&Payload::from(bad)).unwrap_err().kind, ErrorKind::InvalidInput);
        }
    }

    #[test]
    fn version_is_1_and_further_bytes_are_refused() {
        assert_eq!(encode(&300_u32).unwrap().as_slice(), [1, 0xac, 0x02]);
        assert_eq!(decode::<u32>(&Payload::from(vec![1, 0xac, 0x02, 7])).unwrap_err().kind, ErrorKind::InvalidInput);
    }
}
