//! Computes an expression from the recent values of series.

use std::collections::{BTreeMap, BTreeSet};

use super::{Aggregation, Expression, Function, Grouping, Operator, Selector, Vector};
use crate::labels::Labels;
use crate::series::History;

pub(super) fn vector(expression: &Expression, history: &History) -> Vector {
    match expression {
        Expression::Number(number) => vec![(Labels::new(), *number)],
        Expression::Select(selector) => {
            let selected = history.current(&selector.metric).filter(|(labels, _)| selector.matches(labels));
            selected.map(|(labels, value)| (labels.clone(), value)).collect()
        }
        Expression::Growth { selector, range, is_per_second } => history
            .growth(&selector.metric, *range)
            .filter(|(labels, ..)| selector.matches(labels))
            .map(|(labels, growth, time)| {
                (labels.clone(), if *is_per_second { growth / time.as_secs_f64() } else { growth })
            })
            .collect(),
        Expression::Call(function, inner) => function.apply(inner, history),
        Expression::Aggregate(aggregation, grouping, inner) => {
            let mut groups = BTreeMap::<Labels, Vec<f64>>::new();
            for (labels, value) in vector(inner, history) {
                groups.entry(grouping.key(&labels)).or_default().push(value);
            }
            groups.into_iter().map(|(labels, values)| (labels, aggregation.apply(&values))).collect()
        }
        Expression::Binary(operator, pairing, sides) => match &**sides {
            [Expression::Number(number), right] => {
                map(vector(right, history), |value| operator.apply(*number, value, value))
            }
            [left, Expression::Number(number)] => {
                map(vector(left, history), |value| operator.apply(value, *number, value))
            }
            [left, right] => pair(*operator, pairing, vector(left, history), vector(right, history)),
        },
    }
}

fn map(series: Vector, apply: impl Fn(f64) -> Option<f64>) -> Vector {
    series.into_iter().filter_map(|(labels, value)| Some((labels, apply(value)?))).collect()
}

/// Applies `operator` to the series of both sides that have the same labels.
fn pair(operator: Operator, pairing: &Grouping, mut left: Vector, right: Vector) -> Vector {
    let by_key = |side: &Vector| -> BTreeMap<Labels, f64> {
        side.iter().map(|(labels, value)| (pairing.key(labels), *value)).collect()
    };
    if operator == Operator::Or {
        let known = by_key(&left);
        left.extend(right.into_iter().filter(|(labels, _)| !known.contains_key(&pairing.key(labels))));
        return left;
    }
    let partners = by_key(&right);
    let combine = |(labels, value): (Labels, f64)| {
        let key = pairing.key(&labels);
        match (operator, partners.get(&key)) {
            (Operator::And, Some(_)) | (Operator::Unless, None) => Some((labels, value)),
            (_, partner) => Some((key, operator.apply(value, *partner?, value)?)),
        }
    };
    left.into_iter().filter_map(combine).collect()
}

impl Selector {
    fn matches(&self, labels: &Labels) -> bool {
        self.matchers.iter().all(|matcher| matcher.matches(labels))
    }

    /// The labels that `=` requires. As in Prometheus, a further matcher for such a label removes it.
    fn exact_labels(&self) -> Labels {
        let (mut labels, mut seen) = (Labels::new(), BTreeSet::new());
        for matcher in &self.matchers {
            match matcher.exact_value() {
                Some(value) if seen.insert(matcher.label()) && !value.is_empty() => {
                    labels.insert(matcher.label().to_owned(), value.to_owned())
                }
                _ => labels.remove(matcher.label()),
            };
        }
        labels
    }
}

impl Grouping {
    fn key(&self, labels: &Labels) -> Labels {
        let mut key = labels.clone();
        key.retain(|name, _| match self {
            Self::Only(names) => names.contains(name),
            Self::Except(names) => !names.contains(name),
        });
        key
    }
}

impl Function {
    fn apply(self, argument: &Expression, history: &History) -> Vector {
        let series = vector(argument, history);
        match self {
            Self::Abs => map(series, |value| Some(value.abs())),
            Self::Absent => match argument {
                _ if !series.is_empty() => Vec::new(),
                Expression::Select(selector) => vec![(selector.exact_labels(), 1.0)],
                _ => vec![(Labels::new(), 1.0)],
            },
            Self::Vector => series,
        }
    }
}

impl Aggregation {
    fn apply(self, values: &[f64]) -> f64 {
        let (all, count) = (values.iter().copied(), values.len() as f64);
        match self {
            Self::Sum => all.sum(),
            Self::Avg => all.sum::<f64>() / count,
            Self::Min => all.fold(f64::NAN, f64::min),
            Self::Max => all.fold(f64::NAN, f64::max),
            Self::Count => count,
        }
    }
}

impl Operator {
    pub(super) fn combines_sets(self) -> bool {
        matches!(self, Self::Or | Self::And | Self::Unless)
    }

    pub(super) fn compares(self) -> bool {
        use Operator::{Equal, Greater, GreaterOrEqual, Less, LessOrEqual, NotEqual};
        matches!(self, Equal | NotEqual | Less | LessOrEqual | Greater | GreaterOrEqual)
    }

    /// The result of a computation. A comparison returns `kept` if it holds.
    pub(super) fn apply(self, left: f64, right: f64, kept: f64) -> Option<f64> {
        match self {
            Self::Add => Some(left + right),
            Self::Subtract => Some(left - right),
            Self::Multiply => Some(left * right),
            Self::Divide => Some(left / right),
            Self::Remainder => Some(left % right),
            Self::Equal => (left == right).then_some(kept),
            Self::NotEqual => (left != right).then_some(kept),
            Self::Less => (left < right).then_some(kept),
            Self::LessOrEqual => (left <= right).then_some(kept),
            Self::Greater => (left > right).then_some(kept),
            Self::GreaterOrEqual => (left >= right).then_some(kept),
            Self::Or | Self::And | Self::Unless => None,
        }
    }
}
