//! Merges the output of a service's replicas on all nodes by time. A cursor has the position in the log of each node.

use std::collections::BTreeMap;

use fleet_core::{Error, NodeId};
use fleet_protocol::pb::v1;
use fleet_service_host::logs::{Begin, Part};
use fleet_service_spec::ServiceName;
use fleet_site_access::nodes;

use crate::ServicesContext;
use crate::commands::{find, invalid};
use crate::questions::Question;

/// Most lines of a tail.
const TAIL_MAX: u32 = 10_000;
/// Most bytes of text in one response.
const TEXT_BYTES_MAX: usize = 1 << 20;
/// The size of a line in a response without its text, bytes.
const LINE_BYTES: usize = 100;

type Cursor = BTreeMap<NodeId, u64>;

fn parse(text: &str) -> Option<Cursor> {
    let entry = |entry: &str| entry.split_once('=').and_then(|(node, at)| Some((node.parse().ok()?, at.parse().ok()?)));
    text.strip_prefix("at")?.split(',').skip(1).map(entry).collect()
}

fn written(cursor: &Cursor) -> String {
    cursor.iter().fold("at".to_owned(), |text, (node, at)| format!("{text},{node}={at}"))
}

/// The node and the index of the lines of `parts` that are certainly the next ones, in order. A part that has more may be followed
/// by lines that come before the rest of another part.
fn merged(parts: &[(NodeId, Part)]) -> Vec<(usize, usize)> {
    let (mut taken, mut order, mut bytes) = (vec![0; parts.len()], Vec::new(), 0);
    loop {
        let heads =
            parts.iter().enumerate().filter_map(|(index, (_, part))| Some((part.lines.get(taken[index])?.1.at, index)));
        let Some((_, index)) = heads.min() else { return order };
        let part = &parts[index].1;
        order.push((index, taken[index]));
        bytes += LINE_BYTES + part.lines[taken[index]].1.text.len();
        taken[index] += 1;
        if bytes >= TEXT_BYTES_MAX || part.has_more && taken[index] == part.lines.len() {
            return order;
        }
    }
}

impl ServicesContext {
    pub(crate) async fn output(&self, asked: v1::GetServiceLogsRequest) -> Result<v1::GetServiceLogsResponse, Error> {
        let name = find(&self.local.read()?.state, &asked.service, &asked.within)?.name.clone();
        let (records, mut response) = (self.site.nodes()?, v1::GetServiceLogsResponse::default());
        let mut cursor = match (asked.after.as_str(), asked.tail) {
            ("", Some(count @ 0..=TAIL_MAX)) => self.tail(&name, count).await?,
            ("", Some(_)) => return Err(invalid(format!("a tail has at most {TAIL_MAX} lines"))),
            ("", None) => Cursor::new(),
            (after, _) => parse(after).ok_or_else(|| invalid("`after` is not the `next` of a response"))?,
        };
        let read = |node: NodeId| {
            let begin = Begin::At(cursor.get(&node).copied().unwrap_or(0));
            let name = &name;
            async move { (node, self.part(node, name, begin).await) }
        };
        let mut parts = Vec::new();
        for (node, part) in nodes::each(records.iter().map(|record| record.id).collect(), read).await {
            let place = nodes::name_of(&records, node);
            match part {
                Ok(part) => {
                    let has_gap = part.has_gap && cursor.contains_key(&node);
                    response
                        .missing
                        .extend(has_gap.then(|| format!("node {place}: some lines are deleted or damaged")));
                    parts.push((node, part));
                }
                Err(error) => response.missing.push(format!("node {place}: {}", error.message)),
            }
        }
        let mut taken = vec![0; parts.len()];
        for (index, number) in merged(&parts) {
            let (node, line) = (parts[index].0, &parts[index].1.lines[number].1);
            taken[index] += 1;
            response.lines.push(v1::ServiceLogLine {
                at_ms: line.at.0,
                replica: line.replica.name(&name),
                node: nodes::name_of(&records, node),
                stream: line.stream.clone(),
                text: line.text.clone(),
            });
        }
        for ((node, part), taken) in parts.iter().zip(taken) {
            cursor.insert(*node, part.lines.get(taken).map_or(part.next, |(position, _)| *position));
            response.has_more |= part.has_more || taken < part.lines.len();
        }
        Ok(v1::GetServiceLogsResponse { next: written(&cursor), ..response })
    }

    async fn part(&self, node: NodeId, service: &ServiceName, begin: Begin) -> Result<Part, Error> {
        if node != self.site.group().node() && !self.areas.is_alive(node) {
            return Err(Error::new(fleet_core::ErrorKind::Unavailable, "it is down"));
        }
        self.ask(node, &Question::Output(service.clone(), begin)).await
    }

    /// The cursor before the last `count` lines of all nodes together.
    async fn tail(&self, service: &ServiceName, count: u32) -> Result<Cursor, Error> {
        let read = |node: NodeId| async move {
            let (mut places, mut begin) = (Vec::new(), Begin::Last(count));
            loop {
                // The request that follows reports a node that fails.
                let part = self.part(node, service, begin).await.ok()?;
                places.extend(part.lines.iter().map(|(position, line)| (line.at, node, *position)));
                if !part.has_more || places.len() >= count as usize {
                    return Some(((node, part.next), places));
                }
                begin = Begin::At(part.next);
            }
        };
        let all = nodes::each(self.site.nodes()?.into_iter().map(|record| record.id).collect(), read).await;
        let (mut cursor, places): (Cursor, Vec<Vec<_>>) = all.into_iter().flatten().unzip();
        let mut places = places.concat();
        places.sort_unstable();
        for (_, node, position) in places.into_iter().rev().take(count as usize) {
            cursor.entry(node).and_modify(|first| *first = position.min(*first));
        }
        Ok(cursor)
    }
}

#[cfg(test)]
mod tests {
    use fleet_core::Timestamp;
    use fleet_service_spec::ReplicaId;
    use fleet_service_spec::host::LogLine;

    use super::*;

    #[test]
    fn merge_stops_where_a_node_has_more() {
        let part = |times: &[u64], has_more| {
            let line = |at: &u64| {
                (0, LogLine { at: Timestamp(*at), replica: ReplicaId(1), stream: String::new(), text: String::new() })
            };
            (NodeId::generate(), Part { lines: times.iter().map(line).collect(), has_more, ..Part::default() })
        };
        assert_eq!(merged(&[part(&[1, 4, 9], false), part(&[2, 3], true)]), [(0, 0), (1, 0), (1, 1)]);
        assert_eq!(merged(&[part(&[4], false), part(&[2], false), part(&[], false)]), [(1, 0), (0, 0)]);
    }

    #[test]
    fn cursor_is_read_as_it_was_written() {
        for cursor in [Cursor::new(), Cursor::from([(NodeId::generate(), 7), (NodeId::generate(), 0)])] {
            assert_eq!(parse(&written(&cursor)), Some(cursor));
        }
        assert_eq!(parse("7"), None);
    }
}
