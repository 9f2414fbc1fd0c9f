//! Database servers. A shared server starts on first use and stops when the test process exits.

use std::io::Write as _;
use std::os::unix::net::UnixStream;
use std::os::unix::process::CommandExt;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::sync::{Arc, OnceLock};
use std::time::{Duration, Instant};

use leasehold_testkit::skip_missing;

use crate::tokens::unique_name;

/// Runs a command until standard input closes, then sends it the signal `$1` and deletes the directory `$2`. After a
/// line of input, it only waits for the command.
const SUPERVISOR: &str = r#"
    signal=$1 directory=$2; shift 2
    "$@" &
    if read -r _; then wait; else kill -s "$signal" $!; wait; rm -rf "$directory"; fi
"#;

/// A running server. It is killed and its data is deleted when this value is dropped or the process exits.
#[derive(Debug)]
pub struct Server {
    pub url: String,
    supervisor: Option<Child>,
    socket: PathBuf,
}

impl Server {
    /// Starts a [supervised](Account::supervised) command, and waits until it listens on `socket`.
    fn spawn(command: &mut Command, socket: PathBuf, url: String) -> Self {
        let server = Self { url, supervisor: Some(command.spawn().unwrap()), socket };
        wait_until(&format!("{command:?} listens"), || UnixStream::connect(&server.socket).is_ok());
        server
    }

    /// Shuts MariaDB down cleanly. A signal can hang a server that is still starting.
    pub(crate) fn stop_keeping_data(mut self) {
        let mut client = Command::new("mariadb");
        client.args(["--no-defaults", "--user=root", "--execute=SHUTDOWN", "--socket"]).arg(&self.socket);
        // A Galera node refuses the statement until it is ready.
        wait_until("MariaDB shuts down", || {
            client.output().unwrap().status.success() || !self.socket.exists()
        });
        let mut supervisor = self.supervisor.take().unwrap();
        writeln!(supervisor.stdin.as_ref().unwrap()).unwrap();
        wait_until("MariaDB has exited", || supervisor.try_wait().unwrap().is_some());
    }
}

impl Drop for Server {
    fn drop(&mut self) {
        // `wait` closes standard input.
        let _ = self.supervisor.as_mut().map(Child::wait);
    }
}

/// A server that tests share.
pub struct SharedServer {
    /// Printed if the server is not installed.
    notice: &'static str,
    variable: &'static str,
    start: fn(&Path) -> Option<Server>,
    running: OnceLock<Option<Arc<Server>>>,
}

pub static POSTGRES: SharedServer = SharedServer::new(
    "PostgreSQL is missing; install the package `postgresql`",
    "LEASEHOLD_POSTGRES",
    postgres,
);
pub static MARIADB: SharedServer =
    SharedServer::new("MariaDB is missing; install the package `mariadb-server`", "LEASEHOLD_MYSQL", mariadb);
pub static MYSQL: SharedServer = SharedServer::new(
    "MySQL is missing; install it with `.ci/servers`, and set LEASEHOLD_TEST_MYSQLD to its `mysqld`",
    "LEASEHOLD_ORACLE_MYSQL",
    mysql,
);

impl SharedServer {
    const fn new(notice: &'static str, variable: &'static str, start: fn(&Path) -> Option<Server>) -> Self {
        Self { notice, variable, start, running: OnceLock::new() }
    }

    /// Returns the shared server, or prints a notice and returns `None` if it is not installed.
    pub fn get(&self) -> Option<Arc<Server>> {
        let start = || match std::env::var(self.variable) {
            Ok(url) => Some(Arc::new(Server { url, supervisor: None, socket: PathBuf::new() })),
            Err(_) => self.start(),
        };
        self.running.get_or_init(start).clone()
    }

    /// Starts a dedicated server, for tests that would disturb others. Ignores the URL in the environment.
    pub fn start(&self) -> Option<Arc<Server>> {
        let server = (self.start)(&std::env::temp_dir().join(unique_name("leasehold")));
        if server.is_none() {
            skip_missing(self.notice);
        }
        server.map(Arc::new)
    }
}

/// Returns the path of `PgBouncer`, or prints a notice and returns `None` if it is not installed.
pub fn find_pgbouncer() -> Option<PathBuf> {
    let program = which("pgbouncer");
    if program.is_none() {
        skip_missing("PgBouncer is missing; install the package `pgbouncer`");
    }
    program
}

/// Starts `PgBouncer` in transaction mode in front of the server at `host` and `port`. It uses its idle
/// sessions in rotation, so consecutive transactions of a client run in different sessions.
pub fn pgbouncer(program: &Path, host: &str, port: u16) -> Server {
    let directory = std::env::temp_dir().join(unique_name("leasehold"));
    let account = Account::unprivileged("postgres");
    run(account.command(Path::new("mkdir")).arg(&directory));
    let path = directory.display();
    let config = format!(
        "[databases]\n* = host={host} port={port} user=postgres\n\
         [pgbouncer]\nunix_socket_dir = {path}\nlisten_port = 5432\nauth_type = any\n\
         pool_mode = transaction\nserver_round_robin = 1\nignore_startup_parameters = extra_float_digits\n"
    );
    std::fs::write(directory.join("pgbouncer.ini"), config).unwrap();
    let mut pgbouncer = account.supervised(program, "KILL", &directory);
    let url = format!("postgres://postgres@localhost/postgres?host={path}");
    Server::spawn(pgbouncer.arg(directory.join("pgbouncer.ini")), directory.join(".s.PGSQL.5432"), url)
}

fn postgres(directory: &Path) -> Option<Server> {
    let bin = newest("/usr/lib/postgresql", "bin/postgres")
        .map(|postgres| postgres.with_file_name(""))
        .or_else(|| Some(which("postgres")?.with_file_name("")))?;
    let account = Account::unprivileged("postgres");
    let mut initdb = account.command(&bin.join("initdb"));
    initdb.args(["-U", "postgres", "-A", "trust", "-N", "-E", "UTF8", "-D"]).arg(directory);
    run(&mut initdb);
    // SIGQUIT is PostgreSQL's immediate shutdown. SIGKILL would orphan its child processes.
    let mut postgres = account.supervised(&bin.join("postgres"), "QUIT", directory);
    postgres.arg("-D").arg(directory).arg("-k").arg(directory);
    postgres.args(["-c", "listen_addresses=", "-c", "max_connections=300"]);
    if !is_durable() {
        postgres.args(["-c", "fsync=off", "-c", "autovacuum=off", "-c", "checkpoint_timeout=1h"]);
    }
    let url = format!("postgres://postgres@localhost/postgres?host={}", directory.display());
    // The socket exists before the server accepts connections, but sqlx's pool retries.
    Some(Server::spawn(&mut postgres, directory.join(".s.PGSQL.5432"), url))
}

/// The benchmark needs realistic durability. Tests turn it off for speed.
fn is_durable() -> bool {
    std::env::var_os("LEASEHOLD_DURABLE").is_some()
}

const FAST_MARIADB: [&str; 3] =
    ["--debug-no-sync", "--innodb-flush-log-at-trx-commit=0", "--innodb-log-file-size=8M"];

fn mariadb(directory: &Path) -> Option<Server> {
    install_mariadb(directory)?;
    spawn_mariadb(directory, |_| {})
}

pub(crate) fn install_mariadb(directory: &Path) -> Option<()> {
    let install = which("mariadb-install-db")?;
    let account = Account::current();
    let mut install = Command::new(install);
    install.args(["--no-defaults", "--auth-root-authentication-method=normal", "--skip-test-db"]);
    install.args(FAST_MARIADB);
    install.arg(format!("--user={}", account.name)).args(private_directories(directory));
    run(&mut install);
    Some(())
}

pub(crate) fn spawn_mariadb(directory: &Path, configure: impl FnOnce(&mut Command)) -> Option<Server> {
    let account = Account::current();
    let socket = directory.join("sock");
    let mut mariadbd = account.supervised(&which("mariadbd")?, "KILL", directory);
    mariadbd.args(["--no-defaults", "--skip-networking"]);
    if !is_durable() {
        mariadbd.args(FAST_MARIADB);
    }
    mariadbd.args(["--max-connections=300", "--default-storage-engine=MyISAM"]);
    mariadbd.arg(format!("--user={}", account.name)).args(private_directories(directory));
    mariadbd.arg(format!("--socket={}", socket.display()));
    configure(&mut mariadbd);
    let url = format!("mysql://root@localhost/mysql?socket={}", socket.display());
    Some(Server::spawn(&mut mariadbd, socket, url))
}

/// Returns the options that keep all files of a MariaDB or MySQL server in `directory`. A server that starts deletes
/// the temporary tables in its `tmpdir`, including those that another server is using.
fn private_directories(directory: &Path) -> [String; 2] {
    std::fs::create_dir_all(directory).unwrap();
    ["datadir", "tmpdir"].map(|option| format!("--{option}={}", directory.display()))
}

/// Debian's `mysqld` is MariaDB, so `LEASEHOLD_TEST_MYSQLD` must name the program.
fn mysql(directory: &Path) -> Option<Server> {
    let program = PathBuf::from(std::env::var_os("LEASEHOLD_TEST_MYSQLD")?);
    let configured = |mut mysqld: Command| {
        mysqld.args(["--no-defaults", "--skip-log-bin", "--performance-schema=OFF"]);
        mysqld.args(["--innodb-flush-log-at-trx-commit=0", "--innodb-doublewrite=OFF"]);
        mysqld.args([
            "--innodb-redo-log-capacity=8M",
            "--auto-generate-certs=OFF",
            "--innodb-flush-method=nosync",
        ]);
        mysqld.arg(format!("--user={}", Account::current().name));
        mysqld.args(private_directories(directory));
        mysqld
    };
    run(configured(Command::new(&program)).arg("--initialize-insecure"));
    let socket = directory.join("sock");
    let mut mysqld = configured(Account::current().supervised(&program, "KILL", directory));
    mysqld.args(["--skip-networking", "--mysqlx=OFF"]).arg(format!("--socket={}", socket.display()));
    let url = format!("mysql://root@localhost/mysql?socket={}", socket.display());
    Some(Server::spawn(&mut mysqld, socket, url))
}

/// The user that runs a server. PostgreSQL refuses to run as root, so root switches to `postgres`.
struct Account {
    name: String,
    ids: Option<(u32, u32)>,
}

impl Account {
    fn current() -> Self {
        Self { name: id(&["-un"]).unwrap(), ids: None }
    }

    fn unprivileged(name: &str) -> Self {
        let current = Self::current();
        if current.name != "root" {
            return current;
        }
        let number = |flag| Some(id(&[flag, name])?.parse().unwrap());
        Self { name: name.into(), ids: number("-u").zip(number("-g")) }
    }

    /// Returns a command that runs `program` under [`SUPERVISOR`], which a signal to the test's group does not reach.
    fn supervised(&self, program: &Path, signal: &str, directory: &Path) -> Command {
        let mut command = self.command(Path::new("sh"));
        command.args(["-c", SUPERVISOR, "sh", signal]).args([directory, program]).process_group(0);
        command.stdin(Stdio::piped()).stdout(Stdio::null()).stderr(Stdio::null());
        command
    }

    fn command(&self, program: &Path) -> Command {
        let mut command = Command::new(program);
        command.current_dir(std::env::temp_dir());
        if let Some((user, group)) = self.ids {
            command.uid(user).gid(group);
        }
        command
    }
}

fn id(arguments: &[&str]) -> Option<String> {
    let output = Command::new("id").args(arguments).output().ok()?;
    output.status.success().then(|| String::from_utf8_lossy(&output.stdout).trim().to_owned())
}

pub(crate) fn run(command: &mut Command) {
    let output = command.output().unwrap();
    assert!(output.status.success(), "{command:?}: {}", String::from_utf8_lossy(&output.stderr));
}

fn which(program: &str) -> Option<PathBuf> {
    let path = std::env::var_os("PATH")?;
    let directories = std::env::split_paths(&path).chain(["/usr/sbin".into(), "/usr/local/sbin".into()]);
    directories.map(|directory| directory.join(program)).find(|file| file.is_file())
}

fn newest(directory: &str, file: &str) -> Option<PathBuf> {
    let versions = std::fs::read_dir(directory).ok()?.flatten().map(|entry| entry.path().join(file));
    versions.filter(|file| file.is_file()).max()
}

fn wait_until(condition: &str, mut check: impl FnMut() -> bool) {
    let deadline = Instant::now() + Duration::from_secs(60);
    while !check() {
        assert!(Instant::now() < deadline, "condition not met: {condition}");
        std::thread::sleep(Duration::from_millis(20));
    }
}
