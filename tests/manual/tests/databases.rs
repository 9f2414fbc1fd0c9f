//! The programs that fence PostgreSQL.

use leasehold_testdb::databases;
use sqlx::{ConnectOptions as _, query_scalar, raw_sql};

use crate::Program;
use crate::setup::Setup;

async fn check_shipping(program: Program) {
    let Some((pool, _database)) = databases::postgres().await else { return };
    let execute = async |sql: &'static str| raw_sql(sql).execute(&pool).await.unwrap();
    let state =
        async || query_scalar::<_, String>("SELECT state FROM orders").fetch_one(&pool).await.unwrap();
    // The program must create this table itself.
    execute("DROP TABLE fence_mark").await;
    execute("CREATE TABLE orders (id BIGINT, state TEXT); INSERT INTO orders VALUES (42, 'paid')").await;
    let mut setup = Setup::new().await;
    setup.set("DATABASE_URL", pool.connect_options().to_url_lossy());

    setup.run(program).await.unwrap();
    assert_eq!(state().await, "shipped");

    // Moves the mark an hour ahead, so that the next token is stale.
    execute("UPDATE orders SET state = 'paid'; UPDATE fence_mark SET seq = seq + 3600000000").await;
    let output = setup.run(program).await.unwrap_err();
    assert!(output.contains("Stale"), "{output}");
    assert_eq!(state().await, "paid");
}

#[tokio::test]
async fn the_fenced_program_ships_the_order_unless_its_token_is_stale() {
    check_shipping(Program::Fencing).await;
}

#[tokio::test]
async fn the_port_from_redisson_ships_the_order_unless_its_token_is_stale() {
    check_shipping(Program::RedissonOrders).await;
}
