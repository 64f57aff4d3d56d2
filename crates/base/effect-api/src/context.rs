//! The context in which an effect runs.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use fleet_core::{JobId, Timestamp};
use fleet_journal::event::EffectPath;
use fleet_journal::kept::EffectKey;
use fleet_semantics::Semantics;
use tokio::sync::watch;

use crate::{Grace, Lease};

/// The context of one run of an effect.
#[derive(Clone, Debug)]
pub struct EffectContext {
    /// The job of the effect.
    pub job: JobId,
    /// Name of the node that runs it.
    pub node_name: Arc<str>,
    /// The interpreter version to which the job is pinned.
    pub interpreter: u32,
    /// Position of the effect in the job.
    pub path: EffectPath,
    /// Number of its runs in earlier attempts of the job whose outcome is known. After each of them the keys change.
    pub earlier_runs: u32,
    /// The source of its keys, if it is not its own job and path: the effect goes on with one of an ended job.
    pub inherited: Option<Box<EffectKey>>,
    /// Wall time by which the effect must have ended. After it, the outcome is a `timeout` error.
    pub deadline: Option<Timestamp>,
    /// Becomes true when the effect is cancelled. If the sender is dropped, the effect cannot be cancelled any more.
    pub cancelled: watch::Receiver<bool>,
    /// Begins when a job with a cleanup is cancelled.
    pub grace: Grace,
    /// Bounds the run.
    pub lease: Lease,
    /// Where it finds its files. Without one, it has the working directory and the rights of this process.
    pub workplace: Option<Arc<Workplace>>,
}

const UPLOADS_EXTENSION: &str = "uploads";
const CACHE_EXTENSION: &str = "cache";

/// The folder of a job on its robot, and the facts that decide which other folders it may use.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Workplace {
    /// The absolute path of the folder. Its parent has the folders of all jobs of the namespace.
    pub folder: PathBuf,
    /// The namespace of the job.
    pub namespace: String,
    /// Who has written its workflow.
    pub author: WorkflowAuthor,
}

/// The author of a job's workflow, as far as that decides about its folders.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum WorkflowAuthor {
    /// Somebody without a scope. The job may also use the folders that name no namespace.
    Unscoped,
    /// A team that may deploy to the namespace.
    Team,
    /// Somebody who may not deploy there, and could have written any namespace into the file. The job gets nothing of it.
    Guest {
        /// Random for each execution, so that no other one shares its processes.
        visit: u128,
    },
}

impl Workplace {
    /// The folder for the copies of uploads. They exist only during a call, so they are no part of the job's folder.
    pub fn uploads(&self) -> PathBuf {
        self.folder.with_extension(UPLOADS_EXTENSION)
    }

    /// The folders beside the job's `folder` that are deleted with it: that of its uploads, and the cache of a guest.
    pub fn companions_of(folder: &Path) -> [PathBuf; 2] {
        [UPLOADS_EXTENSION, CACHE_EXTENSION].map(|extension| folder.with_extension(extension))
    }

    /// The folder that a process with its code may change. That serves several jobs, unless it is a guest's.
    pub fn folder_for_code(&self) -> &Path {
        let is_guest = matches!(self.author, WorkflowAuthor::Guest { .. });
        self.folder.parent().filter(|_| !is_guest).unwrap_or(&self.folder)
    }

    /// The folder with the libraries of its code. No other namespace, and no guest, can change what it runs.
    pub fn cache(&self) -> PathBuf {
        self.folder_for_code().with_added_extension(CACHE_EXTENSION)
    }
}

impl EffectContext {
    /// The value for the header `Idempotency-Key`: a UUID (version 8) derived like the effect's key. Many servers compare
    /// only 36 characters, and the effect's key begins with the job.
    pub fn idempotency_key(&self) -> String {
        let interpreter = self.inherited.as_ref().map_or(self.interpreter, |key| key.interpreter);
        if !Semantics::of(interpreter).uuid_keys {
            return self.key();
        }
        self.child_job().to_string()
    }

    /// The id of the child job or approval that the effect starts.
    pub fn child_job(&self) -> JobId {
        match self.key_parts() {
            (job, path, 0) => JobId::of_child(job, path),
            // Effect paths have no `#`, so no other effect has this one.
            (job, path, runs) => JobId::of_child(job, &format!("{path}#{runs}")),
        }
    }

    /// The effect's key: `jobId/effect path`, in ASCII that is valid in a header. It is the same for every run until the
    /// outcome of one is known; the next run has the key `jobId/effect path#1`.
    pub fn key(&self) -> String {
        let (job, path, earlier_runs) = self.key_parts();
        let mut key = format!("{job}/");
        for byte in path.strip_prefix('/').unwrap_or(path).bytes() {
            match byte {
                b'!'..=b'~' => key.push(char::from(byte)),
                _ => key.push_str(&format!("%{byte:02X}")),
            }
        }
        if earlier_runs > 0 {
            key.push_str(&format!("#{earlier_runs}"));
        }
        key
    }

    /// The job, the path and the number of earlier runs from which the keys are derived.
    fn key_parts(&self) -> (JobId, &str, u32) {
        match &self.inherited {
            // Only tests of the interpreter have jobs whose id is other text.
            Some(key) => (key.job.parse().unwrap_or(self.job), &key.path.0, key.earlier_runs),
            None => (self.job, &self.path.0, self.earlier_runs),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn key_is_valid_in_a_header_and_encodes_nothing_twice() {
        let (_sender, cancelled) = watch::channel(false);
        let context = EffectContext {
            job: JobId::from_bytes([7; 16]),
            node_name: "a".into(),
            interpreter: 5,
            path: EffectPath("/do/0/get%20it/é #1".to_owned()),
            earlier_runs: 0,
            inherited: None,
            grace: Grace::NEVER,
            cancelled,
            deadline: None,
            lease: Lease::unlimited(),
            workplace: None,
        };
        assert_eq!(context.key(), format!("{}/do/0/get%20it/%C3%A9%20#1", context.job));
        assert_eq!(context.idempotency_key(), context.key(), "jobs of an older version keep their key");
    }

    #[test]
    fn idempotency_keys_differ_in_their_first_36_characters() {
        let context = |path: &str| EffectContext {
            job: JobId::from_bytes([7; 16]),
            node_name: "a".into(),
            interpreter: 6,
            path: EffectPath(path.to_owned()),
            earlier_runs: 0,
            inherited: None,
            grace: Grace::NEVER,
            cancelled: watch::channel(false).1,
            deadline: None,
            lease: Lease::unlimited(),
            workplace: None,
        };
        let keys = ["do/0/pay", "do/1/pay"].map(|path| context(path).idempotency_key());
        // Released: another value would repeat a payment.
        assert_eq!(keys, ["327b0bc5-5edf-87fb-9367-351409943431", "4fd8fbae-c89a-81b1-8b64-d53bf2d853b9"]);
        let next = EffectContext { earlier_runs: 1, ..context("do/0/pay") };
        assert_eq!(next.key(), format!("{}/do/0/pay#1", next.job));
        assert!(!keys.contains(&next.idempotency_key()), "the server would repeat its last response");
        assert_eq!(next.idempotency_key(), next.child_job().to_string());
    }
}
