//! Finds the few nodes, sites or checks that matter among hundreds.
//!
//! The order in JSON never changes, because programs may rely on it. Only long lists for people begin with the problems.

use schemars::JsonSchema;
use serde::Deserialize;

use crate::input::Text;

/// An item of such a list.
pub trait Listed {
    /// The longest list that people survey in its usual order.
    const SURVEYED_MAX: usize;

    /// Whether it needs attention.
    fn has_problem(&self) -> bool;
    /// The texts in which a search looks.
    fn texts(&self) -> Vec<&str>;
}

#[derive(Debug, Default, Deserialize, JsonSchema)]
#[serde(default)]
pub struct Shortlist {
    /// Only items with this text, in any letter case, in their name, state, role, node, tags, platform or version.
    pub search: Text,
    /// Only items that need attention.
    pub problems: bool,
}

impl Shortlist {
    /// Removes the other `items`.
    pub(crate) fn apply(&self, items: &mut Vec<impl Listed>) {
        items.retain(|item| self.finds(item) && (!self.problems || item.has_problem()));
    }

    /// Whether the search finds `item`.
    pub(crate) fn finds(&self, item: &impl Listed) -> bool {
        let search = self.search.0.to_lowercase();
        item.texts().iter().any(|text| text.to_lowercase().contains(&search))
    }
}

/// `items` in their order for people.
pub fn problems_first<'a, Item: Listed>(items: impl IntoIterator<Item = &'a Item>) -> Vec<&'a Item> {
    let mut items = Vec::from_iter(items);
    if items.len() > Item::SURVEYED_MAX {
        items.sort_by_key(|item| !item.has_problem());
    }
    items
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::members::nodes::views::{Node, NodeState};
    use crate::members::sites::views::{Site, SiteState};

    /// Nodes of which the last one is down, and every second one has a tag.
    fn nodes(count: usize) -> Vec<Node> {
        let node = |number| Node {
            name: format!("desk-{number}"),
            state: if number == count { NodeState::Down } else { NodeState::Alive },
            tags: Vec::from_iter((number % 2 == 0).then(|| "Büro".to_owned())),
            leader: number == 3,
            ..Node::default()
        };
        (1..=count).map(node).collect()
    }

    #[test]
    fn item_must_meet_both_conditions() {
        let found = |search: &str, problems| {
            let mut nodes = nodes(4);
            Shortlist { search: Text(search.to_owned()), problems }.apply(&mut nodes);
            nodes.into_iter().map(|node| node.name).collect::<Vec<_>>()
        };
        assert_eq!(found("", false).len(), 4);
        assert_eq!(found("BÜRO", false), ["desk-2", "desk-4"]);
        assert_eq!(found("leader", false), ["desk-3"]);
        assert_eq!(found("", true), ["desk-4"]);
        assert!(found("desk-2", true).is_empty());
    }

    #[test]
    fn only_a_long_list_begins_with_its_problems() {
        let first = |count| problems_first(&nodes(count))[0].name.clone();
        assert_eq!([first(20), first(21)], ["desk-1", "desk-21"]);
    }

    #[test]
    fn full_disk_is_a_problem_of_a_connected_site() {
        for disk_full in [false, true] {
            assert_eq!(Site { state: SiteState::Alive, disk_full, ..Site::default() }.has_problem(), disk_full);
        }
    }
}
