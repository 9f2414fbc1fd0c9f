//! Tests the upgrade and the repair of the installed SQL routines.

use std::cell::Cell;
use std::time::Duration;

use futures_util::future::join_all;
use leasehold_fencing::{Dialect, FenceError, MySqlFence, PgFence, SqlFence};
use leasehold_testdb::databases;
use leasehold_testdb::fence_check::{FenceCheck as _, on_each_server};
use leasehold_testdb::tokens::{token, unique_name};
use leasehold_testkit::eventually;
use sqlx::{AssertSqlSafe, Executor, MySqlPool, PgPool, Pool, query_scalar, raw_sql};

use crate::support::released_routines::{RELEASES, ReleasedRoutines as _};
use crate::support::warnings::Warnings;

const POSTGRES_TABLE: &str = include_str!("../../../migrations/postgres.sql");
const POSTGRES_FUNCTIONS: &str = include_str!("../../../migrations/postgres_fence_check.sql");
const MYSQL_CHECK: &str = include_str!("../../../migrations/mysql_fence_check.sql");
const MYSQL_PRUNE: &str = include_str!("../../../migrations/mysql_fence_prune.sql");

/// The current version of each database's routines, and their digest.
const POSTGRES_VERSION: (u32, &str) = (6, "481278e3de8fcd024b2fc08635ed2679a0911f50");
const MYSQL_VERSION: (u32, &str) = (4, "9b868f2eb2c02b91c45d0bc61dfc1c22f28f0d85");

/// The database does not store the installer that surrounds the functions, so that part has no version.
fn without_installer(file: &str) -> &str {
    file.split("$functions$").nth(1).unwrap()
}

#[test]
fn changed_routine_has_a_new_version() {
    let advice = "a routine has changed, so raise its version here, in the files and in src/sql/routines.rs";
    let check = |name: &str, (version, digest): (u32, &str), files: &[&str]| {
        assert_eq!(sha1_smol::Sha1::from(files.concat()).digest().to_string(), digest, "{advice}");
        assert!(files.iter().all(|file| file.contains(&format!("leasehold_v{version}"))));
        let constant = format!("{name}_VERSION: u32 = {version};");
        assert!(include_str!("../../../src/sql/routines.rs").contains(&constant));
    };
    let functions = without_installer(POSTGRES_FUNCTIONS);
    let procedures = [MYSQL_CHECK, MYSQL_PRUNE];
    check("POSTGRES", POSTGRES_VERSION, &[functions]);
    check("MYSQL", MYSQL_VERSION, &procedures);
    for release in RELEASES {
        if release.postgres_version == POSTGRES_VERSION.0 {
            assert!(without_installer(release.postgres) == functions, "{advice}");
        }
        if release.mysql_version == MYSQL_VERSION.0 {
            assert!(release.mysql == procedures, "{advice}");
        }
    }
}

#[tokio::test]
async fn both_postgres_files_run_as_one_migration() {
    let Some((pool, _database)) = databases::postgres().await else { return };
    let script = format!(
        "CREATE SCHEMA shop; SET LOCAL search_path = shop, public; {POSTGRES_TABLE}{POSTGRES_FUNCTIONS} \
         SELECT * FROM register"
    );
    raw_sql(AssertSqlSafe(script)).execute(&pool).await.unwrap();
    let fence = PgFence::new("orders").schema("shop");
    fence.check(&mut pool.begin().await.unwrap(), &token("orders/1", 7, 1)).await.unwrap();
}

/// `service` may only call the `fence_check` of an earlier release. Returns whether `admin` could upgrade it.
async fn upgrade<DB: Dialect>(admin: &Pool<DB>, service: &Pool<DB>) -> bool {
    let fence = SqlFence::<DB>::new("orders");
    let warns_of_outdated = async |pool| {
        let warnings = Warnings::capture();
        fence.migrate_strict(pool).await.unwrap();
        fence.check(&mut service.begin().await.unwrap(), &token("orders/1", 7, 1)).await.unwrap();
        !warnings.containing("fence_check is outdated").is_empty()
    };
    assert!(warns_of_outdated(service).await);
    let is_upgraded = !warns_of_outdated(admin).await;
    assert_eq!(warns_of_outdated(service).await, !is_upgraded);
    is_upgraded
}

#[tokio::test]
async fn upgrade_keeps_the_grants_in_postgres() {
    for release in RELEASES.iter().filter(|release| release.postgres_version < POSTGRES_VERSION.0) {
        let Some((admin, _database)) = databases::postgres().await else { return };
        raw_sql("ALTER DEFAULT PRIVILEGES REVOKE EXECUTE ON FUNCTIONS FROM PUBLIC")
            .execute(&admin)
            .await
            .unwrap();
        admin.install_routines_of(release).await;
        let setup = "GRANT SELECT, INSERT, UPDATE ON fence_mark TO {role}; GRANT EXECUTE ON FUNCTION fence_check TO {role}";
        assert!(upgrade(&admin, &databases::connect_as_new_role(&admin, setup).await).await);
        let is_public = "SELECT has_function_privilege('public', 'fence_check(text)', 'EXECUTE')";
        assert!(!query_scalar::<_, bool>(is_public).fetch_one(&admin).await.unwrap());
    }
}

/// Connects as a new user who may call `fence_check`, after running `setup` with `{user}` replaced by its name.
async fn connect_as_service(admin: &MySqlPool, setup: &str) -> MySqlPool {
    let user = unique_name("user").replace('-', "_");
    let setup = format!(
        "CREATE USER {user}@localhost; GRANT SELECT, INSERT, UPDATE ON fence_mark TO {user}@localhost; \
         GRANT EXECUTE ON PROCEDURE fence_check TO {user}@localhost; {}",
        setup.replace("{user}", &user)
    );
    raw_sql(AssertSqlSafe(setup)).execute(admin).await.unwrap();
    MySqlPool::connect_with((*admin.connect_options()).clone().username(&user)).await.unwrap()
}

async fn is_mariadb(pool: &MySqlPool) -> bool {
    query_scalar::<_, String>("SELECT VERSION()").fetch_one(pool).await.unwrap().contains("MariaDB")
}

#[tokio::test]
async fn upgrade_keeps_the_grants_in_mariadb_and_is_left_to_the_user_in_mysql() {
    for release in RELEASES.iter().filter(|release| release.mysql_version < MYSQL_VERSION.0) {
        for (admin, _database) in databases::mariadb_and_mysql().await {
            admin.install_routines_of(release).await;
            let service = connect_as_service(&admin, "DO 1").await;
            assert_eq!(upgrade(&admin, &service).await, is_mariadb(&admin).await);
            raw_sql("CALL fence_prune('orders', 0, @deleted)").execute(&admin).await.unwrap();
        }
    }
}

#[tokio::test]
async fn outdated_fence_prune_is_replaced_in_mariadb_and_reported_in_mysql() {
    for (pool, _database) in databases::mariadb_and_mysql().await {
        pool.install_routines_of(&RELEASES[1]).await;
        raw_sql("DROP PROCEDURE fence_check").execute(&pool).await.unwrap();
        let warnings = Warnings::capture();
        MySqlFence::new("orders").migrate_strict(&pool).await.unwrap();
        assert_eq!(warnings.containing("outdated").is_empty(), is_mariadb(&pool).await);
    }
}

/// Returns whether `migrate_strict` fails, after checking that `migrate` then warns.
async fn migration_fails<DB: Dialect>(fence: &SqlFence<DB>, pool: &Pool<DB>) -> bool {
    let warnings = Warnings::capture();
    fence.migrate(pool).await.unwrap();
    let fails = fence.migrate_strict(pool).await.is_err();
    assert_eq!(warnings.containing("cannot install").len(), usize::from(fails));
    fails
}

#[tokio::test]
async fn migration_that_may_not_repair_the_functions_says_so_in_postgres() {
    let rename = ("ALTER SCHEMA my_shop RENAME TO shop", "shop");
    let current = [
        rename,
        ("DROP FUNCTION my_shop.fence_prune", "my_shop"),
        (
            "CREATE OR REPLACE FUNCTION my_shop.fence_split(tokens text) RETURNS text[] LANGUAGE sql AS 'SELECT NULL::text[]'",
            "my_shop",
        ),
    ];
    let released = RELEASES.iter().map(|release| (Some(release), rename));
    for (release, (damage, schema)) in current.map(|case| (None, case)).into_iter().chain(released) {
        let Some((admin, _database)) = databases::postgres().await else { return };
        raw_sql("ALTER SCHEMA public RENAME TO my_shop").execute(&admin).await.unwrap();
        let options = (*admin.connect_options()).clone().options([("search_path", "my_shop,shop")]);
        let owner = PgPool::connect_with(options).await.unwrap();
        raw_sql(POSTGRES_FUNCTIONS).execute(&owner).await.unwrap();
        if let Some(release) = release {
            owner.install_routines_of(release).await;
        }
        let grant = "GRANT SELECT, INSERT, UPDATE ON fence_mark TO {role}";
        let service = databases::connect_as_new_role(&owner, grant).await;
        raw_sql(POSTGRES_FUNCTIONS).execute(&service).await.unwrap();
        assert!(!migration_fails(&PgFence::new("orders").schema("my_shop"), &service).await);

        raw_sql(damage).execute(&owner).await.unwrap();
        let error = raw_sql(POSTGRES_FUNCTIONS).execute(&service).await.unwrap_err();
        assert!(error.to_string().contains("run this migration as its owner"), "{damage}: {error}");
        let fence = PgFence::new("orders").schema(schema);
        assert!(migration_fails(&fence, &service).await, "{damage}");

        fence.migrate_strict(&owner).await.unwrap();
        assert!(!migration_fails(&fence, &service).await, "{damage}");
        fence.check(&mut service.begin().await.unwrap(), &token("orders/1", 7, 1)).await.unwrap();
    }
}

/// Installs each of `files` as the owner, and checks whether the file and the crate then accept the functions for a role
/// that may not replace them.
async fn assert_accepted_for_a_service(files: &[(&str, String)], expected: bool) {
    let Some((owner, _database)) = databases::postgres().await else { return };
    let service = databases::connect_as_new_role(&owner, "GRANT SELECT ON fence_mark TO {role}").await;
    for (change, file) in files {
        assert_ne!(file, POSTGRES_FUNCTIONS, "{change}");
        let changed_file = || raw_sql(AssertSqlSafe(file.as_str()));
        changed_file().execute(&owner).await.unwrap();
        assert_eq!(raw_sql(POSTGRES_FUNCTIONS).execute(&service).await.is_ok(), expected, "{change}");
        assert_eq!(!migration_fails(&PgFence::new("orders"), &service).await, expected, "{change}");

        raw_sql(POSTGRES_FUNCTIONS).execute(&owner).await.unwrap();
        assert_eq!(changed_file().execute(&service).await.is_ok(), expected, "{change}, run by the service");
    }
}

#[tokio::test]
async fn white_space_and_comments_are_not_damage_in_postgres() {
    let code: Vec<_> = POSTGRES_FUNCTIONS.lines().filter_map(|line| line.split("--").next()).collect();
    let files = [
        ("CRLF", POSTGRES_FUNCTIONS.replace('\n', "\r\n")),
        ("indented", POSTGRES_FUNCTIONS.replace('\n', "\n\t  ")),
        ("no blank lines", POSTGRES_FUNCTIONS.replace("\n\n", "\n")),
        ("no spaces around an operator", POSTGRES_FUNCTIONS.replace(" := ", ":=")),
        ("spaces in the label", POSTGRES_FUNCTIONS.replace("<<leasehold_v6>>", "<< leasehold_v6 >>")),
        ("no comments", code.join("\n")),
        ("line comments", POSTGRES_FUNCTIONS.replace("END IF;", "END IF; -- it's /* ours")),
        ("block comments", POSTGRES_FUNCTIONS.replace("END IF;", "END/** it's\n -- ours **/IF;")),
    ];
    assert_accepted_for_a_service(&files, true).await;
}

#[tokio::test]
async fn changed_or_commented_out_statement_is_damage_in_postgres() {
    let files = [
        ("mark.seq > token_seq", "mark.seq < token_seq"),
        ("has_warned := true;", "-- has_warned := true;"),
        ("has_warned := true;", "/* has_warned := true; */"),
        ("has_warned := true;", "/* /* nested */ has_warned := true; -- */"),
        ("so it is not kept.\n", "so it is not kept. "),
        ("'repeatable read'", "'repeatable  read'"),
        ("NOT FOUND", "NOTFOUND"),
    ];
    let files = files.map(|(old, new)| (new, POSTGRES_FUNCTIONS.replace(old, new)));
    assert_accepted_for_a_service(&files, false).await;
}

#[tokio::test]
async fn migration_reports_a_missing_fence_prune_but_not_a_hidden_one_in_mysql() {
    for (admin, _database) in databases::mariadb_and_mysql().await {
        let fence = MySqlFence::new("orders");
        assert!(!migration_fails(&fence, &connect_as_service(&admin, "DO 1").await).await);

        // MariaDB also requires ALTER ROUTINE, because the migration replaces `fence_check`.
        let setup = "DROP PROCEDURE fence_prune; GRANT CREATE ROUTINE ON * TO {user}@localhost";
        let creator = connect_as_service(&admin, setup).await;
        assert_eq!(migration_fails(&fence, &creator).await, is_mariadb(&admin).await);
    }
}

#[tokio::test]
async fn migrate_repairs_the_functions_and_leaves_intact_ones_alone_in_postgres() {
    let Some((pool, _database)) = databases::postgres().await else { return };
    let last_change =
        || query_scalar::<_, String>("SELECT xmin::text FROM pg_proc WHERE proname = 'fence_check'");
    for (damage, schema) in [
        ("DROP FUNCTION fence_parse", "public"),
        (
            "CREATE OR REPLACE FUNCTION fence_split(tokens text) RETURNS text[] LANGUAGE sql AS 'SELECT NULL::text[]'",
            "public",
        ),
        ("ALTER SCHEMA public RENAME TO \"Our shop\"", "Our shop"),
    ] {
        raw_sql(damage).execute(&pool).await.unwrap();
        let fence = PgFence::new("orders").schema(schema);
        let check = async || fence.check(&mut pool.begin().await.unwrap(), &token("orders/1", 7, 1)).await;
        check().await.unwrap_err();
        fence.migrate_strict(&pool).await.unwrap();
        check().await.unwrap();

        let repaired = last_change().fetch_one(&pool).await.unwrap();
        fence.migrate_strict(&pool).await.unwrap();
        assert_eq!(last_change().fetch_one(&pool).await.unwrap(), repaired, "{damage}");
    }
}

#[tokio::test]
async fn migrate_does_not_replace_a_later_or_foreign_procedure_in_mysql() {
    for (pool, _database) in databases::mariadb_and_mysql().await {
        for comment in ["leasehold_v10", "our own"] {
            let create = format!(
                "DROP PROCEDURE fence_check; CREATE PROCEDURE fence_check(tokens TEXT) COMMENT '{comment}' DO 1"
            );
            raw_sql(AssertSqlSafe(create)).execute(&pool).await.unwrap();
            MySqlFence::new("orders").migrate_strict(&pool).await.unwrap();
            pool.acquire().await.unwrap().fence_check_text(None).await.expect(comment);
        }
    }
}

/// Holders with ever newer tokens append to a log, each at the place after the last entry that it has read.
async fn append_during_an_upgrade<DB: Dialect>(pool: &Pool<DB>)
where
    for<'c> &'c mut DB::Connection: Executor<'c, Database = DB>,
{
    let fence = SqlFence::<DB>::new("orders");
    let sequence = Cell::new(1_800_000_000_000_000);
    let commits = Cell::new(0);
    let is_done = Cell::new(false);
    fence.claim(pool, &token("orders/1", sequence.get(), 1)).await.unwrap();
    let holder = async || {
        while !is_done.get() {
            sequence.set(sequence.get() + 1);
            let ours = token("orders/1", sequence.get(), 1);
            let mut tx = pool.begin().await.unwrap();
            match fence.check(&mut tx, &ours).await {
                Err(FenceError::Stale { .. }) => continue,
                // A call that has waited for a second gives way to a newer one.
                Err(FenceError::Store(error)) if error.to_string().contains("gave up waiting") => continue,
                result => result.unwrap(),
            }
            let place = raw_sql("SELECT 1 FROM appended").fetch_all(&mut *tx).await.unwrap().len();
            // The primary key rejects this if the read has missed an entry.
            let append = format!("INSERT INTO appended VALUES ('log', {place})");
            raw_sql(AssertSqlSafe(append)).execute(&mut *tx).await.unwrap();
            tx.commit().await.unwrap();
            commits.set(commits.get() + 1);
        }
    };
    let await_more_commits = async || {
        let goal = commits.get() + 50;
        eventually("the holders commit", Duration::from_secs(60), async || commits.get() >= goal).await;
    };
    let upgrade = async {
        await_more_commits().await;
        fence.migrate_strict(pool).await.unwrap();
        await_more_commits().await;
        is_done.set(true);
    };
    tokio::join!(join_all((0..4).map(|_| holder())), upgrade);
    assert_eq!(raw_sql("SELECT 1 FROM appended").fetch_all(pool).await.unwrap().len(), commits.get());
}

#[tokio::test]
async fn holders_exclude_each_other_during_an_upgrade() {
    for release in RELEASES {
        on_each_server!(|pool| {
            pool.install_routines_of(release).await;
            append_during_an_upgrade(&pool).await;
        });
    }
}
