//! Draws nodes and edges as SVG. Pure.
//!
//! Each pair of nodes wants a distance that grows with the edges between them, but more slowly, so that long chains bend. And the layout moves every node to the best
//! place for the others again and again. It begins on a circle, so the same graph always gives the same picture.

use std::collections::BTreeMap;
use std::f64::consts::TAU;

use fleet_contracts::graph::Edge;
use fleet_operations::graphs::views::GraphSample;
use maud::{Html, html};

use crate::address::Address;
use crate::parts::text;

/// The length of an edge and the radius of a node, pixels.
const LENGTH: f64 = 120.0;
const RADIUS: f64 = 9.0;
const MARGIN: f64 = 70.0;
/// A narrower picture is stretched towards this width, because labels need more room across than down.
const WIDTH: f64 = 1_100.0;
const STRETCH_MAX: f64 = 3.5;
/// The room for one letter of a label.
const LETTER: Point = (7.5, 15.0);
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

    let (left, right) = span(places.iter().map(|place| place.0));
    let stretch = ((WIDTH - 2.0 * MARGIN) / (right - left).max(1.0)).clamp(1.0, STRETCH_MAX);
    places.into_iter().map(|(x, y)| (x * stretch, y)).collect()
}

/// The lowest and the highest of `values`.
fn span(values: impl Iterator<Item = f64>) -> (f64, f64) {
    values.fold((f64::MAX, f64::MIN), |(low, high), one| (low.min(one), high.max(one)))
}

/// The texts and circles that are placed, each with the middle of its baseline and its number of letters.
struct Occupied(Vec<(Point, usize)>);

impl Occupied {
    fn by_nodes(ids: &[&str], places: &[Point]) -> Self {
        let parts =
            |(id, &(x, y)): (&&str, &Point)| [((x, y + 4.0), 3), ((x, y + RADIUS + 15.0), id.chars().count().min(19))];
        Self(ids.iter().zip(places).flat_map(parts).collect())
    }

    /// Takes a free place for `label` near the `middle` of the edge between `from` and `to`. Without one, only the tooltip has it.
    fn place(&mut self, label: &str, middle: Point, from: Point, to: Point) -> Option<Point> {
        let letters = label.chars().count();
        let is_free = |place: &Point| {
            self.0.iter().all(|(other, length)| {
                (place.0 - other.0).abs() * 2.0 >= LETTER.0 * (letters + length) as f64
                    || (place.1 - other.1).abs() > LETTER.1
            })
        };
        let along = |down: f64| {
            [0.0, 0.1, -0.1, 0.2, -0.2, 0.3, -0.3]
                .map(|part| (middle.0 + part * (to.0 - from.0), middle.1 + part * (to.1 - from.1) + down))
        };

        let place = [0.0, -8.0, 12.0, -18.0, 22.0].into_iter().flat_map(along).find(is_free)?;
        self.0.push((place, letters));
        Some(place)
    }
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
pub(super) fn draw(sample: &GraphSample, center: &str, link: impl Fn(&str) -> Address) -> Html {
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
    let (left, right) = span(places.iter().map(|place| place.0));
    let (top, bottom) = span(places.iter().map(|place| place.1));
    let (width, height) = (right - left + 2.0 * MARGIN, bottom - top + 2.0 * MARGIN);
    let mut twins = BTreeMap::new();
    let curves = links.iter().map(|&(from, to)| {
        let twin: &mut usize = twins.entry((from.min(to), from.max(to))).or_default();
        *twin += 1;
        curve(places[from], places[to], *twin - 1)
    });
    let curves: Vec<_> = curves.collect();
    let mut occupied = Occupied::by_nodes(&ids, &places);
    let labels = edges.iter().zip(&curves).zip(&links).filter_map(|((edge, (_, middle)), &(from, to))| {
        let label = text::short(edge.label.as_ref().filter(|_| edges.len() <= LABELED_MAX)?, 16);
        Some((occupied.place(&label, *middle, places[from], places[to])?, label))
    });
    let whole = |number: f64| format!("{number:.0}");
    html! {
        svg.network viewBox=(format!("{:.0} {:.0} {width:.0} {height:.0}", left - MARGIN, top - MARGIN)) width=(whole(width)) role="group" aria-label="Nodes and edges" {
            defs { marker #tip viewBox="0 0 8 8" refX="8" refY="4" markerWidth="7" markerHeight="7" orient="auto" { path d="M0,0 L8,4 L0,8 z" {} } }
            @for (edge, (path, _)) in edges.iter().zip(&curves) {
                path.link d=(path) marker-end="url(#tip)" { title { (edge.edge_id) ": " (edge.from) " to " (edge.to) @if let Some(label) = &edge.label { ", " (label) } } }
            }
            @for ((x, y), label) in labels { text.label x=(whole(x)) y=(whole(y)) { (label) } }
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
