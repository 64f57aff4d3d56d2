//! Queries about [trees of jobs](crate::jobs::record::tree).

use fleet_core::JobId;
use fleet_store::{Error, StateRead};

use super::children;
use super::tables::{CHAIN_LINKS, TREE_MEMBERS, TREES};
use crate::jobs::record::tree::{Tree, TreeMember};

/// The tree of `root`. It is empty if no job below the root is unfinished.
pub fn tree(state: &impl StateRead, root: JobId) -> Result<Tree, Error> {
    Ok(state.get(&TREES, &root)?.unwrap_or_default().0)
}

/// The row of `job` in its tree. A root has none, nor has a child job from before command version 20.
pub fn member(state: &impl StateRead, job: JobId) -> Result<Option<TreeMember>, Error> {
    Ok(state.get(&TREE_MEMBERS, &job)?.map(|member| member.0))
}

/// The id of the tree that `job` belongs to, or whose root it is.
pub fn root(state: &impl StateRead, job: JobId) -> Result<JobId, Error> {
    if let Some(member) = member(state, job)? {
        return Ok(member.root());
    }

    let mut top = job;
    for _ in 0..children::depth(state, job)? {
        let Some(parent) = children::parent(state, top)? else { break };
        top = parent.job;
    }
    Ok(state.get(&CHAIN_LINKS, &top)?.map_or(top, |link| link.chain))
}
