use super::Level::{Heavy, Light, Overloaded};
use super::*;

const IN_QUEUE: Weight = Weight::Measured { advanced: 5_000, own_waiters: 100 };
const IN_CROWD: Weight = Weight::Estimated { clients: 50 };

#[derive(Default)]
struct Client {
    load: Load,
    now: Moment,
    is_server_overloaded: bool,
    overloaded_at: Option<Moment>,
}

impl Client {
    /// Returns the level after `rate` unserved calls a second.
    fn run(&mut self, seconds: u32, rate: u32, weight: Weight) -> Level {
        let mut level = Light;
        for _ in 0..seconds * rate {
            self.now = self.now + PERIOD / rate;
            if self.is_server_overloaded {
                self.overloaded_at = Some(self.now);
            }
            level = self.load.note_unserved(weight, self.now, self.overloaded_at, self.now);
        }
        level
    }
}

#[test]
fn neither_an_estimate_nor_a_few_calls_prove_a_heavy_load() {
    assert_eq!(Client::default().run(5, 500, IN_CROWD), Light);
    assert_eq!(Client::default().run(5, 20, IN_QUEUE), Light);
}

#[test]
fn the_estimate_counts_briefly_after_one_proof_and_for_a_minute_after_a_second() {
    let mut client = Client::default();
    for trusted_seconds in [2, 59] {
        assert_eq!(client.run(1, 100, IN_QUEUE), Heavy);
        assert_eq!(client.run(trusted_seconds, 100, IN_CROWD), Heavy);
        assert_eq!(client.run(2, 100, IN_CROWD), Light);
    }
}

#[test]
fn a_lasting_overload_ends_when_the_clients_calls_or_the_other_clients_have_gone() {
    for (rate, weight) in [(20, IN_CROWD), (100, Weight::Estimated { clients: 2 })] {
        let mut client = Client { is_server_overloaded: true, ..Client::default() };
        assert_eq!(client.run(2, 100, Weight::One), Overloaded);
        client.is_server_overloaded = false;
        assert_eq!(client.run(20, 100, IN_CROWD), Heavy);
        assert_eq!(client.run(2, rate, weight), Light);
    }
}

#[test]
fn an_overload_that_outlasts_a_rush_leaves_no_heavy_load() {
    for recovery_seconds in [1, 5] {
        let mut client = Client { is_server_overloaded: true, ..Client::default() };
        client.run(2, 1_000, Weight::One);
        assert_eq!(client.run(recovery_seconds, 50, IN_CROWD), Overloaded);
        client.is_server_overloaded = false;
        assert_eq!(client.run(4, 50, IN_CROWD), Light, "after {recovery_seconds} s");
    }
}

#[test]
fn a_load_that_is_proven_heavy_after_a_larger_rush_stays_heavy() {
    let mut client = Client { is_server_overloaded: true, ..Client::default() };
    client.run(2, 1_000, Weight::One);
    client.is_server_overloaded = false;
    assert_eq!(client.run(4, 100, IN_CROWD), Light);
    assert_eq!(client.run(1, 100, IN_QUEUE), Heavy);
    assert_eq!(client.run(30, 100, IN_CROWD), Heavy);
}
