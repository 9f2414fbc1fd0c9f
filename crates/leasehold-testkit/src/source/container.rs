//! The *container* source: a server in a container, on the engine that testcontainers finds.

use std::mem::ManuallyDrop;
use std::pin::Pin;
use std::sync::Arc;
use std::time::Duration;

use testcontainers::core::IntoContainerPort;
use testcontainers::runners::AsyncRunner;
use testcontainers::{ContainerAsync, ContainerRequest, GenericImage, ImageExt, TestcontainersError};

use super::endpoint::{Endpoint, wait_until_ready};
use crate::config::Config;
use crate::error::Error;
use crate::port::ReservedPort;
use crate::runtime;
use crate::user::Users;
use crate::wait::scale_timeout;
use crate::watchdog::Watchdog;

const INNER_PORT: u16 = 6379;
const INNER_TLS_PORT: u16 = 6380;
/// The data directory in the container. It is not `/data`, because that is a volume in some images.
const DIR: &str = "/tmp/leasehold";

/// Runs the server that the image contains, for at most an hour.
///
/// The time limit is a last resort. A test process removes its containers when it receives a termination signal. If it
/// is killed, the watchdog removes them, provided that the `docker` command is installed.
const COMMAND: &str = "exec timeout 3600 \
    \"$(command -v valkey-server || command -v redis-server)\" /tmp/leasehold/server.conf";

/// An image that is known to start a server.
#[derive(Clone, Debug)]
pub(crate) struct Image {
    name: String,
    tag: String,
}

/// A container that is removed on drop.
pub(crate) struct Container {
    /// The `Drop` implementation takes the handle. Without `ManuallyDrop`, every optimized crate that drops a server would
    /// compile the Docker client again.
    handle: ManuallyDrop<Option<Arc<ContainerAsync<GenericImage>>>>,
    /// Dropped after the container has been removed.
    _watchdog: Watchdog,
    /// The plain port and the TLS port.
    _ports: (ReservedPort, Option<ReservedPort>),
}

/// Returns the image in `LEASEHOLD_TEST_IMAGE`, or `redis:8`, if a server can be started from it.
pub(super) async fn find() -> Result<Image, Error> {
    let reference = std::env::var("LEASEHOLD_TEST_IMAGE").ok().filter(|name| !name.is_empty());
    let reference = reference.unwrap_or_else(|| "redis:8".to_owned());
    // A colon before the last slash separates a registry's port, not a tag.
    let (name, tag) = match reference.rsplit_once(':') {
        Some((name, tag)) if !tag.contains('/') => (name, tag),
        _ => (reference.as_str(), "latest"),
    };
    let image = Image { name: name.to_owned(), tag: tag.to_owned() };
    // Only starting a container proves that the engine responds and that the image exists or can be pulled.
    let probe = image.start(&Config::default()).await;
    probe.map_err(|error| Error::new(format!("cannot start a {} container: {error}", image.reference())))?;
    Ok(image)
}

impl Image {
    /// Returns `name:tag`.
    pub(super) fn reference(&self) -> String {
        format!("{}:{}", self.name, self.tag)
    }

    /// Starts a container and waits until its server is ready.
    pub(super) async fn start(&self, config: &Config) -> Result<(Container, Endpoint), Error> {
        if config.unix {
            return Err(Error::new(
                "a Unix socket in a container is not reachable from the host; \
                select another source with LEASEHOLD_TEST_SERVER",
            ));
        }
        let users = config.users_or_random();
        let mut last_error = None;
        for _ in 0..20 {
            let ports = (ReservedPort::any(), config.tls.as_ref().map(|_| ReservedPort::any()));
            let (port, tls_port) = (ports.0.number, ports.1.as_ref().map(|port| port.number));
            match self.run(config, ports, &users).await {
                Ok(container) => {
                    let endpoint = Endpoint::loopback(port, tls_port, config.prefix(), users);
                    container.wait_until_ready(&endpoint).await?;
                    return Ok((container, endpoint));
                }
                // Another process took the port first.
                Err(error) if error.to_string().contains("already") => last_error = Some(with_causes(&error)),
                Err(error) => return Err(with_causes(&error)),
            }
        }
        Err(last_error.unwrap_or_else(|| Error::new("no free port")))
    }

    async fn run(
        &self,
        config: &Config,
        ports: (ReservedPort, Option<ReservedPort>),
        users: &Users,
    ) -> Result<Container, TestcontainersError> {
        let (port, tls_port) = (ports.0.number, ports.1.as_ref().map(|port| port.number));
        let file = config.render(DIR, INNER_PORT, tls_port.map(|_| INNER_TLS_PORT), users);
        let file = format!("bind 0.0.0.0\nprotected-mode no\n{file}");
        let mut request = GenericImage::new(&self.name, &self.tag)
            .with_cmd(["sh", "-c", COMMAND])
            .with_copy_to(format!("{DIR}/server.conf"), file.into_bytes())
            .with_mapped_port(port, INNER_PORT.tcp())
            .with_startup_timeout(scale_timeout(Duration::from_secs(60)))
            .with_host_config_modifier(|host| {
                // Publish on loopback only. By default the engine publishes ports on every interface.
                for bindings in host.port_bindings.iter_mut().flat_map(|ports| ports.values_mut()) {
                    for binding in bindings.iter_mut().flatten() {
                        binding.host_ip = Some("127.0.0.1".to_owned());
                    }
                }
            });
        if let (Some(port), Some(tls)) = (tls_port, &config.tls) {
            request = request.with_mapped_port(port, INNER_TLS_PORT.tcp());
            for (name, pem) in tls.files() {
                request = request.with_copy_to(format!("{DIR}/{name}"), pem.as_bytes().to_vec());
            }
        }
        create(request, ports).await
    }
}

impl Container {
    fn handle(&self) -> Result<&Arc<ContainerAsync<GenericImage>>, Error> {
        self.handle.as_ref().ok_or_else(|| Error::new("the container has been removed"))
    }

    /// Starts the stopped container and waits until its server is ready.
    pub(super) async fn restart(&self, endpoint: &Endpoint) -> Result<(), Error> {
        apply(self.handle()?, Action::Start).await?;
        self.wait_until_ready(endpoint).await
    }

    pub(super) async fn kill(&self) -> Result<(), Error> {
        // The engine does not stop a paused container. Resuming fails harmlessly if it is not paused.
        let _ = self.resume().await;
        apply(self.handle()?, Action::Kill).await
    }

    pub(super) async fn pause(&self) -> Result<(), Error> {
        apply(self.handle()?, Action::Pause).await
    }

    pub(super) async fn resume(&self) -> Result<(), Error> {
        apply(self.handle()?, Action::Resume).await
    }

    async fn wait_until_ready(&self, endpoint: &Endpoint) -> Result<(), Error> {
        let exited = async move || exit_error(self.handle().ok()?).await;
        wait_until_ready(&endpoint.address, &endpoint.users.admin, exited).await
    }
}

/// The calls to the engine are boxed, so that its large client is compiled once and not into every test binary.
type EngineCall<T> = Pin<Box<dyn Future<Output = T> + Send>>;

#[derive(Clone, Copy)]
enum Action {
    Start,
    Kill,
    Pause,
    Resume,
}

fn create(
    request: ContainerRequest<GenericImage>,
    ports: (ReservedPort, Option<ReservedPort>),
) -> EngineCall<Result<Container, TestcontainersError>> {
    Box::pin(async move {
        let handle = runtime::run(async move { request.start().await }).await?;
        let watchdog = Watchdog::spawn(r#"docker rm --force --volumes "$1""#, &[handle.id().as_ref()])
            .map_err(TestcontainersError::other)?;
        Ok(Container {
            handle: ManuallyDrop::new(Some(Arc::new(handle))),
            _watchdog: watchdog,
            _ports: ports,
        })
    })
}

fn apply(handle: &Arc<ContainerAsync<GenericImage>>, action: Action) -> EngineCall<Result<(), Error>> {
    let handle = Arc::clone(handle);
    Box::pin(runtime::run(async move {
        let result = match action {
            Action::Start => handle.start().await,
            Action::Kill => handle.stop_with_timeout(Some(0)).await,
            Action::Pause => handle.pause().await,
            Action::Resume => handle.unpause().await,
        };
        result.map_err(|error| with_causes(&error))
    }))
}

/// Returns the end of the server's log as an error if the container has exited.
fn exit_error(handle: &Arc<ContainerAsync<GenericImage>>) -> EngineCall<Option<Error>> {
    let handle = Arc::clone(handle);
    Box::pin(runtime::run(async move {
        if handle.is_running().await.ok()? {
            return None;
        }
        let log = handle.stdout_to_vec().await.unwrap_or_default();
        Some(Error::exited(&String::from_utf8_lossy(&log)))
    }))
}

impl Drop for Container {
    fn drop(&mut self) {
        // `ContainerAsync` must be dropped inside a runtime.
        if let Some(handle) = self.handle.take() {
            runtime::block_on(async move { drop(handle) });
        }
    }
}

/// Formats `error` together with its chain of causes.
fn with_causes(error: &TestcontainersError) -> Error {
    let mut message = error.to_string();
    let mut cause = std::error::Error::source(error);
    while let Some(error) = cause {
        message = format!("{message}: {error}");
        cause = error.source();
    }
    Error::new(message)
}
