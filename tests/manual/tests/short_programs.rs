//! The programs that need only Redis, and end by themselves.

use crate::Program;
use crate::setup::{Setup, server_without_prefix};

#[tokio::test]
async fn the_first_programs_write_the_report_unless_its_lock_is_busy() {
    let programs = [
        (Program::Readme, "lock:report"),
        (Program::CrateReadme, "lock:daily-report"),
        (Program::Guide, "lock:report"),
    ];
    for (program, lock) in programs {
        let setup = Setup::new().await;
        let output = setup.run(program).await.unwrap();
        assert!(output.starts_with("writing the report"), "{program:?}: {output}");
        assert!(setup.is_free(lock).await, "{program:?}");

        let _other = setup.hold(lock).await;
        let output = setup.run(program).await.unwrap();
        assert!(output.starts_with("skipped: ") && !output.contains("writing"), "{program:?}: {output}");
    }
}

#[tokio::test]
async fn the_fencing_readme_keeps_the_write_of_the_later_token() {
    let mut setup = Setup::new().await;
    let server = server_without_prefix().start().await;
    setup.set("REDIS_URL", server.url());
    setup.run(Program::FencingReadme).await.unwrap();
    assert_eq!(server.admin().await.call(&["GET", "state:{42}"]).await.text(), "shipped");
}

#[tokio::test]
async fn connecting_uses_tls_and_the_password() {
    let server = server_without_prefix().tls().password("secret").start().await;
    let mut setup = Setup::new().await;
    setup.trust(&server);
    setup.set("REDIS_URL", format!("rediss://localhost:{}", server.port()));

    setup.set("REDIS_PASSWORD", "secret");
    let output = setup.run(Program::Connecting).await.unwrap();
    assert!(output.starts_with("reachable"), "{output}");

    setup.set("REDIS_PASSWORD", "wrong");
    let output = setup.run(Program::Connecting).await.unwrap_err();
    assert!(output.contains("Denied"), "{output}");
}

#[tokio::test]
async fn two_instances_make_at_most_five_calls_at_a_time() {
    let setup = Setup::new().await;
    let instances = [(); 2].map(|()| setup.start(Program::Semaphore));
    let mut first_calls = Vec::new();
    for _ in 0..5 {
        first_calls.push(setup.work.started("lookup").await);
    }
    setup.wait_for_waiters("lock:geocoder", 35).await;
    setup.work.assert_none_starts().await;

    for call in first_calls {
        call.succeed().await;
    }
    for _ in 0..35 {
        setup.work.started("lookup").await.succeed().await;
    }
    for instance in instances {
        assert_eq!(instance.exited().await.unwrap().matches("looking up").count(), 20);
    }
}

#[tokio::test]
async fn the_blocking_import_waits_for_its_lock_and_imports_every_page() {
    let setup = Setup::new().await;
    let other = setup.hold("lock:import").await;
    let import = setup.start(Program::Blocking);
    setup.wait_for_waiters("lock:import", 1).await;
    drop(other);
    assert_eq!(import.exited().await.unwrap().matches("importing page").count(), 100);
    assert!(setup.is_free("lock:import").await);
}
