//! The host names that a test has pointed at machines. Any other name stands for its machine's only address.

use std::net::{IpAddr, Ipv4Addr, SocketAddr};

use super::Network;

const PORT: u16 = 6379;

/// A name's entry in DNS.
#[derive(Default)]
pub(in crate::simulation) struct Name {
    /// The answers, which the lookups return in turn. An empty one is a failure.
    answers: Vec<Vec<SocketAddr>>,
    pub(in crate::simulation) lookups: usize,
    /// Lookups that begin now never end.
    pub(in crate::simulation) hangs: bool,
}

impl Name {
    /// Sets the answers. Each address is given as a machine and the number of one of its interfaces.
    pub(in crate::simulation) fn point_at(&mut self, answers: &[&[(u8, u8)]]) {
        let address =
            |&(machine, interface): &(u8, u8)| (Ipv4Addr::new(10, 0, interface, machine), PORT).into();
        self.answers = answers.iter().map(|answer| answer.iter().map(address).collect()).collect();
    }

    /// Returns the next answer, or `None` if the lookup hangs.
    pub(in crate::simulation) fn look_up(&mut self) -> Option<Vec<SocketAddr>> {
        self.lookups += 1;
        (!self.hangs).then(|| self.answers[self.lookups % self.answers.len()].clone())
    }
}

impl Network {
    /// Returns the machine that has an address of [`Name::point_at`], or `None` for any other address.
    pub(super) fn machine_with_ip(address: &str) -> Option<usize> {
        let IpAddr::V4(ip) = address.parse::<SocketAddr>().ok()?.ip() else { return None };
        Some(ip.octets()[3].into())
    }
}
