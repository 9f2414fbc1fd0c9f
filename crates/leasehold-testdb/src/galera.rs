//! A Galera cluster of two MariaDB nodes on the loopback interface.

use std::path::Path;
use std::process::Command;

use leasehold_testkit::{free_port, skip_missing};

use crate::server::{Server, install_mariadb, run, spawn_mariadb};
use crate::tokens::unique_name;

const PROVIDERS: [&str; 2] = ["/usr/lib/galera/libgalera_smm.so", "/usr/lib64/galera-4/libgalera_smm.so"];

/// Starts both nodes, or prints a notice and returns `None`. The second may still be joining.
pub fn start() -> Option<[Server; 2]> {
    let [first, second] = [(); 2].map(|()| std::env::temp_dir().join(unique_name("leasehold")));
    let provider = PROVIDERS.into_iter().find(|path| Path::new(path).exists());
    let Some(provider) = provider.filter(|_| install_mariadb(&first).is_some()) else {
        skip_missing("Galera is missing; install the packages `mariadb-server` and `galera-4`");
        return None;
    };
    let script = concat!(env!("CARGO_MANIFEST_DIR"), "/src/wsrep_sst_empty.sh");
    std::fs::copy(script, first.join("wsrep_sst_empty")).unwrap();
    let path = format!("{}:{}", first.display(), std::env::var("PATH").unwrap());
    let node = |directory: &Path, peer: Option<&str>| {
        let [group, transfer] = [(); 2].map(|()| format!("127.0.0.1:{}", free_port()));
        let server = spawn_mariadb(directory, |mariadbd| {
            mariadbd.env("PATH", &path).args([
                "--wsrep-on",
                "--binlog-format=ROW",
                "--wsrep-sst-method=empty",
            ]);
            mariadbd.arg(format!("--wsrep-provider={provider}"));
            mariadbd.arg(format!("--wsrep-cluster-address=gcomm://{}", peer.unwrap_or_default()));
            mariadbd.arg(format!("--wsrep-node-address={group}"));
            mariadbd.arg(format!(
                "--wsrep-provider-options=gmcast.listen_addr=tcp://{group};ist.recv_addr={transfer};\
                 ist.recv_bind=127.0.0.1;gcache.size=16M;evs.suspect_timeout=PT30S;evs.inactive_timeout=PT60S"
            ));
        });
        (server.unwrap(), group)
    };
    // A copy of a stopped node needs no snapshot, which would take rsync and Debian's service package.
    node(&first, None).0.stop_keeping_data();
    run(Command::new("cp").arg("-R").arg(&first).arg(&second));
    std::fs::remove_file(second.join("galera.cache")).unwrap();
    let (first, address) = node(&first, None);
    Some([first, node(&second, Some(&address)).0])
}
