//! Decides when a failover must not give a lock of default clients a second holder.
//!
//! That requires a replica that has kept up for the last 10 s. After a replica has lapsed, a client can need longer to
//! count it again: if it has been paused or cut off meanwhile, or if the replica has relapsed. Only then does this module
//! read the clients' counts, so it cannot excuse a client that stops waiting for a healthy replica.

use std::cell::RefCell;
use std::rc::Rc;
use std::time::Duration;

use tokio::time::sleep;

use crate::Client;
use crate::simulation::ms;
use crate::simulation::world::{Process, World};

const KEEP_UP_TIME: Duration = Duration::from_secs(10);

/// Cheap to clone.
#[derive(Clone)]
pub(super) struct Protection {
    world: World,
    clients: Rc<RefCell<Vec<(Process, Client)>>>,
}

impl Protection {
    pub(super) fn new(world: &World) -> Self {
        Self { world: world.clone(), clients: Rc::default() }
    }

    pub(super) fn add(&self, process: &Process, client: &Client) {
        self.clients.borrow_mut().push((process.clone(), client.clone()));
    }

    /// Waits until a failover to `replica`, which stores `name`, is safe. Returns `false` if `deadline` comes first.
    pub(super) async fn wait(&self, replica: usize, name: &str, deadline: Duration) -> bool {
        while !self.applies(replica, name) {
            if self.world.now() >= deadline {
                return false;
            }
            sleep(ms(100)).await;
        }
        true
    }

    fn applies(&self, replica: usize, name: &str) -> bool {
        let kept_up = self.world.network().kept_up_for(replica);
        let has_never_lapsed = kept_up == self.world.now();
        has_never_lapsed || (kept_up >= KEEP_UP_TIME && !self.has_lowered_count(name))
    }

    fn has_lowered_count(&self, name: &str) -> bool {
        let clients = self.clients.borrow();
        // A process that has ended has no tasks.
        let mut running = clients.iter().filter(|(process, _)| process.task_count() > 0);
        running.any(|(_, client)| {
            let lock = client.lock(name).unwrap();
            lock.driver.context.backend.status(&lock.spec.keys).replicas.unwrap_or(0) == 0
        })
    }
}
