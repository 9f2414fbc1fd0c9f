//! The lock libraries under comparison, and how to install their drivers below `target/` on demand.

use std::env;
use std::fs::{self, File};
use std::io::ErrorKind;
use std::path::PathBuf;
use std::process::Stdio;
use std::time::Duration;

use futures_util::future::join_all;
use tokio::process::Command;
use tokio::sync::OnceCell;
use tokio::time::timeout;

/// This library, which runs behind the same kind of driver as the others.
pub(crate) static LEASEHOLD: Peer = Peer { name: "leasehold", language: &OWN };

/// The environment variable that has the path of another build of this program.
pub(super) const BASELINE_VARIABLE: &str = "LEASEHOLD_BASELINE";

static LANGUAGES: [&Language; 6] = [&OWN, &RUST, &PYTHON, &JAVASCRIPT, &JAVA, &GO];

static OWN: Language = Language {
    name: "Rust",
    peers: &["leasehold"],
    dir: "cargo",
    steps: &[],
    driver: "SELF driver",
    warm_up_pairs: 2_000,
    prepared: OnceCell::const_new(),
};

static OTHER_BUILD: Language = Language {
    name: "Rust",
    peers: &[],
    dir: "cargo",
    steps: &[],
    driver: "BASELINE driver",
    warm_up_pairs: 2_000,
    prepared: OnceCell::const_new(),
};

static RUST: Language = Language {
    name: "Rust",
    peers: &["rslock", "rlock", "distkit", "async-redis-lock"],
    dir: "cargo",
    steps: &["cargo build --release --quiet --target-dir target"],
    driver: "target/release/peers",
    warm_up_pairs: 2_000,
    prepared: OnceCell::const_new(),
};

static PYTHON: Language = Language {
    name: "Python",
    peers: &["redis-py", "python-redis-lock"],
    dir: "python",
    steps: &["python3 -m venv venv", "venv/bin/python -m pip install --quiet -r requirements.txt"],
    driver: "venv/bin/python driver.py",
    warm_up_pairs: 500,
    prepared: OnceCell::const_new(),
};

static JAVASCRIPT: Language = Language {
    name: "JavaScript",
    peers: &["redlock", "redlock-universal"],
    dir: "node",
    steps: &["npm install --no-package-lock --no-audit --no-fund"],
    driver: "node driver.js",
    warm_up_pairs: 5_000,
    prepared: OnceCell::const_new(),
};

static JAVA: Language = Language {
    name: "Java",
    peers: &["redisson", "redisson-fair"],
    dir: "java",
    steps: &["mvn --quiet --batch-mode compile dependency:copy-dependencies"],
    driver: "java -cp target/classes:target/dependency/* Driver",
    // Enough for the JIT compiler to optimise the hot paths.
    warm_up_pairs: 10_000,
    prepared: OnceCell::const_new(),
};

static GO: Language = Language {
    name: "Go",
    peers: &["redsync", "rueidislock"],
    dir: "go",
    steps: &["go build -buildvcs=false -o bin/ ./..."],
    driver: "bin/PEER",
    warm_up_pairs: 2_000,
    prepared: OnceCell::const_new(),
};

/// A library that can be measured.
#[derive(Clone, Copy)]
pub(crate) struct Peer {
    pub(crate) name: &'static str,
    pub(crate) language: &'static Language,
}

/// How to build and run the drivers of one language.
pub(crate) struct Language {
    pub(crate) name: &'static str,
    /// The libraries that the driver supports.
    peers: &'static [&'static str],
    /// The source directory in `benches/peers`. It is copied below `target/` and built there.
    dir: &'static str,
    steps: &'static [&'static str],
    /// The driver's command line. `PEER` is replaced by the library's name, `SELF` by this program, and
    /// `BASELINE` by its other build.
    pub(super) driver: &'static str,
    /// How many times a driver acquires and releases a lock before measurement starts.
    pub(super) warm_up_pairs: u32,
    prepared: OnceCell<Result<(), String>>,
}

/// Returns all libraries, including this one, grouped by language.
pub(crate) fn peers() -> impl Iterator<Item = Peer> {
    let peers_of =
        |language: &'static Language| language.peers.iter().map(move |name| Peer { name, language });
    LANGUAGES.into_iter().flat_map(peers_of)
}

/// Returns the leasehold of another build of this program, if `LEASEHOLD_BASELINE` names one.
pub(crate) fn baseline() -> Option<Peer> {
    env::var_os(BASELINE_VARIABLE).map(|_| Peer { name: "baseline", language: &OTHER_BUILD })
}

/// Installs the selected peers concurrently, so that one can compile while another downloads.
pub(crate) async fn install(select: impl Fn(&Peer) -> bool) {
    join_all(peers().filter(select).map(async |peer| peer.prepare().await)).await;
}

/// The timeout for one build step. The first run downloads and compiles all dependencies.
const STEP_TIMEOUT: Duration = Duration::from_mins(30);

impl Peer {
    /// Installs and builds what this peer needs, once for its language. The first time takes minutes.
    ///
    /// # Errors
    ///
    /// Returns a one-line reason if the peer cannot be installed.
    pub(crate) async fn prepare(&self) -> Result<(), String> {
        self.language.prepared.get_or_init(|| self.language.prepare()).await.clone()
    }
}

impl Language {
    async fn prepare(&self) -> Result<(), String> {
        let dir = self.build_dir();
        fs::create_dir_all(&dir).map_err(|error| format!("cannot create {}: {error}", dir.display()))?;
        if self.steps.is_empty() {
            return Ok(());
        }
        // `--archive` preserves modification times, which the build tools use to skip unchanged files.
        let source = format!("{}/peers/{}/.", env!("CARGO_MANIFEST_DIR"), self.dir);
        self.step(&["cp", "--archive", "--update", &source, "."]).await?;
        for step in self.steps {
            eprintln!("peers in {}: {step}", self.name);
            self.step(&step.split(' ').collect::<Vec<_>>()).await?;
        }
        Ok(())
    }

    async fn step(&self, arguments: &[&str]) -> Result<(), String> {
        let log = self.build_dir().join("install.log");
        let output = || File::create(&log).map(Stdio::from).map_err(|error| error.to_string());
        let mut command = Command::new(arguments[0]);
        command.args(&arguments[1..]).current_dir(self.build_dir()).stdin(Stdio::null()).kill_on_drop(true);
        command.stdout(output()?).stderr(output()?);
        let problem = match timeout(STEP_TIMEOUT, command.status()).await {
            Ok(Ok(status)) if status.success() => return Ok(()),
            Ok(Ok(_)) => "failed",
            Ok(Err(error)) if error.kind() == ErrorKind::NotFound => {
                return Err(format!("{} is not installed", arguments[0]));
            }
            Ok(Err(_)) => "did not start",
            Err(_) => "took too long",
        };
        // The tool's output may name a private registry, so keep it out of the report.
        eprintln!("peers in {}: see the log in {}", self.name, log.display());
        Err(format!("`{}` {problem}", arguments.join(" ")))
    }

    pub(super) fn build_dir(&self) -> PathBuf {
        [env!("CARGO_MANIFEST_DIR"), "..", "target", "peers", self.dir].iter().collect()
    }
}
