//! A node's supply of something that effects use up, such as memory or processes.
//!
//! An effect takes its part before it uses it, and waits if too little is left. One job gets at most half of the supply, so
//! the others do not wait behind it.

use std::collections::HashMap;
use std::sync::{Arc, Mutex, PoisonError, Weak};

use fleet_core::JobId;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};

/// The supply of a node.
#[derive(Debug)]
pub struct Budget {
    of_node: Arc<Semaphore>,
    of_jobs: Mutex<HashMap<JobId, Weak<Semaphore>>>,
    units_per_job: u32,
}

/// A part of a [`Budget`]. It returns there when its last clone is dropped. The default is empty.
#[derive(Clone, Debug, Default)]
pub struct Share(Vec<Arc<OwnedSemaphorePermit>>);

impl Budget {
    /// A supply of `units`.
    pub fn new(units: u32) -> Self {
        let of_node = Arc::new(Semaphore::new(units as usize));
        Self { of_node, of_jobs: Mutex::default(), units_per_job: units.div_ceil(2) }
    }

    /// The most that one job gets.
    pub fn units_per_job(&self) -> u32 {
        self.units_per_job
    }

    /// Waits until `job` can have `units`. That never happens if they exceed the half of a job.
    pub async fn take(&self, job: JobId, units: u32) -> Share {
        if units > self.units_per_job {
            return std::future::pending().await;
        }
        // Nothing closes the semaphores.
        let of_job = self.of_job(job).acquire_many_owned(units).await.ok();
        let of_node = Arc::clone(&self.of_node).acquire_many_owned(units).await.ok();
        Share(of_job.into_iter().chain(of_node).map(Arc::new).collect())
    }

    fn of_job(&self, job: JobId) -> Arc<Semaphore> {
        let mut of_jobs = self.of_jobs.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(known) = of_jobs.get(&job).and_then(Weak::upgrade) {
            return known;
        }

        let new = Arc::new(Semaphore::new(self.units_per_job as usize));
        of_jobs.retain(|_, other| other.strong_count() > 0);
        of_jobs.insert(job, Arc::downgrade(&new));
        new
    }
}

impl Share {
    /// Adds `more` to it.
    pub fn add(&mut self, more: Self) {
        self.0.extend(more.0);
    }

    /// Whether it has nothing.
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }
}

/// A share says nothing about the value that carries it.
impl PartialEq for Share {
    fn eq(&self, _: &Self) -> bool {
        true
    }
}

#[cfg(test)]
mod tests {
    use std::pin::pin;
    use std::task::{Context, Poll, Waker};

    use super::*;

    fn take_now(budget: &Budget, job: u8, units: u32) -> Option<Share> {
        match pin!(budget.take(JobId::from_bytes([job; 16]), units)).poll(&mut Context::from_waker(Waker::noop())) {
            Poll::Ready(share) => Some(share),
            Poll::Pending => None,
        }
    }

    #[test]
    fn job_gets_half_and_all_jobs_get_the_whole() {
        let budget = Budget::new(10);
        assert!(take_now(&budget, 1, 6).is_none());
        let first = take_now(&budget, 1, 5).unwrap();
        assert!(take_now(&budget, 1, 1).is_none());

        let _second = take_now(&budget, 2, 5).unwrap();
        let copy = first.clone();
        drop(first);
        assert!(take_now(&budget, 3, 1).is_none());
        drop(copy);
        assert!(take_now(&budget, 3, 5).is_some());
        assert!(take_now(&budget, 1, 5).is_some());
    }
}
