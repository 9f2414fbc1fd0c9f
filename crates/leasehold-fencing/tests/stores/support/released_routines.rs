//! The SQL routines of each release since 0.5.0, copied from its `migrations` folder. Do not change them.

use sqlx::{AssertSqlSafe, MySqlPool, PgPool, query_scalar, raw_sql};

/// The files with which a release installs its routines.
pub(crate) struct Release {
    version: &'static str,
    pub(crate) postgres_version: u32,
    pub(crate) mysql_version: u32,
    pub(crate) postgres: &'static str,
    pub(crate) mysql: &'static [&'static str],
}

/// Version 1 of `fence_check`.
pub(crate) const V0_5: Release = Release {
    version: "0.5.0",
    postgres_version: 1,
    mysql_version: 1,
    postgres: include_str!("released/0.5.0/postgres_fence_check.sql"),
    mysql: &[include_str!("released/0.5.0/mysql_fence_check.sql")],
};

/// Version 2 of `fence_check`, and the first `fence_prune`.
const V0_6: Release = Release {
    version: "0.6.0",
    postgres_version: 2,
    mysql_version: 2,
    postgres: include_str!("released/0.6.0/postgres_fence_check.sql"),
    mysql: &[
        include_str!("released/0.6.0/mysql_fence_check.sql"),
        include_str!("released/0.6.0/mysql_fence_prune.sql"),
    ],
};

/// Version 3 of both routines.
pub(crate) const V0_7: Release = Release {
    version: "0.7.0",
    postgres_version: 3,
    mysql_version: 3,
    postgres: include_str!("released/0.7.0/postgres_fence_check.sql"),
    mysql: &[
        include_str!("released/0.7.0/mysql_fence_check.sql"),
        include_str!("released/0.7.0/mysql_fence_prune.sql"),
    ],
};

/// Version 4 of both routines.
pub(crate) const V0_14: Release = Release {
    version: "0.14.0",
    postgres_version: 4,
    mysql_version: 4,
    postgres: include_str!("released/0.14.0/postgres_fence_check.sql"),
    mysql: &[
        include_str!("released/0.14.0/mysql_fence_check.sql"),
        include_str!("released/0.14.0/mysql_fence_prune.sql"),
    ],
};

/// Version 5 of PostgreSQL's functions.
pub(crate) const V0_15: Release = Release {
    version: "0.15.0",
    postgres_version: 5,
    postgres: include_str!("released/0.15.0/postgres_fence_check.sql"),
    ..V0_14
};

/// Version 6 of PostgreSQL's functions.
const V0_16: Release = Release {
    version: "0.16.0",
    postgres_version: 6,
    postgres: include_str!("released/0.16.0/postgres_fence_check.sql"),
    ..V0_14
};

/// Each release that changed a routine, oldest first. Entries are only ever added.
pub(crate) const RELEASES: &[Release] = &[V0_5, V0_6, V0_7, V0_14, V0_15, V0_16];

pub(crate) trait ReleasedRoutines {
    /// Replaces the installed routines with those of `release`.
    async fn install_routines_of(&self, release: &Release);
}

impl ReleasedRoutines for PgPool {
    async fn install_routines_of(&self, release: &Release) {
        println!("with the routines of {}", release.version);
        let all = "SELECT string_agg(proname, ', ') FROM pg_proc WHERE starts_with(proname, 'fence_')";
        let names: String = query_scalar(all).fetch_one(self).await.unwrap();
        raw_sql(AssertSqlSafe(format!("DROP FUNCTION {names} CASCADE"))).execute(self).await.unwrap();
        raw_sql(release.postgres).execute(self).await.unwrap();
    }
}

impl ReleasedRoutines for MySqlPool {
    async fn install_routines_of(&self, release: &Release) {
        println!("with the routines of {}", release.version);
        raw_sql("DROP PROCEDURE fence_check; DROP PROCEDURE IF EXISTS fence_prune")
            .execute(self)
            .await
            .unwrap();
        for &file in release.mysql {
            raw_sql(file).execute(self).await.unwrap();
        }
    }
}

#[test]
fn released_routines_are_intact() {
    let files = RELEASES.iter().flat_map(|release| [&release.postgres].into_iter().chain(release.mysql));
    let digests: Vec<_> = files.map(|file| sha1_smol::Sha1::from(file).digest().to_string()).collect();
    let expected = [
        // 0.5.0
        "e6d599411014f9e834a5d0eef70d0c151e605b7d",
        "ed8860073ea83169b424843d4037471b62810798",
        // 0.6.0
        "32f517882ff7c09a7c50a65d8f872a517cfb9dbd",
        "f7f0d13f3a08207ef0e7bef6f79efbf8ff775fef",
        "320baa47a23b4bff7cd01304e56e23bce781298d",
        // 0.7.0
        "a0c6af894d64d70df492a4824c69ead06a9221e5",
        "14de921bc1f7bd6274797ef810ab9269f4a5f0be",
        "95ac09994027ed44ad1305796b5e2315077241af",
        // 0.14.0
        "7f1b4ca9d0570a88dca9b4526114800818d1e293",
        "deee3cd5edec77f7380c78974e71fc2e5ea86a60",
        "8baeac83dadeb33354e8356a2c6172c6e04f9bb4",
        // 0.15.0
        "f4d3d10e5a5de5accbed7022dc99d0caa587b3f2",
        "deee3cd5edec77f7380c78974e71fc2e5ea86a60",
        "8baeac83dadeb33354e8356a2c6172c6e04f9bb4",
        // 0.16.0
        "dd7084adda19cc6f6af26340d4a62402846a8ea2",
        "deee3cd5edec77f7380c78974e71fc2e5ea86a60",
        "8baeac83dadeb33354e8356a2c6172c6e04f9bb4",
    ];
    assert_eq!(digests, expected);
}
