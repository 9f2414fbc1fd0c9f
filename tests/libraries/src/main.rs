//! Runs each example with a valid and with a stale token, against the empty database whose URL is the argument.

use std::error::Error;

use diesel::Connection as _;
use leasehold_fencing::{FenceError, Token, migration};
use tokio_postgres::{Client, NoTls};

// `run` extracts these files from the manual.
mod with_diesel {
    include!(concat!(env!("EXAMPLES"), "/diesel.rs"));
}
mod with_repair {
    include!(concat!(env!("EXAMPLES"), "/repair.rs"));
}
mod with_sea_orm {
    include!(concat!(env!("EXAMPLES"), "/SeaORM.rs"));
}
mod with_tokio_postgres {
    include!(concat!(env!("EXAMPLES"), "/tokio-postgres.rs"));
}

type Result<T = ()> = std::result::Result<T, Box<dyn Error>>;

#[tokio::main(flavor = "current_thread")]
async fn main() -> Result {
    let url: &'static str = std::env::args().nth(1).ok_or("usage: libraries URL")?.leak();
    let admin = connect(url).await?;
    for statement in migration::postgres(None) {
        admin.batch_execute(&statement).await?;
    }
    admin.batch_execute("CREATE TABLE orders AS SELECT 42 AS id, 'paid' AS state").await?;

    check(&admin, "diesel", |token| async move {
        let ship = move || with_diesel::ship(&mut diesel::PgConnection::establish(url).unwrap(), &token);
        tokio::task::spawn_blocking(ship).await.unwrap()
    })
    .await?;
    check_diesel_under_a_lock(&admin, url).await?;
    check_repair(&admin, url).await?;
    check(&admin, "SeaORM", |token| async move {
        with_sea_orm::ship(&sea_orm::Database::connect(url).await?, &token).await
    })
    .await?;
    check(&admin, "tokio-postgres", |token| async move {
        with_tokio_postgres::ship(&mut connect(url).await?, &token).await
    })
    .await
}

/// Calls `ship` inside `tokio::spawn`, first with a new token and then with an older one.
async fn check<F, E>(admin: &Client, library: &str, ship: impl Fn(Token) -> F) -> Result
where
    F: Future<Output = std::result::Result<(), E>> + Send + 'static,
    E: Error + Send + 'static,
{
    let valid = Token::new(library, 8, [2; 16])?;
    tokio::spawn(ship(valid.clone())).await??;
    assert_eq!(take_state(admin).await?, "shipped", "{library}");

    let stale = Token::new(library, 7, [1; 16])?;
    let error = tokio::spawn(ship(stale.clone())).await?.expect_err("a stale token was accepted");
    let error = FenceError::from_sql(error, &stale);
    assert!(matches!(error, FenceError::Stale { stored, .. } if stored == valid.mark()), "{error:?}");
    assert_eq!(take_state(admin).await?, "paid", "{library}");
    println!("passed: {library}: {error}");
    Ok(())
}

async fn check_diesel_under_a_lock(admin: &Client, url: &str) -> Result {
    let locks = leasehold::memory::Store::new().client();
    let ship = async || {
        let connection = diesel::PgConnection::establish(url).unwrap();
        with_diesel::lock_and_ship(&locks, connection).await.map_err(|error| error.to_string())
    };
    ship().await?;
    assert_eq!(take_state(admin).await?, "shipped");

    let resource = "resource = 'lock:orders:42'";
    admin.batch_execute(&format!("UPDATE fence_mark SET seq = seq + 3600000000 WHERE {resource}")).await?;
    assert_eq!(ship().await.unwrap_err(), "a later holder has the order");
    assert_eq!(take_state(admin).await?, "paid");
    admin.batch_execute(&format!("DELETE FROM fence_mark WHERE {resource}")).await?;
    Ok(())
}

/// The mark is ahead of the lock's counter, first for tokio-postgres and then for diesel.
async fn check_repair(admin: &Client, url: &'static str) -> Result {
    let locks = leasehold::memory::Store::new().client();
    let guard = locks.lock("lock:repair")?.acquire().await?;
    let mut db = connect(url).await?;
    with_repair::valid_token(&guard, &mut db).await?;
    let move_mark = "UPDATE fence_mark SET seq = seq + 3600000000 WHERE resource = 'lock:repair'";

    admin.batch_execute(move_mark).await?;
    let token = with_repair::valid_token(&guard, &mut db).await?;
    with_tokio_postgres::ship(&mut db, &token).await?;
    assert_eq!(take_state(admin).await?, "shipped");

    admin.batch_execute(move_mark).await?;
    let ship = async |token: Token| {
        let mut connection = diesel::PgConnection::establish(url).unwrap();
        with_diesel::ship(&mut connection, &token).map_err(|error| FenceError::from_sql(error, &token))
    };
    leasehold_fencing::claim_or_repair(&guard, guard.token(), ship).await?;
    assert_eq!(take_state(admin).await?, "shipped");
    Ok(())
}

/// Returns the order's state, and resets it.
async fn take_state(admin: &Client) -> Result<String> {
    let state = admin.query_one("SELECT state FROM orders", &[]).await?.get(0);
    admin.batch_execute("UPDATE orders SET state = 'paid'").await?;
    Ok(state)
}

async fn connect(url: &str) -> std::result::Result<Client, tokio_postgres::Error> {
    let (client, connection) = tokio_postgres::connect(url, NoTls).await?;
    tokio::spawn(connection);
    Ok(client)
}
