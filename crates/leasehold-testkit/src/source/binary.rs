//! The *binary* source: a server program installed on this machine.

use std::fs;
use std::path::{Path, PathBuf};

use super::endpoint::{Endpoint, wait_until_ready};
use crate::clock_shim::ClockShim;
use crate::config::Config;
use crate::error::Error;
use crate::os::is_executable;
use crate::port::ReservedPort;
use crate::process::Process;
use crate::temp_dir::TempDir;
use crate::tls::Certificates;

/// Redis 8.12 refuses to start a cluster without TLS unless this is `no`. Valkey and most earlier releases reject the
/// directive, so only a server that asks for it gets it. The servers listen only on the loopback interface.
const BUS_PROTECTION: &str = "cluster-bus-port-protected-mode";

/// Returns the program in `LEASEHOLD_TEST_BINARY`, or else `redis-server` or `valkey-server` from the `PATH`.
pub(super) fn find() -> Result<Option<PathBuf>, Error> {
    if let Some(name) = std::env::var_os("LEASEHOLD_TEST_BINARY").filter(|name| !name.is_empty()) {
        let path = PathBuf::from(&name);
        let path = if path.components().count() > 1 { Some(path) } else { find_on_path(&path) };
        return match path.filter(|path| is_executable(path)) {
            Some(path) => Ok(Some(path)),
            None => Err(Error::new(format!("LEASEHOLD_TEST_BINARY={}: no such program", name.display()))),
        };
    }
    Ok(["redis-server", "valkey-server"].iter().find_map(|name| find_on_path(Path::new(name))))
}

fn find_on_path(name: &Path) -> Option<PathBuf> {
    let path = std::env::var_os("PATH")?;
    std::env::split_paths(&path).map(|dir| dir.join(name)).find(|path| is_executable(path))
}

/// Starts `binary` in a new temporary directory and waits until it is ready.
pub(super) async fn start(binary: &Path, config: &Config) -> Result<(LocalServer, Endpoint), Error> {
    let has = |directive| config.directives.iter().any(|(name, _)| name == directive);
    let reserve = if has("cluster-enabled") { ReservedPort::for_cluster } else { ReservedPort::any };
    let flags: &[&str] = if has("sentinel") { &["--sentinel"] } else { &[] };
    let mut config = Config { version: crate::version::of_program(binary), ..config.clone() };
    let mut last_error = None;
    // Another process can take the port before the server binds it. If so, retry with a different port.
    for _ in 0..20 {
        let ports = (reserve(), config.tls.as_ref().map(|_| reserve()));
        let (port, tls_port) = (ports.0.number, ports.1.as_ref().map(|port| port.number));
        let users = config.users_or_random();
        let dir = TempDir::create()?;
        let dir_path = dir.path().display().to_string();
        let file = config.render(&dir_path, port, tls_port, &users);
        dir.write("server.conf", &format!("bind 127.0.0.1\n{file}"))?;
        for (name, pem) in config.tls.iter().flat_map(Certificates::files) {
            dir.write(name, pem)?;
        }
        let socket = config.unix.then(|| format!("{dir_path}/socket"));
        let endpoint = Endpoint { socket, ..Endpoint::loopback(port, tls_port, config.prefix(), users) };
        let mut server = LocalServer {
            process: None,
            binary: binary.to_owned(),
            flags,
            dir,
            clock: config.clock.clone(),
            _ports: ports,
        };
        match server.start(&endpoint).await {
            Ok(()) => return Ok((server, endpoint)),
            Err(error) if error.to_string().contains("in use") => last_error = Some(error),
            Err(error) if error.to_string().contains(BUS_PROTECTION) && !file.contains(BUS_PROTECTION) => {
                config.directives.push((BUS_PROTECTION.to_owned(), "no".to_owned()));
                last_error = Some(error);
            }
            Err(error) => return Err(error),
        }
    }
    Err(last_error.unwrap_or_else(|| Error::new("no free port")))
}

/// A server that runs as a child process, and what is needed to restart it.
pub(crate) struct LocalServer {
    /// `None` while the server is killed. Declared first, so that the process stops before its directory is deleted.
    process: Option<Process>,
    binary: PathBuf,
    flags: &'static [&'static str],
    dir: TempDir,
    clock: Option<ClockShim>,
    /// The plain port and the TLS port.
    _ports: (ReservedPort, Option<ReservedPort>),
}

impl LocalServer {
    /// Starts the process and waits until it is ready.
    pub(super) async fn start(&mut self, endpoint: &Endpoint) -> Result<(), Error> {
        let process = self.process.insert(Process::spawn(
            &self.binary,
            self.dir.path(),
            self.flags,
            self.clock.as_ref(),
        )?);
        let log = self.dir.path().join("log");
        wait_until_ready(&endpoint.address, &endpoint.users.admin, async move || {
            process.has_exited().then(|| Error::exited(&fs::read_to_string(&log).unwrap_or_default()))
        })
        .await
    }

    pub(super) fn kill(&mut self) {
        self.process = None;
    }

    pub(super) fn process(&self) -> Result<&Process, Error> {
        self.process.as_ref().ok_or_else(|| Error::new("it is not running"))
    }

    pub(super) fn dir(&self) -> &Path {
        self.dir.path()
    }
}

#[cfg(all(test, unix))]
mod tests {
    use super::*;

    #[tokio::test]
    async fn bus_protection_is_turned_off_for_a_server_that_requires_it() {
        let program = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/protected_bus.sh");
        let directives = vec![("cluster-enabled".to_owned(), "yes".to_owned())];
        let exited = start(&program, &Config { directives, ..Config::default() }).await.err().unwrap();
        assert!(exited.to_string().contains("the configuration is accepted"), "{exited}");
    }
}
