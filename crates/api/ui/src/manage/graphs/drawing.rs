//! Draws nodes and edges as SVG. Pure.
//!
//! Each pair of nodes wants a distance that grows with the edges between them, but more slowly, so that long chains bend. And the layout moves every node to the best
//! place for the others again and again. It begins on a circle, so the same graph always gives the same picture.

use std::collections::BTreeMap;
use std::f64::consts::TAU;

use fleet_contracts::graph::Edge;
use fleet_operations::views::graph::GraphSample;
use maud::{Markup, html};

use crate::address::Address;
use crate::parts::text;

/// The length of an edge and the radius of a node, pixels.
const LENGTH: f64 = 120.0;
const RADIUS: f64 = 9.0;
const MARGIN: f64 = 70.0;
const ROUNDS: usize = 100;
/// With more edges than this, their labels would cover each other.
const LABELED_MAX: usize = 30;
/// Most nodes, with those that only edges name.
const NODES_MAX: usize = 100;

type Point = (f64, f64);

/// The places of `count` nodes with `links` between them.
fn layout(count: usize, links: &[(usize, usize)]) -> Vec<Point> {
    let mut hops = vec![vec![f64::INFINITY; count]; count];
    for &(from, to) in links {
        (hops[from][to], hops[to][from]) = (1.0, 1.0);
    }
    for (via, from, to) in
        (0..count).flat_map(|via| (0..count).flat_map(move |from| (0..count).map(move |to| (via, from, to))))
    {
        hops[from][to] = hops[from][to].min(hops[from][via] + hops[via][to]);
    }
    // Crowded graphs need longer edges, and parts without a connection keep a fixed distance.
    let (length, apart) = (LENGTH * (count as f64 / 20.0).sqrt().max(1.0), 2.0_f64.max((count as f64).sqrt() / 2.0));
    let start = |index: usize| (TAU * index as f64 / count as f64).sin_cos();
    let mut places: Vec<Point> = (0..count).map(start).map(|(y, x)| (2.0 * length * x, length * y)).collect();
    for node in (0..count).cycle().take(if count > 1 { ROUNDS * count } else { 0 }) {
        let (mut sum, mut weights) = ((0.0, 0.0), 0.0);
        for (other, place) in places.iter().enumerate().filter(|(other, _)| *other != node) {
            let wanted = length * if hops[node][other].is_finite() { hops[node][other].powf(0.6) } else { apart };
            let (dx, dy) = (places[node].0 - place.0, places[node].1 - place.1);
            let (scale, weight) = (wanted / dx.hypot(dy).max(0.01), wanted.powi(-2));
            sum = (sum.0 + weight * (place.0 + scale * dx), sum.1 + weight * (place.1 + scale * dy));
            weights += weight;
        }
        places[node] = (sum.0 / weights, sum.1 / weights);
    }
    places
}

/// The path of the edge number `twin` between two places, and the place of its label.
fn curve(from: Point, to: Point, twin: usize) -> (String, Point) {
    let (dx, dy) = (to.0 - from.0, to.1 - from.1);
    let distance = dx.hypot(dy);
    if distance < 1.0 {
        let size = 40.0 + 16.0 * twin as f64;
        let (x, y, up) = (from.0 - 5.0, from.1 - RADIUS, -size);
        let path = format!("M{x:.0},{y:.0} c{up:.0},{up:.0} {size:.0},{up:.0} 10,0");
        return (path, (from.0, from.1 - size));
    }
    let (unit, bend) = ((dx / distance, dy / distance), 28.0 * twin as f64);
    let middle = |bend: f64| ((from.0 + to.0) / 2.0 - unit.1 * bend, (from.1 + to.1) / 2.0 + unit.0 * bend);
    let (control, end) = (middle(bend), (to.0 - unit.0 * (RADIUS + 2.0), to.1 - unit.1 * (RADIUS + 2.0)));
    (
        format!("M{:.0},{:.0} Q{:.0},{:.0} {:.0},{:.0}", from.0, from.1, control.0, control.1, end.0, end.1),
        // The labels of edges between the same nodes are in different lines.
        (middle(bend / 2.0).0, middle(bend / 2.0).1 + (bend / 2.0).copysign(unit.0)),
    )
}

/// The picture of `sample`. `center` is marked, and `link` gives the address of a node.
pub(super) fn draw(sample: &GraphSample, center: &str, link: impl Fn(&str) -> Address) -> Markup {
    let mut ids: Vec<&str> = sample.nodes.iter().map(|node| node.node_id.as_str()).collect();
    for end in sample.edges.iter().flat_map(|edge| [edge.from.as_str(), &edge.to]) {
        if !ids.contains(&end) && ids.len() < NODES_MAX {
            ids.push(end);
        }
    }
    let index = |id: &str| ids.iter().position(|known| *known == id);
    let (edges, links): (Vec<&Edge>, Vec<_>) =
        sample.edges.iter().filter_map(|edge| Some((edge, (index(&edge.from)?, index(&edge.to)?)))).unzip();
    let places = layout(ids.len(), &links);
    let span = |of: fn(&Point) -> f64| {
        places.iter().map(of).fold((f64::MAX, f64::MIN), |(low, high), one| (low.min(one), high.max(one)))
    };
    let ((left, right), (top, bottom)) = (span(|place| place.0), span(|place| place.1));
    let (width, height) = (right - left + 2.0 * MARGIN, bottom - top + 2.0 * MARGIN);
    let mut twins = BTreeMap::new();
    let curves = links.iter().map(|&(from, to)| {
        let twin: &mut usize = twins.entry((from.min(to), from.max(to))).or_default();
        *twin += 1;
        curve(places[from], places[to], *twin - 1)
    });
    let curves: Vec<_> = curves.collect();
    let whole = |number: f64| format!("{number:.0}");
    html! {
        svg.network viewBox=(format!("{:.0} {:.0} {width:.0} {height:.0}", left - MARGIN, top - MARGIN)) width=(whole(width)) role="group" aria-label="Nodes and edges" {
            defs { marker #tip viewBox="0 0 8 8" refX="8" refY="4" markerWidth="7" markerHeight="7" orient="auto" { path d="M0,0 L8,4 L0,8 z" {} } }
            @for (edge, (path, label)) in edges.iter().zip(&curves) {
                path.link d=(path) marker-end="url(#tip)" { title { (edge.edge_id) ": " (edge.from) " to " (edge.to) } }
                @if let Some(name) = edge.label.as_ref().filter(|_| edges.len() <= LABELED_MAX) {
                    text.label x=(whole(label.0)) y=(whole(label.1)) { (text::short(name, 16)) }
                }
            }
            @for (number, (id, place)) in ids.iter().zip(&places).enumerate() {
                @let node = sample.nodes.get(number);
                a.absent[node.is_none()] href=(link(id)) aria-current=[(*id == center).then_some("true")] {
                    title { (id) @match node { Some(node) => { @for label in &node.labels { " :" (label) } } None => " does not exist" } }
                    circle cx=(whole(place.0)) cy=(whole(place.1)) r=(whole(RADIUS)) {}
                    text x=(whole(place.0)) y=(whole(place.1 + RADIUS + 15.0)) { (text::short(id, 18)) }
                }
            }
        }
    }
}
