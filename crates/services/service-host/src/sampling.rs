//! Measures the processor time and the memory of replicas, from their trees of processes.

use std::collections::BTreeMap;
use std::time::Instant;

use fleet_service_spec::ReplicaId;
use fleet_service_spec::host::Sample;

use crate::platform::{self, Process};

/// The previous reading of each replica: its root, its processor time in milliseconds, and when it was taken.
#[derive(Default)]
pub(crate) struct Sampler(BTreeMap<ReplicaId, (i32, u64, Instant)>);

impl Sampler {
    /// The samples of the replicas with these `roots`. A replica has none until its second reading. Blocks.
    pub(crate) fn sample(&mut self, roots: &BTreeMap<ReplicaId, i32>) -> BTreeMap<ReplicaId, Sample> {
        let (all, now) = (platform::processes(), Instant::now());
        let mut children: BTreeMap<i32, Vec<&Process>> = BTreeMap::new();
        all.iter().for_each(|process| children.entry(process.parent).or_default().push(process));
        let (before, mut samples) = (std::mem::take(&mut self.0), BTreeMap::new());
        for (replica, root) in roots {
            let mut left: Vec<&Process> = all.iter().filter(|process| process.id == *root).collect();
            let (mut busy_ms, mut memory_kib) = (0, 0);
            while let Some(process) = left.pop() {
                busy_ms += process.busy_ms;
                memory_kib += platform::proportional_kib(process.id).unwrap_or(process.resident_kib);
                left.extend(children.remove(&process.id).unwrap_or_default());
            }
            if let Some((_, earlier_ms, at)) = before.get(replica).filter(|(same, ..)| same == root) {
                let elapsed_ms = now.duration_since(*at).as_millis().max(1) as u64;
                let millicores = busy_ms.saturating_sub(*earlier_ms) * 1_000 / elapsed_ms;
                samples.insert(*replica, Sample { millicores, memory_bytes: memory_kib * 1_024 });
            }
            self.0.insert(*replica, (*root, busy_ms, now));
        }
        samples
    }
}
