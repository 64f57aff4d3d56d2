//! The faults of a simulation: each seed selects some kinds of faults and their times.

use fleet_sim::Random;

/// A kind of fault.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Fault {
    /// A process is killed and restarted.
    Kill,
    /// The leader's process is killed and restarted before the others notice.
    KillLeaderShortly,
    /// A machine loses power.
    LosePower,
    /// The leader's process is killed and restarted some time later.
    KillLeader,
    /// All machines lose power.
    LosePowerEverywhere,
    /// All machines of a site lose power during slow writes.
    LosePowerInWrites,
    /// A robot's reports are delayed, and its machine loses power before they arrive.
    LosePowerReporting,
    /// A process is stopped and continues later.
    Pause,
    /// A machine is disconnected from all others.
    Isolate,
    /// A leader whose robot has jobs is disconnected for longer than the leases, while the others keep a majority.
    IsolateLeader,
    /// Messages from one machine to another are lost, in one direction.
    CutOneWay,
    /// The machines are split into two groups.
    Split,
    /// The sites are disconnected from each other.
    CutSites,
    /// Messages from one site to the other are lost; the other direction works.
    CutSitesOneWay,
    /// The links between the sites fail and recover repeatedly.
    FlapSites,
    /// Letters between the sites arrive late, out of order and repeatedly.
    DelayLetters,
    /// All links work again.
    RestoreWays,
    /// The rates of lost, repeated and late messages change.
    Weather,
    /// A disk is slow.
    StallDisk,
    /// A disk is full for a while.
    FillDisk,
    /// A bit flips on a disk, and its machine loses power.
    FlipBit,
    /// A machine loses its disk and returns as another node.
    Wipe,
    /// A wall clock is set to a wrong time.
    SetClockWrong,
}

impl Fault {
    const ALL: [Self; 22] = [
        Self::Kill,
        Self::KillLeaderShortly,
        Self::LosePower,
        Self::LosePowerEverywhere,
        Self::LosePowerInWrites,
        Self::LosePowerReporting,
        Self::Pause,
        Self::Isolate,
        Self::IsolateLeader,
        Self::CutOneWay,
        Self::Split,
        Self::CutSites,
        Self::CutSitesOneWay,
        Self::FlapSites,
        Self::DelayLetters,
        Self::RestoreWays,
        Self::Weather,
        Self::StallDisk,
        Self::FillDisk,
        Self::FlipBit,
        Self::Wipe,
        Self::SetClockWrong,
    ];
}

/// The faults of one seed.
#[derive(Clone, Debug)]
pub(crate) struct Plan {
    pub(crate) kinds: Vec<Fault>,
    /// The end of the faults, microseconds.
    pub(crate) until_us: u64,
    /// Longest time between two faults, microseconds.
    every_us: usize,
    /// Largest error of wall clocks, milliseconds.
    pub(crate) wall_wrong_ms: usize,
    /// Time limit for recovery after the faults, microseconds.
    pub(crate) heal_bound_us: u64,
}

impl Plan {
    /// The plan of a seed.
    pub(crate) fn draw(random: &mut Random) -> Self {
        let mut kinds: Vec<Fault> = Fault::ALL.into_iter().filter(|_| random.chance(40)).collect();
        let cuts = [
            Fault::Isolate,
            Fault::IsolateLeader,
            Fault::CutOneWay,
            Fault::Split,
            Fault::CutSites,
            Fault::CutSitesOneWay,
        ];
        if kinds.iter().any(|kind| cuts.contains(kind)) {
            kinds.push(Fault::RestoreWays);
            kinds.push(Fault::RestoreWays);
        }
        // Some reports of a robot should arrive after its process ended and its job was reassigned.
        if kinds.contains(&Fault::Kill) && !kinds.contains(&Fault::Weather) {
            kinds.push(Fault::Weather);
        }
        Self {
            kinds,
            until_us: 8_000_000 + random.below(16_000_000) as u64,
            every_us: 300_000 + random.below(3_000_000),
            wall_wrong_ms: if random.chance(30) { 86_400_000 } else { 1_500 },
            heal_bound_us: 90_000_000,
        }
    }

    /// A plan that only disconnects the sites from each other until `until_us`.
    pub(crate) fn of_a_cut(until_us: u64, heal_bound_us: u64) -> Self {
        Self { kinds: vec![Fault::CutSites], until_us, every_us: 3_600_000_000, wall_wrong_ms: 0, heal_bound_us }
    }

    /// A plan that only kills leaders, one after the other.
    pub(crate) fn of_blinks(until_us: u64) -> Self {
        Self::of_kinds(vec![Fault::KillLeader, Fault::KillLeader, Fault::KillLeaderShortly], until_us)
    }

    /// A plan with only these `kinds`.
    pub(crate) fn of_kinds(kinds: Vec<Fault>, until_us: u64) -> Self {
        Self { kinds, until_us, every_us: 3_000_000, wall_wrong_ms: 0, heal_bound_us: 90_000_000 }
    }

    /// Time until the next fault, microseconds.
    pub(crate) fn pause_us(&self, random: &mut Random) -> u64 {
        1_000 + random.below(self.every_us) as u64
    }
}
