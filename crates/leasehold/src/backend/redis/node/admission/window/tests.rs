use super::*;

const LOOPBACK: Duration = Duration::from_micros(200);

const fn ms(millis: u64) -> Duration {
    Duration::from_millis(millis)
}

#[derive(Default)]
struct Connection {
    window: Window,
    now: Moment,
}

impl Connection {
    /// Sends as many of `demand` requests as fit, and answers them all after `delay`. Does that `rounds` times.
    fn run(&mut self, rounds: u32, demand: u64, delay: impl Fn(u64) -> Duration) {
        for _ in 0..rounds {
            let count = demand.min(self.window.room());
            (0..count).for_each(|_| self.window.count_request());
            let sent = self.now;
            self.now = sent + delay(count);
            let sample = Sample { mark: self.window.mark(), sent, received: self.now, round_trip: LOOPBACK };
            self.window.note_reply(sample, count < demand);
        }
    }
}

#[test]
fn an_unused_window_does_not_grow() {
    let mut connection = Connection::default();
    connection.run(100, 1_000, |_| ms(1));
    assert_eq!(connection.window.limit, INITIAL_LIMIT);
    connection.run(100, u64::MAX, |_| ms(1));
    assert_eq!(connection.window.limit, MAX_LIMIT);
}

#[test]
fn a_single_pause_does_not_shrink_the_window() {
    let mut connection = Connection::default();
    for _ in 0..5 {
        connection.run(1, u64::MAX, |_| ms(300));
        connection.run(1, 1_000, |_| ms(1));
    }
    assert_eq!(connection.window.limit, INITIAL_LIMIT);
}

#[test]
fn the_limit_settles_at_what_the_server_answers_within_the_target() {
    let ten_per_milli = |count| Duration::from_micros(count * 100);
    let mut connection = Connection::default();
    connection.run(20, u64::MAX, ten_per_milli);
    assert_eq!(connection.window.limit, 203);
    connection.window.note_stall();
    connection.run(20, u64::MAX, ten_per_milli);
    assert_eq!(connection.window.limit, 128);
}

#[test]
fn the_limit_keeps_its_floor_on_a_server_that_others_overload() {
    let mut connection = Connection::default();
    connection.run(100, u64::MAX, |_| ms(900));
    assert_eq!(connection.window.limit, MIN_LIMIT);
}

#[test]
fn the_window_reopens_if_the_network_has_become_slower() {
    let mut connection = Connection::default();
    connection.run(40, 1_000, |_| ms(80));
    connection.run(1, 1_000, |count| {
        assert_eq!(count, 1_000);
        ms(80)
    });
}
