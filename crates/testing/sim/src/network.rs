//! A network that loses, repeats, reorders and delays messages. Each direction between two machines can be cut
//! separately.

use std::collections::BTreeSet;

use crate::Random;

/// Probabilities and delays of messages.
#[derive(Clone, Copy, Debug, Default)]
pub struct NetworkConditions {
    /// Lost messages, percent.
    pub loss_percent: usize,
    /// Duplicated messages, percent.
    pub repeat_percent: usize,
    /// Messages delayed by up to `slow_us` instead of `fast_us`, percent. Random delays reorder messages.
    pub slow_percent: usize,
    /// Longest delay of a normal message, microseconds.
    pub fast_us: u64,
    /// Longest delay of a slow message, microseconds.
    pub slow_us: u64,
}

/// The network.
#[derive(Clone, Debug, Default)]
pub struct Network {
    /// Conditions of all connections that are not cut.
    pub conditions: NetworkConditions,
    cuts: BTreeSet<(usize, usize)>,
}

impl Network {
    /// A network without cuts.
    pub fn with_conditions(conditions: NetworkConditions) -> Self {
        Self { conditions, cuts: BTreeSet::new() }
    }

    /// Cuts the direction from `from` to `to`; the other direction stays open.
    pub fn cut(&mut self, from: usize, to: usize) {
        self.cuts.insert((from, to));
    }

    /// Removes all cuts.
    pub fn restore_all(&mut self) {
        self.cuts.clear();
    }

    /// Whether the direction from `from` to `to` is open.
    pub fn is_open(&self, from: usize, to: usize) -> bool {
        !self.cuts.contains(&(from, to))
    }

    /// The delays in microseconds after which a message from `from` reaches `to`: none if it is lost, two if it is
    /// duplicated. A message to the sender itself is fast and never lost.
    pub fn delays_us(&self, random: &mut Random, from: usize, to: usize) -> Vec<u64> {
        if from == to {
            return vec![1 + random.below(100) as u64];
        }
        if !self.is_open(from, to) || random.chance(self.conditions.loss_percent) {
            return Vec::new();
        }
        let copies = if random.chance(self.conditions.repeat_percent) { 2 } else { 1 };
        (0..copies).map(|_| self.delay_us(random)).collect()
    }

    fn delay_us(&self, random: &mut Random) -> u64 {
        let NetworkConditions { slow_percent, slow_us, fast_us, .. } = self.conditions;
        let longest_us = if random.chance(slow_percent) { slow_us } else { fast_us };
        1 + random.below(usize::try_from(longest_us).unwrap_or(usize::MAX)) as u64
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn cut_affects_one_direction() {
        let mut network = Network::with_conditions(NetworkConditions { fast_us: 10, ..NetworkConditions::default() });
        let mut random = Random::new(1);
        network.cut(0, 1);
        assert!(network.delays_us(&mut random, 0, 1).is_empty());
        assert_eq!(network.delays_us(&mut random, 1, 0).len(), 1);
        network.restore_all();
        assert_eq!(network.delays_us(&mut random, 0, 1).len(), 1);
    }

    #[test]
    fn loss_and_duplication_match_the_conditions() {
        let conditions =
            NetworkConditions { loss_percent: 30, repeat_percent: 50, fast_us: 10, ..NetworkConditions::default() };
        let network = Network::with_conditions(conditions);
        let mut random = Random::new(2);
        let mut counts = [0; 3];
        for _ in 0..1_000 {
            counts[network.delays_us(&mut random, 0, 1).len()] += 1;
        }
        assert!(counts.iter().all(|count| (250..450).contains(count)), "{counts:?}");
    }
}
