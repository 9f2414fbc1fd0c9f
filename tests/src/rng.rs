//! Chance that can be played again.

/// Numbers that look random and are the same in each run with one seed.
#[derive(Clone, Debug)]
pub struct Rng(u64);

impl Rng {
    /// The numbers of this seed.
    #[must_use]
    pub const fn new(seed: u64) -> Self {
        Self(seed)
    }

    /// From zero up to `end`, exclusive.
    pub fn below(&mut self, end: u64) -> u64 {
        // An LCG (Knuth's MMIX): its high bits are the good ones.
        self.0 = self.0.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
        (self.0 >> 33) % end
    }

    /// True once in so many times.
    pub fn once_in(&mut self, times: u64) -> bool {
        self.below(times) == 0
    }

    /// One of them.
    pub fn one_of<'a, T>(&mut self, all: &'a [T]) -> &'a T {
        let place = self.below(all.len() as u64);
        &all[usize::try_from(place).unwrap_or(0)]
    }

    /// Other rng, which this one's later throws do not change.
    #[must_use]
    pub fn split(&mut self) -> Self {
        Self(self.below(u64::from(u32::MAX)) << 20 | self.below(1 << 20))
    }
}
