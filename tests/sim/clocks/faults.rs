//! The faults of the world of clocks.

use std::time::Duration;

use super::ClockWorld;

const HOUR_MS: i64 = 3_600_000;
const DAY_MS: i64 = 24 * HOUR_MS;
/// The errors of wall clocks. Several machines often have the same one, as with a wrong time server.
const ERRORS_MS: [i64; 8] =
    [365 * DAY_MS, 365 * DAY_MS, 35 * DAY_MS, 2 * DAY_MS, HOUR_MS, -HOUR_MS, -3 * DAY_MS, -365 * DAY_MS];
/// The lengths of power-offs, in minutes.
const POWER_OFFS: [u64; 6] = [1, 10, 12 * 60, 3 * 24 * 60, 35 * 24 * 60, 200 * 24 * 60];

impl ClockWorld {
    /// Perhaps causes or ends a fault.
    pub(super) fn strike(&mut self) {
        let index = self.random.below(self.machines.len());
        match self.random.below(100) {
            0..=2 => {
                let error_ms = self.draw_error();
                self.set_clock(index, error_ms);
            }
            3 => {
                let error_ms = self.draw_error();
                (0..self.machines.len()).for_each(|index| self.set_clock(index, error_ms));
            }
            4..=9 => self.set_clock(index, 0),
            10..=13 => (0..self.machines.len()).for_each(|index| self.set_clock(index, 0)),
            14..=15 => {
                let minutes = *self.random.pick(&[1, 3, 20]).expect("there are some");
                self.say(&format!("machine {index} stalls for {minutes} minutes"));
                self.machines[index].stalled_until = self.real.saturating_add(Duration::from_secs(60 * minutes));
            }
            16..=17 => self.power_off(index),
            18..=20 => self.cut_power(),
            21..=45 => self.power_on(index),
            _ => {}
        }
    }

    /// Ends all faults.
    pub(super) fn heal(&mut self) {
        self.say("the faults are over");
        for index in 0..self.machines.len() {
            self.set_clock(index, 0);
            self.machines[index].stalled_until = self.real;
            if self.machines[index].keeper.is_none() {
                self.start(index);
            }
        }
    }

    fn draw_error(&mut self) -> i64 {
        let at_1970 = -i64::try_from(self.real.0).expect("it fits");
        if self.random.chance(20) { at_1970 } else { *self.random.pick(&ERRORS_MS).expect("there are some") }
    }

    fn set_clock(&mut self, index: usize, ahead_ms: i64) {
        if std::mem::replace(&mut self.machines[index].wall_ahead_ms, ahead_ms) != ahead_ms {
            self.say(&format!("the clock of machine {index} is {ahead_ms} ms ahead"));
        }
    }

    fn power_off(&mut self, index: usize) {
        self.say(&format!("machine {index} is off"));
        self.machines[index].keeper = None;
        self.machines[index].stalled_until = self.real;
        self.leader = self.leader.filter(|leader| *leader != index);
    }

    /// Starts a machine that is off. Its battery may have failed meanwhile.
    fn power_on(&mut self, index: usize) {
        if self.machines[index].keeper.is_some() {
            return;
        }
        if self.random.chance(35) {
            let error_ms = self.draw_error();
            self.set_clock(index, error_ms);
        }
        self.say(&format!("machine {index} starts"));
        self.start(index);
    }

    /// All machines are off for a while.
    fn cut_power(&mut self) {
        (0..self.machines.len()).for_each(|index| self.power_off(index));
        let minutes = *self.random.pick(&POWER_OFFS).expect("there are some");
        self.real = self.real.saturating_add(Duration::from_secs(60 * minutes));
        (0..self.machines.len()).for_each(|index| self.power_on(index));
    }
}
