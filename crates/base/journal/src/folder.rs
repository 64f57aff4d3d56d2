//! What a journal says about the folder of its job. Nodes store the content outside of the journal.

use fleet_core::{Digest, JobId, NodeId};
use serde::{Deserialize, Serialize};
use serde_json::Value;

/// A job's folder after a step has changed it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct FolderState {
    /// Grows with each change.
    pub number: u64,
    /// The name of the folder on a robot: the id of the first job that has used it. So a retry finds its files at the same path.
    #[serde(with = "as_text")]
    pub name: JobId,
    /// The job that has stored the content.
    #[serde(with = "as_text")]
    pub job: JobId,
    /// The robot that ran the step.
    #[serde(with = "as_text")]
    pub node: NodeId,
    /// Its name, for messages.
    pub node_name: String,
    /// The size of all files.
    pub bytes: u64,
    /// Where another robot can get them.
    pub copy: FolderCopy,
}

impl FolderState {
    /// The `copyId` in the event of a file trigger, whose robot has stored the file as this `layer` of `job`.
    pub fn copy_id(job: JobId, layer: Digest) -> String {
        format!("{job}/{layer}")
    }

    /// The first state of the folder of the job `name`, if its `input` is such an event. No record of the journal has it.
    pub fn of_trigger(name: &str, input: &Value) -> Option<Self> {
        let data = input.as_array()?.first()?.get("data")?;
        let (job, layer) = data.get("copyId")?.as_str()?.split_once('/')?;
        Some(Self {
            number: 0,
            name: name.parse().ok()?,
            job: job.parse().ok()?,
            node: NodeId::default(),
            node_name: String::new(),
            bytes: data.get("bytes")?.as_u64()?,
            copy: FolderCopy::Replicated(Digest::from_hex(layer)?.to_string()),
        })
    }

    /// Whether it is a result of [`Self::of_trigger`].
    pub fn is_of_trigger(&self) -> bool {
        self.number == 0
    }
}

/// Where the content of a folder is stored. A text is the SHA-256 of its latest layer, in hexadecimal.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum FolderCopy {
    /// A majority of the site's voters has it.
    Replicated(String),
    /// Only the robot has it, and passes it to the next one.
    Local(String),
    /// There is no copy, so the job can only continue on that robot.
    Missing,
}

impl FolderCopy {
    /// The SHA-256 of the latest layer, if there is a copy.
    pub fn layer(&self) -> Option<&str> {
        match self {
            Self::Replicated(layer) | Self::Local(layer) => Some(layer),
            Self::Missing => None,
        }
    }
}

/// People read journals, so an id has its usual form there.
mod as_text {
    use std::fmt::Display;
    use std::str::FromStr;

    use serde::{Deserialize, Deserializer, Serializer, de};

    pub(super) fn serialize<S: Serializer>(id: &impl Display, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_str(id)
    }

    pub(super) fn deserialize<'de, D: Deserializer<'de>, T: FromStr<Err: Display>>(text: D) -> Result<T, D::Error> {
        String::deserialize(text)?.parse().map_err(de::Error::custom)
    }
}
