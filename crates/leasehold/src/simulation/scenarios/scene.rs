//! A deployment and its clients, for one scenario.

use std::time::Duration;

use tokio::time::timeout;

use crate::simulation::history::History;
use crate::simulation::world::{BoxedTest, Deployment, Layout, Process, World};
use crate::{AnyClient, Client, ClientBuilder, Error, ErrorKind, QuorumClient};

/// More simulated time than any scenario takes.
const TIME_LIMIT: Duration = Duration::from_hours(12);

/// Returns the value, or `None` for an error that a lost or late message can cause. Panics at any other error.
#[track_caller]
pub(super) fn transient<T>(result: Result<T, Error>) -> Option<T> {
    if let Err(error) = &result {
        assert!(matches!(error.kind(), ErrorKind::Unavailable | ErrorKind::TimedOut), "{error:?}");
    }
    result.ok()
}

pub(super) struct Scene {
    pub(super) world: World,
    pub(super) deployment: Deployment,
    pub(super) history: History,
}

impl Scene {
    pub(super) fn run(layout: Layout, test: impl AsyncFn(Self)) {
        Self::run_boxed(layout, &|scene| Box::pin(test(scene)));
    }

    fn run_boxed(layout: Layout, test: &BoxedTest<'_, Self>) {
        World::run(0, async |world| {
            let deployment = Deployment::start(&world, layout);
            let history = History::new(&world);
            let test = test(Self { world, deployment, history });
            timeout(TIME_LIMIT, test).await.expect("the scenario hangs");
        });
    }

    /// Starts a process whose client connects in the background.
    pub(super) fn lazy_peer(&self, name: &str, builder: ClientBuilder) -> Peer {
        let process = Process::start(&self.world, name, 1.0);
        let client = builder.connect_lazy_in(process.environment(true)).unwrap();
        Peer { process, any: client.clone().into(), single: Some(client), history: self.history.clone() }
    }

    pub(super) async fn peer(&self, name: &str, builder: ClientBuilder) -> Peer {
        let process = Process::start(&self.world, name, 1.0);
        let client = builder.connect_in(process.environment(true)).await.unwrap();
        Peer { process, any: client.clone().into(), single: Some(client), history: self.history.clone() }
    }

    pub(super) async fn quorum_peer(&self, name: &str, builder: ClientBuilder<QuorumClient>) -> Peer {
        let process = Process::start(&self.world, name, 1.0);
        let client = builder.connect_in(process.environment(true)).await.unwrap();
        Peer { process, any: client.into(), single: None, history: self.history.clone() }
    }

    /// Panics if one of `names` has a holder or a waiter.
    pub(super) fn assert_clean(&self, names: &[impl AsRef<str>]) {
        self.history.check_leftovers(self.deployment.leftovers(names));
    }
}

/// A process and its client. Cheap to clone.
#[derive(Clone)]
pub(super) struct Peer {
    pub(super) process: Process,
    pub(super) any: AnyClient,
    pub(super) history: History,
    /// `None` for a quorum.
    single: Option<Client>,
}

impl Peer {
    pub(super) fn is_quorum(&self) -> bool {
        self.single.is_none()
    }

    pub(super) fn client(&self) -> &Client {
        self.single.as_ref().expect("a quorum has only exclusive locks")
    }
}
